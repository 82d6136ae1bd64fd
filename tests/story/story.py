"""Plays the owner of a cluster, and checks it after each step. See tests/story/README.md."""

import argparse
import random
import sys

from checks import CHECKS, Before
from expected_failures import ends_story, work_around
from neighbour import reaches_only_what_is_published
from owner import Failure, Owner
from steps import STEPS
from world import World

PROJECTS = ("shop", "notes")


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
    if step == "scan":
        reaches_only_what_is_published(world)
        print("ok      scan")
        return

    name, _, project = step.partition(":")
    world.played.append(name)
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


def main() -> int:
    arguments = parse_arguments()
    steps = arguments.steps or draw(arguments.seed, arguments.length)
    title = "story" if arguments.steps else f"story of seed {arguments.seed}"
    if arguments.plan:
        print(f"{title}: {' '.join(steps)}")
        return 0

    world = World(Owner())
    world.owner.work_around = lambda message: work_around(world, message)
    if any(step.startswith("upgrade:") for step in steps):
        world.owner.site("use_previous_release")
        world.runs_previous_release = True
    if any(step.startswith("slow-disk:") for step in steps):
        world.owner.site("need_fuse")

    for step in ["set-up", *steps, "scan"]:
        try:
            play(world, step)
        except Failure as failure:
            if ends_story(world, str(failure)):
                return 0

            print("Its commands were:", *world.owner.transcript, sep="\n    ")
            print(f"FAILED  {step} in the {title}. Repeat it by: tests/story/run {' '.join(steps)}\n{failure}")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
