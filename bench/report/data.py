"""Inputs and measurements for bench/report/data.

data.py tree DIR FILES        makes a tree like a web application's
data.py large DIR MIB         makes a folder with one file
data.py measure COMMAND...    prints the milliseconds of wall time and of CPU time, and the KiB of memory
"""

import contextlib
import os
import random
import resource
import subprocess
import sys
import time
from pathlib import Path

MAX_DEPTH = 6
FILES_PER_DIRECTORY = 12


def write_content(path: Path, size: int) -> None:
    """Half of it compresses."""
    with path.open("wb") as file:
        for offset in range(0, size, 1 << 20):
            length = min(1 << 20, size - offset)
            file.write((os.urandom(length // 4).hex().encode() + os.urandom(length // 2 + 3))[:length])


def make_tree(top: Path, files: int) -> None:
    """Sizes are log-normal, with a median of 1.5 KB and a mean of 3 KB."""
    rng = random.Random(files)
    directories = [top]
    for number in range(files):
        if number % FILES_PER_DIRECTORY == 0:
            parent = rng.choice(directories)
            directories.append((parent if len(parent.parts) - len(top.parts) < MAX_DEPTH else top) / f"part-{number}")
            directories[-1].mkdir()
        write_content(rng.choice(directories[-3:]) / f"file-{number}.dat", int(rng.lognormvariate(7.3, 1.2)))


def processes() -> list[Path]:
    return [path for path in Path("/proc").iterdir() if path.name.isdigit() and int(path.name) != os.getpid()]


def cpu_seconds() -> float:
    """Of all other processes in this PID namespace, with the children that they have reaped."""
    own_children = resource.getrusage(resource.RUSAGE_CHILDREN)
    total = own_children.ru_utime + own_children.ru_stime
    for process in processes():
        with contextlib.suppress(OSError):
            fields = (process / "stat").read_text().rpartition(")")[2].split()
            total += (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
            total += time.clock_gettime(~int(process.name) << 3 | 2)  # as clock_getcpuclockid(3) returns it
    return total


def agents() -> list[Path]:
    found = []
    for process in processes():
        with contextlib.suppress(OSError):
            if b"steppe\0agent\0" in (process / "cmdline").read_bytes():
                found.append(process)
    return found


def peak_kib(process: Path) -> int:
    return int((process / "status").read_text().partition("VmHWM:")[2].split()[0])


def measure(command: list[str]) -> int:
    """Memory is the sum of the peak resident sizes of the agents and the command."""
    running = agents()
    for agent in running:
        (agent / "clear_refs").write_text("5")  # resets the peak

    cpu_before, began = cpu_seconds(), time.monotonic()
    status = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    wall, cpu = time.monotonic() - began, cpu_seconds() - cpu_before

    memory = sum(map(peak_kib, running)) + resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss
    print(round(wall * 1000), round(cpu * 1000), memory)
    return status


def main() -> int:
    if sys.argv[1] == "measure":
        return measure(sys.argv[2:])

    top, size = Path(sys.argv[2]), int(sys.argv[3])
    top.mkdir(parents=True)
    if sys.argv[1] == "tree":
        make_tree(top, size)
    else:
        write_content(top / "pages", size << 20)
    return 0


if __name__ == "__main__":
    sys.exit(main())
