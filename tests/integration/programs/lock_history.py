"""Contends for one lock through Consul's API, and checks that the history is linearizable.

    lock_history.py DIRECTORY ADDRESS...

It appends a line to DIRECTORY/acquired for each success, and ends when DIRECTORY/stop exists. The check is the search
of Wing and Gong: is there an order of the calls, within their times, that one lock on one machine would have answered
in the same way?
"""

import http.client
import json
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

WORKERS = 5
PATIENCE = 120


@dataclass
class Call:
    verb: str  # acquire, release, read or destroy
    session: str
    begin: float
    end: float
    answer: Any  # None: unknown, so it may or may not have had its effect


def holders_after(call: Call, holder: str) -> set[str]:
    """The model. Empty if a lock with this holder cannot give the call's answer."""
    if call.verb == "read":
        return {holder} if call.answer == holder else set()
    if call.verb == "destroy":
        return {"" if holder == call.session else holder}

    acquires = call.verb == "acquire"
    works = holder == call.session or (acquires and not holder)
    after = (call.session if acquires else "") if works else holder
    if call.answer is None:
        return {holder, after}
    return {after} if call.answer == works else set()


def is_linearizable(histories: list[list[Call]]) -> bool:
    states = {((0,) * len(histories), "")}
    for _ in range(sum(map(len, histories))):
        following = set()
        for places, holder in states:
            waiting = {i: calls[places[i]] for i, calls in enumerate(histories) if places[i] < len(calls)}
            first_end = min(call.end for call in waiting.values())
            for i, call in waiting.items():
                if call.begin <= first_end:
                    moved = (*places[:i], places[i] + 1, *places[i + 1 :])
                    following |= {(moved, after) for after in holders_after(call, holder)}
        states = following
    return bool(states)


def ask(address: str, method: str, route: str, body: str = "") -> Any:
    """None unless the answer is a 200."""
    connection = http.client.HTTPConnection(address, timeout=15)
    try:
        connection.request(method, f"/v1/{route}", body)
        response = connection.getresponse()
        return json.load(response) if response.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def insist(address: str, route: str, body: str = "") -> Any:
    end = time.monotonic() + PATIENCE
    while (answer := ask(address, "PUT", route, body)) is None:
        if time.monotonic() > end:
            raise TimeoutError(route)
        time.sleep(0.05)
    return answer


def use_session(address: str, directory: Path, rng: random.Random) -> list[Call]:
    session = insist(address, "session/create", '{"LockDelay": "0s", "Checks": []}')["ID"]
    calls = []
    for verb in rng.choices(["acquire", "release", "read"], k=rng.randint(1, 30)):
        time.sleep(rng.random() / 100)
        begin = time.monotonic()
        if verb == "read":
            if pairs := ask(address, "GET", "kv/contended?consistent"):
                calls.append(Call(verb, session, begin, time.monotonic(), pairs[0].get("Session", "")))
            continue

        answer = ask(address, "PUT", f"kv/contended?{verb}={session}")
        calls.append(Call(verb, session, begin, time.monotonic(), answer))
        if answer is None:
            break
        if answer and verb == "acquire":
            with open(directory / "acquired", "a") as progress:
                print(session, file=progress)

    # A call without an answer may have its effect until its session is destroyed.
    begin = time.monotonic()
    insist(address, f"session/destroy/{session}")
    end = time.monotonic()
    if calls and calls[-1].answer is None:
        calls[-1].end = end
    return [*calls, Call("destroy", session, begin, end, True)]


def contend(address: str, directory: Path, seed: int) -> list[Call]:
    rng = random.Random(seed)
    calls: list[Call] = []
    while not (directory / "stop").exists():
        calls += use_session(address, directory, rng)
    return calls


def with_second_holder(calls: list[Call]) -> list[Call]:
    """The planted fault: a worker that is never refused."""
    return [replace(call, answer=True) if call.verb == "acquire" else call for call in calls]


def main(directory: Path, addresses: list[str]) -> None:
    with ThreadPoolExecutor(WORKERS) as pool:
        histories = list(pool.map(lambda i: contend(addresses[i % len(addresses)], directory, i), range(WORKERS)))

    calls = sorted((call for history in histories for call in history), key=lambda call: call.begin)
    if not is_linearizable(histories):
        print(*calls, sep="\n")
        sys.exit("the history is not linearizable")
    if is_linearizable([with_second_holder(histories[0]), *histories[1:]]):
        sys.exit("a planted second holder was not found")

    granted = sum(call.verb == "acquire" and call.answer is True for call in calls)
    unknown = sum(call.answer is None for call in calls)
    print(f"linearizable: {len(calls)} calls, {granted} locks granted, {unknown} without an answer")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
