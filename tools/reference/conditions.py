"""Prints the kinds of conditions, from their declarations and comments."""

import posixpath
import re
import sys
from pathlib import Path

HEADER = "agent/monitoring/conditions/kinds.h"
KIND = re.compile(
    r'(?P<comment>(?:^// .*\n)+)inline constexpr Kind k\w+\{"(?P<name>[a-z-]+)",\s*k(?P<severity>\w+)'
    r"(?:,\s*std::chrono::(?P<unit>seconds|minutes|hours)\((?P<hold>\d+)\))?\};",
    re.MULTILINE,
)
UNITS = {"seconds": "s", "minutes": "min", "hours": "h"}


def link(path: str) -> str:
    title = Path(path.partition("#")[0]).read_text().partition("\n")[0].removeprefix("# ")
    return f"[{title}]({posixpath.relpath(path, 'docs/reference')})"


def row(kind: re.Match[str]) -> str:
    comment = " ".join(line.removeprefix("// ") for line in kind["comment"].splitlines())
    meaning = re.sub(r"docs/[\w/-]+\.md(#[\w-]+)?", lambda path: link(path[0]), comment)
    hold = f"{kind['hold']} {UNITS[kind['unit']]}" if kind["hold"] else ""
    return f"| `{kind['name']}` | {meaning} | {hold} |"


def main() -> None:
    text = Path(HEADER).read_text()
    kinds = {kind["name"]: kind for kind in KIND.finditer(text)}
    if unread := set(re.findall(r'Kind k\w+\{\s*"([^"]+)"', text)) - set(kinds):
        sys.exit(f"{HEADER}: declare these like the others, with a comment above: {', '.join(sorted(unread))}")

    for severity in ("Critical", "Warning", "Info"):
        print(f"\n## {severity}\n\n| kind | meaning | reported after |\n|---|---|--:|")
        for name in sorted(kinds):
            if kinds[name]["severity"] == severity:
                print(row(kinds[name]))


main()
