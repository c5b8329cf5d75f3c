"""Locks. Each has a session to itself, so closing that session always frees the lock and its place in the queue.

The server counts a lease from the grant. The client counts from its request, so its deadline is never the later one."""
import contextlib
import functools
import math
import os
import threading
from collections.abc import Callable, Sequence
from typing import Any, ParamSpec, TypeVar

from ._backend import Backend
from ._errors import TEMPORARY, Error, Lost, Refused, SessionExpired, Timeout, Unavailable
from ._nodes import now
from ._sessions import CLEANUP_S, Lease
from ._values import Key, Word, as_dict, check_seconds, duration, flags, milliseconds, options

_RENEWALS_MAX = 6  # Of a late grant. Only a lease that is shorter than a few commits needs them all.

P = ParamSpec("P")
T = TypeVar("T")

# `locks` lists the locks of the thread's `with` blocks. Any thread may release a lock from `hold`, so those are absent.
_in_blocks = threading.local()


class Lock:
    """A lock that the client has acquired. `token` is its fencing token."""

    _lease: Lease

    def __init__(self, backend: Backend, name: Key) -> None:
        """The object exists before its request, so that `_abandon` can clean up after an interrupt at any point."""
        self.name, self.token = name, 0
        self._backend, self._full_name = backend, backend.name(name)
        self._expires_at = math.inf
        self._shared = False
        self._permits: tuple[int, int] | None = None
        self._has_lease = False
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
            self._put_back()
        except BaseException as error:
            self._abandon()
            if not isinstance(error, Error):
                raise
            was_held = was_alive and not isinstance(error, SessionExpired)
        # After alive() has returned False, the caller may have stopped in the middle of its work.
        if was_reported_lost or not was_held:
            is_inherited = self._lease.pool.pid != os.getpid()
            raise Lost(f"lock {self.name!r} " + ("belongs to the parent process" if is_inherited
                                                 else "was lost before it was released"))

    def _acquire(self, wait: float, ttl: float | None, shared: bool, permits: tuple[int, int] | None) -> None:
        """Neither an outage nor the end of a session ends the wait. After an exception, call `_abandon`."""
        deadline = now() + check_seconds("wait", wait)
        mode = options(TTL=duration("ttl", ttl, 0.001)) + flags(SHARED=shared)
        if permits is not None:
            if not isinstance(permits, tuple) or len(permits) != 2:
                raise TypeError(f"permits: expected (count, total), such as (1, 3), got {permits!r:.40}")
            if shared:
                raise ValueError("shared and permits exclude each other: a lock is either shared or a semaphore")
            mode += options(PERMITS=permits[0], OF=permits[1])
        self._shared, self._permits = shared, permits
        if wait and self._waits_for_own_thread(deadline):
            raise Timeout(f"this thread already holds the lock {self.name!r}, so waiting for it would deadlock; "
                          "release it first")
        n_expired = 0
        while True:
            try:
                if not self._request(max(deadline - now(), 0), ttl, mode):
                    raise _not_granted(self._backend, self.name, wait, None)
                if self._refresh(ttl):
                    return
                n_expired += 1
                if n_expired == _RENEWALS_MAX or now() >= deadline:
                    raise Lost(f"the lease or the session of lock {self.name!r} expired before the lock could be used")
                self._abandon()
            except TEMPORARY as error:
                self._abandon()
                # The cluster may have closed an idle session, which must not fail even a request that does not wait.
                if now() >= deadline + (self._backend.settings.timeout if isinstance(error, SessionExpired) else 0):
                    raise _not_granted(self._backend, self.name, wait, error) from None
                self._backend.link.back_off(3)

    def _enter_block(self) -> None:
        _in_blocks.locks = [lock for lock in getattr(_in_blocks, "locks", ()) if lock._has_lease] + [self]

    def _waits_for_own_thread(self, deadline: float) -> bool:
        own = [lock for lock in getattr(_in_blocks, "locks", ())
               if (lock._backend, lock._full_name) == (self._backend, self._full_name) and lock._has_lease
               and lock._lease.is_usable() and lock._expires_at > deadline]
        with contextlib.suppress(Error):  # The cluster must confirm the locks, because they may have been broken.
            return self._is_excluded_by(own) and self._is_excluded_by([lock for lock in own if lock._renew(0.001)])
        return False

    def _is_excluded_by(self, locks: list["Lock"]) -> bool:
        if self._permits:
            count, total = self._permits
            taken = sum(lock._permits[0] for lock in locks if lock._permits and lock._permits[1] == total)
            return taken > 0 and taken + count > total
        return any(not (lock._permits or self._shared and lock._shared) for lock in locks)

    def _request(self, wait: float, ttl: float | None, mode: list[Word]) -> bool:
        self._lease = self._backend.sessions.take()
        self._has_lease, self._is_lost, self._expires_at = True, False, now() + ttl if ttl else math.inf
        token = self._lease.write(("LOCK", "ACQUIRE", self._full_name, "-", *mode, "WAIT", milliseconds(wait)), wait)
        if token is None:
            self._put_back()
            return False
        self.token = token
        return True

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

    def _put_back(self) -> None:
        self._has_lease = False
        self._lease.pool.put_back(self._lease)

    def _abandon(self) -> None:
        """Free the lock without letting an outage delay the caller."""
        if self._has_lease:
            self._lease.close()
            self._has_lease = False


class Block:
    """The result of `Client.lock`: a context manager for one use, or a decorator."""

    def __init__(self, create: Callable[[], contextlib.AbstractContextManager[Lock]]) -> None:
        self._create, self._manager = create, create()
        self._entered = threading.Lock()

    def __enter__(self) -> Lock:
        if not self._entered.acquire(blocking=False):
            raise RuntimeError("the result of client.lock() can be entered only once; call client.lock() in each "
                               "with statement")
        return self._manager.__enter__()

    def __exit__(self, *exception: Any) -> None:
        self._manager.__exit__(*exception)

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        @functools.wraps(function)
        def locked(*arguments: P.args, **keywords: P.kwargs) -> T:
            with self._create():
                return function(*arguments, **keywords)

        return locked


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
    holders = None
    with contextlib.suppress(Error):
        holders = as_dict(backend.link.call("LOCK", "INFO", backend.name(name), timeout=CLEANUP_S)).get("holders")
    if failure and not holders:
        return Unavailable(f"cannot acquire lock {name!r}: {failure}")
    holder = as_dict(holders[0]) if holders else None
    held_by = f"; it is held by {holder['name'] or 'session %d' % holder['session']}" if holder else ""
    if wait:
        return Timeout(f"timed out after {wait:g} s waiting for lock {name!r}{held_by}")
    return Refused(f"lock {name!r} is not free{held_by}")
