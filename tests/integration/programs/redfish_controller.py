#!/usr/bin/env python3
"""Runs the Redfish emulator of sushy-tools with one system, whose power is a process.

    redfish_controller.py DIR ADDRESS PORT

DIR/start starts that process and writes DIR/pid. DIR has controller.crt and controller.key, and gets a line in `resets`
for each request. The user is admin, with the password open-sesame.
"""

import importlib
import logging
import os
import signal
import subprocess
import sys
from pathlib import Path

HOME = Path(sys.argv[1]).resolve()


def process_id() -> int | None:
    try:
        number = int((HOME / "pid").read_text())
        return None if ") Z " in Path(f"/proc/{number}/stat").read_text() else number
    except (OSError, ValueError):
        return None


def get_power_state(_driver: object, _system: str) -> str:
    return "On" if process_id() else "Off"


def set_power_state(_driver: object, _system: str, state: str) -> None:
    with open(HOME / "resets", "a") as resets:
        print(state, file=resets)

    running = process_id()
    if running and state != "On":
        os.kill(running, signal.SIGKILL)
    if state == "ForceRestart" or (state == "On" and not running):
        subprocess.run([HOME / "start"], check=True)


def main() -> None:
    bcrypt = importlib.import_module("bcrypt")
    (HOME / "users").write_bytes(b"admin:" + bcrypt.hashpw(b"open-sesame", bcrypt.gensalt(4)) + b"\n")

    driver = importlib.import_module("sushy_tools.emulator.resources.systems.fakedriver").FakeDriver
    driver.get_power_state = get_power_state
    driver.set_power_state = set_power_state

    app = importlib.import_module("sushy_tools.emulator.main").app
    app.configure(extra_config={"SUSHY_EMULATOR_FAKE_DRIVER": True, "SUSHY_EMULATOR_AUTH_FILE": str(HOME / "users"),
                                "SUSHY_EMULATOR_STATE_DIR": str(HOME / "emulator")})
    logging.basicConfig(level=logging.INFO)
    app.run(host=sys.argv[2], port=int(sys.argv[3]), ssl_context=(HOME / "controller.crt", HOME / "controller.key"))


if __name__ == "__main__":
    main()
