"""commands.py SIZE: the measurements of bench/report/commands, whose variables name the programs and the clusters.

Each line is goal|NAME|OURS|PEER|GOAL|MET. The costs of the first size stay in a file, for the growth to the second.
"""

import http.client
import json
import os
import shutil
import ssl
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

ROUND_TRIP_MS = 50
MAX_ROUND_TRIPS = 8
MAX_GROWTH = 12
FIRST_COSTS = Path("first-costs.json")


@dataclass(frozen=True)
class Row:
    words: str  # NODE and ALLOC stand for one of the cluster that is asked
    peer: Literal["Nomad", "Docker", ""] = ""
    before: str = ""  # runs untimed before each measurement
    only_reads: bool = True


def write(words: str, peer: Literal["Nomad", "Docker", ""] = "", before: str = "") -> Row:
    return Row(words, peer, before, only_reads=False)


ROWS = [
    *(Row(words, "Nomad") for words in ("job status", "job status web", "job history web", "job plan web.hcl")),
    *(Row(words, "Nomad") for words in ("node status", "node status NODE", "server members", "alloc status ALLOC")),
    *(Row(words, "Nomad") for words in ("alloc logs ALLOC", "alloc exec -i=false ALLOC true", "alloc fs ALLOC")),
    *(Row(words, "Nomad") for words in ("var list", "var get app/1", "service list", "service info web")),
    *(Row(words, "Nomad") for words in ("acl token list", "namespace list", "volume status")),
    write("var put -force app/1 key=value", "Nomad"),
    write("acl token create -type management", "Nomad"),
    write("job run once.hcl", "Nomad", before="job stop -purge -detach once"),
    write("job stop once", "Nomad", before="job run once.hcl"),
    *(Row(words) for words in ("health", "log search -job web line", "job devices web", "job home list web")),
    *(Row(words) for words in ("backup status", "ingress status", "content list", "address list", "notify list")),
    *(Row(words) for words in ("cluster member list", "cluster rebalance -dry-run", "machine profile list")),
    *(Row(words) for words in ("image list", "rollout history", "netboot machines")),
    *(Row(words) for words in ("cluster plan site", "cluster apply site", "cluster export exported")),
    *(Row(words, "Docker") for words in ("compose ls", "compose ps", "compose logs", "compose exec -T s1 true")),
    Row("compose up -d", "Docker"),
    write("compose run -T --rm s1 true", "Docker"),
    write("compose restart", "Docker"),
    write("compose down", "Docker", before="compose up -d"),
    write("compose up -d --quiet-pull", "Docker", before="compose down"),
]
ROUTES = ["jobs", "job/web", "job/web/allocations", "allocations", "node/NODE", "vars", "var/app/1", "service/web"]


class Cluster:
    def __init__(self, environment: dict[str, str]) -> None:
        self.environment = os.environ | environment
        trust = ssl.create_default_context(cafile=self.environment["NOMAD_CACERT"])
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.connection = http.client.HTTPSConnection(urlsplit(self.environment["NOMAD_ADDR"]).netloc, context=trust)
        alloc = next(one for one in self.get("job/web/allocations") if one["ClientStatus"] == "running")
        self.node, self.alloc = alloc["NodeID"], alloc["ID"]

    def fetch(self, route: str) -> bytes:
        self.connection.request("GET", "/v1/" + route, headers={"X-Nomad-Token": self.environment["NOMAD_TOKEN"]})
        answer = self.connection.getresponse()
        body = answer.read()
        if answer.status != 200:
            sys.exit(f"{route}: {answer.status} {body!r}")
        return body

    def get(self, route: str) -> Any:
        return json.loads(self.fetch(route))

    def spell(self, text: str) -> str:
        return text.replace("NODE", self.node).replace("ALLOC", self.alloc)

    def median_ms(self, route: str) -> float:
        self.connection.close()
        times = []
        for _ in range(101):
            began = time.perf_counter()
            self.fetch(self.spell(route))
            times.append(time.perf_counter() - began)
        return 1000 * statistics.median(times)


@dataclass(frozen=True)
class Cost:
    ms: float
    cpu_ms: float  # of the command and of Steppe's agent
    peak_kib: int


def agent_cpu_ms() -> float:
    clock = (~int(os.environ["AGENT_PID"]) << 3) | 2  # as clock_getcpuclockid(3) makes it
    return 1000 * time.clock_gettime(clock)


def run_once(argv: list[str], cluster: Cluster) -> Cost:
    shutil.rmtree("exported", ignore_errors=True)
    with open("timed.out", "wb") as out:
        began, cpu_before = time.perf_counter(), agent_cpu_ms()
        child = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=cluster.environment)
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        ms = 1000 * (time.perf_counter() - began)
    if child.returncode != 0:
        raise RuntimeError(f"{argv} has failed: {Path('timed.out').read_text()[-400:]}")
    return Cost(ms, 1000 * (used.ru_utime + used.ru_stime) + agent_cpu_ms() - cpu_before, used.ru_maxrss)


def best(program: str, row: Row, cluster: Cluster, is_far: bool = False) -> Cost:
    """The best of three, or one that takes over a second."""
    laptop = ["nsenter", f"--net=/proc/{os.environ['LAPTOP_PID']}/ns/net"] if is_far else []
    costs: list[Cost] = []
    while len(costs) < 3 and all(cost.ms < 1000 for cost in costs):
        if row.before:
            subprocess.run([program, *row.before.split()], env=cluster.environment, capture_output=True, check=False)
        costs.append(run_once([*laptop, program, *cluster.spell(row.words).split()], cluster))
    return Cost(min(c.ms for c in costs), min(c.cpu_ms for c in costs), min(c.peak_kib for c in costs))


def is_ahead(ours: Cost, peer: Cost) -> bool:
    """Twice as fast as the peer, or no more than 0.1 s behind it."""
    return 2 * ours.ms <= peer.ms or ours.ms <= peer.ms + 100


def report(name: str, ours: str, peer: str, asked: str, met: bool) -> None:
    print("goal", name, ours, peer, asked, str(met).lower(), sep="|", flush=True)


def measure_row(row: Row, size: str, ours: Cluster, nomad: Cluster | None) -> Cost:
    steppe, older = os.environ["STEPPE"], os.environ["OLDER"]
    near, far = best(steppe, row, ours), best(steppe, row, ours, is_far=True)
    trips = round((far.ms - near.ms) / ROUND_TRIP_MS)
    met = trips <= MAX_ROUND_TRIPS or not row.only_reads

    beside = []
    if row.peer == "Nomad" and nomad is not None:
        peer_near, peer_far = best(os.environ["NOMAD"], row, nomad), best(os.environ["NOMAD"], row, nomad, is_far=True)
        beside.append(f"Nomad: {peer_near.ms:.0f}; {peer_far.ms:.0f} ms")
        met = met and is_ahead(near, peer_near) and is_ahead(far, peer_far)
    if row.peer == "Docker":
        peer_near = best("docker", row, ours)
        beside.append(f"Docker: {peer_near.ms:.0f} ms")
        met = met and is_ahead(near, peer_near)
    if older and row.only_reads:
        beside.append(f"older: {best(older, row, ours, is_far=True).ms:.0f} ms")

    asked = "; ".join(["<= 8 trips"] * row.only_reads + ["ahead"] * bool(row.peer))
    report(f"{row.words}, {size}", f"{near.ms:.0f}; {far.ms:.0f} ms; {trips} trips", ", ".join(beside), asked, met)
    return near


def report_growth(costs: dict[str, Cost]) -> None:
    if not FIRST_COSTS.exists():
        FIRST_COSTS.write_text(json.dumps({words: vars(cost) for words, cost in costs.items()}))
        return

    first = json.loads(FIRST_COSTS.read_text())
    for field, name in (("cpu_ms", "CPU time"), ("peak_kib", "a command's memory")):
        times, words = max((getattr(cost, field) / first[words][field], words) for words, cost in costs.items())
        report(f"the largest growth of {name}", f"{times:.1f}: {words}", "", f"<= {MAX_GROWTH}", times <= MAX_GROWTH)


def main() -> None:
    size = sys.argv[1]
    ours = Cluster({})
    nomad = Cluster(json.loads(os.environ["NOMAD_VARIABLES"])) if os.environ["NOMAD"] else None

    for route in ROUTES:
        ms, peer_ms = ours.median_ms(route), nomad.median_ms(route) if nomad else None
        report(f"GET /v1/{route}, {size}", f"{ms:.2f} ms", f"Nomad: {peer_ms:.2f} ms" if peer_ms else "", "", True)

    costs = {}
    for row in ROWS:
        try:
            costs[row.words] = measure_row(row, size, ours, nomad)
        except RuntimeError as error:
            print("FAILED ", error, flush=True)
    report_growth(costs)
    sys.exit(len(costs) != len(ROWS))


main()
