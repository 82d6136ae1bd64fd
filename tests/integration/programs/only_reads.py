#!/usr/bin/env python3
"""only_reads.py PORT COMMAND...: runs a command that reaches the agent on PORT through a proxy that refuses writes."""

import http.client
import http.server
import os
import subprocess
import sys
import threading

port, *command = sys.argv[1:]
refused: list[str] = []


class Proxy(http.server.BaseHTTPRequestHandler):
    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, content = 400, b"a write"
        if self.command == "GET" or self.path.split("?")[0].endswith(("/plan", "/reads", "/rights", "/wait")):
            agent = http.client.HTTPConnection("127.0.0.1", int(port))
            agent.request(self.command, self.path, body, {"X-Nomad-Token": self.headers["X-Nomad-Token"]})
            answer = agent.getresponse()
            status, content = answer.status, answer.read()
        else:
            refused.append(f"{self.command} {self.path}")

        self.send_response_only(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = forward


proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
threading.Thread(target=proxy.serve_forever, daemon=True).start()
environment = os.environ | {"STEPPE_ADDR": f"http://127.0.0.1:{proxy.server_port}"}
code = subprocess.run(command, env=environment, check=False).returncode
sys.exit(f"it has tried to write: {refused}" if refused else code)
