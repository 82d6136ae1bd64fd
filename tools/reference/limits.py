"""Prints the tables of limits.txt, with the values that the constants have in the source.

It fails if a row does not name its test.
With the name of one of those constants as its argument, it prints only that value.
"""

import re
import sys
from pathlib import Path

LITERAL = re.compile(r"(?P<number>\d+)(?: << (?P<shift>\d+))?|Bytes::(?P<unit>[kmg])ib\((?P<size>\d+)\)")
REPOSITORY = Path(__file__).parents[2]
TESTS = ["tests/integration/*/*.sh", "agent/**/*_test.cc"]
SHIFTS = {"k": 10, "m": 20, "g": 30}


def value_of(source: str, name: str) -> int:
    # Of a function, it is the first member of the result.
    definition = rf"constexpr .*\b{re.escape(name)}(?: = | \{{ return \{{)([^,;]+)[,;]"
    found = re.findall(definition, (REPOSITORY / source).read_text())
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


def print_tables(lines: list[str]) -> None:
    for line in lines:
        if line.startswith("## "):
            print(f"\n{line}\n\n| what | limit |\n|---|--:|")
        elif line and not line.startswith("#"):
            source, name, unit, _, subject = line.split(maxsplit=4)
            value = value_of(f"agent/{source}", name)
            shown = {"size": size_text(value), "count": f"{value:,}"}[unit]
            print(f"| {subject} | {shown} |")


def check_tests(lines: list[str]) -> None:
    tests = {path.name for pattern in TESTS for path in REPOSITORY.glob(pattern)}
    rows = [line.split() for line in lines if line and not line.startswith("#")]
    untested = [f"{row[1]} names no test that exists, but {row[3]}" for row in rows if row[3] not in tests]
    if untested:
        sys.exit("\n".join([*untested, "Test each limit at its maximum, and name that test in limits.txt"]))

    for row in rows:
        scripts = REPOSITORY.glob(f"tests/integration/*/{row[3]}")
        if any(f"limit {row[1]})" in script.read_text() for script in scripts):
            source_of(lines, row[1])


def source_of(lines: list[str], name: str) -> str:
    sources = [line.split()[0] for line in lines if line.split()[1:2] == [name]]
    if len(sources) != 1:
        sys.exit(f"tools/reference/limits.txt does not have one row for {name}")
    return f"agent/{sources[0]}"


def main() -> None:
    lines = Path(__file__).with_suffix(".txt").read_text().splitlines()
    if len(sys.argv) > 1:
        print(value_of(source_of(lines, sys.argv[1]), sys.argv[1]))
    else:
        print_tables(lines)
        check_tests(lines)


main()
