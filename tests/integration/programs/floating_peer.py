#!/usr/bin/env python3
"""A job behind a floating address, and its visitors.

    serve NAME PORT          answers each TCP line and each UDP datagram with NAME
    ask tcp|udp IP PORT      prints one answer
    ask-from OWN-IP PORT IP...  asks each IP in turn from one UDP socket, and prints where the answers came from
    visit IP PORT STOP-FILE  begins ten conversations a second, each of 0.3 s, and prints how each has ended
"""

import contextlib
import os
import socket
import sys
import threading
import time


def serve(name: bytes, port: int) -> None:
    def answer_datagrams() -> None:
        while True:
            datagrams.sendto(name, datagrams.recvfrom(100)[1])

    def answer_lines(connection: socket.socket) -> None:
        with connection, contextlib.suppress(OSError):
            while connection.recv(100):
                connection.sendall(name)

    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.bind(("::", port))
    listener = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=answer_datagrams).start()
    while True:
        threading.Thread(target=answer_lines, args=(listener.accept()[0],)).start()


def ask(transport: str, ip: str, port: int, pause: float = 0) -> str:
    family = socket.AF_INET6 if ":" in ip else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_STREAM if transport == "tcp" else socket.SOCK_DGRAM) as peer:
            peer.settimeout(10 if pause else 1)
            peer.connect((ip, port))
            time.sleep(pause)
            peer.send(b"\n")
            return peer.recv(100).decode() or "failed: closed"
    except OSError as error:
        return f"failed: {error}"


def ask_from(own: str, port: int, ips: list[str]) -> str:
    sources = []
    with socket.socket(socket.AF_INET6 if ":" in own else socket.AF_INET, socket.SOCK_DGRAM) as peer:
        peer.settimeout(1)
        peer.bind((own, 0))
        for ip in ips:
            peer.sendto(b"\n", (ip, port))
            try:
                sources.append(peer.recvfrom(100)[1][0])
            except OSError as error:
                sources.append(f"failed: {error}")
    return " ".join(sources)


def visit(ip: str, port: int, stop_file: str) -> None:
    while not os.path.exists(stop_file):
        threading.Thread(target=lambda: os.write(1, f"{ask('tcp', ip, port, 0.3)}\n".encode())).start()
        time.sleep(0.1)


if sys.argv[1] == "serve":
    serve(sys.argv[2].encode(), int(sys.argv[3]))
elif sys.argv[1] == "ask":
    print(ask(sys.argv[2], sys.argv[3], int(sys.argv[4])))
elif sys.argv[1] == "ask-from":
    print(ask_from(sys.argv[2], int(sys.argv[3]), sys.argv[4:]))
else:
    visit(sys.argv[2], int(sys.argv[3]), sys.argv[4])
