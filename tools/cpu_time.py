#!/usr/bin/env python3
"""Runs a command, and adds a line to FILE: the CPU seconds of all that the command has started, and NAME.

    cpu_time.py FILE NAME COMMAND...

wait4() loses the time of processes that end with their process namespace, as the agents of a test do. The kernel's task
clock (perf_event_open(2)) follows every descendant. Where that call is refused, the line has what wait4() has seen.
"""

import ctypes
import os
import platform
import resource
import struct
import subprocess
import sys

PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}
PERF_TYPE_SOFTWARE, PERF_COUNT_SW_TASK_CLOCK, PERF_ATTR_SIZE_VER0 = 1, 1, 64
INHERIT, PERF_FLAG_FD_CLOEXEC = 1 << 1, 1 << 3


def open_task_clock() -> int:
    """Returns a descriptor, or -1."""
    attributes = struct.pack("IIQQQQQ16x", PERF_TYPE_SOFTWARE, PERF_ATTR_SIZE_VER0, PERF_COUNT_SW_TASK_CLOCK, 0, 0, 0,
                             INHERIT)
    return int(ctypes.CDLL(None).syscall(PERF_EVENT_OPEN[platform.machine()], attributes, 0, -1, -1,
                                         PERF_FLAG_FD_CLOEXEC))


def main() -> int:
    file, name, *command = sys.argv[1:]
    clock = open_task_clock()
    status = subprocess.call(command)

    waited = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = struct.unpack("Q", os.read(clock, 8))[0] / 1e9 if clock >= 0 else waited.ru_utime + waited.ru_stime
    with open(file, "a") as out:
        out.write(f"{seconds:.1f} {name}\n")
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
