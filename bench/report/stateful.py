"""The measurements of bench/report/stateful. Each prints its figures on one line."""

import json
import socket
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from services import anonymous_kib, api, cpu_seconds, statuses, until

STREAM_MB = 500
NEW_KEY = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def start_ms(name: str, mounted: bool) -> float:
    """From the node's receiving a task to its start."""
    task: dict[str, Any] = {"Name": "t", "Driver": "exec", "Config": {"command": "/bin/true"}}
    group: dict[str, Any] = {"Name": "g", "Tasks": [task]}
    if mounted:
        group["Volumes"] = {"data": {"Name": "data", "Type": "host", "Source": "data"}}
        task["VolumeMounts"] = [{"Volume": "data", "Destination": "/data"}]
    api("/v1/jobs", {"Job": {"ID": name, "Type": "batch", "TaskGroups": [group]}})
    until(lambda: statuses(name) == ["complete"], 0.02)
    events = api(f"/v1/job/{name}/allocations")[0]["TaskStates"]["t"]["Events"]
    times = {event["Type"]: int(event["Time"]) for event in events}
    return (times["Started"] - times["Received"]) / 1e6


def starts() -> None:
    pairs = [(start_ms(f"plain{i}", False), start_ms(f"mounted{i}", True)) for i in range(40)]
    plain, mounted = (statistics.median(column) for column in zip(*pairs, strict=True))
    print(f"{plain:.1f} {mounted:.1f} {mounted - plain:.2f}")


def make_certificate(work: Path, name: str, *words: str) -> None:
    files = ["-keyout", f"{name}.key", "-out", f"{name}.crt"]
    subprocess.run([*NEW_KEY, "-subj", f"/CN={name}", *files, *words], cwd=work, check=True, capture_output=True)
    (work / f"{name}.pem").write_text((work / f"{name}.crt").read_text() + (work / f"{name}.key").read_text())


def start_sidecar(program: str, work: Path, name: str, routes: dict[str, Any]) -> subprocess.Popen[bytes]:
    make_certificate(work, name, "-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE",
                     "-addext", f"subjectAltName=URI:spiffe://example.org/ns/default/dc/dc1/svc/{name}")
    for folder in ("secrets", "tmp"):
        (work / name / folder).mkdir(parents=True)
    files = {"Certificate": f"{name}.crt", "Key": f"{name}.key", "Authority": "ca.crt"}
    identity = {key: (work / file).read_text() for key, file in files.items()}
    (work / name / "secrets/identity.json").write_text(json.dumps(identity))
    (work / name / "secrets/routes.json").write_text(json.dumps({"Service": name, "OtherSources": True, **routes}))
    return subprocess.Popen([program, "__connect-proxy", str(work)], cwd=work / name)


def start_haproxy(work: Path, name: str, bind: str, server: str) -> subprocess.Popen[bytes]:
    timeouts = "".join(f" timeout {what} 1m\n" for what in ("connect", "client", "server"))
    text = f"global\n nbthread 1\n maxconn 100\nlisten one\n mode tcp\n{timeouts} bind {bind}\n server one {server}\n"
    (work / f"{name}.cfg").write_text(text)
    return subprocess.Popen(["haproxy", "-f", f"{name}.cfg"], cwd=work)


def stream(sink: socket.socket, port: int, pair: list[subprocess.Popen[bytes]]) -> tuple[float, float]:
    """MB a second, and MB for a second of the two proxies' processor time."""
    def send() -> None:
        with socket.create_connection(("127.0.0.1", port)) as out:
            megabyte = bytes(1_000_000)
            for _ in range(STREAM_MB):
                out.sendall(megabyte)

    def cpu() -> float:
        return sum(cpu_seconds(str(process.pid)) for process in pair)

    began, used, total, buffer = time.monotonic(), cpu(), 0, bytearray(1 << 20)
    threading.Thread(target=send).start()
    with sink.accept()[0] as incoming:
        while count := incoming.recv_into(buffer):
            total += count
    if total != STREAM_MB * 1_000_000:
        sys.exit(f"stateful.py: only {total} bytes came through port {port}")
    return STREAM_MB / (time.monotonic() - began), STREAM_MB / (cpu() - used)


def proxies(program: str, directory: str, first_port: str) -> None:
    work, port = Path(directory), int(first_port)
    at = [f"127.0.0.1:{port + i}" for i in range(6)]
    make_certificate(work, "ca")
    upstream = {"Service": "api", "Listen": at[2], "Endpoints": [{"Address": at[1]}]}
    ours = [start_sidecar(program, work, "api", {"Listen": at[1], "Local": at[0]}),
            start_sidecar(program, work, "web", {"Listen": at[3], "Upstreams": [upstream]})]
    mutual = "ca-file ca.crt verify required"
    theirs = [start_haproxy(work, "api", f"{at[4]} ssl crt api.pem {mutual}", at[0]),
              start_haproxy(work, "web", at[5], f"{at[4]} ssl crt web.pem {mutual}")]
    try:
        with socket.create_server(("127.0.0.1", port)) as sink:
            sink.settimeout(60)
            time.sleep(3)
            rounds = [(*stream(sink, port + 2, ours), *stream(sink, port + 5, theirs)) for _ in range(3)]
        rate, work_done, peer_rate, peer_work = (statistics.median(column) for column in zip(*rounds, strict=True))
        print(f"{rate:.0f} {peer_rate:.0f} {rate / peer_rate:.2f} {work_done:.0f} {peer_work:.0f}",
              f"{work_done / peer_work:.2f} {anonymous_kib(str(ours[0].pid))}")
    finally:
        for process in ours + theirs:
            process.kill()
            process.wait()


if __name__ == "__main__":
    if sys.argv[1] == "starts":
        starts()
    else:
        proxies(*sys.argv[2:])
