"""One attempt at a step of a workflow."""
import contextlib
import time
from collections.abc import Callable
from typing import Any

from ._errors import Error, Lost, Refused, Timeout
from ._execute import CommandLine, ExecuteResult, execute
from ._execution import Bug, Decision, Execution, Record
from ._jobs import Effects, describe
from ._results import as_stored, check_finished, check_succeeded, result_words
from ._values import Word, check_flags, decode_field, duration, flags, options, typed

StepFunction = Callable[["Step"], object]


class Step:
    """The argument of a step's function. `key` is the key that the step was given, or None."""

    def __init__(self, execution: Execution, record: Record, key: Word | None, undoes: bool) -> None:
        self.name: str = record["name"]
        self.key: Any = key
        self.token: int = execution.run["token"]
        self.checkpoint: Any = decode_field(record, "checkpoint")
        self._execution, self._record, self._position = execution, record, record["position"]
        self._undoes = undoes  # A final failure undoes the run.
        self._ended: str | None = None
        self._result: Any = None
        self._failure: Exception | None = None
        self._unstorable: Exception | None = None

    @property
    def attempt(self) -> int:
        """The number of this attempt, from 1. Interrupted attempts count."""
        if not self._ended:  # The function may rely on a later attempt having a greater number.
            self._execution.record_late_step()
        return int(self._record["attempt"])

    def save(self, checkpoint: object) -> None:
        """Store how far the step has come. A later attempt finds the value in `checkpoint`."""
        self._check_open()
        self._execution.record_late_step()
        self._execution.try_write("CHECKPOINT", self._position, *typed(checkpoint))
        self.checkpoint = as_stored(checkpoint)

    def complete(self, result: object = None, effects: Effects | None = None) -> None:
        """Record the result now. The writes that `effects(tx)` adds commit with the record, exactly once."""
        self._check_open()
        try:
            words = result_words(result)
        except Exception as error:
            self._failure = self._unstorable = error
            raise
        late = self._execution.late_step
        try:
            self._execution.try_write("STEP" if late else "COMPLETE", *([*late, "DONE"] if late else [self._position]),
                                      *words, effects=effects)
        except Exception as error:
            self._failure = error  # The step must not complete without its effects.
            raise
        self._ended, self._result, self._execution.late_step = "done", as_stored(result), []

    def fail(self, reason: str, *, delay: float | None = None, final: bool = False) -> None:
        """Fail this attempt. `delay` replaces the step's backoff, and `final` gives up the remaining attempts.

        A final failure acts as `w.fail`, unless the step has `on_failure="raise"`."""
        self._check_open()
        check_flags(final=final)
        if final and self._undoes:  # One command then fails the step and the run.
            self._execution.leave(Decision(f"step {self.name!r} failed: {reason}"))
        self._fail(str(reason)[:4096], *options(DELAY=duration("delay", delay)), *flags(FINAL=final))
        self._report(str(reason))

    def execute(self, command: CommandLine, **options: Any) -> ExecuteResult:
        """Run a command as `Lock.execute` does. If the run is lost or the step times out, the worker leaves the run."""
        self._execution.check_held()
        self._check_open()
        run = self._execution.held
        hold = self._execution.attempt.hold({
            "HOLDFAST_WORKFLOW": run[0], "HOLDFAST_WORKFLOW_TOKEN": run[1], "HOLDFAST_STEP": self.name,
            "HOLDFAST_STEP_ATTEMPT": self.attempt}, self._record, run)
        try:
            return execute(hold, command, **options)
        except (Lost, Timeout) as error:  # The command may have done half of its work, so the step is interrupted.
            with contextlib.suppress(Error):  # The cluster is about to record the timeout.
                while isinstance(error, Timeout) and hold.is_held(hold.link.settings.timeout):
                    time.sleep(0.05)
            self._execution.leave(Lost(str(error)))

    def _check_open(self) -> None:
        if self._ended:
            raise Refused(f"the attempt at step {self.name!r} has already ended ({self._ended})")

    def _report(self, reason: str, error: Exception | None = None) -> None:
        kind = "undo step" if self._execution.is_ending else "step"
        self._execution.attempt.report(f"{kind} {self.name!r}: {reason}", error)

    def _fail(self, *words: Word) -> None:
        self._execution.record_late_step()
        with contextlib.suppress(Refused):  # The server refuses a repetition.
            self._execution.try_write("FAIL", self._position, *words)
        self._ended = "failed"

    def _run(self, function: StepFunction) -> None:
        try:
            result = function(self)
            if self._failure:
                raise self._failure
            if not self._ended:  # An ending run executes only undo steps.
                check_succeeded(result, may_answer_false=not self._execution.is_ending)
        except Exception as error:
            self._execution.check_held()
            if error is self._unstorable and not self._ended:
                self._stop(error)
            reason, trace = describe(error)
            self._report(reason.decode(), error)
            if self._ended:
                return
            self._execution.record_late_step()
            if self._execution.attempt.is_excused(error, self._position):
                self._execution.give_up(reason)  # The step counts as interrupted, not as failed.
                self._execution.leave(Lost(str(error)))
            self._fail(reason, "TRACE", trace)
        if not self._ended:
            self._execution.check_held()
            try:
                check_finished(result)
                self.complete(result)
            except Exception as error:  # Another attempt would repeat the step's effects in vain.
                self._stop(error)

    def _stop(self, error: Exception) -> None:
        self._execution.leave(Bug(error, f"cannot store the result of step {self.name!r}: "))
