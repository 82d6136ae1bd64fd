#!/usr/bin/env python3
"""request_counter.py PORT AGENT-PORT: relays plain HTTP on loopback, and prints each connection and each request."""

import asyncio
import re
import sys

REQUEST_LINE = re.compile(rb"(?:GET|PUT|POST|DELETE|HEAD) /\S*(?= HTTP/1\.1\r\n)")


async def carry(source: asyncio.StreamReader, target: asyncio.StreamWriter, has_requests: bool) -> None:
    try:
        while data := await source.read(1 << 16):
            if has_requests and (line := REQUEST_LINE.match(data)):
                print("request", line[0].decode(), flush=True)
            target.write(data)
            await target.drain()
    except OSError:
        pass  # The other side has left.
    target.close()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    print("connection", flush=True)
    agent_reader, agent_writer = await asyncio.open_connection("127.0.0.1", int(sys.argv[2]))
    await asyncio.gather(carry(reader, agent_writer, True), carry(agent_reader, writer, False))


async def main() -> None:
    server = await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))
    await server.serve_forever()


asyncio.run(main())
