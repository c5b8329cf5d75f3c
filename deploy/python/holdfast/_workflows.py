"""Defined workflows: starting and controlling their runs, and executing the job of a run.

The server ends the job's attempt together with the worker's hold on the run."""
import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from . import _check, _older_runs, _scope
from ._backend import Backend
from ._errors import TEMPORARY, Error, Lost, StepsChanged
from ._execution import Bug, Decision, Execution, Exit, StepFailed
from ._fences import Fence
from ._jobs import Attempt, Ending
from ._kept_runs import KeptRuns
from ._link import Stop
from ._queues import Queue
from ._replay import Workflow, WorkflowFunction
from ._results import check_done, result_words
from ._sessions import log
from ._values import (Key, Word, as_bytes, as_dict, as_text, check_flags, check_function, decode_field, duration,
                      flags, optional, options)
from ._workers import Source

_MISMATCH_FIRST_MS, _MISMATCH_PER_RUN_MS, _MISMATCH_MAX_MS = 200, 20, 30000
_MISMATCHES_REMEMBERED_MAX = 10000
_REASON_MAX = 4096


@dataclass(frozen=True)
class RunInfo:
    """A run as the cluster has recorded it. `step` is the name of its current step.

    `bug` is true if the run has stopped until its code is corrected. `deadline_in` is in seconds. `user` has
    created the run, and is None if the cluster has not recorded that."""

    state: str
    input: Any
    _result: Any
    error: str | None
    step: str | None
    bug: bool = False
    deadline_in: float | None = None
    locks: tuple[Key, ...] = ()
    awaited_lock: Key | None = None
    user: Key | None = None
    _label: str = field(default="the run", repr=False)

    @property
    def result(self) -> Any:
        """Raises `Failed`, `Stopped` or `Canceled` as `Run.result` does, and `Refused` if the run has not finished."""
        check_done(self._label, self.state, self.error)
        return self._result


class Run:
    """A handle for the run `NAME:ID`."""

    def __init__(self, backend: Backend, workflow: bytes, id: Word) -> None:
        self._backend, self._full_name = backend, workflow + b":" + as_bytes(id)
        self.id = as_bytes(id).decode(errors="surrogateescape")
        self.name = self._full_name.decode(errors="surrogateescape").removeprefix(backend.settings.prefix)
        self._label = f"workflow {self.name!r}"

    def signal(self, signal: str, payload: object = None, *, id: Word | None = None, lock: Fence = None) -> None:
        """Send a signal for `w.wait`. The run ignores a second signal with the same `id`."""
        self._backend.write("WORKFLOW", "SIGNAL", self._full_name, signal, *optional("PAYLOAD", payload),
                            *options(ID=id), lock=lock)

    def get(self) -> RunInfo | None:
        """Return the run, or None if there is no such run."""
        run = as_dict(self._backend.link.call("WORKFLOW", "GET", self._full_name, "COUNT", 1))
        left, awaited = run.get("deadline-in"), run.get("awaited-lock")
        return RunInfo(run["state"], decode_field(run, "input"), decode_field(run, "result"), run["error"],
                       as_dict(run["step"]).get("name"), bool(run.get("bug")), left and left / 1000,
                       tuple(map(self._lock_name, run.get("locks") or ())),
                       awaited and self._lock_name(awaited), run.get("user"), self._label) if run else None

    def _lock_name(self, full_name: Key) -> Key:
        return as_text(as_bytes(full_name).removeprefix(as_bytes(self._backend.settings.prefix)))

    def result(self, *, wait: float = 30) -> Any:
        """Wait until the run has finished, and return its result. Raises `Failed`, `Stopped`, `Canceled`, `Timeout`."""
        run = as_dict(self._backend.wait_for(self._label, wait, "WORKFLOW", "WAIT", self._full_name))
        check_done(self._label, run["state"], run["error"])
        return decode_field(run, "result")

    def cancel(self, *, force: bool = False, lock: Fence = None) -> bool:
        """Cancel the run; with `force`, without its undo steps. Return False if the run had finished."""
        check_flags(force=force)
        return bool(self._backend.write("WORKFLOW", "CANCEL", self._full_name, *flags(FORCE=force), lock=lock))

    def retry(self, *, step: int | None = None, lock: Fence = None, **removed: object) -> bool:
        """Let a stopped run continue. Return False if there is nothing to retry. Raises `Refused` for a final run.

        With `step`, retry the run only if it has stopped at that position. That also runs an undo step that is held
        back because the run lacks its lock."""
        if removed:
            raise TypeError(f"retry has no option {next(iter(removed))}: a run only moves forward, so a retry "
                            "continues where the run has stopped; to repeat earlier steps, start a run with a new ID")
        return bool(self._backend.write("WORKFLOW", "RETRY", self._full_name, *options(POSITION=step), lock=lock))

    def skip(self, result: object = None, *, step: int | None = None, lock: Fence = None) -> bool:
        """Finish the current step by hand, with this result. Return False if there is nothing to skip.

        `step` is the position of the step. In a run that is ending, it may be any undo step that has not begun."""
        return bool(self._backend.write("WORKFLOW", "SKIP", self._full_name, *result_words(result),
                                        *options(POSITION=step), lock=lock))


class Definition:
    """A defined workflow. Each run is a job of `queue`. See `Client.define_workflow`."""

    def __init__(self, queue: Queue, function: WorkflowFunction | None, keep: float | None,
                 deadline: float | None) -> None:
        if function is not None:
            check_function("workflow", function)
        self.queue = queue
        self._backend, self._function = queue._backend, function
        self._keep = options(KEEP=duration("keep", keep))
        self._deadline = duration("deadline", deadline, 0.001)
        self._mismatch_delays: dict[Word, int] = {}

    def start(self, id: Word | None = None, input: object = None, *, delay: float | None = None,
              priority: int | None = None, group: Word | None = None, deadline: float | None = None,
              lock: Fence = None) -> Run:
        """Create a run, unless a run with this ID exists. Without an ID, the server generates one.

        Raises `Refused` if the run with this ID has failed or was canceled."""
        _scope.check_in_step("WORKFLOW CREATE")
        words = [*optional("INPUT", input), *self._keep,
                 *options(ID=id, DELAY=duration("delay", delay), PRIORITY=priority, GROUP=group)]
        deadline_ms = duration("deadline", deadline, 0.001) or self._deadline
        self.queue._configure(lock=lock)
        write = partial(self._backend.write, lock=lock)
        return self.run(self._send(write, deadline_ms, "CREATE", self.queue._full_name, *words)["id"])

    def run(self, id: Word) -> Run:
        """Return a handle for the run with this ID. Sends no request."""
        return Run(self._backend, self.queue._full_name, id)

    def check(self) -> list[_check.Finding]:
        """Replay the function for each run that it may have to continue, without executing a step or writing anything.

        Return at most one finding for each run. Its `problem` is "bug", "mismatch", "missing_undo", "new_step", or
        "write" for a write outside the steps. The check also ends with "write" at a session's lock outside them."""
        return _check.check(self._backend, self.queue._full_name, self._needed_function())

    def _send(self, write: Callable[..., Any], deadline_ms: int | None, *words: Word) -> dict[str, Any]:
        """Below feature level 7, a run follows the rules of this client only if it has begun with STRICT."""
        return as_dict(write("WORKFLOW", *words, *options(DEADLINE=deadline_ms), "STRICT"))

    def _needed_function(self) -> WorkflowFunction:
        if self._function is None:
            raise ValueError(f"workflow {self.queue.name!r} has no function; pass one to define_workflow")
        return self._function

    def _source(self, kept_runs: KeptRuns) -> Source:
        has_retried = False

        def prepare(stop: Stop) -> None:
            nonlocal has_retried
            self.queue._configure(stop)
            if not has_retried:
                self._retry_bugs(stop)
                has_retried = True

        return Source(self.queue._full_name, prepare, partial(self._resume, self._needed_function(), kept_runs))

    def _retry_bugs(self, stop: Stop) -> None:
        """A worker that starts may have the corrected code. After an outage, the worker calls this method again."""
        with _only_logged(f"cannot list the stopped runs of workflow {self.queue.name!r}"):
            for run in _check.runs_of(self._backend, self.queue._full_name, "stopped", stop):
                if run.get("bug"):
                    with _only_logged(f"cannot retry workflow {run['name']!r}"):
                        self._backend.sessions.write(("WORKFLOW", "RETRY", run["name"], "IFBUG"), stop=stop)

    def _resume(self, function: WorkflowFunction, kept_runs: KeptRuns, attempt: Attempt) -> None:
        job = attempt.held[:2]
        kept = kept_runs.take(job)
        run = self._send(attempt.write, self._deadline, "RESUME", *attempt.held, *self._keep,
                         *options(SINCE=kept.mark if kept else None))
        if run["state"] != "running":
            attempt.ended = "done" if run["state"] == "done" else "failed"
            if run["state"] in ("failed", "stopped"):
                attempt.report(f"the run has {run['state']}: {run['error']}")
            return
        execution = Execution(attempt, run)
        if kept:
            kept.restore(execution)
        workflow = Workflow(execution, self.run(attempt.fields["id"]).name)
        try:
            execution.load()
            with _scope.entered(execution.scope):
                attempt.ended = (_undo if execution.is_ending else _execute)(execution, workflow, function)
        except Exit as exit:
            error = (execution.exit or exit).error
            if error is None:
                kept_runs.keep(job, execution)
            self._end_early(execution, workflow, error)
        finally:
            execution.exit = execution.exit or Exit(Lost(f"this start of workflow {workflow.name!r} has ended"))

    def _end_early(self, execution: Execution, workflow: Workflow, error: Error | None) -> None:
        attempt = execution.attempt
        if error is None:
            attempt.ended = "released"
        elif isinstance(error, (Lost, *TEMPORARY)):
            _leave(execution, error)
        elif isinstance(error, (Bug, Decision, StepFailed)):
            _abort(execution, workflow, error)
        elif isinstance(error, StepsChanged):
            self._pass_on(execution, str(error))
        else:  # The cluster would reject the same request at every start.
            _abort(execution, workflow, Bug(error))

    def _pass_on(self, execution: Execution, mismatch: str) -> None:
        """The run waits for a worker with other code, and loses no attempt."""
        attempt, name = execution.attempt, execution.run["name"]
        execution.give_up(mismatch)
        attempt.report(mismatch)
        attempt.mismatch = mismatch
        if len(self._mismatch_delays) >= _MISMATCHES_REMEMBERED_MAX:
            self._mismatch_delays.clear()
        # A job keeps its place in the queue, so many short delays would starve the later jobs.
        delay = max(self._mismatch_delays.get(name, _MISMATCH_FIRST_MS),
                    min(len(self._mismatch_delays) * _MISMATCH_PER_RUN_MS, _MISMATCH_MAX_MS))
        self._mismatch_delays[name] = min(2 * delay, _MISMATCH_MAX_MS)
        with contextlib.suppress(Lost):
            attempt.end("released", "RELEASE", "DELAY", delay)


@contextlib.contextmanager
def _only_logged(what: str) -> Iterator[None]:
    try:
        yield
    except TEMPORARY:
        raise
    except Error as error:
        log.warning("%s: %s", what, error)


def _leave(execution: Execution, error: Error) -> None:
    """A stale token is only a symptom. The run has the reason, such as a broken lock."""
    attempt, run = execution.attempt, {}
    if isinstance(error, Lost):
        with contextlib.suppress(Error):
            run = as_dict(attempt.backend.link.call("WORKFLOW", "GET", execution.held[0], "BRIEF", "COUNT", 1))
    if run.get("state") in ("failed", "stopped"):
        attempt.report(f"the run has {run['state']}: {run['error']}")
        attempt.ended = "failed"
        return
    if "canceled" in (run.get("state"), run.get("ending")) and not execution.is_ending:
        attempt.report("the run was canceled")
    elif run.get("ending") and not execution.is_ending:
        attempt.report(f"the run has failed: {run['error']}")
    else:
        attempt.report(f"the worker has left the run: {error}")
    with contextlib.suppress(Lost):
        attempt.end("released", "RELEASE")


def _abort(execution: Execution, workflow: Workflow, error: Bug | Decision | StepFailed) -> None:
    """Below feature level 7, only BUG keeps an older run from being undone. At that level, POSITION overrides it."""
    attempt, reason = execution.attempt, str(error)
    words: list[Word]
    if isinstance(error, Bug):
        if execution.is_ending and (undos := execution.open_undos()):
            reason += f" (to end the run, correct the code, or skip the undo step {undos[-1]['position']})"
        attempt.report(f"the run has a bug, and waits for corrected code: {reason}", error.__cause__)
        words = ["TRACE", error.trace, "BUG"]
    elif isinstance(error, StepFailed):
        attempt.report(f"the run has stopped: {reason}")
        words = ["POSITION", error.position, *flags(BUG=_older_runs.is_older(execution))]
    else:
        attempt.report(f"the run has failed: {reason}")
        words = ["UNDO"]
    if execution.late_step:
        execution.try_to_record(execution.late_step)
    try:
        attempt.write("WORKFLOW", "ABORT", *execution.held, reason[:_REASON_MAX].encode(errors="replace"), *words)
        attempt.ended = "released" if isinstance(error, Decision) and workflow._undos else "failed"
    except Lost as lost:  # For example, the run was canceled meanwhile.
        _leave(execution, lost)


def _execute(execution: Execution, workflow: Workflow, function: WorkflowFunction) -> Ending:
    try:
        result = workflow._result_words(workflow._call(function))
        execution.try_write("FINISH", execution.n_steps, *result)
        return "done"
    except Exception as error:
        execution.check_held()
        execution.check_patches()
        if execution.attempt.is_excused(error):
            execution.leave(Lost(str(error)))
        position = workflow._failed_position(error)
        if position and (position == execution.n_steps or execution.unreached()):  # No call has followed the failure.
            execution.leave(StepFailed(error, position))
        execution.leave(Bug(error))


def _undo(execution: Execution, workflow: Workflow, function: WorkflowFunction) -> Ending:
    current = as_dict(execution.run["step"])
    if current.get("state") == "mapping":  # The undo steps wait for the map's jobs.
        execution.begin("MAP", current["name"], execution.run["name"], 0, *options(KEY=current["key"] or None),
                        *flags(UNDO=current["kind"] == "undo"))
    workflow._find_undos(function)
    workflow._run_undos()
    with contextlib.suppress(Lost):  # Usually the last undo step has ended the attempt.
        execution.attempt.end("released", "RELEASE")
    return "failed"
