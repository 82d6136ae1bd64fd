#!/usr/bin/env python3
"""example_folders.py REPOSITORY OUT: makes a folder in OUT of each job and project of the manual and the tests."""

import re
import shutil
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

repository, out = Path(sys.argv[1]), Path(sys.argv[2])
BLOCK = re.compile(r'^    (?:job "[^"]+" \{|services:)\n(?:    .*\n|\n(?=    ))+', re.MULTILINE)
INPUT = re.compile(r'^variable "(\w+)" \{(\}|.*?^\})', re.MULTILINE | re.DOTALL)
VALUES = {"image": "https://example.org/image", "source": "https://example.org/a.tar.gz", "model": "acme/tiny"}
VALUES |= {"sha256": "0" * 64, "checksum": "sha256:" + "0" * 64}
# One has every key with a value that means nothing, and the other shows only some keys.
NO_EXAMPLES = ("everything.nomad.hcl", "reference/compose.md")


def examples() -> Iterator[tuple[Path, int, str]]:
    """Yields the file, the example's number in it, and its text."""
    for top in ("docs", "tests", "tools/demo"):
        for pattern in ("*.nomad.hcl", "compose.yaml"):
            for path in sorted((repository / top).rglob(pattern)):
                yield path, 0, path.read_text()

    for path in sorted((repository / "docs").rglob("*.md")):
        for number, block in enumerate(BLOCK.findall(path.read_text())):
            yield path, number, textwrap.dedent(block)


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def add_job(folder: Path, text: str) -> None:
    write(folder / "jobs/example.nomad.hcl", text)
    inputs = [name for name, body in INPUT.findall(text) if name == "model" or not re.search(r"default +=", body)]
    write(folder / "jobs/example.vars.hcl", "".join(f'{name} = "{VALUES.get(name, "1")}"\n' for name in inputs))
    for included in re.findall(r'file\("([^"]+)"\)', text):
        write(folder / included, (repository / included).read_text())
    for local in re.findall(r'source *= "(\./[^"]+)"', text):
        write(folder / "jobs" / local, "#!/bin/sh\n")
    for pool in set(re.findall(r'node_pool *= "([\w-]+)"', text)) - {"default", "all"}:
        write(folder / f"pools/{pool}.hcl", f'node_pool "{pool}" {{}}\n')
    for space in set(re.findall(r'^  namespace *= "([\w-]+)"', text, re.MULTILINE)):
        write(folder / f"namespaces/{space}.hcl", f'name = "{space}"\n')


def add_project(folder: Path, source: Path, text: str) -> None:
    project = folder / "compose/example"
    if source.suffix == ".yaml":
        shutil.copytree(source.parent, project)
    write(project / "compose.yaml", re.sub(r"build: \S+", "image: busybox:1", text))
    write(project / ".env", "".join(f"{name}=example.org\n" for name in set(re.findall(r"\$\{(\w+)(?:\}|:?\?)", text))))


for source, position, example in examples():
    if str(source).endswith(NO_EXAMPLES):
        continue

    name = re.sub(r"\W", "-", f"{source.relative_to(repository)}-{position}")
    write(out / name / "cluster.hcl", f'folder {{ name = "{name}" }}\n')
    if source.suffix == ".yaml" or example.startswith("services:"):
        add_project(out / name, source, example)
    else:
        add_job(out / name, example)
