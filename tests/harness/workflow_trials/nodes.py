"""The cluster of the trials. Its nodes have a manual clock: see cluster_clock.c."""
from collections.abc import Callable
from typing import Any

from cluster import BUILD, BUSY, HOLDFASTD, PATIENCE, Cluster, Node, free_ports, wait_for
from levels import NEWEST_LEVEL, wait_level

TIMEOUT_S = 20 * PATIENCE * BUSY
# Only the operator may change the leader. The followers notice its death at once, by the closed connections.
ELECTION_TIMEOUT_MS = 5000


class TrialNode(Node):
    def arguments(self, **settings: Any) -> list[str]:
        return [self.cluster.program if word == HOLDFASTD else word for word in super().arguments(**settings)]


class TrialCluster(Cluster):
    """`wire` is a connection to the leader."""

    def __init__(self, n: int, plant: str | None = None) -> None:
        self.program = BUILD + ("/tests/trial_holdfastd" if plant is None else "/tests/planted_holdfastd")
        super().__init__(n, dict(HOLDFAST_PLANT=plant or ""), election_timeout_ms=ELECTION_TIMEOUT_MS)

    def make_nodes(self, n: int) -> list[Node]:
        return [TrialNode(self, id, *free_ports(2)) for id in range(1, n + 1)]

    def start(self) -> "TrialCluster":
        super().start()
        wait_level(self, NEWEST_LEVEL)
        self.wire = self.wait_leader().wire(TIMEOUT_S)
        return self

    def fail_over(self, last_act: Callable[[], None] | None = None) -> None:
        """Kills the leader, and restarts it as a follower. The leader can commit no write that `last_act` causes."""
        leader, followers = self.wait_leader(), self.followers()
        if last_act:
            for node in followers:
                node.pause()
            last_act()
        leader.kill()
        for node in followers:
            node.resume()
        self.wire.close()
        self.wire = self.wait_leader().wire(TIMEOUT_S)
        leader.start()
        wait_for(lambda: all(node.peers_linked() == 2 for node in self.nodes), 20, "the old leader to return")
