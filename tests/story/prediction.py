"""What `health -without` has said of a host, just before that was destroyed."""

import time
from dataclasses import dataclass, field
from typing import Any

from owner import Owner


@dataclass
class Prediction:
    host: str
    asked_at: float
    effects: list[Any]
    placed: dict[str, str]  # as by running_instances()
    followed: list[list[str]] = field(default_factory=list)  # the advised commands that the owner has run since

    @staticmethod
    def ask(owner: Owner, host: str) -> Prediction:
        asked_at = time.time()
        effects = owner.query("health", "-without", host, accept=(0, 2))["Effects"]
        for one in effects:
            owner.note(f"# without {host}: {one['Subject']} ({one['Kind']}): {one['Cause']}")
        return Prediction(host, asked_at, effects, running_instances(owner))

    def of_kind(self, *kinds: str) -> list[Any]:
        return [one for one in self.effects if one["Kind"] in kinds]

    def instances(self, *kinds: str) -> set[str]:
        return {name for one in self.of_kind(*kinds) for name in one["Instances"]}


def running_instances(owner: Owner) -> dict[str, str]:
    """Returns the host of each."""
    listed = owner.api("/v1/allocations?namespace=*")
    return {
        one["Name"]: one["NodeName"]
        for one in listed
        if one["ClientStatus"] == "running" and one["DesiredStatus"] == "run"
    }


def commands_of(condition: Any) -> list[list[str]]:
    return [part["Command"]["Args"] for part in condition["Advice"] if part.get("Command")]
