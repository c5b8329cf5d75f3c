"""Shows the oracle what the workers and the cluster do.

Each turn answers one worker or takes one action, and then waits until both workers wait again. The clock is manual. So
an action can hit a run inside a step, and the oracle knows the exact order of all events."""
import json
import math
import select
import time
from typing import Any

from cluster import Failed, expect
from replies import fields
from workflow_trials.nodes import TIMEOUT_S, TrialCluster
from workflow_trials.oracle import Run, Status
from workflow_trials.programs import BUGS, DEADLINE_MS, LOCKS, STEP_TIMEOUT_MS, TICK_MS, Generator
from workflow_trials.workers import Effect, Worker

REQUEST_S = 0.005  # Usually enough for a worker to send its next request. The trial is valid either way.


class Observer:
    def __init__(self, cluster: TrialCluster, workers: list[Worker], generator: Generator) -> None:
        self.cluster, self.workers = cluster, workers
        self.ops, self.faults = generator.ops, generator.faults
        self.seen: set[str] = set()
        self.runs: dict[str, Run] = {}
        self.owners: dict[str, str] = {}
        self.log: list[str] = []
        self.now = 0

    def note(self, *words: object) -> None:
        self.log.append(f"{self.now:5} ms  " + " ".join(map(str, words)))

    def locks_of(self, holder: str) -> list[str]:
        return [lock for lock, owner in self.owners.items() if owner == holder]

    # ---- Reading the cluster ----

    def settle(self) -> None:
        """Waits until each worker asks or waits for a job, and no timer is due."""
        end, was_quiet = time.monotonic() + TIMEOUT_S, False
        while time.monotonic() < end:
            for worker in select.select(self.workers, [], [], 0 if was_quiet else 0.001)[0]:
                worker.read()
            if select.select(self.workers, [], [], 0)[0]:
                continue
            _, text = self.cluster.wire.pipeline([("CLOCK", "ADVANCE", 0), ("INFO", "clients")])
            n_blocked = int(text.partition(b"blocked_clients:")[2].split()[0])
            is_quiet = n_blocked + sum(worker.is_asking() for worker in self.workers) == len(self.workers)
            if is_quiet and was_quiet and not select.select(self.workers, [], [], 0)[0]:
                return
            was_quiet = is_quiet
        raise Failed("the workers do not come to rest")

    def observe(self, may_resume: list[Run] | None = None) -> None:
        """Shows the oracle everything that has happened since the last turn."""
        self.settle()
        (_, listed), has_written, *locks = self.cluster.wire.pipeline(
            [("WORKFLOW", "LIST"), ("EXISTS", "written"), *(("LOCK", "INFO", lock) for lock in "".join(LOCKS))])
        expect(not has_written, "rule 2: a write between steps has taken effect")
        awaited = self.read_locks([fields(lock) for lock in locks if lock])
        self.read_states(listed, may_resume or [])
        self.read_lines()
        for run in self.runs.values():
            run.check_locks(self.owners, is_waiting=run.name in awaited)
            run.check_state()
            self.seen.update(run.situations())
            is_deadlocked = awaited.get(awaited.get(run.name, "")) == run.name
            run.expect(run.status.deadlock == is_deadlocked, 3, f"has deadlock={run.status.deadlock}; waits: {awaited}")

    def read_states(self, listed: list[Any], may_resume: list[Run]) -> None:
        for each in map(fields, listed):
            run = self.runs.get(each["name"].decode()) or self.add_child(each["name"].decode(), each["parent"].decode())
            status = Status(each["state"].decode(), each["ending"] and each["ending"].decode(), each["token"],
                            bool(each["bug"]), bool(each.get("deadlock")), each["step-count"],
                            (each["error"] or b"").decode())
            if (status.state, status.ending, status.error) != (run.status.state, run.status.ending, run.status.error):
                self.note(run.name, "is", status.state, *[f"(ending as {status.ending})"] * bool(status.ending),
                          *[f"[{status.error}]"] * bool(status.error))
            run.now = self.now
            run.set_status(status, run in may_resume)

    def read_locks(self, locks: list[dict[str, Any]]) -> dict[str, str]:
        """Returns the holder for which each waiter waits."""
        owners = {lock["name"].decode(): fields(lock["holders"][0])["name"].decode() for lock in locks}
        if owners != self.owners:
            self.note("lock owners:", owners)
        self.owners = owners
        return {fields(waiter)["name"].decode(): owners[lock["name"].decode()]
                for lock in locks for waiter in lock["waiters"]}

    def add_child(self, name: str, parent: str) -> Run:
        program = self.ops[json.loads(fields(self.cluster.wire.call("WORKFLOW", "GET", name))["input"])["id"]]
        self.note(name, "runs", program["id"], "for", parent)
        for other in self.runs.values():
            if other.program is program and other.parent is self.runs[parent]:
                other.expect(other.status.state in ("failed", "canceled"), 2, f"is repeated by {name}")
                self.seen.add("new child run")
        self.runs[name] = Run(name, program, self.runs[parent], self.now, math.inf)
        return self.runs[name]

    # ---- Following the workers ----

    def read_lines(self) -> None:
        """One worker may have passed an operation just before the other began an effect."""
        lines = [(worker, line.split()) for worker in self.workers for line in worker.unread.decode().splitlines()]
        for worker, (kind, name, id, detail) in sorted(lines, key=lambda line: line[1][0] != "passed"):
            worker.unread = b""
            if kind != "passed":
                self.begin(worker, Effect(kind, self.runs[name], id, detail, self.now))
            elif not worker.replay.ending:
                self.passed(self.runs[name], id, detail)

    def passed(self, run: Run, id: str, outcome: str) -> None:
        if outcome in ("old", "new"):
            self.seen.add(f"patch takes the {outcome} branch")
        if id not in run.outcomes:
            self.note(run.name, "passed", id, outcome)
            self.seen.update([f"passed {run.op['kind']}", f"handled {outcome}"])
            if run.op["kind"] == "lock" and outcome == "value" and run.op["lock"] not in run.broken:
                for other in self.runs.values():  # The run may release the lock within this turn.
                    other.taken |= other.broken & {run.op["lock"]}
        run.pass_op(id, outcome)

    def begin(self, worker: Worker, effect: Effect) -> None:
        self.note(effect.run.name, "begins", effect.kind, effect.id, "in", worker.language)
        worker.effect = effect
        if effect.kind == "start":
            worker.replay, effect.run.has_started = effect.run.status, True
        elif effect.kind == "step":
            effect.run.begin_step(effect.id, effect.job, worker.code)
        elif effect.kind == "undo":
            effect.run.begin_undo(effect.id, self.owners)

    def end(self, worker: Worker, answer: str) -> Run | None:
        """Returns the run, unless the worker has lost it, so that the effect does not count."""
        assert worker.effect
        effect, run, is_job = worker.effect, worker.effect.run, worker.effect.job != "-"
        self.note(run.name, "ends", effect.kind, effect.id, "with", answer)
        if not is_job and not worker.holds(run):
            return None
        kind = effect.kind + " job" * is_job
        self.seen.update([f"{worker.language} {kind}", f"{kind}: {answer}"])
        if effect.kind == "step":
            run.end_step(effect.id, answer, is_job)
        elif effect.kind == "undo":
            run.end_undo(effect.id, answer, is_job)
        elif effect.kind == "check":
            run.has_error |= answer in BUGS or answer == "kill" and "if_interrupted" in run.op
        return run

    def reach_change(self, worker: Worker, effect: Effect) -> None:
        run, change = effect.run, self.ops[effect.id]
        was_cut_short = run.status.state in ("failed", "canceled")
        run.reach_change(change, worker.code, worker.holds(run) and not run.status.ending or was_cut_short)
        if not run.matches(worker.code):
            self.seen.add(f"other code meets {'patch' if 'is_patched' in change else change['edit']}")
            self.seen.add(f"other code meets changed {change['of']}")

    def answer(self, worker: Worker, fails_over: bool = False) -> None:
        """With `fails_over`, the leader dies while the worker reports the effect."""
        assert worker.effect
        effect, answer = worker.effect, self.faults.get(worker.effect.id, "ok")
        if answer == "hang" and worker.holds(effect.run):
            return self.advance(STEP_TIMEOUT_MS)
        if effect.kind == "change":
            answer = worker.code
            self.reach_change(worker, effect)
        run, worker.effect = self.end(worker, answer), None

        def send() -> None:
            worker.input.write(answer.encode() + b"\n")
            if fails_over:
                select.select([worker], [], [], REQUEST_S)

        if fails_over:
            self.note("operator: kills the leader")
            self.seen.add(f"failover during {effect.kind}")
            self.cluster.fail_over(send)
        else:
            send()
        self.observe()
        if answer == "write" and worker.effect and worker.effect.kind in ("check", "change"):
            return  # The code has caught the error, and has not called the client since.
        if run and not run.matches(worker.code):
            return  # The worker may leave the run to other code instead.
        if run and effect.kind == "check" and answer in BUGS and not run.status.ending and not run.is_finished:
            has_caught_error = run.has_failed(None)  # That error came first.
            run.expect(run.status.state == "stopped" and (run.status.bug or has_caught_error), 1, "has ignored a bug")

    def advance(self, ms: int) -> None:
        """Begins with ticks, so that the oracle sees the effects that begin before a run's deadline."""
        n_ticks = min(ms, DEADLINE_MS) // TICK_MS
        for step_ms in filter(None, [TICK_MS] * n_ticks + [ms - n_ticks * TICK_MS]):
            self.move_clock(step_ms)

    def move_clock(self, ms: int) -> None:
        """A worker whose step times out still waits for its answer."""
        timed_out = []
        for worker in self.workers:
            if not (effect := worker.effect) or "timeout_ms" not in self.ops[effect.id]:
                continue
            if self.now < effect.began + STEP_TIMEOUT_MS <= self.now + ms:
                effect.run.now = effect.began + STEP_TIMEOUT_MS
                if self.end(worker, "timeout"):
                    timed_out.append((worker, effect.run))
        self.cluster.wire.call("CLOCK", "ADVANCE", ms)
        self.now += ms
        self.observe()
        for worker, run in timed_out:
            run.expect(not worker.holds(run), 4, "stays with a worker whose step has timed out")
