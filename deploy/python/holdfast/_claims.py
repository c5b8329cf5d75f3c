"""The protocol of one lock, from its request to its release, as operations for _dispatcher.py.

Each claim has a session to itself, so closing that session always frees the lock and its place in the queue. A lock
with an owner needs its session only while it waits. The client never counts a lease from later than the server does."""
import contextlib
import math
import secrets
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from ._backend import Backend
from ._dispatcher import Pause, Steps
from ._errors import TEMPORARY, Denied, Error, Lost, Refused, SessionExpired, Timeout, Unavailable
from ._execute import Supervisor
from ._fences import Guard
from ._link import Request, encode, unwrap
from ._nodes import now
from ._sessions import Lease, log
from ._values import Key, Word, as_bytes, as_dict, check_flags, check_wait, duration, flags, milliseconds, options
from ._watches import Watch

_RENEWALS_MAX = 6  # Of a late grant. Only a lease that is shorter than a few commits needs them all.
_OWNER_BYTES_MAX = 255
_FIRST_LEASE_MAX_S = 10  # Of an owner's request that has waited.
_CROWD = 100  # LOCK INFO lists every waiter, so a crowd of waiters that time out must not send it.


@dataclass(frozen=True)
class Terms:
    """The options of `Client.lock`."""

    wait: float
    ttl: float | None
    shared: bool
    permits: tuple[int, int] | None
    owner: Key | None
    held: bool

    def words(self) -> list[Word]:
        """Check the options, and return those that every request repeats."""
        check_flags(shared=self.shared, held=self.held)
        words = options(TTL=duration("ttl", self.ttl, 0.001)) + flags(SHARED=self.shared)
        if self.permits is not None:
            if not isinstance(self.permits, tuple) or len(self.permits) != 2 or None in self.permits:
                raise TypeError(f"permits: expected (count, total), such as (1, 3), got {self.permits!r:.40}")
            if self.shared:
                raise ValueError("shared and permits exclude each other: a lock is either shared or a semaphore")
            words += options(PERMITS=self.permits[0], OF=self.permits[1])
        if self.owner is not None:
            words += ["OWNER", check_owner(self.owner), *flags(HELD=self.held)]
            if self.ttl is None:
                raise ValueError("owner needs a ttl, because the lock outlives this process")
        elif self.held:
            raise ValueError("held needs an owner")
        return words


def check_owner(owner: Key) -> bytes:
    if not isinstance(owner, (str, bytes)):
        raise TypeError(f"owner: expected str or bytes, got {type(owner).__name__}")
    if not 1 <= len(data := as_bytes(owner)) <= _OWNER_BYTES_MAX:
        raise ValueError(f"owner: expected 1 to {_OWNER_BYTES_MAX} bytes, got {len(data)}")
    return data


class Claim(Guard):
    """It exists before its request, so that `abandon` can clean up after an interrupt at any point."""

    def __init__(self, backend: Backend, name: Key, terms: Terms) -> None:
        super().__init__(backend.sessions, name, backend.name(name), 0)
        self.backend, self.terms, self._words = backend, terms, terms.words()
        self.dispatcher = self.pool.dispatcher
        self.deadline = now() + check_wait(terms.wait)
        self.expires_at = math.inf
        self.is_granted = False
        self.outage: Unavailable | None = None  # The cause of a loss for which a job or step loses no attempt.
        self.follows_loss = False  # The owner's earlier grant has ended without a release by this client.
        self.ended = threading.Lock()  # Only the first release acquires it.
        self.supervisors: set[Supervisor] = set()
        self.listeners: list[Callable[[], None]] = []  # Any thread may call them, so they must not block.
        self.thread = threading.current_thread()
        self._timeout = backend.settings.timeout
        self._lease: Lease | None = None
        self._closing: Lease | None = None  # An operation can be stopped before it has sent SESSION CLOSE.
        self._entry = 0  # The ID of an entry that the owner has or may get, and that this claim must leave.
        self._n_expired = 0
        self._sends_first_lease = bool(terms.owner and terms.wait)  # Until the user is denied LOCK EXTEND.

    def alive(self) -> bool:
        if self.ended.locked() or not self.is_granted:
            return False
        if not self.is_lost and self._lease and self._lease.is_usable() and self._session_left() <= 0:
            self.outage = Unavailable("the session was not renewed in time")
        if self._session_left() <= 0 or now() >= self.expires_at:
            self.is_lost = True
        return not self.is_lost

    def has_ended(self, timeout: float | None) -> bool:
        return not self.alive()

    def lease(self) -> tuple[float, float]:
        return self.expires_at, self.terms.ttl or 0

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` once if the lock is lost, or has been."""
        self.listeners.append(listener)
        if not self.alive() and self.is_lost:
            self.report_loss()

    def unlisten(self, listener: Callable[[], None]) -> None:
        with contextlib.suppress(ValueError):  # It has been called.
            self.listeners.remove(listener)

    def report_loss(self) -> None:
        with contextlib.suppress(IndexError):  # Two threads can notice the loss at once.
            while self.fence == "up":
                self.listeners.pop(0)()

    def needs_cleanup(self) -> bool:
        return not self.pool.is_inherited() and (self._lease is not None or self._entry != 0)

    def acquire(self, blocks: bool) -> Steps[None]:
        """Neither an outage nor the end of a session ends the wait. After an exception, run `abandon`."""
        while not self.alive() and not self.ended.locked():
            try:
                if self.is_granted:
                    self._n_expired += 1
                    if self._n_expired == _RENEWALS_MAX or now() >= self.deadline:
                        raise Lost(f"the lease or the session of lock {self.name!r} expired before the lock could be "
                                   "used")
                    yield from self.abandon()
                state = yield from self._request(blocks)
                if state == "timeout":
                    self._put_back()
                    raise (yield from self._not_granted(None))
                if state == "held":
                    yield from self._refresh()
            except Denied:
                if not (self.is_granted and self._sends_first_lease):
                    raise
                self.is_granted = self._sends_first_lease = False  # Entering again extends without LOCK EXTEND.
            except TEMPORARY as error:
                yield from self.abandon()
                # The cluster may have closed an idle session, which must not fail even a request that does not wait.
                if now() >= self.deadline + (self._timeout if isinstance(error, SessionExpired) else 0):
                    raise (yield from self._not_granted(error)) from None
                self.pool.check_open()
                yield Pause()
        if self.terms.owner:
            self._put_back()
        else:
            self.pool.claims.add(self)
        self.pool.losses.add(self)

    def renew(self, ttl: float) -> Steps[None]:
        """Extend the lease and the session, or set `is_lost`."""
        lease, sent_at = self._lease, now()
        holder = ("OWNER", self.terms.owner) if self.terms.owner else (lease.id,) if lease else None
        reply = holder and (yield from self._call("LOCK", "EXTEND", self.full_name, *holder, "TOKEN", self.token,
                                                  "TTL", milliseconds(ttl)))
        if isinstance(reply, SessionExpired) or not unwrap(reply):
            self.is_lost = True
            return
        self.expires_at = max(self.expires_at, sent_at + ttl)
        if self.terms.owner:
            if self.is_lost:  # Another process has kept the lease going.
                self.is_lost = False
                self.pool.losses.add(self)
        elif lease:
            lease.renewed(sent_at)

    def verify(self, timeout: float) -> Steps[None]:
        """Set `is_lost` unless the cluster lists this holder."""
        [info] = yield Request([encode(("LOCK", "INFO", self.full_name))], timeout)
        if all(as_dict(holder)["token"] != self.token for holder in as_dict(unwrap(info)).get("holders", ())):
            self.is_lost = True

    def release(self, was_reported_lost: bool, was_alive: bool, only_entry: bool, lifts: bool) -> Steps[None]:
        """Raise `Lost` unless the lock was still held. With `lifts`, a success also lifts the fence."""
        try:
            with self.lifting() if lifts else contextlib.nullcontext():
                yield from self._release(was_reported_lost, was_alive, only_entry)
        except Lost:
            self.is_lost = True
            self.report_loss()
            raise

    def _release(self, was_reported_lost: bool, was_alive: bool, only_entry: bool) -> Steps[None]:
        yield from self._end()
        if self.terms.owner:
            try:
                was_held = yield from self._release_owner(only_entry)
            except Error:
                if not was_reported_lost:
                    raise
        elif was_reported_lost:  # The cause may be an outage, which must not delay the report.
            yield from self.abandon()
        else:
            try:
                words: list[Word] = ["LOCK", "RELEASE", self.full_name, "-", "TOKEN", self.token]
                was_held = bool(self._lease and unwrap((yield from self._write(self._lease, words, self._timeout))))
                self._put_back()
            except Error as error:
                was_held = was_alive and not isinstance(error, SessionExpired)
                yield from self.abandon()
        # After alive() has returned False, the caller may have stopped in the middle of its work.
        if was_reported_lost or not was_held:
            raise Lost(f"lock {self.name!r} was lost before it was released") from self.outage

    def end_with_warning(self, deadline: float) -> Steps[None]:
        """For the ways to end a hold that cannot raise `Lost`. The caller frees the lock."""
        yield from self._end()
        try:
            if not self.is_lost:
                yield from self.verify(max(deadline - now(), 0.001))
        except Error:
            self.is_lost = self._session_left() <= 0 or now() >= self.expires_at
        if self.is_lost:
            log.warning("lock %r was lost before it was released", self.name)
            self.report_loss()

    def abandon(self) -> Steps[None]:
        """Free the lock or the place in its queue: now if possible, and otherwise by expiry."""
        if self.is_granted and self.ended.locked():  # `release` has not run, and no new request follows.
            yield from self.end_with_warning(now() + self.pool.link.cleanup_timeout())
        yield from self._end()
        lease = self._lease
        with contextlib.suppress(Error):
            if lease and (lease.is_usable() or lease is self._closing):
                self._closing = lease
                self.pool.forget(lease)
                yield Request([encode(("SESSION", "CLOSE", lease.id))],
                              min(self.pool.link.cleanup_timeout(), self._timeout))
        self._lease = None
        with contextlib.suppress(Error):
            if self._entry:
                yield from self._release_owner(only_entry=True)

    def _end(self) -> Steps[None]:
        """Every hold ends here, before its lock is freed. The caller reports a loss."""
        while any([supervisor.stop() for supervisor in list(self.supervisors)]):
            yield Pause()
        self.is_granted = False
        self.pool.claims.discard(self)

    def _request(self, blocks: bool) -> Steps[str]:
        """Return "held", "timeout", or "canceled" if the request must be repeated."""
        lease = self._lease = self._lease or (yield from self._take_session())
        wait, sent_at, self.token = max(self.deadline - now(), 0), now(), 0
        words: list[Word] = [self.full_name, "-", *self._words, "WAIT", milliseconds(wait)]
        if self.terms.owner:
            self._entry = self._entry or 1 + secrets.randbits(62)
            words += ["ENTRY", self._entry]
        first_lease = min(self.pool.ttl, _FIRST_LEASE_MAX_S)  # A frozen owner costs no more than a frozen session.
        if self._sends_first_lease:
            words += ["FIRSTLEASE", milliseconds(first_lease)]
        blocked = wait if blocks else 0
        reply = yield from self._write(lease, ("LOCK", "REQUEST", *words, *flags(BLOCK=blocked > 0)),
                                       self._timeout + wait - blocked, blocked)
        if isinstance(reply, Error) and not isinstance(reply, TEMPORARY):
            self._entry = 0
        if isinstance(reply, Timeout):
            return "timeout"
        if getattr(reply, "reply_code", "") in ("LOCKCANCELED", "NOAUTH"):  # The waiter's old password was removed.
            return "canceled"
        state: str
        state, self.token, requested, granted = unwrap(reply)
        ttl = self.terms.ttl or math.inf
        if self.terms.owner and (state == "queued" or granted != requested):
            ttl = min(ttl, first_lease)
        if state == "queued":
            state, granted = yield Watch(self.full_name, self.token), self.deadline + self._timeout
        self.expires_at = sent_at + max(granted - requested, 0) / 1000 + ttl
        self._entry = self._entry if state == "held" else 0
        self.is_granted, self.is_lost, self.outage = state == "held", False, None
        return state

    def _refresh(self) -> Steps[None]:
        """After a failover or a pause, the grant may be about to expire."""
        ttl = self.terms.ttl or 0
        allowed = min(ttl / 10, 1)
        for _ in range(_RENEWALS_MAX):
            if self.is_lost or self._session_left() > self.pool.ttl / 2 and self.expires_at - now() >= ttl - allowed:
                break
            yield from self.renew(ttl or 0.001)
            allowed = ttl / 4

    def _release_owner(self, only_entry: bool) -> Steps[bool]:
        """Leaving an entry is idempotent, so `abandon` repeats it after a failure."""
        words: list[Word] = ["LOCK", "RELEASE", self.full_name, "OWNER", self.terms.owner or "",
                             *options(TOKEN=self.token or None, ENTRY=self._entry if only_entry else None)]
        deadline = now() + self._timeout
        while True:
            lease = yield from self._take_session()
            try:
                was_held = bool(unwrap((yield from self._write(lease, words, self._timeout))))
                self._entry = 0
                return was_held
            except SessionExpired:
                if now() >= deadline:
                    raise
            finally:
                if lease.in_doubt:
                    self.pool.forget(lease)
                else:
                    self.pool.put_back(lease)

    def _not_granted(self, failure: Error | None) -> Steps[Error]:
        holders = None
        with contextlib.suppress(Error):
            if len(self.dispatcher.watching) < _CROWD:
                [info] = yield Request([encode(("LOCK", "INFO", self.full_name))], self.pool.link.cleanup_timeout())
                holders = as_dict(unwrap(info)).get("holders")
        if failure and not holders:
            return Unavailable(f"cannot acquire lock {self.name!r}: {failure}")
        holder = as_dict(holders[0]) if holders else None
        held_by = f"; it is held by {holder['name'] or 'session %d' % holder['session']}" if holder else ""
        if self.terms.wait:
            return Timeout(f"timed out after {self.terms.wait:g} s waiting for lock {self.name!r}{held_by}")
        return Refused(f"lock {self.name!r} is not free{held_by}")

    def _session_left(self) -> float:
        if self.terms.owner:
            return 0 if self.pool.is_inherited() else math.inf
        lease = self._lease
        return lease.left() if lease else 0

    def _take_session(self) -> Steps[Lease]:
        """An idle session takes a turn as well, so that its claim does not overtake one that must open a session."""
        lease, sent_at = self.pool.take_idle(), now()
        if lease:
            yield Request([], self._timeout)
        else:
            lease = Lease(self.pool, unwrap((yield from self._call(*self.pool.opening()))), sent_at)
        return self.pool.use(lease, self.thread)

    def _put_back(self) -> None:
        lease, self._lease = self._lease, None
        if lease:
            self.pool.put_back(lease)

    def _call(self, *words: Word) -> Steps[Any]:
        [reply] = yield Request([encode(words)], self._timeout)
        return reply

    def _write(self, lease: Lease, words: Sequence[Word], timeout: float, wait: float = 0) -> Steps[Any]:
        sent_at, request = now(), lease.begin_write(words, timeout, wait)
        [reply] = yield request
        lease.in_doubt = False
        if isinstance(reply, SessionExpired):
            self.pool.end(lease, request)
        elif not isinstance(reply, Error):
            lease.renewed(sent_at)
        return reply
