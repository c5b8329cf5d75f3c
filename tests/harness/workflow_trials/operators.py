"""The operator of a trial, who interferes at random, and makes the decisions that runs need.

A decision is never FORCE. The run's error or state must name it, and it must be accepted and change the run."""
import json
import random
import re
from typing import Any

from cluster import expect
from replies import fields
from wire import ReplyError
from workflow_trials.observer import Observer
from workflow_trials.oracle import Run
from workflow_trials.programs import BUGS, LOCKS, TICK_MS, Generator
from workflow_trials.workers import Worker

ACTIONS = dict(retry=6, retry_from_step=1, retry_job=2, skip=2, cancel=3, force=0.5, start_again=0.5, signal=1, tick=3,
               fix=1, deploy_bug=1, deploy=1.5, break_lock=9, take_lock=3, release_locks=1, kill=6, fail_over=1.5)
FAVORITES = dict(rollout=("break_lock", "cancel"), change=("deploy", "cancel"))  # By the outline of the programs.
DELAYS_MS = dict(tick=TICK_MS, wait_a_minute=60000)
RESUMING = ("retry", "retry_from_step", "retry_job", "retry_position", "skip", "skip_position")
DECISIONS = ("retry", "retry_position", "skip", "skip_position", "cancel")
POSITION = re.compile(r"(?:(?:retry|skip|skip the undo) step|by its position,) (\d+)")
# The first pattern that matches the error of a stopped run gives the remedies.
ADVICE: dict[str, list[str]] = {
    r"skip that step, or retry step \d+": ["skip", "retry_position"],
    r"skip that step": ["skip"],
    r"so cancel it": ["cancel"],
    r"retry the run to continue": ["retry", "release_locks"],
    r"^undo step '\w+' failed": ["fix", "retry", "skip"],
    r"by force": [],
}


class Operator:
    def __init__(self, observer: Observer, generator: Generator, rng: random.Random) -> None:
        self.observer, self.generator, self.rng = observer, generator, rng
        self.cluster, self.workers = observer.cluster, observer.workers
        self.outsider = self.cluster.wire.call("SESSION", "OPEN", "TTL", 86400000, "NAME", "outsider")
        self.reply: Any = None  # To the latest command.

    def send(self, *words: object) -> Any:
        """Returns the reply, or "REFUSED"."""
        try:
            shown = self.reply = self.cluster.wire.call(*words)
        except ReplyError as error:
            expect(error.code == "REFUSED", "%s: %s", words, error)
            shown, self.reply = error, error.code
        self.observer.note("operator:", *words, "=>", shown)
        return self.reply

    # ---- Remedies ----

    def remedies(self, run: Run) -> list[str]:
        """For a run that no worker has, although all workers are idle."""
        status = run.status
        if status.deadlock:
            return ["cancel"]
        if status.state == "stopped":
            return self.remedies_for_stop(run)
        if status.error.startswith("STEPMISMATCH"):
            self.observer.seen.add("waits for other code" + " while ending" * bool(status.ending))
            run.expect(not any(run.matches(w.code) for w in self.workers), 4, "waits, although a worker has its code")
            if not status.ending:
                return ["deploy", "cancel"]
            return ["deploy", "skip_position"] if POSITION.search(status.error) else ["deploy"]
        if any(ancestor.broken or ancestor.has_regained for ancestor in run.ancestors):
            return ["wait_a_minute", "release_locks"]  # A child notices within a minute that it may continue.
        return ["tick", "tick", "signal", "release_locks"]

    def remedies_for_stop(self, run: Run) -> list[str]:
        for pattern, remedies in ADVICE.items():
            if re.search(pattern, run.status.error):
                run.expect(remedies, 4, "needs FORCE")
                return remedies
        if run.status.ending:
            return ["fix", "retry", *["skip_position"] * bool(POSITION.search(run.status.error))]
        can_skip = not run.status.bug and run.op["kind"] != "lock"
        return ["fix", "fix", "retry", "retry", "retry", "cancel", *["skip"] * can_skip]

    def help(self, run: Run) -> None:
        action, before = self.rng.choice(self.remedies(run)), run.status
        self.act(action, run)
        if action in DECISIONS:
            run.expect(self.reply == 1, 4, f"needs the decision {action}, which returns {self.reply}")
            run.expect(run.status != before, 4, f"needs the decision {action}, which does nothing")

    # ---- Actions ----

    def interfere(self, run: Run, outline: str) -> bool:
        """Returns False if the chosen action makes no sense now."""
        weights = [weight * (4 if action in FAVORITES.get(outline, ()) else 1) for action, weight in ACTIONS.items()]
        action, = self.rng.choices(list(ACTIONS), weights)
        return self.act(action, run)

    def act(self, action: str, run: Run) -> bool:
        if action in RESUMING:
            if action == "skip" and run.status.bug and not run.status.ending:
                return False  # That could skip a failure that the code has handled.
            self.resume(action, run)
        elif action in ("cancel", "force"):
            self.cancel(run, is_forced=action == "force")
        elif action == "start_again" and not run.parent:
            self.start_again(run)
        elif action in DELAYS_MS:
            self.observer.advance(DELAYS_MS[action])
        elif action == "kill" and (victims := self.victims()):
            worker = self.rng.choice(victims)
            self.replace_worker(worker, worker.code)
        elif action == "deploy" and self.generator.ids("change"):
            worker = self.rng.choice(self.workers)
            self.replace_worker(worker, "new" if worker.code == "old" else "old")
        elif action == "fail_over" and len(self.cluster.nodes) > 1:
            self.fail_over()
        elif self.change_surroundings(action, run):
            self.observer.observe()
        else:
            return False
        self.observer.seen.add(action)
        return True

    def change_surroundings(self, action: str, run: Run) -> bool:
        observer, faults = self.observer, self.generator.faults
        if action == "signal" and run.op["kind"] == "wait":
            payload = ["PAYLOAD", run.op["payload"]] if "payload" in run.op else []
            self.send("WORKFLOW", "SIGNAL", run.name, run.op["id"], *payload)
            run.succeeded.add(run.op["id"])
        elif action == "fix" and faults:
            observer.note("operator: fixes all faults")
            faults.clear()
        elif action == "deploy_bug" and (checks := self.generator.ids("check")):
            faults[self.rng.choice(checks)] = self.rng.choice(BUGS)
            observer.note("faults:", faults)
        elif action == "break_lock" and (locks := observer.locks_of(run.name)):
            lock = self.rng.choice(locks)
            self.send("LOCK", "BREAK", lock)
            run.broken.add(lock)
            if self.rng.random() < 0.3:
                self.send("LOCK", "ACQUIRE", lock, self.outsider)
        elif action == "take_lock":
            lock = self.rng.choice(sorted(run.broken) or LOCKS[len(run.ancestors)])
            self.send("LOCK", "ACQUIRE", lock, self.outsider)
        elif action == "release_locks" and (locks := observer.locks_of("outsider")):
            for lock in locks:
                self.send("LOCK", "RELEASE", lock, self.outsider)
        else:
            return False
        return True

    def cancel(self, run: Run, is_forced: bool) -> None:
        is_accepted = self.send("WORKFLOW", "CANCEL", run.name, *["FORCE"] * is_forced) == 1
        if is_accepted:
            run.decisions.add("canceled")
            run.is_forced |= is_forced
        self.observer.observe()
        run.expect(run.status.ending or run.is_finished, 1, "has ignored a cancel")
        needs_decision = run.taken or run.is_held_back
        run.expect(not is_accepted or run.status.state != "stopped" or needs_decision, 3, "does not begin to undo")

    def start_again(self, run: Run) -> None:
        before, id = run.status, run.name.split(":")[1]
        reply = self.send("WORKFLOW", "CREATE", "flow", "ID", id, "INPUT", json.dumps(dict(id="other")), "TYPE", "json")
        self.observer.observe()
        self.observer.seen.add(f"start of a run that is {before.state}")
        is_final = before.state in ("failed", "canceled")
        is_right = reply == "REFUSED" if is_final else reply != "REFUSED" and not fields(reply)["new"]
        run.expect(is_right and run.status == before, 2, f"was {before.state}, and another start returned {reply}")

    def resume(self, action: str, run: Run) -> None:
        before, was_held_back = run.status, run.is_held_back
        is_final = before.state in ("failed", "canceled") or bool(run.broken) and not before.ending
        position = found[1] if (found := POSITION.search(before.error)) else None
        reply = self.send(*dict(retry=("WORKFLOW", "RETRY", run.name), skip=("WORKFLOW", "SKIP", run.name),
                                retry_position=("WORKFLOW", "RETRY", run.name, "POSITION", position),
                                skip_position=("WORKFLOW", "SKIP", run.name, "POSITION", position),
                                retry_from_step=("WORKFLOW", "RETRY", run.name, "FROMSTEP", 1),
                                retry_job=("QUEUE", "RETRY", *run.name.split(":")))[action])
        if reply == 1 and action == "retry_position":
            run.consent()
        elif reply == 1 and action.startswith("skip"):
            self.report_skip(run, by_position=action == "skip_position")
        self.observer.observe([run])
        if before.state != "done" and (is_final or action == "retry_from_step"):
            run.expect(reply == "REFUSED", 2, f"was {before.state}, and {action} returned {reply}")
        elif action == "retry" and before.state == "stopped" and not run.has_gap and not was_held_back:
            run.expect(run.status.state != "stopped", 2, "is still stopped after a retry")

    def report_skip(self, run: Run, by_position: bool) -> None:
        events = map(fields, fields(self.cluster.wire.call("WORKFLOW", "GET", run.name, "BRIEF", "HISTORY"))["events"])
        name = [event["detail"].decode() for event in events if event["action"] == b"skipped"][-1]
        self.observer.note(run.name, "skips", name)
        if by_position:
            run.drop_undo(name)
            return
        run.skip(name)
        if run.status.ending and self.generator.ops[name]["kind"] == "children":
            self.observer.seen.add("skipped children")
            for child in self.observer.runs.values():
                child.is_forced |= child.parent is run

    def fail_over(self) -> None:
        if asking := [worker for worker in self.workers if worker.effect]:
            self.observer.answer(self.rng.choice(asking), fails_over=True)
            return
        self.observer.note("operator: kills the leader")
        self.observer.seen.add("failover with idle workers")
        self.cluster.fail_over()
        self.observer.observe()

    def victims(self) -> list[Worker]:
        """A kill matters most during an effect."""
        busy = [worker for worker in self.workers if worker.effect and worker.effect.kind in ("step", "undo")]
        return busy or (self.workers if self.rng.random() < 0.1 else [])

    def replace_worker(self, worker: Worker, code: str) -> None:
        self.observer.note("operator: kills the", worker.language, "worker, and starts one with the", code, "code")
        if worker.effect:
            self.observer.end(worker, "kill")
        worker.kill()
        for session in map(fields, self.cluster.wire.call("SESSION", "LIST")):
            if session["name"].decode() == worker.language:
                self.cluster.wire.call("SESSION", "CLOSE", session["id"])
        self.workers[self.workers.index(worker)] = Worker(self.cluster, worker.language, code)
        with_bug = [run for run in self.observer.runs.values() if run.status.bug]
        self.observer.observe(with_bug)
        for run in with_bug:
            run.expect(run.status.state != "stopped" or run.has_gap, 1, "was not retried by the new worker")
