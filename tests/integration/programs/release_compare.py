#!/usr/bin/env python3
"""Prints what this build lacks of the previous release, and fails if there is anything. It may have more,
and it may lack a command, a flag or a route that the newest part of the changelog names.

    release_compare.py commands|keys|routes UNPACKED-PACKAGE BIN
    release_compare.py objects OLD.json NEW.json
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

# Fewer than this means that a format has changed, and that the comparison would be empty.
MIN_ENTRIES = 100


def output(*words: str) -> str:
    done = subprocess.run(words, env={}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.stdout


def commands(program: str) -> set[str]:
    """Every command, and each of its flags with "=" if it takes a value."""
    found, waiting = set(), [""]
    while waiting:
        name = waiting.pop()
        if name in found:
            continue
        found.add(name)

        text = output(program, *name.split(), "-help") if name else output(program, "-help", "-all")
        found.update(f"{name} {flag}" for flag in re.findall(r"^    (-[\w-]+=?)", text, re.M))
        if listing := re.search(r"^(?:Commands|Subcommands):\n((?:    .*\n)+)", text, re.M):
            waiting += [f"{name} {inner}".strip() for inner in re.findall(r"^    (\w.*?)  ", listing[1], re.M)]
    return found


def rows(page: str) -> list[list[str]]:
    return [line.split("|")[1:-1] for line in page.splitlines() if line.startswith("| `")]


def keys(page: str) -> set[str]:
    """A key may gain an effect, but not lose it."""
    def names(text: str) -> set[str]:
        return {name for row in rows(text) if "plugin \"" not in row[0] for name in re.findall(r"`(.+?)`", row[0])}

    idle = names(page.partition("## Accepted without effect")[2])
    return names(page) | {f"the effect of {name}" for name in names(page) - idle}


def routes(page: str) -> set[str]:
    found = set()
    for path, methods, *_, parameters in rows(page):
        for method in re.findall(r"\w+", methods):
            route = method + " " + re.sub(r":\w+", ":", path.strip(" `"))
            found |= {route} | {f"{route}?{name}" for name in re.findall(r"[\w-]+", parameters)}
    return found


def fields(value: object, path: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from fields(inner, f"{path}.{key}")
    elif isinstance(value, list):
        yield f"{path} has {len(value)} entries"
        for index, inner in enumerate(value):
            yield from fields(inner, f"{path}[{index}]")
    else:
        yield f"{path} = {json.dumps(value)}"


def both_sides(what: str, old: str, new: str) -> tuple[set[str], set[str]]:
    if what == "objects":
        return set(fields(json.loads(Path(old).read_text()))), set(fields(json.loads(Path(new).read_text())))
    if what == "commands":
        return commands(f"{old}/usr/bin/steppe"), commands(f"{new}/steppe")

    read, page, table = {"keys": (keys, "configuration-keys", "configuration"),
                         "routes": (routes, "http-api", "routes")}[what]
    manual = Path(old, f"usr/share/doc/steppe/docs/reference/{page}.md")
    return read(manual.read_text()), read(output(f"{new}/steppe-reference", table))


def is_in_changelog(entry: str, new: set[str]) -> bool:
    newest = (Path(__file__).parents[3] / "CHANGELOG.md").read_text().split("\n## ")[1]
    if " /v1/" in entry:
        return f"`{entry.split()[1].partition('?')[0]}`" in re.sub(r"/:\w+", "/:", newest)

    command, _, flag = entry.partition(" -")
    return f"-{flag.rstrip('=')}`" in newest if command in new else f"`{command}`" in newest


def main() -> None:
    old, new = both_sides(*sys.argv[1:])
    if len(old) < MIN_ENTRIES:
        sys.exit(f"only {len(old)} entries of the previous release were found")
    if sys.argv[1] in ("commands", "routes"):
        old -= {entry for entry in old - new if is_in_changelog(entry, new)}
    if old - new:
        sys.exit("\n".join(f"only the previous release has: {entry}" for entry in sorted(old - new)))
    print(f"{len(old)} entries are kept")


if __name__ == "__main__":
    main()
