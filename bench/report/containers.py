"""The measurements of bench/report/containers that need a clock finer than a shell's. Each prints one value."""

import io
import json
import os
import statistics
import subprocess
import sys
import tarfile
import time
import urllib.request
from pathlib import Path
from typing import Any

from storage import Layer, Storage, add


def ask(path: str, body: Any = None, method: str = "GET") -> tuple[Any, str]:
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(
        urllib.request.Request(os.environ["STEPPE_ADDR"] + path, data, method=method)
    ) as answer:
        return json.load(answer), answer.headers.get("X-Nomad-Index", "0")


def submit_to_running(name: str, driver: str, count: int) -> float:
    """Milliseconds until the servers say that all run. A container is in a bridge group with a mapped port."""
    config: dict[str, Any] = {"command": "/bin/sleep", "args": ["1000"]}
    group: dict[str, Any] = {"Name": "g", "Count": count}
    if driver == "docker":
        config["image"] = "busybox:1"
        group["Networks"] = [{"Mode": "bridge", "DynamicPorts": [{"Label": "http", "To": 80}]}]
    resources = {"CPU": 10, "MemoryMB": 16}
    group["Tasks"] = [
        {"Name": "t", "Driver": driver, "Config": config, "Resources": resources, "KillSignal": "SIGKILL"}
    ]
    index, begin = "0", time.perf_counter()
    ask("/v1/jobs", {"Job": {"ID": name, "Type": "batch", "TaskGroups": [group]}}, "PUT")
    while time.perf_counter() < begin + 120:
        summary, index = ask(f"/v1/job/{name}/summary?index={index}&wait=5s")
        if summary["Summary"]["g"]["Running"] == count:
            return (time.perf_counter() - begin) * 1000
    raise SystemExit(f"{name} does not run")


def start(driver: str, rounds: int) -> float:
    """The median, without the first round, which pulls."""
    times = []
    for number in range(rounds + 1):
        times.append(submit_to_running(f"{driver}-{number}", driver, 1))
        ask(f"/v1/job/{driver}-{number}", method="DELETE")
        time.sleep(0.3)
    return statistics.median(times[1:])


def first_line(command: list[str]) -> float:
    begin = time.perf_counter()
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        if process.stdout is None or process.stdout.readline() != b"up\n":
            raise SystemExit(f"{command[0]} has failed")
        return (time.perf_counter() - begin) * 1000


def write_images(storage: Storage, task: Path) -> None:
    def layer(files: int) -> Layer:
        buffer = io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w") as tar:
            for number in range(files):
                add(tar, f"files/{number // 100}/{number}", os.urandom(16))
        return storage.layer(buffer.getvalue())

    busybox = storage.layers_of("library/busybox:1")
    for tag, scale in (("small", 1), ("large", 10)):
        storage.image(f"bench/layers:{tag}", busybox + [layer(10) for _ in range(12 * scale)], {})
        storage.image(f"bench/files:{tag}", [*busybox, layer(5000 * scale)], {})

    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        add(tar, "bench-task", task.read_bytes(), mode=0o755)
    storage.image("bench/task:1", [storage.layer(archive.getvalue())], {"Entrypoint": ["/bench-task"]})


match sys.argv[1:]:
    case ["start", driver, rounds]:
        print(f"{start(driver, int(rounds)):.1f}")
    case ["many", count]:
        print(f"{submit_to_running('many', 'docker', int(count)):.0f}")
    case ["command", *command]:
        print(f"{statistics.median(first_line(command) for _ in range(9)):.0f}")
    case ["blobs", root, name]:
        print(*(layer.descriptor["digest"] for layer in Storage(Path(root)).layers_of(name)))
    case ["images", root, task]:
        write_images(Storage(Path(root)), Path(task))
