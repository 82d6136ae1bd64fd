"""What can happen to a project or its host. Steps only act: checks.py judges all of them in the same way."""

import re
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from checks import problems
from device_behind_nat import device_behind_nat
from large_file import large_file
from office import open_office
from owner import Failure, retry
from prediction import Prediction
from project import Project, Storage
from world import Fault, World

# A node looks at its volumes every 30 s.
QUEUE_SECONDS = 35
FLOATING_ADDRESS = "10.96.0.100"
STATELESS_JOB = """job "crowd" {
  %s
  group "g" {
    count = 2
    update { max_parallel = 0 }
    migrate { min_healthy_time = "1s" }
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        image = "busybox:1"
        init  = true
        args  = ["sleep", "86400"]
      }
    }
  }
}"""
SENSORS = """name: sensors
x-steppe: {every_node: true}
services:
  app: {image: "busybox:1", init: true, command: sleep 86400, environment: [INTERVAL=60]}
"""


def deploy(world: World, project: Project) -> None:
    project.version += 1
    world.up(project)


def way_back(world: World, project: Project) -> Callable[[], None]:
    version = project.version
    job = world.owner.query("job", "history", project.name, team=project.team)[0]

    def go_back() -> None:
        project.version = version
        project.crashes = False
        world.owner.run("job", "revert", project.name, str(job["Version"]), team=project.team)

    return go_back


def revert(world: World, project: Project) -> None:
    go_back = way_back(world, project)
    deploy(world, project)
    go_back()


def break_release(world: World, project: Project) -> None:
    """The owner goes back. If the servers have done that first, health asks for a corrected release."""
    go_back = way_back(world, project)

    def undo() -> None:
        go_back()
        if any("was rolled back" in one["Cause"] for one in problems(world)):
            deploy(world, project)

    world.fault = Fault(f"job {project.name} in {project.team}", undo)
    project.crashes = True
    world.up(project, "-detach")


def scale(world: World, project: Project) -> None:
    project.replicas = 2 if project.replicas == 1 else 1
    world.up(project)


def restart(world: World, project: Project) -> None:
    world.owner.run("job", "restart", "-yes", "-on-error=fail", "-batch-size=100%", project.name, team=project.team)


def compose(world: World, project: Project, *words: str) -> None:
    world.owner.run("compose", "-f", str(project.save()), *words, team=project.team)


def run_once(world: World, project: Project) -> None:
    """A one-off container has the database's volumes for a moment."""
    compose(world, project, "run", "--rm", "-T", "--entrypoint", "sh", project.database_service(), "-c", ":")


def stop_and_start(world: World, project: Project) -> None:
    compose(world, project, "stop", project.database_service())
    compose(world, project, "pull")
    compose(world, project, "start")


def deploy_one(world: World, project: Project) -> None:
    project.version += 1
    compose(world, project, "up", "-d", "--no-deps", "web")
    compose(world, project, "restart", "web")


def change_secret(world: World, project: Project) -> None:
    """The team changes a secret in the cluster, and its .env keeps the first value. Only health advises a restart."""
    project.secret = f"secret-{len(world.played)}"
    world.up(project)
    world.owner.run("var", "patch", f"nomad/jobs/{project.name}/web/web", f"SECRET={project.secret}", team=project.team)
    world.up(project)


def add_name(world: World, project: Project) -> None:
    project.names.append(f"{project.name}-{len(project.names)}.internal")
    world.up(project)


def odd_name(world: World, project: Project) -> None:
    """One team asks for names that are words of Caddy's, and the other then for an ordinary one."""
    project.odd_names = ["import", "metrics"]
    world.up(project, "-detach")
    add_name(world, next(other for other in world.projects.values() if other.team != project.team))


def image_volume(world: World, project: Project) -> None:
    """The team adds a project whose database has only its image's VOLUME, and restarts it."""
    if "wiki" not in world.projects:
        world.add_project("wiki", project.team, Storage.POSTGRES_IN_IMAGE_VOLUME)

    wiki = world.projects["wiki"]
    retry(lambda: wiki.get("add=row-wiki-999999"))
    wiki.ledger.acknowledge("row-wiki-999999", time.time())
    restart(world, wiki)


def empty_queue(world: World, _: Project) -> None:
    """One service leaves a file in the shared volume, and the other later removes it."""
    project = world.projects["notes"]
    world.fill_queue()
    world.owner.note(f"sleep {QUEUE_SECONDS}")
    time.sleep(QUEUE_SECONDS)

    worker = world.allocation(project, "worker")["ID"]
    script = "rm /queue/letter && sync /queue"
    world.owner.run("alloc", "exec", "-i=false", worker, "sh", "-c", script, team=project.team)


def copy(world: World, project: Project) -> None:
    world.owner.run("job", "home", "copy", project.name, team=project.team)


def back_up(world: World, project: Project) -> None:
    world.owner.run("backup", "run", project.name, team=project.team)


def verify(world: World, project: Project) -> None:
    back_up(world, project)
    world.owner.run("backup", "verify", project.name, team=project.team)


def restore(world: World, project: Project) -> None:
    back_up(world, project)
    world.record_losses(world.owner.run("backup", "restore", "-overwrite", project.name, team=project.team))


def drain(world: World, project: Project) -> None:
    node = world.allocation(project, "web")["NodeID"]
    world.owner.run("node", "drain", "-enable", "-yes", "-move-data", node)
    world.owner.run("node", "eligibility", "-enable", node)


def rebalance(world: World, project: Project) -> None:
    """A service without data is crowded on the project's host. Only that service may move."""
    host = world.allocation(project, "web")["NodeName"]
    pinned = 'constraint {\nattribute = "${node.unique.name}"\nvalue = "' + host + '"\n}'
    for rule in (pinned, ""):
        world.owner.run("job", "run", "-", given=STATELESS_JOB % rule)

    world.owner.run("cluster", "rebalance")
    world.owner.run("job", "stop", "-purge", "crowd")
    # No team has acted, so the check `teams` now holds for all projects.
    world.owner.actors.clear()


def float_ingress(world: World, _: Project) -> None:
    """From now on, the ingress follows drains and faults by itself."""
    world.owner.run("ingress", "enable", "-floating-address", FLOATING_ADDRESS)
    retry(lambda: world.owner.run("job", "home", "copy", "-namespace", "steppe", "ingress"))


def cut_ingress(world: World, project: Project) -> None:
    """The ingress's host loses its power."""
    float_ingress(world, project)
    host = world.turn_away_from(world.owner.query("ingress", "status")["NodeName"])
    world.owner.site("power_off", host)
    world.fault = Fault(f"node {host}", lambda: world.owner.site("power_on", host))


def reboot(world: World, project: Project) -> None:
    host = world.home_of(project)
    world.owner.site("shut_down", host)
    world.owner.site("power_on", host)


def device_value(world: World, project: Project) -> None:
    """A project runs on every host. The project's host gets a value of its own, and keeps it through a power cut."""
    owner = world.owner
    file = Path(tempfile.mkdtemp(prefix="sensors-", dir="."), "compose.yaml")
    file.write_text(SENSORS)
    owner.run("compose", "-f", str(file), "up", "-d")

    host = world.home_of(project)
    owner.run("var", "put", "-force", f"nomad/nodes/{host}/sensors", "INTERVAL=5")

    def see_values() -> None:
        for one in world.hosts:
            test = f'[ "$STEPPE_NODE_NAME $INTERVAL" = "{one} {5 if one == host else 60}" ]'
            owner.run("compose", "-f", str(file), "exec", "-T", "-node", one, "app", "sh", "-c", test)

    retry(see_values)
    owner.site("power_off", host)
    owner.site("power_on", host)
    retry(see_values)
    owner.run("compose", "-f", str(file), "down")


def cut_power(world: World, project: Project) -> None:
    host = world.home_of(project)
    world.owner.site("power_off", host)
    world.fault = Fault(f"node {host}", lambda: world.owner.site("power_on", host))


def partition(world: World, project: Project) -> None:
    host = world.home_of(project)
    world.owner.site("cut_link", host)
    world.fault = Fault(f"node {host}", lambda: world.owner.site("restore_link", host))


def stall_disk(world: World, project: Project) -> None:
    world.owner.site("on", world.home_of(project), "sh", "-c", "fsfreeze -f /var/lib; sleep 8; fsfreeze -u /var/lib")


def stutter(world: World, project: Project) -> None:
    """The agent pauses again and again, as on a starved machine, and the team then deploys."""
    pauses = "for _ in 1 2 3 4 5 6; do kill -STOP $agent; sleep 2.5; kill -CONT $agent; sleep 1; done"
    world.owner.site("on", world.home_of(project), "sh", "-c", f"agent=$(pgrep -of 'steppe [a]gent'); {pauses}")
    deploy(world, project)


def slow_disk(world: World, project: Project) -> None:
    """The host reboots onto a slow disk, on which the project recovers, is deployed and is copied."""
    host = world.home_of(project)
    world.owner.site("shut_down", host)
    world.owner.site("slow_down_disk", host)
    world.owner.site("power_on", host)
    world.owner.site("await", "answers", host)

    deploy(world, project)
    copy(world, project)
    world.owner.site("speed_up_disk", host)


def fill_disk(world: World, project: Project) -> None:
    """The agent restarts on the full disk. When there is room again, the team scales its project."""
    host = world.home_of(project)
    world.owner.site("on", host, "sh", "-c", "fallocate -l $(df --output=avail -B1 /srv | tail -n 1) /srv/ballast")
    world.owner.site("stop_agent_on", host)
    world.owner.site("start_agent_on", host)

    def make_room() -> None:
        world.owner.site("on", host, "rm", "/srv/ballast")
        project.replicas += 1
        world.up(project, "-detach")

    world.fault = Fault(f"node {host}", make_room)


def destroy(world: World, project: Project) -> None:
    """A blank host replaces the project's. Only health's advice brings the data back."""
    for one in world.projects.values():
        copy(world, one)
    world.owner.run("job", "home", "copy", "-namespace", "steppe", "ingress")

    host = world.home_of(project)
    world.prediction = Prediction.ask(world.owner, host)
    world.owner.site("power_off", host)
    world.owner.site("rm", f"{host}/disk")
    world.fault = Fault(f"node {host}", lambda: world.owner.site("join_hosts", world.replace_host(host)))


def export(world: World) -> str:
    """The projects have local files, so only -public puts their jobs into the folder."""
    folder = tempfile.mkdtemp(prefix="folder-", dir=".")
    world.owner.run("cluster", "export", "-public", "*/*", folder)
    return folder


def declare(world: World, project: Project) -> None:
    """The plan of a fresh export must be empty, and applying it must find the cluster healthy."""
    folder = export(world)
    world.owner.run("cluster", "plan", folder)
    world.owner.run("cluster", "apply", "-adopt", "-prune", folder)

    def see_it_up() -> None:
        shown = world.owner.read("status", project.name, team=project.team)
        if not re.search(r"^State += up", shown, re.MULTILINE):
            raise Failure(f"green: after a healthy apply, the status is:\n{shown}")

    retry(see_it_up)


def lose_all_hosts(world: World) -> list[str]:
    """Makes a last backup first. Returns the names for blank hosts, of which the first is a server and is running."""
    owner = world.owner
    owner.run("backup", "run")
    owner.site("power_off", *world.hosts)
    owner.site("rm", *(f"{host}/disk" for host in world.hosts))

    names = [world.replace_host(host) for host in sorted(world.hosts, reverse=True)]
    owner.site("add_host", names[0])
    return names


def rebuild(world: World, _: Project) -> None:
    """The folder is applied before the data is back, which must start no database empty."""
    owner = world.owner
    folder = export(world)
    first, *others = lose_all_hosts(world)
    owner.site("must", "rebuild_on", first, "-secret", "secret", "-old-cluster-is-gone", world.backup_target)
    owner.site("use_context_of", first)
    owner.site("join_hosts", *others)
    owner.run("cluster", "apply", "-timeout", "10s", folder, accept=(1,))
    owner.run("cluster", "plan", folder)
    world.record_losses(owner.run("backup", "restore", "-all"))
    owner.run("backup", "resume")


def rebuild_by_hand(world: World, _: Project) -> None:
    """Restores as the guide does for a machine, with `cluster restore` in place of the set-up page.

    Unlike the guide, it leaves the lost nodes until after `backup resume`: the checks remove them, as health advises.
    """
    owner = world.owner
    first, *others = lose_all_hosts(world)
    fetched = tempfile.mkdtemp(prefix="fetched-", dir=".")
    owner.site("fetch_state", world.backup_target, fetched)
    owner.site("restore_state_on", first, fetched)
    owner.site("use_context_of", first)
    owner.site("join_hosts", *others)

    owner.run("content", "restore", fetched)
    world.record_losses(owner.run("backup", "restore", "-all"))
    owner.run("backup", "resume")


def upgrade(world: World, _: Project) -> None:
    """A story that has this step begins on the previous release."""
    world.await_voters()
    world.owner.site("use_tested_release")
    world.runs_previous_release = False
    for host in sorted(world.hosts, reverse=True):
        world.owner.site("stop_agent_on", host)
        world.owner.site("start_agent_on", host)
        world.owner.site("await", "answers", host)
    world.await_voters()


STEPS: dict[str, Callable[[World, Project], None]] = {
    "deploy": deploy,
    "revert": revert,
    "break": break_release,
    "scale": scale,
    "restart": restart,
    "run-once": run_once,
    "stop-and-start": stop_and_start,
    "deploy-one": deploy_one,
    "change-secret": change_secret,
    "add-name": add_name,
    "odd-name": odd_name,
    "image-volume": image_volume,
    "empty-queue": empty_queue,
    "office": lambda world, _: open_office(world),
    "copy": copy,
    "back-up": back_up,
    "verify": verify,
    "restore": restore,
    "drain": drain,
    "rebalance": rebalance,
    "float": float_ingress,
    "cut-ingress": cut_ingress,
    "reboot": reboot,
    "device-value": device_value,
    "nat-device": device_behind_nat,
    "large-file": large_file,
    "cut-power": cut_power,
    "partition": partition,
    "stall-disk": stall_disk,
    "stutter": stutter,
    "slow-disk": slow_disk,
    "fill-disk": fill_disk,
    "destroy": destroy,
    "declare": declare,
    "rebuild": rebuild,
    "rebuild-by-hand": rebuild_by_hand,
    "upgrade": upgrade,
}
