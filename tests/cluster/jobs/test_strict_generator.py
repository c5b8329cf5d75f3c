"""Random programs, operator actions and kills, against a Lua and a Python worker. See tests/harness/strict/.

HOLDFAST_SEED=S HOLDFAST_TRIAL=N repeats one trial."""
import os

from cluster import SEED, expect
from shared_node import SharedNode
from strict.programs import DECISIONS, ERRORS, WEIGHTS
from strict.trials import ACTIONS, WORKERS, run_trials

SITUATIONS = [
    *(f"passed {kind}" for kind in [*WEIGHTS, "unlock"] if kind not in ("fail", "check")), *ACTIONS,
    *(f"{language} {kind}" for language in WORKERS for kind in ("step", "step job", "undo", "undo job", "check")),
    *(f"step: {answer}" for answer in [*ERRORS, *DECISIONS, "kill"]), "step job: raise", "undo: raise",
    "check: typo", "done", "failed", "canceled", "stopped", "stopped while ending", "deadlock", "failed at fail",
    "handled failed", "handled timeout", "on_failure undo", "deadline", "new child run", "kept lock", "regained lock",
    "taken lock",
]


def check(seed, n_trials):
    only = os.environ.get("HOLDFAST_TRIAL")
    with SharedNode() as node:
        seen = run_trials(node, seed, [int(only)] if only else range(n_trials))
    rarest = min(SITUATIONS, key=seen.__getitem__)
    expect(only or seen[rarest], "no trial has covered %s", [each for each in SITUATIONS if not seen[each]])
    return f"the rarest situation, '{rarest}', occurred in {seen[rarest]} trials"


def test_random_programs_obey_the_three_rules():
    return check(SEED if "HOLDFAST_SEED" in os.environ else 1, 150)


def test_a_thousand_programs_obey_the_three_rules_slow():
    return check(SEED, 1000)
