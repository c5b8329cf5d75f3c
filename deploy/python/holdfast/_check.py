"""Replays a workflow's function against its recorded runs, without executing a step or writing anything."""
import contextlib
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

from . import _scope
from ._backend import Backend
from ._errors import Lost, StepsChanged
from ._execution import Bug, Decision, Execution, Exit, Record, StepFailed
from ._jobs import Attempt
from ._replay import FINISHED, Triple, Workflow
from ._user_code import is_bug
from ._values import Word, as_bytes, as_dict

Problem = Literal["bug", "mismatch", "missing_undo", "new_step", "write"]


@dataclass(frozen=True)
class Finding:
    """A reason why the code cannot safely continue the run `name`. See `Definition.check`."""

    name: str
    problem: Problem
    message: str


class _NewStep(StepsChanged):
    """A step would execute before the code has reached all recorded steps."""


class _DryExecution(Execution):
    def __init__(self, backend: Backend, run: Record) -> None:
        super().__init__(Attempt(backend, b"", {"id": "", "token": 0}, lambda: False, Counter()), run)
        self.scope.is_read_only = True

    def read(self, verb: str, *words: Word) -> Any:
        return self.or_leave(partial(self.attempt.backend.link.call, "WORKFLOW", verb, self.held[0], *words))

    def record(self, verb: str, *words: Word) -> Record:
        self.n_steps += 1
        return {"position": self.n_steps}


class _DryWorkflow(Workflow):
    def _execute(self, kind: str, name: Word, record: Record | None, run: Callable[[Record | None], Record]) -> Record:
        if record and record["state"] == "locking" and self._execution.unreached():  # The run was retried.
            return record
        skipped = [each for each in self._execution.unreached() if each["kind"] not in ("undo", "patch")]
        if record is None and skipped:
            self._execution.leave(_NewStep(
                f"the new {kind} {name!r} would execute before the code has reached the recorded {skipped[0]['kind']} "
                f"{skipped[0]['name']!r}; keep the recorded name, or guard the change with w.patched"))
        if record and record["state"] == "mapping":
            return run(record)
        self._execution.leave(None)

    def _run_map(self, queue: object, words: list[Any], triples: list[Triple], record: Record | None) -> Record:
        self._map_results(record or {}, triples)
        self._execution.leave(None)


def runs_of(backend: Backend, queue: bytes, state: str, stop: Callable[[], bool] | None = None) -> Iterator[Record]:
    """The prefix can also match the runs of other workflows."""
    start: list[Word] = []
    while True:
        after, page = backend.link.call("WORKFLOW", "LIST", "STATE", state, "PREFIX", queue + b":", *start, stop=stop)
        yield from (run for run in map(as_dict, page) if run.get("defined") and as_bytes(run["queue"] or "") == queue)
        if after is None:
            return
        start = ["FROM", after]


def check(backend: Backend, queue: bytes, function: Callable[[Workflow, Any], object]) -> list[Finding]:
    """A run can change its state between two listings, so the busy states are listed twice."""
    states = ("running", "idle", "running", "stopped", "failed", "idle")
    findings = []
    for full_name in sorted({as_bytes(run["name"]) for state in states for run in runs_of(backend, queue, state)}):
        name = full_name.decode(errors="surrogateescape").removeprefix(backend.settings.prefix)
        while True:
            run = as_dict(backend.link.call("WORKFLOW", "GET", full_name))
            with contextlib.suppress(Lost):  # The run has changed during the replay.
                findings += [Finding(name, *found) for found in _problems(backend, run, name, function)][:1]
                break
    return findings


def _problems(backend: Backend, run: Record, name: str,
              function: Callable[[Workflow, Any], object]) -> Iterator[tuple[Problem, str]]:
    """The second replay is that of a cancellation."""
    if run.get("state", "done") in ("done", "canceled") or run["state"] == "failed" and "strict" in run:
        return
    for is_ending in (True,) if run["ending"] else (False, True):
        execution = _DryExecution(backend, run)
        execution.is_ending = is_ending
        workflow = _DryWorkflow(execution, name)
        try:
            execution.load()
            if run["state"] == "failed" and any(each["kind"] == "undo" and each["state"] != "registered"
                                                for each in execution.records):
                return
            with _scope.entered(execution.scope):
                if not is_ending:
                    _replay(execution, workflow, function)
                elif workflow._open_undos():
                    workflow._find_undos(function)
        except _scope.WouldWrite:
            yield "write", "the code writes or takes a session's lock outside its steps, so the rest was not checked"
        except Exit as exit:
            if isinstance(exit.error, StepsChanged):
                yield ("bug" if isinstance(exit.error, Bug) else "new_step" if isinstance(exit.error, _NewStep) else
                       "missing_undo" if is_ending and workflow._missing_undo() else "mismatch"), str(exit.error)
            elif exit.error and not isinstance(exit.error, (Decision, StepFailed)):
                raise exit.error from None


def _replay(execution: Execution, workflow: Workflow, function: Callable[[Workflow, Any], object]) -> None:
    try:
        result = workflow._call(function)
    except Exception as error:
        execution.check_held()
        execution.check_patches()
        if is_bug(error) or execution.is_strict and not (workflow._raised and error is workflow._raised[0]):
            execution.leave(Bug(error))
        if execution.run["state"] != "failed" and any(each["kind"] != "undo" for each in execution.unreached()):
            execution.mismatch(f"would fail before the code has reached all recorded steps: {error!r}")
        return
    workflow._result_words(result)
    for record in execution.unreached():
        if record["state"] not in (*FINISHED, "registered", "canceled"):
            execution.mismatch(f"has an unfinished {record['kind']} '{record['name']}' that the code does not reach")
