"""The loop of a worker."""
import contextlib
import math
import os
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import _fences, _scope
from ._backend import Backend
from ._drain import Drain
from ._errors import TEMPORARY, Error, Lost, Refused
from ._execute import has_survivors
from ._jobs import COMBINES_WRITES, NO_JOB, Attempt, describe
from ._link import Interrupted, Stop
from ._mismatches import CHECK_S, Mismatch, Mismatches
from ._sessions import Lease, log
from ._values import Word, as_bytes, as_dict, as_text, check_count, check_flags, check_seconds, flags, milliseconds

_QUEUES_MAX = 64
_WAIT_S = 60  # Of one request for a job.
_SURVIVORS_POLL_S = 0.05


@dataclass
class Counts:
    """How the attempts of a worker have ended. `stopped` is true after SIGTERM or `stop`.

    With `until_empty`, `mismatched` has the jobs that the worker has left to other code."""

    done: int = 0
    failed: int = 0
    released: int = 0
    lost: int = 0
    stopped: bool = False
    mismatched: tuple[Mismatch, ...] = ()


@dataclass
class Source:
    queue: bytes
    configure: Callable[[Stop], None]
    run: Callable[[Attempt], None]  # Ends the attempt, or raises the reason for its failure.
    is_plain: bool = False  # It cannot execute the runs of a defined workflow.


class Worker:
    def __init__(self, backend: Backend, sources: list[Source], until_empty: bool,
                 stop: threading.Event | None, drain: float) -> None:
        check_flags(until_empty=until_empty)
        if not 0 < len(sources) <= _QUEUES_MAX:
            raise ValueError(f"a worker needs 1 to {_QUEUES_MAX} queues or workflows, got {len(sources)}")
        if len({source.queue for source in sources}) < len(sources):
            raise ValueError("a worker cannot have two entries for one queue or workflow")
        self._backend, self._sources, self._until_empty, self._stop = backend, sources, until_empty, stop
        self._pid = os.getpid()
        self._drain = Drain(check_seconds("drain", drain, most=86400), stop.set if stop else lambda: None,
                            self._give_back)
        self._lease: Lease | None = None
        self._attempt: Attempt | None = None
        self._excuses: Counter[object] = Counter()
        self._left = Mismatches(backend)
        self._n_left = math.inf  # The attempts that may still begin.
        self._takes_next = COMBINES_WRITES

    def _is_stopping(self) -> bool:
        return self._drain.has_begun or self._stop is not None and self._stop.is_set()

    def run(self, limit: int | None) -> Counts:
        _scope.check_in_step("QUEUE TAKE")
        endings: Counter[str] = Counter()
        self._n_left = math.inf if limit is None else check_count("limit", limit, 0)
        with self._drain:
            try:
                while self._n_left > 0:
                    self._n_left -= 1
                    fields = self._attempt and self._attempt.next
                    self._attempt = self._new_attempt(fields) if fields else self._take()
                    if self._attempt is None:
                        break
                    if self._sources[-1].is_plain and self._attempt.fields.get("defined"):
                        self._attempt.end("released", "RELEASE")
                        raise Refused(f"{self._attempt} belongs to a defined workflow; pass that workflow to work()")
                    self._drain.claim_wakeup_fd()
                    endings[self._run_attempt(self._attempt)] += 1
                    self._takes_next &= not self._attempt.was_next_rejected
                    if self._until_empty:
                        self._left.note(self._attempt)
            finally:
                if os.getpid() == self._pid:  # A child that a job has forked may exit through here.
                    self._leave()
        return Counts(endings["done"], endings["failed"], endings["released"], endings["lost"], self._is_stopping(),
                      tuple(self._left.jobs.values()))

    def _take_command(self) -> list[Word]:
        names = [source.queue for source in self._sources]
        wait = CHECK_S if self._left.jobs else _WAIT_S
        how: list[Word] = ["-", "WAIT", milliseconds(wait), *flags(UNTILEMPTY=self._until_empty)]
        return ["QUEUE", "TAKEANY", *how, "QUEUES", *names] if names[1:] else ["QUEUE", "TAKE", *names, *how]

    def _next_words(self) -> list[Word]:
        if not self._takes_next or self._n_left <= 0 or self._is_stopping():
            return []
        return ["QUEUES", *(source.queue for source in self._sources)] if self._sources[1:] else ["NEXT"]

    def _take(self) -> Attempt | None:
        """Wait for a job, through any outage. A request with an unknown outcome is repeated, so it loses no job."""
        n_failures = 0
        with contextlib.suppress(Interrupted):
            while not self._is_stopping():
                if has_survivors():
                    time.sleep(_SURVIVORS_POLL_S)
                    continue
                is_repeated = False
                try:
                    for source in self._sources:
                        source.configure(self._is_stopping)
                    if self._left.is_stuck([source.queue for source in self._sources]):
                        break
                    if self._lease is None or not self._lease.is_usable():
                        self._lease = self._backend.sessions.take(self._is_stopping)
                    is_repeated = self._lease.in_doubt
                    reply = self._lease.write_or_repeat(self._take_command(), _WAIT_S, self._is_stopping)
                except TEMPORARY as error:
                    n_failures += 1
                    self._backend.link.back_off(n_failures)
                    names = ", ".join(repr(as_text(source.queue)) for source in self._sources)
                    log.warning("the worker cannot take a job from %s, and will retry: %s", names, error)
                    continue
                except Error:
                    if not is_repeated:
                        raise
                    continue  # This may be the error of a completion.
                if reply == "EMPTY":
                    self._left.jobs.clear()  # Other workers have finished them.
                    break
                if reply is not None:
                    return self._new_attempt(as_dict(reply))
        return None

    def _new_attempt(self, fields: dict[str, Any]) -> Attempt:
        """The queue that has supplied a job moves to the end, so that a backlog starves no other queue."""
        name = as_bytes(fields.get("queue") or self._sources[0].queue)
        while self._sources[-1].queue != name:
            self._sources.append(self._sources.pop(0))
        attempt = Attempt(self._backend, name, fields, self._is_stopping, self._excuses, self._lease)
        attempt.next_words = self._next_words
        return attempt

    def _run_attempt(self, attempt: Attempt) -> str:
        try:
            if self._is_stopping():
                attempt.end("released", "RELEASE")
            elif has_survivors():  # Of a command in another thread.
                self._n_left += 1
                attempt.end("released", "RELEASE")
            else:
                with _fences.scope():
                    self._sources[-1].run(attempt)
        except BaseException as error:
            if os.getpid() != self._pid or isinstance(error, KeyboardInterrupt):
                raise
            if isinstance(error, SystemExit) and threading.current_thread() is threading.main_thread():
                attempt.give_back(describe(error)[0])  # The program's own signal handler may have called sys.exit.
                raise
            is_lost = isinstance(error, Lost) and attempt.ended == "lost"
            attempt.report(describe(error)[0].decode(), None if is_lost else error)
            if not attempt.ended:
                with contextlib.suppress(Error):
                    attempt.end_after(error)
        if not attempt.ended and self._lease:
            self._lease.close()  # This is the last way to return the job.
        attempt.ended = attempt.ended or "lost"
        return attempt.ended

    def _give_back(self) -> None:
        if attempt := self._attempt:
            attempt.give_back()
            if attempt.next:
                with contextlib.suppress(Error):
                    self._backend.link.call("QUEUE", "RELEASE", *self._new_attempt(attempt.next).held,
                                            timeout=self._backend.link.cleanup_timeout())

    def _leave(self) -> None:
        """Closing the session would cost its job an attempt, so the job is returned first."""
        self._give_back()
        if self._lease:
            try:
                if self._lease.in_doubt and self._lease.is_usable():
                    self._release_unknown_job(self._lease)
            finally:
                self._lease.close()

    def _release_unknown_job(self, lease: Lease) -> None:
        """An abandoned request may have taken a job. ONCE returns that reply, whichever command is repeated."""
        def call(*words: Word) -> Any:
            try:
                return lease.link.call(*words, timeout=lease.link.cleanup_timeout())
            except TEMPORARY:
                raise
            except Error:
                return None

        no_change = ("QUEUE", "RELEASE", self._sources[0].queue, NO_JOB, 1)
        with contextlib.suppress(*TEMPORARY):
            call(*no_change)  # This write commits after the abandoned one.
            if as_dict(call("SESSION", "INFO", lease.id)).get("jobs") == 0:
                return  # The request may still be waiting, and ONCE would then block.
            reply = call("ONCE", lease.id, lease.sequence, *no_change)
            if isinstance(reply, list):
                call("QUEUE", "RELEASE", *self._new_attempt(as_dict(reply)).held)
