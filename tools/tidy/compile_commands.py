#!/usr/bin/env python3
"""Writes build/compile_commands.json, which has a command for every C and C++ file. Runs in the build root.

CMake's own list names unity files instead of their parts, and lacks headers and fuzz targets.
"""

import json
import os
import re
import shlex
import sys
from pathlib import Path

ROOT = Path("/src")
TREE = ROOT / "build/release"
SOURCE_FOLDERS = ("agent", "bench", "drivers", "image", "init", "tests", "tools")
PLAIN_C = "/usr/bin/clang-19 -I/src"


def without_precompiled(command: str) -> str:
    return re.sub(r" -Xclang -include(-pch)? -Xclang \S+", "", command)


class Commands:
    """Knows the compiler and the flags of each file, without input and output."""

    def __init__(self) -> None:
        database = TREE / "compile_commands.json"
        if not database.exists():
            sys.exit("build/release is missing: `tools/test release` builds it")

        self.built: dict[Path, str] = {}
        for entry in json.loads(database.read_text()):
            file = Path(entry["file"])
            parts = re.findall(r'#include "(.*)"', file.read_text()) if file.parent.name == "Unity" else [file]
            for part in parts:
                self.built.setdefault(Path(part), re.sub(r" -o \S+ -c \S+$", "", entry["command"]))

        # A file that is not built borrows from the nearest one that is, preferably not from a test or a program.
        self.of_folder: dict[Path, str] = {}
        lenders = [file for file in self.built if file.suffix == ".cc" and TREE not in file.parents]
        for file in sorted(lenders, key=lambda file: (len(file.parts), file.stem.endswith(("_test", "_main")), file)):
            for folder in file.parents:
                self.of_folder.setdefault(folder, self.built[file])

    def of(self, file: Path) -> str:
        if file.suffix == ".c":
            return self.built.get(file, PLAIN_C)

        nearest = next(self.of_folder[folder] for folder in file.parents if folder in self.of_folder)
        return self.built.get(file.with_suffix(".cc"), nearest)


def source_files() -> list[Path]:
    files = []
    for top in SOURCE_FOLDERS:
        for folder, below, names in os.walk(ROOT / top):
            below[:] = [name for name in below if name != "node_modules"]
            files += [Path(folder, name) for name in names if name.endswith((".cc", ".c", ".h"))]
    return sorted(files)


def main() -> None:
    commands = Commands()
    entries = []
    for file in source_files():
        language = ["-x", "c++-header"] if file.suffix == ".h" else []
        arguments = [*shlex.split(without_precompiled(commands.of(file))), *language, "-c", str(file)]
        entries.append({"directory": str(TREE), "file": str(file), "arguments": arguments})

    (ROOT / "build/compile_commands.json").write_text(json.dumps(entries))


if __name__ == "__main__":
    main()
