"""odd_images.py STORAGE: adds images that try a runtime's corners, and images that it must refuse."""

import io
import json
import os
import sys
import tarfile
from pathlib import Path

from storage import ARCHITECTURE, Layer, Storage, add, digest_of

storage = Storage(Path(sys.argv[1]))


def tar_of(*entries):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content, fields in entries:
            add(tar, name, content, **fields)
    return buffer.getvalue()


def entry(name, content=b"", **fields):
    return name, content, fields


def layer(*entries, compression="gzip"):
    return storage.layer(tar_of(*entries), compression)


def blob(descriptor):
    return storage.blob_path(descriptor["digest"]).read_bytes()


busybox = storage.layers_of("library/busybox:1")[0]


def image(name, *layers, architecture=ARCHITECTURE, **config):
    storage.image(name if ":" in name else name + ":1", [busybox, *layers], config, architecture)


image("odd/hidden",
      layer(entry("d/gone"), entry("d/stays"), entry("o/gone"), entry("lib", linkname="d")),
      layer(entry("d/.wh.gone"), entry("o/new"), entry("o/.wh..wh..opq"), entry("lib/b"), compression="zstd"))
image("odd/deep", *(layer(entry(f"deep/{n}")) for n in range(125)))
NET_BIND_SERVICE = "\x01\0\0\x02\0\x04" + "\0" * 14
program = Path("/bin/busybox").read_bytes()
image("odd/user",
      layer(entry("volume/", uid=1000, gid=1000, mode=0o750), entry("volume/seed", b"seed\n", uid=1000, mtime=86400),
            entry("capable/grep", program, mode=0o755,
                  pax_headers={"SCHILY.xattr.security.capability": NET_BIND_SERVICE}),
            entry("set-id", mode=0o6755, uid=7, gid=8), entry("etc/resolv.conf", linkname="/nowhere/at/all")),
      User="app", WorkingDir="/made/here", Volumes={"/volume": {}}, Entrypoint=["env", "ENTRY=1"], Cmd=["env"],
      Env=["PATH=/bin", "FROM=image", "BOTH=image"])
for name in ("token", "redirect", "busy", "cut", "slow", "endless", "private", "shared", "offline", "collected"):
    image(f"odd/{name}", layer(entry("name", name.encode()), entry("filler", os.urandom(1 << 20))))
image("odd/offline:latest", layer(entry("name", b"offline")))
image("odd/revoked:latest", layer(entry("name", b"revoked")))

outside = sys.argv[2]
image("bad/climb", layer(entry("../../escaped")))
image("bad/link", layer(entry("out", linkname=outside), entry("out/escaped")))
image("bad/hard-link", layer(entry("taken", linkname="../../../../../../etc/passwd", type=tarfile.LNKTYPE)))
image("bad/device", layer(entry("disk", type=tarfile.BLKTYPE, devmajor=8, mode=0o666)))
image("bad/platform", architecture="s390x")
image("bad/no-tar", storage.layer(b"not a tar " * 100))
image("bad/diff-id", Layer(digest_of(b"other"), layer(entry("a")).descriptor))
image("bad/huge", layer(entry("zeros", bytes(200 << 20)), compression="zstd"))
tampered = layer(entry("honest"))
image("bad/digest", tampered)
storage.blob_path(tampered.descriptor["digest"]).write_bytes(blob(tampered.descriptor)[:4] + b"\1\2\3\4" +
                                                             blob(tampered.descriptor)[8:])

# What `docker save` writes.
own = tar_of(entry("name", b"saved"))
about = {"architecture": ARCHITECTURE, "os": "linux", "rootfs": {"diff_ids": [busybox.diff_id, digest_of(own)]}}
listing = [{"Config": "c.json", "RepoTags": ["app:local"], "Layers": ["1/layer.tar", "2/layer.tar"]}]
Path(sys.argv[1], "saved.tar").write_bytes(tar_of(
    entry("1/layer.tar", blob(busybox.descriptor)), entry("2/layer.tar", own),
    entry("c.json", json.dumps(about).encode()), entry("manifest.json", json.dumps(listing).encode())))
