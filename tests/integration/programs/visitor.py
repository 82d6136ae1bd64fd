"""visitor.py ADDRESS NAME CA-FILE TIMEOUT [MOST]: asks for https://NAME ten times a second, on new connections.

It leaves a turn out while MOST requests are under way.
Prints a line of JSON for each request. After SIGTERM it waits for those that are under way.
"""

import http.client
import json
import os
import signal
import socket
import ssl
import sys
import threading
import time

address, name, authority, timeout = sys.argv[1:5]
most = int(sys.argv[5]) if sys.argv[5:] else sys.maxsize
trust = ssl.create_default_context(cafile=authority)


def visit() -> None:
    sent = time.time()
    connection = http.client.HTTPConnection(name)
    try:
        connection.sock = socket.create_connection((address, 443), float(timeout))
        connection.sock = trust.wrap_socket(connection.sock, server_hostname=name)
        connection.request("GET", "/")
        answer = connection.getresponse()
        answer.read()
        error = None if answer.status == 200 else f"status {answer.status}"
    except (OSError, http.client.HTTPException) as failure:
        error = repr(failure)
    finally:
        connection.close()
    os.write(1, json.dumps({"sent": sent, "ended": time.time(), "error": error}).encode() + b"\n")


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
while not signal.sigtimedwait([signal.SIGTERM], 0.1 - time.monotonic() % 0.1):
    under_way = threading.active_count() - 1
    if under_way < most:
        threading.Thread(target=visit).start()
