"""token_registry.py STORAGE: a registry with tokens on 127.0.0.1:5002, and its old name on port 5003.

Every tag is the tag of unusual/named that the file STORAGE/current names. Prints each request with its client's port.
"""

import http.server
import json
import re
import sys
import threading
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from storage import Storage

root = Path(sys.argv[1])
storage = Storage(root)
OWN = "http://127.0.0.1:5002"
SCOPE = "repository:renamed:pull"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", headers=()):
        print(self.client_address[1], self.command, self.path, status, self.headers["Authorization"], flush=True)
        self.send_response(status)
        for name, value in (("Content-Length", len(body)), *headers):
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_POST(self):
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        known = form["grant_type"] == ["refresh_token"] and form["refresh_token"] == ["a+b"]
        return self.answer(200, b'{"access_token": "member"}') if known else self.answer(401)

    def do_GET(self):
        if self.headers["Host"].endswith("5003"):
            return self.answer(308, headers=[("Location", OWN + self.path)])
        if self.path.startswith("/token"):
            scoped = parse_qs(urlsplit(self.path).query)["scope"] == [SCOPE]
            return self.answer(200, b'{"token": "guest"}') if scoped else self.answer(400)

        route = re.fullmatch(r"/v2/hub/(\w+)/\w+/(.*)", urlsplit(self.path).path)
        if not route:
            return self.answer(404)
        name, what = route.groups()
        tokens = ["Bearer member"] if name == "private" else ["Bearer member", "Bearer guest"]
        if self.headers["Authorization"] not in tokens or (root / "locked").exists():
            challenges = ('Basic realm="other"', f'Bearer realm="{OWN}/token",scope="{SCOPE}"')
            return self.answer(401, b"{}", [("WWW-Authenticate", one) for one in challenges])
        if name == "unscanned":
            return self.answer(412, json.dumps({"errors": [{"message": "not scanned yet"}]}).encode())

        tag = (root / "current").read_text().strip()
        digest = what if ":" in what else storage.tag_path(f"unusual/named:{tag}").read_text()
        return self.answer(200, storage.blob_path(digest).read_bytes(), [("Docker-Content-Digest", digest)])

    def do_HEAD(self):
        self.do_GET()


for port in (5002, 5003):
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever).start()
print("ready", flush=True)
