"""cuda_images.py STORAGE: adds the images cuda:12 and cuda:13, which state their needs as NVIDIA's do."""

import io
import sys
import tarfile
from pathlib import Path

from storage import Storage, add

storage = Storage(Path(sys.argv[1]))

for version, driver in (("12", "535.54.03"), ("13", "580.95.05")):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        add(tar, f"usr/local/cuda/compat/libcuda.so.{driver}", b"the image's libcuda\n")
        add(tar, "usr/local/cuda/compat/libcuda.so.1", linkname=f"libcuda.so.{driver}", type=tarfile.SYMTYPE)
    needs = f"NVIDIA_REQUIRE_CUDA=cuda>={version}.0 brand=nvidia,driver>=550,driver<551"
    layers = [*storage.layers_of("library/busybox:1"), storage.layer(buffer.getvalue())]
    storage.image(f"library/cuda:{version}", layers, {"Env": ["PATH=/bin", needs]})
