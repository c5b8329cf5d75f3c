"""Restarts a node, kills a whole cluster, and recovers a new one from its files."""
import signal
from typing import Any

from cli import answer, holdfast
from cluster import Cluster, Node, wait_for

GRACE_LOCK = "holdfast:recovery"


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


def end_waits(node: Node) -> None:
    """Frees the locks that the recovery holds, and resumes the jobs that it has paused."""
    holdfast(node.cluster, "--nodes", node.address(), "lock", "break", GRACE_LOCK, status=None)  # It may be free.
    holdfast(node.cluster, "--nodes", node.address(), "resume", status=None)  # A schedule's user may be disabled.


def recovered(c: Cluster, *copies: str, ids: tuple[int, ...] = (7,),
              ends_waits: bool = False) -> tuple[list[Node], Any]:
    """The new nodes, of which the first runs; and what was said."""
    nodes = [c.newcomer(i) for i in ids]
    members = ",".join("%d=%s" % (n.id, n.peer_address()) for n in nodes)
    said = answer(c, "recover", "apply", *copies, "--into", nodes[0].dir, "--members", members)
    nodes[0].start(peer_listen=None)
    wait_for(lambda: nodes[0].call("DBSIZE") >= 0, 20, "the recovered node to serve")
    if ends_waits:
        end_waits(nodes[0])
    return nodes, said
