"""The cluster as its owner knows it: hosts, projects, and the fault that a step has left in place."""

import json
import re
import ssl
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from owner import Failure, Owner, retry
from prediction import Prediction
from project import Ingress, Project, Storage

POLICY = (
    'namespace "%s" { policy = "write" variables { path "*" { capabilities = ["read", "write", "destroy"] } } } '
    'node { policy = "read" }'
)
# A failover and a restore name the instance, and the time to which its data goes back.
ANNOUNCED_LOSS = re.compile(r"(?:The copy of|Restoring) (\w+)\b.*?(\d{4}-\d\d-\d\dT[\d:]{8}Z)")


@dataclass
class Fault:
    subject: str  # as health names it: "node s2", "job shop in red"
    undo: Callable[[], object]


class World:
    def __init__(self, owner: Owner) -> None:
        self.owner = owner
        self.hosts = ["s1", "s2", "s3", "c1"]
        self.lost_hosts: list[str] = []
        self.ingress = Ingress()
        self.projects: dict[str, Project] = {}
        self.logins: dict[str, str] = {}  # "USER:PASSWORD", by the route's name
        self.played: list[str] = []  # the names of the steps, with the current one
        self.runs_previous_release = False
        self.records: set[tuple[str, str, str]] = set()  # the time, actor and action of each that has been listed
        self.fault: Fault | None = None
        self.prediction: Prediction | None = None
        self.backup_target = str(Path("backups").resolve())
        self.verified_backups: set[str] = set()
        self.manifests: dict[str, list[str]] = {}  # the names of the volumes, by the backup's id

    def found(self) -> None:
        owner = self.owner
        owner.site("form_cluster", *self.hosts)
        for team in ("red", "blue"):
            owner.run("namespace", "apply", team)
            owner.run("acl", "policy", "apply", team, "-", given=POLICY % team)
            token = owner.run("acl", "token", "create", "-name", team, "-policy", team, "-json")
            owner.tokens[team] = json.loads(token)["SecretID"]

        owner.run("namespace", "apply", "steppe")
        owner.site("push_caddy")
        owner.run("ingress", "enable", "-node", "s1", "-image", "steppe.internal/caddy:1")
        self.find_ingress()

        # Bin packing would put both projects on one host.
        self.add_project("shop", "red", Storage.POSTGRES)
        node = self.allocation(self.projects["shop"], "web")["NodeID"]
        owner.run("node", "eligibility", "-disable", node)
        self.add_project("notes", "blue", Storage.SQLITE)
        owner.run("node", "eligibility", "-enable", node)
        self.trust_ingress()

        Path(self.backup_target).mkdir()
        owner.site("set_up_backups", self.backup_target)

    def add_project(self, name: str, team: str, storage: Storage) -> None:
        project = Project(name, team, storage, self.ingress, [f"{name}.internal"])
        self.up(project)
        self.projects[name] = project
        threading.Thread(target=project.write_forever, daemon=True).start()

    def up(self, project: Project, *flags: str) -> None:
        state = "crashing " if project.crashes else ""
        names = " ".join(project.names + project.odd_names)
        self.owner.note(f"# {project.name}: {project.replicas} of {state}version {project.version} at {names}")
        self.owner.run("compose", "up", "-f", str(project.save()), *flags, team=project.team)

    def fill_queue(self) -> None:
        notes = self.projects["notes"]
        self.owner.note(f"curl 'https://{notes.names[0]}/cgi-bin/app?enqueue'")
        retry(lambda: notes.get("enqueue"))

    def await_voters(self) -> None:
        """A new server votes only after a while. Until then, the loss of another may cost the quorum."""
        self.owner.site("await", "voters_are", *sorted(host for host in self.hosts if host.startswith("s")))

    def trust_ingress(self) -> None:
        command = ("cat", "/data/caddy/pki/authorities/local/root.crt")
        certificate = self.owner.read("alloc", "exec", "-i=false", "-namespace", "steppe", "-job", "ingress", *command)
        self.ingress.trust = ssl.create_default_context(cadata=certificate)

    def find_ingress(self) -> None:
        """Stands for the owner's DNS records."""
        self.ingress.address = self.owner.query("ingress", "status")["Address"] or self.ingress.address

    def allocations(self, project: Project) -> list[Any]:
        listed = self.owner.query("job", "allocs", project.name, team=project.team)
        return [one for one in listed if one["ClientStatus"] == "running" and one["DesiredStatus"] == "run"]

    def allocation(self, project: Project, service: str) -> Any:
        def find() -> Any:
            for one in self.allocations(project):
                if one["TaskGroup"] == service:
                    return one
            raise Failure(f"green: the service {service} of {project.name} does not run")

        return retry(find, 20)

    def home_of(self, project: Project) -> str:
        return self.turn_away_from(self.allocation(project, "web")["NodeName"])

    def turn_away_from(self, home: str) -> str:
        """Returns that host, and turns to another server, since the host is about to suffer."""
        self.await_voters()
        self.owner.site("talk_to", next(host for host in self.hosts if host != home and host.startswith("s")))
        return home

    def replace_host(self, host: str) -> str:
        """Returns the name for a blank host of the same role."""
        number = 1 + sum(other[0] == host[0] for other in self.hosts + self.lost_hosts)
        self.hosts.remove(host)
        self.lost_hosts.append(host)
        self.hosts.append(f"{host[0]}{number}")
        return self.hosts[-1]

    def record_losses(self, output: str) -> None:
        """Takes the output of a command that has just ended. Rows from now on are not excused."""
        for job, since in ANNOUNCED_LOSS.findall(output):
            if job in self.projects:
                self.owner.note(f"# {job} goes back to {since}")
                self.projects[job].ledger.announce_loss(datetime.fromisoformat(since).timestamp(), time.time())
