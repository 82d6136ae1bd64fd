"""The measurement of bench/report/previous."""

import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from million import await_running, require_exactly, start
from three_servers import ALLOCS_A_JOB, BIN, Cluster, goal, until

JOBS = 100
CLIENTS = 500
VOLUMES_A_CLIENT = 10


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float


def add_volumes(cluster: Cluster, each: int) -> None:
    def add_to(node: str) -> None:
        for number in range(each):
            volume = {"Name": f"v-{node[:8]}-{number}", "NodeID": node, "HostPath": f"/volumes/{number}"}
            cluster.api("/v1/volume/host/register", {"Volume": volume})

    def ready() -> int:
        return sum(volume["State"] == "ready" for volume in cluster.api("/v1/volumes?type=host"))

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(add_to, [node["ID"] for node in cluster.api("/v1/nodes")]))
    until("the volumes are ready", lambda: ready() == each * CLIENTS)


def measure(network: str, program: Path, volumes_a_client: int) -> Cost:
    total = JOBS * ALLOCS_A_JOB
    with Cluster(network, program) as cluster:
        start(cluster, CLIENTS, secure=False)
        add_volumes(cluster, volumes_a_client)

        began, worked = time.monotonic(), cluster.cpu_seconds()
        with ThreadPoolExecutor(4) as pool:
            submitted = pool.map(cluster.submit, range(JOBS))
            await_running(cluster, total, began)
            list(submitted)
        cost = Cost(time.monotonic() - began, cluster.cpu_seconds() - worked)

        require_exactly(cluster, total)
        cluster.require_calm(CLIENTS)
    print(f"{program}: {cost.seconds:.1f} s, {cost.cpu_seconds:.1f} s of CPU time", flush=True)
    return cost


def compare(what: str, pairs: list[tuple[float, float]]) -> None:
    ours = statistics.median(pair[0] for pair in pairs)
    theirs = statistics.median(pair[1] for pair in pairs)
    goal(what, f"{ours:.1f} s, {ours / theirs:.2f}x", "<= 1x", ours <= theirs, f"previous {theirs:.1f} s")


def main(network: str, previous: str, rounds: str) -> None:
    for each in (0, VOLUMES_A_CLIENT):
        costs = [
            (measure(network, BIN.parent / "portable/steppe", each), measure(network, Path(previous), each))
            for _ in range(int(rounds))
        ]
        what = f"placing {JOBS * ALLOCS_A_JOB:,} beside {each * CLIENTS:,} volumes"
        compare(what, [(ours.seconds, theirs.seconds) for ours, theirs in costs])
        compare(f"{what}: CPU time", [(ours.cpu_seconds, theirs.cpu_seconds) for ours, theirs in costs])


if __name__ == "__main__":
    main(*sys.argv[1:])
