"""post_receiver.py ADDRESS PORT: prints each POST as a line of JSON. Paths below /gone are answered with 404."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        post = {"time": time.time(), "path": self.path, "headers": dict(self.headers), "body": body}
        print(json.dumps(post), flush=True)

        self.send_response(404 if self.path.startswith("/gone") else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()


HTTPServer((sys.argv[1], int(sys.argv[2])), Receiver).serve_forever()
