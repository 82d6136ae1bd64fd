"""One emulated machine with an agent that speaks Nomad's API, and the jobs that measure it.

QEMU gives each instruction one nanosecond of the guest's clock, and a wait its real length. The guest reaches nothing
but a registry on loopback and an echo server.
"""

import json
import os
import select
import shutil
import socket
import statistics
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

BIN = Path(os.environ["STEPPE_BIN"])
OUT = Path("/src/build/bench/guests")
DEADLINE_S = 1500
REGISTRY = "10.0.2.100:5000"
IMAGE = f"{REGISTRY}/bench/task:1"
ECHO = ["10.0.2.100", "7"]

# The workloads of task_main.cc, in the order of their marks, with the operations in a round.
WORKLOADS = {"system call": 1000, "page fault": 256, "process start": 1, "small file": 4, "disk I/O": 1,
             "network I/O": 1}

Costs = dict[str, float]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def as_root(*command: str) -> dict[str, Any]:
    return {"Driver": "raw_exec", "User": "root", "Config": {"command": command[0], "args": command[1:]}}


def low(rounds: Iterable[int]) -> float:
    """The first decile: a round that met no tick and no other process."""
    return statistics.quantiles(rounds, n=10)[0]


@dataclass
class Answer:
    """What the container `answer` says. Times are seconds."""

    uptime: float  # since the kernel's start
    powered: float  # since power on
    idle: float
    disk_wait: float
    available_mib: float

    @staticmethod
    def parse(text: str) -> Answer:
        fields = {words[0]: words[1:] for words in map(str.split, text.splitlines()) if words}
        return Answer(int(fields["uptime"][0]) / 1e9, int(fields["powered"][0]) / 1e9, int(fields["cpu"][3]) / 100,
                      int(fields["cpu"][4]) / 100, int(fields["MemAvailable:"][0]) / 1024)

    @property
    def kernel_start(self) -> float:
        return self.powered - self.uptime


class Guest:
    def __init__(self, name: str, registry_port: int) -> None:
        self.name, self.registry_port = name, registry_port
        self.disk, self.log = OUT / f"{name}.raw", OUT / f"{name}.qemu"
        self.api_port, self.answer_port = free_port(), free_port()
        self.jobs = 0
        shutil.copy("/usr/share/OVMF/OVMF_VARS_4M.fd", OUT / f"{name}.vars")
        (OUT / f"{name}.console").write_text("")

    @contextmanager
    def powered(self, memory_mib: int, *more: str) -> Iterator[None]:
        network = ["user,id=net,restrict=on", f"hostfwd=tcp:127.0.0.1:{self.api_port}-:4646",
                   f"hostfwd=tcp:127.0.0.1:{self.answer_port}-:8080", f"guestfwd=tcp:{':'.join(ECHO)}-cmd:cat",
                   f"guestfwd=tcp:{REGISTRY}-cmd:busybox nc 127.0.0.1 {self.registry_port}"]
        words = f"""qemu-system-x86_64 -machine q35 -accel tcg,thread=single -icount shift=0 -rtc clock=vm
            -plugin file={BIN}/bench-mark-counter.so -cpu EPYC -smp 1 -m {memory_mib} -nodefaults -display none
            -name debug-threads=on -device intel-iommu -device virtio-rng-pci
            -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd
            -drive if=pflash,format=raw,file={OUT}/{self.name}.vars
            -drive if=none,id=disk,format=raw,cache=unsafe,file={self.disk} -device nvme,serial=a,drive=disk
            -device virtio-net-pci,netdev=net,romfile=
            -chardev file,id=console,path={OUT}/{self.name}.console,append=on -serial chardev:console""".split()
        with self.log.open("w") as log:
            self.qemu = subprocess.Popen([*words, "-netdev", ",".join(network), *more], stdin=subprocess.DEVNULL,
                                         stderr=log)
        try:
            yield
        finally:
            self.qemu.terminate()
            self.qemu.wait()

    def until[T](self, what: str, attempt: Callable[[], T | None]) -> T:
        deadline = time.monotonic() + DEADLINE_S
        while time.monotonic() < deadline and self.qemu.poll() is None:
            try:
                if result := attempt():
                    return result
            except OSError:
                pass
            time.sleep(1)
        raise SystemExit(f"{self.name}: gave up waiting until {what}; see {OUT}/{self.name}.console and .qemu")

    def api(self, path: str, body: Any = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        with urllib.request.urlopen(f"http://127.0.0.1:{self.api_port}/v1/{path}", data, timeout=20) as reply:
            return json.load(reply)

    def await_agent(self) -> None:
        self.until("the node is ready", lambda: any(node["Status"] == "ready" for node in self.api("nodes")))

    def submit(self, kind: str, task: dict[str, Any], **group: Any) -> str:
        self.jobs += 1
        name = f"bench-{self.jobs}"
        task = {"Name": "t", "Resources": {"CPU": 100, "MemoryMB": 64}, **task,
                "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}
        group = {"Name": "g", "Tasks": [task], "EphemeralDisk": {"SizeMB": 10}, **group}
        self.api("jobs", {"Job": {"ID": name, "Type": kind, "TaskGroups": [group]}})
        return name

    def start(self, task: dict[str, Any]) -> str:
        """Submits a task that gets one try."""
        return self.submit("batch", task, RestartPolicy={"Attempts": 0, "Mode": "fail"},
                           ReschedulePolicy={"Attempts": 0, "Unlimited": False})

    def run(self, task: dict[str, Any]) -> None:
        name = self.start(task)
        ended = self.until(f"{name} ends", lambda: [alloc for alloc in self.api(f"job/{name}/allocations")
                                                    if alloc["ClientStatus"] in ("complete", "failed")])
        if ended[0]["ClientStatus"] == "failed":
            events = [event["DisplayMessage"] for event in ended[0]["TaskStates"]["t"]["Events"]]
            raise SystemExit(f"{self.name}: {task} failed: {events}")

    @contextmanager
    def instant_devices(self) -> Iterator[None]:
        """Lets QEMU's devices, and the echo server, run before the guest's next instruction.

        Otherwise the host's load decides whether the guest sleeps for a request, which takes more instructions.
        """

        def place(processors: set[int], policy: int, priority: int) -> None:
            for thread in Path(f"/proc/{self.qemu.pid}/task").iterdir():
                with suppress(FileNotFoundError, ProcessLookupError):  # threads of the disk come and go
                    os.sched_setaffinity(int(thread.name), processors)
                    if "TCG" not in (thread / "comm").read_text():
                        os.sched_setscheduler(int(thread.name), policy, os.sched_param(priority))

        usual = os.sched_getaffinity(0)
        place({max(usual)}, os.SCHED_FIFO, 1)
        yield
        place(usual, os.SCHED_OTHER, 0)

    def count(self, task: dict[str, Any]) -> Costs:
        """Instructions an operation, in a task that runs `bench-task count`."""
        before = self.log.stat().st_size
        with self.instant_devices():
            self.run(task)
        rounds = [line.split() for line in self.log.read_text()[before:].splitlines() if line.startswith("round ")]
        return {name: low(int(words[2]) for words in rounds if int(words[1]) == number) / operations
                for number, (name, operations) in enumerate(WORKLOADS.items(), 1)}

    def count_container(self) -> Costs:
        return self.count({"Driver": "docker", "Config": {"image": IMAGE, "args": ["count", "/", *ECHO]}})

    def start_answering(self) -> Answer:
        """Nomad's default delay before a restart, 15 s, would be most of its boot."""
        task = {"Driver": "docker", "Config": {"image": IMAGE, "args": ["answer", "8080"], "ports": ["answer"]}}
        self.submit("service", task, Networks=[{"ReservedPorts": [{"Label": "answer", "Value": 8080}]}],
                    RestartPolicy={"Attempts": 10, "Delay": 1_000_000, "Mode": "delay"})
        return next(self.answers())

    def answers(self) -> Iterator[Answer]:
        """Calls the container ten times a second. A call may hang while the guest is away, so calls overlap."""
        calls: dict[socket.socket, bytes] = {}
        deadline = time.monotonic() + DEADLINE_S
        try:
            while time.monotonic() < deadline and self.qemu.poll() is None:
                call = socket.socket()
                call.connect_ex(("127.0.0.1", self.answer_port))
                calls[call] = b""
                time.sleep(0.1)
                ended = list(calls)[:-20]
                for call in select.select(calls, [], [], 0)[0]:
                    try:
                        more = call.recv(4096)
                    except OSError:
                        more = b""
                    calls[call] += more
                    if not more and call not in ended:
                        ended.append(call)
                for call in ended:
                    call.close()
                    if b"Buffers:" in (text := calls.pop(call)):
                        yield Answer.parse(text.decode())
        finally:
            for call in calls:
                call.close()
        raise SystemExit(f"{self.name}: the container does not answer; see {OUT}/{self.name}.console")

    def across_reboot(self, cause: Callable[[], object]) -> tuple[Answer, Answer]:
        """The last answer before the reboot that `cause` leads to, and the first after it."""
        answers = self.answers()
        last = next(answers)
        cause()
        while (answer := next(answers)).kernel_start < last.powered:
            last = max(last, answer, key=lambda one: one.powered)
        return last, answer

    def settled(self) -> tuple[Answer, Answer]:
        """The first answer, and one ten seconds later."""
        answers = self.answers()
        first = next(answers)
        return first, next(answer for answer in answers if answer.uptime > first.uptime + 10)

    def await_power_off(self) -> None:
        self.qemu.wait(DEADLINE_S)
