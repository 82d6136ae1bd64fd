"""What must hold after every step. No check knows which step that was."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

from office import checklist_matches_disks
from owner import ADMINISTRATOR, Failure, retry
from prediction import Prediction, commands_of, running_instances
from project import Project
from records import records_are_kept
from saved_data import CopyIsGone, restored_backup, restored_copy, rows_in_volumes
from world import World

NOTICE_SECONDS = 75  # for health to name a problem
PATIENCE_SECONDS = 15  # before the owner follows advice
SETTLE_SECONDS = 180
REFRESH_SECONDS = 75  # for the servers to list the copy that replaces one
# These silence health by giving up data or a job. No story makes that necessary.
SURRENDERS = ("job home accept", "job home release", "job stop")
# These lose the latest rows, which is right only if a disk is gone.
RECOVERIES = ("job home failover", "backup restore")


@dataclass
class Before:
    """The state when the step began."""

    time: float
    tasks: dict[str, set[str]]  # by project
    hosts: list[str]

    @staticmethod
    def of(world: World) -> Before:
        tasks = {name: tasks_of(world, project) for name, project in world.projects.items()}
        return Before(time.time(), tasks, list(world.hosts))


def tasks_of(world: World, project: Project) -> set[str]:
    return {
        f"{name} of {allocation['ID'][:8]} after {state['Restarts']} restarts"
        for allocation in world.allocations(project)
        for name, state in allocation["TaskStates"].items()
    }


def problems(world: World) -> list[Any]:
    return [one for one in world.owner.query("health", accept=(0, 2)) if one["Severity"] != "info"]


def describe(conditions: list[Any]) -> str:
    return "".join(f"\n  {one['Subject']} ({one['Kind']}): {one['Cause']} {one['NextStep']}" for one in conditions)


def require_service(world: World, project: Project) -> None:
    for name in project.names * project.replicas:
        version = world.ingress.get(name, "version")
        if version != f"{project.name} {project.version}":
            raise Failure(f"green: https://{name} answers from {version}, not from version {project.version}")
        if project.secret and (secret := world.ingress.get(name, "secret")) != project.secret:
            raise Failure(f"green: https://{name} holds the secret {secret}, and not {project.secret}")

    running = [one["TaskGroup"] for one in world.allocations(project)]
    if running.count("web") != project.replicas or set(running) != set(project.services()):
        raise Failure(f"green: {project.name} should run all services and {project.replicas} of web, not {running}")

    now = time.time()
    if project.ledger.rows_before(now) == project.ledger.rows_before(now - 2):
        raise Failure(f"green: {project.name} takes no rows: {project.failed_writes[-1:]}")


def require_served_routes(world: World) -> None:
    """Each route that is shown as served answers a request. A name without a dot has an authority of its own."""
    for job in world.owner.query("ingress", "status")["Jobs"]:
        for route in job["Routes"]:
            if route["State"] == "served" and "." in route["Host"]:
                world.ingress.require_page(route["Host"], world.logins.get(route["Host"], ""), route["Path"] or "/")


def next_advice(world: World, before: Before, conditions: list[Any], tried: list[Any]) -> Any:
    """The manual says to recover jobs before removing their node. Only a destroyed host is removed."""
    refused = SURRENDERS + RECOVERIES if world.hosts == before.hosts else SURRENDERS
    of_jobs = [one for one in conditions if one["JobID"]]
    for condition in of_jobs + conditions:
        for command in (part.get("Command") for part in condition["Advice"]):
            if not command or command["Incomplete"] or command["Args"] in tried:
                continue
            line = " ".join(command["Args"])
            if line.startswith("cluster member remove") and command["Args"][-1] not in world.lost_hosts:
                continue
            if not line.startswith(refused):
                return command
    return None


def follow(world: World, command: Any) -> None:
    """Advice is judged by health, and not by its exit status."""
    words = list(command["Args"])
    if words[:3] == ["cluster", "member", "remove"]:
        words.insert(3, "-yes")  # The host is destroyed, and the owner has no terminal here.
    output = world.owner.run(*words, given=command["Input"] or "y", accept=(0, 1, 2))
    world.owner.note("# " + output.strip().rpartition("\n")[2])
    world.record_losses(output)
    if world.prediction:
        world.prediction.followed.append(command["Args"])


def answers(world: World, name: str) -> bool:
    try:
        world.ingress.get(name, "version")
    except Failure:
        return False
    return True


def require_outage(world: World, said: Prediction) -> None:
    """That the servers have stopped these instances also shows that they have a quorum."""
    waiting = said.instances("waits-for-data", "no-room") - said.instances("fails-over")
    if (stopped := said.placed.keys() - running_instances(world.owner).keys()) != waiting:
        raise Failure(f"prediction: {sorted(waiting)} were to stop, and {sorted(stopped)} have")

    advised = [command for one in problems(world) for command in commands_of(one)]
    for effect in said.of_kind("needs-failover", "needs-restore", "stays-listed"):
        if not any(command in advised for command in commands_of(effect)):
            raise Failure(f"prediction: health does not advise this: {effect['NextStep']}")

    silent = {address for one in said.of_kind("address-ends") for address in one["Addresses"]}
    for project in world.projects.values():
        name = project.names[0]
        if f"{project.name}.web[0]" not in waiting and answers(world, name) == (f"https://{name}" in silent):
            raise Failure(f"prediction: it was wrong about https://{name}, and named {sorted(silent)}")


def outage_is_as_predicted(world: World, _: Before) -> None:
    said = world.prediction
    if said is None:
        return

    quorum = [one["Kind"] for one in said.effects if one["Subject"] == "cluster"]
    if quorum != (["quorum-holds"] if said.host.startswith("s") else []):
        raise Failure(f"prediction: the loss of {said.host} leaves a quorum, but it says {quorum}")
    retry(partial(require_outage, world, said), SETTLE_SECONDS)


def fault_is_named(world: World, _: Before) -> None:
    """Health names the fault that a step has left in place. The owner then undoes it."""
    fault = world.fault
    if fault is None:
        return

    def require_name() -> None:
        found = problems(world)
        if all(one["Subject"] != fault.subject for one in found):
            raise Failure(f"green: health does not name {fault.subject}{describe(found)}")

    retry(require_name, NOTICE_SECONDS)
    world.fault = None
    fault.undo()


def settles(world: World, before: Before) -> None:
    """Green is true, and advice works: returns when health is clean and all projects serve."""
    deadline = time.monotonic() + SETTLE_SECONDS
    last_problem = time.monotonic()
    first_seen: dict[str, float] = {}
    tried: list[Any] = []
    while True:
        found = problems(world)
        now = time.monotonic()
        if found and now > deadline:
            raise Failure(f"advice: health is not clean after {SETTLE_SECONDS} s:{describe(found)}")

        if found:
            last_problem = now
            for one in found:
                if one["ID"] not in first_seen:
                    world.owner.note(f"# health: {one['Subject']} ({one['Kind']}): {one['Cause']}")
                    first_seen[one["ID"]] = now
            lasting = [one for one in found if now - first_seen[one["ID"]] > PATIENCE_SECONDS]
            if command := next_advice(world, before, lasting, tried):
                tried.append(command["Args"])
                follow(world, command)
        elif all_serve(world, last_problem + NOTICE_SECONDS):
            return
        time.sleep(1)


def all_serve(world: World, deadline: float) -> bool:
    """After the deadline, it fails instead of returning false."""
    try:
        world.find_ingress()
        for project in world.projects.values():
            require_service(world, project)
        require_served_routes(world)
    except Failure as failure:
        if time.monotonic() > deadline:
            raise Failure(f"{failure}\nHealth has been clean for {NOTICE_SECONDS} s.") from failure
        return False
    return True


def stored_rows(project: Project) -> set[str]:
    return set(retry(lambda: project.get("rows"), 20).split())


def recovery_is_as_predicted(world: World, _: Before) -> None:
    said, world.prediction = world.prediction, None
    if said is None:
        return

    if wrong := said.of_kind("lost-for-good", "no-room"):
        raise Failure(f"prediction: all jobs are back, in spite of this:{describe(wrong)}")
    placed = running_instances(world.owner)
    for effect in said.of_kind("needs-failover"):
        hosts = {placed[name] for name in effect["Instances"] if name in placed}
        if commands_of(effect)[0] in said.followed and hosts != {effect["ToNode"]}:
            raise Failure(f"prediction: {effect['Subject']} runs on {sorted(hosts)}, and not on {effect['ToNode']}")

    losses = {one["JobID"]: one.get("Loss", 0) / 1e9 for one in said.of_kind("needs-failover", "needs-restore")}
    for project in world.projects.values():
        seconds = losses.get(project.name, 0)
        if lost := project.ledger.rows_before(said.asked_at - seconds) - stored_rows(project):
            raise Failure(f"prediction: {project.name} was to lose {seconds:.1f} s, and lacks {len(lost)} older rows")


def no_unstated_loss(world: World, _: Before) -> None:
    for project in world.projects.values():
        asked_at = time.time()
        if lost := project.ledger.reconcile(stored_rows(project), asked_at):
            raise Failure(f"loss: {project.name} lacks {len(lost)} acknowledged rows, from {lost[0]} to {lost[-1]}")


def require_earlier_rows(world: World, project: Project, what: str, stated_time: str, folder: Path) -> None:
    wanted = project.ledger.rows_before(datetime.fromisoformat(stated_time).timestamp())
    if lost := wanted - rows_in_volumes(what, folder):
        raise Failure(f"green: {what} lacks {len(lost)} rows from before {stated_time}, such as {min(lost)}")
    world.owner.note(f"# {what} has all {len(wanted)} rows from before {stated_time}")


def require_copies(world: World, project: Project) -> None:
    route = f"/v1/job/{project.name}/standby?namespace={project.team}"
    for copy in world.owner.api(route)["Standbys"]:
        # A copy stays listed on a lost host until the next refresh, but no loss may be promised by it.
        if copy["NodeName"] in world.lost_hosts:
            if copy.get("Loss") is not None:
                raise Failure(f"green: the copy of {project.name} counts, though {copy['NodeName']} is lost")
        elif copy["NodeName"]:
            what = f"the copy of {project.name} on {copy['NodeName']}"
            with restored_copy(what, world.owner.root_of(copy["NodeName"]), copy["Moment"]["ID"]) as folder:
                require_earlier_rows(world, project, what, copy["CopiedAt"], folder)


def copies_restore(world: World, _: Before) -> None:
    """A copy is read again after each step, which may have harmed its host's disk."""
    for project in world.projects.values():
        retry(partial(require_copies, world, project), REFRESH_SECONDS, on=CopyIsGone)


def backups_restore(world: World, _: Before) -> None:
    for repository in world.owner.query("backup", "status")["Repositories"]:
        project = world.projects.get(repository["JobID"])
        path, backup = repository["Path"], repository.get("Latest")
        if not project or not backup or backup["ID"] in world.verified_backups:
            continue

        what = f"the backup of {repository['Instance']}"
        password = world.owner.read("backup", "password", "-secret", "secret", path)
        with restored_backup(what, f"{world.backup_target}/{path}", password, backup["ID"]) as folder:
            if repository["TaskGroup"] == project.database_service():
                require_earlier_rows(world, project, what, backup["Time"], folder)
        world.verified_backups.add(backup["ID"])


def teams_are_apart(world: World, before: Before) -> None:
    for name, tasks in before.tasks.items():
        project = world.projects[name]
        if world.owner.actors & {ADMINISTRATOR, project.team}:
            continue

        if failed := [error for sent_at, error in project.failed_writes if sent_at > before.time]:
            raise Failure(f"teams: {len(failed)} writes to {name} failed during another team's step: {failed[0]}")
        if changed := tasks ^ tasks_of(world, project):
            raise Failure(f"teams: another team's step changed the tasks of {name}: {sorted(changed)}")


CHECKS: list[Callable[[World, Before], None]] = [
    outage_is_as_predicted,
    fault_is_named,
    settles,
    recovery_is_as_predicted,
    no_unstated_loss,
    copies_restore,
    backups_restore,
    lambda world, _: checklist_matches_disks(world),
    teams_are_apart,
    lambda world, before: records_are_kept(world, before.hosts),
]
