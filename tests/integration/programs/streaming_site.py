#!/usr/bin/env python3
"""A web site whose answers show buffering, and its visitors.

serve PORT                    /, /closing, /bytes/COUNT, /stream, /release and /socket
stream|socket ADDRESS NAME    visits https://NAME, and fails unless each piece arrives before the next is asked for
time ADDRESS NAME PATH        prints the median milliseconds of a request on a connection that is open
"""

import http.client
import socket
import ssl
import statistics
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import override

PIECES = 5
released = threading.Semaphore(0)


class Site(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self, status: int, headers: dict[str, str], body: bytes = b"") -> None:
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self.wfile.write(f"HTTP/1.1 {status} Fine\r\n{lines}\r\n".encode() + body)
        self.close_connection = "Connection" in headers

    def do_GET(self) -> None:
        if self.path == "/stream":
            self.answer(200, {"Connection": "close"})
            for number in range(PIECES):
                self.wfile.write(b"%d\n" % number)
                released.acquire(timeout=30)
        elif self.path == "/socket":
            self.answer(101, {"Connection": "Upgrade", "Upgrade": "websocket"})
            while frame := self.connection.recv(4096):
                self.wfile.write(frame)
        elif self.path.startswith("/bytes/"):
            left = int(self.path.removeprefix("/bytes/"))
            self.answer(200, {"Content-Length": str(left)})
            piece = memoryview(bytes(1 << 20))
            while left > 0:
                left -= self.wfile.write(piece[:left])
        else:
            if self.path == "/release":
                released.release()
            name = socket.gethostname().encode()
            closing = {"Connection": "close"} if self.path == "/closing" else {}
            self.answer(200, {"Content-Length": str(len(name)), **closing}, name)

    @override
    def log_message(self, format: str, *args: object) -> None:
        pass


def connect(address: str, name: str) -> http.client.HTTPConnection:
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trust.check_hostname = False
    trust.verify_mode = ssl.CERT_NONE
    connection = http.client.HTTPConnection(name)
    connection.sock = trust.wrap_socket(socket.create_connection((address, 443), 20), server_hostname=name)
    return connection


def get(connection: http.client.HTTPConnection, path: str, headers: dict[str, str]) -> http.client.HTTPResponse:
    connection.request("GET", path, headers=headers)
    return connection.getresponse()


def visit_stream(address: str, name: str) -> None:
    stream, other = get(connect(address, name), "/stream", {}), connect(address, name)
    for number in range(PIECES):
        assert stream.readline() == b"%d\n" % number
        get(other, "/release", {}).read()


def visit_socket(address: str, name: str) -> None:
    connection = connect(address, name)
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}
    assert get(connection, "/socket", upgrade).status == http.client.SWITCHING_PROTOCOLS
    for number in range(PIECES):
        frame = b"\x81\x81\0\0\0\0%d" % number
        connection.sock.sendall(frame)
        assert connection.sock.recv(100) == frame


def time_requests(address: str, name: str, path: str) -> None:
    connection = connect(address, name)
    seconds = []
    for _ in range(21):
        began = time.monotonic()
        answer = get(connection, path, {})
        answer.read()
        assert answer.status == http.client.OK
        seconds.append(time.monotonic() - began)
    print(round(statistics.median(seconds) * 1000))


def main() -> None:
    match sys.argv[1:]:
        case ["serve", port]:
            ThreadingHTTPServer(("", int(port)), Site).serve_forever()
        case ["stream", address, name]:
            visit_stream(address, name)
        case ["socket", address, name]:
            visit_socket(address, name)
        case ["time", address, name, path]:
            time_requests(address, name, path)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
