#!/usr/bin/env python3
"""Downloads Debian packages without installing them. Runs in the build root, and keeps them in /cache/stand-ins.

    debian.py DIR PACKAGE...    unpacks into DIR these packages and what they need that the build root lacks
    debian.py --suite NAME DIR PACKAGE...    the same from another release of Debian, such as bookworm
"""

import argparse
import fcntl
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

CACHE = Path("/cache/stand-ins")
ONLINE = "/src/tests/integration/online"


@contextmanager
def locked(name: str) -> Iterator[None]:
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def download(packages: list[str], installed: str = "/dev/null", suite: str = "") -> list[Path]:
    """The files of these packages and their dependencies, but for those that the dpkg status file `installed` lists."""
    state = CACHE / (f"apt-{suite}" if suite else "apt")
    known = state / "resolved.json"
    key = " ".join([installed, *packages])
    settings = [f"Dir::State={state}", f"Dir::State::status={installed}", f"Dir::Cache={state}",
                "APT::Sandbox::User=root",
                "Debug::NoLocking=1"]
    if suite:
        settings.append(f"Dir::Etc::sourcelist={state}/sources.list")
    apt = [ONLINE, "apt-get", "-qq", "-y", *(f"-o{setting}" for setting in settings)]
    with locked("apt"):
        resolved: dict[str, list[str]] = json.loads(known.read_text()) if known.exists() else {}
        if key not in resolved:
            for name in ("lists", "archives", "none"):
                (state / name / "partial").mkdir(parents=True, exist_ok=True)
            if suite:
                mirror = next(word for word in Path("/etc/apt/sources.list").read_text().split() if "://" in word)
                (state / "sources.list").write_text(f"deb {mirror} {suite} main\n")
            subprocess.run([*apt, "update"], check=True, stdout=sys.stderr)
            # Only files that are missing from the archives folder are printed.
            uris = subprocess.check_output([*apt, "-oDir::Cache::archives=none", "--print-uris", "install", *packages])
            subprocess.run([*apt, "--download-only", "install", *packages], check=True, stdout=sys.stderr)
            resolved[key] = sorted(line.split()[1] for line in uris.decode().splitlines() if line.startswith("'"))
            known.with_suffix(".new").write_text(json.dumps(resolved))
            known.with_suffix(".new").replace(known)
    return [state / "archives" / name for name in resolved[key]]


def unpack(directory: Path, packages: list[str], suite: str = "") -> None:
    files = download(packages, "/var/lib/dpkg/status", suite)
    with locked("unpack"):
        (directory / ".unpacked").mkdir(parents=True, exist_ok=True)
        for file in files:
            done = directory / ".unpacked" / file.name
            if not done.exists():
                subprocess.run(["dpkg-deb", "-x", file, directory], check=True)
                done.touch()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--suite", default="")
    parser.add_argument("directory", type=Path)
    parser.add_argument("packages", nargs="+")
    arguments = parser.parse_args()
    unpack(arguments.directory, arguments.packages, arguments.suite)
