"""firmware_state.py SOCKET FILE: stops the machine behind a QMP socket at its first disk read, and saves it in FILE.

The machine's disk has the id "disk" and is throttled to one request a second, so that it is caught before it read
more than the partition table. Two hundred machines then start from there, each with a disk of its own.
"""
import json
import socket
import sys
import time

qmp = socket.socket(socket.AF_UNIX)
qmp.connect(sys.argv[1])
lines = qmp.makefile("rw")


def ask(name, **arguments):
    lines.write(json.dumps({"execute": name, "arguments": arguments}) + "\n")
    lines.flush()
    while True:
        answer = json.loads(lines.readline())  # an end without an answer is an error here
        if "error" in answer:
            sys.exit(name + ": " + answer["error"]["desc"])
        if "return" in answer:
            return answer["return"]


def has_read():
    return any(one["stats"]["rd_operations"] for one in ask("query-blockstats") if one["device"] == "disk")


lines.readline()
ask("qmp_capabilities")
while not has_read():
    time.sleep(0.01)
# It is saved while it runs, or it would stand still in whoever takes it up.
# Any pause is allowed, so that this takes one pass.
ask("migrate-set-parameters", **{"downtime-limit": 60000, "max-bandwidth": 1 << 40})
ask("migrate", uri="file:" + sys.argv[2])
while (status := ask("query-migrate")["status"]) != "completed":
    if status == "failed":
        sys.exit("the machine's state was not saved")
    time.sleep(0.02)
ask("quit")
