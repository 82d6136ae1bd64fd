"""The HTTP side of fake_vault.py and fake_consul.py: a table of routes that answer JSON on loopback."""

import json
import re
import ssl
import threading
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

# Held while a route runs. A blocking query waits on it.
STATE = threading.Condition()


class Refusal(Exception):
    """An HTTP status and the body that goes with it."""


@dataclass
class Request:
    path: str  # without /v1/
    query: dict[str, str]
    headers: Message
    body: bytes
    answer_headers: dict[str, str] = field(default_factory=dict)

    def json(self) -> Any:
        return json.loads(self.body or b"{}")


# "METHOD pattern" to a function of the request and the pattern's groups. POST counts as PUT.
Routes = dict[str, Callable[..., Any]]


def dispatch(routes: Routes, method: str, request: Request) -> Any:
    asked = f"{method.replace('POST', 'PUT')} {request.path}"
    for pattern, route in routes.items():
        if match := re.fullmatch(pattern, asked):
            with STATE:
                return route(request, *match.groups())

    print("not implemented:", asked, flush=True)
    raise Refusal(501, f"the fake does not implement {asked}")


def serve(port: int, routes: Routes, empty_status: int, certificate: str = "") -> None:
    """Never returns. A route that returns None is answered with `empty_status` and no body."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def answer(self) -> None:
            url = urllib.parse.urlsplit(self.path)
            query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            request = Request(urllib.parse.unquote(url.path).removeprefix("/v1/"), query, self.headers, body)
            try:
                document = dispatch(routes, self.command, request)
                status = empty_status if document is None else 200
            except Refusal as refusal:
                status, document = refusal.args

            data = b"" if document is None else json.dumps(document, separators=(",", ":")).encode()
            self.send_response(status)
            for name, value in {**request.answer_headers, "Content-Length": str(len(data))}.items():
                self.send_header(name, value)
            try:
                self.end_headers()
                self.wfile.write(data)
            except ConnectionError:  # the client has cancelled its blocking query
                self.close_connection = True

        do_GET = do_PUT = do_POST = do_DELETE = answer

        def log_message(self, *_: Any) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate)
        server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
