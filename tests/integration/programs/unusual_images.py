"""unusual_images.py STORAGE: adds images that Docker runs although few tools write them, and an OCI archive."""

import io
import json
import struct
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from storage import ARCHITECTURE, OCI, Layer, Storage, add, digest_of

root = Path(sys.argv[1])
storage = Storage(root)
busybox = storage.layers_of("library/busybox:1")[0]


def tar_of(name, content=b"", **fields):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        add(tar, name, content, **fields)
    return buffer.getvalue()


def sparse_tar(version):
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/sparse-{version}", "wb") as file:
            file.seek(1 << 20)
            file.write(b"middle")
            file.truncate(3 << 20)
        options = ["--format=pax", "--sparse", f"--sparse-version={version}"]
        return subprocess.check_output(["tar", "-c", *options, "-C", folder, f"sparse-{version}"])


def read(digest):
    return storage.blob_path(digest).read_bytes()


# user::rw-, user:7:r--, group::---, mask::r--, other::---
ACL = struct.pack("<I" + "HHI" * 5, 2, 1, 6, 0, 2, 4, 7, 4, 0, 0, 16, 4, 0, 32, 0, 0).decode()
tars = [tar_of("unpadded", b"unpadded\n")[:512 + 9],
        tar_of("t/../t/detour", b"detour\n"),
        tar_of("acl", b"acl\n", mode=0o640, pax_headers={"SCHILY.xattr.system.posix_acl_access": ACL}),
        tar_of("text-acl", b"text\n", mode=0o640,
               pax_headers={"SCHILY.acl.access": "user::rw-,user:7:r--,group::---,mask::r--,other::---"}),
        tar_of("jail/zero", type=tarfile.CHRTYPE, devmajor=1, devminor=5, mode=0o666),
        *map(sparse_tar, ("0.0", "0.1", "1.0"))]
empty = Layer(digest_of(b""), storage.blob(b"", f"{OCI}layer.v1.tar"))
layers = [busybox, empty, *map(storage.layer, tars)]
storage.image("unusual/layers:1", layers, {})
storage.image("unusual/narrow:1", layers, {"user": "7"}, {"amd64": "386", "arm64": "arm"}[ARCHITECTURE])

with tarfile.open(root / "oci.tar", "w") as archive:
    entries = []
    for tag in ("one", "two"):
        storage.image(f"unusual/named:{tag}", [busybox, storage.layer(tar_of("name", tag.encode()))], {})
        entry = json.loads(read(storage.tag_path(f"unusual/named:{tag}").read_text()))["manifests"][0]
        entries.append({**entry, "annotations": {"org.opencontainers.image.ref.name": tag}})

        manifest = json.loads(read(entry["digest"]))
        for part in (entry, manifest["config"], *manifest["layers"]):
            add(archive, "blobs/sha256/" + part["digest"][7:], read(part["digest"]))
    add(archive, "index.json", json.dumps({"schemaVersion": 2, "manifests": entries}).encode())
