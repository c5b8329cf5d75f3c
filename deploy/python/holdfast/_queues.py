"""Job queues."""
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Literal

from . import _commands, _scope
from ._backend import Backend
from ._errors import Unavailable, Unknown
from ._fences import Fence
from ._jobs import Attempt, Job, describe
from ._link import Stop
from ._results import UNSTORABLE, check_done, check_finished, check_succeeded, result_words
from ._values import Key, Word, as_dict, check_count, check_function, decode, decode_field, duration, options
from ._workers import Counts, Source, Worker

Handler = Callable[[Job], object]


@dataclass(frozen=True)
class JobInfo:
    """A job as the cluster has recorded it."""

    id: str
    state: str
    attempt: int
    payload: Any
    _result: Any
    error: str | None
    progress: str | None
    _label: str = field(repr=False)

    @property
    def result(self) -> Any:
        """Raises `Failed` or `Canceled` as `Queue.result` does, and `Refused` if the job has not finished."""
        check_done(self._label, self.state, self.error)
        return self._result


def rate_options(rate: tuple[int, float] | Literal[False] | None) -> list[Word]:
    """For the server, a count of 0 means no limit."""
    if rate is None or rate is False:
        return options(RATE=None if rate is None else 0)
    if not isinstance(rate, (tuple, list)) or len(rate) != 2 or None in rate:
        raise TypeError(f"rate: expected (count, seconds), or False for no limit, got {rate!r:.40}")
    return options(RATE=check_count("rate", rate[0], 1), PER=duration("rate", rate[1], 0.001))


class Queue:
    """A handle for a queue. See `Client.queue`."""

    def __init__(self, backend: Backend, name: Key, settings: list[Word]) -> None:
        self.name = name
        self._backend, self._full_name, self._unsent_settings = backend, backend.name(name), settings

    def put(self, payload: object, *, id: Word | None = None, delay: float | None = None, priority: int | None = None,
            group: Word | None = None, batch: Word | None = None, attempts: int | None = None,
            timeout: float | None = None, unique: Word | None = None, replace: bool = False,
            max_delay: float | None = None, start_timeout: float | None = None, lock: Fence = None) -> str:
        """Add a job exactly once, and return its ID. Nothing is added while the queue has a job with this `id`."""
        command = _commands.put(self._full_name, payload, id=id, delay=delay, priority=priority, group=group,
                                batch=batch, attempts=attempts, timeout=timeout, unique=unique, replace=replace,
                                max_delay=max_delay, start_timeout=start_timeout)
        _scope.check_command(command)
        self._configure(lock=lock)
        job_id: str = self._backend.write(*command, lock=lock)[0]
        return job_id

    def get(self, id: Word) -> JobInfo | None:
        """Return the job, or None if there is no such job."""
        job = as_dict(self._backend.link.call("QUEUE", "GET", self._full_name, id))
        return JobInfo(job["id"], job["state"], job["attempt"], decode(job["payload"], job["type"]),
                       decode_field(job, "result"), job["error"], job["progress"], self._label(id)) if job else None

    def result(self, id: Word, *, wait: float = 30) -> Any:
        """Wait until the job has finished, and return its result. Raises `Failed`, `Canceled` or `Timeout`."""
        job = as_dict(self._backend.wait_for(self._label(id), wait, "QUEUE", "WAIT", self._full_name, id))
        check_done(self._label(id), job["state"], job["error"])
        return decode_field(job, "result")

    def cancel(self, id: Word, *, lock: Fence = None) -> bool:
        """Cancel the job. Return False if it had finished."""
        return bool(self._backend.write("QUEUE", "CANCEL", self._full_name, id, lock=lock))

    def work(self, handler: Handler, *, until_empty: bool = False, limit: int | None = None, drain: float = 25,
             stop: threading.Event | None = None) -> Counts:
        """Call `handler(job)` for one job after another. See `Client.work`."""
        return Worker(self._backend, [self._source(handler)], until_empty, stop, drain).run(limit)

    def _label(self, id: Word) -> str:
        return f"job {id!r} of queue {self.name!r}"

    def _configure(self, stop: Stop | None = None, lock: Fence = None) -> None:
        """Send the queue's settings before its first write."""
        if settings := self._unsent_settings:
            try:
                self._backend.sessions.write(("QUEUE", "CONFIG", self._full_name, *settings), stop=stop, lock=lock)
            except Unknown as error:  # The caller's own write has not been sent.
                raise Unavailable(f"cannot configure queue {self.name!r}: {error}") from None
            self._unsent_settings = []

    def _source(self, handler: Handler) -> Source:
        check_function("handler", handler)

        def run(attempt: Attempt) -> None:
            job = Job(attempt)
            result = handler(job)
            if attempt.failure and not attempt.ended:
                raise attempt.failure
            if attempt.ended:
                return
            if result is None and job._has_seen_stop:  # The function has probably stopped early.
                attempt.give_back()
                return
            check_finished(result)
            check_succeeded(result)
            try:
                words = result_words(result)
            except UNSTORABLE as error:  # For an item of a map, this code stops the run.
                job.fail("BADRESULT " + describe(error)[0].decode())
            else:
                attempt.complete(*words)

        return Source(self._full_name, self._configure, run, is_plain=True)
