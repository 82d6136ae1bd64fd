#!/usr/bin/env python3
"""package_mirror.py FOLDER [NEWER.deb]: an unsigned Debian mirror with the packages of image/steppe.lock. Those of
extensions, and those that the image builder has not downloaded, are empty. NEWER.deb goes to its security archive."""

import hashlib
import re
import subprocess
import sys
from pathlib import Path

STORE = Path.home() / ".cache/steppe-image/debs"


def stanza(archive: Path, deb: Path, present: set[str]) -> str:
    def field(name: str) -> str:
        return " ".join(re.findall(f"^{name}: (.*)", control, re.M))

    control = subprocess.check_output(["dpkg-deb", "-f", deb], text=True)
    needed = sorted(present & set(re.split("[ ,]", field("(?:Pre-)?Depends"))))
    (archive / deb.name).symlink_to(deb)
    fields = {name: field(name) for name in ("Package", "Version", "Architecture")} | {
        "Depends": ", ".join(needed),
        "Filename": deb.name,
        "Size": str(deb.stat().st_size),
        "SHA256": hashlib.sha256(deb.read_bytes()).hexdigest(),
    }
    return "".join(f"{name}: {value}\n" for name, value in fields.items() if value) + "\n"


def empty_package(folder: Path) -> Path:
    (folder / "DEBIAN").mkdir(parents=True)
    control = f"Package: {folder.name}\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: empty\n"
    (folder / "DEBIAN/control").write_text(control)
    subprocess.check_output(["dpkg-deb", "-Znone", "-b", folder])
    return Path(f"{folder}.deb")


def write_lists(archive: Path, suite: str, packages: str) -> None:
    for component in ("main", "contrib", "non-free", "non-free-firmware"):
        folder = archive / "dists" / suite / component / "binary-amd64"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "Packages").write_text(packages if component == "main" else "")


def main() -> None:
    archive, security = Path(sys.argv[1], "debian"), Path(sys.argv[1], "debian-security")
    write_lists(security, "trixie-security", "".join(stanza(security, Path(deb), set()) for deb in sys.argv[2:]))
    if archive.exists():
        return

    lock = Path("/src/image/steppe.lock").read_text()
    debs: dict[str, Path] = {}
    for role, name, digest in re.findall(r"^package (\S+) (?:\S+:)?(\S+) \S+ \S+ (\S+)", lock, re.M):
        real = STORE / f"{digest}.deb"
        if role in ("boot", "kernel", "root", "task") and real.exists():
            debs[name] = real
        elif name not in debs:
            debs[name] = empty_package(Path(sys.argv[1], "empty", name))
    kernel = next(name for name in debs if name.startswith("linux-image-"))

    archive.mkdir()
    packages = f"Package: linux-image-amd64\nVersion: 1\nArchitecture: amd64\nDepends: {kernel}\nFilename: none\n\n"
    write_lists(archive, "trixie", packages + "".join(stanza(archive, deb, set(debs)) for deb in debs.values()))


main()
