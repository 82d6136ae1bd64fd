"""Known faults of the product. A story that meets one reports it as skipped. A release has none."""

import re
from collections.abc import Callable
from typing import NamedTuple

from world import World


class ExpectedFailure(NamedTuple):
    fault: str
    after: str  # a step that the story has begun
    pattern: str  # of the failure's message
    # With this, the story goes on, and repeats a failed command once. Without, it ends.
    workaround: Callable[[World], object] | None = None


EXPECTED_FAILURES: list[ExpectedFailure] = []


def matching(world: World, message: str) -> list[ExpectedFailure]:
    return [one for one in EXPECTED_FAILURES if one.after in world.played and re.search(one.pattern, message, re.S)]


def work_around(world: World, message: str) -> bool:
    for expected in matching(world, message):
        if expected.workaround:
            print(f"{message}\nSKIPPED a part of {world.played[-1]}, for a known fault: {expected.fault}")
            expected.workaround(world)
            return True
    return False


def ends_story(world: World, message: str) -> bool:
    for expected in matching(world, message):
        if not expected.workaround:
            print(f"{message}\nSKIPPED the story from {world.played[-1]} on, for a known fault: {expected.fault}")
            return True
    return False
