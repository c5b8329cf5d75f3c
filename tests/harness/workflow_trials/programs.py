"""Random workflows as data. A program is the input of a run, and each of its operations has a unique ID.

An operation is named after the function of `w` that it calls, except for these:
    undo      registers an undo step
    children  maps over programs, as child runs
    check     is code outside the steps, which can raise an error or write a key
    lock      also runs the operations `ops`, and then unlocks by a call, by the end of a `with` block, or never
    change    runs the operations `old` or `new`, depending on the worker's code and, with `is_patched`, on `w.patched`
`ms` is a backoff, a sleep or the timeout of a wait. With `is_guarded`, the worker tries to catch the call's errors.
With `has_token`, the items of a map contain the token of the enclosing lock. A program has at most one change."""
import random
from dataclasses import dataclass, field
from typing import Any

Op = dict[str, Any]

WEIGHTS = dict(step=6, undo=5, lock=6, map=3, children=2.5, sleep=2, wait=2, check=2, change=4, fail=0.7)
ERRORS = ["raise", "typo", "return"]  # "return" reports the failure as the function's result.
BUGS = ["raise", "typo", "write"]
DECISIONS = ["final", "w.fail"]
FAULTS = dict(step=ERRORS + DECISIONS, undo=["raise", "return"], check=BUGS, host=ERRORS)
OUTLINES = dict(any=9, deadlock=1.5, rollout=4, rivals=2, change=4)  # "any" would rarely yield the others.
EDITS = ["rename", "add", "remove"]
LOCKS = ["ab", "c", "d"]  # Of runs, children and grandchildren. A run cannot take a lock of its ancestors.
TICK_MS, DEADLINE_MS = 10, 30
STEP_TIMEOUT_MS = 30000  # Clients may also measure it in real time.


@dataclass
class Scope:
    """What the next operation of a program may be."""

    depth: int
    free_locks: set[str] = field(default_factory=set)
    has_change: bool = False


class Generator:
    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.ops: dict[str, Op] = {}
        self.faults: dict[str, str] = {}  # By ID: how the effect fails, until the operator fixes that.

    def new(self, kind: str, **options: Any) -> Op:
        id = f"{kind}{len(self.ops)}"
        self.ops[id] = dict(id=id, kind=kind, **options)
        if kind in FAULTS and self.rng.random() < (0.25 if kind in ("undo", "host") else 0.4):
            self.faults[id] = self.rng.choice(FAULTS[kind])
        return self.ops[id]

    def choose(self, op: Op, **choices: list[Any]) -> Op:
        """None leaves an option out."""
        op.update((name, value) for name, values in choices.items() if (value := self.rng.choice(values)) is not None)
        return op

    def ids(self, kind: str) -> list[str]:
        return [id for id, op in self.ops.items() if op["kind"] == kind]

    def programs(self, outline: str) -> list[Op]:
        """The programs of a trial."""
        if outline == "deadlock":
            return [self.nested_locks(*order) for order in (LOCKS[0], LOCKS[0][::-1])]
        if outline == "rollout":
            return [self.rollout()]
        if outline == "rivals":
            return [self.rival() for _ in range(2)]
        if outline == "change":
            return [self.new("program", ops=self.sequence("change", "sleep", end)) for end in ("step", "fail")]
        return [self.program(0) for _ in range(self.rng.choice([1, 2, 2]))]

    def sequence(self, *kinds: str) -> list[Op]:
        return [self.operation(kind, Scope(0)) for kind in kinds]

    def nested_locks(self, first: str, second: str) -> Op:
        inner = self.new("lock", lock=second, ops=self.block(2, Scope(0)))
        return self.new("program", ops=[self.new("lock", lock=first, ops=[*self.sequence("undo", "sleep"), inner])])

    def rollout(self) -> Op:
        """Hosts, child runs or grandchildren work under a lock."""
        work = [dict(self.operation("map", Scope(2)), has_undo=True, has_token=True), *self.sequence("undo", "sleep")]
        for _ in range(self.rng.randrange(len(LOCKS))):
            child = self.new("program", ops=[*work, *self.sequence(self.rng.choice(["step", "check", "fail"]))])
            work = [self.new("children", items=[child], parallel=1, has_token=True), *self.sequence("undo", "sleep")]
        return self.new("program", ops=[self.new("lock", lock="a", ops=work)])

    def rival(self) -> Op:
        """Registers its undo step just before its lock."""
        lock = self.new("lock", lock="a", unlock="call", ops=self.sequence("step", "sleep"))
        self.choose(lock, ms=[None, 10, 10], on_failure=["undo", "return"])
        undo, end = self.sequence("undo", self.rng.choice(["step", "fail"]))
        return self.new("program", ops=[undo, lock, end])

    def program(self, depth: int) -> Op:
        n_ops = self.rng.randint(*[(2, 5), (1, 3), (1, 2)][depth])
        return self.new("program", ops=self.block(n_ops, Scope(depth, set(LOCKS[depth]))))

    def block(self, n_ops: int, scope: Scope) -> list[Op]:
        ops = []
        for _ in range(n_ops):
            allowed = dict(lock=scope.free_locks, children=scope.depth + 1 < len(LOCKS), change=not scope.has_change)
            kinds = [kind for kind in WEIGHTS if allowed.get(kind, True)]
            kind, = self.rng.choices(kinds, [WEIGHTS[kind] for kind in kinds])
            ops.append(self.operation(kind, scope))
        return ops

    def operation(self, kind: str, scope: Scope) -> Op:
        op = self.choose(self.new(kind), is_guarded=[None, None, True])
        if kind in ("step", "map", "children", "lock", "wait"):
            self.choose(op, on_failure=[None, None, "undo", "return"])
        if kind in ("step", "undo"):
            self.add_timeout(op)
        if kind == "step":
            self.choose(op, attempts=[1, 2], ms=[20], returns_false=[None, True], if_interrupted=[None, None, "stop"])
        elif kind == "map":
            op["items"] = [self.new("host") for _ in range(self.rng.randint(1, 3))]
            self.choose(op, attempts=[1, 2], parallel=[1, 3], has_undo=[None, True, True], has_token=[None, True])
        elif kind == "children":
            op["items"] = [self.program(scope.depth + 1) for _ in range(self.rng.randint(1, 2))]
            self.choose(op, parallel=[1, 2], has_token=[None, True])
        elif kind == "sleep":
            self.choose(op, ms=[20, 40])
        elif kind == "wait":
            self.choose(op, ms=[None, 10, 20], payload=[None, "yes"])
        elif kind == "lock":
            self.fill_lock(op, scope)
        elif kind == "change":
            self.fill_change(op, scope)
        return op

    def add_timeout(self, op: Op) -> None:
        if self.rng.random() < 0.25:
            op["timeout_ms"] = STEP_TIMEOUT_MS
            if self.rng.random() < 0.5:
                self.faults[op["id"]] = "hang"

    def fill_lock(self, op: Op, scope: Scope) -> None:
        self.choose(op, lock=sorted(scope.free_locks), ms=[None, None, 10], unlock=["call", "with"] * 2 + [None])
        scope.free_locks.remove(op["lock"])
        op["ops"] = self.block(self.rng.randint(1, 3), scope)
        if "unlock" in op:
            scope.free_locks.add(op["lock"])

    def fill_change(self, op: Op, scope: Scope) -> None:
        scope.has_change = True
        self.choose(op, edit=EDITS, of=["step", "undo"], is_patched=[None, None, True])
        op["old"] = [] if op["edit"] == "add" else [self.operation(op["of"], scope)]
        op["new"] = [] if op["edit"] == "remove" else [self.operation(op["of"], scope)]


def describe(op: Op, indent: str = "") -> list[str]:
    labels = dict(ops="", items="", old="old: ", new="new: ")
    options = [f"{name}={value}" for name, value in op.items() if name not in ("id", "kind", *labels)]
    lines = [indent + " ".join([op["id"], *options])]
    for name, label in labels.items():
        lines += [line for part in op.get(name, []) for line in describe(part, f"{indent}  {label}")]
    return lines
