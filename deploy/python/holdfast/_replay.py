"""The objects that a workflow's function and its steps receive. A Lua worker can continue what they record."""
import contextlib
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Literal

from ._errors import Failed, Lost, Refused, Timeout
from ._execution import OPTIONAL, Execution, Record
from ._jobs import Effects, describe
from ._queues import Queue
from ._values import (Backoff, Word, as_bytes, as_dict, as_text, check_function, decode, decode_field, duration, encode,
                      flags, optional, options, retry_options, typed)

if TYPE_CHECKING:
    from ._workflows import Definition

StepFunction = Callable[["Step"], object]
IfInterrupted = Literal["retry", "stop"]

_FINISHED = ("done", "failed", "skipped", "expired")
_PASSED_OVER_MAX = 10000  # A loop may wait for a result that no such step returns.
_CHUNK_ITEMS_MAX, _CHUNK_BYTES_MAX = 1000, 256 * 1024


class Replayed(BaseException):
    """Ends the function of a run that is ending, once that function has registered all undo steps."""


def _as_stored(value: object) -> Any:
    """The first start must see the same value as a replay: a list for a tuple, and the keys of a dict in order."""
    if value is None:
        return None
    data, kind = encode(value)
    return decode(as_text(data), kind)


class Step:
    """The argument of a step's function."""

    def __init__(self, execution: Execution, record: Record) -> None:
        self.name: str = record["name"]
        self.attempt: int = record["attempt"]
        self.token: int = execution.run["token"]
        self.checkpoint: Any = decode_field(record, "checkpoint")
        self._execution, self._position = execution, record["position"]
        self._ended: str | None = None
        self._result: Any = None
        self._failure: Exception | None = None

    def save(self, checkpoint: object) -> None:
        """Store how far the step has come. A later attempt finds the value in `checkpoint`."""
        self._check_open()
        self._execution.try_write("CHECKPOINT", self._position, *typed(checkpoint))
        self.checkpoint = _as_stored(checkpoint)

    def complete(self, result: object = None, effects: Effects | None = None) -> None:
        """Record the result now. The writes that `effects(tx)` adds commit with the record, exactly once."""
        self._check_open()
        try:
            self._execution.try_write("COMPLETE", self._position, *optional("RESULT", result), effects=effects)
        except Exception as error:
            self._failure = error  # The step must not complete without its effects.
            raise
        self._ended, self._result = "done", _as_stored(result)

    def fail(self, reason: str, *, delay: float | None = None, final: bool = False) -> None:
        """Fail this attempt. `delay` replaces the step's backoff, and `final` gives up the remaining attempts."""
        self._check_open()
        self._fail(str(reason)[:4096], *options(DELAY=duration("delay", delay)), *flags(FINAL=final))

    def _check_open(self) -> None:
        if self._ended:
            raise Refused(f"the attempt at step {self.name!r} has already ended ({self._ended})")

    def _fail(self, *words: Word) -> None:
        with contextlib.suppress(Refused):  # The server refuses a repetition.
            self._execution.try_write("FAIL", self._position, *words)
        self._ended = "failed"

    def _run(self, function: StepFunction) -> None:
        try:
            result = function(self)
            if self._failure:
                raise self._failure
        except Exception as error:
            self._execution.check_held()
            if self._ended:
                return
            reason, trace = describe(error)
            if self._execution.attempt.is_excused(error, self._position):
                self._execution.give_up(reason)  # The step counts as interrupted, not as failed.
                self._execution.leave(Lost(str(error)))
            self._fail(reason, "TRACE", trace)
        if not self._ended:
            try:
                self.complete(result)
            except Exception as error:  # Another attempt would repeat the step's effects in vain.
                self._fail(b"cannot store the result: " + describe(error)[0], "FINAL")


class Workflow:
    """The first argument of a workflow's function. Steps are found by their name and `key`."""

    def __init__(self, execution: Execution, name: str) -> None:
        self.name = name
        self._execution = execution
        self._undo: dict[int, tuple[list[Word], StepFunction]] = {}  # By position.
        self._patched: dict[str, bool] = {}
        self._is_in_step = False
        self._n_passed_over = 0

    def step(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
             backoff: Backoff | None = None, timeout: float | None = None,
             if_interrupted: IfInterrupted = "retry") -> Any:
        """Return the recorded result, or call `function(step)` and record its result. Raises `Failed`."""
        words = ["*", name, *options(KEY=key), *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        step = self._reach("step", name, key, lambda _: self._run_step(words, function))
        if step.get("state") == "failed":
            raise Failed(f"step {name!r} failed: {step['error']}")
        return step["value"] if "value" in step else decode_field(step, "result")

    def sleep(self, name: str, seconds: float, *, key: Word | None = None) -> None:
        """Free the worker, and continue after this time on the cluster's clock."""
        words: list[Word] = ["*", name, duration("seconds", seconds) or 0, *options(KEY=key)]
        self._reach("sleep", name, key, lambda _: self._execution.begin("SLEEP", *words))

    def wait(self, signal: str, wait: float | None = None, *, key: Word | None = None) -> Any:
        """Free the worker until a signal arrives, and return its payload. Raises `Timeout` after `wait` seconds."""
        words = ["*", signal, *options(KEY=key, TIMEOUT=duration("wait", wait))]
        step = self._reach("wait", signal, key, lambda _: self._execution.begin("AWAIT", *words))
        if step.get("state") == "expired":
            raise Timeout(f"timed out waiting for signal {signal!r}")
        return decode_field(step, "result")

    def map(self, name: str, target: "Queue | Definition", items: Iterable[Any], *, key: Word | None = None,
            parallel: int | None = None, max_failures: int | None = None,
            group: Word | Callable[[Any], Word] | None = None, priority: int | None = None,
            attempts: int | None = None, timeout: float | None = None) -> list[Any]:
        """Put one job, or start one child run, for each item. Return the results in the order of the items.

        Raises `Failed` if more than `max_failures` items fail. The result of a failed item is a `Failed` object."""
        queue: Any = getattr(target, "queue", target)
        if not isinstance(queue, Queue):
            raise TypeError(f"target: expected the result of client.queue or define_workflow, got {target!r:.40}")
        if isinstance(items, (str, bytes, bytearray, set, frozenset)):
            raise TypeError(f"items: expected a list, got {type(items).__name__}; pass [item] or sorted(items)")
        triples = []
        for item in items:
            data, kind = encode(item)
            item_group = group(item) if callable(group) else group
            triples.append((kind, b"" if item_group is None else as_bytes(item_group), data))
        words = [name, queue._full_name, len(triples), *flags(CHILDREN=queue is not target),
                 *options(KEY=key, PARALLEL=parallel, MAXFAILURES=max_failures, PRIORITY=priority, ATTEMPTS=attempts,
                          TIMEOUT=duration("timeout", timeout))]
        step = self._reach("map", name, key, lambda record: self._run_map(queue, words, triples, record))
        if step.get("state") == "failed":
            raise Failed(f"map {name!r} failed: {step['error']}")
        if step.get("result") is not None:  # A person has skipped the map, and supplied its result.
            given: list[Any] = decode_field(step, "result")
            return given
        return self._map_results(step, triples) if step else []

    def on_undo(self, name: str, function: StepFunction, *, key: Word | None = None, attempts: int | None = None,
                backoff: Backoff | None = None, timeout: float | None = None,
                if_interrupted: IfInterrupted = "retry") -> None:
        """Register a step that runs if the run fails or is canceled. These steps run in reverse order."""
        words = [name, *_step_options(function, attempts, backoff, timeout, if_interrupted)]
        with self._alone():
            record = self._execution.find("undo", name, key)
            if record is None and not self._execution.is_ending:
                self._execution.check_patches()
                record = self._execution.record("ONUNDO", name, *options(KEY=key))
            if record:
                self._undo[record["position"]] = words, function

    def patched(self, name: str, *, optional: bool = False) -> bool:
        """Return False if the run passed this point under code without this call, and otherwise True."""
        execution = self._execution
        with self._alone():
            if name not in self._patched:
                is_recorded = bool(execution.find("patch", name, None) or execution.find("patch", name, OPTIONAL))
                is_new = not is_recorded and not execution.is_ending and execution.has_reached_all()
                if is_new:
                    execution.record("PATCH", name, *options(KEY=OPTIONAL if optional else None))
                self._patched[name] = is_recorded or is_new
        return self._patched[name]

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        self._execution.check_held()
        if self._is_in_step:
            raise RuntimeError("cannot begin a step while another step of the workflow is under way")
        self._is_in_step = True
        try:
            yield
        finally:
            self._is_in_step = False

    def _reach(self, kind: str, name: str, key: Word | None, run: Callable[[Record | None], Record]) -> Record:
        """Return a finished step. A run that is ending executes nothing, and gets {} for an unfinished step."""
        with self._alone():
            record = self._execution.find(kind, name, key)
            if record and record["state"] in _FINISHED:
                return record
            if not self._execution.is_ending:
                self._execution.check_patches()
                return run(record)
            self._n_passed_over += 1  # A loop over a set may register the remaining undo steps after this step.
            if self._n_passed_over > _PASSED_OVER_MAX or all(u["position"] in self._undo for u in self._open_undos()):
                raise Replayed
            return {}

    def _run_step(self, words: list[Any], function: StepFunction) -> Record:
        while True:
            record = self._execution.begin("STEP", *words)
            if record["state"] != "running":
                return record
            step = Step(self._execution, record)
            step._run(function)
            if step._ended == "done":
                return {"value": step._result}

    def _run_map(self, queue: Queue, words: list[Any], triples: list[tuple[str, bytes, bytes]],
                 record: Record | None) -> Record:
        execution = self._execution
        execution.or_leave(lambda: execution.attempt.persist(queue._configure))
        if not triples or record and record["state"] != "loading":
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

    def _map_results(self, step: Record, triples: list[tuple[str, bytes, bytes]]) -> list[Any]:
        """An earlier start may have had the same items in another order, so a result belongs to its payload."""
        places: defaultdict[tuple[str, bytes], deque[int]] = defaultdict(deque)
        for index, (kind, _, data) in enumerate(triples):
            places[kind, data].append(index)
        results: list[Any] = [Failed("the item was not begun")] * len(triples)
        size, n_read = as_dict(step["map"])["size"], 0
        advice = f"compute the list in a step, or retry the workflow from step {step['position']}"
        if size != len(triples) and step["state"] != "skipped":
            self._execution.mismatch(f"has a map '{step['name']}' of {size} items, but the worker's list has "
                                     f"{len(triples)}; {advice}")
        while n_read < size:
            page = self._execution.read("RESULTS", step["position"], "INDEX", n_read + 1)
            if not page:
                self._execution.leave(Lost("the worker no longer holds the run"))
            for item in map(as_dict, page):
                free = places[item["type"], as_bytes(item["payload"])]
                if not free:
                    self._execution.mismatch(f"has a map '{step['name']}' whose item {item['index']} is not in the "
                                             f"worker's list; {advice}")
                results[free.popleft()] = decode_field(item, "result") if item["state"] == "done" \
                    else Failed(item["error"] or "the item was not begun")
            n_read += len(page)
        return results

    def _open_undos(self) -> list[Record]:
        return [record for record in self._execution.records
                if record["kind"] == "undo" and record["state"] not in ("done", "skipped")]

    def _run_undos(self) -> None:
        """The server ends the run with the last undo step, or stops the run if one fails."""
        undos = self._open_undos()
        self._execution.check_patches(undos[-1]["position"] if undos else 0)
        for undo in undos:
            if undo["position"] not in self._undo:
                self._execution.mismatch(f"has an undo step '{undo['name']}' that the worker's code does not register; "
                                         "run the earlier code, or cancel the workflow by force")
        with self._alone():
            for undo in reversed(undos):
                words, function = self._undo[undo["position"]]
                self._run_step([undo["position"], *words], function)


def _step_options(function: StepFunction, attempts: int | None, backoff: Backoff | None, timeout: float | None,
                  if_interrupted: IfInterrupted) -> list[Word]:
    check_function("step", function)
    if if_interrupted not in ("retry", "stop"):
        raise ValueError(f"if_interrupted: expected 'retry' or 'stop', got {if_interrupted!r}")
    return [*retry_options(attempts, backoff, timeout), "IFINTERRUPTED", if_interrupted]
