"""Runs random programs on a Lua and a Python worker, while an operator interferes at random, until all runs finish."""
import json
import math
import random
from collections.abc import Iterable, Iterator

from cluster import Failed, expect
from replies import fields
from workflow_trials.nodes import TrialCluster
from workflow_trials.observer import Observer
from workflow_trials.operators import Operator
from workflow_trials.oracle import Run
from workflow_trials.programs import DEADLINE_MS, OUTLINES, Generator, describe
from workflow_trials.workers import WORKERS, Worker

TURNS_MAX = 2000
LATE_ACTIONS = ["retry", "retry_from_step", "retry_job", "skip", "cancel", "start_again"]  # On finished runs.


class Trial:
    def __init__(self, cluster: TrialCluster, workers: list[Worker], seed: str) -> None:
        self.cluster, self.workers = cluster, workers
        self.rng = random.Random(seed)
        self.outline, = self.rng.choices(list(OUTLINES), list(OUTLINES.values()))
        self.generator = Generator(self.rng)
        self.observer = Observer(cluster, workers, self.generator)
        self.operator = Operator(self.observer, self.generator, self.rng)
        self.runs = self.observer.runs

    def start(self) -> None:
        programs = self.generator.programs(self.outline)
        codes = self.rng.choice([("old", "old"), *[("old", "new"), ("new", "old")] * 2])
        for worker, code in zip(self.workers, codes, strict=True):
            worker.code = code
        self.observer.note("faults:", self.generator.faults, "code:", {w.language: w.code for w in self.workers})
        for n, program in enumerate(programs):
            deadline_ms = DEADLINE_MS if self.rng.random() < 0.2 else math.inf
            self.cluster.wire.call("WORKFLOW", "CREATE", "flow", "ID", n, "INPUT", json.dumps(program), "TYPE", "json",
                                   *(["DEADLINE", deadline_ms] if deadline_ms < math.inf else []))
            self.runs[f"flow:{n}"] = Run(f"flow:{n}", program, None, self.observer.now, deadline_ms)
            self.observer.log += [f"flow:{n} has the deadline {deadline_ms}", *describe(program, "  ")]
            self.observer.observe()

    def play(self) -> None:
        self.start()
        n_actions = self.rng.choice([2, 6, 12])
        n_calm_turns = self.rng.choice([0, 0, 5, 10])  # Lets runs get deep before the actions are used up.
        for turn in range(TURNS_MAX):
            asking = sorted((w for w in self.workers if w.effect), key=lambda w: w.effect.id if w.effect else "")
            unfinished = [run for run in self.runs.values() if not run.is_finished]
            if not asking and not unfinished:
                return self.finish()
            if n_actions and turn >= n_calm_turns and self.rng.random() < (0.2 if asking else 0.6):
                run = self.rng.choice(unfinished or list(self.runs.values()))
                n_actions -= self.operator.interfere(run, self.outline)
            elif asking:
                self.observer.answer(self.rng.choice(asking))
            else:
                self.operator.help(self.rng.choice(unfinished))
        raise Failed("rule 4: the runs do not finish")

    def finish(self) -> None:
        for run in list(self.runs.values()):
            for action in self.rng.sample(LATE_ACTIONS, 2):
                self.operator.act(action, run)
        for queue in ("flow", "hosts"):
            counts = fields(self.cluster.wire.call("QUEUE", "INFO", queue))
            left = {state: counts[state] for state in ("waiting", "delayed", "active", "dead") if counts[state]}
            expect(not left, "rule 4: all runs have finished, but queue %s has the jobs %s", queue, left)
        for name in self.runs:
            self.cluster.wire.call("WORKFLOW", "DELETE", name)
        self.cluster.wire.call("SESSION", "CLOSE", self.operator.outsider)


def run_trials(cluster: TrialCluster, seed: int, numbers: Iterable[int]) -> Iterator[set[str]]:
    """Yields the operations, actions and outcomes that have occurred in each trial."""
    cluster.wire.call("QUEUE", "CONFIG", "hosts", "BACKOFF", 10)
    workers = [Worker(cluster, language) for language in WORKERS]
    try:
        for number in numbers:
            trial = Trial(cluster, workers, f"{seed}/{number}")
            try:
                trial.play()
            except Failed as error:
                raise Failed("\n".join([f"trial {number} of seed {seed}: {error}", *trial.observer.log])) from None
            yield trial.observer.seen
    finally:
        for worker in workers:
            worker.kill()
