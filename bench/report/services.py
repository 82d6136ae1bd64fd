"""The measurements of bench/report/services. Each prints its figures on one line."""

import json
import os
import socket
import statistics
import sys
import threading
import time
import urllib.request
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

SECOND = 1_000_000_000
NODE_IP = "10.99.0.1"
TARGET_PORT = 8081
ON_FIRST_NODE = [{"LTarget": "${node.class}", "Operand": "!=", "RTarget": "reader"}]


def ask(url: str, body: Any = None, method: str = "") -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, method=method or ("GET" if data is None else "PUT"))
    with urllib.request.urlopen(request, timeout=120) as answer:
        return json.loads(answer.read() or "null")


def api(path: str, body: Any = None, method: str = "") -> Any:
    return ask(os.environ["STEPPE_ADDR"] + path, body, method)


def until(holds: Callable[[], object], pause: float = 0.2) -> None:
    end = time.monotonic() + 300
    while not holds():
        if time.monotonic() > end:
            sys.exit("services.py: waited five minutes in vain")
        time.sleep(pause)


def cpu_seconds(pid: str) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / SECOND


def anonymous_kib(pid: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])


def run_job(name: str, count: int, group: dict[str, Any], task: dict[str, Any] | None = None, **job: Any) -> None:
    sleeper = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "sleep", "args": ["3600"]},
               "Resources": {"CPU": 10, "MemoryMB": 10}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
               **(task or {})}
    group = {"Name": "g", "EphemeralDisk": {"SizeMB": 10}, "Tasks": [sleeper], **group}
    if job.get("Type") != "system":
        group["Count"] = count
    api("/v1/jobs", {"Job": {"ID": name, "TaskGroups": [group], **job}})
    until(lambda: statuses(name).count("running") == count)


def statuses(name: str) -> list[str]:
    return [alloc["ClientStatus"] for alloc in api(f"/v1/job/{name}/allocations")]


def stop_job(name: str) -> None:
    api(f"/v1/job/{name}", method="DELETE")
    until(lambda: "running" not in statuses(name))


class Target(BaseHTTPRequestHandler):
    status = 200
    failed_at = 0.0

    def do_GET(self) -> None:
        if Target.status != 200 and not Target.failed_at:
            Target.failed_at = time.monotonic()
        self.send_error(Target.status)

    def log_message(self, *_: Any) -> None:
        pass


class TargetServer(HTTPServer):
    # Nomad sends its checks in bursts. With a short backlog, the kernel drops connections and checks time out.
    request_queue_size = 2048


def serve_target() -> None:
    threading.Thread(target=TargetServer((NODE_IP, TARGET_PORT), Target).serve_forever, daemon=True).start()


def checked_service(name: str, count: int, interval: int) -> dict[str, Any]:
    own = [{"Name": f"c{n}", "Type": "http", "Path": "/", "Interval": interval * SECOND, "Timeout": 5 * SECOND}
           for n in range(count)]
    return {"Name": name, "Address": NODE_IP, "PortLabel": str(TARGET_PORT), "Checks": own}


def checks(pid: str) -> str:
    """Percent of a core, and KiB a check, above the same allocations without checks."""
    def state(checks_each: int) -> tuple[float, int]:
        service = {**checked_service("checked", checks_each, 10), "Provider": "nomad"}
        run_job(f"checks{checks_each}", 10, {"Services": [service]}, Update={"MaxParallel": 0})
        time.sleep(5)
        before = cpu_seconds(pid)
        time.sleep(20)
        seen = (cpu_seconds(pid) - before) / 20 * 100, anonymous_kib(pid)
        if checks_each:
            alloc = api(f"/v1/job/checks{checks_each}/allocations")[0]["ID"]
            assert [one["Status"] for one in api(f"/v1/client/allocation/{alloc}/checks").values()] == ["success"] * 100
        stop_job(f"checks{checks_each}")
        return seen

    serve_target()
    idle, busy = state(0), state(100)
    return f"{busy[0] - idle[0]:.2f} {(busy[1] - idle[1]) / 1000:.1f}"


def begin(pid: str) -> str:
    """CPU milliseconds from submitting a group with 100, 300 and 500 checks until the catalogue has all passing."""
    def cost(count: int) -> str:
        name = f"begin{count}"
        service = checked_service(name, count, 60)

        before = cpu_seconds(pid)
        run_job(name, 1, {"Services": [service]}, Update={"MaxParallel": 0})
        until(lambda: ask(f"http://127.0.0.1:8500/v1/health/service/{name}?passing"), 1)
        used = cpu_seconds(pid) - before

        stop_job(name)
        return f"{used * 1000:.0f}"

    serve_target()
    return " ".join(cost(count) for count in (100, 300, 500))


def query(name: str) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return bytes.fromhex("1234 0100 0001 0000 0000 0000") + labels + bytes.fromhex("00 0001 0001")


def dns(pid: str, http_port: str, dns_port: str) -> str:
    """Answers of three addresses a processor second."""
    for n in range(3):
        ask(f"http://127.0.0.1:{http_port}/v1/agent/service/register",
            {"ID": f"w{n}", "Name": "w", "Address": f"10.1.0.{n}"})
    time.sleep(2)
    packet, rounds, window = query("w.service.consul"), 1000, 32
    with socket.socket(type=socket.SOCK_DGRAM) as link:
        link.connect(("127.0.0.1", int(dns_port)))
        link.settimeout(10)
        before = cpu_seconds(pid)
        for _ in range(rounds):
            for _ in range(window):
                link.send(packet)
            for _ in range(window):
                assert link.recv(4096)[7] == 3
    return f"{rounds * window / (cpu_seconds(pid) - before):.0f}"


def change(pid: str) -> str:
    """Processor microseconds for one change of a check, in a small catalogue and in a large one."""
    agent = "http://127.0.0.1:8500/v1"

    def batch() -> float:
        before = cpu_seconds(pid)
        for n in range(200):
            ask(f"{agent}/agent/check/{'pass' if n % 2 else 'fail'}/service:flip", method="PUT")
        return (cpu_seconds(pid) - before) / 200 * 1e6

    def cost() -> float:
        """A batch costs so little that the agent's periodic work within it would show."""
        return statistics.median(batch() for _ in range(25))

    ask(f"{agent}/agent/service/register", {"Name": "flip", "Check": {"TTL": "1h"}})
    small = cost()
    for job in range(10):
        run_job(f"many{job}", 10, {"Services": [{"Name": f"s{job}-{n}"} for n in range(100)]},
                Update={"MaxParallel": 0})
    until(lambda: len(ask(f"{agent}/catalog/services")) > 1000)
    time.sleep(3)
    large = cost()
    for job in range(10):
        stop_job(f"many{job}")
    return f"{small:.0f} {large:.0f}"


def spread(nodes: str, work: str) -> str:
    """Median milliseconds from a check's failing answer until the last node's DNS and template have it."""
    count = int(nodes)
    serve_target()
    until(lambda: [node["Status"] for node in api("/v1/nodes")].count("ready") == count + 1)
    service = checked_service("target", 1, 1)
    run_job(f"target{count}", 1, {"Services": [service]}, Constraints=ON_FIRST_NODE)
    template = {"EmbeddedTmpl": '{{ len (service "target") }}', "DestPath": f"local/{count}", "ChangeMode": "noop"}
    run_job(f"reader{count}", count, {}, {"Templates": [template]}, Type="system",
            Constraints=[{**ON_FIRST_NODE[0], "Operand": "="}])
    files = list(Path(work).glob(f"n*/alloc/*/t/local/{count}"))
    assert len(files) == count
    link = socket.socket(type=socket.SOCK_DGRAM)
    link.settimeout(10)

    def everywhere(instances: int) -> None:
        for n in range(1, count + 1):
            def resolved(port: int = 11000 + n) -> bool:
                link.sendto(query("target.service.consul"), ("127.0.0.1", port))
                return link.recv(4096)[7] == instances
            until(resolved, 0.002)
        until(lambda: all(file.read_text() == str(instances) for file in files), 0.002)

    took = []
    for _ in range(5):
        Target.status, Target.failed_at = 200, 0.0
        everywhere(1)
        Target.status = 500
        everywhere(0)
        took.append(time.monotonic() - Target.failed_at)
    stop_job(f"target{count}")
    stop_job(f"reader{count}")
    return f"{statistics.median(took) * 1000:.0f}"


if __name__ == "__main__":
    parts: dict[str, Callable[..., str]] = {
        "checks": checks, "begin": begin, "dns": dns, "change": change, "spread": spread}
    print(parts[sys.argv[1]](*sys.argv[2:]))
