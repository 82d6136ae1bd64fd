"""logs.py writing|searching STEPPE AGENT-PID DIRECTORY: the measurements of bench/report/logs, in CPU time."""

import os
import random
import resource
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from services import api, statuses, until

STEPPE, AGENT, WORK = sys.argv[2], int(sys.argv[3]), Path(sys.argv[4])
SAMPLE = WORK / "sample"  # 10 MB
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


def run_writer(writer: str, with_times: bool) -> Path:
    """Returns the allocation's directory."""
    # An executor that finds no private/ records no times, and logs under another name are not kept.
    before = shell_task("before", "true" if with_times else "rmdir ../t/private", Lifecycle={"Hook": "prestart"})
    _, alloc = run_to_end([before, shell_task("t", f"{writer}; sleep 0.1; cat /proc/$PPID/schedstat >cpu")])
    if with_times != any(alloc.glob("t/private/log-times.*")):
        sys.exit("logs.py: the run without times has them, or the other has none")
    if not with_times:
        (alloc / "alloc/logs").rename(alloc / "alloc/other")
    return alloc


def logging_cpu(alloc: Path) -> float:
    """Of the executor, and of the agent while it removes the allocation."""
    executor = int((alloc / "t/cpu").read_text().split()[0]) / 1e9
    began = agent_cpu()
    api(f"/v1/client/allocation/{alloc.name}/gc", method="PUT")
    return agent_cpu() - began + executor


def command_cpu(words: list[str]) -> float:
    began = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    lines = subprocess.run(words, check=True, capture_output=True).stdout.count(b"\n")
    if not 98 <= lines <= 100:  # ripgrep misses a line that a rotation has cut
        sys.exit(f"logs.py: {words[0]} found {lines} lines instead of 100")
    return float(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - began)


def search_cpu(job: str, pattern: str) -> float:
    began = agent_cpu()
    return command_cpu([STEPPE, "log", "search", "-job", job, pattern]) + agent_cpu() - began


def compare(name: str, peer_name: str, pairs: list[tuple[float, float]]) -> None:
    mine, theirs = (statistics.median(side) * 1000 for side in zip(*pairs, strict=True))
    ratio = statistics.median(a / b for a, b in pairs)
    print(f"{name}\t{mine:.1f} ms\t{peer_name} {theirs:.1f} ms\t{ratio:.2f}")


def in_turn(writer: str) -> tuple[float, float]:
    return logging_cpu(run_writer(writer, True)), logging_cpu(run_writer(writer, False))


def side_by_side(writer: str) -> tuple[float, float]:
    """A slow writer's cost is mostly wake-ups, whose price on a virtual machine changes from one run to the next."""
    with ThreadPoolExecutor(2) as pool:
        with_times, without = pool.map(partial(run_writer, writer), [True, False])
    return logging_cpu(with_times), logging_cpu(without)


def writing() -> None:
    burst = f"for i in $(seq 20); do cat {SAMPLE}; done"
    compare("logging 200 MB at once", "without", [in_turn(burst) for _ in range(25)])

    steady = f'{sys.executable} -c "{STEADY.format(5000, 0.001)}"'
    compare("logging 5,000 lines, 1 ms apart", "without", [side_by_side(steady) for _ in range(15)])


def searching() -> None:
    files = {"MaxFiles": 110, "MaxFileSizeMB": 10}
    job, alloc = run_to_end([shell_task("t", f"for i in $(seq 100); do cat {SAMPLE}; done", LogConfig=files)])
    os.sync()

    for pattern in PATTERNS:
        ripgrep = ["rg", "--no-config", "-j1", pattern, str(alloc / "alloc/logs")]
        pairs = [(search_cpu(job, pattern), command_cpu(ripgrep)) for _ in range(3)]
        compare(f"searching 1 GB for {pattern}", "rg", pairs)


if __name__ == "__main__":
    write_sample()
    {"writing": writing, "searching": searching}[sys.argv[1]]()
