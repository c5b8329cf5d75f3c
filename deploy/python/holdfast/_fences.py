"""Fences each write with the locks of the blocks that the running task is in.

A context variable has those locks, so a task that a block creates, or a call of `asyncio.to_thread`, shares them. Such
a task can outlive the block. Its writes are then rejected, unless the block has ended with a normal release."""
import contextlib
import contextvars
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Literal

from ._commands import is_fenced
from ._errors import CommandError, Lost
from ._nodes import now
from ._values import Key, Word, as_bytes, as_dict

if TYPE_CHECKING:
    from ._sessions import Sessions

_ONLY_ONE_GUARD = "ERR 'guard' cannot be used inside 'guard'"  # Below feature level 7. The text never changes.
_THREADS_INHERIT = getattr(sys.flags, "thread_inherit_context", False)


class Guard:
    """One grant of a lock, as GUARD names it."""

    def __init__(self, pool: "Sessions", name: Key, full_name: bytes, token: int) -> None:
        self.pool, self.name, self.full_name, self.token = pool, name, full_name, token
        self.is_lost = False
        self.fence: Literal["up", "lifting", "lifted"] = "up"
        self.is_stray = False  # The block has ended in another task, which cannot remove the fence from the first.

    def has_ended(self, timeout: float | None) -> bool:
        """Is the grant known to be over? A run's lock has no watch, so with a timeout the cluster is asked."""
        if timeout and not self.is_lost:
            holders = as_dict(self.pool.link.call("LOCK", "INFO", self.full_name, timeout=timeout)).get("holders", ())
            self.is_lost = all(as_dict(holder)["token"] != self.token for holder in holders)
        return self.is_lost

    def lease(self) -> tuple[float, float]:
        """Return the end of the lease according to `now`, and its length."""
        return math.inf, 0

    @contextlib.contextmanager
    def lifting(self) -> Iterator[None]:
        """Surround a release, which lifts the fence unless it raises an exception."""
        try:
            self.fence = "lifting"
            yield
        except BaseException:
            self.fence = "up"
            raise
        self.fence = "lifted"

    def is_lifted(self) -> bool:
        """Wait for a release that is under way, because its effect can be seen before its reply has arrived."""
        deadline = now() + self.pool.link.settings.timeout
        while self.fence == "lifting" and now() < deadline:
            time.sleep(0.002)
        return self.fence == "lifted"


class Holder:
    """A lock that a write accepts as its option `lock`."""

    _guard: Guard


Fence = Holder | Literal[False] | None

_guards: contextvars.ContextVar[tuple[Guard, ...]] = contextvars.ContextVar("fences", default=())
_probe: contextvars.ContextVar[object] = contextvars.ContextVar("probe")
_thread = threading.local()


def _drop_inherited() -> None:
    """From Python 3.14, a thread may begin with a copy of its creator's context. A pool's thread would then fence all
    its later tasks with the block that happened to start it. No public attribute names a thread's first context."""
    if not hasattr(_thread, "is_clean"):
        first = getattr(threading.current_thread(), "_context", None)
        _probe.set(marker := object())
        if first is not None and first.get(_probe) is marker:
            _thread.is_clean = True
            _guards.set(())


def current() -> tuple[Guard, ...]:
    """Return the running task's fences, outermost first. A forked child does not hold the locks of its parent."""
    if _THREADS_INHERIT:
        _drop_inherited()
    return tuple(guard for guard in _guards.get()
                 if not (guard.fence == "lifted" or guard.is_stray or guard.pool.is_inherited()))


class Entry:
    """The place of one block among the fences of its task. Blocks can end in any order."""

    def __init__(self, guard: Guard) -> None:
        self._guard = guard
        self._token: contextvars.Token[tuple[Guard, ...]] | None = None

    def enter(self) -> None:
        self._token = _guards.set((*current(), self._guard))

    def leave(self) -> None:
        """Repeating the call is harmless, so the caller can clean up after an interrupt."""
        token, self._token = self._token, None
        others = tuple(guard for guard in _guards.get() if guard is not self._guard)
        try:
            if token:
                _guards.reset(token)
        except ValueError:  # Another task is finishing a generator.
            self._guard.is_stray = True
        _guards.set(others)


@contextlib.contextmanager
def scope(guards: Iterable[Guard] = ()) -> Iterator[None]:
    """Surround a job or a step. Its fences end with it, including those of a block that it leaves open."""
    outer = current()
    try:
        _guards.set((*outer, *guards))
        yield
    finally:
        _guards.set(tuple(guard for guard in _guards.get() if guard in outer))


def variable(*own: Guard) -> bytes | None:
    """Return HOLDFAST_FENCES for a command of the running task."""
    entries = [f"{guard.pool.link.nodes.cluster}:{guard.token}:{guard.full_name.hex()}".encode()
               for guard in (*current(), *own)]
    return b" ".join(dict.fromkeys([*os.environb.get(b"HOLDFAST_FENCES", b"").split(), *entries])) or None


def send(pool: "Sessions", lock: Fence, commands: Sequence[Sequence[Word]],
         send_all: Callable[[Sequence[Sequence[Word]]], Any]) -> Any:
    """Pass the commands to `send_all`, each with its GUARD prefix. `send_all` must apply all of them or none."""
    if not (lock is None or lock is False or isinstance(lock, Holder)):
        raise TypeError(f"lock: expected a holdfast.Lock or False, got {type(lock).__name__}")
    if lock is None and not _guards.get():
        return send_all(commands)
    explicit = [lock._guard] if lock else []
    automatic = [] if lock is False else [guard for guard in current() if guard.pool is pool]
    while True:
        try:
            return send_all([[*_prefix(automatic + explicit if automatic and is_fenced(words) else explicit), *words]
                             for words in commands])
        except CommandError as error:
            if not (automatic and str(error).startswith(_ONLY_ONE_GUARD)):
                raise
            del automatic[0]
        except Lost as error:
            suspects = _suspects(automatic + explicit, error)
            if lifted := [guard for guard in automatic if guard in suspects and guard.is_lifted()]:
                automatic.remove(lifted[0])  # The release has overtaken a write of another task.
                continue
            if not any(as_bytes(words[0]).upper() == b"GUARD" for words in commands):  # Its token may be the stale one.
                _blame(suspects, error)
            raise


def _prefix(guards: list[Guard]) -> list[Word]:
    prefixes: list[tuple[Word, ...]] = [("GUARD", guard.full_name, guard.token) for guard in guards]
    return [word for prefix in dict.fromkeys(prefixes) for word in prefix]


def _suspects(guards: list[Guard], error: Lost) -> list[Guard]:
    """The reply names the stale lock, and the token of its newest holder."""
    start, _, newest = str(error).rpartition(" ")
    return [guard for guard in guards
            if start == "STALETOKEN " + guard.full_name.decode(errors="replace") and newest != str(guard.token)]


def _blame(suspects: list[Guard], error: Lost) -> None:
    """If the task has two grants of one semaphore, only the watches can show which of them has ended."""
    if len({guard.token for guard in suspects}) == 1:
        for guard in suspects:
            guard.is_lost = True
    if suspects:
        error.args = (f"lock {suspects[0].name!r} is no longer held, so the write was rejected",)
