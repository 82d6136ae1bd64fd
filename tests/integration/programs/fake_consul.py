"""As much of `consul agent -dev` as consul_checks.sh needs. consul_real.sh runs the same checks against the real one.

    fake_consul.py PORT

It runs HTTP and TCP checks itself, lets TTL checks expire and holds blocking queries. One index counts all changes.
"""

import base64
import http.client
import re
import socket
import sys
import threading
import time
import urllib.request
from dataclasses import dataclass, field
from typing import Any

from fake_server import STATE, Refusal, Request, Routes, serve

NODE = {"Node": "node", "Address": "127.0.0.1", "Datacenter": "dc1"}
SELF = {"Config": {"Version": "1.20.0", "Datacenter": "dc1", "NodeName": "node"}}
UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}


@dataclass
class Check:
    service_id: str
    definition: dict[str, Any]
    kind: str  # HTTP, TCP or TTL
    status: str
    output: str = ""
    updated: float = field(default_factory=time.monotonic)


services: dict[str, Any] = {}
checks: dict[str, Check] = {}
keys: dict[str, bytes] = {}
index = 1


def changed() -> None:
    global index
    index += 1
    STATE.notify_all()


def block(request: Request) -> None:
    STATE.wait_for(lambda: index > int(request.query.get("index", 0)), timeout=300)
    request.answer_headers["X-Consul-Index"] = str(index)


def seconds(duration: str) -> float:
    parts = re.findall(r"([\d.]+)(ns|us|ms|s|m|h)", duration)
    if not parts:
        raise Refusal(400, f"invalid duration {duration!r}")
    return sum(float(number) * UNITS[unit] for number, unit in parts)


def set_status(check: Check, status: str, output: str) -> None:
    if (check.status, check.output) != (status, output):
        check.status, check.output = status, output
        changed()


def probe(check: Check) -> tuple[str, str]:
    target, timeout = check.definition[check.kind], seconds(check.definition.get("Timeout", "10s"))
    try:
        if check.kind == "HTTP":
            urllib.request.urlopen(target, timeout=timeout).close()
        else:
            socket.create_connection(target.rsplit(":", 1), timeout).close()
    except (OSError, http.client.HTTPException) as error:
        return "critical", str(error)
    return "passing", ""


def run_check(check_id: str, check: Check, period: float) -> None:
    while checks.get(check_id) is check:
        result = None if check.kind == "TTL" else probe(check)
        with STATE:
            if result:
                set_status(check, *result)
            elif time.monotonic() > check.updated + period:
                set_status(check, "critical", "TTL expired")
        time.sleep(min(period, 1))


def remove_checks(service_id: str) -> None:
    for check_id in [check_id for check_id, check in checks.items() if check.service_id == service_id]:
        del checks[check_id]


def register(request: Request) -> None:
    asked = request.json()
    if asked["ID"] in services and keys.pop("fake/refuse-next-change", None):
        raise Refusal(500, "No cluster leader")

    service = {"Tags": [], "Address": "", "Meta": {}, "Weights": {"Passing": 1, "Warning": 1}, **asked}
    service["Service"] = service.pop("Name")
    services[service["ID"]] = service

    remove_checks(service["ID"])
    for number, definition in enumerate(service.pop("Checks", []), 1):
        kind = next((kind for kind in ("HTTP", "TCP", "TTL") if kind in definition), None)
        if kind is None:
            raise Refusal(400, "Invalid check: the fake runs only HTTP, TCP and TTL checks")
        period = seconds(definition.get("TTL" if kind == "TTL" else "Interval", ""))
        check_id = definition.get("CheckID", f"service:{service['ID']}:{number}")
        checks[check_id] = Check(service["ID"], definition, kind, definition.get("Status", "critical"))
        threading.Thread(target=run_check, args=(check_id, checks[check_id], period), daemon=True).start()
    changed()


def deregister(_: Request, service_id: str) -> None:
    if services.pop(service_id, None) is None:
        raise Refusal(404, f"Unknown service {service_id}")
    remove_checks(service_id)
    changed()


def update_check(request: Request, check_id: str) -> None:
    if check_id not in checks or checks[check_id].kind != "TTL":
        raise Refusal(404, f"CheckID {check_id} does not have associated TTL")
    checks[check_id].updated = time.monotonic()
    set_status(checks[check_id], request.json()["Status"], request.json().get("Output", ""))


def checks_of(service_id: str) -> list[Any]:
    return [
        {"CheckID": check_id, "Name": check.definition.get("Name", ""), "ServiceID": service_id}
        | {"Status": check.status, "Output": check.output, "Type": check.kind.lower()}
        for check_id, check in checks.items()
        if check.service_id == service_id
    ]


def health(request: Request, name: str) -> Any:
    block(request)
    found = [service for service in services.values() if service["Service"] == name]
    entries = [{"Node": NODE, "Service": service, "Checks": checks_of(service["ID"])} for service in found]
    if "passing" not in request.query:
        return entries
    return [entry for entry in entries if all(check["Status"] == "passing" for check in entry["Checks"])]


def catalog(request: Request, name: str) -> Any:
    block(request)
    tag = request.query.get("tag")
    return [
        {**NODE, "ServiceID": service["ID"], "ServiceAddress": service["Address"], "ServicePort": service["Port"]}
        for service in services.values()
        if service["Service"] == name and (tag is None or tag in service["Tags"])
    ]


def read_key(request: Request, key: str) -> Any:
    block(request)
    if key not in keys:
        raise Refusal(404, None)
    return [{"Key": key, "Value": base64.b64encode(keys[key]).decode(), "ModifyIndex": index}]


def write_key(request: Request, key: str) -> bool:
    keys[key] = request.body
    changed()
    return True


ROUTES: Routes = {
    "GET status/leader": lambda _: "127.0.0.1:8300",
    "GET agent/self": lambda _: SELF,
    "GET agent/services": lambda _: dict(services),
    "PUT agent/service/register": register,
    "PUT agent/service/deregister/(.+)": deregister,
    "PUT agent/check/update/(.+)": update_check,
    "GET health/service/(.+)": health,
    "GET catalog/service/(.+)": catalog,
    "GET kv/(.+)": read_key,
    "PUT kv/(.+)": write_key,
}

if __name__ == "__main__":
    serve(int(sys.argv[1]), ROUTES, empty_status=200)
