"""A team's Compose project: its files, and a visitor who keeps writing rows through the ingress."""

import base64
import http.client
import itertools
import json
import shutil
import socket
import ssl
import time
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Any

from ledger import Ledger
from owner import Failure

REQUEST_SECONDS = 15
WRITE_PAUSE_SECONDS = 0.5


class Storage(Enum):
    POSTGRES = auto()  # on a named volume
    POSTGRES_IN_IMAGE_VOLUME = auto()  # the file names no volume
    SQLITE = auto()  # and a queue, in a volume that two services share


@dataclass
class Ingress:
    address: str = ""
    trust: ssl.SSLContext = field(default_factory=lambda: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))

    def request(self, name: str, path: str, login: str = "") -> tuple[http.client.HTTPResponse, str]:
        connection = http.client.HTTPConnection(name)
        headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()} if login else {}
        try:
            connection.sock = socket.create_connection((self.address, 443), REQUEST_SECONDS)
            connection.sock = self.trust.wrap_socket(connection.sock, server_hostname=name)
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response, response.read().decode().strip()
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"green: https://{name} does not answer: {error}") from error
        finally:
            connection.close()

    def require_page(self, name: str, login: str, path: str = "/") -> None:
        """Fails if Caddy itself answers, in place of the program."""
        response, body = self.request(name, path, login)
        if response.status in (401, 502, 503, 504) or body.startswith(("No service has", "This route", "This name")):
            raise Failure(f"green: https://{name}{path} answers {response.status}: {body}")

    def get(self, name: str, query: str) -> str:
        response, body = self.request(name, f"/cgi-bin/app?{query}")

        # Caddy answers 200 without content for a name that it has no route for.
        if response.status != 200 or response.getheader("Content-Type") != "text/plain":
            raise Failure(f"green: https://{name} answers {response.status} to {query}: {body}")
        return body


@dataclass
class Project:
    name: str
    team: str
    storage: Storage
    ingress: Ingress
    names: list[str]  # each must answer
    odd_names: list[str] = field(default_factory=list)  # the ingress may refuse these
    version: int = 1
    replicas: int = 1
    crashes: bool = False
    secret: str = ""  # that the web server must hold; empty: it takes none
    ledger: Ledger = field(default_factory=Ledger)
    failed_writes: list[tuple[float, str]] = field(default_factory=list)  # when it was sent, and the error

    def database_service(self) -> str:
        return "web" if self.storage is Storage.SQLITE else "db"

    def get(self, query: str) -> str:
        return self.ingress.get(self.names[0], query)

    def write_forever(self) -> None:
        for number in itertools.count():
            row = f"row-{self.name}-{number:06}"
            sent_at = time.time()
            try:
                self.get(f"add={row}")
                self.ledger.acknowledge(row, time.time())
            except Failure as failure:
                self.failed_writes.append((sent_at, str(failure)))
            time.sleep(WRITE_PAUSE_SECONDS)

    def save(self) -> Path:
        """Writes the project's folder, and returns its Compose file."""
        folder = Path(self.name)
        folder.mkdir(exist_ok=True)
        shutil.copy("/bin/busybox", folder)
        shutil.copy(Path(__file__).with_name("app.cgi"), folder)
        (folder / "version").write_text(f"{self.name} {self.version}\n")
        if self.secret:
            (folder / ".env").write_text("SECRET=first\n")
        (folder / "Dockerfile").write_text(
            f"FROM {'sqlite:3' if self.storage is Storage.SQLITE else 'guestbook:1'}\n"
            "COPY busybox /usr/bin/busybox\nCOPY app.cgi /www/cgi-bin/app\nCOPY version /version\n"
        )

        file = folder / "compose.yaml"
        file.write_text(json.dumps(self._document(), indent=2))
        return file

    def services(self) -> dict[str, Any]:
        web: dict[str, Any] = {
            "build": ".",
            "init": True,
            "command": "false" if self.crashes else "busybox httpd -f -p 8000 -h /www",
            "labels": {"steppe.https": ",".join(f"{name}:8000" for name in self.names + self.odd_names)},
            "deploy": {"replicas": self.replicas},
        }
        if self.secret:
            web["environment"] = {"SECRET": "${SECRET}"}
        if self.storage is Storage.SQLITE:
            web["volumes"] = ["data:/data", "queue:/queue"]
            worker = {"image": "busybox:1", "init": True, "command": "sleep 86400", "volumes": ["queue:/queue"]}
            return {"web": web, "worker": worker}

        web.setdefault("environment", {}).update(PGHOST="db", PGUSER="postgres", PGPASSWORD="sesame")
        database = {"image": "postgres:17", "environment": {"POSTGRES_PASSWORD": "sesame"}}
        # The first copy and backup wait for this check. PostgreSQL listens on TCP only once it has made its database.
        probe = "PGPASSWORD=sesame psql -h 127.0.0.1 -U postgres -c 'select 1'"
        database["healthcheck"] = {"test": probe, "interval": "2s", "start_period": "4m"}
        if self.storage is Storage.POSTGRES:
            database["volumes"] = ["data:/var/lib/postgresql/data"]
        return {"web": web, "db": database}

    def _document(self) -> dict[str, Any]:
        services = self.services()
        mounts = [mount for service in services.values() for mount in service.get("volumes", [])]
        return {
            "services": services,
            "volumes": {mount.partition(":")[0]: {} for mount in mounts},
            "x-steppe": {"standby_pause": "10s"},  # On a loaded host, a pause may take longer than the default allows.
        }
