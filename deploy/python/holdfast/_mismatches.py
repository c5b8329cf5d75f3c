"""The jobs that a worker leaves to others, because their workflows do not match its code.

Such a job stays unfinished, so the server never reports its queue as empty. A worker with `until_empty` therefore looks
at the unfinished jobs itself. It returns when all of them are stuck: left to others, behind such a job in an ordered
group, or suspended without a deadline, as the parent of such a job is."""
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from ._backend import Backend
from ._jobs import Attempt
from ._values import as_bytes, as_dict, as_text

CHECK_S = 0.25
_PAUSE_FACTOR = 4  # Checks of long queues take at most a fifth of the time.
_NO_DEADLINE_MS = 50 * 365 * 86400 * 1000  # The server delays the job of such a run by 100 years.


@dataclass(frozen=True)
class Mismatch:
    """A job whose workflow does not match the worker's code."""

    queue: str | bytes
    id: str | bytes
    message: str


class Mismatches:
    def __init__(self, backend: Backend) -> None:
        self.jobs: dict[tuple[bytes, bytes], Mismatch] = {}
        self._backend = backend
        self._check_at = 0.0
        self._was_stuck = False

    def note(self, attempt: Attempt) -> None:
        key = attempt.queue, as_bytes(attempt.fields["id"])
        if attempt.mismatch:
            name = as_text(attempt.queue.removeprefix(as_bytes(self._backend.settings.prefix)))
            self.jobs[key] = Mismatch(name, attempt.fields["id"], attempt.mismatch)
        else:
            self.jobs.pop(key, None)
            self._was_stuck = False

    def is_stuck(self, queues: list[bytes]) -> bool:
        """Should a worker with `until_empty` return? A check is not atomic, so two in a row must agree."""
        begun_at = time.monotonic()
        if not self.jobs or begun_at < self._check_at:
            return False
        was_stuck, self._was_stuck = self._was_stuck, False
        found: dict[tuple[bytes, bytes], Mismatch] = {}
        self._was_stuck = all(self._is_queue_stuck(queue, found) for queue in queues)
        self._check_at = time.monotonic() + max(CHECK_S, _PAUSE_FACTOR * (time.monotonic() - begun_at))
        if self._was_stuck:  # Other workers may have finished some jobs, or all of them.
            self.jobs, self._was_stuck = found, bool(found)
        return was_stuck and self._was_stuck

    def _is_queue_stuck(self, queue: bytes, found: dict[tuple[bytes, bytes], Mismatch]) -> bool:
        info = as_dict(self._backend.link.call("QUEUE", "INFO", queue))
        if info.get("active"):
            return False
        blocked_groups = set()
        for job in self._unfinished_jobs(queue):
            key = queue, as_bytes(job["id"])
            if key in self.jobs:
                found[key] = self.jobs[key]
            if key in found or job["state"] == "delayed" and job["due-in"] > _NO_DEADLINE_MS:
                blocked_groups.add(job["group"])
            elif job["group"] is None or job["group"] not in blocked_groups or not info.get("ordered"):
                return False
        return True

    def _unfinished_jobs(self, queue: bytes) -> Iterator[dict[str, Any]]:
        for state in ("DELAYED", "WAITING"):
            cursor = "0"
            while True:
                cursor, jobs = self._backend.link.call("QUEUE", "JOBS", queue, "STATE", state, "CURSOR", cursor,
                                                       "BRIEF")
                yield from map(as_dict, jobs)
                if cursor == "0":
                    break
