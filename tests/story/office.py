"""Jobs whose volumes are not those of one service, and the check that compares the checklist with the hosts' disks."""

import json
import os
import subprocess
from pathlib import Path

from owner import Failure, retry
from world import World

JOB = """job "%(name)s" {
  type = "%(type)s"
  %(lines)s
  meta { steppe_standby_pause = "10s" }
  group "g" {
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        image = "busybox:1"
        init  = true
        args  = ["sh", "-c", "date >>/data/%(name)s; sync; %(rest)s"]
        mount {
          source = "%(volume)s"
          target = "/data"
        }
      }
    }
  }
}"""
NIGHTLY = {"type": "batch", "lines": 'periodic { crons = ["0 3 * * *"] }', "rest": "true", "volume": "archive"}
SHARING = {"type": "service", "lines": 'update { min_healthy_time = "1s" }', "rest": "sleep 86400", "volume": "letters"}
NOTICE_SECONDS = 75  # A node looks for volumes every 30 s.


def open_office(world: World) -> None:
    """Runs a nightly job once, and two jobs that share a volume."""
    owner = world.owner
    owner.run("job", "run", "-", given=JOB % (NIGHTLY | {"name": "collect"}))
    owner.run("job", "periodic", "force", "collect")
    for name in ("scan", "index"):
        owner.run("job", "run", "-", given=JOB % (SHARING | {"name": name}))

    def copy_all() -> None:
        for name in ("archive", "letters"):
            owner.run("job", "home", "copy", name)

    retry(copy_all)
    owner.run("backup", "run")


def volumes_on_disks(world: World) -> set[tuple[str, str]]:
    """Returns the namespace and name of each named volume that has files. The servers have a project's binds."""
    found = set()
    for host in world.hosts:
        for folder in world.owner.root_of(host).glob("var/lib/steppe/*/volumes/*/*"):
            if not folder.name.startswith(".") and not folder.name.endswith(".files") and has_files(folder):
                found.add((folder.parent.name, folder.name))
    return found


def has_files(folder: Path) -> bool:
    return any(files for _, _, files in os.walk(folder))


def volumes_in_backups(world: World) -> set[tuple[str, str]]:
    """Reads the latest manifests with restic alone."""
    found = set()
    for repository in world.owner.query("backup", "status")["Repositories"]:
        path, backup = repository["Path"], repository.get("Latest")
        if not repository["JobID"] or not backup or backup["Dump"]:
            continue

        if backup["ID"] not in world.manifests:
            password = world.owner.read("backup", "password", "-secret", "secret", path)
            restic = ["restic", "--no-cache", "--no-lock", "-r", f"{world.backup_target}/{path}"]
            command = [*restic, "dump", backup["ID"], "manifest.json"]
            done = subprocess.run(command, input=password, capture_output=True, text=True)
            if done.returncode != 0:
                raise Failure(f"green: the latest backup in {path} has no manifest: {done.stderr}")
            world.manifests[backup["ID"]] = [one["Data"]["Name"] for one in json.loads(done.stdout)["Volumes"]]
        found |= {(repository["Namespace"], name) for name in world.manifests[backup["ID"]]}
    return found


def require_true_checklist(world: World) -> None:
    items = world.owner.api("/v1/operator/checklist")["Items"]
    if next(one["State"] for one in items if one["Name"] == "backups") != "done":
        return
    if unsaved := volumes_on_disks(world) - volumes_in_backups(world):
        raise Failure(f"green: the checklist says that all data has backups, and none has {sorted(unsaved)}")


def checklist_matches_disks(world: World) -> None:
    retry(lambda: require_true_checklist(world), NOTICE_SECONDS)
