#!/usr/bin/env python3
"""Forwards plain HTTP on 127.0.0.1 to agents that listen there with TLS.

A request is refused if it names another host, as after DNS rebinding, or comes from another origin.

Only a request's head is read. Its body and the answer pass unchanged, so streams and WebSockets work. The agent is told
to close the connection after one answer, since a further request on it would not be checked.
"""

import argparse
import asyncio
import contextlib
import functools
import re
import ssl
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path

LOOPBACK = "127.0.0.1"
OWN_HOST = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:[0-9]+)?", re.IGNORECASE)
REQUEST_LINE = re.compile(r"[A-Z]+ (/[^\x00- ]*) HTTP/1\.[01]")
HEADER_LINE = re.compile(r"([-!#$%&'*+.^_`|~0-9A-Za-z]+):([^\x00\r\n]*)")
MAX_HEAD_BYTES = 64 * 1024
PATIENCE_SECONDS = 30


@dataclass
class Refusal(Exception):
    status: HTTPStatus
    reason: str

    def answer(self) -> bytes:
        head = f"HTTP/1.1 {self.status.value} {self.status.phrase}\r\nContent-Type: text/plain\r\nConnection: close\r\n"
        return f"{head}Content-Length: {len(self.reason)}\r\n\r\n{self.reason}".encode()


@dataclass
class Head:
    request_line: str
    target: str
    headers: list[tuple[str, str]]

    def values(self, name: str) -> list[str]:
        return [value for key, value in self.headers if key.lower() == name]


def parse(data: bytes) -> Head:
    first, *lines = data.decode("latin-1").removesuffix("\r\n\r\n").split("\r\n")
    request = REQUEST_LINE.fullmatch(first)
    headers = [(found[1], found[2].strip(" \t")) for line in lines if (found := HEADER_LINE.fullmatch(line))]
    if not request or len(headers) != len(lines):
        raise Refusal(HTTPStatus.BAD_REQUEST, "This is no HTTP/1.1 request")
    return Head(first, request[1], headers)


def check(head: Head) -> None:
    hosts = head.values("host")
    if len(hosts) != 1 or not OWN_HOST.fullmatch(hosts[0]):
        raise Refusal(HTTPStatus.MISDIRECTED_REQUEST, "The Host must be 127.0.0.1 or localhost")

    if any(origin.lower() != f"http://{hosts[0].lower()}" for origin in head.values("origin")):
        raise Refusal(HTTPStatus.FORBIDDEN, "Another Origin may not use this API")

    # A link or an image sends no Origin. Other sites may link to the web UI.
    path = head.target.partition("?")[0]
    is_page = path in ("/", "/ui") or path.startswith("/ui/")
    if not is_page and not set(head.values("sec-fetch-site")) <= {"same-origin", "none"}:
        raise Refusal(HTTPStatus.FORBIDDEN, "Another site may not use this API")


def rewrite(head: Head) -> bytes:
    """Returns the head for the agent."""
    is_websocket = [value.lower() for value in head.values("upgrade")] == ["websocket"]
    headers = [(key, value) for key, value in head.headers if key.lower() != "connection"]
    headers.append(("connection", "Upgrade" if is_websocket else "close"))
    return "\r\n".join([head.request_line, *(f"{key}: {value}" for key, value in headers), "", ""]).encode("latin-1")


async def read_head(reader: asyncio.StreamReader) -> Head:
    try:
        async with asyncio.timeout(PATIENCE_SECONDS):
            first = await reader.readexactly(1)
            if not first.isalpha():
                raise Refusal(HTTPStatus.BAD_REQUEST, "This port has no TLS: use http://")
            return parse(first + await reader.readuntil(b"\r\n\r\n"))
    except asyncio.LimitOverrunError:
        raise Refusal(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, "The request's head has over 64 KiB") from None


async def connect(port: int, trust: ssl.SSLContext) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    try:
        return await asyncio.open_connection(LOOPBACK, port, ssl=trust, ssl_handshake_timeout=PATIENCE_SECONDS)
    except ssl.SSLCertVerificationError as error:
        raise Refusal(HTTPStatus.BAD_GATEWAY, f"The machine's certificate is refused: {error.verify_message}") from None
    except OSError:
        raise Refusal(HTTPStatus.BAD_GATEWAY, "This machine does not answer: see tools/run --status") from None


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(MAX_HEAD_BYTES):
            writer.write(data)
            await writer.drain()


async def forward(port: int, trust: ssl.SSLContext, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
        try:
            head = await read_head(reader)
            check(head)
            from_agent, to_agent = await connect(port, trust)
        except Refusal as refusal:
            writer.write(refusal.answer())
            return

        to_agent.write(rewrite(head))
        await asyncio.gather(copy(reader, to_agent), copy(from_agent, writer))


def port_pair(text: str) -> tuple[int, int]:
    plain, secure = text.split(":")
    return int(plain), int(secure)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ca", type=Path, required=True, help="file with the cluster's root certificate")
    parser.add_argument("ports", type=port_pair, nargs="+", metavar="PORT:AGENT-PORT")
    arguments = parser.parse_args()

    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trust.load_verify_locations(arguments.ca)

    async with asyncio.TaskGroup() as servers:
        for plain, secure in arguments.ports:
            handler = functools.partial(forward, secure, trust)
            server = await asyncio.start_server(handler, LOOPBACK, plain, limit=MAX_HEAD_BYTES)
            servers.create_task(server.serve_forever())


if __name__ == "__main__":
    asyncio.run(main())
