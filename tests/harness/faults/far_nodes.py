"""A cluster whose nodes are far from each other. Each node is at the far end of its own long link.

The links meet in the namespace of the test, so the test and its programs are half a round trip from each node.
Needs root."""
import contextlib
from pathlib import Path
from typing import Any

from cluster import Cluster, Node
from faults.long_link import FAR_ADDRESSES, FarEnd, long_link
from faults.network import PEER_PORT, PORT, own_network


class FarNode(Node):
    far: FarEnd

    def arguments(self, **settings: object) -> Any:
        """Leaves `prefix` free to select a release."""
        return self.far.prefix + super().arguments(**settings)


class FarCluster(Cluster):
    """`round_trip_ms` is the round trip between two nodes. The timeouts follow docs/operating/zones.md."""

    def __init__(self, round_trip_ms: int, n: int = 3, **settings: object) -> None:
        self.round_trip_ms = round_trip_ms
        self.resources = contextlib.ExitStack()
        election_ms = max(600, 5 * round_trip_ms)
        timeouts: dict[str, object] = dict(election_timeout_ms=election_ms, heartbeat_ms=election_ms // 10,
                                           request_timeout_ms=2 * election_ms + 8 * round_trip_ms)
        super().__init__(n, **timeouts | settings)

    def make_nodes(self, n: int) -> list[Node]:
        return [FarNode(self, i, PORT, PEER_PORT, FAR_ADDRESSES % i, FAR_ADDRESSES % i) for i in range(1, n + 1)]

    def start(self) -> Any:
        self.resources.enter_context(own_network())
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")  # Of the private namespace.
        for node in self.nodes:
            node.far = self.resources.enter_context(long_link(self.round_trip_ms / 2, 0, node.id))
        return super().start()

    def close(self, failed: BaseException | None = None) -> None:
        with self.resources:
            super().close(failed)
