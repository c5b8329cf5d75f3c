"""The object that a workflow's function receives. A Lua worker can continue what it records."""
import contextlib
import math
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, NoReturn

from . import _fences
from ._errors import Error, Failed, FailedItem, Lost, Timeout
from ._execution import OPTIONAL, Bug, Decision, Execution, Exit, Record, StepFailed, StepId, identify
from ._locks import RunLock
from ._queues import Queue
from ._results import check_finished, check_succeeded, result_words
from ._sessions import log
from ._steps import Step, StepFunction
from ._user_code import Closure, find_loop_variable, is_bug, takes_result
from ._values import (NO_VALUE, Backoff, Key, Storable, Word, as_bytes, as_dict, as_text, check_flags, check_function,
                      check_seconds, decode, decode_field, duration, encode, flags, milliseconds, options,
                      retry_options)

if TYPE_CHECKING:
    from ._workflows import Definition

IfInterrupted = Literal["retry", "stop"]
OnFailure = Literal["undo", "raise"] | None
Triple = tuple[str, bytes, bytes]  # The type, the group and the payload of an item.
Group = Word | Callable[[Any], Word] | None

FINISHED = ("done", "failed", "skipped", "expired")
_PASSED_OVER_MAX = 10000  # A loop may wait for a result that no such step returns.
_NAME_BYTES_MAX, _ATTEMPTS_MAX = 255, 1000000
_CHUNK_ITEMS_MAX, _CHUNK_BYTES_MAX = 1000, 256 * 1024


class Replayed(BaseException):
    """Ends the function of a run that is ending, once that function has registered all undo steps."""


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

    If a step, a map, a wait or a lock fails, a strict run stops. With `on_failure="undo"` the run fails instead, and
    with "raise" the call raises `Failed` or `Timeout`. Under the older rules, "raise" is the default."""

    def __init__(self, execution: Execution, name: str) -> None:
        self.name = name
        self._execution = execution
        # By position: the user's function, and what executes the undo step with that function and the step's record.
        self._undo: dict[int, tuple[Closure, Callable[[Any, Record], object]]] = {}
        self._locks: dict[Key, tuple[RunLock, StepId]] = {}  # By full name, with the step that unlocks each.
        self._guards: dict[bytes, _fences.Guard] = {}  # The fences of steps. A run may keep a lock that it unlocks.
        self._late_unlocks: list[Callable[[], None]] = []  # They take effect if the function continues.
        self._outer_error = sys.exc_info()[1]
        self._patched: dict[str, bool] = {}
        self._waits: dict[str, Record] = {}  # By signal: the step of the latest wait.
        self._is_in_step = False
        self._n_passed_over = 0
        self._raised: tuple[Error, int] | None = None  # The latest failure that a call has raised, with its position.

    def step(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
             backoff: Backoff | None = None, timeout: float | None = None,
             if_interrupted: IfInterrupted = "retry", on_failure: OnFailure = None) -> Any:
        """Return the recorded result, or call `function(step)` and record its result."""
        undoes = _check_on_failure(on_failure) != "raise" and self._execution.is_strict
        words = ["*", name, *options(KEY=key), *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        may_be_late = (timeout is None and if_interrupted == "retry" and not self._undo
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
        return self._value(step)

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
        """Release a lock of `w.lock` before the run ends. A strict run keeps a lock that its undo steps need."""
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
        queue = _queue_of("target", target)
        _check_on_failure(on_failure)
        if isinstance(items, (str, bytes, bytearray, set, frozenset)):
            raise TypeError(f"items: expected a list, got {type(items).__name__}; pass [item] or sorted(items)")
        triples = [_triple(item, group, item) for item in items]
        shared = options(KEY=key, PARALLEL=parallel, PRIORITY=priority)
        of_jobs = options(ATTEMPTS=attempts, TIMEOUT=duration("timeout", timeout))
        if undo is not None:
            check_function("undo", undo)
            n_arguments = 2 if takes_result(undo) else 1
            undo_target = undo_queue or target
            undo_to = _queue_of("undo_queue", undo_target)

            def run_undo(function: Callable[..., object], record: Record) -> None:
                jobs = self._undo_jobs(identify("map", name, key), lambda *given: function(*given[:n_arguments]), group)
                self._run_map(undo_to, [name, undo_to._full_name, len(jobs), *shared, "UNDO",
                                        *(of_jobs if undo_to is undo_target else ["CHILDREN"])], jobs, record)

            self._register(name, key, undo, run_undo)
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
        return self._map_results(step, triples) if step else []

    def on_undo(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
                backoff: Backoff | None = None, timeout: float | None = None,
                if_interrupted: IfInterrupted = "retry") -> None:
        """Register a step that runs if the run fails or is canceled. These steps run in reverse order."""
        words = [name, *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        self._register(name, key, function,
                       lambda bound, record: self._run_step([record["position"], *words], key, bound, False))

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
        if on_failure == "raise" or on_failure is None and not self._execution.is_strict:
            self._raised = failure, step["position"]
            raise failure
        if not self._execution.is_ending:
            self._execution.leave(Decision(str(failure)) if on_failure else StepFailed(failure, step["position"]))
        self._pass_over()

    def _value(self, record: Record) -> Any:
        is_missing = record.get("result") is None
        return NO_VALUE if is_missing and not self._execution.is_strict else decode_field(record, "result")

    def _item_result(self, item: Record) -> Any:
        return self._value(item) if item["state"] == "done" else FailedItem(item["error"] or "the item was not begun")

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
            yield
        finally:
            self._is_in_step = False

    def _register(self, name: str, key: Word | None, function: Callable[..., object],
                  run: Callable[[Any, Record], object]) -> None:
        with self._alone():
            record = self._execution.find("undo", name, key)
            if record is None and not self._execution.is_ending:
                self._execution.check_patches()
                record = self._execution.record("ONUNDO", name, *options(KEY=key))
            if record:
                self._undo[record["position"]] = Closure(function), run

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
                if suspends and (claims := execution.scope.held_claims()):
                    raise RuntimeError(f"w.{kind} {name!r} frees the worker, so the run cannot keep the session's lock "
                                       f"{claims[0].name!r}; use w.lock, or release the lock first")
                return self._execute(kind, name, record, run)
            self._pass_over()
            return {}

    def _pass_over(self) -> None:
        """A loop over a set may reach the remaining undo steps, or the results that they need, after this step."""
        self._n_passed_over += 1
        if self._n_passed_over > _PASSED_OVER_MAX or not (self._missing_undo() or self._execution.unreached_result()):
            raise Replayed

    def _execute(self, kind: str, name: Word, record: Record | None, run: Callable[[Record | None], Record]) -> Record:
        """`Definition.check` replaces this method."""
        return run(record)

    def _check_locked(self, kind: str, name: Key) -> None:
        for lock, unlock in self._locks.values():
            if kind != "unlock" and self._execution.is_unreached(unlock):
                self._execution.mismatch(f"has already released the lock {lock.name!r}, so the {kind} {name!r} would "
                                         "run without it; guard the change with w.patched")

    def _call(self, function: "Callable[[Workflow, Any], object]") -> object:
        """Return the result of the workflow's function, or raise the reason why it has failed."""
        result = function(self, decode_field(self._execution.run, "input"))
        check_finished(result)
        check_succeeded(result)
        return result

    def _result_words(self, result: object) -> list[Word]:
        """The workflow's function has returned this result."""
        self._execution.check_held()
        self._execution.check_patches()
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
        execution = self._execution
        execution.or_leave(lambda: execution.attempt.persist(queue._configure))
        if not triples or record and record["state"] == "mapping":
            return execution.begin("MAP", *words)
        index = 0
        while True:
            chunk: list[Word] = ["INDEX", index + 1, "ITEMS"]
            n_bytes = 0
            for triple in triples[index:index + _CHUNK_ITEMS_MAX]:
                chunk += triple
                index, n_bytes = index + 1, n_bytes + len(triple[1]) + len(triple[2])
                if n_bytes >= _CHUNK_BYTES_MAX:
                    break
            step = execution.begin("MAP", *words, last=chunk)
            if step["state"] != "loading":
                return step

    def _recorded_items(self, step: Record) -> Iterator[Record]:
        n_read = 0
        while n_read < as_dict(step["map"])["size"]:
            page = self._execution.read("RESULTS", step["position"], "INDEX", n_read + 1)
            if not page:
                self._execution.leave(Lost("the worker no longer holds the run"))
            yield from map(as_dict, page)
            n_read += len(page)

    def _map_results(self, step: Record, triples: list[Triple]) -> list[Any]:
        """An earlier start may have had the same items in another order, so a result belongs to its payload."""
        places: defaultdict[tuple[str, bytes], deque[int]] = defaultdict(deque)
        for index, (kind, _, data) in enumerate(triples):
            places[kind, data].append(index)
        results: list[Any] = [FailedItem("the item was not begun")] * len(triples)
        size = as_dict(step["map"])["size"]
        advice = f"compute the list in a step, or retry the workflow from step {step['position']}"
        if size != len(triples) and step["state"] != "skipped":
            self._execution.mismatch(f"has a map '{step['name']}' of {size} items, but the worker's list has "
                                     f"{len(triples)}; {advice}")
        for item in self._recorded_items(step):
            free = places[item["type"], as_bytes(item["payload"])]
            if not free:
                self._execution.mismatch(f"has a map '{step['name']}' whose item {item['index']} is not in the "
                                         f"worker's list; {advice}")
            results[free.popleft()] = self._item_result(item)
        return results

    def _undo_jobs(self, map_id: StepId, function: Callable[[Any, Any], object], group: Group) -> list[Triple]:
        step = next((each for each in self._execution.records
                     if identify(each["kind"], each["name"], each["key"]) == map_id), None)
        jobs = []
        for recorded in self._recorded_items(step) if step and step["state"] != "loading" else ():
            if recorded["began"]:
                item = decode(recorded["payload"], recorded["type"])
                try:
                    with _fences.scope(self._guards.values()):
                        payload = function(item, self._item_result(recorded))
                    if payload is None:
                        raise TypeError("the function returned None; return the payload of the job that reverses the "
                                        "item, or False if there is nothing to undo")
                    if payload is not False:
                        jobs.append(_triple(payload, group, item))
                except Exception as error:
                    self._execution.leave(Bug(error, f"cannot undo item {recorded['index']} of map "
                                                     f"{as_text(map_id[1])!r}: "))
        return jobs

    def _open_undos(self) -> list[Record]:
        return [record for record in self._execution.records
                if record["kind"] == "undo" and record["state"] not in ("done", "skipped")]

    def _missing_undo(self) -> Record | None:
        return next((undo for undo in self._open_undos() if undo["position"] not in self._undo), None)

    def _find_undos(self, function: "Callable[[Workflow, Any], object]") -> None:
        """An undo step is a closure, so the function is replayed to find it.

        An error may leave a closure without the values that it needs. Under the older rules, a deliberate error after
        all steps is the reason why the run is ending."""
        execution, undos = self._execution, self._open_undos()
        try:
            with contextlib.suppress(Replayed):
                function(self, decode_field(execution.run, "input"))
        except Exit as exit:
            if not isinstance(exit.error, Decision):
                raise
        except Exception as error:  # A step that was passed over has no result, which can break correct code.
            is_failed_step = self._raised is not None and error is self._raised[0]
            if (not self._n_passed_over and not is_failed_step
                    and (execution.is_strict or is_bug(error) or execution.unreached_result())):
                execution.leave(Bug(error))
        if execution.exit and isinstance(execution.exit.error, Decision):
            execution.exit = None
        execution.check_held()
        execution.check_patches(undos[-1]["position"] if undos else 0)
        if undo := self._missing_undo():
            execution.mismatch(f"has an undo step '{undo['name']}' that the worker's code does not register; "
                               "run the earlier code, or cancel the workflow by force")
        if execution.is_strict and (step := execution.unreached_result()):
            execution.mismatch(f"has a {step['kind']} '{step['name']}' that the worker's code does not reach, and "
                               "whose result an undo step may need; run the earlier code, or cancel the workflow by "
                               "force")

    def _run_undos(self) -> None:
        """The server ends the run with the last undo step, or stops the run if one fails."""
        self._late_unlocks.clear()
        for record in self._execution.unreached():  # The replay may have ended before a lock's release.
            if (record["kind"], record["state"]) == ("unlock", "done"):
                self._guards.pop(as_bytes(record["name"]), None)
        if shared := find_loop_variable(closure for closure, _ in self._undo.values()):
            log.warning("run %r: the undo functions of a loop share the variable %r, so all of them see its last "
                        "value; if each needs its own, use step.key or a default argument", self.name, shared)
        with self._alone():
            for undo in reversed(self._open_undos()):
                closure, run = self._undo[undo["position"]]
                run(closure.function, undo)


def _queue_of(name: str, target: object) -> Queue:
    queue = getattr(target, "queue", target)
    if not isinstance(queue, Queue):
        raise TypeError(f"{name}: expected the result of client.queue or define_workflow, got {target!r:.40}")
    return queue


def _triple(payload: object, group: Group, item: object) -> Triple:
    data, kind = encode(payload)
    item_group = group(item) if callable(group) else group
    return kind, b"" if item_group is None else as_bytes(item_group), data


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
