"""Restarts a node, kills a whole cluster, and recovers a new one from its files."""
import signal
from typing import Any

from cli import answer
from cluster import Cluster, Node, wait_for


def restart(node: Node, how: int = signal.SIGKILL, **settings: object) -> None:
    """Returns when all running nodes serve."""
    node.kill(how)
    node.start(**settings)
    node.cluster.wait_ready()


def kill_all(c: Cluster) -> None:
    for n in c.up():
        n.pause()
    for n in c.nodes:
        if n.alive():
            n.process.kill()
            n.paused = False
            n.wait_exit()


def recovered(c: Cluster, *copies: str, ids: tuple[int, ...] = (7,)) -> tuple[list[Node], Any]:
    """The new nodes, of which the first runs; and what was said."""
    nodes = [c.newcomer(i) for i in ids]
    members = ",".join("%d=%s" % (n.id, n.peer_address()) for n in nodes)
    said = answer(c, "recover", "apply", *copies, "--into", nodes[0].dir, "--members", members)
    nodes[0].start(peer_listen=None)
    wait_for(lambda: nodes[0].call("DBSIZE") >= 0, 20, "the recovered node to serve")
    return nodes, said
