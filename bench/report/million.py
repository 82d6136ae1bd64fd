"""The measurements of bench/report/million."""

import collections
import os
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from three_servers import ALLOCS_A_JOB, BIN, Cluster, Tasks, goal, group, require, until

ALLOCS_A_CLIENT = 300
SETTLE_SECONDS = 25  # a server returns free memory after a quiet interval


def start(cluster: Cluster, clients: int, secure: bool) -> None:
    work = "work" if cluster.tasks is Tasks.PLAIN else "apps"
    words = [str(BIN / "raft-fleet"), str(clients), ",".join(cluster.addresses), work]
    if secure:
        cluster.start_secure_servers()
        words.append(str(cluster.folder))
    else:
        cluster.start_servers()
    if cluster.tasks is not Tasks.PLAIN:
        cluster.api("/v1/var/nomad/jobs", {"Items": {"password": "x" * 32}})

    fleet = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    cluster.others.append(fleet)
    require(fleet.stdout is not None and b"ready" in fleet.stdout.readline(), "the clients came in")
    time.sleep(1.5)  # those that asked for work before they were registered ask again


def await_running(cluster: Cluster, total: int, began: float) -> None:
    shown = time.monotonic()
    while (running := cluster.allocs("Running")) < total:
        if time.monotonic() - shown >= 10:
            shown = time.monotonic()
            print(f"{shown - began:4.0f} s: {running:,} run; MiB: {mebibytes(cluster, 'VmRSS')}", flush=True)
        require(time.monotonic() - began < 60 + total / 500, f"{total:,} run")
        time.sleep(min(1, 0.05 + (total - running) / 50_000))


def require_exactly(cluster: Cluster, total: int) -> None:
    """Counts the allocations themselves, and not the jobs' summaries, on each server."""
    until("no evaluation is left", lambda: all(one["Status"] != "pending" for one in cluster.api("/v1/evaluations")))
    asked = cluster.asked
    for address in cluster.servers:
        cluster.asked = address
        jobs = cluster.api("/v1/jobs/overview?max_allocs=1")["Jobs"]
        counts = [(one["ClientStatus"], one["Count"]) for job in jobs for one in job["AllocCounts"]]
        require(counts == [("running", ALLOCS_A_JOB)] * (total // ALLOCS_A_JOB), f"exactly {total:,} run")
    cluster.asked = asked


def mebibytes(cluster: Cluster, field: str) -> str:
    return ", ".join(str(kib // 1024) for kib in cluster.memory_kib(field))


def operate(cluster: Cluster, total: int) -> None:
    environment = os.environ | {"STEPPE_ADDR": f"http://{cluster.asked}:4646"}
    node = cluster.api("/v1/job/job-0/allocations")[0]["NodeID"]
    overview = ["node", "/src/agent/ui/tests/bench.js", "overview", str(total)]
    seconds = float(subprocess.check_output(overview, env=environment))
    goal("the UI's overview", f"{seconds:.2f} s")

    for command in ("job status", "job status job-0", "node status", "node status NODE"):
        words = [str(BIN / "steppe"), *command.replace("NODE", node).split()]
        began = time.monotonic()
        subprocess.check_output(words, env=environment, stderr=subprocess.STDOUT)
        seconds = time.monotonic() - began
        goal(command, f"{seconds:.2f} s")

    for job in range(3):
        allocs = cluster.api(f"/v1/job/job-{job}/allocations")
        drain(cluster, next(one["NodeID"] for one in allocs if one["ClientStatus"] == "running"), total)


def drain(cluster: Cluster, node: str, total: int) -> None:
    allocs = cluster.api(f"/v1/node/{node}/allocations")
    jobs = collections.Counter(one["JobID"] for one in allocs)
    began = time.monotonic()
    words = [str(BIN / "steppe"), "node", "drain", f"-address=http://{cluster.asked}:4646"]
    subprocess.check_output([*words, "-enable", "-yes", "-detach", node], stderr=subprocess.STDOUT)

    until("the drain ends", lambda: not cluster.api(f"/v1/node/{node}")["Drain"])
    await_running(cluster, total, began)
    seconds = time.monotonic() - began
    what = f"draining {len(allocs)} allocations of {len(jobs)} jobs, at most {max(jobs.values())} of one"
    goal(what, f"{seconds:.1f} s")


class Placed(NamedTuple):
    rate: float  # allocations a second
    cpu_seconds: float  # of the three servers, for each


def place(cluster: Cluster, jobs: int, clients: int) -> Placed:
    total = jobs * ALLOCS_A_JOB
    began, worked = time.monotonic(), cluster.cpu_seconds()
    with ThreadPoolExecutor(4) as pool:
        submitted = pool.map(cluster.submit, range(jobs))
        await_running(cluster, total, began)
        list(submitted)
    seconds, cpu = time.monotonic() - began, cluster.cpu_seconds() - worked
    require_exactly(cluster, total)
    cluster.require_calm(clients)

    kind = f"{'secure' if cluster.token else 'open'}, {cluster.tasks.value}"
    goal(f"{kind}: {total:,} on {clients:,} clients in {seconds:.1f} s", f"{total / seconds:.0f}/s")
    goal("CPU time of the servers for each", f"{1e6 * cpu / total:.0f} us")
    goal("each server's peak memory, MiB", mebibytes(cluster, "VmHWM"))
    return Placed(total / seconds, cpu / total)


def whole(cluster: Cluster, jobs: int, clients: int) -> None:
    idle = cluster.memory_kib("VmRSS")
    place(cluster, jobs, clients)
    time.sleep(SETTLE_SECONDS)
    grown = max(now - before for now, before in zip(cluster.memory_kib("VmRSS"), idle, strict=True))
    each = grown / (jobs * ALLOCS_A_JOB)
    goal("a server's memory for each running allocation", f"{each:.2f} KiB", "<= 1 KiB", each <= 1)

    operate(cluster, jobs * ALLOCS_A_JOB)
    cluster.require_calm(clients)


def failover(cluster: Cluster, jobs: int, clients: int) -> None:
    total = jobs * ALLOCS_A_JOB
    leader = cluster.leader()
    cluster.asked = next(address for address in cluster.servers if address != leader)
    began = time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        submitted = pool.map(cluster.submit, range(jobs))
        await_running(cluster, total // 2, began)
        print(f"the leader is killed with {cluster.allocs('Running'):,} running", flush=True)
        cluster.others.append(cluster.servers.pop(leader))
        cluster.others[-1].kill()
        await_running(cluster, total, began)
        list(submitted)
    seconds = time.monotonic() - began

    require_exactly(cluster, total)
    cluster.require_calm(clients, leaders=2)
    goal(f"leader killed halfway: exactly {total:,} run", f"{seconds:.1f} s")


def groups(cluster: Cluster, thousands: int, clients: int) -> None:
    """One job of so many thousand groups. A pause shows as the time of a request that the leader's loop answers."""
    count = 1000 * thousands
    job = {"ID": "groups", "Type": "service", "TaskGroups": [group(f"g{n}", 1) for n in range(count)]}
    if os.fork() == 0:  # so that this process's own work is not taken for a pause
        try:
            cluster.api("/v1/jobs", {"Job": job})
            while cluster.allocs("Starting", "Running") < count:
                time.sleep(0.5)
        finally:
            os._exit(0)

    longest = 0.0
    while os.waitpid(-1, os.WNOHANG) == (0, 0):
        began = time.monotonic()
        cluster.api("/v1/node/pool/default?stale")
        longest = max(longest, time.monotonic() - began)
        time.sleep(0.005)

    require(cluster.allocs("Starting", "Running") == count, "all groups are placed")
    cluster.require_calm(clients)
    goal(f"{count:,} groups: the leader's longest pause", f"{1000 * longest:.0f} ms")


def unplaced(cluster: Cluster, thousands: int, _clients: int) -> None:
    """Batch jobs of up to so many thousand groups, for a datacenter without nodes."""
    pid = cluster.servers[cluster.leader()].pid

    def main_thread_seconds() -> float:
        return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e9

    for count in (125 * thousands, 500 * thousands, 1000 * thousands):
        parts = [group(f"g{n}", 1) | {"Update": None} for n in range(count)]
        job = {"ID": f"unplaced-{count}", "Type": "batch", "Datacenters": ["none"], "TaskGroups": parts}
        before = main_thread_seconds()
        cluster.api("/v1/jobs", {"Job": job})
        time.sleep(10)  # The conditions begin after the answer.
        worked = main_thread_seconds() - before
        goal(f"{count:,} unplaced groups: the leader's main thread", f"{worked:.2f} s")


def bare_signature_seconds() -> float:
    """CPU time of one RSA signature while all cores sign, since they are all busy in a run, too."""
    words = ["openssl", "speed", "-mr", "-seconds", "2", "rsa2048"]
    cores = os.sched_getaffinity(0)
    signers = [subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) for _ in cores]
    rates = [float(one.communicate()[0].partition(b"+F2:")[2].split(b":")[2]) for one in signers]
    return len(rates) / sum(rates)


def compare(network: str, jobs: int, clients: int) -> None:
    runs = []
    for secure, tasks in ((False, Tasks.APPS), (True, Tasks.APPS), (True, Tasks.HANDED_IDENTITY)):
        with Cluster(network, tasks=tasks) as cluster:
            start(cluster, clients, secure)
            runs.append(place(cluster, jobs, clients))

    opened, secured, signed = (one.rate for one in runs)
    goal("the secure rate over the open one", f"{secured / opened:.2f}", ">= 0.8", secured >= 0.8 * opened)
    goal("the same with an RSA signature for each", f"{signed / opened:.2f}")

    added, bare = runs[2].cpu_seconds - runs[1].cpu_seconds, bare_signature_seconds()
    goal("CPU time that RS256 adds for each", f"{1e6 * added:.0f} us", peer=f"bare: {1e6 * bare:.0f} us")


RUNS: dict[str, Callable[[Cluster, int, int], object]] = {
    "place": place,
    "secure": place,
    "whole": whole,
    "failover": failover,
    "groups": groups,
    "unplaced": unplaced,
}


def main(network: str, run: str, jobs: int, clients: int) -> None:
    require(jobs * ALLOCS_A_JOB <= clients * ALLOCS_A_CLIENT, f"a client holds {ALLOCS_A_CLIENT} allocations")
    if run == "compare":
        compare(network, jobs, clients)
        return

    with Cluster(network, tasks=Tasks.APPS if run == "secure" else Tasks.PLAIN) as cluster:
        start(cluster, clients, secure=run == "secure")
        RUNS[run](cluster, jobs, clients)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
