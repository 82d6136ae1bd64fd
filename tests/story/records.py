"""The cluster's records of who did what."""

from owner import ADMINISTRATOR, Failure, retry
from world import World

MOST_RECORDS = 5000


def require_records(world: World) -> None:
    listed = world.owner.query("log", "changes", "-n", str(MOST_RECORDS))
    records = {(one["Time"], one.get("Actor", ""), one["Action"]) for one in listed}
    if lost := world.records - records:
        raise Failure(f"records: {len(lost)} that were listed before are gone, such as {min(lost)}")

    new_actors = {actor for _, actor, _ in records - world.records}
    if unrecorded := world.owner.actors - new_actors - {ADMINISTRATOR}:
        raise Failure(f"records: none says what {sorted(unrecorded)} did")
    world.records = records


def records_are_kept(world: World, hosts_before: list[str]) -> None:
    """No backup has the records, so they end with the last of the servers."""
    if set(hosts_before).isdisjoint(world.hosts):
        world.records.clear()
    if not world.runs_previous_release:
        retry(lambda: require_records(world), 30)
