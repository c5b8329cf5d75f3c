"""Replays a workflow's function against its recorded runs, without executing a step or writing anything."""
import contextlib
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

from . import _maps, _scope
from ._backend import Backend
from ._errors import Lost, StepsChanged
from ._execution import FINISHED, Bug, Decision, Execution, Exit, NewStep, Record, StepFailed, Write
from ._jobs import Attempt
from ._maps import Triple
from ._replay import Workflow, WorkflowFunction
from ._values import Word, as_bytes, as_dict

Problem = Literal["bug", "mismatch", "missing_undo", "new_step", "write"]


@dataclass(frozen=True)
class Finding:
    """A reason why the code cannot safely continue the run `name`. See `Definition.check`."""

    name: str
    problem: Problem
    message: str


class _NeedsSession(StepsChanged):
    """A worker could continue here, but a check cannot."""


_PROBLEMS: dict[type, Problem] = {Bug: "bug", NewStep: "new_step", Write: "write", _NeedsSession: "write"}


class _DryExecution(Execution):
    def __init__(self, backend: Backend, run: Record) -> None:
        super().__init__(Attempt(backend, b"", {"id": "", "token": 0}, lambda: False, Counter()), run)
        self.scope.refuse_session = partial(self.leave, _NeedsSession(
            "the code takes a session or its lock outside its steps, so the rest was not checked"))

    def read(self, verb: str, *words: Word) -> Any:
        return self.or_leave(partial(self.attempt.backend.link.call, "WORKFLOW", verb, self.held[0], *words))

    def record(self, verb: str, *words: Word) -> Record:
        self.n_steps += 1
        return {"position": self.n_steps}


class _DryWorkflow(Workflow):
    def _execute(self, record: Record | None, run: Callable[[Record | None], Record]) -> Record:
        if record and record["state"] == "locking" and self._execution.unreached():  # The run is regaining a lock.
            return record
        if record and record["state"] == "mapping":
            return run(record)
        self._execution.leave(None)

    def _run_map(self, queue: object, words: list[Any], triples: list[Triple], record: Record | None) -> Record:
        _maps.results(self._execution, record or {}, triples)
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


def check(backend: Backend, queue: bytes, function: WorkflowFunction) -> list[Finding]:
    """A run can change its state between two listings, so the busy states are listed twice."""
    states = ("running", "idle", "running", "stopped", "idle")
    findings = []
    for full_name in sorted({as_bytes(run["name"]) for state in states for run in runs_of(backend, queue, state)}):
        name = full_name.decode(errors="surrogateescape").removeprefix(backend.settings.prefix)
        while True:
            run = as_dict(backend.link.call("WORKFLOW", "GET", full_name))
            with contextlib.suppress(Lost):  # The run has changed during the replay.
                findings += [Finding(name, *found) for found in _problems(backend, run, name, function)][:1]
                break
    return findings


def _problems(backend: Backend, run: Record, name: str, function: WorkflowFunction) -> Iterator[tuple[Problem, str]]:
    """The second replay is that of a cancellation."""
    if run.get("state", "done") in ("done", "canceled", "failed"):
        return
    for is_ending in (True,) if run["ending"] else (False, True):
        execution = _DryExecution(backend, run)
        execution.is_ending = is_ending
        workflow = _DryWorkflow(execution, name)
        try:
            execution.load()
            with _scope.entered(execution.scope):
                if not is_ending:
                    _replay(execution, workflow, function)
                elif execution.open_undos():
                    workflow._find_undos(function)
        except Exit as exit:
            if isinstance(exit.error, StepsChanged):
                other: Problem = "missing_undo" if is_ending and workflow._undos.missing() else "mismatch"
                yield _PROBLEMS.get(type(exit.error), other), str(exit.error)
            elif exit.error and not isinstance(exit.error, (Decision, StepFailed)):
                raise exit.error from None


def _replay(execution: Execution, workflow: Workflow, function: WorkflowFunction) -> None:
    try:
        result = workflow._call(function)
    except Exception as error:
        execution.check_held()
        execution.check_patches()
        if workflow._failed_position(error) is None:
            execution.leave(Bug(error))
        if any(each["kind"] != "undo" for each in execution.unreached()):
            execution.mismatch(f"would fail before the code has reached all recorded steps: {error!r}")
        return
    workflow._result_words(result)
    for record in execution.unreached():
        if record["state"] not in (*FINISHED, "registered", "canceled"):
            execution.mismatch(f"has an unfinished {record['kind']} '{record['name']}' that the code does not reach")
