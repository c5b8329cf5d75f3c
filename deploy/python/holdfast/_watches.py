"""One connection on which a process learns the outcome of its queued lock requests, or else the end of its holds.

Requests and holds do not belong to the connection. After a failure, it is therefore enough to watch them again on
another node. The connection sends no probes, but follows the heartbeats of _sessions.py."""
from collections import deque
from typing import Any, NamedTuple

from ._connection import Connection, Io, NodeFailed
from ._errors import Error
from ._link import Link, encode
from ._nodes import now
from ._values import as_bytes, flags

_UNANSWERED_MAX = 1000
_DISCARDED_MAX = 1024  # A node keeps a watch until its outcome, or until the connection closes.
_RECONNECT_S, _RECONNECT_ENDS_S = 0.05, 0.25


class Watch(NamedTuple):
    """A queued request or a hold. Its outcome is the pair `(state, granted)`."""

    name: bytes
    token: int


class Watches:
    """Used by one thread, which must call `poll` whenever `connection` is ready, and several times per second."""

    _steps: Io[None]

    def __init__(self, link: Link, of_ends: bool = False) -> None:
        self.connection: Connection | None = None
        self._link, self._of_ends = link, of_ends
        self._wanted: set[Watch] = set()
        self._unsent: deque[Watch] = deque()
        self._unanswered: deque[Watch] = deque()
        self._outcomes: list[tuple[Watch, Any]] = []
        self._n_at_node = 0
        self._connect_at = self._followed_at = 0.0
        self._n_connections = 0

    def add(self, watch: Watch) -> None:
        self._wanted.add(watch)
        self._unsent.append(watch)

    def discard(self, watch: Watch) -> None:
        self._wanted.discard(watch)

    def poll(self) -> list[tuple[Watch, Any]]:
        """Return the outcomes that have arrived. An outcome is an exception if the node has rejected the watch."""
        nodes = self._link.nodes
        if self.connection and self._link.heartbeat_at > self._followed_at:
            if nodes.has_left_since(self._followed_at, self.connection.address):
                self.close()
            self._followed_at = now()
        if self._n_at_node > 2 * len(self._wanted) + _DISCARDED_MAX:
            self.close()
        if not self.connection and self._wanted and now() >= self._connect_at:
            connect = nodes.create if self._of_ends else nodes.take  # The release will need the idle connection.
            self.connection, self._followed_at = connect(nodes.current), now()
            self._unsent.clear()
            self._steps = self._listen(self.connection)
        if connection := self.connection:
            try:
                self._send(connection)
                next(self._steps)
            except (NodeFailed, Error):
                self.close()
                nodes.leave(connection.address)
                self._connect_at = now() + (_RECONNECT_ENDS_S if self._of_ends else _RECONNECT_S)
        outcomes, self._outcomes = self._outcomes, []
        return outcomes

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection, self._n_at_node = None, 0
        self._unanswered.clear()

    def _listen(self, connection: Connection) -> Io[None]:
        if not connection.is_checked:
            self._n_connections += 1
            yield from self._link.nodes.check(connection, self._n_connections - 1)
        if not self._of_ends:
            connection.set_lock_grace(self._link.nodes.latency.get("round trip", 0))
        self._unsent = deque(self._wanted)
        while True:
            self._send(connection)
            reply = yield from connection.receive()
            if isinstance(reply, list):
                self._n_at_node -= 1
                self._outcomes.append((Watch(as_bytes(reply[1]), reply[2]), reply[3:5]))
            elif not self._unanswered:
                raise NodeFailed(str(reply))
            elif (watch := self._unanswered.popleft()) and isinstance(reply, Error):
                if reply.reply_code not in ("NOPERM", "OVERLOADED", *flags(ERR=self._of_ends)):
                    raise reply
                self._outcomes.append((watch, reply))
            else:
                self._n_at_node += 1

    def _send(self, connection: Connection) -> None:
        if connection.is_checked and not self._unanswered:
            self._unanswered.extend(self._unsent.popleft() for _ in range(min(len(self._unsent), _UNANSWERED_MAX)))
            connection.send([encode(["LOCK", "WATCH", *watch, *flags(END=self._of_ends)])
                             for watch in self._unanswered])
