"""Reads the rows of a standby copy or a backup without Steppe, by starting the database on a scratch copy of it."""

import functools
import json
import os
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from owner import Failure
from storage import Storage

POSTGRES_USER = 999
COPIES = "var/lib/steppe/host_volumes/.copies"


class CopyIsGone(Failure):
    """The host lacks the listed copy. That is also so for a moment when a refresh has replaced it."""


def run(what: str, *command: str | Path, given: str = "") -> None:
    done = subprocess.run(command, input=given, capture_output=True, text=True)
    if done.returncode != 0:
        raise Failure(f"green: {what} does not restore: {done.stderr}")


@functools.cache
def postgres_root() -> Path:
    """Unpacks the image that the projects run."""
    root = Path("postgres-root")
    root.mkdir()
    images = Storage(Path(os.environ["STAND_INS"]))
    for layer in images.layers_of("library/postgres:17"):
        subprocess.run(["tar", "-C", root, "-xf", images.blob_path(layer.descriptor["digest"])], check=True)
    return root.resolve()


@contextmanager
def scratch_folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(dir=postgres_root()) as folder:
        yield Path(folder)


def rows_in_postgres(what: str, data: Path) -> set[str]:
    data.parent.chmod(0o755)
    (data / "postmaster.pid").unlink(missing_ok=True)
    inside = "/" / data.relative_to(postgres_root())

    enter = ["unshare", "--ipc", f"--root={postgres_root()}", f"--setuid={POSTGRES_USER}", f"--setgid={POSTGRES_USER}"]
    settings = ["--fsync=off", "--exit_on_error=on", "--dynamic_shared_memory_type=sysv"]
    # A first backup can precede the first row, with which the application makes its table.
    script = f"create table if not exists t (name text)\ncopy t to '{inside}/rows'\n"
    run(what, *enter, "/usr/lib/postgresql/17/bin/postgres", "--single", "-D", inside, *settings, given=script)
    return set((data / "rows").read_text().split())


def rows_in_sqlite(what: str, file: Path) -> set[str]:
    try:
        with closing(sqlite3.connect(file)) as database:
            if (damage := database.execute("pragma integrity_check").fetchall()) != [("ok",)]:
                raise sqlite3.DatabaseError(damage)
            return {name for (name,) in database.execute("select name from t")}
    except sqlite3.Error as error:
        raise Failure(f"green: {what} does not restore: {error}") from error


def rows_in_volumes(what: str, folder: Path) -> set[str]:
    if file := next(folder.glob("*/PG_VERSION"), None):
        return rows_in_postgres(what, file.parent)
    if file := next(folder.glob("*/app.db"), None):
        return rows_in_sqlite(what, file)
    return set()


@contextmanager
def restored_backup(what: str, repository: str, password: str, backup: str) -> Iterator[Path]:
    with scratch_folder() as folder:
        restic = ["restic", "--no-cache", "--no-lock", "-r", repository]
        run(what, *restic, "restore", backup, "--target", folder, given=password)
        yield folder


def find_copy(what: str, host_root: Path, moment: str) -> Path:
    try:
        for manifest in (host_root / COPIES).glob("*/complete/manifest.json"):
            if json.loads(manifest.read_text())["ID"] == moment:
                return manifest.parent
    except (OSError, ValueError) as error:
        raise CopyIsGone(f"green: {what} cannot be read: {error}") from error
    raise CopyIsGone(f"green: {what} is not on that host")


@contextmanager
def restored_copy(what: str, host_root: Path, moment: str) -> Iterator[Path]:
    with scratch_folder() as folder:
        try:
            run(what, "cp", "-aT", find_copy(what, host_root, moment), folder)
        finally:
            find_copy(what, host_root, moment)  # A refresh may have replaced it meanwhile.
        yield folder
