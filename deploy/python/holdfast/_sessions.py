"""Sessions, and the writes that they make exactly once.

A session has one user at a time: a write, a lock or a worker. Threads therefore never wait for each other, and a
session whose state is in doubt can be closed without harm to others. One thread renews the sessions that are in use.
An idle session holds nothing, and is either used again soon or left to expire.

The renewals are also the client's heartbeats. Between them, the thread asks its node for the members and the leader.
If another node answers first, the requests that block and the watches move to that node."""
import contextlib
import logging
import os
import socket
import threading
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from . import _fences, _scope
from ._commands import is_script
from ._connection import Command
from ._dispatcher import Dispatcher, run_here
from ._errors import CommandError, Denied, Error, SessionExpired, Unavailable, Unknown, from_reply
from ._fences import Fence
from ._link import Link, Request, Stop, encode, unwrap
from ._losses import Losses
from ._nodes import now
from ._values import Word, check_wait, milliseconds

if TYPE_CHECKING:
    from ._claims import Claim

_HEARTBEAT_S = 1.1
_RENEWALS_MAX = 1000  # In one request.

log = logging.getLogger("holdfast")


def _is_busy(thread: threading.Thread | None) -> bool:
    return thread is not None and thread.is_alive() and thread is not threading.current_thread()


class Session:
    """A session that the client renews. See `Client.session`."""

    def __init__(self, lease: "Lease") -> None:
        self.id: int = lease.id
        self._lease = lease
        self._mutex = threading.Lock()

    def alive(self) -> bool:
        """Return False if the session may have ended. Sends no request."""
        return self._lease.left() > 0

    def write(self, *command: Word, wait: float = 0, lock: Fence = None) -> Any:
        """Apply a command once. `-` stands for this session. After `Unknown`, the session is closed."""
        _scope.check_command(command)
        with self._mutex:
            return self._lease.write(command, check_wait(wait), lock=lock)


class Lease:
    """The client's record of one session."""

    def __init__(self, pool: "Sessions", session_id: int, renewed_at: float) -> None:
        self.pool: Sessions = pool
        self.link: Link = pool.link
        self.id: int = session_id
        self.renewed_at = renewed_at  # When the latest successful renewal was sent. The server's TTL began later.
        self.thread: threading.Thread | None = None
        self.has_ended = False
        self.in_doubt = False  # The write with this sequence number has no definite reply yet.
        self.sequence = 0

    def is_usable(self) -> bool:
        return not self.has_ended and not self.pool.is_inherited()

    def left(self) -> float:
        return self.renewed_at + self.pool.ttl - now() if self.is_usable() else 0

    def renewed(self, sent_at: float) -> None:
        self.renewed_at = max(self.renewed_at, sent_at)

    def write(self, words: Sequence[Word], wait: float = 0, stop: Stop | None = None, lock: Fence = None) -> Any:
        """Every write of the program passes here, except the effects of a completion.

        Close the session unless the outcome is known, because the write may have acquired something."""
        try:
            return _fences.send(self.pool, lock, [words], lambda fenced: self.write_or_repeat(fenced[0], wait, stop))
        finally:
            if self.in_doubt:
                self.close()

    def write_or_repeat(self, words: Sequence[Word], wait: float = 0, stop: Stop | None = None) -> Any:
        """If the previous write is in doubt, `words` must be the same write. The server then applies it only once."""
        sent_at, is_repeated = now(), self.in_doubt
        request, reply = self._send(words, wait, stop)
        if isinstance(reply, Denied) and reply.reply_code == "NOAUTH" and not request.is_script:
            request, reply = self._send(words, wait, stop)  # Below feature level 7: the waiter's password was removed.
        if isinstance(reply, SessionExpired) and not self._is_renewable():  # A command can name another session.
            self.pool.end(self, request)
        elif isinstance(reply, SessionExpired) and request.is_script:
            reply = from_reply(str(reply), CommandError)
        if not isinstance(reply, Error) and not is_repeated:  # An earlier call's write may be older than `sent_at`.
            self.renewed(sent_at)
        return unwrap(reply)

    def begin_write(self, words: Sequence[Word], timeout: float, wait: float, stop: Stop | None = None) -> Request:
        """The session is in doubt until the caller has the reply to the request."""
        if not self.is_usable():
            raise SessionExpired(f"session {self.id} has ended, or belongs to the parent process")
        sequence = self.sequence + (not self.in_doubt)
        request = Request([encode(("ONCE", self.id, sequence, "ACK", sequence - 1, *words))],
                          timeout, wait, is_write=True, stop=stop, in_doubt=self.in_doubt,
                          is_script=is_script(words))
        self.sequence, self.in_doubt = sequence, True
        self.pool.has_held |= b"-" in request.commands[0]
        return request

    def _send(self, words: Sequence[Word], wait: float, stop: Stop | None) -> tuple[Request, Any]:
        request = self.begin_write(words, self.link.settings.timeout, wait, stop)
        try:
            [reply] = self.link.send(request)
        except Error:
            self.in_doubt = request.in_doubt
            if self.in_doubt and request.is_stuck():
                self.close()
            raise
        self.in_doubt = False
        return request, reply

    def _is_renewable(self) -> bool:
        with contextlib.suppress(Error):
            return bool(self.link.call("SESSION", "KEEPALIVE", self.id))
        return False

    def closing(self) -> Command:
        return encode(("SESSION", "CLOSE", self.id))

    def close(self) -> None:
        """Free everything that the session holds: now if possible, and otherwise when the session expires."""
        self.pool.close([self])


class Sessions:
    """The sessions of one client in one process."""

    def __init__(self, link: Link) -> None:
        self.link, self.ttl, self.pid = link, link.settings.session_ttl, os.getpid()
        self.dispatcher, self.losses = Dispatcher(link), Losses(self)
        self.is_closed = False
        self.has_held = False  # A write has named its session, as it does to get a lock or a job.
        self.claims: set[Claim] = set()  # The held locks that end with their sessions.
        self.owned: dict[tuple[bytes, bytes], Claim] = {}  # The latest locks of `hold` with an owner, for `unlock`.
        self._mutex = threading.RLock()  # The garbage collector can end a `with client.lock` at any point.
        self._idle: list[Lease] = []
        self._in_use: set[Lease] = set()
        self._readers: set[object] = set()  # Whatever needs heartbeats without a session, such as a blocked read.
        self._is_renewing = False
        self._for_keys: Lease | None = None
        self._for_keys_mutex = threading.Lock()

    def is_inherited(self) -> bool:
        return self.pid != os.getpid()

    def check_open(self) -> None:
        if self.is_closed or self.is_inherited():
            raise Unavailable("the client is closed" if self.is_closed else "the call began in the parent process")

    def take(self, stop: Stop | None = None) -> Lease:
        """Return a session that holds nothing. Pass it to `put_back` when it holds nothing again, or close it."""
        _scope.check_writable()
        sent_at = now()
        lease = self.take_idle() or Lease(self, self.link.call(*self.opening(), stop=stop), sent_at)
        return self.use(lease, threading.current_thread())

    def take_idle(self) -> Lease | None:
        self.check_open()
        with self._mutex:
            lease = self._idle.pop() if self._idle else None
            if lease and lease.left() < self.ttl / 2:
                lease, self._idle = None, []
        return lease

    def opening(self) -> list[Word]:
        name = self.link.settings.name or f"{socket.gethostname()}:{self.pid}"
        return ["SESSION", "OPEN", "TTL", milliseconds(self.ttl), "NAME", name]

    def use(self, lease: Lease, thread: threading.Thread) -> Lease:
        self.check_open()
        lease.thread = thread
        with self._mutex:
            self._in_use.add(lease)
            self._start_renewing()
        return lease

    def put_back(self, lease: Lease) -> None:
        if lease.in_doubt:  # An interrupt has kept `write` from closing it.
            lease.close()
        elif lease.is_usable():
            with self._mutex:
                self._in_use.discard(lease)
                self._idle.append(lease)

    def forget(self, lease: Lease) -> None:
        with self._mutex:
            self._in_use.discard(lease)
        lease.has_ended = True

    def end(self, lease: Lease, request: Request) -> None:
        """The reply to the request has said that the session has ended."""
        self.forget(lease)
        if request.in_doubt:
            raise Unknown("the session ended before the write's outcome was known")

    def write(self, words: Sequence[Word], wait: float = 0, stop: Stop | None = None, lock: Fence = None) -> Any:
        """Apply a write once, in any session."""
        _scope.check_command(words)
        deadline = now() + self.link.settings.timeout
        while True:
            lease = self.take(stop)
            try:
                return lease.write(words, wait, stop, lock)
            except SessionExpired as error:
                if lease.is_usable():
                    raise
                if now() >= deadline:
                    raise Unavailable(f"the request was not executed: {error}") from None
            finally:
                self.put_back(lease)

    def read(self, words: Sequence[Word], wait: float, is_write: bool = False, is_single: bool = False) -> Any:
        """Send a command without a session. It needs heartbeats while it blocks."""
        _scope.check_command(words)
        reader = object()
        try:
            self.want_heartbeats(reader, wait > 0)
            return self.link.call(*words, wait=wait, is_write=is_write, is_single=is_single)
        finally:
            self._readers.discard(reader)

    def want_heartbeats(self, reader: object, is_wanted: bool) -> None:
        if is_wanted:
            with self._mutex:
                self._readers.add(reader)
                self._start_renewing()
        else:
            self._readers.discard(reader)

    def for_keys(self) -> Lease:
        """Return the session that owns the client's ephemeral keys."""
        with self._for_keys_mutex:
            if self._for_keys is None or self._for_keys.has_ended:
                self._for_keys = self.take()
                self._for_keys.thread = None
            return self._for_keys

    def close(self, leases: Sequence[Lease]) -> None:
        leases = [lease for lease in leases if lease.is_usable()]
        for lease in leases:
            self.forget(lease)
        if leases:
            with contextlib.suppress(Error):
                self.link.send(Request([lease.closing() for lease in leases],
                                       min(self.link.cleanup_timeout(), self.link.settings.timeout)))

    def close_all(self, spare_other_threads: bool) -> None:
        deadline = now() + self.link.cleanup_timeout()
        for claim in list(self.claims):
            if not (spare_other_threads and _is_busy(claim.thread)):
                run_here(self.link, claim.end_with_warning(deadline))
        with self._mutex:
            leases, self._idle = self._idle, []
            needs_reply = self.has_held or self._in_use or len(leases) != 1
            leases += [lease for lease in list(self._in_use) if not (spare_other_threads and _is_busy(lease.thread))]
        if needs_reply or not leases[0].is_usable() or not self.link.send_last(leases[0].closing()):
            self.close(leases)

    def _start_renewing(self) -> None:
        if self._is_renewing:
            return
        try:
            threading.Thread(target=self._renew_while_in_use, name="holdfast-renewal", daemon=True).start()
            self._is_renewing = True
        except RuntimeError as error:  # The interpreter is exiting, or the process has too many threads.
            log.warning("cannot start the thread that renews sessions: %s", error)

    def _renew_while_in_use(self) -> None:
        """Renew a session before a third of its TTL has passed. Sessions that are nearly due join the same request."""
        tick, tick_at = min(_HEARTBEAT_S, self.ttl / 9), now()
        while True:
            time.sleep(max(tick_at + tick - now(), 0))
            tick_at = now()
            with self._mutex:
                leases = list(self._in_use)
                if not (leases or self._readers) or self.is_inherited():  # A greenlet goes on in a forked child.
                    self._is_renewing = False
                    return
            due_before = tick_at + tick - self.ttl / 3
            due = sorted((each for each in leases if each.renewed_at <= due_before), key=lambda each: each.renewed_at)
            for at in range(0, len(due), _RENEWALS_MAX):
                self._renew(due[at:at + _RENEWALS_MAX])
            if not due and tick_at + tick > self.link.heartbeat_at + _HEARTBEAT_S:
                self._renew([])

    def _renew(self, leases: list[Lease]) -> None:
        """Send a heartbeat. A renewal that is confirmed after more than the TTL would be of no use."""
        sent_at = now()
        try:
            replies = self.link.send(Request([encode(("SESSION", "KEEPALIVE", lease.id)) for lease in leases],
                                             self.ttl, is_heartbeat=True))
        except Exception as error:  # This thread must survive any error.
            log.debug("cannot renew sessions: %s", error)
            return
        for lease, reply in zip(leases, replies):
            if isinstance(reply, SessionExpired):
                self.forget(lease)
            elif not isinstance(reply, Error):
                lease.renewed(sent_at)
