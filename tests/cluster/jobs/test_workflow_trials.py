"""Random programs, operator actions, deploys, kills and failovers, against a Lua and a Python worker.

See tests/harness/workflow_trials/. HOLDFAST_SEED=S HOLDFAST_TRIAL=N repeats one trial."""
import collections
import os

from cluster import SEED, expect
from workflow_trials.nodes import TrialCluster
from workflow_trials.operators import ACTIONS
from workflow_trials.programs import BUGS, DECISIONS, EDITS, ERRORS, WEIGHTS
from workflow_trials.trials import run_trials
from workflow_trials.workers import WORKERS

TRIALS_MAX = 1000
USUAL_SEED = SEED if "HOLDFAST_SEED" in os.environ else 1
SITUATIONS = [
    *(f"passed {kind}" for kind in [*WEIGHTS, "unlock"] if kind not in ("fail", "check", "change")),
    *(action for action in ACTIONS if action != "fail_over"), "retry_position", "skipped children",
    *(f"{language} {kind}" for language in WORKERS for kind in ("step", "step job", "undo", "undo job", "check")),
    *(f"step: {answer}" for answer in [*ERRORS, *DECISIONS, "kill", "timeout"]), *(f"check: {bug}" for bug in BUGS),
    "step job: raise", "step job: return", "undo: raise", "undo: return", "undo: timeout",
    "done", "failed", "canceled", "stopped", "stopped while ending", "deadlock", "failed at fail", "handled failed",
    "handled timeout", "on_failure undo", "deadline", "start of a run that is failed",
    "start of a run that is canceled", "new child run", "grandchild undoes", "grandchild below a gap",
    "kept lock", "kept lock for an earlier undo step", "held back", "regained lock", "taken lock",
    "items with an old token",
    *(f"other code meets {change}" for change in [*EDITS, "patch", "changed step", "changed undo"]),
    "patch takes the old branch", "patch takes the new branch", "waits for other code",
]
FAILOVERS = ["failover with idle workers", "failover during start", "failover during step"]
RARE_SITUATIONS = ["waits for other code while ending", "skip_position", "failover during undo"]


def check(n_nodes, seed, n_trials, situations):
    """Runs more than n_trials if a situation is missing. Timing decides which worker gets a run, so that can vary."""
    seen = collections.Counter()
    only = os.environ.get("HOLDFAST_TRIAL")

    def numbers():
        for number in range(n_trials + TRIALS_MAX):
            if number >= n_trials and all(seen[each] for each in situations):
                return
            yield number

    with TrialCluster(n_nodes) as cluster:
        for occurred in run_trials(cluster, seed, [int(only)] if only else numbers()):
            seen.update([*occurred, "trial"])
    rarest = min(situations, key=seen.__getitem__)
    expect(only or seen[rarest], "no trial has covered %s", [each for each in situations if not seen[each]])
    return f"the rarest situation, '{rarest}', occurred in {seen[rarest]} of {seen['trial']} trials"


def test_random_programs_obey_the_rules():
    return check(1, USUAL_SEED, 150, SITUATIONS)


def test_random_programs_survive_failovers():
    return check(3, USUAL_SEED, 15, FAILOVERS)


def test_a_thousand_programs_obey_the_rules_slow():
    return check(3, SEED, 1000, SITUATIONS + FAILOVERS + RARE_SITUATIONS)
