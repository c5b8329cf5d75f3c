"""Random workflows as data. A program is the input of a run, and each of its operations has a unique ID.

An operation is named after the function of `w` that it calls, except for these:
    undo      registers an undo step
    children  maps over programs, as child runs
    check     is code outside the steps, which can raise an error
    lock      also runs the operations `ops`, and then unlocks by a call, by the end of a `with` block, or never
`ms` is a backoff, a sleep or a timeout. With `is_guarded`, the worker tries to catch the operation's errors."""
import random
from typing import Any

Op = dict[str, Any]

WEIGHTS = dict(step=6, undo=5, lock=6, map=3, children=2, sleep=2, wait=2, check=2, fail=0.7)
ERRORS = ["raise", "typo"]
DECISIONS = ["final", "w.fail"]
PARENT_LOCKS, CHILD_LOCKS = "ab", "c"  # A child cannot take a lock of its parent.


class Generator:
    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.ops: list[Op] = []
        self.faults: dict[str, str] = {}  # By ID: how the effect fails, until the operator fixes that.

    def new(self, kind: str, faults: list[str] | None = None) -> Op:
        op = dict(id=f"{kind}{len(self.ops)}", kind=kind)
        self.ops.append(op)
        if faults and self.rng.random() < 0.25:
            self.faults[op["id"]] = self.rng.choice(faults)
        return op

    def choose(self, op: Op, **choices: list[Any]) -> Op:
        """None leaves an option out."""
        op.update((name, value) for name, values in choices.items() if (value := self.rng.choice(values)) is not None)
        return op

    def programs(self) -> list[Op]:
        """The programs of a trial. Chance alone would rarely take two locks in opposite orders."""
        if self.rng.random() < 0.15:
            return [self.nested_locks(*order) for order in (PARENT_LOCKS, PARENT_LOCKS[::-1])]
        return [self.program() for _ in range(self.rng.choice([1, 2, 2]))]

    def nested_locks(self, first: str, second: str) -> Op:
        between = [self.operation(kind, False, set()) for kind in ("undo", "sleep")]
        inner = dict(self.new("lock"), lock=second, ops=self.block(2, False, set()))
        outer = dict(self.new("lock"), lock=first, ops=[*between, inner])
        return dict(self.new("program"), ops=[outer])

    def program(self, is_child: bool = False) -> Op:
        n_ops, locks = (self.rng.randint(1, 3), CHILD_LOCKS) if is_child else (self.rng.randint(2, 5), PARENT_LOCKS)
        return dict(self.new("program"), ops=self.block(n_ops, is_child, set(locks)))

    def block(self, n_ops: int, is_child: bool, free_locks: set[str]) -> list[Op]:
        ops = []
        for _ in range(n_ops):
            weights = WEIGHTS | ({} if free_locks else dict(lock=0)) | (dict(children=0) if is_child else {})
            kind, = self.rng.choices(list(weights), list(weights.values()))
            ops.append(self.operation(kind, is_child, free_locks))
        return ops

    def operation(self, kind: str, is_child: bool, free_locks: set[str]) -> Op:
        op = self.new(kind, dict(step=ERRORS + DECISIONS, undo=["raise"], check=ERRORS).get(kind))
        self.choose(op, is_guarded=[None, None, True])
        if kind in ("step", "map", "children", "lock", "wait"):
            self.choose(op, on_failure=[None, None, "undo", "return"])
        if kind == "step":
            self.choose(op, attempts=[1, 2], ms=[20], returns_false=[None, True], if_interrupted=[None, None, "stop"])
        elif kind == "map":
            op["items"] = [self.new("host", ERRORS) for _ in range(self.rng.randint(1, 3))]
            self.choose(op, attempts=[1, 2], parallel=[1, 3], has_undo=[None, True, True])
        elif kind == "children":
            op["items"] = [self.program(is_child=True) for _ in range(self.rng.randint(1, 2))]
            self.choose(op, parallel=[1, 2])
        elif kind == "sleep":
            self.choose(op, ms=[20, 40])
        elif kind == "wait":
            self.choose(op, ms=[None, 10, 20], payload=[None, "yes"])
        elif kind == "lock":
            self.choose(op, lock=sorted(free_locks), ms=[None, None, 10], unlock=["call", "call", "with", "with", None])
            free_locks.remove(op["lock"])
            op["ops"] = self.block(self.rng.randint(1, 3), is_child, free_locks)
            if "unlock" in op:
                free_locks.add(op["lock"])
        return op


def describe(op: Op, indent: str = "") -> list[str]:
    options = [f"{name}={value}" for name, value in op.items() if name not in ("id", "kind", "ops", "items")]
    parts = op.get("ops") or op.get("items") or []
    lines = [line for part in parts for line in describe(part, indent + "  ")]
    return [indent + " ".join([op["id"], *options]), *lines]
