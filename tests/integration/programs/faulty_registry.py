"""faulty_registry.py STORAGE DOCKER-SOCKET: a registry on 127.0.0.1:5002 that misbehaves by the repository's name, the
host it redirects to on port 5003, and the two routes of a Docker daemon that importing uses. Prints each request.
"""

import base64
import collections
import http.server
import re
import socketserver
import sys
import threading
import time
from pathlib import Path

from storage import Storage, digest_of

root = Path(sys.argv[1])
storage = Storage(root)
asked = collections.Counter()


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", **headers):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        credentials, start = self.headers.get("Authorization"), self.headers.get("Range")
        print(self.headers["Host"], self.path, credentials, start, flush=True)
        asked[self.path] += 1
        if self.path.startswith("/images/"):
            return self.docker()
        if self.path.startswith("/token"):
            known = credentials == "Basic " + base64.b64encode(b"ada:marked-password").decode()
            return self.answer(200, b'{"token": "marked-token"}') if known else self.answer(401)
        name, kind, what = re.fullmatch(r"/v2/odd/(\w+)/(\w+)/(.*)", self.path).groups()
        digest = what if ":" in what else storage.tag_path(f"odd/{name}:{what}").read_text()
        body = storage.blob_path(digest).read_bytes()
        own, layer = self.headers["Host"].endswith("5002"), len(body) > 1 << 20
        if own and name in ("token", "redirect") and credentials != "Bearer marked-token":
            return self.answer(401, WWW_Authenticate='Bearer realm="http://127.0.0.1:5002/token",service="test"')
        if own and name == "redirect" and kind == "blobs":
            return self.answer(307, Location=f"http://127.0.0.1:5003{self.path}")
        if name == "revoked" and (root / "revoked").exists():
            return self.answer(403)
        if name == "busy" and what == "1" and asked[self.path] == 1:
            return self.answer(429, Retry_After=1)
        if layer and name == "cut":
            rest = body[int(start[6:-1]) if start else 0:]
            self.send_response(206 if start else 200)
            self.send_header("Content-Length", len(rest))
            self.end_headers()
            return self.wfile.write(rest[:400_000])
        if layer and name == "slow":
            return time.sleep(60)
        if layer and name == "endless":
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)
            for _ in range(10_000):
                self.wfile.write(bytes(1 << 20))
        return self.answer(200, body)

    def docker(self):
        if self.path.endswith("app:local/json"):
            return self.answer(200, f'{{"Id": "{digest_of(b"app")}", "RepoDigests": []}}'.encode())
        return self.answer(200, (root / "saved.tar").read_bytes()) if self.path.endswith("/get") else self.answer(404)


for server in (http.server.ThreadingHTTPServer(("127.0.0.1", 5002), Handler),
               http.server.ThreadingHTTPServer(("127.0.0.1", 5003), Handler),
               socketserver.ThreadingUnixStreamServer(sys.argv[2], Handler)):
    threading.Thread(target=server.serve_forever).start()
print("ready", flush=True)
