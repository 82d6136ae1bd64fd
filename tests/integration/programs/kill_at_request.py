"""kill_at_request.py SEED PORT COMMAND...: repeats a command until it ends by itself, and exits as it did.

The command reaches the agent on PORT through a proxy. That kills it at random, before a request reaches the agent or
before its answer returns.
"""

import http.client
import http.server
import os
import random
import signal
import subprocess
import sys

seed, port, *command = sys.argv[1:]
chance = random.Random(seed + command[-1])
process: subprocess.Popen[bytes]


class Proxy(http.server.BaseHTTPRequestHandler):
    def kills(self) -> bool:
        only_reads = self.command == "GET" or self.path.split("?")[0].endswith(("/plan", "/rights", "/wait"))
        if chance.random() >= (0.001 if only_reads else 0.15):
            return False
        process.kill()
        return True

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.kills():
            return

        agent = http.client.HTTPConnection("127.0.0.1", int(port))
        agent.request(self.command, self.path, body, {"X-Nomad-Token": self.headers["X-Nomad-Token"]})
        answer = agent.getresponse()
        content = answer.read()
        agent.close()
        if self.kills():
            return

        self.send_response_only(answer.status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = forward


proxy = http.server.HTTPServer(("127.0.0.1", 0), Proxy)
proxy.timeout = 0.05
for kills in range(500):
    process = subprocess.Popen(command, env=os.environ | {"STEPPE_ADDR": f"http://127.0.0.1:{proxy.server_port}"})
    while process.poll() is None:
        proxy.handle_request()
    if process.returncode != -signal.SIGKILL:
        print(f"\nkilled {kills} times")
        sys.exit(process.returncode)
sys.exit("the command makes no progress")
