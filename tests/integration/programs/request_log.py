#!/usr/bin/env python3
"""Answers each request with 200, and prints its target and its credentials for a proxy: request_log.py ADDRESS PORT"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        print(self.command, self.path, self.headers.get("Proxy-Authorization", "direct"), flush=True)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_GET = do_PUT = do_POST


HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
