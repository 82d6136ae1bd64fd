"""faulty_s3.py ADDRESS PORT: an S3 store in memory, which checks no signature.

While the file `fault` has "STATUS CODE", that is the answer for objects above 1 MB. With status 200, it is cut short.
"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlparse

objects: dict[str, bytes] = {}


class Store(BaseHTTPRequestHandler):
    def reply(self, status: int, body: bytes = b"", missing_bytes: int = 0) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) + missing_bytes))
        self.end_headers()
        self.wfile.write(body)

    def has_failed(self, content: bytes) -> bool:
        fault = Path("fault").read_text().split()
        if not fault or len(content) < 1_000_000:
            return False

        self.reply(int(fault[0]), f"<Code>{fault[1]}</Code>".encode(), 1 if fault[0] == "200" else 0)
        return True

    def do_GET(self) -> None:
        url = urlparse(self.path)
        if url.query:
            prefix = f"{url.path}/{parse_qs(url.query)['prefix'][0]}"
            rows = (f"<Key>{key}</Key><Size>{len(objects[key])}</Size>" for key in objects if key.startswith(prefix))
            self.reply(200, "".join(rows).encode())
        elif self.path not in objects:
            self.reply(404, b"<Code>NoSuchKey</Code>")
        elif not self.has_failed(objects[self.path]):
            self.reply(200, objects[self.path])

    def do_PUT(self) -> None:
        content = self.rfile.read(int(self.headers["Content-Length"]))
        if not self.has_failed(content):
            objects[self.path] = content
            self.reply(200)

    def do_DELETE(self) -> None:
        objects.pop(self.path, None)
        self.reply(204)


HTTPServer((sys.argv[1], int(sys.argv[2])), Store).serve_forever()
