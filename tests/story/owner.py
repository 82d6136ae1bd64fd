"""The owner's shell: runs commands, acts on hosts, and keeps a transcript of both."""

import json
import os
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

COMMAND_SECONDS = 240
ADMINISTRATOR = "administrator"


class Failure(Exception):
    """The cluster has broken a promise. The message begins with the name of the check."""


def retry[T](action: Callable[[], T], seconds: float = 90, on: type[Failure] = Failure) -> T:
    deadline = time.monotonic() + seconds
    while True:
        try:
            return action()
        except on:
            if time.monotonic() > deadline:
                raise
        time.sleep(1)


def describe_exit(done: subprocess.CompletedProcess[str]) -> str:
    return f"command: `{shlex.join(done.args)}` exited with {done.returncode}:\n{done.stdout}{done.stderr}"


def require_exit(done: subprocess.CompletedProcess[str], accept: tuple[int, ...]) -> subprocess.CompletedProcess[str]:
    if done.returncode not in accept:
        raise Failure(describe_exit(done))
    return done


class Owner:
    def __init__(self) -> None:
        self.transcript: list[str] = []
        self.tokens: dict[str, str] = {}  # by team, whose namespace has the same name
        self.actors: set[str] = set()  # who has changed something in this step
        self.work_around: Callable[[str], bool] = lambda _: False  # given a command's failure; true repeats the command
        self._environment = dict(os.environ)
        self._requests = os.fdopen(3, "w", buffering=1)
        self._answers = os.fdopen(4)
        self._began = time.monotonic()

    def note(self, line: str) -> None:
        self.transcript.append(line)
        print(f"{time.monotonic() - self._began:5.0f} s {line}")

    def site(self, *words: str) -> None:
        """Calls a function of tests/integration/lib/site.sh or of `run`."""
        self.note(shlex.join(words))
        self.actors.add(ADMINISTRATOR)
        self._call(*words)

    def root_of(self, host: str) -> Path:
        """Returns the path at which a check sees the host's files."""
        self._call("export_root_of", host)
        return Path(self._environment["HOST_ROOT"])

    def _call(self, *words: str) -> None:
        print(shlex.join(words), file=self._requests)

        answer = json.loads(self._answers.readline())
        self._environment = answer["environment"]
        if answer["status"] != 0:
            raise Failure(f"command: `{shlex.join(words)}` exited with {answer['status']}")

    def run(self, *words: str, team: str = ADMINISTRATOR, given: str = "", accept: tuple[int, ...] = (0,)) -> str:
        """Runs a `steppe` command that changes something, and returns all that it printed."""
        pipe = f"echo {shlex.quote(given)} | " if given else ""
        login = "" if team == ADMINISTRATOR else f"NOMAD_NAMESPACE={team} NOMAD_TOKEN=${team} "
        line = f"{pipe}{login}steppe {shlex.join(words)}"
        self.note(line)
        self.actors.add(team)

        tries = [self._execute(words, team, given)]
        if tries[0].returncode != 0 and self.work_around(describe_exit(tries[0])):
            self.note(line)
            tries.append(self._execute(words, team, given))

        require_exit(tries[-1], accept)
        return "".join(done.stdout + done.stderr for done in tries)

    def read(self, *words: str, team: str = ADMINISTRATOR, accept: tuple[int, ...] = (0,)) -> str:
        """Runs a `steppe` command that only reads. It is repeated if it fails, as during an election."""
        return retry(lambda: require_exit(self._execute(words, team, ""), accept).stdout, 60)

    def query(self, *words: str, team: str = ADMINISTRATOR, accept: tuple[int, ...] = (0,)) -> Any:
        return json.loads(self.read(*words, "-json", team=team, accept=accept))

    def api(self, route: str) -> Any:
        """`operator api` prints a refusal as it would the answer, and exits with 0."""

        def ask() -> Any:
            text = self.read("operator", "api", route)
            try:
                return json.loads(text)
            except json.JSONDecodeError as error:
                raise Failure(f"command: `steppe operator api {route}` answered: {text}") from error

        return retry(ask, 60)

    def _execute(self, words: tuple[str, ...], team: str, given: str) -> subprocess.CompletedProcess[str]:
        environment = dict(self._environment)
        if team != ADMINISTRATOR:
            environment |= {"NOMAD_NAMESPACE": team, "NOMAD_TOKEN": self.tokens[team]}

        command = ["steppe", *words]
        try:
            return subprocess.run(
                command, env=environment, input=given + "\n", capture_output=True, text=True, timeout=COMMAND_SECONDS
            )
        except subprocess.TimeoutExpired as late:
            output = ((late.stdout or b"") + (late.stderr or b"")).decode()
            raise Failure(f"command: `{shlex.join(command)}` took over {COMMAND_SECONDS} s:\n{output}") from late
