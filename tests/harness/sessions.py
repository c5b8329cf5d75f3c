"""Opens sessions, and makes clients wait for locks and keys."""
from typing import Any

from cluster import Node, wait_for
from wire import Wire

HOUR_MS = 3600000


def session(node: Node, name: str) -> Any:
    return node.call("SESSION", "OPEN", "TTL", HOUR_MS, "NAME", name, timeout=90)


def waiter(node: Node, name: str, *words: object) -> Any:
    w = node.wire(90)
    w.call("CLIENT", "SETNAME", name)
    w.send(*words)
    return w


def contend(node: Node, lock: str, holder: str, other: str) -> Any:
    """The connection of the other, who waits."""
    node.call("LOCK", "ACQUIRE", lock, session(node, holder), timeout=90)
    return waiter(node, other, "LOCK", "ACQUIRE", lock, session(node, other), "WAIT", HOUR_MS)


def open_session(w: Node | Wire, name: str = "worker") -> Any:
    return w.call("SESSION", "OPEN", "TTL", HOUR_MS, "NAME", name)


def sessions(asked: Node | Wire) -> list[int]:
    """The ids of all that there are, by a node or a connection."""
    return [dict(zip(s[::2], s[1::2]))[b"id"] for s in asked.call("SESSION", "LIST")]


def wait_blocked(node: Node, n: int) -> None:
    wait_for(lambda: node.call("CLIENT", "LIST").count(b"flags=b") == n, 10, "%d clients to wait" % n)
