"""Chooses the node for a request, and keeps idle connections. Every node forwards to the leader, so following the
leader only saves a hop."""
import contextlib
import re
import threading
import time
import weakref
from collections import deque

from ._connection import Connection, NodeFailed, has_green_sockets
from ._errors import Denied, Error
from ._profile import Address, Settings, parse_address

_IDLE_MAX = 32  # Connections to one node.
_CHECK_AT_LEADER_S, _CHECK_ELSEWHERE_S = 10, 1
_SHUN_S = 10  # The client does not follow a leader that has failed it this recently.
_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


def now() -> float:
    """Leases must also count the time for which the machine is suspended."""
    return time.clock_gettime(_CLOCK)


def _supersedes(later: str, earlier: str) -> bool:
    """Was one cluster recovered from the other? store/base/generation.c defines the layout of a cluster ID."""
    def generation(cluster: str) -> tuple[str, str]:
        is_recovered = cluster[24:31] == "4846523"
        return (cluster[10:14], cluster[14:24]) if is_recovered else (cluster[32:][-4:], "")

    (twin, number), (earlier_twin, earlier_number) = generation(later), generation(earlier)
    are_twins = len({twin, earlier_twin} - {"", "0000"}) == 2
    return later[:10] == earlier[:10] and not are_twins and number > earlier_number


class Nodes:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.current = settings.access.nodes[0]
        self.io_timeout = max(min(1, settings.timeout / 2, settings.session_ttl / 3), 0.05)
        self._mutex = threading.RLock()
        self._idle: dict[Address, deque[Connection]] = {}
        self._open: set[weakref.ref[Connection]] = set()  # Needs no mutex, so a forked child can close them.
        self._thread = threading.get_native_id()
        self._members: list[Address] = []
        self._failed_at: dict[Address, float] = {}
        self._cluster = ""  # Its ID, and then its identity if that is known.
        self._cluster_at = self.current

    def usable(self) -> list[Address]:
        return list(dict.fromkeys(self.settings.access.nodes + self._members))

    def connect(self, address: Address) -> Connection:
        """Return a connection for one request. Pass it to `keep` after the reply, or close it."""
        connection = self._take_idle(address) if self._shares_connections() else None
        try:
            connection = connection or Connection(address, self.settings.access, self.settings.database,
                                                  self.io_timeout)
            self._open.add(weakref.ref(connection, self._open.discard))
            if now() >= connection.check_at:
                self._discover(connection)
            return connection
        except BaseException as error:
            if connection:
                connection.close()
            is_fatal = isinstance(error, Denied) and address in self.settings.access.nodes
            if isinstance(error, Error) and not is_fatal:
                raise NodeFailed(str(error)) from None
            raise

    def _shares_connections(self) -> bool:
        """A green socket may be used, or even closed, only in the native thread that has created it."""
        return not has_green_sockets() or threading.get_native_id() == self._thread

    def _take_idle(self, address: Address) -> Connection | None:
        while True:
            try:
                connection = self._idle[address].pop()
            except LookupError:
                return None
            try:
                if not connection.can_read(0):
                    return connection
                connection.close()
            except NodeFailed:
                pass

    def keep(self, connection: Connection) -> None:
        idle = self._idle.setdefault(connection.address, deque())
        if len(idle) < _IDLE_MAX and self._shares_connections():
            idle.append(connection)
        else:
            connection.close()

    def leave(self, address: Address) -> None:
        """Turn to the next node after a failure, unless another thread already has."""
        self.settings.reload()
        with self._mutex:
            self._failed_at[address] = now()
            if self.current == address:
                usable = self.usable()
                self.current = usable[(usable.index(address) + 1) % len(usable) if address in usable else 0]
        self.disconnect(address)

    def has_failed_since(self, moment: float) -> bool:
        with self._mutex:
            return any(failed_at >= moment for failed_at in self._failed_at.values())

    def disconnect(self, address: Address | None = None) -> None:
        """Close the idle connections to one node, or to all."""
        for each in [address] if address else list(self._idle):
            with contextlib.suppress(LookupError):
                while self._shares_connections():
                    self._idle[each].pop().close()

    def close_inherited(self) -> None:
        """Close even the connections that are in use. Unlike threads, their greenlets go on in a forked child."""
        for each in list(self._open):
            if connection := each():
                connection.close()

    def _discover(self, connection: Connection) -> None:
        reply = connection.call(b"MEMBER", b"DISCOVER")
        if isinstance(reply, Error) and reply.reply_code in ("ERR", "NOPERM"):  # The node is older than version 0.4.
            reply = connection.call(b"INFO", b"holdfast")
        if isinstance(reply, Error) and reply.reply_code != "NOPERM":
            raise reply
        text = reply if isinstance(reply, str) else ""
        info = dict(re.findall(r"(\w+):([^\r\n]*)", text))
        members = [each for each in map(parse_address, re.findall(r",client=([^,\r\n]+)", text)) if each]
        leader = parse_address(info.get("leader_client_address", ""))
        with self._mutex:
            self._check_cluster(connection.address, info.get("cluster_id", "") + info.get("cluster_identity", ""))
            # Behind a proxy or a tunnel, the advertised addresses may belong to other servers.
            if connection.address in members and leader:
                self._members = [member for member in members if member.host not in ("0.0.0.0", "::")]
            if leader and leader in self.usable() and now() - self._failed_at.get(leader, -_SHUN_S) >= _SHUN_S:
                self.current = leader
        connection.check_at = now() + (_CHECK_AT_LEADER_S if info.get("role") == "leader" else _CHECK_ELSEWHERE_S)

    def _check_cluster(self, address: Address, cluster: str) -> None:
        """A client that used two clusters in turn would get no guarantee from either."""
        if not cluster and address not in self.settings.access.nodes:
            raise NodeFailed("the server at this advertised address is not a member of the cluster")
        if self._cluster.startswith(cluster):
            return
        if _supersedes(self._cluster, cluster):
            raise NodeFailed("a recovery has superseded this node's cluster")
        is_replaced = address == self._cluster_at and address in self.settings.access.nodes
        if not (cluster.startswith(self._cluster) or is_replaced or _supersedes(cluster, self._cluster)):
            raise NodeFailed(f"this node and {self._cluster_at} belong to different clusters; correct the node list")
        self._cluster, self._cluster_at = cluster, address
        self.disconnect()
