#!/usr/bin/env python3
"""Writes an OCI layout with one image, whose task prints its version and stays.

    content_image.py DIR VERSION [MEGABYTES [ARCHITECTURE...]]

The first layer has busybox. The second has the file /version, between two halves of MEGABYTES of seeded random bytes.
With architectures the image is an index of those.
"""

import gzip
import hashlib
import io
import json
import platform
import random
import sys
import tarfile
from pathlib import Path
from typing import Any

TYPES = "application/vnd.oci.image."
SCRIPT = "busybox cat /version; trap exit TERM; busybox sleep 9999 & wait"


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def archive_of(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def store(folder: Path, content: bytes, kind: str) -> dict[str, Any]:
    (folder / "blobs" / digest_of(content).replace(":", "/")).write_bytes(content)
    return {"mediaType": TYPES + kind, "digest": digest_of(content), "size": len(content)}


def store_document(folder: Path, members: dict[str, Any], kind: str) -> dict[str, Any]:
    return store(folder, json.dumps({"schemaVersion": 2, "mediaType": TYPES + kind, **members}).encode(), kind)


def store_image(folder: Path, archives: list[bytes], architecture: str) -> dict[str, Any]:
    target = {"architecture": architecture, "os": "linux"}
    configuration = {
        **target,
        "config": {"Cmd": ["/bin/busybox", "sh", "-c", SCRIPT], "Env": ["PATH=/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [digest_of(archive) for archive in archives]},
    }
    members = {
        "config": store(folder, json.dumps(configuration).encode(), "config.v1+json"),
        "layers": [store(folder, gzip.compress(archive, 1, mtime=0), "layer.v1.tar+gzip") for archive in archives],
    }
    return {**store_document(folder, members, "manifest.v1+json"), "platform": target}


def main() -> None:
    folder, version = Path(sys.argv[1]), sys.argv[2]
    half = int(sys.argv[3]) * 500_000 if len(sys.argv) > 3 else 0
    (folder / "blobs/sha256").mkdir(parents=True, exist_ok=True)

    # Text of 16 letters compresses, so that a change in the middle alters the compressed bytes behind it.
    ballast = random.Random(1).randbytes(half).hex().encode()
    archives = [
        archive_of({"bin/busybox": Path("/bin/busybox").read_bytes()}),
        archive_of({"a": ballast[:half], "version": f"version {version}\n".encode(), "z": ballast[half:]}),
    ]

    if architectures := sys.argv[4:]:
        images = [store_image(folder, archives, architecture) for architecture in architectures]
        top = store_document(folder, {"manifests": images}, "index.v1+json")
    else:
        top = store_image(folder, archives, {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()])

    top["annotations"] = {"org.opencontainers.image.ref.name": version}
    (folder / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [top]}))
    (folder / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')


if __name__ == "__main__":
    main()
