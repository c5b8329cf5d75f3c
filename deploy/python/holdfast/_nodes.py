"""Chooses the node for a request, keeps idle connections, and measures how long replies take.

Every node forwards to the leader, so following the leader only saves a hop."""
import contextlib
import math
import re
import threading
import time
import weakref
from collections import deque
from collections.abc import Sequence
from typing import Literal

from ._connection import Command, Connection, Io, NodeFailed, has_green_sockets
from ._errors import Denied, Error, from_reply
from ._profile import Address, Settings, parse_address, password_oddity
from ._values import as_bytes

Kind = Literal["round trip", "read", "commit"]

STALL_S = 2.0  # A slower reply indicates an outage, and says nothing about the usual latency.
_IDLE_MAX = 32  # Connections to one node.
_CHECK_AT_LEADER_S, _CHECK_ELSEWHERE_S = 10, 1
_STAY_S = 1  # A shorter program gains nothing from a second handshake with the leader.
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
        self.latency: dict[Kind, float] = {}  # A decaying maximum, in seconds.
        self._mutex = threading.RLock()
        self._idle: dict[Address, deque[Connection]] = {}
        self._open: set[weakref.ref[Connection]] = set()  # Needs no mutex, so a forked child can close them.
        self._thread = threading.get_native_id()
        self._members: list[Address] = []
        self._failed_at: dict[Address, float] = {}
        self._stalled_at = -math.inf
        self._stays_until = math.inf
        self.cluster = ""  # Its ID, and then its identity if that is known.
        self._cluster_at = self.current

    def usable(self) -> list[Address]:
        return list(dict.fromkeys(self.settings.access.nodes + self._members))

    def for_short_request(self) -> Address:
        """Soon after its first handshake, the client prefers any open connection to a new one."""
        if now() >= self._stays_until or self._idle.get(self.current):
            return self.current
        return next((address for address, idle in list(self._idle.items()) if idle), self.current)

    def measure(self, kind: Kind, seconds: float) -> None:
        if seconds > STALL_S:
            self._stalled_at, seconds = now(), STALL_S
        self.latency[kind] = max(seconds, (7 * self.latency.get(kind, 0) + seconds) / 8)

    def take(self, address: Address) -> Connection:
        """Return an idle connection, or a new one that needs `check`. Pass it to `keep` after use, or close it."""
        with contextlib.suppress(LookupError):
            while self._shares_connections():
                connection = self._idle[address].pop()
                if connection.is_quiet():
                    return connection
                connection.close()
        return self.create(address)

    def create(self, address: Address) -> Connection:
        connection = Connection(address)
        self._open.add(weakref.ref(connection, self._open.discard))
        return connection

    def check(self, connection: Connection, turn: int, joined: Sequence[Command] = ()) -> Io[bool]:
        """Open the connection if it is new, and learn the members. Return False if the node knows no leader.

        The `joined` commands are sent with the handshake. The caller receives their replies afterwards."""
        try:
            if not connection.is_checked:
                yield from connection.open(self.settings.access, turn)
            return self._learn(connection, (yield from self._discover(connection, joined)))
        except Error as error:
            if isinstance(error, Denied) and connection.address in self.settings.access.nodes:
                raise
            raise NodeFailed(str(error)) from None

    def _shares_connections(self) -> bool:
        """A green socket may be used, or even closed, only in the native thread that has created it."""
        return not has_green_sockets() or threading.get_native_id() == self._thread

    def keep(self, connection: Connection) -> None:
        idle = self._idle.setdefault(connection.address, deque())
        if len(idle) < _IDLE_MAX and self._shares_connections():
            idle.append(connection)
        else:
            connection.close()

    def leave(self, address: Address, successor: Address | None = None) -> None:
        """Turn to `successor` or the next node after a failure, unless another thread already has."""
        self.settings.reload()
        with self._mutex:
            self._failed_at[address] = now()
            if self.current == address:
                usable = self.usable()
                following = usable[(usable.index(address) + 1) % len(usable) if address in usable else 0]
                self.current = successor or following

    def has_failed_since(self, moment: float) -> bool:
        with self._mutex:
            return max([self._stalled_at, *self._failed_at.values()]) >= moment

    def has_left_since(self, moment: float, address: Address) -> bool:
        return address != self.current or self._failed_at.get(address, -math.inf) >= moment

    def settle(self, address: Address) -> None:
        """Once the current node has served a request, the idle connections to the other nodes are useless."""
        if address == self.current:
            for other in self._idle.keys() - {address}:
                self.disconnect(other)

    def disconnect(self, address: Address | None = None) -> None:
        """Close the idle connections to one node, or to all."""
        for each in [address] if address else list(self._idle):
            with contextlib.suppress(LookupError):
                while self._shares_connections():
                    self._idle[each].pop().close()

    def close_inherited(self) -> None:
        """Close even the connections that are in use. Unlike threads, their greenlets go on in a forked child."""
        for connection in filter(None, [each() for each in list(self._open)]):
            if has_green_sockets() and connection not in self._idle.get(connection.address, ()):
                connection.sever()
            else:
                connection.close()

    def _login(self) -> list[Command]:
        access, database = self.settings.access, self.settings.database
        commands: list[Command] = []
        if access.password is not None:
            commands.append([as_bytes(word) for word in ("AUTH", access.user, access.password) if word is not None])
        if access.has_password_file:
            commands.append([b"CLIENT", b"CAPA", b"password-file"])
        if database:
            commands.append([b"SELECT", b"%d" % database])
        return commands

    def _discover(self, connection: Connection, joined: Sequence[Command]) -> Io[str]:
        """The whole handshake is one write."""
        login, sent_at = [] if connection.is_checked else self._login(), now()
        connection.send([*login, [b"MEMBER", b"DISCOVER"], *joined])
        for _ in login:
            if isinstance(reply := (yield from connection.receive()), Error):
                oddity = reply.reply_code == "WRONGPASS" and password_oddity(self.settings.access.password or "")
                raise from_reply(f"{reply} (this client's password {oddity})") if oddity else reply
        reply = yield from connection.receive()
        self.measure("round trip", now() - sent_at)
        if isinstance(reply, Error):
            raise reply
        return reply if isinstance(reply, str) else ""

    def _learn(self, connection: Connection, text: str) -> bool:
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
        connection.is_checked = True
        self._stays_until = min(self._stays_until, now() + _STAY_S)
        return info.get("leader_id") != "0"

    def _check_cluster(self, address: Address, cluster: str) -> None:
        """A client that used two clusters in turn would get no guarantee from either."""
        if not cluster and address not in self.settings.access.nodes:
            raise NodeFailed("the server at this advertised address is not a member of the cluster")
        if self.cluster.startswith(cluster):
            return
        if _supersedes(self.cluster, cluster):
            raise NodeFailed("a recovery has superseded this node's cluster")
        is_replaced = address == self._cluster_at and address in self.settings.access.nodes
        if not (cluster.startswith(self.cluster) or is_replaced or _supersedes(cluster, self.cluster)):
            raise NodeFailed(f"this node and {self._cluster_at} belong to different clusters; correct the node list")
        self.cluster, self._cluster_at = cluster, address
        self.disconnect()
