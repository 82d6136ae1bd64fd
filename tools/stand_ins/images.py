#!/usr/bin/env python3
"""Builds stand-ins for public container images from Debian's packages, and prints the registry storage that has them.

    images.py NAME...    busybox, nginx, redis, postgres, sqlite, haproxy, game, wireguard, guestbook;
                         traefik and prometheus, from the programs that $TRAEFIK and $PROMETHEUS name

They behave as the public ones do where a runtime can tell: who they start as, where they log, their volumes and their
stop signals.
"""

import functools
import io
import os
import re
import subprocess
import sys
import tarfile
from collections.abc import Callable
from pathlib import Path

from debian import CACHE, download, locked
from storage import Layer, Storage, add, digest_of

BASE = ["base-files", "coreutils", "dash", "grep", "libc-bin", "sed", "util-linux"]
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PASSWD = b"""root:x:0:0:root:/root:/bin/sh
nginx:x:101:101::/nonexistent:/bin/false
redis:x:998:998::/data:/bin/sh
postgres:x:999:999::/var/lib/postgresql:/bin/sh
app:x:1000:1000::/home/app:/bin/sh
nobody:x:65534:65534:nobody:/nonexistent:/bin/false
"""
GROUP = b"root:x:0:\naudio:x:29:app\nvideo:x:44:\nnginx:x:101:\nredis:x:998:\npostgres:x:999:\napp:x:1000:\n"
NGINX = b"""user nginx;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log notice;
events {}
http {
  access_log /var/log/nginx/access.log;
  server { listen %d; root /usr/share/nginx/html; }
}
"""
REDIS = b"""#!/bin/sh
set -e
if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ]; then
  chown redis .
  exec setpriv --reuid=redis --regid=redis --clear-groups "$@"
fi
exec "$@"
"""
POSTGRES = b"""#!/bin/sh
set -e
[ "$1" = postgres ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
  chown postgres "$PGDATA"; chmod 700 "$PGDATA"
  exec setpriv --reuid=postgres --regid=postgres --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --auth=trust --no-locale --no-sync
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  [ -z "$POSTGRES_PASSWORD" ] || echo "alter user postgres password '$POSTGRES_PASSWORD'" | postgres --single
  sync -f "$PGDATA"
fi
exec "$@"
"""
HAPROXY = b"""#!/bin/sh
[ "$1" != haproxy ] || { shift; set -- haproxy -W -db "$@"; }
exec "$@"
"""

# PostgreSQL's JIT compiler and Perl would be two thirds of its image, which emulated machines take long to unpack.
LEFT_OUT = re.compile(r"usr/share/(doc|man|locale|i18n|perl)/|usr/lib/.*/(libLLVM|libz3|llvmjit|bitcode|libperl|perl/)")

# A change of these scripts starts a new storage.
RECIPE = digest_of(Path(__file__).read_bytes() + Path(__file__).with_name("storage.py").read_bytes())[7:19]
ROOT = CACHE / f"registry-{RECIPE}"
STORAGE = Storage(ROOT)


def make_layer(fill: Callable[[tarfile.TarFile], None], debs: list[Path] | None = None) -> Layer:
    own = io.BytesIO()
    with tarfile.open(fileobj=own, mode="w") as tar:
        fill(tar)
    parts = [own.getvalue(), *(subprocess.check_output(["dpkg-deb", "--fsys-tarfile", deb]) for deb in debs or [])]
    # Docker refuses a layer that has a path twice.
    entries: dict[str, tuple[tarfile.TarInfo, bytes | None]] = {}
    for data in reversed(parts):
        with tarfile.open(fileobj=io.BytesIO(data)) as part:
            for entry in part:
                content = part.extractfile(entry) if entry.isreg() else None
                entries[os.path.normpath(entry.name)] = (entry, content.read() if content else None)
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, (entry, body) in entries.items():
            if not LEFT_OUT.match(name):
                tar.addfile(entry, None if body is None else io.BytesIO(body))
    return STORAGE.layer(buffer.getvalue())


def accounts(tar: tarfile.TarFile) -> None:
    add(tar, "etc/")
    add(tar, "etc/passwd", PASSWD)
    add(tar, "etc/group", GROUP)
    add(tar, "tmp/", mode=0o1777)


@functools.cache
def base() -> Layer:
    return make_layer(accounts, download(BASE))


def on_base(package: str, fill: Callable[[tarfile.TarFile], None]) -> list[Layer]:
    return [base(), make_layer(fill, sorted(set(download([*BASE, package])) - set(download(BASE))))]


def busybox() -> None:
    def fill(tar: tarfile.TarFile) -> None:
        accounts(tar)
        add(tar, "bin/")
        add(tar, "bin/busybox", Path("/bin/busybox").read_bytes(), mode=0o755)
        for name in subprocess.check_output(["/bin/busybox", "--list"], text=True).split():
            if name != "busybox":
                add(tar, f"bin/{name}", linkname="bin/busybox", type=tarfile.LNKTYPE, mode=0o755)

    layers = [make_layer(fill)]
    for tag in ("1", "latest"):
        STORAGE.image(f"library/busybox:{tag}", layers, {"Cmd": ["sh"], "Env": [PATH]})


def web_server(name: str, port: int) -> None:
    def fill(tar: tarfile.TarFile) -> None:
        add(tar, "etc/nginx/nginx.conf", NGINX % port)
        add(tar, "usr/share/nginx/html/index.html", b"Welcome to nginx!\n")
        add(tar, "var/log/nginx/access.log", linkname="/dev/stdout")
        add(tar, "var/log/nginx/error.log", linkname="/dev/stderr")

    config = {"Cmd": ["nginx", "-g", "daemon off;"], "Env": [PATH], "StopSignal": "SIGQUIT"}
    STORAGE.image(name, on_base("nginx", fill), config)


def sqlite() -> None:
    STORAGE.image("library/sqlite:3", on_base("sqlite3", lambda _: None), {"Cmd": ["sqlite3"], "Env": [PATH]})


def ipmitool() -> None:
    STORAGE.image("library/debian:13-slim", on_base("ipmitool", lambda _: None), {"Cmd": ["sh"], "Env": [PATH]})


def redis() -> None:
    def fill(tar: tarfile.TarFile) -> None:
        add(tar, "data/", uid=998, gid=998)
        add(tar, "usr/local/bin/entry", REDIS, mode=0o755)

    config = {"Entrypoint": ["entry"], "Cmd": ["redis-server", "--protected-mode", "no"], "Env": [PATH],
              "WorkingDir": "/data", "Volumes": {"/data": {}}}
    STORAGE.image("library/redis:7", on_base("redis-server", fill), config)


def postgres() -> None:
    data = "/var/lib/postgresql/data"

    def fill(tar: tarfile.TarFile) -> None:
        add(tar, data[1:] + "/", uid=999, gid=999, mode=0o1777)
        add(tar, "run/postgresql/", uid=999, gid=999, mode=0o3777)
        add(tar, "var/run", linkname="/run")
        add(tar, "usr/local/bin/entry", POSTGRES, mode=0o755)

    config = {"Entrypoint": ["entry"], "Cmd": ["postgres"], "Volumes": {data: {}}, "StopSignal": "SIGINT",
              "Env": [PATH.replace("=", "=/usr/lib/postgresql/17/bin:"), f"PGDATA={data}"]}
    layers = on_base("postgresql-17", fill)
    STORAGE.image("library/postgres:17", layers, config)

    # The page of tools/demo needs psql and a web server.
    web = make_layer(lambda tar: add(tar, "usr/bin/busybox", Path("/bin/busybox").read_bytes(), mode=0o755))
    STORAGE.image("library/guestbook:1", [*layers, web], {"Env": config["Env"]})


def haproxy() -> None:
    config = {"Entrypoint": ["entry"], "Cmd": ["haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg"], "Env": [PATH],
              "User": "nobody", "StopSignal": "SIGUSR1"}
    layers = on_base("haproxy", lambda tar: add(tar, "usr/local/bin/entry", HAPROXY, mode=0o755))
    STORAGE.image("library/haproxy:3.0", layers, config)


def wireguard() -> None:
    wanted = [*BASE, "wireguard-tools", "iproute2", "iptables", "busybox"]
    packages = sorted(set(download(wanted)) - set(download(BASE)))
    layer = make_layer(lambda tar: add(tar, "usr/sbin/iptables", linkname="iptables-nft"), packages)
    STORAGE.image("linuxserver/wireguard:latest", [base(), layer], {"Env": [PATH]})


def traefik() -> None:
    program = Path(os.environ["TRAEFIK"]).read_bytes()
    layers = [base(), make_layer(lambda tar: add(tar, "usr/local/bin/traefik", program, mode=0o755))]
    STORAGE.image("library/traefik:v3", layers, {"Entrypoint": ["traefik"], "Env": [PATH]})


def prometheus() -> None:
    def fill(tar: tarfile.TarFile) -> None:
        add(tar, "usr/local/bin/prometheus", Path(os.environ["PROMETHEUS"]).read_bytes(), mode=0o755)
        add(tar, "prometheus/", uid=65534, gid=65534, mode=0o755)

    config = {"Entrypoint": ["prometheus"], "Env": [PATH], "User": "65534", "WorkingDir": "/prometheus"}
    STORAGE.image("prom/prometheus:latest", [base(), make_layer(fill)], config)


IMAGES: dict[str, tuple[str, Callable[[], None]]] = {
    "busybox": ("library/busybox:latest", busybox),
    "nginx": ("library/nginx:latest", lambda: web_server("library/nginx:latest", 80)),
    "game": ("alexwhen/docker-2048:latest", lambda: web_server("alexwhen/docker-2048:latest", 8080)),
    "redis": ("library/redis:7", redis),
    "postgres": ("library/postgres:17", postgres),
    "guestbook": ("library/guestbook:1", postgres),
    "sqlite": ("library/sqlite:3", sqlite),
    "ipmitool": ("library/debian:13-slim", ipmitool),
    "haproxy": ("library/haproxy:3.0", haproxy),
    "wireguard": ("linuxserver/wireguard:latest", wireguard),
    "traefik": ("library/traefik:v3", traefik),
    "prometheus": ("prom/prometheus:latest", prometheus),
}

if __name__ == "__main__":
    if len(sys.argv) < 2 or not set(sys.argv[1:]) <= set(IMAGES):
        sys.exit(__doc__)
    with locked("images"):
        for tagged, build in (IMAGES[wanted] for wanted in sys.argv[1:]):
            if not STORAGE.tag_path(tagged).exists():
                build()
    print(ROOT)
