"""Checks the rules of workflows against the effects of runs, their states, and the owners of locks.

    1. Only a decision undoes a run. Any other failure stops it.
    2. A run only moves forward, also if its code changes.
    3. A lock has no gaps.
    4. A run can always finish, and then leaves no dead job. operators.py and trials.py check this rule.

The oracle never reads the record of a step. It follows each run through its program by what the workers report."""
import collections
import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster import expect
from workflow_trials.programs import DECISIONS, Op

FINISHED = ("done", "failed", "canceled")
END: Op = dict(id="end", kind="end")


@dataclass
class Status:
    """The fields of WORKFLOW LIST that the oracle may see."""

    state: str = "idle"
    ending: str | None = None
    token: int | None = None
    bug: bool = False
    deadlock: bool = False
    n_steps: int = 0
    error: str = ""  # Only for the operator.


@dataclass
class Undo:
    """An undo step, or the reversal of one item, that a run still owes."""

    op: str
    locks: set[str]  # The run must hold these.
    missing: set[str] = field(default_factory=set)  # Requested before the work that it reverses, but not granted.
    has_consent: bool = False  # It may run without the missing locks.


@dataclass(eq=False)
class Run:
    name: str
    program: Op
    parent: "Run | None"
    now: int
    deadline_ms: float
    status: Status = field(default_factory=Status)

    def __post_init__(self) -> None:
        self.created = self.resumed = self.op_began = self.now
        self.outcomes: dict[str, str] = {}  # Of the operations that have returned.
        self.succeeded: set[str] = set()  # Steps, items and waits.
        self.skipped: set[str] = set()
        self.failures: collections.Counter[str] = collections.Counter()  # Since the last retry.
        self.backoff_end = 0
        self.job_ids: dict[str, str] = {}
        self.undos: dict[str, Undo] = {}  # Oldest first.
        self.fresh_undos: list[Undo] = []  # No step or map has followed these yet.
        self.begun_undos: set[str] = set()
        self.failed_undo_jobs: set[str] = set()  # Their map reports them only when its other jobs have ended.
        self.locks: set[str] = set()
        self.kept: set[str] = set()  # The locks that an undo step needs.
        self.kept_for_later_undo: set[str] = set()
        self.broken: set[str] = set()
        self.taken: set[str] = set()  # Somebody else has held these locks since they were broken.
        self.decisions: set[str] = set()  # The states in which the run may end, besides done.
        self.has_error = self.has_started = self.is_forced = self.has_kept = self.has_regained = False
        self.was_cut_short = self.has_kept_for_earlier_undo = False
        self.change: Op | None = None  # Once a worker has reached it. Its outcome is the branch "old" or "new".
        self.n_steps_at_change = 0
        self.may_finish_early = False  # Other code ends after the change.

    def walk(self, ops: list[Op]) -> Iterator[Op]:
        for op in ops:
            if op["kind"] != "check":
                yield op
            if op["kind"] == "lock" and self.outcomes.get(op["id"]) != "timeout":
                yield from self.walk(op["ops"])
                if "unlock" in op:
                    yield dict(id=op["id"] + "-end", kind="unlock", lock=op["lock"])
            elif op["kind"] == "change" and op["id"] in self.outcomes:
                yield from op[self.outcomes[op["id"]]]

    @property
    def op(self) -> Op:
        """The operation that the run has reached."""
        return next((op for op in self.walk(self.program["ops"]) if op["id"] not in self.outcomes), END)

    @property
    def parts(self) -> list[str]:
        return [part["id"] for part in self.op.get("items", [self.op])]

    @property
    def ancestors(self) -> list["Run"]:
        return [self.parent, *self.parent.ancestors] if self.parent else []

    @property
    def has_gap(self) -> bool:
        return any(run.broken for run in [self, *self.ancestors])

    @property
    def is_held_back(self) -> bool:
        undos = [self.undos[id] for id in self.next_undos()]
        return bool(self.status.ending) and any(undo.missing and not undo.has_consent for undo in undos)

    @property
    def is_finished(self) -> bool:
        return self.status.state in FINISHED

    def has_failed(self, on_failure: str | None) -> bool:
        """Whether the current operation has this option, and has used up its attempts or its time."""
        op = self.op
        if op.get("on_failure") != on_failure:
            return False
        if op["kind"] in ("wait", "lock"):
            return "ms" in op and self.now >= self.op_began + op["ms"] and op.get("lock") not in self.locks
        return any(self.failures[part] >= op.get("attempts", 1) for part in self.parts)

    def next_undos(self) -> list[str]:
        """One undo step, or the items of one map."""
        groups = itertools.groupby(reversed(self.undos), lambda id: self.undos[id].op)
        return next((list(ids) for _, ids in groups), [])

    def matches(self, code: str) -> bool:
        """Whether a worker with the "old" or the "new" code can continue the run."""
        if not self.change or self.status.n_steps == self.n_steps_at_change:
            return True
        return code == self.outcomes[self.change["id"]] or code == "new" and "is_patched" in self.change

    def expect(self, condition: object, rule: int, text: str) -> None:
        expect(condition, "rule %d: %s %s", rule, self.name, text)

    def set_status(self, new: Status, may_resume: bool) -> None:
        old, self.status = self.status, new
        self.expect(old.state not in FINISHED or new.state == old.state, 2, f"was {old.state}, and is {new.state}")
        self.expect(not old.ending or old.ending == (new.ending or new.state), 2, "has changed its ending")
        if old.state == "stopped" and new.state != "stopped":
            self.expect(may_resume or new.ending or new.state in FINISHED, 1, "has continued by itself")
            self.has_error, self.resumed = False, self.now
            if not old.bug and not new.ending and new.state not in FINISHED:  # A retry, not a cancel.
                self.failures.clear()
                self.op_began = self.now
        if self.parent and new.state in FINISHED and new.state != old.state:
            if new.state == "done":
                self.parent.succeeded.add(self.program["id"])
            elif self.has_started or self.decisions:
                self.parent.failures[self.program["id"]] += 1

    def reach_change(self, change: Op, code: str, may_begin_steps: bool) -> None:
        """The first record after the change decides the branch. Until then, each worker follows its own code."""
        if not self.change and self.op is not change:
            return  # The code has caught the error that ends its replay, or the replay collects undo steps.
        if not self.change:
            self.change, self.n_steps_at_change = change, self.status.n_steps
        if may_begin_steps and self.status.n_steps == self.n_steps_at_change:
            self.outcomes[change["id"]] = code
        elif may_begin_steps and not self.matches(code) and "is_patched" not in change:
            self.follow_other_branch(change["id"], code)

    def follow_other_branch(self, id: str, code: str) -> None:
        """Code that does not match can add no step, but it can end the run."""
        branch, self.outcomes[id] = self.outcomes[id], code
        op, self.outcomes[id] = self.op, branch
        self.may_finish_early |= op is END
        if op["kind"] == "fail":
            self.decisions.add("failed")

    def request_lock(self, lock: str, is_granted: bool) -> None:
        for undo in self.fresh_undos:
            if is_granted:
                undo.locks.add(lock)
                undo.missing.discard(lock)
                self.kept.add(lock)
            elif lock not in undo.locks:
                undo.missing.add(lock)

    def pass_op(self, id: str, outcome: str) -> None:
        """A worker reports that a call has returned. Every replay reports that again."""
        if id in self.outcomes:
            self.expect(outcome == self.outcomes[id], 2, f"got {self.outcomes[id]} from {id}, and now {outcome}")
            return
        op, kind = self.op, self.op["kind"]
        self.expect(id == op["id"] and kind != "fail", 1, f"has passed {id}, but cannot get beyond {op['id']}")
        if outcome in ("failed", "timeout"):
            self.expect(self.has_failed("return"), 1, f"got a failure from {id}")
        elif id not in self.skipped:
            is_complete = kind in ("undo", "lock", "unlock", "sleep") or self.succeeded.issuperset(self.parts)
            self.expect(is_complete, 1, f"has passed {id}, which has not succeeded")
            self.expect(kind != "sleep" or self.now >= self.op_began + op["ms"], 2, f"has cut {id} short")
            self.expect((outcome == "value") == (kind == "lock" or "payload" in op), 1, f"got {outcome} from {id}")
        if kind == "undo":
            self.undos[id] = Undo(id, set(self.locks))
            self.fresh_undos.append(self.undos[id])
        if kind in ("step", "map", "children"):
            self.fresh_undos.clear()
        if kind == "lock":
            self.request_lock(op["lock"], is_granted=outcome == "value")
        if kind == "undo" or op.get("has_undo"):
            self.kept |= self.locks
            self.kept_for_later_undo |= self.locks
        if kind == "lock" and outcome == "value":
            self.locks.add(op["lock"])
        if kind == "unlock" and op["lock"] in self.kept:
            self.has_kept = True
            self.has_kept_for_earlier_undo |= op["lock"] not in self.kept_for_later_undo
        elif kind == "unlock":
            self.locks.remove(op["lock"])
        self.outcomes[id], self.op_began, self.backoff_end = outcome, self.now, 0

    def begin_step(self, id: str, job_id: str, code: str) -> None:
        op = self.op
        is_new_record = op["kind"] == "step" and id not in self.job_ids
        self.expect(self.matches(code) or not is_new_record, 2, f"begins {id} with code that does not match")
        self.expect(not self.has_gap, 3, f"begins {id} after a lock was broken")
        # A run that nothing has to wait for ends at once. Its worker learns of that when it reports a late step.
        is_cut_short = self.is_finished and not (self.undos or self.locks or self.parent or self.was_cut_short)
        self.was_cut_short = self.is_finished
        is_under_way = self.status.state in ("running", "idle") and not self.status.ending
        self.expect(is_under_way or is_cut_short, 1, f"begins {id} too late")
        self.expect(id not in self.succeeded and id not in self.outcomes, 2, f"repeats {id}")
        self.expect(id in self.parts, 1, f"begins {id}, but cannot get beyond {op['id']}")
        self.expect(self.failures[id] < op["attempts"], 1, f"begins {id}, which has no attempt left")
        self.expect(self.now >= self.backoff_end, 2, f"has cut the backoff of {id} short")
        self.expect(self.job_ids.setdefault(id, job_id) == job_id, 2, f"has a new job ID for {id}")
        if op.get("has_undo"):
            self.undos[id] = Undo(op["id"], set(self.locks))

    def end_step(self, id: str, answer: str, is_job: bool) -> None:
        if answer == "ok":
            self.succeeded.add(id)
        elif answer == "final" and self.op.get("on_failure") == "return":
            self.failures[id] = self.op["attempts"]
        elif answer in DECISIONS:
            self.decisions.add("failed")
        elif answer in ("kill", "timeout") and "if_interrupted" in self.op:
            self.has_error = True
        elif answer != "kill" or is_job:  # A kill costs a job an attempt, but not a step.
            self.failures[id] += 1
            if not is_job and self.failures[id] < self.op["attempts"]:
                self.backoff_end = self.now + self.op["ms"]

    def begin_undo(self, id: str, owners: dict[str, str]) -> None:
        self.expect(self.status.ending and self.status.state != "stopped", 1, f"undoes {id} without a decision")
        self.expect(id in self.next_undos(), 2, f"undoes {id} instead of {self.next_undos()}")
        self.begun_undos.add(id)
        self.failed_undo_jobs.discard(id)
        undo = self.undos[id]
        own_locks = undo.locks if undo.has_consent else undo.locks | undo.missing
        for holder, locks in [(self, own_locks), *((ancestor, ancestor.locks) for ancestor in self.ancestors)]:
            for lock in locks:
                self.expect(owners.get(lock) == holder.name, 3, f"undoes {id} without lock {lock}")
                self.expect(lock not in holder.taken, 3, f"undoes {id} after another holder has had lock {lock}")

    def end_undo(self, id: str, answer: str, is_job: bool) -> None:
        if answer == "ok":
            self.undos.pop(id, None)
        elif is_job:
            self.failed_undo_jobs.add(id)
        elif answer != "kill":
            self.has_error = True

    def skip(self, name: str) -> None:
        """The server has accepted a WORKFLOW SKIP without a position, and has applied it to this operation."""
        ids = [id for id, undo in self.undos.items() if undo.op == name]
        self.expect(self.status.state == "stopped", 2, f"was {self.status.state}, and has skipped {name}")
        if not self.status.ending:
            self.expect(name == self.op["id"], 2, f"has skipped {name} instead of {self.op['id']}")
            self.skipped.add(name)
        elif name == self.op["id"] and self.op["kind"] == "children":
            self.expect(self.taken, 1, "has skipped child runs that could be undone")
        elif ids:
            self.expect(set(ids) == set(self.next_undos()), 2, f"has skipped {name} instead of {self.next_undos()}")
            has_reason = any(id in self.begun_undos or self.undos[id].locks & self.taken for id in ids)
            self.expect(has_reason or self.is_held_back, 1, f"has skipped {name}, which could run")
            self.drop_undo(name)

    def drop_undo(self, name: str) -> None:
        self.undos = {id: undo for id, undo in self.undos.items() if undo.op != name}

    def consent(self) -> None:
        for id in self.next_undos():
            self.undos[id].has_consent = True

    def check_state(self) -> None:
        status, parent = self.status, self.parent
        if self.op["kind"] == "fail" or self.has_failed("undo") or self.now >= self.created + self.deadline_ms:
            self.decisions.add("failed")
        is_dropped = parent and not self.has_started and (parent.has_gap or any(parent.failures.values()))
        end = status.ending or status.state
        if end == "canceled" and (is_dropped or parent and (parent.status.ending or parent.is_finished)):
            self.decisions.add("canceled")
        self.expect(end in self.decisions or end not in ("failed", "canceled"), 1, f"ends as {end} without a decision")
        if status.state == "stopped":
            has_error = self.has_error or self.failed_undo_jobs & self.undos.keys() or self.is_held_back
            self.expect(has_error or self.has_failed(None) or self.has_gap, 1, "has stopped without an error")
        elif status.state == "done":
            id = self.op["id"]
            has_ended_step = id in self.skipped or self.failures[id] >= self.op.get("attempts", 1)
            is_at_end = self.op is END or self.may_finish_early and has_ended_step
            self.expect(is_at_end and not self.broken, 1, f"is done at {id}")
        elif self.is_finished:
            is_forced = any(run.is_forced for run in [self, *self.ancestors])
            self.expect(is_forced or not self.undos, 1, f"has ended without undoing {list(self.undos)}")
        elif not status.ending:
            self.expect(not self.broken, 3, "continues after its lock was broken")
            self.expect(self.now < self.resumed + self.deadline_ms, 1, "continues after its deadline")

    def has_items_with_token(self) -> bool:
        begun = [op for op in self.walk(self.program["ops"]) if op["id"] in self.outcomes]
        return any("has_token" in op for op in [*begun, self.op])

    def situations(self) -> list[str]:
        """Names what is special about the run now, so that a test can show what its trials have covered."""
        status = self.status
        is_failing = "failed" in (status.state, status.ending)
        facts = {
            "stopped while ending": status.state == "stopped" and status.ending,
            "deadlock": status.deadlock,
            "failed at fail": is_failing and self.op["kind"] == "fail",
            "on_failure undo": is_failing and self.has_failed("undo"),
            "deadline": is_failing and self.now >= self.created + self.deadline_ms,
            "kept lock": self.has_kept,
            "kept lock for an earlier undo step": self.has_kept_for_earlier_undo,
            "regained lock": self.has_regained and self.begun_undos,
            "taken lock": status.ending and any(undo.locks & self.taken for undo in self.undos.values()),
            "held back": status.state == "stopped" and self.is_held_back,
            "grandchild undoes": len(self.ancestors) == 2 and self.begun_undos,
            "grandchild below a gap": len(self.ancestors) == 2 and self.ancestors[1].broken and not self.is_finished,
            "items with an old token": status.ending and self.has_regained and self.has_items_with_token(),
        }
        return [status.state, *(name for name, is_true in facts.items() if is_true)]

    def check_locks(self, owners: dict[str, str], is_waiting: bool) -> None:
        owned = {lock for lock, owner in owners.items() if owner == self.name}
        self.taken |= self.broken & (owners.keys() - owned)
        if self.status.ending and (regained := self.broken & owned - self.taken):
            self.broken -= regained
            self.has_regained = True
        needed = set() if self.is_finished else self.locks
        self.expect(needed - self.broken <= owned, 3, f"needs the locks {sorted(needed)}, but has {sorted(owned)}")
        is_locking = self.op["kind"] == "lock" and not self.is_finished
        has_missed_lock = is_locking and self.status.ending and not self.change and self.op["lock"] not in self.locks
        if is_locking and (is_waiting or self.op["lock"] in owned or has_missed_lock):
            self.request_lock(self.op["lock"], is_granted=self.op["lock"] in owned)
        # The replay of an ending run can reach a lock that the oracle does not expect yet.
        missed = re.search(r"lock '(\w+)', which the run has never held", self.status.error)
        if missed and (self.change or self.op["kind"] in ("sleep", "wait", "change")):
            self.request_lock(missed[1], is_granted=False)
        self.expect(owned <= needed | ({self.op["lock"]} if is_locking else set()), 3, f"still has {sorted(owned)}")
