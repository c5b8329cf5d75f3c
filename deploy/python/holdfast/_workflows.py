"""Defined workflows: starting and controlling their runs, and executing the job of a run.

The server ends the job's attempt together with the worker's hold on the run."""
import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from ._backend import Backend
from ._errors import TEMPORARY, Canceled, Error, Failed, Lost, StepsChanged, Stopped
from ._execution import Execution, Exit
from ._jobs import Attempt, Ending, describe
from ._queues import Queue
from ._replay import Replayed, Workflow
from ._sessions import log
from ._values import Word, as_bytes, as_dict, check_function, decode_field, duration, flags, optional, options
from ._workers import Source

WorkflowFunction = Callable[[Workflow, Any], object]

_MISMATCH_FIRST_MS, _MISMATCH_PER_RUN_MS, _MISMATCH_MAX_MS = 200, 20, 30000
_MISMATCHES_REMEMBERED_MAX = 10000


@dataclass(frozen=True)
class RunInfo:
    """A run as the cluster has recorded it. `step` is the name of its current step."""

    state: str
    input: Any
    result: Any
    error: str | None
    step: str | None


class Run:
    """A handle for the run `NAME:ID`."""

    def __init__(self, backend: Backend, workflow: bytes, id: Word) -> None:
        self._backend, self._full_name = backend, workflow + b":" + as_bytes(id)
        self.id = as_bytes(id).decode(errors="surrogateescape")
        self.name = self._full_name.decode(errors="surrogateescape").removeprefix(backend.settings.prefix)

    def signal(self, signal: str, payload: object = None, *, id: Word | None = None) -> None:
        """Send a signal for `w.wait`. The run ignores a second signal with the same `id`."""
        self._backend.write("WORKFLOW", "SIGNAL", self._full_name, signal, *optional("PAYLOAD", payload),
                            *options(ID=id))

    def get(self) -> RunInfo | None:
        """Return the run, or None if there is no such run."""
        run = as_dict(self._backend.link.call("WORKFLOW", "GET", self._full_name, "COUNT", 1))
        return RunInfo(run["state"], decode_field(run, "input"), decode_field(run, "result"), run["error"],
                       as_dict(run["step"]).get("name")) if run else None

    def result(self, *, wait: float = 30) -> Any:
        """Wait until the run has finished, and return its result. Raises `Failed`, `Stopped`, `Canceled`, `Timeout`."""
        what = f"workflow {self.name!r}"
        run = as_dict(self._backend.wait_for(what, wait, "WORKFLOW", "WAIT", self._full_name))
        if run["state"] == "canceled":
            raise Canceled(f"{what} was canceled")
        if run["state"] != "done":
            raise (Failed if run["state"] == "failed" else Stopped)(f"{what} has {run['state']}: {run['error']}")
        return decode_field(run, "result")

    def cancel(self, *, force: bool = False) -> bool:
        """Cancel the run; with `force`, without its undo steps. Return False if the run had finished."""
        return bool(self._backend.write("WORKFLOW", "CANCEL", self._full_name, *flags(FORCE=force)))

    def retry(self, *, from_step: int | None = None) -> bool:
        """Let a failed, stopped or canceled run continue. Return False if there is nothing to retry."""
        return bool(self._backend.write("WORKFLOW", "RETRY", self._full_name, *options(FROMSTEP=from_step)))


class Definition:
    """A defined workflow. Each run is a job of `queue`. See `Client.define_workflow`."""

    def __init__(self, queue: Queue, function: WorkflowFunction | None, keep: float | None) -> None:
        if function is not None:
            check_function("workflow", function)
        self.queue = queue
        self._backend, self._function, self._keep = queue._backend, function, options(KEEP=duration("keep", keep))
        self._mismatch_delays: dict[Word, int] = {}

    def start(self, id: Word | None = None, input: object = None, *, delay: float | None = None,
              priority: int | None = None, group: Word | None = None) -> Run:
        """Create a run, unless a run with this ID exists. Without an ID, the server generates one."""
        words = [*optional("INPUT", input), *self._keep,
                 *options(ID=id, DELAY=duration("delay", delay), PRIORITY=priority, GROUP=group)]
        self.queue._configure()
        return self.run(as_dict(self._backend.write("WORKFLOW", "CREATE", self.queue._full_name, *words))["id"])

    def run(self, id: Word) -> Run:
        """Return a handle for the run with this ID. Sends no request."""
        return Run(self._backend, self.queue._full_name, id)

    def _source(self) -> Source:
        if self._function is None:
            raise ValueError(f"workflow {self.queue.name!r} has no function; pass one to define_workflow")
        return Source(self.queue._full_name, self.queue._configure, partial(self._resume, self._function))

    def _resume(self, function: WorkflowFunction, attempt: Attempt) -> None:
        run = as_dict(attempt.write("WORKFLOW", "RESUME", *attempt.held, *self._keep))
        if run["state"] != "running":
            attempt.ended = "done" if run["state"] == "done" else "failed"
            return
        execution = Execution(attempt, run)
        workflow = Workflow(execution, self.run(attempt.fields["id"]).name)
        try:
            execution.load()
            attempt.ended = (_undo if execution.is_ending else _execute)(execution, workflow, function)
        except Exit as exit:
            self._end_early(execution, exit.error)
        finally:
            execution.exit = execution.exit or Exit(Lost(f"this start of workflow {workflow.name!r} has ended"))

    def _end_early(self, execution: Execution, error: Error | None) -> None:
        attempt, name = execution.attempt, execution.run["name"]
        if error is None:
            attempt.ended = "released"
            return
        delay = None
        if not isinstance(error, (Lost, *TEMPORARY)):
            execution.give_up(str(error))
            if not isinstance(error, StepsChanged):
                raise error
            log.warning("%s", error)  # The run waits for a worker with other code, and loses no attempt.
            attempt.mismatch = str(error)
            if len(self._mismatch_delays) >= _MISMATCHES_REMEMBERED_MAX:
                self._mismatch_delays.clear()
            # A job keeps its place in the queue, so many short delays would starve the later jobs.
            delay = max(self._mismatch_delays.get(name, _MISMATCH_FIRST_MS),
                        min(len(self._mismatch_delays) * _MISMATCH_PER_RUN_MS, _MISMATCH_MAX_MS))
            self._mismatch_delays[name] = min(2 * delay, _MISMATCH_MAX_MS)
        with contextlib.suppress(Lost):
            attempt.end("released", "RELEASE", *options(DELAY=delay))


def _execute(execution: Execution, workflow: Workflow, function: WorkflowFunction) -> Ending:
    try:
        result = optional("RESULT", function(workflow, decode_field(execution.run, "input")))
        execution.check_patches()
        execution.try_write("FINISH", execution.n_steps, *result)
        return "done"
    except Exception as error:
        execution.check_held()
        execution.check_patches()
        if execution.attempt.is_excused(error):
            execution.leave(Lost(str(error)))
        log.warning("workflow %r has failed", workflow.name, exc_info=True)
        reason, trace = describe(error)
        execution.write("ABORT", reason, "TRACE", trace)
        return "released" if workflow._undo or workflow._open_undos() else "failed"


def _undo(execution: Execution, workflow: Workflow, function: WorkflowFunction) -> Ending:
    """An undo step is a closure, so the function is replayed to find it."""
    current = as_dict(execution.run["step"])
    if current.get("state") == "mapping":  # The undo steps wait for the map's jobs.
        execution.begin("MAP", current["name"], execution.run["name"], 0, *options(KEY=current["key"] or None))
    with contextlib.suppress(Exception, Replayed):
        function(workflow, decode_field(execution.run, "input"))
    workflow._run_undos()
    with contextlib.suppress(Lost):  # Usually the last undo step has ended the attempt.
        execution.attempt.end("released", "RELEASE")
    return "failed"
