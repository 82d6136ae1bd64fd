"""tool_images.py STORAGE VERSION: points app:latest at an image of that version, and adds an image without a shell."""

import io
import sys
import tarfile
from pathlib import Path

from storage import Layer, Storage, add

storage = Storage(Path(sys.argv[1]))


def layer_with(name: str, content: bytes) -> Layer:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        add(tar, name, content, mode=0o755)
    return storage.layer(buffer.getvalue())


busybox = storage.layers_of("library/busybox:1")
storage.image("library/busybox:stable", busybox, {})
storage.image("library/app:latest", [*busybox, layer_with("version", sys.argv[2].encode())], {})
storage.image("library/bare:1", [layer_with("sleep", Path("/bin/busybox").read_bytes())], {"Cmd": ["/sleep", "600"]})
