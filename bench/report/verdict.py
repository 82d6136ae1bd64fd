"""verdict.py GOALS [OPEN-GOALS]: prints the report's table, and exits with 1 if a figure has regressed or is missing.

A missed goal is a regression, unless open-goals.tsv lists it and its figure is within the bound given there.
"""

import json
import re
import sys
from dataclasses import dataclass
from pathlib import Path

COLUMNS = "{:46} {:>12} {:>22} {:>12} {:>7} {:>10}  {}"
REGRESSED = "REGRESSED"
NOT_MEASURED = "NOT MEASURED"


@dataclass
class Goal:
    part: str
    name: str
    ours: str
    peer: str
    floor: str
    ratio: str
    goal: str
    met: bool


def read_bounds(path: Path) -> dict[tuple[str, str], str]:
    rows = [line.split("\t") for line in path.read_text().splitlines() if line and not line.startswith("#")]
    return {(part, name): bound for part, name, bound in rows}


def is_within(goal: Goal, bound: str) -> bool:
    column, sign, limit = bound.split()
    figure = re.match(r"\d+(\.\d+)?", {"ours": goal.ours, "ratio": goal.ratio}[column])
    if figure is None:
        return False
    return {"<=": float(figure[0]) <= float(limit), ">=": float(figure[0]) >= float(limit)}[sign]


def lacks_a_figure(goal: Goal) -> bool:
    """A measurement that failed leaves a cell with a name or a unit, but without a digit."""
    return not all(re.search(r"\d", cell) for cell in (goal.ours, *filter(None, (goal.peer, goal.floor))))


def verdict_of(goal: Goal, bound: str | None) -> str:
    if goal.met:
        return "yes" if goal.goal else ""
    if lacks_a_figure(goal):
        return NOT_MEASURED
    return "not yet" if bound is not None and is_within(goal, bound) else REGRESSED


def main() -> int:
    goals = [Goal(**json.loads(line)) for line in Path(sys.argv[1]).read_text().splitlines()]
    bounds = read_bounds(Path(sys.argv[2]) if len(sys.argv) > 2 else Path(__file__).with_name("open-goals.tsv"))
    verdicts = [verdict_of(goal, bounds.get((goal.part, goal.name))) for goal in goals]

    print(COLUMNS.format("goal", "ours", "peer", "floor", "ratio", "asked", "met"))
    for goal, verdict in zip(goals, verdicts, strict=True):
        cells = (goal.name, goal.ours, goal.peer, goal.floor, goal.ratio, goal.goal, verdict)
        print(COLUMNS.format(*(cell or "-" for cell in cells)))
    return int(REGRESSED in verdicts or NOT_MEASURED in verdicts)


sys.exit(main())
