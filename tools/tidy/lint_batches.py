#!/usr/bin/env python3
"""Runs clang-tidy on the given C and C++ files, for tools/tidy/lint. Runs in the build root.

Files of one folder that have the same flags are checked as one unit, with the build's precompiled headers. A pass is
remembered for each file, by its content and that of its own header (decision 0230).
"""

import hashlib
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import debian
from compile_commands import ROOT, TREE, Commands, without_precompiled

HERE = ROOT / "tools/tidy"
CACHE = Path("/cache/lint")
CONFIGURATION = HERE / "clang-tidy"
PLUGIN_SOURCE = HERE / "lint_scope.cc"
CLANG_PACKAGES = ["libclang-19-dev", "llvm-19-dev"]
PLUGIN_COMMAND = f"/usr/bin/clang++-19 -std=c++17 -DNDEBUG -isystem {CACHE}/usr/lib/llvm-19/include"
# Checks of the preprocessor see nothing of a precompiled header, and these folders have some.
PRECOMPILED_FOLDERS = [ROOT / "init" / name for name in ("base", "io", "std_instances")]


def digest(*files: Path) -> str:
    return hashlib.sha256(b"\0".join(file.read_bytes() for file in files if file.exists())).hexdigest()[:32]


def stamp_of(file: Path) -> Path:
    return CACHE / digest(CONFIGURATION, PLUGIN_SOURCE, file, file.with_suffix(".h"))


def build_plugin() -> Path:
    plugin = CACHE / f"scope-{digest(PLUGIN_SOURCE, ROOT / 'tools/sdk/packages.lock')}.so"
    with debian.locked("lint"):
        if plugin.exists():
            return plugin

        for package in debian.download(CLANG_PACKAGES, "/var/lib/dpkg/status"):
            if package.name.split("_")[0] in CLANG_PACKAGES:
                unpack = 'dpkg-deb --fsys-tarfile "$0" | tar -x --wildcards "*/include/*"'
                subprocess.run(["sh", "-c", unpack, package], cwd=CACHE, check=True)

        part = plugin.with_suffix(".part")
        subprocess.run([*PLUGIN_COMMAND.split(), "-shared", "-fPIC", "-o", part, PLUGIN_SOURCE], check=True)
        return part.replace(plugin)


def batches(files: list[Path]) -> list[tuple[str, list[Path]]]:
    """Returns each batch with its command, the largest first."""
    commands = Commands()
    groups = defaultdict(list)
    for file in files:
        command = PLUGIN_COMMAND if file == PLUGIN_SOURCE else commands.of(file)
        if file.parent in PRECOMPILED_FOLDERS:
            command = without_precompiled(command)

        is_program = file.suffix == ".c" or file.stem.endswith(("_main", "_fuzz"))
        groups[command, file if is_program else file.parent].append(file)

    return sorted(((command, group) for (command, _), group in groups.items()), key=lambda batch: -len(batch[1]))


def clang_tidy(plugin: Path, command: str, files: list[Path]) -> subprocess.CompletedProcess[str]:
    scope = "^(" + "|".join(re.escape(str(file)) for file in files) + ")$"
    with tempfile.NamedTemporaryFile("w", suffix=".c" if files[0].suffix == ".c" else ".cc") as unit:
        unit.writelines(f'#include "{file}"  // NOLINT\n' for file in files)
        unit.flush()

        options = ["--quiet", f"--load={plugin}", f"--config-file={CONFIGURATION}", f"--header-filter={scope}"]
        return subprocess.run(["clang-tidy-19", *options, unit.name, "--", *shlex.split(command)[1:], "-w"],
                              cwd=TREE, env=os.environ | {"STEPPE_LINT_SCOPE": scope}, capture_output=True, text=True)


def check(plugin: Path, command: str, files: list[Path]) -> bool:
    stamps = {file: stamp_of(file) for file in files}
    result = clang_tidy(plugin, command, files)
    compiled = result.returncode == 0 or (result.returncode == 1 and "clang-diagnostic-error" not in result.stdout)

    if not compiled and re.search("precompiled header|(PCH|AST) file", result.stdout) and "-include-pch" in command:
        return check(plugin, without_precompiled(command), files)

    # Names without linkage may collide in files that the build does not join.
    if not compiled and len(files) > 1:
        middle = len(files) // 2
        return all([check(plugin, command, files[:middle]), check(plugin, command, files[middle:])])

    blamed = [file for file in files if f"{file}:" in result.stdout]
    if result.returncode != 0:
        print(result.stdout or result.stderr, end="", flush=True)

        # A finding in a header's template may show only beside the source file that uses it.
        if not compiled or not blamed or any(file.suffix == ".h" for file in blamed):
            return False

    for file in set(files) - set(blamed):
        stamps[file].touch()
    return result.returncode == 0


def main() -> int:
    CACHE.mkdir(exist_ok=True)
    given = sorted({Path(name).resolve() for name in sys.argv[1:]})
    files = [file for file in given if not stamp_of(file).exists()]
    work = batches(files)
    print(f"clang-tidy: {len(files)} files in {len(work)} batches; {len(given) - len(files)} passed before", flush=True)
    if not work:
        return 0

    plugin = build_plugin()
    with ThreadPoolExecutor(int(os.environ.get("STEPPE_JOBS", len(os.sched_getaffinity(0))))) as pool:
        passed = list(pool.map(lambda batch: check(plugin, *batch), work))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
