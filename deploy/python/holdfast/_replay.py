"""The object that a workflow's function receives. A Lua worker can continue what it records."""
import contextlib
import math
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, NoReturn

from . import _fences, _maps, _older_runs, _scope
from ._errors import Error, Failed, Timeout
from ._execution import FINISHED, OPTIONAL, Bug, Decision, Execution, Record, StepFailed, StepId, identify
from ._locks import RunLock
from ._maps import Group, Triple
from ._queues import Queue
from ._results import check_finished, check_succeeded, result_words
from ._steps import Step, StepFunction
from ._undo import Undos
from ._values import (Backoff, Key, Storable, Word, as_bytes, as_dict, as_text, check_flags, check_function,
                      check_seconds, decode_field, duration, flags, milliseconds, options, retry_options)

if TYPE_CHECKING:
    from ._workflows import Definition

IfInterrupted = Literal["retry", "stop"]
OnFailure = Literal["undo", "raise"] | None
WorkflowFunction = Callable[["Workflow", Any], object]

_NAME_BYTES_MAX, _ATTEMPTS_MAX = 255, 1000000


@dataclass(frozen=True)
class Sender(Storable):
    """Who has sent a signal, or skipped its wait. The server has verified `user`. `time` is in Unix seconds.

    `action` is "signaled" or "skipped". As a result or any other value, a sender is stored as a dict."""

    user: str | None
    address: str | None
    client: str | None
    time: float
    action: str


class Workflow:
    """The first argument of a workflow's function. Steps are found by their name and `key`.

    If a step, a map, a wait or a lock fails, the run stops. With `on_failure="undo"` the run fails instead, and with
    "raise" the call raises `Failed` or `Timeout`. A write to Holdfast outside the steps is a bug."""

    def __init__(self, execution: Execution, name: str) -> None:
        self.name = name
        self._execution = execution
        self._undos = Undos(execution, Workflow._replay.__code__)
        self._locks: dict[Key, tuple[RunLock, StepId]] = {}  # By full name, with the step that unlocks each.
        self._guards: dict[bytes, _fences.Guard] = {}  # The fences of steps. A run may keep a lock that it unlocks.
        self._late_unlocks: list[Callable[[], None]] = []  # They take effect if the function continues.
        self._outer_error = sys.exc_info()[1]
        self._patched: dict[str, bool] = {}
        self._waits: dict[str, Record] = {}  # By signal: the step of the latest wait.
        self._is_in_step = False
        self._raised: tuple[Error, int] | None = None  # The latest failure that a call has raised, with its position.

    def step(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
             backoff: Backoff | None = None, timeout: float | None = None,
             if_interrupted: IfInterrupted = "retry", on_failure: OnFailure = None) -> Any:
        """Return the recorded result, or call `function(step)` and record its result."""
        undoes = _check_on_failure(on_failure) != "raise"
        words = ["*", name, *options(KEY=key), *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        may_be_late = (timeout is None and if_interrupted == "retry" and not self._undos
                       and _is_surely_valid(name, key, attempts))
        step = self._reach("step", name, key,
                           lambda record: self._run_step(words, key, function, undoes, may_be_late and not record))
        if step.get("state") == "failed":
            self._report(Failed(f"step {name!r} failed: {step['error']}"), step, on_failure)
        return step["value"] if "value" in step else decode_field(step, "result")

    def sleep(self, name: str, seconds: float, *, key: Word | None = None) -> None:
        """Free the worker, and continue after this time on the cluster's clock."""
        words: list[Word] = ["*", name, milliseconds(check_seconds("seconds", seconds)), *options(KEY=key)]
        self._reach("sleep", name, key, lambda _: self._execution.begin("SLEEP", *words), suspends=bool(seconds))

    def wait(self, signal: str, wait: float | None = None, *, key: Word | None = None,
             on_failure: OnFailure = None) -> Any:
        """Free the worker until a signal arrives, and return its payload or None. Fails after `wait` seconds."""
        _check_on_failure(on_failure)
        words = ["*", signal, *options(KEY=key, TIMEOUT=_timeout(wait))]
        step = self._reach("wait", signal, key, lambda _: self._execution.begin("AWAIT", *words), suspends=wait != 0)
        self._waits[signal] = step
        if step.get("state") == "expired":
            self._report(Timeout(f"timed out waiting for signal {signal!r}"), step, on_failure)
        return _older_runs.value_of(self._execution, step)

    def sender(self, signal: str) -> Sender | None:
        """Return who has ended the latest `wait(signal)`. Every start of the run gets the same result.

        Returns None if the wait has timed out, or if the cluster has not recorded the sender."""
        if signal not in self._waits:
            raise RuntimeError(f"cannot call w.sender before w.wait has waited for the signal {signal!r}")
        event = as_dict(self._waits[signal].get("sender"))
        if not event:
            return None
        return Sender(event["user"], event["address"], event["client"], event["recorded-at"] / 1000, event["action"])

    def lock(self, name: Key, *, wait: float | None = None, key: Word | None = None,
             on_failure: OnFailure = None) -> RunLock:
        """Free the worker until the run owns the lock. Fails after `wait` seconds.

        The run keeps the lock until it unlocks or ends. A `with` block unlocks only if it ends without an exception."""
        _check_on_failure(on_failure)
        execution = self._execution
        self._unlock_late()
        full_name = as_text(execution.attempt.backend.name(name))
        if full_name in self._locks:
            raise RuntimeError(f"the run already holds the lock {name!r}; call w.unlock first")
        words = [full_name, *options(KEY=key, TIMEOUT=_timeout(wait))]
        step = self._reach("lock", full_name, key, lambda _: execution.begin("LOCK", *words), suspends=wait != 0)
        if step.get("state") == "expired":
            self._report(Timeout(f"timed out waiting for lock {name!r}"), step, on_failure)

        def unlock() -> None:
            if sys.exc_info()[1] is not self._outer_error:  # As in `finally`. The exception may end the run.
                self._late_unlocks.append(unlock_now)
            else:
                unlock_now()

        def unlock_now() -> None:
            record = self._reach("unlock", full_name, key,
                                 lambda _: execution.record("UNLOCK", full_name, *options(KEY=key)))
            if record.get("state") != "skipped":
                execution.scope.run_locks.discard(as_bytes(full_name))
                guard.fence = "lifted"
            del self._locks[full_name]

        guard = _fences.Guard(execution.attempt.backend.sessions, name, as_bytes(full_name),
                              decode_field(step, "result") or 0)
        if guard.token:  # The step may have been skipped.
            self._guards[guard.full_name] = guard
        lock = RunLock(guard, unlock)
        execution.scope.run_locks.add(as_bytes(full_name))
        self._locks[full_name] = lock, identify("unlock", full_name, key)
        return lock

    def unlock(self, name: Key) -> None:
        """Release a lock of `w.lock` before the run ends. The run keeps a lock to which an undo step belongs.

        An undo step belongs to the locks that the run holds at its registration, and to those that the run takes
        before its next step or map."""
        held = self._locks.get(as_text(self._execution.attempt.backend.name(name)))
        if held is None:
            raise RuntimeError(f"cannot unlock {name!r}: the run has not locked it with w.lock")
        held[0].release()

    def map(self, name: str, target: "Queue | Definition", items: Iterable[Any], *, key: Word | None = None,
            parallel: int | None = None, max_failures: int | None = None, group: Group = None,
            priority: int | None = None, attempts: int | None = None, timeout: float | None = None,
            undo: Callable[..., object] | None = None, undo_queue: "Queue | Definition | None" = None,
            on_failure: OnFailure = None) -> list[Any]:
        """Put one job, or start one child run, for each item. Return the results in the order of the items.

        Fails if more than `max_failures` items fail. The result of a failed item is a `Failed` object, which is false.

        If the run fails or is canceled, `undo(item)` or `undo(item, result)` is called for each item that began. It
        returns the payload of a job that reverses the item, or False. Those jobs go to `undo_queue` (default:
        `target`)."""
        queue = _maps.queue_of("target", target)
        _check_on_failure(on_failure)
        if isinstance(items, (str, bytes, bytearray, set, frozenset)):
            raise TypeError(f"items: expected a list, got {type(items).__name__}; pass [item] or sorted(items)")
        triples = [_maps.triple(item, group, item) for item in items]
        shared = options(KEY=key, PARALLEL=parallel, PRIORITY=priority)
        of_jobs = options(ATTEMPTS=attempts, TIMEOUT=duration("timeout", timeout))
        if undo is not None:
            check_function("undo", undo)
            undo_target = undo_queue or target
            undo_to = _maps.queue_of("undo_queue", undo_target)
            of_undo = [*shared, "UNDO", *(of_jobs if undo_to is undo_target else ["CHILDREN"])]
            self._register(name, key, [undo, group],
                           partial(self._undo_map, name, key, _maps.with_result(undo), group, undo_to, of_undo))
        elif undo_queue is not None:
            raise ValueError("undo_queue needs the option undo")
        words = [name, queue._full_name, len(triples), *shared, *of_jobs, *flags(CHILDREN=queue is not target),
                 *options(MAXFAILURES=max_failures)]
        step = self._reach("map", name, key, partial(self._run_map, queue, words, triples), suspends=True)
        if step.get("state") == "failed":
            self._report(Failed(f"map {name!r} failed: {step['error']}"), step, on_failure)
        if step.get("result") is not None:  # A person has skipped the map, and supplied its result.
            given: list[Any] = decode_field(step, "result")
            return given
        return _maps.results(self._execution, step, triples) if step else []

    def on_undo(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
                backoff: Backoff | None = None, timeout: float | None = None,
                if_interrupted: IfInterrupted = "retry") -> None:
        """Register a step that runs if the run fails or is canceled. These steps run in reverse order.

        The run keeps the step's locks until it ends: those that it holds now, and those that it takes before its next
        step or map. The run stops as a bug if the function would read a variable that a later round of its loop has
        assigned."""
        words = [name, *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        self._register(name, key, [function],
                       lambda record: self._run_step([record["position"], *words], key, function, False))

    def fail(self, reason: str) -> NoReturn:
        """Fail the run, which then executes its undo steps. `except Exception` does not catch this."""
        self._execution.check_patches()
        self._execution.leave(Decision(str(reason)))

    def patched(self, name: str, *, optional: bool = False) -> bool:
        """Return False if the run passed this point under code without this call, and otherwise True."""
        check_flags(optional=optional)
        execution = self._execution
        with self._alone():
            if name not in self._patched:
                is_recorded = bool(execution.find("patch", name, None) or execution.find("patch", name, OPTIONAL))
                is_new = not is_recorded and not execution.is_ending and not execution.unreached()
                if is_new:
                    execution.record("PATCH", name, *options(KEY=OPTIONAL if optional else None))
                self._patched[name] = is_recorded or is_new
        return self._patched[name]

    def _report(self, failure: Error, step: Record, on_failure: OnFailure) -> None:
        """Returns only if the replay of an ending run passes over the step."""
        if on_failure == "raise" or on_failure is None and _older_runs.was_raised(self._execution, step):
            self._raised = failure, step["position"]
            raise failure
        if not self._execution.is_ending:
            self._execution.leave(Decision(str(failure)) if on_failure else StepFailed(failure, step["position"]))
        self._undos.pass_over()

    def _failed_position(self, error: Exception) -> int | None:
        """Return the position of the step whose failure has been raised as this exception."""
        return self._raised[1] if self._raised and self._raised[0] is error else None

    def _unlock_late(self) -> None:
        unlocks, self._late_unlocks = self._late_unlocks, []
        for unlock in unlocks:
            unlock()

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        self._execution.check_held()
        if self._is_in_step:
            raise RuntimeError("cannot begin a step while another step of the workflow is under way")
        self._unlock_late()
        self._is_in_step = True
        try:
            with _scope.between_steps(self._execution.scope, False):
                yield
        finally:
            self._is_in_step = False

    def _register(self, name: str, key: Word | None, functions: list[object], run: Callable[[Record], object]) -> None:
        with self._alone():
            self._undos.register(name, key, functions, run)

    def _reach(self, kind: str, name: Key, key: Word | None, run: Callable[[Record | None], Record],
               suspends: bool = False) -> Record:
        """Return a finished step. A run that is ending executes nothing, and gets {} for an unfinished step."""
        execution = self._execution
        with self._alone():
            record = execution.find(kind, name, key)
            if record and record["state"] in FINISHED:
                return record
            is_locking = record is not None and record["state"] == "locking"  # Undo steps need their locks too.
            if is_locking or not execution.is_ending:
                if not is_locking:  # A retried run gets its locks again in the middle of its replay.
                    execution.check_patches()
                    self._check_locked(kind, name)
                if record is None:
                    execution.check_new(kind, name, key)
                self._undos.check_variables()
                if suspends and (claims := execution.scope.held_claims()):
                    raise RuntimeError(f"w.{kind} {name!r} frees the worker, so the run cannot keep the session's lock "
                                       f"{claims[0].name!r}; use w.lock, or release the lock first")
                return self._execute(record, run)
            if kind == "lock" and record is None:
                self._undos.report_missed_lock(name, key)
            self._undos.pass_over()
            return {}

    def _execute(self, record: Record | None, run: Callable[[Record | None], Record]) -> Record:
        """`Definition.check` replaces this method."""
        return run(record)

    def _check_locked(self, kind: str, name: Key) -> None:
        for lock, unlock in self._locks.values():
            if kind != "unlock" and self._execution.is_unreached(unlock):
                self._execution.mismatch(f"has already released the lock {lock.name!r}, so the {kind} {name!r} would "
                                         "run without it; guard the change with w.patched")

    def _replay(self, function: WorkflowFunction) -> object:
        with _scope.between_steps(self._execution.scope, True):
            return function(self, decode_field(self._execution.run, "input"))

    def _call(self, function: WorkflowFunction) -> object:
        """Return the result of the workflow's function, or raise the reason why it has failed."""
        result = self._replay(function)
        check_finished(result)
        check_succeeded(result)
        return result

    def _result_words(self, result: object) -> list[Word]:
        """The workflow's function has returned this result."""
        self._execution.check_held()
        self._execution.check_end()
        try:
            return result_words(result)
        except Exception as error:
            self._execution.leave(Bug(error, "cannot store the result of the run: "))

    def _run_step(self, words: list[Any], key: Word | None, function: StepFunction, undoes: bool,
                  may_be_late: bool = False) -> Record:
        execution = self._execution
        timer = execution.begin_late(words) if may_be_late else None
        while True:
            record = execution.begin("STEP", *words) if timer is None else {
                "position": execution.n_steps, "name": as_text(as_bytes(words[1])), "state": "running", "attempt": 1,
                "due-in": None}
            if record["state"] != "running":
                return record
            step = Step(execution, record, key, undoes)
            try:
                with _fences.scope(self._guards.values()):
                    step._run(function)
            finally:
                if timer:
                    timer.cancel()
            if step._ended == "done":
                return {"value": step._result}
            timer = None

    def _run_map(self, queue: Queue, words: list[Any], triples: list[Triple], record: Record | None) -> Record:
        """`Definition.check` replaces this method."""
        return _maps.run(self._execution, queue, words, triples, record)

    def _undo_map(self, name: str, key: Word | None, undo: Callable[[Any, Any], object], group: Group, queue: Queue,
                  words: list[Word], record: Record) -> None:
        execution = self._execution
        with _fences.scope(self._guards.values()):
            jobs = _maps.reversing_jobs(execution, execution.recorded(identify("map", name, key)), undo, group)
        _maps.run(execution, queue, [name, queue._full_name, len(jobs), *words], jobs, record)

    def _find_undos(self, function: WorkflowFunction) -> None:
        self._undos.find(partial(self._replay, function), lambda error: self._failed_position(error) is not None)

    def _run_undos(self) -> None:
        self._late_unlocks.clear()
        for record in self._execution.unreached():  # The replay may have ended before a lock's release.
            if (record["kind"], record["state"]) == ("unlock", "done"):
                self._guards.pop(as_bytes(record["name"]), None)
        with self._alone():
            self._undos.run()


def _timeout(wait: float | None) -> int | None:
    return None if wait == math.inf else duration("wait", wait)


def _check_on_failure(on_failure: OnFailure) -> OnFailure:
    if on_failure not in (None, "undo", "raise"):
        raise ValueError(f"on_failure: expected 'undo' or 'raise', got {on_failure!r}")
    return on_failure


def _is_surely_valid(name: Word, key: Word | None, attempts: object) -> bool:
    """The server checks these arguments, and a step that it rejects must not run."""
    return (all(0 < len(as_bytes(word)) <= _NAME_BYTES_MAX for word in (name, key) if word is not None)
            and (attempts is None or isinstance(attempts, int) and 0 < attempts <= _ATTEMPTS_MAX))


def _step_options(function: StepFunction, attempts: int | None, backoff: Backoff | None, timeout: float | None,
                  if_interrupted: IfInterrupted) -> list[Word]:
    check_function("step", function)
    if if_interrupted not in ("retry", "stop"):
        raise ValueError(f"if_interrupted: expected 'retry' or 'stop', got {if_interrupted!r}")
    return [*retry_options(attempts, backoff, timeout), "IFINTERRUPTED", if_interrupted]
