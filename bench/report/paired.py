"""The measurement of bench/report/paired."""

import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from three_servers import BIN, goal

BENCHMARKS = {"nomad": ["bench-nomad"], "cluster": ["raft-cluster", "--rounds", "3", "--kills", "0"]}

Costs = dict[str, float]


def measure(command: list[str], program: Path) -> Costs:
    """Returns each processor time that the benchmark reports for a request."""
    with tempfile.TemporaryDirectory(dir=BIN.parent) as directory:
        report = Path(directory) / "goals.json"
        done = subprocess.run(
            [BIN / command[0], *command[1:], directory, program],
            env={**os.environ, "STEPPE_BENCH_GOALS": str(report)},
            capture_output=True,
            text=True,
        )
        # The status also tells of goals that need a peer.
        if not report.exists():
            sys.exit(f"{command[0]} has failed with {program}:\n{done.stdout}{done.stderr}")
        lines = [json.loads(line) for line in report.read_text().splitlines()]

    costs = {}
    for above, line in zip(lines, lines[1:], strict=False):
        if "processor time" in line["name"]:
            name = above["name"] if line["name"].startswith(" ") else line["name"]
            costs[name] = float(line["ours"].split()[0])
    return costs


def ratios_of_round(command: list[str], previous: Path, number: int) -> Costs:
    ours = BIN.parent / "portable/steppe"
    order = [ours, previous] if number % 2 == 0 else [previous, ours]
    costs = {program: measure(command, program) for program in order}
    return {name: cost / costs[previous][name] for name, cost in costs[ours].items()}


def spread(ratios: list[float]) -> str:
    return f"{statistics.median(ratios):.2f}x ({min(ratios):.2f} to {max(ratios):.2f})"


def main(previous: str, count: str) -> None:
    for benchmark, command in BENCHMARKS.items():
        rounds = [ratios_of_round(command, Path(previous), number) for number in range(int(count))]
        for name in rounds[0]:
            print(f"{name}: {spread([ratios[name] for ratios in rounds])}", flush=True)

        means = [statistics.geometric_mean(ratios.values()) for ratios in rounds]
        met = statistics.median(means) <= 1
        goal(f"{benchmark}: CPU time over the previous release's", spread(means), "<= 1x", met)


if __name__ == "__main__":
    main(*sys.argv[1:])
