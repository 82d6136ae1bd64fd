#!/usr/bin/env python3
"""Compiles every header on its own, for `tools/tidy/tidy --headers`. Runs in the build root.

Headers that reach the same few large headers share a precompiled copy of exactly those, so none is given a declaration
that it does not include.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

TREE = Path("build/release")
COMPILER = (
    f"/usr/bin/clang++-19 -std=c++23 -I. -I{TREE} -Wall -Wextra -Wno-missing-field-initializers "
    "-Wno-pragma-once-outside-header -fpch-instantiate-templates"
).split()
LARGE = [
    "string",
    "chrono",
    "gtest/gtest.h",
    "google/protobuf/message.h",
    "init/base/result.h",
    "init/io/task.h",
    "init/io/loop.h",
    "agent/schema/job.pb.h",
    "agent/schema/rpc.pb.h",
    "agent/state/snapshot.h",
    "agent/endpoint/methods.h",
    "agent/server/core/core.h",
]


@cache
def includes_of(name: str) -> list[str]:
    file = next((file for file in (Path(name), TREE / name) if file.is_file()), None)
    return re.findall(r'^#include [<"](.*?)[>"]', file.read_text(), re.MULTILINE) if file else []


def large_headers_of(header: str) -> tuple[str, ...]:
    reached: set[str] = set()
    waiting = [header]
    while waiting:
        new = set(includes_of(waiting.pop())) - reached
        reached |= new
        waiting += new

    return tuple(name for name in LARGE if name in reached)


def compiles(file: str, *flags: str) -> bool:
    return subprocess.run([*COMPILER, *flags, "-x", "c++-header", file], check=False).returncode == 0


def failures_among(large: tuple[str, ...], headers: list[str]) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        shared = f"{folder}/shared.h"
        Path(shared).write_text("".join(f"#include <{name}>\n" for name in large))
        precompiled = len(headers) > 1 and compiles(shared, "-o", f"{shared}.pch")

        flags = ["-include-pch", f"{shared}.pch"] if precompiled else []
        return [header for header in headers if not compiles(header, "-fsyntax-only", *flags)]


def main() -> None:
    os.chdir(Path(__file__).resolve().parents[2])
    if not TREE.is_dir():
        sys.exit(f"{TREE} is missing: tools/test release makes it")

    if not sys.argv[1:]:
        sys.exit("name the headers, or run tools/tidy/tidy --headers for all")

    groups = defaultdict(list)
    for header in sys.argv[1:]:
        groups[large_headers_of(header)].append(header)

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        failures = [header for found in pool.map(failures_among, groups, groups.values()) for header in found]
    if failures:
        sys.exit("\n".join(f"{header}:1: [self-contained] does not compile on its own" for header in failures))
    print("headers: all compile on their own")


if __name__ == "__main__":
    main()
