#!/usr/bin/env python3
"""fetch_page.py ADDRESS PORT [SOURCE]: prints the page, or "closed". It has the ingress's hop limit, 255."""

import socket
import sys

address, port, *source = sys.argv[1:]
family, kind, _, _, target = socket.getaddrinfo(address, int(port), type=socket.SOCK_STREAM)[0]
with socket.socket(family, kind) as connection:
    if family == socket.AF_INET:
        connection.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 255)
    else:
        connection.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, 255)
    if source:
        connection.bind((source[0], 0))

    connection.settimeout(0.3)
    try:
        connection.connect(target)
    except (TimeoutError, ConnectionRefusedError):
        print("closed")
        sys.exit()

    connection.settimeout(30)
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    print(connection.makefile().read().split()[-1])
