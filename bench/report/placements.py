"""The measurement of bench/report/placements."""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from three_servers import ALLOCS_A_JOB, Cluster, goal, require, until

JOBS = 20
CLIENTS = 100
CLIENTS_AT_ONCE = 50

CLIENT = """
client {{
  enabled           = true
  servers           = {servers}
  network_interface = "lo"
  cpu_total_compute = 3000
  memory_total_mb   = 8000
  options = {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "raw_exec"
  }}
}}
plugin "raw_exec" {{
  config {{
    enabled = true
  }}
}}
"""
NOMAD_ALONE = """
consul {{
  address          = "unix://{folder}/no-consul"
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}}
plugin "docker" {{
  config {{
    endpoint = "unix://{folder}/no-docker"
  }}
}}
"""
# Steppe would place nothing on clients that have gone silent.
STEPPE_TRUSTING = """
server {{
  suspect_after = "1h"
}}
"""


def add_clients(cluster: Cluster, first: int) -> None:
    role = CLIENT.format(servers=json.dumps(cluster.addresses))
    cluster.others = [cluster.start_agent(4 + first + n, role) for n in range(CLIENTS_AT_ONCE)]
    until("the clients are ready", lambda: cluster.ready_nodes() == first + CLIENTS_AT_ONCE)
    for client in cluster.others:
        client.terminate()
    for client in cluster.others:
        client.wait()
    print(f"{cluster.program.name}: {first + CLIENTS_AT_ONCE} clients", flush=True)


def measure(cluster: Cluster) -> tuple[float, float]:
    """Placements a second, and microseconds of CPU time for each."""
    total = JOBS * ALLOCS_A_JOB
    with cluster:
        cluster.start_servers(grace="1h")
        for first in range(0, CLIENTS, CLIENTS_AT_ONCE):
            add_clients(cluster, first)

        began, worked = time.monotonic(), cluster.cpu_seconds()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(cluster.submit, range(JOBS)))
        until("all are placed", lambda: cluster.allocs("Starting") >= total, 600)
        seconds, cpu = time.monotonic() - began, cluster.cpu_seconds() - worked

        require(cluster.allocs("Starting") == total, "none is placed twice")
        cluster.require_calm(CLIENTS)
    return total / seconds, 1e6 * cpu / total


def main(network: str, nomad: str = "") -> None:
    rate, micros = measure(Cluster(network, settings=STEPPE_TRUSTING))
    peer_rate = peer_micros = ""
    if nomad:
        theirs = measure(Cluster(network, Path(nomad), NOMAD_ALONE))
        peer_rate, peer_micros = f"Nomad {theirs[0]:.0f}/s", f"Nomad {theirs[1]:.0f} us"

    goal(f"placing {JOBS * ALLOCS_A_JOB:,} on {CLIENTS} clients", f"{rate:.0f}/s", peer=peer_rate)
    goal("CPU time of the servers for each placement", f"{micros:.0f} us", peer=peer_micros)


if __name__ == "__main__":
    main(*sys.argv[1:])
