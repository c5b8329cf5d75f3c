"""Sends a request to one node after another, until it has a definite reply or its deadline has passed.

Every request may arrive twice, so it must be a read, be idempotent, or be wrapped in ONCE."""
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from . import _scope
from ._connection import Command, Connection, NodeFailed
from ._errors import CommandError, Denied, Error, Unavailable, Unknown, from_reply
from ._nodes import Nodes, now
from ._profile import Address, Settings
from ._values import Word, as_bytes, as_dict

Stop = Callable[[], bool]

_NOT_NOW = ("CLUSTERDOWN", "TRYAGAIN", "OVERLOADED", "LOADING", "UNBLOCKED", "UNKNOWN")
PROBE_EVERY_S, PROBE_WAIT_S = 1.0, 1.5
_STOP_POLL_S = 0.2


class Interrupted(Exception):
    """The request's `stop` function has returned true."""


@dataclass
class Request:
    commands: Sequence[Command]
    timeout: float
    wait: float = 0  # For how long the server may block, in addition to the timeout.
    is_write: bool = False
    is_transaction: bool = False
    is_batch: bool = False  # The commands are unrelated, so one that is over a limit must not delay the others.
    stop: Stop | None = None
    in_doubt: bool = False  # An attempt without a definite reply may have been applied.
    script: tuple[int, int] | None = None  # The session and the sequence number, if the write is a script.


def encode(words: Sequence[Word]) -> Command:
    return [as_bytes(word) for word in words]


def unwrap(reply: Any) -> Any:
    if isinstance(reply, Error):
        raise reply
    return reply


def _may_be_script(command: Command) -> bool:
    """ONCE and GUARD may come before the command's name."""
    return any(word[:4].upper() == b"EVAL" for word in command[:9])


def _may_imitate_refusal(reply: Any) -> bool:
    """Versions up to 0.4 do not mark a script's errors. Most real refusals say that nothing was done."""
    is_refusal = isinstance(reply, Error) and (isinstance(reply, Unavailable) or reply.reply_code == "UNBLOCKED")
    return is_refusal and "; nothing was " not in str(reply)


def _unmark(reply: Any) -> Any:
    is_marked = isinstance(reply, Error) and reply.reply_code == "SCRIPTERROR"
    return from_reply(str(reply).partition(" ")[2], CommandError) if is_marked else reply


def _has_run(connection: Connection, session: int, sequence: int) -> bool:
    reply = connection.call(*encode(("SESSION", "INFO", session)))
    if not isinstance(reply, list):
        raise NodeFailed(f"cannot find out whether the script has run: {reply}")
    return bool(as_dict(reply)["last-serial"] >= sequence)


class Link:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.nodes = Nodes(settings)
        self.is_closed = False
        self._probed_at: dict[Address, float] = {}

    def call(self, *words: Word, wait: float = 0, timeout: float | None = None, stop: Stop | None = None,
             is_write: bool = False) -> Any:
        request = Request([encode(words)], timeout or self.settings.timeout, wait, is_write, stop=stop)
        return unwrap(self.send(request)[0])

    def check_open(self) -> None:
        if self.is_closed:
            raise Unavailable("the client is closed")

    def back_off(self, n_failures: int, longest: float = 1) -> None:
        self.check_open()
        time.sleep(min(0.01 * 2 ** min(n_failures, 10), longest) * random.uniform(0.5, 1))

    def send(self, request: Request) -> list[Any]:
        """Return one reply for each command. An error reply is returned as an exception object."""
        deadline = now() + request.wait + request.timeout
        failures: dict[Address, str] = {}
        n_failures, may_log_in_again = 0, True
        self.check_open()
        if request.is_write:
            _scope.check_writable()
        while True:
            address = self.nodes.current
            try:
                return self._attempt(request, address, deadline, may_log_in_again)
            except Denied as error:
                self.nodes.disconnect()
                if self.settings.reload() or may_log_in_again and error.reply_code != "NOPERM":
                    may_log_in_again = False
                    continue
                if not (request.is_write and request.in_doubt):
                    raise self._explain_denial(error) from None
                failures[address] = str(error)
                break
            except NodeFailed as error:
                if now() < deadline or address not in failures:  # The last attempt has had too little time.
                    failures[address] = str(error)
                self.nodes.leave(address)
            n_failures += 1
            if n_failures >= len(self.nodes.usable()) and not self.is_closed:
                self.back_off(n_failures, 0.1)
            if request.stop and request.stop():
                raise Interrupted
            if now() >= deadline or self.is_closed:
                break
        details = "; ".join(f"{address}: {text}" for address, text in failures.items())
        if request.is_write and request.in_doubt:
            raise Unknown(f"the outcome is unknown: the request was sent, but no node confirmed it ({details})")
        raise Unavailable(f"the request was not executed within {request.wait + request.timeout:.3g} s ({details})")

    def _explain_denial(self, error: Denied) -> Denied:
        if self.settings.ignored_profile:
            error.args = (f"{error}; the client profile {self.settings.ignored_profile} was not used, because it lists "
                          "other nodes; name the profile in HOLDFAST_PROFILE to use it",)
        return error

    def _attempt(self, request: Request, address: Address, deadline: float, may_log_in_again: bool) -> list[Any]:
        connection = self.nodes.connect(address)
        was_in_doubt = request.in_doubt
        try:
            if not connection.has_declared_capa and _may_be_script(request.commands[0]):
                connection.call(b"CLIENT", b"CAPA", b"script-errors")  # A script can write and then return any error.
                connection.has_declared_capa = True
            # If a pipelined MULTI failed, the commands after it would run on their own.
            replies = [connection.call(b"MULTI")] if request.is_transaction else []
            if replies in ([], ["OK"]):
                request.in_doubt = True
                connection.send(request.commands)
                replies = self._receive(request, connection, deadline)
                if request.script and _may_imitate_refusal(replies[0]) and _has_run(connection, *request.script):
                    if was_in_doubt:  # This may be a real refusal, after an earlier attempt with another reply.
                        raise NodeFailed(str(replies[0]))
                    self.nodes.keep(connection)
                    request.in_doubt = False
                    return [from_reply(str(replies[0]), CommandError)]
        except BaseException:
            connection.close()
            raise
        errors = [reply for reply in replies if isinstance(reply, Error)]
        if errors and request.is_transaction:  # The transaction may still be open.
            connection.close()
        else:
            self.nodes.keep(connection)
        request.in_doubt = was_in_doubt or any(error.reply_code == "UNKNOWN" for error in errors)
        for error in errors:
            # A full disk and a denial reject a retry even if an earlier attempt was applied.
            hides_outcome = request.is_write and request.in_doubt
            if error.reply_code == "OVERLOADED" and request.is_batch:
                continue
            if error.reply_code in _NOT_NOW or error.reply_code == "MISCONF" and hides_outcome:
                raise NodeFailed(str(error))
            if error.reply_code == "NOAUTH" and request.wait and not may_log_in_again:
                break  # The login has just succeeded, so this is the recorded outcome of a wait.
            if error.reply_code == "NOAUTH" or error.reply_code == "NOPERM" and hides_outcome:
                raise error
        return [_unmark(reply) for reply in replies] if errors else replies

    def _receive(self, request: Request, connection: Connection, deadline: float) -> list[Any]:
        """A silent node gets only half of the remaining time, and is probed meanwhile."""
        has_others = len(self.nodes.usable()) > 1
        if has_others:
            spare = deadline - now() - request.wait
            deadline -= max(min(spare / 2, spare - self.nodes.io_timeout), 0)
        probe_at = now() + PROBE_EVERY_S
        replies: list[Any] = []
        while len(replies) < len(request.commands):
            pause = min(deadline - now(), _STOP_POLL_S if request.stop else PROBE_EVERY_S)
            if connection.can_read(max(pause, 0.001)):
                replies.append(connection.receive())
            elif request.stop and request.stop():
                raise Interrupted
            elif now() >= deadline or self.is_closed:
                raise NodeFailed("no reply arrived in time")
            elif has_others and now() >= probe_at:
                self._probe(connection.address)
                probe_at = now() + PROBE_EVERY_S
        return replies

    def _probe(self, address: Address) -> None:
        """DBSIZE needs a quorum, so it also detects a node that is cut off from the others."""
        if now() - self._probed_at.get(address, -PROBE_EVERY_S) < PROBE_EVERY_S:
            return
        connection = self.nodes.connect(address)
        connection.send([[b"DBSIZE"]])
        if not connection.can_read(PROBE_WAIT_S) or getattr(connection.receive(), "reply_code", "") == "CLUSTERDOWN":
            connection.close()
            raise NodeFailed("the node has stopped replying or has lost its quorum")
        self._probed_at[address] = now()
        self.nodes.keep(connection)
