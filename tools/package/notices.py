#!/usr/bin/env python3
"""Prints the notices of all code of others that is in the portable `steppe`. It runs in the build root, after a build.

The libraries are those that the linker read, the crates those of `cargo tree`, and the UI's packages those of its lock
file. It fails for a component whose licence is not listed here, so that somebody reads what that licence asks.
"""

import html
import io
import json
import os
import re
import subprocess
import sys
import tarfile
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

COMMON_LICENCES = Path("/usr/share/common-licenses")

# A source package has many licences. This table names that of the part which is linked.
LIBRARY_LICENCES = {
    "abseil": "Apache-2.0",
    "boost1.83": "BSL-1.0",
    "bzip2": "bzip2-1.0.6",
    "c-ares": "MIT",
    "gcc-14": "GPL-3.0 WITH GCC-exception-3.1",
    "glibc": "LGPL-2.1",
    "libarchive": "BSD-2-Clause",
    "libseccomp": "LGPL-2.1",
    "libxcrypt": "LGPL-2.1",
    "libyaml": "MIT",
    "libzstd": "BSD-3-Clause",
    "lmdb": "OLDAP-2.8",
    "nettle": "LGPL-3.0",
    "nghttp2": "MIT",
    "openssl": "Apache-2.0",
    "protobuf": "BSD-3-Clause",
    "re2": "BSD-3-Clause",
    "systemd": "LGPL-2.1",
    "utfcpp": "BSL-1.0",
    "util-linux": "LGPL-2.1",
    "xz-utils": "0BSD",
    "zlib": "Zlib",
}
# The linker does not see the headers of Boost and utfcpp.
UNLINKED_PACKAGES = ["libboost1.83-dev", "libutfcpp-dev"]
# Of alternatives, the first one here is chosen. MPL-2.0 and the LGPL ask for more than a notice: see PREFACE.
ACCEPTED_LICENCES = ["Apache-2.0", "MIT", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MPL-2.0"]

PREFACE = """\
Third-party notices

Steppe is licensed under Apache-2.0. Its program contains the components below, unmodified.

Libraries under the LGPL are linked statically. You may modify them, reverse engineer the program to debug such
modifications, and link it again: `tools/package/package` in Steppe's source does that. Their sources are Debian 13's
source packages of these names (`apt-get source NAME`).

The source of a crate under MPL-2.0 is available under that licence: `cargo vendor` in agent/cluster/engines fetches it.
"""


@dataclass(frozen=True, order=True)
class Component:
    name: str
    licence: str
    notice: str


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def copyright_of(package: str) -> str:
    """Reads it from the package's file, since the build root has no /usr/share/doc."""
    stem = output_of("dpkg-query", "-Wf", "${Package}_${Version}_${Architecture}", package).replace(":", "%3a")
    content = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", f"/run/debs/{stem}.deb"])

    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        folder = archive.getmember(f"./usr/share/doc/{package}")
        if folder.issym():
            return copyright_of(Path(folder.linkname).name)

        file = archive.extractfile(f"{folder.name}/copyright")
        assert file is not None
        return file.read().decode(errors="replace")


def libraries() -> Iterator[Component]:
    inputs = output_of("ninja", "-C", "build/release", "-t", "deps", "portable/steppe").split()
    linked = {os.path.realpath(path) for path in inputs if path.startswith(("/usr/", "/lib/"))}
    if not linked:
        sys.exit("notices: build/release/portable/steppe is not built: run tools/package/package")

    packages = {line.split(":")[0] for line in output_of("dpkg-query", "-S", *linked).splitlines()}
    for package in packages.union(UNLINKED_PACKAGES):
        origin = output_of("dpkg-query", "-Wf", "${source:Package} ${source:Upstream-Version}", package)
        source, version = origin.split()
        if source not in LIBRARY_LICENCES:
            sys.exit(f"notices: check what the licence of {source} asks, and add it to LIBRARY_LICENCES")
        yield Component(f"library {source} {version}", LIBRARY_LICENCES[source], copyright_of(package))


def unpacked(name: str, expression: str, folder: Path) -> Component:
    offered = re.split(" OR |/", expression) if " AND " not in expression else []
    licence = next((one for one in ACCEPTED_LICENCES if one in offered), None)
    if licence is None:
        sys.exit(f"notices: check what the licence of {name} asks ({expression}), and add it to ACCEPTED_LICENCES")

    files = sorted(file for file in folder.iterdir() if re.match("(?i)licen[cs]e|copy(ing|right)|notice", file.name))
    notice = "\n".join(file.read_text() for file in files)
    if (COMMON_LICENCES / licence).exists():
        notice += f"\nSee {COMMON_LICENCES / licence}.\n"
    if not notice:
        sys.exit(f"notices: {name} has no licence file in {folder}")
    return Component(name, licence, notice)


def crates() -> Iterator[Component]:
    tree = output_of(
        *"cargo tree --offline --locked --edges normal,no-proc-macro --prefix none --no-dedupe".split(),
        *"--format {p}|{l} --manifest-path agent/cluster/engines/Cargo.toml".split(),
    )

    # Our own crates have their path after the version.
    for name, version, licence in re.findall(r"(?m)^(\S+) v(\S+?)\|(.*)$", tree):
        folder = next(Path(os.environ["CARGO_HOME"]).glob(f"registry/src/*/{name}-{version}"))
        yield unpacked(f"crate {name} {version}", licence, folder)


def rust_library() -> Component:
    page = Path(output_of("rustc", "--print", "sysroot").strip(), "share/doc/rust/COPYRIGHT-library.html").read_text()
    # Most paragraphs are licences that many of its crates repeat.
    paragraphs = (" ".join(one.split()) for one in html.unescape(re.sub("<[^>]*>", "", page)).split("\n\n"))
    notice = "\n\n".join(textwrap.fill(one, 120) for one in dict.fromkeys(paragraphs) if one)
    return Component(f"library rustc {output_of('rustc', '--version').split()[1]}", "MIT", notice)


def ui_packages() -> Iterator[Component]:
    for path, package in json.loads(Path("agent/ui/package-lock.json").read_text())["packages"].items():
        if path and not package.get("dev"):
            name = path.rpartition("node_modules/")[2]
            yield unpacked(f"UI package {name} {package['version']}", package["license"], Path("agent/ui", path))


def print_section(title: str, text: str) -> None:
    print(f"\n{'=' * 80}\n{title}\n{'=' * 80}\n\n{text.strip()}")


def main() -> None:
    components = sorted({*libraries(), rust_library(), *crates(), *ui_packages()})
    print(PREFACE)
    for component in components:
        print(f"  {component.name}: {component.licence}")

    for component in components:
        print_section(component.name, component.notice)

    # Notices refer to these files, which only Debian's systems have.
    for file in sorted(COMMON_LICENCES.iterdir()):
        if any(str(file) in component.notice for component in components):
            print_section(str(file), file.read_text())


if __name__ == "__main__":
    main()
