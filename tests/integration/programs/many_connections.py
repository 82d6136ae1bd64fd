#!/usr/bin/env python3
"""Both ends of many connections at once.

    many_connections.py echo PORT
        Sends back what each connection sends.
    many_connections.py hold ADDRESS PORT COUNT HEX-BYTES
        Opens COUNT connections, sends those bytes on each, and then tries one more. Prints how many were answered, what
        the last one got, and how many were still answered after that.
    many_connections.py forwarded ADDRESS COUNT UPSTREAM
        Sends COUNT queries to a name server, and plays its upstream, which answers only once it has them all. A
        further query is sent before that. Prints how many were forwarded, and how many were answered.
"""

import asyncio
import resource
import socket
import struct
import sys
from contextlib import suppress


async def echo(port: int) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", port, backlog=1024)
    await server.serve_forever()


def is_answered(connection: socket.socket, request: bytes) -> bool:
    try:
        connection.sendall(request)
        return connection.recv(65536) != b""
    except ConnectionError:
        return False


def hold(address: tuple[str, int], count: int, request: bytes) -> None:
    held: list[socket.socket] = []
    while len(held) < count and is_answered(connection := socket.create_connection(address, 60), request):
        held.append(connection)

    more = is_answered(socket.create_connection(address, 60), request)
    print(len(held), "answered" if more else "closed", sum(is_answered(connection, request) for connection in held))


def query_of(number: int, name: str) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack("!6H", number, 0x0100, 1, 0, 0, 0) + labels + struct.pack("!B2H", 0, 1, 1)


def forwarded(address: str, count: int, upstream_address: str) -> None:
    asker, upstream = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    upstream.bind((upstream_address, 53))
    asker.connect((address, 53))
    asker.settimeout(10)
    upstream.settimeout(10)

    waiting = []
    for number in range(count):
        asker.send(query_of(number, "example.org"))
        waiting.append(upstream.recvfrom(4096))

    # The server reads its queries in order, so it has decided on the first when it answers the second.
    asker.send(query_of(count, "example.org"))
    asker.send(query_of(count + 1, "node.node.consul"))
    asker.recv(4096)
    upstream.settimeout(0.1)
    with suppress(TimeoutError):
        waiting.append(upstream.recvfrom(4096))

    answered = 0
    for query, sender in waiting:
        upstream.sendto(query[:2] + b"\x81\x80" + query[4:], sender)
        answered += asker.recv(4096)[3] & 0xF == 0
    print(len(waiting), answered)


def main() -> None:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    match sys.argv[1:]:
        case ["echo", port]:
            asyncio.run(echo(int(port)))
        case ["hold", address, port, count, request]:
            hold((address, int(port)), int(count), bytes.fromhex(request))
        case ["forwarded", address, count, upstream]:
            forwarded(address, int(count), upstream)
        case _:
            sys.exit(__doc__)


main()
