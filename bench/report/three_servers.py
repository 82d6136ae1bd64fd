"""Three servers of Steppe or Nomad on loopback addresses, for the parts `million` and `placements`."""

import base64
import http.client
import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from enum import Enum
from pathlib import Path
from typing import Any

BIN = Path(os.environ.get("STEPPE_BIN", "/src/build/release/bin"))
ALLOCS_A_JOB = 1000

AGENT = """
name                 = "agent-{number}"
data_dir             = "{folder}/{number}"
bind_addr            = "{address}"
disable_update_check = true
advertise {{
  http = "{address}"
  rpc  = "{address}"
  serf = "{address}"
}}
limits {{
  rpc_max_conns_per_client = 0
}}
"""
SERVER = """
server {{
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "{key}"
  heartbeat_grace  = "{grace}"
  server_join {{
    retry_join     = {servers}
    retry_interval = "1s"
  }}
}}
"""
SECURE = """
acl {{ enabled = true }}
tls {{
  rpc       = true
  ca_file   = "{folder}/nomad-agent-ca.pem"
  cert_file = "{folder}/global-server-nomad.pem"
  key_file  = "{folder}/global-server-nomad-key.pem"
}}
"""


class Tasks(Enum):
    PLAIN = "plain tasks"
    APPS = "a variable and a service"
    HANDED_IDENTITY = "also an RS256 identity"


def goal(name: str, ours: str, asked: str = "", met: bool = True, peer: str = "") -> None:
    """A line for `judged` of goal.sh."""
    print(f"goal|{name}|{ours}|{peer}|{asked}|{json.dumps(met)}", flush=True)


def require(holds: bool, what: str) -> None:
    if not holds:
        raise SystemExit(f"FAILED  {what}")


def until(what: str, holds: Callable[[], object], seconds: float = 120) -> None:
    end = time.monotonic() + seconds
    while not holds():
        require(time.monotonic() < end, what)
        time.sleep(0.05)


def group(name: str, count: int, tasks: Tasks = Tasks.PLAIN) -> dict[str, Any]:
    task: dict[str, Any] = {
        "Name": "t",
        "Driver": "raw_exec",
        "Config": {"command": "/bin/true"},
        "Resources": {"CPU": 10, "MemoryMB": 16},
        "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
    }
    if tasks is not Tasks.PLAIN:
        text = '{{ with nomadVar "nomad/jobs" }}{{ .password }}{{ end }}'
        task["Templates"] = [{"EmbeddedTmpl": text, "DestPath": "secrets/password"}]
        task["Services"] = [{"Name": "${JOB}"}]
    if tasks is Tasks.HANDED_IDENTITY:
        task["Identity"] = {"Env": True}

    return {
        "Name": name,
        "Count": count,
        "Update": {"MaxParallel": 0},
        "EphemeralDisk": {"SizeMB": 10},
        "Tasks": [task],
    }


class Cluster:
    """Its data is on the disk of the checkout. Agent N listens on NETWORK.N; 1 to 3 are the servers."""

    def __init__(
        self, network: str, program: Path = BIN / "steppe", settings: str = "", tasks: Tasks = Tasks.PLAIN
    ) -> None:
        self.tasks = tasks
        self.network = network
        self.program = program
        self.settings = settings
        self.folder = Path(tempfile.mkdtemp(prefix="servers-", dir="/src/build"))
        self.addresses = [f"{network}.{number}" for number in (1, 2, 3)]
        self.servers: dict[str, subprocess.Popen[bytes]] = {}
        self.others: list[subprocess.Popen[bytes]] = []
        self.asked = self.addresses[0]
        self.token = ""

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for process in [*self.servers.values(), *self.others]:
            process.kill()
            process.wait()
        if failure:
            for log in sorted(self.folder.glob("[1-4].log")):
                lines = [line for line in log.read_text().splitlines() if "introduc" not in line]
                print(f"--- {log.name}", *lines[-15:], sep="\n")
        shutil.rmtree(self.folder)

    def start_agent(self, number: int, role: str) -> subprocess.Popen[bytes]:
        config = self.folder / f"{number}.hcl"
        common = (AGENT + self.settings).format(number=number, folder=self.folder, address=f"{self.network}.{number}")
        config.write_text(common + role)
        with config.with_suffix(".log").open("ab") as log:
            return subprocess.Popen([self.program, "agent", "-config", config], stdout=log, stderr=log)

    def start_servers(self, grace: str = "10s") -> None:
        key = base64.b64encode(os.urandom(32)).decode()
        role = SERVER.format(key=key, grace=grace, servers=json.dumps(self.addresses))
        for number, address in enumerate(self.addresses, 1):
            self.servers[address] = self.start_agent(number, role)
        until("a leader", self.leader)
        self.asked = self.leader()

    def start_secure_servers(self) -> None:
        for words in ("ca create", "cert create -server", "cert create -client"):
            subprocess.check_output([self.program, "tls", *words.split()], cwd=self.folder)
        self.settings += SECURE
        self.start_servers()
        self.token = self.api("/v1/acl/bootstrap", {})["SecretID"]

    def api(self, path: str, body: object = None) -> Any:
        """Tries again while the servers start or elect."""
        end = time.monotonic() + 60
        while True:
            connection = http.client.HTTPConnection(self.asked, 4646, timeout=60)
            try:
                method, content = ("GET", None) if body is None else ("PUT", json.dumps(body))
                connection.request(method, path, content, {"X-Nomad-Token": self.token})
                response = connection.getresponse()
                answer = response.read().decode()
                if response.status == http.client.OK:
                    return json.loads(answer)
            except OSError as error:
                answer = str(error)
            finally:
                connection.close()
            require(time.monotonic() < end, f"{path}: {answer}")
            time.sleep(0.1)

    def leader(self) -> str:
        return str(self.api("/v1/status/leader")).partition(":")[0]

    def submit(self, number: int) -> None:
        name = f"job-{number}"
        groups = [group("g", ALLOCS_A_JOB, self.tasks)]
        self.api("/v1/jobs", {"Job": {"ID": name, "Type": "service", "TaskGroups": groups}})

    def allocs(self, *statuses: str) -> int:
        summaries = [one for job in self.api("/v1/jobs") for one in job["JobSummary"]["Summary"].values()]
        return sum(int(one[status]) for one in summaries for status in statuses)

    def ready_nodes(self) -> int:
        return sum(node["Status"] == "ready" for node in self.api("/v1/nodes"))

    def cpu_seconds(self) -> float:
        stats = [Path(f"/proc/{one.pid}/stat").read_text().rpartition(")")[2].split() for one in self.servers.values()]
        return sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")

    def memory_kib(self, field: str) -> list[int]:
        texts = [Path(f"/proc/{one.pid}/status").read_text() for one in self.servers.values()]
        return [int(text.partition(f"{field}:")[2].split()[0]) for text in texts]

    def logged(self, words: str) -> int:
        return sum(log.read_text().count(words) for log in self.folder.glob("[123].log"))

    def require_calm(self, clients: int, leaders: int = 1) -> None:
        require(all(one.poll() is None for one in self.servers.values()), "no server has ended")
        require(self.logged("cluster leadership acquired") == leaders, "there was no other election")
        require(self.ready_nodes() == clients and not self.logged("missed its heartbeat"), "no node went down")
