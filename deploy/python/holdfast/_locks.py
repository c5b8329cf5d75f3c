"""Locks. Each has a session to itself, so closing that session always frees the lock and its place in the queue.

The server counts a lease from the grant. The client counts from its request, so its deadline is never the later one."""
import contextlib
import math
import os
import threading
from collections.abc import Iterator, Sequence
from typing import Any

from ._backend import Backend
from ._errors import TEMPORARY, Error, Lost, Refused, SessionExpired, Timeout, Unavailable
from ._nodes import now
from ._sessions import CLEANUP_S, Lease
from ._values import Key, Word, as_dict, check_seconds, milliseconds, options

_RENEWALS_MAX = 6  # Of a late grant. Only a lease that is shorter than a few commits needs them all.


class Lock:
    """A lock that the client has acquired. `token` is its fencing token."""

    def __init__(self, backend: Backend, name: Key, lease: Lease, token: int, expires_at: float) -> None:
        self.name, self.token = name, token
        self._full_name, self._lease, self._expires_at = backend.name(name), lease, expires_at
        self._is_lost = False
        self._released = threading.Lock()  # Only the first release acquires it.

    def alive(self) -> bool:
        """Return False if the lock may be lost, and from then on. Sends no request."""
        if self._released.locked():
            return False
        self._is_lost = self._is_lost or self._lease.left() <= 0 or now() >= self._expires_at
        return not self._is_lost

    def check(self) -> None:
        """Ask the cluster, and raise `Lost` unless the lock is still held. This also detects `LOCK BREAK`."""
        self.extend(0.001)

    def extend(self, ttl: float) -> None:
        """Make the lease last at least `ttl` more seconds, or raise `Lost`."""
        check_seconds("ttl", ttl, 0.001)
        if self.alive() and not self._renew(ttl):
            self._is_lost = True
        if not self.alive():
            raise Lost(f"lock {self.name!r} is no longer held")

    def release(self) -> None:
        """Release the lock, and raise `Lost` if it was lost before. A second call does nothing."""
        was_reported_lost, was_alive = self._is_lost, self.alive()
        if not self._released.acquire(blocking=False):
            return
        was_held = False
        try:
            was_held = self._lease.write(("LOCK", "RELEASE", self._full_name, "-", "TOKEN", self.token)) == 1
            self._lease.pool.put_back(self._lease)
        except BaseException as error:
            self._lease.close()
            if not isinstance(error, Error):
                raise
            was_held = was_alive and not isinstance(error, SessionExpired)
        # After alive() has returned False, the caller may have stopped in the middle of its work.
        if was_reported_lost or not was_held:
            is_inherited = self._lease.pool.pid != os.getpid()
            raise Lost(f"lock {self.name!r} " + ("belongs to the parent process" if is_inherited
                                                 else "was lost before it was released"))

    def _renew(self, ttl: float) -> bool:
        sent_at = now()
        try:
            if not self._lease.link.call("LOCK", "EXTEND", self._full_name, self._lease.id, "TOKEN", self.token,
                                         "TTL", milliseconds(ttl)):
                return False
        except SessionExpired:
            return False
        self._lease.renewed(sent_at)
        self._expires_at = max(self._expires_at, sent_at + ttl)
        return True

    def _refresh(self, ttl: float | None) -> bool:
        """After a wait, a failover or a pause, the grant may be about to expire. Return False if it already has."""
        allowed = min((ttl or 0) / 10, 0.05)
        for _ in range(_RENEWALS_MAX):
            if self._lease.left() > self._lease.pool.ttl / 2 and self._expires_at - now() >= (ttl or 0) - allowed:
                break
            if not self._renew(ttl or 0.001):
                return False
            allowed = (ttl or 0) / 4
        return self.alive()

    def _abandon(self) -> None:
        """Release the lock without letting an outage delay the caller."""
        if self._released.acquire(blocking=False):
            self._lease.close()


def write(backend: Backend, lock: Lock | None, words: Sequence[Word], wait: float = 0) -> Any:
    """Apply a write once, and only while `lock` is held if there is one."""
    if lock is None:
        return backend.sessions.write(words, wait)
    if not isinstance(lock, Lock):
        raise TypeError(f"lock: expected a holdfast.Lock, got {type(lock).__name__}")
    if wait:
        raise ValueError("a command that waits cannot be fenced, because the lock could be lost during the wait")
    try:
        return backend.write("GUARD", lock._full_name, lock.token, *words)
    except Lost as error:
        if str(error).rpartition(" ")[0] == "STALETOKEN " + lock._full_name.decode(errors="replace"):
            lock._is_lost = True
            error.args = (f"lock {lock.name!r} is no longer held, so the write was rejected",)
        raise


def _not_granted(backend: Backend, name: Key, wait: float, failure: Error | None) -> Error:
    try:
        holders = as_dict(backend.link.call("LOCK", "INFO", backend.name(name), timeout=CLEANUP_S)).get("holders")
    except Error:
        if failure:
            return Unavailable(f"cannot acquire lock {name!r}: {failure}")
        holders = None
    holder = as_dict(holders[0]) if holders else None
    held_by = f"; it is held by {holder['name'] or 'session %d' % holder['session']}" if holder else ""
    if wait:
        return Timeout(f"timed out after {wait:g} s waiting for lock {name!r}{held_by}")
    return Refused(f"lock {name!r} is not free{held_by}")


def _request(backend: Backend, name: Key, wait: float, ttl: float | None, mode: list[Word]) -> Lock | None:
    lease, sent_at = backend.sessions.take(), now()
    try:
        token = lease.write(("LOCK", "ACQUIRE", backend.name(name), "-", *mode,
                             *options(WAIT=milliseconds(wait), TTL=ttl and milliseconds(ttl))), wait)
        if token is None:
            backend.sessions.put_back(lease)
            return None
        lock = Lock(backend, name, lease, token, sent_at + ttl if ttl else math.inf)
        if not lock._refresh(ttl):
            raise Lost(f"the lease or the session of lock {name!r} expired before the lock could be used")
        return lock
    except BaseException:
        lease.close()
        raise


def acquire(backend: Backend, name: Key, wait: float, ttl: float | None, mode: list[Word]) -> Lock:
    """Neither an outage nor the end of a session ends the wait."""
    deadline = now() + check_seconds("wait", wait)
    backend.name(name)
    if ttl is not None:
        check_seconds("ttl", ttl, 0.001)
    n_expired = 0
    while True:
        try:
            lock = _request(backend, name, max(deadline - now(), 0), ttl, mode)
        except Lost:
            n_expired += 1
            if n_expired == _RENEWALS_MAX or now() >= deadline:
                raise
        except TEMPORARY as error:
            # The cluster may have closed an idle session, which must not fail even a request that does not wait.
            if now() >= deadline + (backend.settings.timeout if isinstance(error, SessionExpired) else 0):
                raise (_not_granted(backend, name, wait, error) if wait
                       else Unavailable(f"cannot acquire lock {name!r}: {error}")) from None
            backend.link.back_off(3)
        else:
            if lock is None:
                raise _not_granted(backend, name, wait, None)
            return lock


def holding(lock: Lock) -> Iterator[Lock]:
    """The body of a context manager. An exception of the `with` block takes precedence over `Lost`."""
    try:
        try:
            yield lock
        except Exception:
            with contextlib.suppress(Lost):
                lock.release()
            raise
        lock.release()
    finally:
        lock._abandon()
