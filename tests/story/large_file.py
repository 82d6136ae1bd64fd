"""A job on every host needs one large file, which must come from its origin once and outlast a power cut."""

import hashlib
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import override

from owner import Failure, retry
from project import Project
from world import World

GATEWAY = "10.96.0.254"
MODEL_BYTES = 20_000_000
JOB = """job "infer" {
  type = "system"
  group "g" {
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        image = "busybox:1"
        init  = true
        args  = ["sleep", "86400"]
      }
      artifact {
        source = "%s"
        options { checksum = "sha256:%s" }
      }
    }
  }
}"""


def serve(content: bytes, requests: list[str]) -> ThreadingHTTPServer:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            requests.append(self.client_address[0])
            self.send_response(200)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        @override
        def log_message(self, format: str, *args: object) -> None:
            pass

    server = ThreadingHTTPServer((GATEWAY, 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def large_file(world: World, project: Project) -> None:
    owner = world.owner
    model = os.urandom(MODEL_BYTES)
    digest = hashlib.sha256(model).hexdigest()
    requests: list[str] = []

    def see_model() -> None:
        running = [one for one in owner.query("job", "allocs", "infer") if one["ClientStatus"] == "running"]
        if len(running) != len(world.hosts):
            raise Failure(f"command: the job infer runs on {len(running)} of {len(world.hosts)} hosts")
        for allocation in running:
            test = f"sha256sum /local/model | grep {digest}"
            owner.run("alloc", "exec", "-i=false", "-t=false", allocation["ID"], "sh", "-c", test)

    with serve(model, requests) as server:
        owner.run("job", "run", "-detach", "-", given=JOB % (f"http://{GATEWAY}:{server.server_port}/model", digest))
        retry(see_model)
        server.shutdown()
    if len(requests) != 1:
        raise Failure(f"command: the hosts have downloaded one file {len(requests)} times: {requests}")

    host = world.home_of(project)
    owner.site("power_off", host)
    owner.site("power_on", host)
    retry(see_model)
    owner.run("job", "stop", "-purge", "-yes", "infer")
