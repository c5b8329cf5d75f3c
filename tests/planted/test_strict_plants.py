"""The generator of strict workflows must find each bug of tests/harness/strict/plants.txt, under the bug's own rule."""
import re

from cluster import BUILD, HOLDFASTD, Failed, Node, expect, free_ports
from shared_node import SharedNode
from strict.trials import HERE, run_trials

TRIALS_MAX = 1000


class PlantedNode(Node):
    def arguments(self, **settings):
        return [BUILD + "/tests/planted_holdfastd" if word == HOLDFASTD else word
                for word in super().arguments(**settings)]


class PlantedCluster(SharedNode):
    def make_nodes(self, n):
        return [PlantedNode(self, 1, *free_ports(2))]


def first_failure(plant, numbers):
    with PlantedCluster(environment=dict(HOLDFAST_PLANT=plant)) as node:
        try:
            run_trials(node, 1, numbers)
        except Failed as error:
            return str(error).splitlines()[0]
    return "no trial has failed"


def test_the_oracle_finds_each_bug():
    for plant, rule in re.findall(r"^== (\w+) +(rule \d)", (HERE / "plants.txt").read_text(), re.MULTILINE):
        failure = first_failure(plant, range(TRIALS_MAX))
        print(f"{plant}: {failure}")
        expect(rule in failure, "%s was not found as a breach of %s", plant, rule)
        expect("rule" not in first_failure("", [int(failure.split()[1])]), "that trial also fails without %s", plant)
