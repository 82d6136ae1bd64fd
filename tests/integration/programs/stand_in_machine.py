#!/usr/bin/env python3
"""Makes a host's agent report as a machine, so that rollouts can be planned without guests. Nothing boots,
and every profile fails, since the host has no machine configuration.

image VERSION KEY CERTIFICATE FILE   writes a small signed image, unless the file exists
serve VERSION CERTIFICATE FILE       answers for PID 1 and steppe-node, in the mount namespace of a host of lib/site.sh
"""

import hashlib
import json
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

STUB = "/usr/lib/systemd/boot/efi/linuxx64.efi.stub"
IMAGE_MANIFEST, CONTROL_REPLY = 40, 61  # init/frame/frame_type.h


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def frame(kind: int, fields: dict[int, bytes | int]) -> bytes:
    """Has the layout of init/frame/wire.h."""
    payload = b""
    for tag, value in fields.items():
        data = struct.pack("<q", value) if isinstance(value, int) else value
        payload += struct.pack("<HHI", tag, 0, len(data)) + data

    header = b"STF1" + struct.pack("<HHI", kind, 1, len(payload))
    return header + struct.pack("<I", crc32c(header + payload)) + payload


def manifest(version: str) -> bytes:
    """Has the tags of init/upgrade/manifest.cc."""
    return frame(IMAGE_MANIFEST, {1: version.encode(), 2: b"x86-64", 3: 1, 4: b"6.12", 5: bytes(32), 8: 0})


def image(version: str, key: str, certificate: str, file: str) -> None:
    if Path(file).exists():
        return

    sections = {
        ".osrel": f"IMAGE_ID=steppe\nIMAGE_VERSION={version}\n".encode(),
        ".cmdline": b"quiet",
        ".steppe": manifest(version),
        ".initrd": b"initrd",
        ".linux": b"linux",
    }
    headers = subprocess.check_output(["objdump", "-p", STUB], text=True).split()
    base = int(headers[headers.index("ImageBase") + 1], 16) + (1 << 20)

    with tempfile.TemporaryDirectory() as folder:
        command = ["objcopy"]
        for number, (name, content) in enumerate(sections.items()):
            Path(folder, name).write_bytes(content)
            command += [f"--add-section={name}={folder}/{name}", f"--change-section-vma={name}={base + number * 4096}"]
        subprocess.run([*command, STUB, f"{folder}/image"], check=True)
        subprocess.run(["sbsign", "--key", key, "--cert", certificate, "--output", file, f"{folder}/image"], check=True)


def add_node_program(version: str, file: str) -> None:
    digest = hashlib.sha256(Path(file).read_bytes()).hexdigest()
    slot = {"File": file, "Version": version, "State": "good", "Running": True, "Next": True, "Digest": digest}

    program = Path("/run/steppe/bin/steppe-node")
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\necho '{json.dumps({'Slots': [slot]})}'\n")
    program.chmod(0o755)
    subprocess.run(["mount", "-t", "overlay", "-o", "lowerdir=/run/steppe/bin:/usr/bin", "bin", "/usr/bin"], check=True)


def serve(version: str, certificate: str, file: str) -> None:
    Path("/run/steppe/keys").mkdir(parents=True)
    shutil.copy(certificate, "/run/steppe/keys")
    Path("/run/steppe/manifest").write_bytes(manifest(version))
    add_node_program(version, file)

    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as control:
        control.bind("/run/steppe/control")
        control.listen()
        while True:
            with control.accept()[0] as caller:
                caller.recv(512)
                caller.send(frame(CONTROL_REPLY, {1: 1}))


if sys.argv[1] == "image":
    image(*sys.argv[2:])
else:
    serve(*sys.argv[2:])
