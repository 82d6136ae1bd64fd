#!/usr/bin/env python3
"""A CSI plugin over a directory that all nodes share, on the gRPC of python3-grpcio.

    csi_plugin.py ROOT NODE [--no-attach]

ROOT/volumes/ID/data is a volume and ROOT/volumes/ID/on-NODE marks where it is attached. Each call is a line of
ROOT/calls. While ROOT/lie exists, publishing mounts nothing. Messages are read and written by the field numbers of the
specification, so that nothing is shared with the agent's own definitions.
"""

from __future__ import annotations  # Debian's Python runs it, for its gRPC.

import ctypes
import os
import shutil
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from typing import Any

grpc: Any = import_module("grpc")
ROOT, NODE = Path(sys.argv[1]), sys.argv[2]
ATTACHES = "--no-attach" not in sys.argv
LIBC = ctypes.CDLL(None, use_errno=True)
MS_BIND = 4096


class Refusal(Exception):
    """A gRPC status by its name, and a message."""


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def field(number: int, value: int | str | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    data = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(data)) + data


def pair(number: int, key: str, value: str) -> bytes:
    return field(number, field(1, key) + field(2, value))


class Message:
    def __init__(self, data: bytes) -> None:
        self.rest = data
        self.numbers: dict[int, int] = {}
        self.parts: dict[int, list[bytes]] = {}
        while self.rest:
            tag, value = self.take(), self.take()
            if tag & 7 == 0:
                self.numbers[tag >> 3] = value
            else:
                self.parts.setdefault(tag >> 3, []).append(self.rest[:value])
                self.rest = self.rest[value:]

    def take(self) -> int:
        byte, self.rest = self.rest[0], self.rest[1:]
        return byte if byte < 128 else byte & 127 | self.take() << 7

    def text(self, number: int) -> str:
        return self.parts.get(number, [b""])[0].decode()

    def inner(self, number: int) -> Message:
        return Message(self.parts.get(number, [b""])[0])

    def pairs(self, number: int) -> dict[str, str]:
        return {Message(entry).text(1): Message(entry).text(2) for entry in self.parts.get(number, [])}


def capabilities(*types: int) -> bytes:
    return b"".join(field(1, field(1, field(1, one))) for one in types)


def volume(request: Message, secrets: int = 0) -> Path:
    place = ROOT / "volumes" / request.text(1)
    if not place.is_dir():
        raise Refusal("NOT_FOUND", f"no volume {request.text(1)}")
    if secrets and request.pairs(secrets).get("password", "") != (place / "password").read_text():
        raise Refusal("PERMISSION_DENIED", "wrong password")
    return place


def described(place: Path) -> bytes:
    zone = field(5, pair(1, "zone", (place / "zone").read_text()))
    return field(1, int((place / "size").read_text())) + field(2, place.name) + pair(3, "made-by", "csi_plugin") + zone


def create_volume(request: Message) -> bytes:
    place = ROOT / "volumes" / f"vol-{request.text(1)}"
    if not place.exists():
        snapshot, clone = request.inner(6).inner(1).text(1), request.inner(6).inner(2).text(1)
        if snapshot or clone:
            origin = f"snapshots/{snapshot}" if snapshot else f"volumes/{clone}"
            shutil.copytree(ROOT / origin / "data", place / "data")
        (place / "data").mkdir(parents=True, exist_ok=True)
        (place / "data").chmod(0o777)
        (place / "size").write_text(str(request.inner(2).numbers.get(1, 0)))
        (place / "password").write_text(request.pairs(5).get("password", ""))
        (place / "zone").write_text(request.inner(7).inner(1).pairs(1).get("zone", "here"))
    return field(1, described(place))


def delete_volume(request: Message) -> bytes:
    if (ROOT / "volumes" / request.text(1)).exists():
        if list(volume(request, 2).glob("on-*")):
            raise Refusal("FAILED_PRECONDITION", "the volume is attached")
        shutil.rmtree(volume(request))
    return b""


def attach(request: Message) -> bytes:
    place, mark = volume(request, 5), f"on-{request.text(2)}"
    single_node = request.inner(3).inner(3).numbers.get(1) in (1, 2)
    if single_node and any(other.name != mark for other in place.glob("on-*")):
        raise Refusal("FAILED_PRECONDITION", "the volume is attached to another node")
    (place / mark).touch()
    return pair(1, "mark", mark)


def detach(request: Message) -> bytes:
    (volume(request, 3) / f"on-{request.text(2)}").unlink(missing_ok=True)
    return b""


def expand(request: Message) -> bytes:
    size = request.inner(2).numbers[1]
    (volume(request, 3) / "size").write_text(str(size))
    return field(1, size) + field(2, 1)


def snapshot_of(place: Path) -> bytes:
    made = field(4, field(1, int(time.time())))
    return field(1, field(2, place.name) + field(3, (place / "source").read_text()) + made + field(5, 1))


def create_snapshot(request: Message) -> bytes:
    place = ROOT / "snapshots" / f"snap-{request.text(2)}"
    shutil.copytree(volume(request, 3) / "data", place / "data", dirs_exist_ok=True)
    (place / "source").write_text(request.text(1))
    return snapshot_of(place)


def delete_snapshot(request: Message) -> bytes:
    shutil.rmtree(ROOT / "snapshots" / request.text(1), ignore_errors=True)
    return b""


def mounted(path: str) -> bool:
    return any(line.split()[4] == path for line in Path("/proc/self/mountinfo").read_text().splitlines())


def bind(source: str, target: str) -> bytes:
    Path(target).mkdir(exist_ok=True)
    if not mounted(target) and LIBC.mount(source.encode(), target.encode(), None, MS_BIND, None) != 0:
        raise Refusal("INTERNAL", f"mount {target}: {os.strerror(ctypes.get_errno())}")
    return b""


def unbind(request: Message) -> bytes:
    if mounted(request.text(2)) and LIBC.umount(request.text(2).encode()) != 0:
        raise Refusal("INTERNAL", f"umount: {os.strerror(ctypes.get_errno())}")
    return b""


def stage(request: Message) -> bytes:
    place = volume(request, 5)
    if ATTACHES and not (request.pairs(2).get("mark") == f"on-{NODE}" and (place / f"on-{NODE}").exists()):
        raise Refusal("FAILED_PRECONDITION", "the volume is not attached to this node")
    if request.pairs(6).get("made-by") != "csi_plugin":
        raise Refusal("INVALID_ARGUMENT", "the volume's context is missing")
    return bind(str(place / "data"), request.text(3))


def publish(request: Message) -> bytes:
    volume(request, 7)
    return b"" if (ROOT / "lie").exists() else bind(request.text(3), request.text(4))


METHODS: dict[str, Callable[[Message], bytes]] = {
    "Identity/Probe": lambda _: field(1, field(1, 1)),
    "Identity/GetPluginInfo": lambda _: field(1, "shared.example.org") + field(2, "1.0"),
    "Identity/GetPluginCapabilities": lambda _: capabilities(1, 2),
    "Controller/ControllerGetCapabilities": lambda _: capabilities(1, 3, 5, 6, 7, 9, *([2] if ATTACHES else [])),
    "Controller/CreateVolume": create_volume,
    "Controller/DeleteVolume": delete_volume,
    "Controller/ValidateVolumeCapabilities": lambda request: field(1, b"") if volume(request, 5) else b"",
    "Controller/ListVolumes": lambda _: b"".join(field(1, field(1, described(one))) for one in ROOT.glob("volumes/*")),
    "Controller/ControllerPublishVolume": attach,
    "Controller/ControllerUnpublishVolume": detach,
    "Controller/ControllerExpandVolume": expand,
    "Controller/CreateSnapshot": create_snapshot,
    "Controller/DeleteSnapshot": delete_snapshot,
    "Controller/ListSnapshots": lambda _: b"".join(field(1, snapshot_of(one)) for one in ROOT.glob("snapshots/*")),
    "Node/NodeGetInfo": lambda _: field(1, NODE) + field(3, pair(1, "zone", "here")),
    "Node/NodeGetCapabilities": lambda _: capabilities(1, 3),
    "Node/NodeStageVolume": stage,
    "Node/NodeUnstageVolume": unbind,
    "Node/NodePublishVolume": publish,
    "Node/NodeUnpublishVolume": unbind,
    "Node/NodeExpandVolume": lambda request: field(1, request.inner(3).numbers[1]),
}


def handler(name: str) -> Any:
    def answer(data: bytes, context: Any) -> Any:
        with open(ROOT / "calls", "a") as calls:
            print(NODE, name.split("/")[1], file=calls)
        try:
            # A test names there a status with which the next such call fails.
            if (fault := ROOT / f"fail-{name.split('/')[1]}").exists():
                status = fault.read_text().strip()
                fault.unlink()
                raise Refusal(status, "not now")
            return METHODS[name](Message(data))
        except Refusal as refusal:
            return context.abort(getattr(grpc.StatusCode, refusal.args[0]), refusal.args[1])

    return grpc.unary_unary_rpc_method_handler(answer)


if __name__ == "__main__":
    server = grpc.server(ThreadPoolExecutor(4))
    for method in METHODS:
        service, short = method.split("/")
        generic = grpc.method_handlers_generic_handler(f"csi.v1.{service}", {short: handler(method)})
        server.add_generic_rpc_handlers([generic])
    server.add_insecure_port(os.environ["CSI_ENDPOINT"])
    server.start()
    server.wait_for_termination()
