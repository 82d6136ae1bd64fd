"""A host on the cluster's network that tries every TCP port of every host."""

import errno
import selectors
import socket
from typing import Any, cast

from owner import Failure, retry
from world import World

AGENT_PORTS = {4646, 4647, 4648, 4649}
INGRESS_PORTS = {80, 443}
PUBLISHED_PORT = 8081
# A filtered port never answers. The others do at once, unless the machine is overloaded.
SILENCE_SECONDS = 2
MAX_WAITING = 500
# The hash is that of "sesame". Of the four ports, the file means only the last for other hosts.
JOB = f"""job "doors" {{
  update {{ min_healthy_time = "0s" }}
  group "g" {{
    network {{
      mode = "bridge"
      port "admin" {{ to = 80 }}
      port "old_admin" {{
        static = 8080
        to     = 80
      }}
      port "site" {{ to = 81 }}
      port "published" {{ static = {PUBLISHED_PORT} }}
    }}
    service {{
      name = "admin"
      port = "admin"
      tags = ["traefik.enable=true", "traefik.http.routers.a.rule=Host(`admin.internal`)",
        "traefik.http.routers.a.middlewares=login",
        "traefik.http.middlewares.login.basicauth.users=ann:$2a$04$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW"]
    }}
    service {{
      name = "site"
      port = "site"
      tags = ["steppe.https=site.internal"]
    }}
    task "t" {{
      driver = "docker"
      resources {{ memory = 32 }}
      config {{
        image = "busybox:1"
        args  = ["sh", "-c", "httpd -p 80 && httpd -p 81 && exec httpd -f -p {PUBLISHED_PORT}"]
      }}
    }}
  }}
}}"""


def accepted_ports(waiting: dict[socket.socket, int]) -> set[int]:
    """Waits for the answers, and closes the sockets."""
    with selectors.DefaultSelector() as answers:
        for probe, port in waiting.items():
            answers.register(probe, selectors.EVENT_WRITE, port)

        found = set()
        while answers.get_map() and (ready := answers.select(SILENCE_SECONDS)):
            for key, _ in ready:
                probe = cast(socket.socket, key.fileobj)
                answers.unregister(probe)
                if probe.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0:
                    found.add(key.data)

    for probe in waiting:
        probe.close()
    return found


def open_ports(address: str) -> set[int]:
    found: set[int] = set()
    waiting: dict[socket.socket, int] = {}
    probe = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    for port in range(1, 65536):
        # The second call mostly has the answer of a host on the same machine, and a refused socket can be used again.
        probe.connect_ex((address, port))
        if probe.connect_ex((address, port)) == errno.ECONNREFUSED:
            continue

        waiting[probe] = port
        probe = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        if len(waiting) == MAX_WAITING:
            found |= accepted_ports(waiting)
            waiting.clear()

    probe.close()
    return found | accepted_ports(waiting)


def running_on(world: World, job: str, namespace: str) -> set[str]:
    allocations = world.owner.query("job", "allocs", "-namespace", namespace, job)
    return {one["NodeName"] for one in allocations if one["ClientStatus"] == "running"}


def reaches_only_what_is_published(world: World) -> None:
    world.owner.run("job", "run", "-", given=JOB)
    (home,) = running_on(world, "doors", "default")
    ingress = running_on(world, "ingress", "steppe")
    nodes: list[Any] = [one for one in world.owner.query("node", "status") if one["Status"] == "ready"]
    nodes = [one for one in nodes if one["Name"] in world.hosts]  # A device is behind NAT.

    def await_listener() -> None:
        address = next(one["Address"] for one in nodes if one["Name"] == home)
        with socket.socket() as probe:
            probe.settimeout(SILENCE_SECONDS)
            if probe.connect_ex((address, PUBLISHED_PORT)) != 0:
                raise Failure(f"ports: the published port {PUBLISHED_PORT} of {home} does not answer")

    retry(await_listener, 30)
    for node in nodes:
        published = {PUBLISHED_PORT} if node["Name"] == home else set()
        published |= INGRESS_PORTS if node["Name"] in ingress else set()
        found = open_ports(node["Address"])
        world.owner.note(f"# a neighbour reaches the ports {sorted(found)} of {node['Name']}")
        if found - AGENT_PORTS != published:
            raise Failure(f"ports: {node['Name']} publishes {sorted(published)}, and {sorted(found)} are open")
