"""moody_sources.py STORAGE WORK HOST: a registry and a web server whose mood is the word in the file WORK/mood.

Port 5010 speaks HTTP, and 5011 TLS with the certificate WORK/good.pem, or WORK/portal.pem in the mood `stranger`.
Port 5012 is a store on HTTP that has no moods, and 5013 accepts connections and says nothing. /files/NAME is the file
WORK/www/NAME, with an ETag unless its name begins with "bare". Prints each request.
"""

import email.utils
import http.server
import re
import socket
import ssl
import sys
import threading
import time
from pathlib import Path

from storage import Storage, digest_of

storage, work, host = Storage(Path(sys.argv[1])), Path(sys.argv[2]), sys.argv[3]
DENIED = b'{"errors":[{"code":"DENIED","message":"the image is withdrawn"}]}'
QUOTA = b'{"errors":[{"code":"TOOMANYREQUESTS","message":"the pull quota is used up"}]}'


def mood():
    return (work / "mood").read_text().strip()


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", cut=None, **headers):
        print(self.headers["Host"], self.command, self.path, status, self.headers["Authorization"], flush=True)
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[:cut])

    def do_GET(self):
        path, now = self.path.split("?")[0], "" if self.headers["Host"].endswith("5012") else mood()
        if now == "redirect" and ("/blobs/" in path or path.startswith("/files/")):
            return self.answer(307, Location=f"http://{host}:5012{path}")
        if path.startswith("/files/"):
            return self.file(work / "www" / path[7:], now)
        if now == "shy" and not self.headers["Authorization"]:
            return self.answer(401, WWW_Authenticate='Basic realm="test"') if path == "/v2/" else self.answer(404)
        moods = {"page": (200, b"<html>Log in</html>"), "proxy": (403, b"<html>No</html>"), "withdrawn": (403, DENIED)}
        if now in moods:
            return self.answer(*moods[now])
        if now == "limited":
            return self.answer(429, QUOTA, Retry_After=email.utils.formatdate(time.time() + 3600, usegmt=True))

        name, kind, what = re.fullmatch(r"/v2/(.*)/(\w+)/(.*)", path).groups()
        if now == "tags-only" and kind == "manifests" and what == storage.tag_path(f"{name}:latest").read_text():
            return self.answer(404)
        digest = what if ":" in what else storage.tag_path(f"{name}:{what}").read_text()
        return self.answer(200, storage.blob_path(digest).read_bytes(), Docker_Content_Digest=digest)

    def do_HEAD(self):
        self.do_GET()

    def file(self, path, now):
        body = path.read_bytes()
        if now == "cut":
            start = int((self.headers["Range"] or "bytes=0-")[6:-1])
            part = {"Content_Range": f"bytes {start}-{len(body) - 1}/{len(body)}"} if start else {}
            return self.answer(206 if start else 200, body[start:], 400_000, ETag='W/"weak"', **part)
        if path.name.startswith("bare"):
            return self.answer(200, body)
        tag = f'"{digest_of(body)}"'
        return self.answer(304, ETag=tag) if self.headers["If-None-Match"] == tag else self.answer(200, body, ETag=tag)


class TlsServer(http.server.ThreadingHTTPServer):
    def finish_request(self, request, client_address):
        name = "portal" if mood() == "stranger" else "good"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(work / f"{name}.pem", work / f"{name}.key")
        with context.wrap_socket(request, server_side=True) as secured:
            super().finish_request(secured, client_address)


silent = socket.create_server((host, 5013))
for server in (http.server.ThreadingHTTPServer((host, 5010), Handler), TlsServer((host, 5011), Handler),
               http.server.ThreadingHTTPServer((host, 5012), Handler)):
    threading.Thread(target=server.serve_forever).start()
print("ready", flush=True)
