"""Plays the workers of workflows with the server's commands, and brings canceled runs to each decision."""
from collections.abc import Callable
from typing import Any

from cluster import wait_for
from job_shell import pairs


class Worker:
    def __init__(self, node: Any, name: Any, queue: str | None = None) -> None:
        self.node, self.name, self.session = node, name, node.call("SESSION", "OPEN", "TTL", 600000, "NAME", "worker-7")
        self.token = self.begin(queue)[b"token"]

    def take(self, queue: str) -> Any:
        job = pairs(self.node.call("QUEUE", "TAKE", queue, self.session, "WAIT", 60000))
        self.job_token = job[b"token"]
        return job[b"id"]

    def begin(self, queue: str | None) -> Any:
        tie = ["QUEUE", queue, "ID", self.take(queue), "TOKEN", self.job_token] if queue else []
        return pairs(self.node.call("WORKFLOW", "START", self.name, self.session, *tie))

    def step(self, name: str) -> None:
        self("COMPLETE", pairs(self("STEP", "*", name))[b"position"])

    def __call__(self, subcommand: str, *words: object) -> Any:
        return self.node.call("WORKFLOW", subcommand, self.name, self.token, *words)

    def die(self) -> None:
        self.node.call("SESSION", "CLOSE", self.session)


class Resumer(Worker):
    """The worker of the next run of a defined workflow."""

    def begin(self, queue: str | None) -> Any:
        self.queue = self.name
        run = pairs(self.node.call("WORKFLOW", "RESUME", self.queue, self.take(self.queue), self.job_token))
        self.name = run[b"name"].decode()
        return run


def get(node: Any, name: str) -> Any:
    return pairs(node.call("WORKFLOW", "GET", name))


def begin(node: Any, workflow: str, *records: str) -> Resumer:
    """Starts the run WORKFLOW:1 with records such as "ONUNDO clean". Its lock is named after the workflow."""
    node.call("WORKFLOW", "CREATE", workflow, "ID", 1)
    w = Resumer(node, workflow)
    for record in records:
        w(*record.split(), *[workflow] * (record == "LOCK"))
    return w


def cancel(w: Resumer) -> str:
    w.node.call("WORKFLOW", "CANCEL", w.name)
    return str(w.name)


def wait_stopped(w: Resumer) -> None:
    wait_for(lambda: get(w.node, w.name)[b"state"] == b"stopped", 30, "the run to stop")


def take_lock(node: Any, lock: str) -> None:
    node.call("WORKFLOW", "CREATE", lock + "-rival", "ID", 1)
    Resumer(node, lock + "-rival")("LOCK", lock)


def break_lock(w: Resumer, is_taken: bool) -> None:
    w.node.call("LOCK", "BREAK", w.queue)
    wait_stopped(w)
    if is_taken:
        take_lock(w.node, w.queue)


def start_child(parent: Resumer) -> Resumer:
    parent("MAP", "children", parent.queue + "-c", 1, "CHILDREN", "SUSPEND", "ITEMS", "str", "", "x")
    child = Resumer(parent.node, parent.queue + "-c")
    child("ONUNDO", "drain")
    return child


def undo(w: Resumer) -> list[str]:
    """Executes the undo steps of an ending run while the worker holds it. Returns their names."""
    names = []
    for step in map(pairs, reversed(get(w.node, w.name)[b"steps"])):
        if step[b"state"] in (b"registered", b"ready") and get(w.node, w.name)[b"token"] == w.token:
            w("STEP", step[b"position"], step[b"name"])
            w("COMPLETE", step[b"position"])
            names.append(step[b"name"].decode())
    return names


# ---- Each function leaves the canceled run WORKFLOW:1 unable to end, and returns the run to ask about. ----

def held_back(node: Any, workflow: str) -> str:
    take_lock(node, workflow)
    w = begin(node, workflow, "ONUNDO restore")
    w("LOCK", workflow, "SUSPEND")
    return cancel(w)


def taken_lock(node: Any, workflow: str) -> str:
    w = begin(node, workflow, "ONUNDO refund")
    w.step("charge")
    w("LOCK", workflow)
    w("ONUNDO", "restore")
    break_lock(w, is_taken=True)
    return cancel(w)


def lock_broken_while_ending(node: Any, workflow: str) -> str:
    w = begin(node, workflow, "LOCK", "ONUNDO restore")
    cancel(w)
    break_lock(w, is_taken=False)
    return str(w.name)


def lock_taken_while_ending(node: Any, workflow: str) -> str:
    name = lock_broken_while_ending(node, workflow)
    take_lock(node, workflow)
    return name


def lock_taken_during_jobs(node: Any, workflow: str) -> str:
    w = begin(node, workflow, "LOCK", "ONUNDO restore")
    w("MAP", "install", workflow + "-jobs", 1, "SUSPEND", "ITEMS", "str", "", "web1")
    job = w.take(workflow + "-jobs")
    break_lock(w, is_taken=True)
    cancel(w)
    node.call("QUEUE", "COMPLETE", workflow + "-jobs", job, w.job_token)
    wait_for(lambda: pairs(get(node, w.name)[b"step"])[b"state"] != b"mapping", 30, "the map to end")
    return str(w.name)


def descendant_under_taken_lock(node: Any, workflow: str, depth: int = 2) -> str:
    w = last = begin(node, workflow, "LOCK", "ONUNDO restore")
    for _ in range(depth):
        last = start_child(last)
    last("AWAIT", "*", "go", "SUSPEND")
    break_lock(w, is_taken=True)
    cancel(w)
    return str(last.name)


def child_under_taken_lock(node: Any, workflow: str) -> str:
    return descendant_under_taken_lock(node, workflow, depth=1)


def parent_with_taken_lock(node: Any, workflow: str) -> str:
    descendant_under_taken_lock(node, workflow)
    return workflow + ":1"


def failed_undo(node: Any, workflow: str) -> str:
    name = cancel(begin(node, workflow, "ONUNDO refund", "ONUNDO restore"))
    w = Resumer(node, workflow)
    w("STEP", 2, "restore")
    w("FAIL", 2, "no route")
    return name


def bug_while_ending(node: Any, workflow: str) -> str:
    name = cancel(begin(node, workflow, "ONUNDO refund", "ONUNDO restore"))
    Resumer(node, workflow)("ABORT", "a nil index", "BUG")
    return name


def reject_code(w: Resumer) -> None:
    w("RELEASE", "REASON", "STEPMISMATCH the code lacks an undo step")
    w.node.call("QUEUE", "RELEASE", w.queue, w.name.rpartition(":")[2], w.job_token, "DELAY", 3600000)


def missing_code(node: Any, workflow: str) -> str:
    name = cancel(begin(node, workflow, "ONUNDO refund", "ONUNDO restore"))
    reject_code(Resumer(node, workflow))
    return name


def stopped_descendant(node: Any, workflow: str, depth: int = 2) -> str:
    w = last = begin(node, workflow)
    for _ in range(depth):
        last = start_child(last)
    last("AWAIT", "*", "go", "SUSPEND")
    cancel(w)
    last = Resumer(node, last.queue)
    last("STEP", 1, "drain")
    last("FAIL", 1, "no route")
    return str(w.name)


def stopped_child(node: Any, workflow: str) -> str:
    return stopped_descendant(node, workflow, depth=1)


def child_without_code(node: Any, workflow: str) -> str:
    w = begin(node, workflow)
    start_child(w)("AWAIT", "*", "go", "SUSPEND")
    cancel(w)
    reject_code(Resumer(node, workflow + "-c"))
    return str(w.name)


# The commands that each state offers besides `show` and `cancel --force`, with the undo steps that then still run.
DECISIONS: dict[Callable[[Any, str], str], dict[str, list[str]]] = {
    held_back: {"skip --step 1": [], "retry --step 1": ["restore"]},
    taken_lock: {"skip --step 4": ["refund"]},
    lock_broken_while_ending: {"retry": ["restore"]},
    lock_taken_while_ending: {"skip --step 2": []},
    lock_taken_during_jobs: {"skip --step 2": []},
    parent_with_taken_lock: {"skip --step 3": []},
    child_under_taken_lock: {"skip --step 3": []},
    descendant_under_taken_lock: {"skip --step 3": []},
    failed_undo: {"retry": ["restore", "refund"], "skip --step 2": ["refund"]},
    bug_while_ending: {"retry": ["restore", "refund"], "skip --step 2": ["refund"], "skip --step 1": ["restore"]},
    missing_code: {"skip --step 2": ["refund"], "skip --step 1": ["restore"]},
    stopped_child: {"retry": ["drain"], "skip --step 1": []},
    stopped_descendant: {"retry": ["drain", "drain"], "skip --step 1": ["drain"]},
    child_without_code: {"skip --step 1": []},
}
