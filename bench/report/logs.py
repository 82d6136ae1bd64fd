"""logs.py writing|searching STEPPE AGENT-PID DIRECTORY: the measurements of bench/report/logs, in CPU time."""

import os
import random
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from services import api, statuses, until

STEPPE, AGENT, WORK = sys.argv[2], int(sys.argv[3]), Path(sys.argv[4])
SAMPLE = WORK / "sample"  # 10 MB
ROUNDS = 9
PATTERNS = ["connection refused", "(?i)timeout|refused|panic", r"status=5\d\d", r"\d{3}-\d{2}-\d{4}", r"\d{17}"]
STEADY = "import os, time\nfor _ in range({}): os.write(1, b'x' * 99 + b'\\n'); time.sleep({})"


def write_sample() -> None:
    chance = random.Random(1)
    with SAMPLE.open("w") as out:
        out.write("level=error status=502 order=123-45-6789 trace=12345678901234567 connection refused\n")
        while out.tell() < 10_000_000:
            page = chance.choice(["products", "cart", "users/profile", "search", "checkout/confirm"])
            out.write(f"level=info method=GET path=/{page}/{chance.randrange(99999)} status=200 ")
            out.write(f"duration={chance.randrange(900)}ms request={chance.getrandbits(64):016x}\n")


def agent_cpu() -> float:
    """By the process's CPU clock (clock_getcpuclockid), which includes threads that have ended."""
    return time.clock_gettime((~AGENT << 3) | 2)


def shell_task(name: str, script: str, **more: Any) -> dict[str, Any]:
    return {"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, **more}


def run_to_end(tasks: list[dict[str, Any]]) -> tuple[str, Path]:
    """Returns the job's name and the allocation's directory."""
    name = f"job-{time.monotonic_ns()}"
    group = {"Name": "g", "Tasks": tasks, "EphemeralDisk": {"SizeMB": 2500}}
    api("/v1/jobs", {"Job": {"ID": name, "Type": "batch", "TaskGroups": [group]}})
    until(lambda: statuses(name) == ["complete"])
    return name, WORK / "data/alloc" / api(f"/v1/job/{name}/allocations")[0]["ID"]


def logging_cpu(writer: str, with_times: bool) -> float:
    """Of the executor, and of the agent while it removes the allocation."""
    # An executor that finds no private/ records no times, and logs under another name are not kept.
    before = shell_task("before", "true" if with_times else "rmdir ../t/private", Lifecycle={"Hook": "prestart"})
    _, alloc = run_to_end([before, shell_task("t", f"{writer}; sleep 0.1; cat /proc/$PPID/schedstat >{WORK}/cpu")])
    if with_times != any(alloc.glob("t/private/log-times.*")):
        sys.exit("logs.py: the run without times has them, or the other has none")
    if not with_times:
        (alloc / "alloc/logs").rename(alloc / "alloc/other")

    began = agent_cpu()
    api(f"/v1/client/allocation/{alloc.name}/gc", method="PUT")
    return agent_cpu() - began + int((WORK / "cpu").read_text().split()[0]) / 1e9


def command_cpu(words: list[str]) -> float:
    began = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    lines = subprocess.run(words, check=True, capture_output=True).stdout.count(b"\n")
    if not 98 <= lines <= 100:  # ripgrep misses a line that a rotation has cut
        sys.exit(f"logs.py: {words[0]} found {lines} lines instead of 100")
    return float(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - began)


def search_cpu(job: str, pattern: str) -> float:
    began = agent_cpu()
    return command_cpu([STEPPE, "log", "search", "-job", job, pattern]) + agent_cpu() - began


def compare(name: str, ours: Callable[[], float], peer_name: str, peer: Callable[[], float], rounds: int) -> None:
    pairs = [(ours(), peer()) for _ in range(rounds)]
    mine, theirs = (statistics.median(side) * 1000 for side in zip(*pairs, strict=True))
    ratio = statistics.median(a / b for a, b in pairs)
    print(f"{name}\t{mine:.1f} ms\t{peer_name} {theirs:.1f} ms\t{ratio:.2f}")


def writing() -> None:
    writers = {
        "logging 200 MB at once": f"for i in $(seq 20); do cat {SAMPLE}; done",
        "logging 5,000 lines, 1 ms apart": f'{sys.executable} -c "{STEADY.format(5000, 0.001)}"',
    }
    for name, writer in writers.items():
        compare(name, partial(logging_cpu, writer, True), "without", partial(logging_cpu, writer, False), ROUNDS)


def searching() -> None:
    files = {"MaxFiles": 110, "MaxFileSizeMB": 10}
    job, alloc = run_to_end([shell_task("t", f"for i in $(seq 100); do cat {SAMPLE}; done", LogConfig=files)])
    os.sync()

    for pattern in PATTERNS:
        ripgrep = partial(command_cpu, ["rg", "--no-config", "-j1", pattern, str(alloc / "alloc/logs")])
        compare(f"searching 1 GB for {pattern}", partial(search_cpu, job, pattern), "rg", ripgrep, 3)


if __name__ == "__main__":
    write_sample()
    {"writing": writing, "searching": searching}[sys.argv[1]]()
