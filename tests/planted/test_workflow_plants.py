"""The workflow trials must find each bug of tests/harness/workflow_trials/plants.txt, under the bug's own rule."""
import re

from cluster import Failed, expect
from workflow_trials.nodes import TrialCluster
from workflow_trials.trials import run_trials
from workflow_trials.workers import HERE

TRIALS_MAX = 1000


def first_failure(plant, numbers):
    with TrialCluster(1, plant) as cluster:
        try:
            list(run_trials(cluster, 1, numbers))
        except Failed as error:
            return str(error).splitlines()[0]
    return "no trial has failed"


def test_the_oracle_finds_each_bug():
    for plant, rule in re.findall(r"^== (\w+) +(rule \d)", (HERE / "plants.txt").read_text(), re.MULTILINE):
        failure = first_failure(plant, range(TRIALS_MAX))
        print(f"{plant}: {failure}")
        expect(rule in failure, "%s was not found as a breach of %s", plant, rule)
        expect("rule" not in first_failure("", [int(failure.split()[1])]), "that trial also fails without %s", plant)
