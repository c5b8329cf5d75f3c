"""The undo steps of a run. An undo step is a closure, so a run that is ending replays its function to find them."""
from collections.abc import Callable
from types import CodeType

from . import _older_runs
from ._closures import LoopVariables
from ._errors import Lost
from ._execution import Bug, Decision, Execution, Exit, Record
from ._values import Word, options

_PASSED_OVER_MAX = 10000  # A loop may wait for a result that no such step returns.


class Replayed(BaseException):
    """Ends the function of a run that is ending, once that function has registered all undo steps."""


class Undos:
    def __init__(self, execution: Execution, caller: CodeType) -> None:
        """`caller` is the code that calls the workflow's function."""
        self._execution, self._variables = execution, LoopVariables(caller)
        self._registered: dict[int, Callable[[Record], object]] = {}  # By position: what executes the undo step.
        self._n_passed_over = 0

    def __bool__(self) -> bool:
        return bool(self._registered)

    def register(self, name: str, key: Word | None, functions: list[object], run: Callable[[Record], object]) -> None:
        """`run` executes the undo step, and calls the user's `functions`."""
        execution = self._execution
        record = execution.find("undo", name, key)
        may_run = record["state"] not in ("done", "skipped") if record else not execution.is_ending
        self._variables.add(name, key, functions, may_run)
        self.check_variables()
        if record is None and not execution.is_ending:
            execution.check_patches()
            execution.check_new("undo", name, key)
            record = execution.record("ONUNDO", name, *options(KEY=key))
        if record:
            self._registered[record["position"]] = run

    def check_variables(self, is_thorough: bool = False) -> None:
        if problem := self._variables.find_problem(is_thorough):
            self._execution.leave(Bug(RuntimeError(problem)))

    def missing(self) -> Record | None:
        """Return the next undo step that the code has not registered."""
        return next((undo for undo in reversed(self._execution.open_undos())
                     if undo["position"] not in self._registered), None)

    def pass_over(self) -> None:
        """A loop over a set may reach the remaining undo steps, or the results that they need, after this step."""
        self._n_passed_over += 1
        if self._n_passed_over > _PASSED_OVER_MAX or not (self.missing() or self._execution.unreached_result()):
            raise Replayed

    def report_missed_lock(self, name: Word, key: Word | None) -> None:
        """For a lock that an ending run has not recorded. If no work has followed the latest undo step, that step
        belongs to the lock. The cluster then takes the run from the worker, and holds the undo step back."""
        execution, undos = self._execution, self._execution.open_undos()
        has_level_7 = "mark" in execution.run
        if not undos or undos[-1]["state"] != "registered" or self._n_passed_over or not has_level_7:
            return
        if all(each["kind"] not in ("step", "map") for each in execution.records[undos[-1]["position"]:]):
            execution.record("LOCK", name, *options(KEY=key))
            execution.leave(Lost("the run has ended before it got a lock"))

    def find(self, replay: Callable[[], object], is_failed_step: Callable[[Exception], bool]) -> None:
        """Replay the workflow's function. Any other error than a step's may leave a closure without its values."""
        execution = self._execution
        try:
            replay()
        except Replayed:
            pass
        except Exit as exit:
            if not isinstance(exit.error, Decision):
                raise
        except Exception as error:  # A step that was passed over has no result, which can break correct code.
            if not (self._n_passed_over or is_failed_step(error)
                    or _older_runs.may_have_failed_by_exception(execution)):
                execution.leave(Bug(error))
        if execution.exit and isinstance(execution.exit.error, Decision):
            execution.exit = None
        execution.check_held()
        self._check_found()
        self.check_variables(is_thorough=True)

    def run(self) -> None:
        """The server ends the run with the last undo step, or stops the run if one fails."""
        for undo in reversed(self._execution.open_undos()):
            self._registered[undo["position"]](undo)

    def _check_found(self) -> None:
        execution, undos = self._execution, self._execution.open_undos()
        execution.check_patches(undos[-1]["position"] if undos else 0)
        if undo := self.missing():
            execution.mismatch(f"has an undo step '{undo['name']}' that the worker's code does not register; run the "
                               f"earlier code, or skip step {undo['position']}")
        if step := execution.unreached_result():
            execution.mismatch(f"has a {step['kind']} '{step['name']}' that the worker's code does not reach, and "
                               f"whose result the undo step '{undos[0]['name']}' may need; run the earlier code, or "
                               f"skip step {undos[0]['position']}")
