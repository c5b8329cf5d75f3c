"""Runs random programs on a Lua and a Python worker, while an operator interferes at random.

A worker prints a line before each effect, and waits for the answer "ok", or for the name of a fault:
    start RUN PROGRAM -    a replay begins
    check RUN ID -         code outside the steps
    step RUN ID JOB        a step, or an item of a map; JOB is "-" for a step
    undo RUN ID JOB        the same for an undo step
It also prints `passed RUN ID OUTCOME` when a call has returned, which needs no answer.

Each turn answers one worker or takes one action, and then waits until both workers wait again. The clock is manual. So
an action can hit a run inside a step, and the oracle knows the exact order of all events."""
import collections
import json
import math
import os
import random
import select
import subprocess
import sys
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import python_programs
from cluster import BUSY, PATIENCE, Failed, die_with_parent, expect
from replies import fields
from shared_node import SharedNode
from strict.oracle import Run, Status
from strict.programs import ERRORS, Generator, describe
from wire import ReplyError

HERE = Path(__file__).parent
WORKERS = dict(lua=["lua5.4", str(HERE / "worker.lua")], python=[sys.executable, str(HERE / "worker.py")])
ACTIONS = dict(retry=6, retry_from_step=1, retry_job=2, skip=2, cancel=2, force=0.5, signal=1, tick=3, fix=1,
               deploy_bug=1, break_lock=8, take_lock=2, release_locks=1, kill=2)
DELAYS_MS = dict(tick=10, wait_a_minute=60000)
TURNS_MAX = 1000
SETTLE_S = 20 * PATIENCE * BUSY


@dataclass
class Effect:
    kind: str
    run: Run
    id: str
    job: str


class Worker:
    def __init__(self, node: SharedNode, language: str) -> None:
        self.language = language
        self.errors = Path(node.dir, language + ".log")
        with self.errors.open("w") as errors:
            self.process = subprocess.Popen([*WORKERS[language], language], env=python_programs.environment(node),
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, bufsize=0,
                                            preexec_fn=die_with_parent)
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        self.unread = b""
        self.effect: Effect | None = None  # The worker waits for the answer to this.
        self.replay = Status()  # Of its run, when the latest replay began.

    def fileno(self) -> int:
        return self.output.fileno()

    def read(self) -> None:
        data = os.read(self.fileno(), 65536)
        if not data:
            raise Failed(f"the {self.language} worker has exited: {self.errors.read_text()}")
        self.unread += data

    def is_asking(self) -> bool:
        return bool(self.effect) or self.unread.endswith(b"\n") and b"passed" not in self.unread.splitlines()[-1]

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()


class Trial:
    def __init__(self, node: SharedNode, workers: list[Worker], seed: str) -> None:
        self.node, self.workers = node, workers
        self.seen: set[str] = set()
        self.wire = node.wire(SETTLE_S)
        self.rng = random.Random(seed)
        self.generator = Generator(self.rng)
        self.faults = self.generator.faults
        self.runs: dict[str, Run] = {}
        self.owners: dict[str, str] = {}
        self.log: list[str] = []
        self.now = 0
        self.outsider = self.wire.call("SESSION", "OPEN", "TTL", 86400000, "NAME", "outsider")

    def note(self, *words: object) -> None:
        self.log.append(f"{self.now:5} ms  " + " ".join(map(str, words)))

    def send(self, *words: object) -> Any:
        """Returns the reply, or "REFUSED"."""
        try:
            reply = self.wire.call(*words)
        except ReplyError as error:
            expect(error.code == "REFUSED", "%s: %s", words, error)
            reply = error.code
        self.note("operator:", *words, "=>", reply)
        return reply

    def start(self) -> None:
        programs = self.generator.programs()
        self.note("faults:", self.faults)
        for n, program in enumerate(programs):
            deadline_ms = 30 if self.rng.random() < 0.2 else math.inf
            self.wire.call("WORKFLOW", "CREATE", "flow", "ID", n, "INPUT", json.dumps(program), "TYPE", "json",
                           "STRICT", *(["DEADLINE", deadline_ms] if deadline_ms < math.inf else []))
            self.runs[f"flow:{n}"] = Run(f"flow:{n}", program, None, self.now, deadline_ms)
            self.log += [f"flow:{n} has the deadline {deadline_ms}", *describe(program, "  ")]
            self.observe()

    def play(self) -> None:
        self.start()
        n_actions = self.rng.choice([2, 6, 12])
        for _ in range(TURNS_MAX):
            asking = sorted((w for w in self.workers if w.effect), key=lambda w: w.effect.id if w.effect else "")
            unfinished = [run for run in self.runs.values() if not run.is_finished]
            if not asking and not unfinished:
                return self.finish()
            if n_actions and self.rng.random() < (0.25 if asking else 0.6):
                action, = self.rng.choices(list(ACTIONS), list(ACTIONS.values()))
                n_actions -= self.act(action, self.rng.choice(unfinished or list(self.runs.values())))
            elif asking:
                self.answer(self.rng.choice(asking))
            else:
                run = self.rng.choice(unfinished)
                self.act(self.rng.choice(self.remedies(run)), run)
        raise Failed("the runs do not finish")

    def finish(self) -> None:
        for run in list(self.runs.values()):
            for action in ("retry", self.rng.choice(["retry_from_step", "retry_job", "skip", "cancel"])):
                self.act(action, run)
        for name in self.runs:
            self.wire.call("WORKFLOW", "DELETE", name)
        self.wire.call("SESSION", "CLOSE", self.outsider)

    # ---- Observing ----

    def settle(self) -> None:
        """Waits until each worker asks or waits for a job, and no timer is due."""
        end, was_quiet = time.monotonic() + SETTLE_S, False
        while time.monotonic() < end:
            for worker in select.select(self.workers, [], [], 0 if was_quiet else 0.001)[0]:
                worker.read()
            if select.select(self.workers, [], [], 0)[0]:
                continue
            _, text = self.wire.pipeline([("CLOCK", "ADVANCE", 0), ("INFO", "clients")])
            n_blocked = int(text.partition(b"blocked_clients:")[2].split()[0])
            is_quiet = n_blocked + sum(worker.is_asking() for worker in self.workers) == len(self.workers)
            if is_quiet and was_quiet and not select.select(self.workers, [], [], 0)[0]:
                return
            was_quiet = is_quiet
        raise Failed("the workers do not come to rest")

    def observe(self, may_resume: list[Run] | None = None) -> None:
        """Shows the oracle everything that has happened since the last turn."""
        self.settle()
        (_, listed), *locks = self.wire.pipeline([("WORKFLOW", "LIST"), *(("LOCK", "INFO", lock) for lock in "abc")])
        awaited = self.read_locks([fields(lock) for lock in locks if lock])
        self.read_states(listed, may_resume or [])
        self.read_lines()
        for run in self.runs.values():
            run.check_state()
            run.check_locks(self.owners)
            self.seen.update(run.situations())
            is_deadlocked = awaited.get(awaited.get(run.name, "")) == run.name
            run.expect(run.status.deadlock == is_deadlocked, 3, f"has deadlock={run.status.deadlock}; waits: {awaited}")

    def read_states(self, listed: list[Any], may_resume: list[Run]) -> None:
        for each in map(fields, listed):
            run = self.runs.get(each["name"].decode()) or self.add_child(each["name"].decode(), each["parent"].decode())
            status = Status(each["state"].decode(), each["ending"] and each["ending"].decode(), each["token"],
                            bool(each["bug"]), bool(each.get("deadlock")))
            if (status.state, status.ending) != (run.status.state, run.status.ending):
                self.note(run.name, "is", status.state, *([f"(ending as {status.ending})"] if status.ending else []))
            run.now = self.now
            run.set_status(status, run in may_resume)

    def read_lines(self) -> None:
        """One worker may have passed an operation just before the other began an effect."""
        lines = [(worker, line.split()) for worker in self.workers for line in worker.unread.decode().splitlines()]
        for worker, (kind, name, id, detail) in sorted(lines, key=lambda line: line[1][0] != "passed"):
            worker.unread = b""
            if kind != "passed":
                self.begin(worker, Effect(kind, self.runs[name], id, detail))
            elif not worker.replay.ending:
                self.passed(self.runs[name], id, detail)

    def read_locks(self, locks: list[dict[str, Any]]) -> dict[str, str]:
        """Returns the holder for which each waiter waits."""
        owners = {lock["name"].decode(): fields(lock["holders"][0])["name"].decode() for lock in locks}
        if owners != self.owners:
            self.note("lock owners:", owners)
        self.owners = owners
        return {fields(waiter)["name"].decode(): owners[lock["name"].decode()]
                for lock in locks for waiter in lock["waiters"]}

    def locks_of(self, holder: str) -> list[str]:
        return [lock for lock, owner in self.owners.items() if owner == holder]

    def add_child(self, name: str, parent: str) -> Run:
        program = json.loads(fields(self.wire.call("WORKFLOW", "GET", name))["input"])
        self.note(name, "runs", program["id"], "for", parent)
        for other in self.runs.values():
            if other.program["id"] == program["id"]:
                other.expect(other.status.state in ("failed", "canceled"), 2, f"is repeated by {name}")
                self.seen.add("new child run")
        self.runs[name] = Run(name, program, self.runs[parent], self.now, math.inf)
        return self.runs[name]

    def passed(self, run: Run, id: str, outcome: str) -> None:
        if id not in run.outcomes:
            self.note(run.name, "passed", id, outcome)
            self.seen.update([f"passed {run.op['kind']}", f"handled {outcome}"])
            if run.op["kind"] == "lock" and outcome == "value":  # The run may release the lock within this turn.
                for other in self.runs.values():
                    other.taken |= other.broken & {run.op["lock"]}
        run.pass_op(id, outcome)

    def begin(self, worker: Worker, effect: Effect) -> None:
        self.note(effect.run.name, "begins", effect.kind, effect.id, "in", worker.language)
        worker.effect = effect
        if effect.kind == "start":
            worker.replay, effect.run.has_started = effect.run.status, True
        elif effect.kind == "step":
            effect.run.begin_step(effect.id, effect.job)
        elif effect.kind == "undo":
            effect.run.begin_undo(effect.id, self.owners)

    def end(self, worker: Worker, answer: str) -> Run | None:
        """Returns the run, unless the worker has lost it, so that the effect does not count."""
        effect, worker.effect = worker.effect, None
        if not effect:
            return None
        run, is_job = effect.run, effect.job != "-"
        self.note(run.name, "ends", effect.kind, effect.id, "with", answer)
        if not is_job and run.status.token != worker.replay.token:
            return None
        kind = effect.kind + " job" * is_job
        self.seen.update([f"{worker.language} {kind}", f"{kind}: {answer}"])
        if effect.kind == "step":
            run.end_step(effect.id, answer, is_job)
        elif effect.kind == "undo":
            run.end_undo(effect.id, answer, is_job)
        is_interrupted = answer == "kill" and effect.kind in ("step", "check") and "if_interrupted" in run.op
        run.has_error |= is_interrupted or effect.kind == "check" and answer in ERRORS
        return run

    def answer(self, worker: Worker) -> None:
        assert worker.effect
        kind, answer = worker.effect.kind, self.faults.get(worker.effect.id, "ok")
        run = self.end(worker, answer)
        worker.input.write(answer.encode() + b"\n")
        self.observe()
        if run and kind == "check" and answer in ERRORS and not run.status.ending and not run.is_finished:
            has_caught_error = run.has_failed(None)  # That error came first.
            run.expect(run.status.state == "stopped" and (run.status.bug or has_caught_error), 1, "has ignored a bug")

    # ---- The operator ----

    def remedies(self, run: Run) -> list[str]:
        """The documented ways to make a run finish. They never include FORCE where it is not the only way."""
        if run.status.deadlock:
            return ["cancel"]
        if run.status.state != "stopped" and run.parent and run.parent.has_regained:
            return ["wait_a_minute", "release_locks"]  # A child notices within a minute that it may continue.
        if run.status.state != "stopped":
            return ["tick", "tick", "signal", "release_locks"]
        if not run.status.ending:
            return ["cancel"] if run.broken else ["fix", "fix", "retry", "retry", "retry", "skip", "cancel"]
        has_children = any(other.parent is run and not other.is_finished for other in self.runs.values())
        return ["force"] if run.taken and has_children else ["fix", "retry", "skip", "release_locks", "tick"]

    def act(self, action: str, run: Run) -> bool:
        """Returns False if the action makes no sense now."""
        if action in ("retry", "retry_from_step", "retry_job", "skip"):
            if not self.resume(action, run):
                return False
        elif action in ("cancel", "force"):
            self.cancel(run, is_forced=action == "force")
        elif action == "signal" and run.op["kind"] == "wait":
            payload = ["PAYLOAD", run.op["payload"]] if "payload" in run.op else []
            self.send("WORKFLOW", "SIGNAL", run.name, run.op["id"], *payload)
            run.succeeded.add(run.op["id"])
        elif action in DELAYS_MS:
            self.wire.call("CLOCK", "ADVANCE", DELAYS_MS[action])
            self.now += DELAYS_MS[action]
        elif action == "fix" and self.faults:
            self.note("operator: fixes all faults")
            self.faults.clear()
        elif action == "deploy_bug" and (checks := [op["id"] for op in self.generator.ops if op["kind"] == "check"]):
            self.faults[self.rng.choice(checks)] = self.rng.choice(ERRORS)
            self.note("faults:", self.faults)
        elif action == "break_lock" and (locks := self.locks_of(run.name)):
            lock = self.rng.choice(locks)
            self.send("LOCK", "BREAK", lock)
            run.broken.add(lock)
            if self.rng.random() < 0.3:
                self.send("LOCK", "ACQUIRE", lock, self.outsider)
        elif action == "take_lock":
            self.send("LOCK", "ACQUIRE", self.rng.choice(sorted(run.broken) or "abc"), self.outsider)
        elif action == "release_locks" and (locks := self.locks_of("outsider")):
            for lock in locks:
                self.send("LOCK", "RELEASE", lock, self.outsider)
        elif action == "kill":
            busy = [worker for worker in self.workers if worker.effect and worker.effect.kind != "start"]
            self.replace_worker(self.rng.choice(busy or self.workers))
        else:
            return False
        self.seen.add(action)
        self.observe()
        return True

    def cancel(self, run: Run, is_forced: bool) -> None:
        is_accepted = self.send("WORKFLOW", "CANCEL", run.name, *["FORCE"] * is_forced) == 1
        if is_accepted:
            run.decisions.add("canceled")
            run.is_forced |= is_forced
        self.observe()
        run.expect(run.status.ending or run.is_finished, 1, "has ignored a cancel")
        run.expect(not is_accepted or run.status.state != "stopped" or run.taken, 3, "does not begin to undo")

    def resume(self, action: str, run: Run) -> bool:
        before = run.status
        is_final = before.state in ("failed", "canceled") or bool(run.broken) and not before.ending
        if action == "skip" and not is_final and before.bug:  # The oracle cannot know which step that would skip.
            return False
        reply = self.send(*dict(retry=("WORKFLOW", "RETRY", run.name), skip=("WORKFLOW", "SKIP", run.name),
                                retry_from_step=("WORKFLOW", "RETRY", run.name, "FROMSTEP", 1),
                                retry_job=("QUEUE", "RETRY", *run.name.split(":")))[action])
        if action == "skip" and reply == 1:
            run.expect(before.state == "stopped", 2, f"was {before.state}, and has skipped a step")
            run.skip()
        self.observe([run])
        if before.state != "done" and (is_final or action == "retry_from_step"):
            run.expect(reply == "REFUSED", 2, f"was {before.state}, and {action} returned {reply}")
        elif action == "retry" and before.state == "stopped" and not run.has_gap:
            run.expect(run.status.state != "stopped", 2, "is still stopped after a retry")
        return True

    def replace_worker(self, worker: Worker) -> None:
        self.note("operator: kills the", worker.language, "worker")
        self.end(worker, "kill")
        worker.kill()
        for session in map(fields, self.wire.call("SESSION", "LIST")):
            if session["name"].decode() == worker.language:
                self.wire.call("SESSION", "CLOSE", session["id"])
        self.workers[self.workers.index(worker)] = Worker(self.node, worker.language)
        with_bug = [run for run in self.runs.values() if run.status.bug]
        self.observe(with_bug)
        for run in with_bug:
            run.expect(run.status.state != "stopped" or run.has_gap, 1, "was not retried by the new worker")


def run_trials(node: SharedNode, seed: int, numbers: Iterable[int]) -> collections.Counter[str]:
    """Returns the number of trials in which each operation, action and outcome has occurred."""
    seen: collections.Counter[str] = collections.Counter()
    node.call("QUEUE", "CONFIG", "hosts", "BACKOFF", 10)
    workers = [Worker(node, language) for language in WORKERS]
    try:
        for number in numbers:
            trial = Trial(node, workers, f"{seed}/{number}")
            try:
                with trial.wire:
                    trial.play()
            except Failed as error:
                raise Failed("\n".join([f"trial {number} of seed {seed}: {error}", *trial.log])) from None
            seen.update(trial.seen)
    finally:
        for worker in workers:
            worker.kill()
    return seen
