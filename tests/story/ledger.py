"""The rows that a project has acknowledged, and the losses that commands have announced."""

import threading


class Ledger:
    """Times are seconds since the epoch. All hosts share one clock. Any thread may call any method."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._acknowledged: dict[str, float] = {}
        self._losses: list[tuple[float, float]] = []

    def acknowledge(self, row: str, at: float) -> None:
        with self._lock:
            self._acknowledged[row] = at

    def announce_loss(self, since: float, until: float) -> None:
        with self._lock:
            self._losses.append((since, until))

    def rows_before(self, moment: float) -> set[str]:
        with self._lock:
            return {row for row, at in self._acknowledged.items() if at < moment}

    def reconcile(self, stored: set[str], asked_at: float) -> list[str]:
        """Returns the missing rows that no announcement covers. Forgets the others, and the announcements."""
        missing = self.rows_before(asked_at) - stored
        with self._lock:
            excused = {
                row for row in missing for since, until in self._losses if since <= self._acknowledged[row] <= until
            }
            for row in excused:
                del self._acknowledged[row]
            self._losses.clear()
        return sorted(missing - excused)
