"""Writes container images into the storage folder of a `docker-registry`."""

import hashlib
import io
import json
import subprocess
import tarfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

OCI = "application/vnd.oci.image."
ARCHITECTURE = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()


def digest_of(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def add(tar: tarfile.TarFile, name: str, content: bytes = b"", **fields: Any) -> None:
    """One entry; `fields` are those of TarInfo. A name that ends in a slash is a directory."""
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    if name.endswith("/"):
        entry.type, entry.mode = tarfile.DIRTYPE, 0o755
    if "linkname" in fields:
        entry.type = tarfile.SYMTYPE
    for field, value in fields.items():
        setattr(entry, field, value)
    tar.addfile(entry, io.BytesIO(content))


@dataclass
class Layer:
    diff_id: str
    descriptor: dict[str, Any]


class Storage:
    def __init__(self, root: Path) -> None:
        self.root = root / "docker/registry/v2"

    def blob_path(self, digest: str) -> Path:
        return self.root / "blobs/sha256" / digest[7:9] / digest[7:] / "data"

    def tag_path(self, name: str) -> Path:
        repository, tag = name.split(":")
        return self.root / "repositories" / repository / "_manifests/tags" / tag / "current/link"

    def blob(self, content: bytes, media_type: str) -> dict[str, Any]:
        digest = digest_of(content)
        self._write(self.blob_path(digest), content)
        return {"mediaType": media_type, "digest": digest, "size": len(content)}

    def layer(self, tar: bytes, compression: str = "gzip") -> Layer:
        packed = subprocess.run([compression, "-c"], input=tar, stdout=subprocess.PIPE, check=True).stdout
        return Layer(digest_of(tar), self.blob(packed, f"{OCI}layer.v1.tar+{compression}"))

    def image(self, name: str, layers: list[Layer], config: dict[str, Any], architecture: str = ARCHITECTURE) -> None:
        """Tags `name` as an index of one platform, which is how public images come."""
        platform = {"architecture": architecture, "os": "linux"}
        rootfs = {"type": "layers", "diff_ids": [layer.diff_id for layer in layers]}
        about = self._document({**platform, "config": config, "rootfs": rootfs}, f"{OCI}config.v1+json")
        blobs = [layer.descriptor for layer in layers]
        manifest = self._manifest({"config": about, "layers": blobs}, f"{OCI}manifest.v1+json")
        index = self._manifest({"manifests": [{**manifest, "platform": platform}]}, f"{OCI}index.v1+json")
        repository = self.root / "repositories" / name.split(":")[0]
        for folder, descriptors in (("_layers", [about, *blobs]), ("_manifests/revisions", [manifest, index])):
            for digest in (descriptor["digest"] for descriptor in descriptors):
                self._write(repository / folder / "sha256" / digest[7:] / "link", digest.encode())
        self._write(self.tag_path(name), index["digest"].encode())

    def layers_of(self, name: str) -> list[Layer]:
        def read(digest: str) -> Any:
            return json.loads(self.blob_path(digest).read_bytes())

        manifest = read(read(self.tag_path(name).read_text())["manifests"][0]["digest"])
        diff_ids = read(manifest["config"]["digest"])["rootfs"]["diff_ids"]
        return [Layer(*pair) for pair in zip(diff_ids, manifest["layers"], strict=True)]

    def _manifest(self, members: dict[str, Any], media_type: str) -> dict[str, Any]:
        return self._document({"schemaVersion": 2, "mediaType": media_type, **members}, media_type)

    def _document(self, members: dict[str, Any], media_type: str) -> dict[str, Any]:
        return self.blob(json.dumps(members).encode(), media_type)

    @staticmethod
    def _write(path: Path, content: bytes) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".new").write_bytes(content)
        path.with_suffix(".new").replace(path)
