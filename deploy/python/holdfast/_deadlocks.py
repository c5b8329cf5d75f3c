"""Rejects a wait for a lock whose holder cannot run during that wait.

Only blocks count, because any thread may release a lock from `hold`. A block that still waits counts too: it is ahead
in the queue."""
import asyncio
import contextlib
import contextvars
import threading
import weakref
from typing import Any

from . import _scope
from ._claims import Claim, Terms
from ._connection import has_green_sockets
from ._dispatcher import Steps
from ._errors import Error, Timeout

# Each task and greenlet has its own context, and so has each call in the thread pool of an ASGI server.
_in_context: contextvars.ContextVar[tuple[weakref.ref[Claim], ...]] = contextvars.ContextVar("locks", default=())
_thread = threading.local()


def current_task() -> "asyncio.Task[Any] | None":
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


def enter_block(claim: Claim) -> None:
    _scope.note_claim(claim, outlasts_suspension=claim.terms.held)
    _in_context.set(tuple(map(weakref.ref, [*_of_context(), claim])))
    _of_thread()[claim] = id(current_task())


def _of_context() -> list[Claim]:
    return [claim for each in _in_context.get() if (claim := each()) and not claim.ended.locked()]


def _of_thread() -> "weakref.WeakKeyDictionary[Claim, int]":
    """Return the thread's blocks, and the ID of the task that has entered each."""
    if not hasattr(_thread, "blocks"):
        _thread.blocks = weakref.WeakKeyDictionary()
    blocks: weakref.WeakKeyDictionary[Claim, int] = _thread.blocks
    return blocks


def acquire(claim: Claim, blocks: bool, is_async: bool) -> Steps[None]:
    """Return the operation that acquires the lock. Call it in the task or thread that will wait."""
    task, tasks = current_task(), _of_thread()
    own = [other for other in _of_context() if tasks.get(other) in (id(None), id(task))]
    is_main = threading.current_thread() is threading.main_thread()
    stops_thread = not is_async and (task is not None or is_main and not has_green_sockets())
    stopped = [other for other in (list(tasks) if stops_thread else own)
               if other is not claim and (other.pool, other.full_name) == (claim.pool, claim.full_name)
               and not other.ended.locked() and other.expires_at > claim.deadline
               and not (claim.terms.owner and other.terms.owner == claim.terms.owner)]
    return _acquire_unless_stopped(claim, blocks, stopped, own)


def _acquire_unless_stopped(claim: Claim, blocks: bool, stopped: list[Claim], own: list[Claim]) -> Steps[None]:
    if claim.terms.wait and not claim.terms.held and _excludes(stopped, claim.terms):
        for other in stopped:  # The cluster must confirm the locks, because they may have been broken.
            with contextlib.suppress(Error):
                if other.is_granted:
                    yield from other.renew(0.001)
        stopped = [other for other in stopped if not other.is_lost]
        if _excludes([other for other in stopped if other in own], claim.terms):
            raise Timeout(f"this thread or task already holds the lock {claim.name!r}, so waiting for it would "
                          "deadlock; release it first")
        if _excludes(stopped, claim.terms):
            raise Timeout(f"another task of this thread holds or awaits the lock {claim.name!r}, so a blocking wait "
                          "would deadlock; use `async with` in asyncio, or monkey-patch for greenlets")
    yield from claim.acquire(blocks)


def _excludes(claims: list[Claim], terms: Terms) -> bool:
    others = [claim.terms for claim in claims]
    if terms.permits:
        count, total = terms.permits
        taken = sum(other.permits[0] for other in others if other.permits and other.permits[1] == total)
        return taken > 0 and taken + count > total
    return any(not (other.permits or terms.shared and other.shared) for other in others)
