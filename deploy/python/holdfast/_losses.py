"""Notices that a lock is lost while its holder sends nothing.

One thread watches the holds that last, on a connection of its own. It never waits for a reply, so it also notices a
deadline that passes during an outage. The thread ends when idle."""
import contextlib
import threading
import time
import weakref
from collections import deque
from collections.abc import Iterable
from typing import TYPE_CHECKING

from ._connection import wait
from ._nodes import now
from ._watches import Watch, Watches

if TYPE_CHECKING:
    from ._claims import Claim
    from ._sessions import Sessions

_SHORT_HOLD_S = 0.25  # A shorter hold is not watched.
_TICK_S = 0.1
_LINGER_S = 1


class Losses:
    """It refers to claims weakly, because a program may leave any number of locks to other processes."""

    def __init__(self, pool: "Sessions") -> None:
        self._pool, self._watches = pool, Watches(pool.link, of_ends=True)
        self._new: deque[tuple[float, weakref.ref[Claim]]] = deque()  # With the time at which to watch each.
        self._watched: dict[Watch, set[weakref.ref[Claim]]] = {}  # The entries of an owner share their token.
        self._running = threading.Lock()

    def add(self, claim: "Claim") -> None:
        self._new.append((now() + _SHORT_HOLD_S, weakref.ref(claim)))
        if not self._running.locked():
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, or the process has too many threads.
                threading.Thread(target=self._serve, name="holdfast-losses", daemon=True).start()

    def _serve(self) -> None:
        while self._new and self._running.acquire(blocking=False):
            try:
                self._loop()
            finally:
                self._watches.close()
                self._pool.want_heartbeats(self, False)
                self._running.release()

    def _loop(self) -> None:
        tick_at = busy_at = now()
        while now() < busy_at + _LINGER_S or self._new or self._watched:
            if now() >= tick_at:
                self._tick()
                tick_at = now() + _TICK_S
            if self._new or self._watched:
                busy_at = now()
            self._receive()
            if connection := self._watches.connection:
                wait({connection.fileno(): connection.event}, tick_at - now())
            else:
                time.sleep(max(tick_at - now(), 0))

    def _receive(self) -> None:
        """A node of 0.6 rejects the watch. It is then sent again only on another connection."""
        for watch, outcome in self._watches.poll():
            for claim in self._held(self._watched.get(watch, ())):
                # A claim whose grant has expired before its first use has requested another token.
                if claim.token == watch.token and not isinstance(outcome, Exception):
                    claim.alive()  # It records an outage as the cause.
                    claim.is_lost = True
                    claim.report_loss()

    def _tick(self) -> None:
        while self._new and self._new[0][0] <= now():
            for claim in self._held([self._new.popleft()[1]]):
                if (watch := Watch(claim.full_name, claim.token)) not in self._watched:
                    self._watches.add(watch)
                self._watched.setdefault(watch, set()).add(weakref.ref(claim))
        has_listeners = False
        for watch, references in list(self._watched.items()):
            for claim in self._held(references):
                # Without a listener, the release may still learn that the cluster has kept the lock beyond a deadline.
                if claim.listeners and claim.alive():
                    has_listeners = True
                elif claim.is_lost:
                    references.discard(weakref.ref(claim))
                    claim.report_loss()
            if not self._held(references):
                del self._watched[watch]
                self._watches.discard(watch)
        self._pool.want_heartbeats(self, has_listeners)  # An owner has no session whose renewals detect a frozen node.

    def _held(self, references: "Iterable[weakref.ref[Claim]]") -> "list[Claim]":
        """Return the claims that the program has not begun to release."""
        if self._pool.is_closed or self._pool.is_inherited():  # A greenlet goes on in a forked child.
            return []
        return [claim for each in references if (claim := each()) and claim.is_granted and not claim.ended.locked()]
