"""Sends a request until it has a definite reply or its deadline has passed.

No attempt has a timeout of its own. If a node is slow, the request also goes to the next node, and the first reply
wins. A copy may therefore run after later requests, so even an idempotent write must be wrapped in ONCE, be fenced by
a token or an ID, or be marked `is_single`."""
import math
import random
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from . import _scope
from ._connection import Command, Connection, Io, NodeFailed, timeout_command, wait
from ._errors import CommandError, Denied, Error, Unavailable, Unknown, from_reply
from ._nodes import STALL_S, Kind, Nodes, now
from ._profile import Address, Settings
from ._values import Word, as_bytes

Stop = Callable[[], bool]

_NOT_NOW = ("CLUSTERDOWN", "TRYAGAIN", "OVERLOADED", "LOADING", "UNBLOCKED", "UNKNOWN")
_OF_SECOND_COPY = ("ANSWERNOTKEPT", "SERIALPAST")  # The first copy may yet bring a reply that was too large to keep.
_ABOUT_NODE = frozenset(b"ACL AUDIT BACKUP BGSAVE CLIENT CLOCK CONFIG DEBUG INFO LASTSAVE LATENCY MEMBER MEMORY PUBSUB "
                        b"ROLE SAVE SCRIPT SCRUB SHUTDOWN SLOWLOG".split())
_SLOW_S = 0.1  # A node is slow after this time plus twice the usual latency.
_REDIAL_S = 0.4  # The further delay before a second connection to a silent node. The kernel's SYN retries back off.
_ATTEMPTS_MAX = 16  # Of one request at a time. A further attempt replaces the one that has been silent the longest.
_LARGE_BYTES = 256 * 1024
_POLL_S = 0.2
# Below feature level 7, a session remembers this error if it ends a wait. One change of a user causes two at most.
_NARROWED, _NARROWED_MAX = "TRYAGAIN this user's ", 10
_NODE_SHARE = 2 / 3  # Of a commit's timeout, which may exceed the node's own. The rest is for an error to arrive.


class Interrupted(Exception):
    """The request's `stop` function has returned true."""


@dataclass
class Request:
    commands: Sequence[Command]
    timeout: float
    wait: float = 0  # For how long the server may block, in addition to the timeout.
    is_write: bool = False
    is_single: bool = False  # A write that gets no further copy once it may have been applied.
    is_transaction: bool = False
    is_batch: bool = False  # The commands are unrelated, so one that is over a limit must not delay the others.
    is_heartbeat: bool = False  # Waiters follow it to another node. Without commands, it only checks the node.
    stop: Stop | None = None
    in_doubt: bool = False  # An attempt without a definite reply may have been applied.
    is_script: bool = False  # Its own errors look like the node's if the user may not run CLIENT CAPA.
    n_narrowed: int = 0

    def is_stuck(self) -> bool:
        """Does the session seem to remember a TRYAGAIN, so that retries of this sequence number are futile?"""
        return self.is_write and self.wait > 0 and self.n_narrowed >= _NARROWED_MAX


def encode(words: Sequence[Word]) -> Command:
    return [as_bytes(word) for word in words]


def unwrap(reply: Any) -> Any:
    if isinstance(reply, Error):
        raise reply
    return reply


def is_about_node(name: bytes) -> bool:
    return name.upper() in _ABOUT_NODE


def _may_be_script(command: Command) -> bool:
    """ONCE and GUARD may come before the command's name."""
    return any(word[:4].upper() == b"EVAL" for word in command[:9])


def _unmark(reply: Any) -> Any:
    is_marked = isinstance(reply, Error) and reply.reply_code == "SCRIPTERROR"
    return from_reply(str(reply).partition(" ")[2], CommandError) if is_marked else reply


def _backoff(n_failures: int, longest: float) -> float:
    return min(0.01 * 2.0 ** min(n_failures, 10), longest) * random.uniform(0.5, 1)


class Link:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.nodes = Nodes(settings)
        self.is_closed = False
        self.heartbeat_at = 0.0  # When a node last answered a heartbeat.

    def call(self, *words: Word, wait: float = 0, timeout: float | None = None, stop: Stop | None = None,
             is_write: bool = False, is_single: bool = False) -> Any:
        request = Request([encode(words)], timeout or self.settings.timeout, wait, is_write, is_single, stop=stop)
        return unwrap(self.send(request)[0])

    def send_last(self, command: Command) -> bool:
        """Send a command without waiting for its reply. Return False if that would need a new connection."""
        connection = self.nodes.take(self.nodes.for_short_request())
        return connection.is_checked and connection.send_and_close(command)

    def check_open(self) -> None:
        if self.is_closed:
            raise Unavailable("the client is closed")

    def back_off(self, n_failures: int) -> None:
        self.check_open()
        time.sleep(_backoff(n_failures, 1))

    def cleanup_timeout(self) -> float:
        """The time for a request whose effect also follows from a session's expiry. It covers a new connection."""
        usual = 4 * self.nodes.latency.get("round trip", 0) + 2 * self.nodes.latency.get("commit", 0)
        return max(min(1 + usual, self.settings.timeout), 1)

    def send(self, request: Request) -> list[Any]:
        """Return one reply for each command. An error reply is returned as an exception object."""
        self.check_open()
        if request.is_write:
            _scope.check_writable()
        race = _Race(self, request)
        try:
            return race.run()
        finally:
            race.close()


class _Attempt:
    """The use of one connection for one request: the handshake if necessary, and then a copy of the request."""

    steps: Io[list[Any] | None]

    def __init__(self, connection: Connection) -> None:
        self.connection, self.address = connection, connection.address
        self.progress_at = now()
        self.is_reusable = False


class _Race:
    """The attempts of one request. Of the connections that are being opened, only the first to finish sends a copy."""

    def __init__(self, link: Link, request: Request) -> None:
        self._link, self._nodes, self._request = link, link.nodes, request
        self._deadline = now() + request.wait + request.timeout
        self._name = request.commands[0][0].upper() if request.commands else b""
        self._attempts: list[_Attempt] = []  # The oldest comes first.
        self._copies: list[_Attempt] = []  # The attempts that have sent the request.
        self._copy_at = 0.0  # When the next copy is due.
        self._retry_at = 0.0  # When the backoff after a failure ends.
        self._followed_at = 0.0  # Earlier heartbeats need no reaction.
        self._n_doubts = int(request.in_doubt)  # The copies that may have been applied.
        self._n_tries: Counter[Address] = Counter()
        self._n_failures = 0
        self._failures: dict[Address, str] = {}
        self._may_log_in_again = True

    def run(self) -> list[Any]:
        while True:
            start_at, address = self._plan()
            ready = [self._start(address)] if now() >= start_at else self._wait(start_at)
            for attempt in ready:  # A denial of one attempt may end the others.
                if attempt in self._attempts and (replies := self._advance(attempt)) is not None:
                    self._win(attempt)
                    return replies
            if not ready and self._request.stop and self._request.stop():
                raise Interrupted
            if now() >= self._deadline or self._link.is_closed:
                raise self._give_up()
            self._follow_heartbeat()

    def close(self) -> None:
        while self._attempts:
            self._end(self._attempts[0])

    def _plan(self) -> tuple[float, Address]:
        """Return the time and the node of the next attempt. An attempt that makes progress postpones it."""
        usable, busy = self._nodes.usable(), {attempt.address for attempt in self._attempts}
        if self._request.is_single and self._copies:
            return math.inf, self._copies[0].address
        slow_at = max((attempt.progress_at for attempt in self._attempts), default=-math.inf)
        slow_at += _SLOW_S + 2 * self._nodes.latency.get("round trip", 0)
        choices = [address for address in usable if address not in busy]
        is_short = not (self._n_tries or self._request.wait or self._request.is_heartbeat or self._name in _ABOUT_NODE)
        first = self._nodes.for_short_request() if is_short else self._nodes.current
        if first in choices:
            choices = [first]
        elif not choices:  # More handshakes would slow down a busy node. But a heartbeat's connection may be dead.
            accepted = Counter(attempt.address for attempt in self._attempts if attempt.connection.is_accepted)
            choices = [address for address in usable if accepted[address] < (2 if self._request.is_heartbeat else 1)]
            slow_at += _REDIAL_S if choices else math.inf
        return max(slow_at, self._copy_at, self._retry_at), min(choices or usable, key=self._n_tries.__getitem__)

    def _start(self, address: Address) -> _Attempt:
        if len(self._attempts) == _ATTEMPTS_MAX:
            self._end(min(self._attempts, key=lambda each: (each in self._copies[-1:], each.progress_at)))
        attempt = _Attempt(self._nodes.take(address))
        attempt.steps = self._steps(attempt, self._n_tries[address])
        self._n_tries[address] += 1
        self._attempts.append(attempt)
        return attempt

    def _wait(self, until: float) -> list[_Attempt]:
        """Return the attempts that can go on."""
        ready = wait({attempt.connection.fileno(): attempt.connection.event for attempt in self._attempts},
                     min(until - now(), self._deadline - now(), _POLL_S))
        return [attempt for attempt in self._attempts if attempt.connection.fileno() in ready]

    def _advance(self, attempt: _Attempt) -> list[Any] | None:
        """Return the replies if they are definite."""
        try:
            next(attempt.steps)
            attempt.progress_at = now()
        except StopIteration as end:
            replies: list[Any] | None = end.value
            if replies is None:
                self._end(attempt)
            return replies
        except NodeFailed as error:
            self._fail(attempt, error)
        except Denied as error:
            self._deny(attempt, error)
        return None

    def _end(self, attempt: _Attempt) -> None:
        self._attempts.remove(attempt)
        if attempt in self._copies:
            self._copies.remove(attempt)
        attempt.steps.close()
        if attempt.is_reusable:
            self._nodes.keep(attempt.connection)
        else:
            attempt.connection.close()

    def _win(self, winner: _Attempt) -> None:
        for overtaken in self._attempts[:self._attempts.index(winner)]:
            self._nodes.leave(overtaken.address, winner.address)
            self._nodes.disconnect(overtaken.address)
        self.close()
        self._nodes.settle(winner.address)
        if self._request.is_heartbeat:
            self._link.heartbeat_at = now()

    def _fail(self, attempt: _Attempt, error: Exception) -> None:
        if attempt in self._copies[-1:]:
            self._copy_at = 0
        self._end(attempt)
        self._failures[attempt.address] = str(error)
        self._nodes.leave(attempt.address)
        if not attempt.is_reusable:
            self._nodes.disconnect(attempt.address)
        if self._request.is_single and self._request.in_doubt and not self._copies or self._request.is_stuck():
            raise self._give_up() from None
        self._n_failures += 1
        if self._n_failures >= len(self._nodes.usable()):
            self._retry_at = now() + _backoff(self._n_failures, 0.1)

    def _deny(self, attempt: _Attempt, error: Denied) -> None:
        """Log in again once, and whenever the credentials have changed. Otherwise only another copy can succeed."""
        settings = self._link.settings
        self._end(attempt)
        self._nodes.disconnect()
        self._failures[attempt.address] = str(error)
        if settings.reload() or self._may_log_in_again and error.reply_code != "NOPERM":
            self._may_log_in_again = False
            for other in [each for each in self._attempts if each not in self._copies]:
                self._end(other)  # Its handshake may contain the old password.
            self._copy_at = self._copy_at if self._copies else 0
        elif self._copies:
            self._copy_at = math.inf
        elif self._request.is_write and self._request.in_doubt:
            raise self._give_up() from None
        else:
            if settings.ignored_profile:
                error.args = (f"{error}; the client profile {settings.ignored_profile} was not used, because it lists "
                              "other nodes; name the profile in HOLDFAST_PROFILE to use it",)
            raise error from None

    def _give_up(self) -> Error:
        request = self._request
        for attempt in self._attempts:
            self._failures.setdefault(attempt.address, "no reply arrived in time")
            self._nodes.leave(attempt.address)
            self._nodes.disconnect(attempt.address)
        details = "; ".join(f"{address}: {text}" for address, text in self._failures.items())
        if request.is_write and request.in_doubt:
            return Unknown(f"the outcome is unknown: the request was sent, but no node confirmed it ({details})")
        return Unavailable(f"the request was not executed within {request.wait + request.timeout:.3g} s ({details})")

    def _follow_heartbeat(self) -> None:
        """Silence says nothing about a request that blocks, so its copies go wherever the heartbeats go."""
        if self._copies and self._link.heartbeat_at > self._followed_at and self._name not in _ABOUT_NODE:
            self._followed_at = now()
            if self._copies[-1].address != self._nodes.current and not self._kind():
                for copy in self._copies[:-1]:
                    self._end(copy)
                self._copy_at = 0

    def _kind(self) -> Kind | None:
        """Return None if the request has no usual latency, or if an early copy could change its result."""
        request = self._request
        is_large = sum(len(word) for command in request.commands for word in command) > _LARGE_BYTES
        if request.wait or is_large or self._name in _ABOUT_NODE or request.is_write and self._name != b"ONCE":
            return None
        return "commit" if request.is_write or request.is_batch or self._name == b"SESSION" else "read"

    def _copy_delay(self, kind: Kind | None) -> float:
        spare = max(self._deadline - now() - self._request.wait, 0)
        if kind is None:
            return self._request.wait + spare / 2
        usual = self._nodes.latency.get(kind, self._nodes.latency.get("commit", math.inf))
        return min((_SLOW_S + 2 * usual) * 2.0 ** len(self._copies), spare / 3, STALL_S)

    def _joined_commands(self, connection: Connection) -> list[Command]:
        """An unused session is harmless, so SESSION OPEN need not wait for the checks of the login and the cluster."""
        commands, is_first = self._request.commands, list(self._n_tries.values()) == [1]
        if connection.is_checked or not is_first or connection.address not in self._link.settings.access.nodes:
            return []
        is_opening = len(commands) == 1 and list(commands[0][:2]) == [b"SESSION", b"OPEN"]
        return [timeout_command(self._request.timeout * _NODE_SHARE), *commands] if is_opening else []

    def _steps(self, attempt: _Attempt, turn: int) -> Io[list[Any] | None]:
        """Return None if another connection was ready first."""
        request, connection = self._request, attempt.connection
        if not request.commands:
            knows_leader = yield from self._nodes.check(connection, turn)
            attempt.is_reusable = True
            if not knows_leader:
                raise NodeFailed("the node knows no leader")
            return []
        joined = self._joined_commands(connection)
        if not connection.is_checked or now() >= connection.check_at and not request.is_heartbeat:
            yield from self._nodes.check(connection, turn, joined)
        if now() < self._copy_at and not joined or request.is_single and self._copies:
            attempt.is_reusable = True
            return None
        kind, sent_at = self._kind(), now() - (self._nodes.latency["round trip"] if joined else 0)
        self._copy_at, self._followed_at = sent_at + self._copy_delay(kind), sent_at
        self._copies.append(attempt)
        replies = yield from (self._receive_joined(attempt, len(joined)) if joined else self._exchange(attempt))
        if kind:
            self._nodes.measure(kind, now() - sent_at)
        return replies

    def _receive_joined(self, attempt: _Attempt, n: int) -> Io[list[Any]]:
        replies = yield from attempt.connection.receive_many(n)
        attempt.is_reusable = True
        return self._judge(replies[-1:])

    def _exchange(self, attempt: _Attempt) -> Io[list[Any]]:
        request, connection = self._request, attempt.connection
        if not connection.has_declared_capa and (request.is_script or _may_be_script(request.commands[0])):
            yield from connection.call(b"CLIENT", b"CAPA", b"script-errors")  # A script can write and return any error.
            connection.has_declared_capa = True
        if request.is_write or request.is_batch or self._name == b"SESSION":
            connection.raise_timeout(request.timeout * _NODE_SHARE)
        if request.wait and b"LOCK" in request.commands[0][:9]:
            connection.set_lock_grace(self._nodes.latency.get("round trip", 0))
        # If a pipelined MULTI failed, the commands after it would run on their own.
        if request.is_transaction and (reply := (yield from connection.call(b"MULTI"))) != "OK":
            return self._judge([reply])
        self._count_doubts(+1)
        connection.send(request.commands)
        replies = yield from connection.receive_many(len(request.commands))
        codes = {reply.reply_code for reply in replies if isinstance(reply, Error)}
        attempt.is_reusable = not (codes and request.is_transaction)  # The transaction may still be open.
        if "UNKNOWN" not in codes:
            self._count_doubts(-1)
        return self._judge(replies) if codes else replies

    def _count_doubts(self, change: int) -> None:
        self._n_doubts += change
        self._request.in_doubt = self._n_doubts > 0

    def _judge(self, replies: list[Any]) -> list[Any]:
        """Raise an exception if one of the error replies is not definite."""
        request = self._request
        # A full disk and a denial reject this copy even if another copy was applied.
        hides_outcome = request.is_write and request.in_doubt
        for error in replies:
            if not isinstance(error, Error) or error.reply_code == "OVERLOADED" and request.is_batch:
                continue
            request.n_narrowed += str(error).startswith(_NARROWED)
            if error.reply_code in _NOT_NOW or error.reply_code == "MISCONF" and hides_outcome:
                raise NodeFailed(str(error))
            if error.reply_code in _OF_SECOND_COPY and len(self._copies) > 1:
                raise NodeFailed(str(error))
            if error.reply_code == "NOAUTH" and request.wait and not self._may_log_in_again:
                break  # The login has just succeeded, so this is the recorded outcome of a wait.
            if error.reply_code == "NOAUTH" or error.reply_code == "NOPERM" and hides_outcome:
                raise error
        return [_unmark(reply) for reply in replies]
