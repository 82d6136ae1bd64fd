"""Probes each healthy instance of the job `answering` by a new connection every 100 ms, without retries, until SIGTERM.

Usage: rollout_probe.py STATE PORT COUNT, for the machines of tools/run. Prints its figures at its end.

Whoever cuts a machine's power adds its name to STATE/cuts first. What ran there is struck: it is probed on, and its
silence is counted apart until it answers again. Every other silence is a failure.
"""

import asyncio
import contextlib
import json
import os
import signal
import socket
import sys
import time
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

EVERY = 0.1  # seconds
PATIENCE = 60.0  # of one probe: five emulated machines share the host's processors, and two may be starting
COUNT = 6  # of the job
UNAWARE = 15.0  # seconds after a power cut in which a move may show that was decided without knowing of it


@dataclass
class Tally:
    sent: int = 0
    failed: int = 0
    slowest: float = 0.0  # seconds, of those that were answered
    unpowered: int = 0  # probes of struck instances that got no answer
    fewest: int = COUNT  # instances that were left whenever one went that no power cut struck
    lowest: int = COUNT  # instances at any time
    seen: set[str] = field(default_factory=set)
    struck: set[str] = field(default_factory=set)


@dataclass
class Instance:
    alloc: str
    machine: Path
    cuts: int  # of its machine, before it last answered or was first heard of
    port: int = 0
    qemu: str = ""  # the process that forwards it: a forward ends with that
    forwarded: int = 0  # after how many cuts

    def is_struck(self) -> bool:
        return cuts_of(self.machine) > self.cuts


def cuts_of(machine: Path) -> int:
    return (machine.parent / "cuts").read_text().split().count(machine.name)


def just_cut(state: Path) -> bool:
    cuts = (state / "cuts").stat()
    return cuts.st_size > 0 and time.time() - cuts.st_mtime < UNAWARE


def newest_allocations(ports: list[int], not_before: int) -> tuple[int, list[dict[str, Any]]] | None:
    """Asks the machine that answered last; one that does not goes to the end of the list.

    The query waits for news: an answer costs an emulated machine as much as many probes do.
    """
    query = f"resources=true&task_states=false&stale&index={not_before}&wait=3s"
    url = f"http://127.0.0.1:{ports[0]}/v1/allocations?{query}"
    request = urllib.request.Request(url, headers={"X-Nomad-Token": os.environ.get("NOMAD_TOKEN", "")})
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            index = int(answer.headers["X-Nomad-Index"])
            if index >= not_before:
                return index, json.load(answer)
    except (OSError, ValueError):
        pass
    ports.append(ports.pop(0))
    return None


def forward(monitor_path: str, guest_port: int) -> int:
    """Has QEMU forward a free port of loopback to the guest's."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port: int = free.getsockname()[1]
    line = f"hostfwd_add outside tcp:127.0.0.1:{port}-:{guest_port}"
    with socket.socket(socket.AF_UNIX) as monitor:
        monitor.settimeout(PATIENCE)
        monitor.connect(monitor_path)
        lines = monitor.makefile("rw")
        lines.readline()
        for command in (
            {"execute": "qmp_capabilities"},
            {"execute": "human-monitor-command", "arguments": {"command-line": line}},
        ):
            lines.write(json.dumps(command) + "\n")
            lines.flush()
            while "return" not in json.loads(lines.readline()):
                pass
    return port


async def probe(one: Instance, tally: Tally) -> None:
    tally.sent += 1
    began, forwarded = time.monotonic(), one.forwarded
    struck = one.is_struck()
    try:
        async with asyncio.timeout(PATIENCE):
            reader, writer = await asyncio.open_connection("127.0.0.1", one.port)
            with contextlib.closing(writer):
                said = (await reader.readline()).decode().strip()
    except OSError as error:
        said = repr(error)
    if said == one.alloc:
        one.cuts = max(one.cuts, forwarded)
        tally.slowest = max(tally.slowest, time.monotonic() - began)
    elif struck or one.is_struck():
        tally.unpowered += 1
        tally.struck.add(one.alloc)
    else:
        tally.failed += 1
        print(f"{time.strftime('%T')} {one.alloc[:8]} on {one.machine.name} answered {said!r}", file=sys.stderr)


def is_serving(alloc: dict[str, Any]) -> bool:
    healthy = (alloc.get("DeploymentStatus") or {}).get("Healthy")
    return bool(healthy) and (alloc["ClientStatus"], alloc["DesiredStatus"]) == ("running", "run")


async def reach(one: Instance, alloc: dict[str, Any]) -> None:
    cuts, qemu = cuts_of(one.machine), (one.machine / "machine.pid").read_text()
    if one.qemu == qemu:
        return
    guest_port = alloc["AllocatedResources"]["Shared"]["Ports"][0]["Value"]
    with contextlib.suppress(OSError, ValueError):  # no QEMU yet: until there is, probes go unanswered
        one.port = await asyncio.to_thread(forward, str(one.machine / "qmp"), guest_port)
        one.qemu, one.forwarded = qemu, cuts


async def follow(state: Path, ports: list[int], targets: dict[str, Instance], tally: Tally) -> None:
    index = 0
    known: dict[str, Instance] = {}
    before: set[str] = set()
    last = ""
    while True:
        await asyncio.sleep(0.5)
        found = await asyncio.to_thread(newest_allocations, ports, index)
        if found is None:
            continue
        index, allocs = found
        serving = {}
        for alloc in allocs:
            machine = state / alloc["NodeName"]
            one = known.setdefault(alloc["ID"], Instance(alloc["ID"], machine, cuts_of(machine)))
            if alloc["JobID"] == "answering" and is_serving(alloc):
                await reach(one, alloc)
                serving[one.alloc] = one
        targets.clear()
        targets.update(serving)
        up = {one.alloc for one in serving.values() if not one.is_struck()}
        taken = any(not known[gone].is_struck() for gone in before - up)
        if taken and not just_cut(state):
            tally.fewest = min(tally.fewest, len(up))
        before = up
        tally.seen |= serving.keys()
        tally.lowest = min(tally.lowest, len(up))
        if (now := f"{len(up)} up, {len(serving) - len(up)} struck") != last:
            print(time.strftime("%T"), last := now, file=sys.stderr)


async def main(state: Path, first_port: int, count: int) -> None:
    ended = asyncio.Event()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGTERM, ended.set)
    targets: dict[str, Instance] = {}
    tally = Tally()
    async with asyncio.TaskGroup() as tasks:
        following = tasks.create_task(follow(state, list(range(first_port, first_port + count)), targets, tally))
        due = loop.time()
        while not ended.is_set():
            for one in targets.values():
                tasks.create_task(probe(one, tally))
            due = max(due + EVERY, loop.time())
            await asyncio.sleep(due - loop.time())
        following.cancel()
    print(f"probes {tally.sent} failed {tally.failed} fewest {tally.fewest} instances {len(tally.seen)}")
    print(f"the slowest answer took {tally.slowest:.1f} s")
    print(f"power cuts struck {len(tally.struck)} instances, left {tally.lowest} and cost {tally.unpowered} probes")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])))
