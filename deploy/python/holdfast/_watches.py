"""The one connection on which a process learns the outcome of its queued lock requests.

The requests belong to their sessions. After a failure, it is therefore enough to watch them again on another node."""
from collections import deque
from collections.abc import Iterator
from typing import Any, NamedTuple

from ._connection import Connection, NodeFailed
from ._errors import Error, Unavailable
from ._link import PROBE_EVERY_S, PROBE_WAIT_S, Link, encode
from ._nodes import now
from ._values import as_bytes

_UNANSWERED_MAX = 1000
_RECONNECT_S = 0.05


class Watch(NamedTuple):
    """A queued request. Its outcome is the pair `(state, granted)`."""

    name: bytes
    token: int


class Watches:
    """Used by one thread, which must call `poll` whenever `connection` is readable, and several times per second."""

    def __init__(self, link: Link) -> None:
        self.connection: Connection | None = None
        self._link = link
        self._wanted: set[Watch] = set()
        self._unsent: deque[Watch] = deque()
        self._unanswered: deque[Watch | None] = deque()  # None stands for a probe.
        self._heard_at = self._probe_at = self._connect_at = 0.0

    def add(self, watch: Watch) -> None:
        self._wanted.add(watch)
        self._unsent.append(watch)

    def discard(self, watch: Watch) -> None:
        self._wanted.discard(watch)

    def poll(self) -> Iterator[tuple[Watch, Any]]:
        """Yield the outcomes that have arrived. An outcome is an exception if the node has rejected the watch."""
        address = self.connection.address if self.connection else self._link.nodes.current
        try:
            if not self.connection and self._wanted and now() >= self._connect_at:
                self.connection = self._link.nodes.connect(address)
                self._unsent = deque(self._wanted)
            if self.connection:
                yield from self._receive(self.connection)
                self._send(self.connection)
        except (NodeFailed, Error):
            self.close()
            self._link.nodes.leave(address)
            self._connect_at = now() + _RECONNECT_S

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None
        self._unanswered.clear()

    def _receive(self, connection: Connection) -> Iterator[tuple[Watch, Any]]:
        while connection.can_read(0):
            reply, self._heard_at = connection.receive(), now()
            if isinstance(reply, list):
                yield Watch(as_bytes(reply[1]), reply[2]), reply[3:5]
            elif not self._unanswered:
                raise NodeFailed(str(reply))
            elif (watch := self._unanswered.popleft()) and isinstance(reply, Error):
                if reply.reply_code not in ("NOPERM", "OVERLOADED"):
                    raise reply
                yield watch, reply
            elif isinstance(reply, Unavailable):
                raise reply
        if self._unanswered and now() - self._heard_at > PROBE_WAIT_S:
            raise NodeFailed("the node has stopped replying or has lost its quorum")

    def _send(self, connection: Connection) -> None:
        """The probe DBSIZE needs a quorum, so it also detects a node that is cut off from the others."""
        if self._unanswered:
            return
        self._unanswered.extend(self._unsent.popleft() for _ in range(min(len(self._unsent), _UNANSWERED_MAX)))
        if now() >= self._probe_at:
            self._unanswered.append(None)
            self._probe_at = now() + PROBE_EVERY_S
        if self._unanswered:
            connection.send([encode(["LOCK", "WATCH", each.name, each.token]) if each else [b"DBSIZE"]
                             for each in self._unanswered])
            self._heard_at = now()
