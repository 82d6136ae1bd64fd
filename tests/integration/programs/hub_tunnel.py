#!/usr/bin/env python3
"""An HTTPS proxy that leads from a test's own network to Hugging Face alone, and counts what comes from there.

    hub_tunnel.py outside SOCKET COUNT_FILE    in the host's network; it ends with its parent
    hub_tunnel.py inside SOCKET ADDRESS PORT   in the test's network
"""

import asyncio
import contextlib
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path

Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]
received = 0


async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter, count: Callable[[int], None]) -> None:
    with contextlib.suppress(OSError), contextlib.closing(target):
        while data := await source.read(1 << 20):
            count(len(data))
            target.write(data)
            await target.drain()


async def join(near: Stream, far: Stream, count: Callable[[int], None] = lambda _: None) -> None:
    await asyncio.gather(copy(near[0], far[1], lambda _: None), copy(far[0], near[1], count))


def add_received(size: int) -> None:
    global received
    received += size


async def connect_to_hub(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    wanted = re.match(r"CONNECT (([\w-]+\.)*(huggingface\.co|hf\.co)):443 ", head)
    if not wanted:
        writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
        writer.close()
        return

    far = await asyncio.open_connection(wanted[1], 443)
    writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
    await join((reader, writer), far, add_received)


async def connect_to_socket(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await join((reader, writer), await asyncio.open_unix_connection(sys.argv[2]))


async def main() -> None:
    if sys.argv[1] == "inside":
        await (await asyncio.start_server(connect_to_socket, sys.argv[3], int(sys.argv[4]))).serve_forever()

    parent = os.getppid()
    await asyncio.start_unix_server(connect_to_hub, sys.argv[2])
    while os.getppid() == parent:
        Path(sys.argv[3] + ".new").write_text(f"{received}\n")
        os.replace(sys.argv[3] + ".new", sys.argv[3])
        await asyncio.sleep(0.2)


asyncio.run(main())
