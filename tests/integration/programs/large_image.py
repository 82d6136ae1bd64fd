#!/usr/bin/env python3
"""Writes an OCI layout as content_image.py does, whose task prints its number of layers.

    large_image.py DIR LAYERS MANIFEST-BYTES ENTRIES

The image's manifest is padded to MANIFEST-BYTES. It is the last of ENTRIES in an index, whose others are for no
platform that exists.
"""

import json
import platform
import sys
from pathlib import Path

from content_image import archive_of, store_document, store_image


def main() -> None:
    folder = Path(sys.argv[1])
    layers, manifest_bytes, entries = map(int, sys.argv[2:])
    (folder / "blobs/sha256").mkdir(parents=True)

    archives = [archive_of({"bin/busybox": Path("/bin/busybox").read_bytes()})]
    archives += [archive_of({"version": f"{number} layers\n".encode()}) for number in range(2, layers + 1)]
    image = store_image(folder, archives, {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()])
    manifest = json.loads((folder / "blobs" / image["digest"].replace(":", "/")).read_bytes())

    def variant(note: str) -> dict[str, object]:
        return store_document(folder, {**manifest, "annotations": {"note": note}}, "manifest.v1+json")

    padding = manifest_bytes - len(json.dumps({**manifest, "annotations": {"note": ""}}))
    listed = [{**variant(str(n)), "platform": {"architecture": f"a{n}", "os": "linux"}} for n in range(1, entries)]
    listed.append({**variant("a" * padding), "platform": image["platform"]})

    top = store_document(folder, {"manifests": listed}, "index.v1+json")
    (folder / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [top]}))
    (folder / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')


main()
