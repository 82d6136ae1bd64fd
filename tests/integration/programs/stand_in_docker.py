#!/usr/bin/env python3
"""Stands in for `docker build --tag=NAME -- FOLDER` and `docker save -- NAME`, and keeps its images in $HOME/images.

A Dockerfile may have FROM with an image of $STAND_INS, COPY of one file, VOLUME, EXPOSE, and CMD as a list. The same
files give the same image, as with Docker's cache.
"""

import io
import json
import os
import sys
import tarfile
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, "/src/tools/stand_ins")
from storage import ARCHITECTURE, OCI, Storage, add, digest_of  # noqa: E402


def archive_path(name: str) -> Path:
    return Path.home() / "images" / name


def process_of(storage: Storage, name: str) -> Any:
    def read(digest: str) -> Any:
        return json.loads(storage.blob_path(digest).read_bytes())

    manifest = read(read(storage.tag_path(name).read_text())["manifests"][0]["digest"])
    return read(manifest["config"]["digest"])["config"]


def build(name: str, folder: Path) -> None:
    dockerfile = sys.stdin.read() if "--file=-" in sys.argv else (folder / "Dockerfile").read_text()
    steps = [line.split(maxsplit=1) for line in dockerfile.splitlines()]
    storage = Storage(Path(os.environ["STAND_INS"]))
    base = storage.layers_of("library/" + steps[0][1])
    blobs = {layer.descriptor["digest"]: storage.blob_path(layer.descriptor["digest"]).read_bytes() for layer in base}

    def store(content: bytes, media_type: str) -> dict[str, Any]:
        blobs[digest_of(content)] = content
        return {"mediaType": OCI + media_type, "digest": digest_of(content), "size": len(content)}

    own = io.BytesIO()
    with tarfile.open(fileobj=own, mode="w") as tar:
        for source, target in (rest.split() for step, rest in steps if step == "COPY"):
            add(tar, target.lstrip("/"), (folder / source).read_bytes(), mode=(folder / source).stat().st_mode & 0o777)

    process = process_of(storage, "library/" + steps[0][1])
    if command := dict(steps).get("CMD"):
        process["Cmd"] = json.loads(command)
    if volumes := dict(steps).get("VOLUME"):
        process["Volumes"] = {path: {} for path in volumes.split()}
    if ports := dict(steps).get("EXPOSE"):
        process["ExposedPorts"] = {f"{port}/tcp": {} for port in ports.split()}
    rootfs = {"type": "layers", "diff_ids": [*(layer.diff_id for layer in base), digest_of(own.getvalue())]}
    config = {"architecture": ARCHITECTURE, "os": "linux", "config": process, "rootfs": rootfs}
    manifest = {
        "schemaVersion": 2,
        "mediaType": OCI + "manifest.v1+json",
        "config": store(json.dumps(config).encode(), "config.v1+json"),
        "layers": [*(layer.descriptor for layer in base), store(own.getvalue(), "layer.v1.tar")],
    }
    index = {"schemaVersion": 2, "manifests": [store(json.dumps(manifest).encode(), "manifest.v1+json")]}

    archive_path(name).parent.mkdir(exist_ok=True)
    with tarfile.open(archive_path(name), mode="w") as tar:
        add(tar, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
        add(tar, "index.json", json.dumps(index).encode())
        for digest, content in blobs.items():
            add(tar, "blobs/sha256/" + digest[7:], content)


if sys.argv[1] == "build":
    tag = next(word for word in sys.argv if word.startswith("--tag="))
    build(tag.removeprefix("--tag="), Path(sys.argv[-1]))
else:
    sys.stdout.buffer.write(archive_path(sys.argv[-1]).read_bytes())
