"""The product's image, from its disk under UEFI firmware."""

import hashlib
import os
import shutil
import subprocess
from pathlib import Path

from guest import BIN, ECHO, OUT, REGISTRY, Costs, Guest

SPEC = Path("/src/image/steppe.hcl")
CONFIGURATION = """version = 1
time { servers = ["127.0.0.1"] }
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
  client {
    network_interface = "eth0"
    cpu_total_compute = 1000
  }
  plugin "raw_exec" {
    config { enabled = true }
  }
  plugin "docker" {
    config {
      registry "%s" { plain_http = true }
    }
  }
}
"""


def build_image(version: str, compression: str) -> Path:
    """Returns the stem of its files. They are kept until the spec or a program changes."""
    directory = OUT / version
    programs = [BIN / f"steppe{name}" for name in ("", "-init", "-node", "-executor", "-image")]
    parts = [compression.encode(), *map(Path.read_bytes, [SPEC, SPEC.with_suffix(".lock"), *programs])]
    done = directory / hashlib.sha256(b"".join(parts)).hexdigest()
    if not (OUT / "key.key").exists():
        subprocess.run([BIN / "steppe-image", "keygen", OUT / "key"], check=True, stdout=subprocess.DEVNULL)
    if not done.exists():
        shutil.rmtree(directory, ignore_errors=True)
        subprocess.run([BIN / "steppe-image", "build", SPEC, "-var", f"bin={BIN}", "-var", f"version={version}",
                        "-var", f"compression={compression}", "-sign", OUT / "key", "-o", directory,
                        "-disk", "1GiB", "-netboot"],
                       check=True, stdout=subprocess.DEVNULL)
        done.touch()
    return directory / f"steppe-{version}-amd64"


def shipped_image() -> Path:
    return build_image("0.1.1", "best")


def earlier_image() -> Path:
    """What a rollout starts from. Nothing of it is measured, so it is compressed in a hurry."""
    return build_image("0.1.0", "fast")


class SteppeGuest(Guest):
    def __init__(self, image: Path, registry_port: int, layer_digest: str) -> None:
        super().__init__("steppe", registry_port)
        self.layer_digest = layer_digest
        subprocess.run(["cp", "--sparse=always", f"{image}.raw", self.disk], check=True)
        os.truncate(self.disk, 4 << 30)
        subprocess.run(["mcopy", "-i", f"{self.disk}@@1M", "-", "::/steppe.hcl"], check=True,
                       input=(CONFIGURATION % REGISTRY).encode())

    def command(self, *words: str) -> None:
        subprocess.run([BIN / "steppe", *words], check=True, stdout=subprocess.DEVNULL,
                       env={"STEPPE_ADDR": f"http://127.0.0.1:{self.api_port}"})

    def count_task(self, driver: str) -> Costs:
        """The program comes as an artifact: the container's one layer."""
        source = f"http://{REGISTRY}/v2/bench/task/blobs/{self.layer_digest}"
        artifact = {"GetterSource": source, "GetterOptions": {"archive": "tar.gz"}, "RelativeDest": "local/"}
        config = {"command": "${NOMAD_TASK_DIR}/bench-task", "args": ["count", "${NOMAD_TASK_DIR}", *ECHO]}
        return self.count({"Driver": driver, "Config": config, "Artifacts": [artifact]})
