"""Checks the three rules of strict workflows against the effects of runs, their states, and the owners of locks.

The oracle never reads the record of a step. It follows each run through its program by what the workers report."""
import collections
import itertools
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster import expect
from strict.programs import DECISIONS, Op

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
        self.undos: dict[str, tuple[str, set[str]]] = {}  # Still owed, oldest first: the operation, and its locks.
        self.begun_undos: set[str] = set()
        self.failed_undo_jobs: set[str] = set()  # Their map reports them only when its other jobs have ended.
        self.locks: set[str] = set()
        self.kept: set[str] = set()  # The locks that an undo step needs.
        self.broken: set[str] = set()
        self.taken: set[str] = set()  # Somebody else has held these locks since they were broken.
        self.decisions: set[str] = set()  # The states in which the run may end, besides done.
        self.has_error = self.has_started = self.is_forced = self.has_kept = self.has_regained = False
        self.was_cut_short = False

    def walk(self, ops: list[Op]) -> Iterator[Op]:
        for op in ops:
            if op["kind"] != "check":
                yield op
            if op["kind"] == "lock" and self.outcomes.get(op["id"]) != "timeout":
                yield from self.walk(op["ops"])
                if "unlock" in op:
                    yield dict(id=op["id"] + "-end", kind="unlock", lock=op["lock"])

    @property
    def op(self) -> Op:
        """The operation that the run has reached."""
        return next((op for op in self.walk(self.program["ops"]) if op["id"] not in self.outcomes), END)

    @property
    def parts(self) -> list[str]:
        return [part["id"] for part in self.op.get("items", [self.op])]

    @property
    def has_gap(self) -> bool:
        return bool(self.broken or self.parent and self.parent.broken)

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
        groups = itertools.groupby(reversed(self.undos), lambda id: self.undos[id][0])
        return next((list(ids) for _, ids in groups), [])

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
            self.undos[id] = id, set(self.locks)
        if kind == "undo" or op.get("has_undo"):
            self.kept |= self.locks
        if kind == "lock" and outcome == "value":
            self.locks.add(op["lock"])
        if kind == "unlock" and op["lock"] in self.kept:
            self.has_kept = True
        elif kind == "unlock":
            self.locks.remove(op["lock"])
        self.outcomes[id], self.op_began, self.backoff_end = outcome, self.now, 0

    def begin_step(self, id: str, job_id: str) -> None:
        op = self.op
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
            self.undos[id] = op["id"], set(self.locks)

    def end_step(self, id: str, answer: str, is_job: bool) -> None:
        if answer == "ok":
            self.succeeded.add(id)
        elif answer == "final" and self.op.get("on_failure") == "return":
            self.failures[id] = self.op["attempts"]
        elif answer in DECISIONS:
            self.decisions.add("failed")
        elif answer != "kill" or is_job:  # A kill costs a job an attempt, but not a step.
            self.failures[id] += 1
            if not is_job and self.failures[id] < self.op["attempts"]:
                self.backoff_end = self.now + self.op["ms"]

    def begin_undo(self, id: str, owners: dict[str, str]) -> None:
        self.expect(self.status.ending and self.status.state != "stopped", 1, f"undoes {id} without a decision")
        self.expect(id in self.next_undos(), 2, f"undoes {id} instead of {self.next_undos()}")
        self.begun_undos.add(id)
        self.failed_undo_jobs.discard(id)
        needs = [(self, self.undos[id][1])] + ([(self.parent, self.parent.locks)] if self.parent else [])
        for holder, locks in needs:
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

    def skip(self) -> None:
        """The server has accepted WORKFLOW SKIP."""
        ids = self.next_undos()
        if not self.status.ending:
            self.skipped.add(self.op["id"])
        elif any(id in self.begun_undos or self.undos[id][1] & self.taken for id in ids):
            for id in ids:
                del self.undos[id]

    def check_state(self) -> None:
        status, parent = self.status, self.parent
        if self.op["kind"] == "fail" or self.has_failed("undo") or self.now >= self.created + self.deadline_ms:
            self.decisions.add("failed")
        is_dropped = parent and not self.has_started and (parent.broken or any(parent.failures.values()))
        end = status.ending or status.state
        if end == "canceled" and (is_dropped or parent and (parent.status.ending or parent.is_finished)):
            self.decisions.add("canceled")
        self.expect(end in self.decisions or end not in ("failed", "canceled"), 1, f"ends as {end} without a decision")
        if status.state == "stopped":
            has_error = self.has_error or self.failed_undo_jobs & self.undos.keys()
            self.expect(has_error or self.has_failed(None) or self.has_gap, 1, "has stopped without an error")
        elif status.state == "done":
            self.expect(self.op is END and not self.broken, 1, f"is done at {self.op['id']}")
        elif self.is_finished:
            is_forced = self.is_forced or parent and parent.is_forced
            self.expect(is_forced or not self.undos, 1, f"has ended without undoing {list(self.undos)}")
        elif not status.ending:
            self.expect(not self.broken, 3, "continues after its lock was broken")
            self.expect(self.now < self.resumed + self.deadline_ms, 1, "continues after its deadline")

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
            "regained lock": self.has_regained and self.begun_undos,
            "taken lock": status.ending and any(locks & self.taken for _, locks in self.undos.values()),
        }
        return [status.state, *(name for name, is_true in facts.items() if is_true)]

    def check_locks(self, owners: dict[str, str]) -> None:
        owned = {lock for lock, owner in owners.items() if owner == self.name}
        self.taken |= self.broken & (owners.keys() - owned)
        if self.status.ending and (regained := self.broken & owned - self.taken):
            self.broken -= regained
            self.has_regained = True
        needed = set() if self.is_finished else self.locks
        self.expect(needed - self.broken <= owned, 3, f"needs the locks {sorted(needed)}, but has {sorted(owned)}")
        is_locking = self.op["kind"] == "lock" and not self.is_finished
        self.expect(owned <= needed | ({self.op["lock"]} if is_locking else set()), 3, f"still has {sorted(owned)}")
