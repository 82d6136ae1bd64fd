"""Plays the owner of a cluster, and checks it after each step. See tests/story/README.md."""

import argparse
import random
import re
import sys
from typing import NamedTuple

from checks import CHECKS, Before
from owner import Failure, Owner
from steps import STEPS
from world import World

PROJECTS = ("shop", "notes")


class ExpectedFailure(NamedTuple):
    after: str  # a step that the story has played
    pattern: str  # of the failure's message
    fault: str


# Known faults of the product. A drawn story that meets one ends there, and counts as skipped. A release has none.
EXPECTED_FAILURES = [
    ExpectedFailure("rebuild", r"notes\.\w+\[0\]: it has data", "services that share a volume are restored apart"),
]


def draw(seed: int, length: int) -> list[str]:
    """An upgrade comes first, so that the previous release's own faults end no story."""
    chance = random.Random(seed)
    names = sorted(chance.sample(sorted(STEPS), length), key=lambda name: name != "upgrade")
    return [f"{name}:{chance.choice(PROJECTS)}" for name in names]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tests/story/run", description=__doc__, epilog="steps: " + ", ".join(STEPS))
    parser.add_argument("steps", nargs="*", metavar="STEP:PROJECT", help="such as deploy:shop or drain:notes")
    parser.add_argument("--seed", type=int, help="draw the steps from this number")
    parser.add_argument("--length", type=int, default=8, help="how many steps to draw (default: 8)")
    parser.add_argument("--plan", action="store_true", help="only print the steps")
    arguments = parser.parse_args()

    if (arguments.seed is None) == (not arguments.steps):
        parser.error("give either steps or --seed")
    if not 1 <= arguments.length <= len(STEPS):
        parser.error(f"--length must be from 1 to {len(STEPS)}")
    for step in arguments.steps:
        name, _, project = step.partition(":")
        if name not in STEPS or project not in PROJECTS:
            parser.error(f"{step} is not STEP:PROJECT. Steps: {', '.join(STEPS)}. Projects: {', '.join(PROJECTS)}")
    return arguments


def play(world: World, step: str) -> None:
    name, _, project = step.partition(":")
    before = Before.of(world)
    world.owner.actors.clear()
    world.owner.note(f"# {step}")
    if step == "set-up":
        world.found()
    else:
        STEPS[name](world, world.projects[project])

    for check in CHECKS:
        check(world, before)
    print(f"ok      {step}")


def known_fault(played: list[str], failure: Failure) -> str | None:
    names = [step.partition(":")[0] for step in played]
    for expected in EXPECTED_FAILURES:
        if expected.after in names and re.search(expected.pattern, str(failure), re.DOTALL):
            return expected.fault
    return None


def main() -> int:
    arguments = parse_arguments()
    steps = arguments.steps or draw(arguments.seed, arguments.length)
    title = "story" if arguments.steps else f"story of seed {arguments.seed}"
    if arguments.plan:
        print(f"{title}: {' '.join(steps)}")
        return 0

    world = World(Owner())
    if any(step.startswith("upgrade:") for step in steps):
        world.owner.site("use_previous_release")

    for count, step in enumerate(["set-up", *steps]):
        try:
            play(world, step)
        except Failure as failure:
            if arguments.seed is not None and (fault := known_fault(steps[:count], failure)):
                print(f"SKIPPED the {title} from {step} on, for a known fault: {fault}")
                return 0

            print("Its commands were:", *world.owner.transcript, sep="\n    ")
            print(f"FAILED  {step} in the {title}. Repeat it by: tests/story/run {' '.join(steps)}\n{failure}")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
