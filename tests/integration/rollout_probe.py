"""Probes each healthy instance of the job `answering` by a new connection every 100 ms, without retries, until SIGTERM.

Usage: rollout_probe.py STATE PORT COUNT, for the machines of tools/run. Prints one line of figures at its end.
"""

import asyncio
import json
import os
import signal
import socket
import sys
import urllib.request
from dataclasses import dataclass, field
from typing import Any

EVERY = 0.1  # seconds
PATIENCE = 20.0  # of one probe: five emulated machines share the host's processors


@dataclass
class Tally:
    sent: int = 0
    failed: int = 0
    fewest: int | None = None
    seen: set[str] = field(default_factory=set)


def newest_allocations(ports: list[int], not_before: int) -> tuple[int, list[dict[str, Any]]] | None:
    """Asks the machine that answered last; one that does not goes to the end of the list."""
    url = f"http://127.0.0.1:{ports[0]}/v1/allocations?resources=true&task_states=false"
    request = urllib.request.Request(url, headers={"X-Nomad-Token": os.environ.get("NOMAD_TOKEN", "")})
    try:
        with urllib.request.urlopen(request, timeout=2) as answer:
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


async def probe(alloc: str, port: int, tally: Tally) -> None:
    tally.sent += 1
    try:
        async with asyncio.timeout(PATIENCE):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            said = (await reader.readline()).decode().strip()
            writer.close()
    except OSError as error:
        said = repr(error)
    if said != alloc:
        tally.failed += 1
        print(f"{alloc[:8]} answered {said!r}", file=sys.stderr)


async def follow(state: str, ports: list[int], targets: dict[str, int], tally: Tally) -> None:
    index = 0
    while True:
        await asyncio.sleep(0.5)
        found = await asyncio.to_thread(newest_allocations, ports, index)
        if found is None:
            continue
        index, allocs = found
        serving = {
            one["ID"]: one
            for one in allocs
            if one["JobID"] == "answering"
            and (one["ClientStatus"], one["DesiredStatus"]) == ("running", "run")
            and (one.get("DeploymentStatus") or {}).get("Healthy")
        }
        for gone in targets.keys() - serving.keys():
            del targets[gone]
        for new in serving.keys() - targets.keys():
            guest_port = serving[new]["AllocatedResources"]["Shared"]["Ports"][0]["Value"]
            targets[new] = await asyncio.to_thread(forward, f"{state}/{serving[new]['NodeName']}/qmp", guest_port)
        tally.seen |= serving.keys()
        tally.fewest = len(serving) if tally.fewest is None else min(tally.fewest, len(serving))


async def main(state: str, first_port: int, count: int) -> None:
    ended = asyncio.Event()
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGTERM, ended.set)
    targets: dict[str, int] = {}
    tally = Tally()
    async with asyncio.TaskGroup() as tasks:
        following = tasks.create_task(follow(state, list(range(first_port, first_port + count)), targets, tally))
        due = loop.time()
        while not ended.is_set():
            for alloc, port in targets.items():
                tasks.create_task(probe(alloc, port, tally))
            due = max(due + EVERY, loop.time())
            await asyncio.sleep(due - loop.time())
        following.cancel()
    print(f"probes {tally.sent} failed {tally.failed} fewest {tally.fewest} instances {len(tally.seen)}")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])))
