"""One attempt at a job. The token fences every request, so a worker can repeat it until an outage has ended."""
import contextlib
import math
import os
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, TypeVar

from . import _commands, _fences
from ._backend import Backend
from ._errors import TEMPORARY, Error, Lost, Refused, Unavailable, Unknown
from ._execute import CommandLine, ExecuteResult, Hold, Supervisor, execute
from ._link import Request, Stop, encode, unwrap
from ._nodes import now
from ._results import check_finished, result_words
from ._sessions import Lease, log
from ._values import Key, Word, as_bytes, as_dict, check_flags, check_function, decode, duration, flags, options

if TYPE_CHECKING:
    from ._queues import Queue

T = TypeVar("T")
Ending = Literal["done", "failed", "released", "lost"]
Effects = Callable[["Transaction"], object]

NO_JOB = "auto-0"  # No job has this ID.
# `holdfast test` sets the variable, so that it can crash a worker between any two writes.
COMBINES_WRITES = not os.environ.get("HOLDFAST_SEPARATE_WRITES")
_SENDS_MAX = 5  # Of a request that keeps failing although the cluster accepts other writes.
_EXCUSES_MAX = 3  # For one attempt. A job whose own requests always time out must become dead eventually.
_OUTAGE_WAIT_S = 30  # Then the worker turns to other jobs, which may need no disk space.
_TEXT_MAX = 4096

# A transaction that ONCE can wrap. ARGV has the length and the words of each command. Returns the first reply.
_SCRIPT = """local at, replies = 1, {}
while ARGV[at] do
  replies[#replies + 1] = redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + 1 + ARGV[at]
end
return replies[1]"""


def tail(trace: str) -> bytes:
    """Return the part of a traceback to store. Its end matters most."""
    return trace.encode(errors="replace")[-_TEXT_MAX:].decode(errors="ignore").encode()


def describe(error: BaseException) -> tuple[bytes, bytes]:
    """Return the reason and the traceback to store."""
    reason = "".join(traceback.format_exception_only(type(error), error)).strip()
    return reason[:_TEXT_MAX].encode(errors="replace"), tail("".join(traceback.format_exception(error)))


class Transaction:
    """Collects the writes that commit together with a job or a step. Its methods return nothing."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._commands: list[list[Word]] = []

    def set(self, key: Key, value: object, *, ttl: float | None = None) -> None:
        self._commands.append(_commands.set_value(self._backend.name(key), value, ttl))

    def increment(self, key: Key, by: float = 1, *, ttl: float | None = None) -> None:
        self._commands.append(_commands.increment(self._backend.name(key), by, ttl))

    def delete(self, key: Key) -> None:
        self._commands.append(["DEL", self._backend.name(key)])

    def revert(self, key: Key, *, revision: int | None = None, time: float | datetime | None = None,
               ago: float | None = None) -> None:
        self._commands.append(["VERSIONS", "REVERT", self._backend.name(key), *_commands.moment(revision, time, ago)])

    def put(self, queue: "Queue", payload: object, *, id: Word | None = None, delay: float | None = None,
            priority: int | None = None, group: Word | None = None) -> None:
        queue._configure()
        self._commands.append(_commands.put(queue._full_name, payload, id=id, delay=delay, priority=priority,
                                            group=group))

    def write(self, *command: Word) -> None:
        """Add any command. Its keys do not get the namespace."""
        self._commands.append(self._backend.checked(command))


def _add_writes(writes: list[list[Word]], transaction: Transaction) -> None:
    transaction._commands += writes


class Attempt:
    def __init__(self, backend: Backend, queue: bytes, fields: dict[str, Any], is_stopping: Stop,
                 excuses: Counter[object], lease: Lease | None = None) -> None:
        self.backend, self.queue, self.fields, self.is_stopping = backend, queue, fields, is_stopping
        self.held: tuple[Word, ...] = (queue, fields["id"], fields["token"])
        self.ended: Ending | None = None
        self.failure: BaseException | None = None  # Fails the job even if its function returns.
        self.mismatch: str | None = None  # Why the job was left to a worker with other code.
        self.next_words: Callable[[], list[Word]] = list  # The options with which the completion takes a job.
        self.next: dict[str, Any] | None = None  # The job that it has taken.
        self.was_next_rejected = False
        self._excuses, self._lease = excuses, lease
        self._supervisors: set[Supervisor] = set()
        self._giving_back = threading.RLock()  # The worker must not close its session while the drain returns the job.

    def __str__(self) -> str:
        return f"job {self.fields['id']!r} of queue {self.queue.decode(errors='replace')!r}"

    def report(self, problem: str, error: BaseException | None = None) -> None:
        """Without a handler, the logger writes to standard error."""
        log.warning("%s, attempt %d: %s", self, self.fields["attempt"], problem, exc_info=error)

    def rejects_writes(self) -> bool:
        """Send a write that needs disk space, but changes nothing."""
        try:
            self.backend.link.call("QUEUE", "RETRY", self.queue, NO_JOB)
        except Error as error:
            return isinstance(error, TEMPORARY)
        return False

    def persist(self, send: Callable[[], T]) -> T:
        n_failures, n_sends, has_warned = 0, 0, False
        while True:
            try:
                return send()
            except TEMPORARY as error:
                n_failures += 1
                if error.reply_code == "MISCONF" and not has_warned:
                    has_warned = True
                    log.warning("%s waits until its write is accepted: %s", self, error)
                n_sends += not self.rejects_writes()
                if n_sends == _SENDS_MAX:
                    raise
                self.backend.link.back_off(n_failures)

    def read(self, *words: Word) -> Any:
        return self.persist(partial(self.backend.link.call, *words))

    def write(self, *words: Word, effects: Effects | None = None, wait: float = 0) -> Any:
        """With `effects`, the command must be one that the server rejects when it is repeated."""
        if effects is None:
            return self.persist(partial(self.backend.write, *words, wait=wait))
        return _fences.send(self.backend.sessions, None, [words, *self._collect(effects)], self._transact)

    def _transact(self, commands: Sequence[Sequence[Word]]) -> list[Any]:
        request = Request([*map(encode, commands), [b"EXEC"]], self.backend.settings.timeout, is_write=True,
                          is_transaction=True)
        return self.persist(lambda: [unwrap(reply) for reply in self.backend.link.send(request)])

    def _collect(self, effects: Effects) -> list[list[Word]]:
        transaction = Transaction(self.backend)
        check_function("effects", effects)
        check_finished(effects(transaction))
        return transaction._commands

    def complete(self, *words: Word, effects: Effects | None = None, takes_next: bool = True) -> None:
        """After any error, an ordinary completion decides. If the session is then in doubt, the worker's next take
        repeats its sequence number, and so receives the job."""
        next_words = self.next_words() if takes_next and not self.ended else []
        if not (next_words and self._lease) or effects and _fences.current():  # A script cannot call GUARD.
            return self.end("done", "COMPLETE", *words, effects=effects)
        command: list[Word] = ["QUEUE", "COMPLETE", *self.held, *words, *next_words]
        if effects is not None:
            writes = self._collect(effects)
            command = ["EVAL", _SCRIPT, 0, *(word for each in (command, *writes) for word in (len(each), *each))]
            effects = partial(_add_writes, writes)
        try:
            self.next, self.ended = as_dict(self._lease.write_or_repeat(command)), "done"
        except Error as error:
            self.end("done", "COMPLETE", *words, effects=effects)
            # The user lacks a permission, or a script cannot run these effects. The next job would fare the same.
            self.was_next_rejected = error.reply_code in ("ERR", "NOPERM")

    def end(self, how: Ending, verb: str, *words: Word, effects: Effects | None = None) -> None:
        if self.ended == "lost":
            raise Lost(f"{self} is no longer held by this worker")
        if self.ended:
            raise Refused(f"the attempt at {self} has already ended ({self.ended})")
        try:
            self.write("QUEUE", verb, *self.held, *words, effects=effects)
        except (Lost, Refused) as error:
            if error.reply_code == "STALETOKEN" and not (effects and self.is_held()):  # An effect may be guarded.
                self.ended = "lost"
            if error.reply_code != "COMPLETED":
                raise
            how = "done"
        self.ended = how

    def is_held(self) -> bool:
        job = as_dict(self.read("QUEUE", "GET", *self.held[:2], "BRIEF"))
        return job.get("state") == "active" and job["token"] == self.fields["token"]

    def hold(self, variables: dict[str, Word | None], step: dict[str, Any] | None = None,
             run: tuple[Word, Word] = ("", 0)) -> Hold:
        """Describe this attempt for `execute`, or a `step` of the `run` that it holds."""
        assert self._lease
        link, lease = self.backend.link, self._lease
        spans = [self.fields["timeout"], step and step["due-in"]]
        ends = [math.inf, math.inf]

        def is_held(timeout: float) -> bool:
            """A grant may follow a long wait, so only a later reply shows when a timeout ends."""
            sent_at = now()
            records = [job := as_dict(link.call("QUEUE", "GET", *self.held[:2], "BRIEF", timeout=timeout))]
            is_current = (job.get("state"), job.get("token")) == ("active", self.fields["token"])
            if step:
                found = as_dict(link.call("WORKFLOW", "GET", run[0], "BRIEF", timeout=timeout))
                records.append(as_dict(found.get("step")))
                is_current &= (found.get("token"), records[1].get("state")) == (run[1], "running")
            for i, record in enumerate(records):
                if spans[i] and record.get("due-in") is not None:
                    ends[i] = min(ends[i], sent_at + min(record["due-in"], spans[i]) / 1000)
            return is_current

        return Hold(f"step {step['name']!r} of workflow {run[0]!r}" if step else str(self), link,
                    variables | {"HOLDFAST_FENCES": _fences.variable()},
                    lambda: bool(self.ended) or not lease.is_usable(), is_held,
                    lambda: [("session", now() + lease.left(), lease.pool.ttl),
                             *(("timeout", end, span / 1000) for end, span in zip(ends, spans) if span)],
                    self._supervisors)

    def is_excused(self, error: BaseException | None, part: object = None) -> bool:
        """Is the cluster to blame for this exception? If so, the failure costs no attempt."""
        seen = set()
        while error and not isinstance(error, (Unavailable, Unknown)) and id(error) not in seen:
            seen.add(id(error))
            error = error.__cause__ or error.__context__
        if not isinstance(error, (Unavailable, Unknown)):
            return False
        if self.rejects_writes():
            return True
        if len(self._excuses) >= 1000:
            self._excuses.clear()
        key = (self.queue, self.fields["id"], self.fields["attempt"], part)
        self._excuses[key] += 1
        return self._excuses[key] <= _EXCUSES_MAX

    def end_after(self, error: BaseException) -> None:
        """A job with a single attempt must not run twice, so it fails even if the cluster is to blame."""
        if self.fields["attempts"] == 1 or not self.is_excused(error):
            reason, trace = describe(error)
            self.end("failed", "FAIL", reason, "TRACE", trace)
            return
        deadline = now() + _OUTAGE_WAIT_S
        while not self.is_stopping() and now() < deadline and self.rejects_writes():
            self.backend.link.back_off(6)
        self.end("released", "RELEASE", *options(DELAY=_OUTAGE_WAIT_S * 1000 if now() >= deadline else None))

    def give_back(self, reason: Word | None = None) -> None:
        """Return a started job because its worker must stop. A `reason` costs the job an attempt.

        An outage delays this only by the cleanup timeout."""
        if reason is None and self.fields["attempts"] == 1:
            reason = "the worker stopped before the job had finished"
        words = ("RELEASE", *self.held) if reason is None else ("FAIL", *self.held, reason)
        with self._giving_back, contextlib.suppress(Error):
            if not self.ended:
                self.ended = "released" if reason is None else "failed"
                if reason is not None:
                    self.report(as_bytes(reason).decode())
                while any([each.stop() for each in list(self._supervisors)]):
                    time.sleep(0.01)
                self.backend.link.call("QUEUE", *words, timeout=self.backend.link.cleanup_timeout())


class Job:
    """The argument of a worker's function."""

    def __init__(self, attempt: Attempt) -> None:
        fields = attempt.fields
        self._attempt = attempt
        self._has_seen_stop = False
        self.id: str = fields["id"]
        self.payload: Any = decode(fields["payload"], fields["type"])
        self.token: int = fields["token"]
        self.attempt: int = fields["attempt"]
        self.attempts: int = fields["attempts"]
        self.group: str | None = fields["group"]
        self.batch: str | None = fields["batch"]

    def stopping(self) -> bool:
        """Return True if the worker is draining. A function that then returns None releases its job."""
        self._has_seen_stop = self._attempt.is_stopping()
        return self._has_seen_stop

    def alive(self) -> bool:
        """Ask the cluster whether this worker still holds the job."""
        return not self._attempt.ended and self._attempt.is_held()

    def progress(self, text: Word) -> None:
        """Store up to 256 bytes for people to read. Raises `Lost` if the worker no longer holds the job."""
        self._attempt.write("QUEUE", "PROGRESS", *self._attempt.held, text)

    def execute(self, command: CommandLine, **options: Any) -> ExecuteResult:
        """Run a command as `Lock.execute` does. It is also stopped at the job's timeout, which raises `Timeout`."""
        return execute(self._attempt.hold({
            "HOLDFAST_JOB_QUEUE": self._attempt.queue, "HOLDFAST_JOB_ID": self.id, "HOLDFAST_JOB_TOKEN": self.token,
            "HOLDFAST_JOB_ATTEMPT": self.attempt, "HOLDFAST_JOB_GROUP": self.group, "HOLDFAST_JOB_PAYLOAD": None,
        }), command, **options)

    def complete(self, result: object = None, effects: Effects | None = None, *, take_next: bool = False) -> None:
        """Complete the job now. The writes that `effects(tx)` adds commit with the completion, exactly once.

        With `take_next`, the same commit takes the worker's next job. That job's attempt and its timeout begin at once,
        so pass it only in the last call of your function."""
        try:
            check_flags(take_next=take_next)
            self._attempt.complete(*result_words(result), effects=effects, takes_next=take_next)
        except Exception as error:
            self._attempt.failure = error  # The job must not complete without its effects.
            raise

    def fail(self, reason: str, *, delay: float | None = None, dead: bool = False) -> None:
        """Fail this attempt. `delay` replaces the queue's backoff, and `dead` gives up the remaining attempts."""
        check_flags(dead=dead)
        self._attempt.end("failed", "FAIL", str(reason)[:_TEXT_MAX], *options(DELAY=duration("delay", delay)),
                          *flags(DEAD=dead))
        self._attempt.report(str(reason))

    def release(self, *, delay: float | None = None) -> None:
        """Return the job to its queue without counting this attempt."""
        self._attempt.end("released", "RELEASE", *options(DELAY=duration("delay", delay)))
