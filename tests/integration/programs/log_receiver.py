"""log_receiver.py syslog|loki HOST PORT [PEM]: a stand-in receiver that prints each message on a line.

On standard error, Loki notes each connection, and the encoding and size of each push.
"""

import gzip
import json
import socketserver
import ssl
import sys
from http.server import BaseHTTPRequestHandler

MOST_LABELS = 15  # This is Loki's default.
LARGEST_PUSH = 20_000  # A proxy may have any limit.


def show(line: bytes) -> None:
    sys.stdout.buffer.write(line + b"\n")
    sys.stdout.buffer.flush()


class Syslog(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        length = b""
        while byte := self.rfile.read(1):
            length += byte
            if byte == b" ":
                show(self.rfile.read(int(length)))
                length = b""


class Loki(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = 120  # This is Loki's default for an idle connection.
    wbufsize = -1  # An answer is one packet.

    def setup(self) -> None:
        super().setup()
        print("connection", file=sys.stderr, flush=True)

    def do_HEAD(self) -> None:
        self.send_response(200)
        self.send_header("Content-Length", "6")
        self.end_headers()

    def do_POST(self) -> None:
        encoding = self.headers["Content-Encoding"]
        sent = self.rfile.read(int(self.headers["Content-Length"]))
        body = json.loads(gzip.decompress(sent) if encoding == "gzip" else sent)
        lines = sum(len(stream["values"]) for stream in body["streams"])
        print(f"push {encoding} of {lines} lines", file=sys.stderr, flush=True)

        if any(len(stream["stream"]) > MOST_LABELS for stream in body["streams"]):
            self.send_error(400, explain=f"a stream has more label names; limit {MOST_LABELS}")
            return
        if int(self.headers["Content-Length"]) > LARGEST_PUSH:
            self.send_error(413)
            return

        sender = f"{self.path} {self.headers['X-Scope-OrgID']} {self.headers['Authorization']}"
        for stream in body["streams"]:
            labels = ",".join(f"{name}={value}" for name, value in stream["stream"].items())
            for time, text in stream["values"]:
                show(f"{sender} {labels} {time} {text}".encode())

        self.send_response(204)
        self.end_headers()


if __name__ == "__main__":
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    handler = Syslog if sys.argv[1] == "syslog" else Loki
    server = socketserver.ThreadingTCPServer((sys.argv[2], int(sys.argv[3])), handler)

    if len(sys.argv) > 4:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(sys.argv[4])
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
