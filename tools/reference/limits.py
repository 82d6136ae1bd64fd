"""Prints the tables of limits.txt, with the values that the constants have in the source."""

import re
import sys
from pathlib import Path

LITERAL = re.compile(r"(?P<number>\d+)(?: << (?P<shift>\d+))?|Bytes::(?P<unit>[kmg])ib\((?P<size>\d+)\)")
SHIFTS = {"k": 10, "m": 20, "g": 30}


def value_of(source: str, name: str) -> int:
    found = re.findall(rf"constexpr .*\b{name} = ([^,;]+)[,;]", Path(source).read_text())
    literal = LITERAL.fullmatch(found[0].replace("'", "")) if len(found) == 1 else None
    if literal is None:
        sys.exit(f"{source} does not define {name} once, as a number: correct tools/reference/limits.txt")

    if literal["unit"]:
        return int(literal["size"]) << SHIFTS[literal["unit"]]
    return int(literal["number"]) << int(literal["shift"] or 0)


def size_text(size: int) -> str:
    for unit, shift in reversed(SHIFTS.items()):
        if size % (1 << shift) == 0:
            return f"{size >> shift:,} {unit.upper()}iB"
    return f"{size:,} bytes"


def main() -> None:
    for line in Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line.startswith("## "):
            print(f"\n{line}\n\n| what | limit |\n|---|--:|")
        elif line and not line.startswith("#"):
            source, name, unit, subject = line.split(maxsplit=3)
            value = value_of(f"agent/{source}", name)
            shown = {"size": size_text(value), "count": f"{value:,}"}[unit]
            print(f"| {subject} | {shown} |")


main()
