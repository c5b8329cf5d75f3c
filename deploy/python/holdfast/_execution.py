"""One start of a workflow's run: its recorded steps, and the requests of the worker that holds it.

When the worker cannot continue, `Exit` unwinds the workflow's function. That function may catch even this exception,
so every later call raises it again.

A step may be *late*: it begins before the cluster has recorded it, and one commit records it together with its
result. The step is recorded earlier if it lasts, reads `step.attempt` or sends any other command."""
import contextlib
import threading
import traceback
from collections.abc import Callable
from functools import partial
from typing import Any, NoReturn, TypeVar

from ._errors import TEMPORARY, Error, Lost, NotFound, StepsChanged
from ._jobs import COMBINES_WRITES, Attempt, Effects, describe, tail
from ._nodes import now
from ._scope import Scope
from ._values import Word, as_bytes, as_dict, as_text

T = TypeVar("T")
Record = dict[str, Any]
StepId = tuple[str, bytes, bytes]  # The kind, the name and the key.

FINISHED = ("done", "failed", "skipped", "expired")
OPTIONAL = "optional"  # The key of a patch that the code may lack.
_WAIT_S = 10  # Of one request for a step that blocks.
_STEPS_MAX = 10000
_LATE_S = 0.5  # Then a late step is recorded, so that people can see it.
_CONFIRMED_S_MAX = 0.01  # After more time between two steps, the worker asks whether it still holds the run.


class Bug(StepsChanged):
    """The code is at fault, so the run must wait for corrected code instead of being undone."""

    def __init__(self, cause: Exception, context: str = "") -> None:
        reason, self.trace = describe(cause)
        super().__init__(context + reason.decode())
        self.__cause__ = cause


class Write(Bug):
    """The code would write between its steps."""


class NewStep(StepsChanged):
    """The code would add a step before it has reached a recorded one, which may be the same step under another name."""


class Decision(Error):
    """The code has decided that the run fails and is undone."""


class StepFailed(Error):
    """The failure of the step at `position` stops the run."""

    def __init__(self, failure: Exception, position: int) -> None:
        super().__init__(str(failure))
        self.position = position


class Exit(BaseException):
    """`except Exception` in a workflow does not catch it. `error` is None if the run is suspended."""

    def __init__(self, error: Error | None) -> None:
        self.error = error


def identify(kind: str, name: Word, key: Word | None) -> StepId:
    return kind, as_bytes(name), b"" if key is None else as_bytes(key)


def _label(step_id: StepId) -> str:
    kind, name, key = step_id
    return (f"{'undo step' if kind == 'undo' else kind} {as_text(name)!r}"
            + (f" with the key {as_text(key)!r}" if key else ""))


class Execution:
    def __init__(self, attempt: Attempt, run: Record) -> None:
        self.attempt, self.run = attempt, run
        self.held: tuple[Word, Word] = (run["name"], run["token"])
        self.is_ending = run["ending"] is not None  # The function is replayed only to find its undo steps.
        self.scope = Scope(attempt.backend, set(map(as_bytes, run.get("locks") or ())), self.refuse_write)
        self.exit: Exit | None = None
        self.allows_late_steps = bool(run.get("late-steps")) and attempt.fields["attempt"] == 1 and COMBINES_WRITES
        self.late_step: list[Word] = []  # WORKFLOW STEP after the token, for a running step that may not be recorded.
        self._confirmed_at = now()  # When the latest request succeeded.
        self.records: list[Record] = list(map(as_dict, run.get("steps", ())))
        self.items: dict[int, list[Record]] = {}  # By position: the items of the finished maps that have been read.
        self.n_steps = 0  # With those of this start.
        self._unreached: dict[StepId, Record] = {}
        self._reached: set[StepId] = set()
        self._overtaker: StepId | None = None  # The first step that was added before all records had been reached.
        self._patches: list[StepId] = []

    def leave(self, error: Error | None) -> NoReturn:
        self.exit = self.exit or Exit(error)
        raise self.exit

    def check_held(self) -> None:
        if self.exit:
            raise self.exit

    def mismatch(self, text: str, kind: type[StepsChanged] = StepsChanged) -> NoReturn:
        message = f"STEPMISMATCH workflow '{self.run['name']}' {text}"
        if self._overtaker:  # Every further start could execute another such step.
            self.leave(Bug(RuntimeError(f"{message}; this start has added the {_label(self._overtaker)}, so check that "
                                        "its key is the same at every start")))
        self.leave(kind(message))

    def refuse_write(self, command: str) -> NoReturn:
        """A write in a `finally` block after `w.fail` is a bug too, and must not be dropped unnoticed."""
        if self.exit and isinstance(self.exit.error, Decision):
            self.exit = None
        bug = Write(RuntimeError(f"the workflow's function sends the write {command} between its steps, so every "
                                 "start of the run would repeat it; move the call into w.step"))
        bug.trace = tail("".join(traceback.format_stack()))
        self.leave(bug)

    def or_leave(self, send: Callable[[], T]) -> T:
        self.check_held()
        try:
            reply = send()
        except Error as error:
            self.leave(Lost(str(error)) if isinstance(error, NotFound) else error)
        self._confirmed_at = now()
        return reply

    def read(self, verb: str, *words: Word) -> Any:
        return self.or_leave(partial(self.attempt.read, "WORKFLOW", verb, self.held[0], *words))

    def write(self, verb: str, *words: Word) -> Any:
        return self.or_leave(partial(self.attempt.write, "WORKFLOW", verb, *self.held, *words))

    def try_write(self, verb: str, *words: Word, effects: Effects | None = None) -> None:
        """Raise a rejection as an ordinary exception. A repeated completion is a success."""
        self.check_held()
        try:
            self.attempt.write("WORKFLOW", verb, *self.held, *words, effects=effects)
            self._confirmed_at = now()
        except Error as error:
            is_guard = effects and error.reply_code == "STALETOKEN" and self.or_leave(self.attempt.is_held)
            if isinstance(error, (Lost, StepsChanged, *TEMPORARY)) and not is_guard:
                self.leave(error)
            if error.reply_code != "COMPLETED":
                raise

    def record(self, verb: str, *words: Word) -> Record:
        """Send a command that adds a step, or finds it."""
        return self._note(self.write(verb, *words))

    def _note(self, reply: Any) -> Record:
        if reply == "SUSPENDED":
            self.leave(None)
        step = as_dict(reply)
        self.n_steps = max(self.n_steps, step["position"])
        return step

    def begin(self, verb: str, *words: Word, last: list[Word] | None = None) -> Record:
        """Begin a step. If the step blocks, or the worker is draining, the run is left to a later start.

        Inside a session's lock, which would end with this start, the worker waits instead."""
        if self.scope.held_claims():
            command: list[Word] = ["WORKFLOW", verb, *self.held, *words, "WAIT", _WAIT_S * 1000, *(last or ())]
            reply: Any = None
            while reply is None:
                reply = self.or_leave(partial(self.attempt.write, *command, wait=_WAIT_S))
            return self._note(reply)
        if self.attempt.is_stopping():
            self.write("RELEASE", "SUSPEND")
            self.leave(None)
        return self.record(verb, *words, "SUSPEND", *(last or ()))

    def begin_late(self, words: list[Word]) -> threading.Timer | None:
        """Begin a new step without a request, if nothing depends on its record. Cancel the timer when the step ends."""
        if (not self.allows_late_steps or now() - self._confirmed_at > _CONFIRMED_S_MAX or self.scope.run_locks
                or self._unreached and self.unreached() or self.n_steps >= _STEPS_MAX or self.attempt.is_stopping()):
            return None
        timer = threading.Timer(_LATE_S, self.try_to_record, [late_step := [*words, "LATE"]])
        timer.daemon = True
        try:
            timer.start()
        except RuntimeError:  # The interpreter is exiting, or the process has too many threads.
            return None
        self.n_steps, self.late_step = self.n_steps + 1, late_step
        return timer

    def record_late_step(self) -> None:
        if self.late_step:
            self.write("STEP", *self.late_step)
            self.late_step = []

    def try_to_record(self, late_step: list[Word]) -> None:
        """The worker's next command reports any error."""
        with contextlib.suppress(Error):
            self.attempt.write("WORKFLOW", "STEP", *self.held, *late_step)

    def give_up(self, reason: bytes | str) -> None:
        """Release the run, and show the reason."""
        with contextlib.suppress(Error):
            self.attempt.write("WORKFLOW", "RELEASE", *self.held, "REASON", reason)

    def load(self) -> None:
        """Read all records at once, so that a finished step costs no request."""
        while len(self.records) < self.run["step-count"]:
            run = as_dict(self.read("GET", "FROMSTEP", len(self.records) + 1))
            if run.get("token") != self.run["token"] or not run.get("steps"):
                self.leave(Lost("the worker no longer holds the run"))
            self.records += map(as_dict, run["steps"])
        self.n_steps = len(self.records)
        for record in self.records:
            step_id = identify(record["kind"], record["name"], record["key"])
            self._unreached[step_id] = record
            if record["kind"] == "patch" and record["key"] != OPTIONAL:
                self._patches.append(step_id)

    def find(self, kind: str, name: Word, key: Word | None) -> Record | None:
        step_id = identify(kind, name, key)
        if step_id in self._reached:
            raise ValueError(f"the workflow has two steps {name!r}" + ("" if key is None else f" with the key {key!r}")
                             + "; give each a key of its own, as in key=host")
        self._reached.add(step_id)
        return self._unreached.pop(step_id, None)

    def is_unreached(self, step_id: StepId) -> bool:
        return step_id in self._unreached

    def unreached(self) -> list[Record]:
        """Return the recorded steps that the code has yet to reach."""
        return [each for each in self._unreached.values() if (each["kind"], each["key"]) != ("patch", OPTIONAL)]

    def recorded(self, step_id: StepId) -> Record | None:
        return next((each for each in self.records if identify(each["kind"], each["name"], each["key"]) == step_id),
                    None)

    def open_undos(self) -> list[Record]:
        return [each for each in self.records if each["kind"] == "undo" and each["state"] not in ("done", "skipped")]

    def unreached_result(self) -> Record | None:
        """Return a step that has succeeded after an open undo step, and that the code has yet to reach."""
        first = next((each["position"] for each in self.open_undos()), self.n_steps)
        return next((each for each in self._unreached.values() if each["position"] > first
                     and each["kind"] in ("step", "map", "wait") and each["state"] in ("done", "skipped")), None)

    def check_new(self, kind: str, name: Word, key: Word | None) -> None:
        """Call it before any record but a patch is added. Only the rounds of a keyed loop may change their order."""
        new = identify(kind, name, key)
        new_key = self._loop_key(new)
        for old in self._unreached:
            is_optional = old[0] == "patch" and old[2] == OPTIONAL.encode()
            if not is_optional and (not new_key or self._loop_key(old) in (b"", new_key)):
                self.mismatch(f"has a recorded {_label(old)} that the worker's code has not reached before the new "
                              f"{_label(new)}; keep the recorded name, or guard the change with w.patched", NewStep)
        if self._unreached and not self._overtaker and self.unreached():
            self._overtaker = new

    def check_end(self) -> None:
        """A function that returns without a recorded step has taken another path than an earlier start, and may have
        left out the remaining work too. A loop over a set can end before it reaches every key."""
        self.check_patches()
        for old in self._unreached:
            if old[0] != "undo" and not self._loop_key(old):
                self.mismatch(f"would finish without the recorded {_label(old)}; let only the input and the results "
                              "of steps decide the path, or guard the change with w.patched")

    def _loop_key(self, step_id: StepId) -> bytes:
        """A lock's name tells the rounds of a loop apart, as a key does."""
        kind, name, key = step_id
        if key or kind not in ("lock", "unlock"):
            return key
        return name.removeprefix(as_bytes(self.attempt.backend.settings.prefix))

    def check_patches(self, before: int | None = None) -> None:
        """Older code must not continue a run that has taken a patch."""
        for step_id in self._patches:
            patch = self._unreached.get(step_id)
            if patch and (before is None or patch["position"] <= before):
                self.mismatch(f"follows the patch '{patch['name']}', which the worker's code has not reached; "
                              "run code that calls w.patched there")
