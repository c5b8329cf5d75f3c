"""Tells the client's other calls which function of a workflow or of `once` has made them.

A new thread does not inherit the scope."""
import contextlib
import contextvars
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NoReturn

from ._commands import lasting_write
from ._nodes import now
from ._values import Word, as_bytes, as_text

if TYPE_CHECKING:
    from ._claims import Claim


@dataclass
class Scope:
    backend: object
    run_locks: set[bytes]  # The full names of the locks that the run holds.
    refuse_write: Callable[[str], NoReturn]  # Receives the name of a write between two steps.
    is_between_steps: bool = False
    refuse_session: Callable[[], NoReturn] | None = None  # `Definition.check` must not even open a session.
    claims: "list[Claim]" = field(default_factory=list)  # The locks that would not outlast a suspension.

    def held_claims(self) -> "list[Claim]":
        self.claims = [claim for claim in self.claims if not claim.ended.locked() and claim.expires_at > now()]
        return [claim for claim in self.claims if claim.is_granted]


_current: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("workflow", default=None)
_between: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("between steps", default=None)
_reserved: contextvars.ContextVar[tuple[tuple[object, bytes], ...]] = contextvars.ContextVar("once", default=())


@contextlib.contextmanager
def entered(scope: Scope) -> Iterator[None]:
    token = _current.set(scope)
    try:
        yield
    finally:
        _current.reset(token)


@contextlib.contextmanager
def between_steps(scope: Scope, is_between: bool) -> Iterator[None]:
    """A task that a step has created may always write. One that is created between steps may write during a step."""
    was_between, token = scope.is_between_steps, _between.set(scope if is_between else None)
    try:
        scope.is_between_steps = is_between
        yield
    finally:
        scope.is_between_steps = was_between
        _between.reset(token)


def check_in_step(what: str) -> None:
    """Call it before something that writes, so that a workflow's function cannot repeat it at each replay."""
    if (scope := _between.get()) and scope.is_between_steps:
        scope.refuse_write(what)


def check_command(words: Sequence[Word]) -> None:
    if _between.get() and (name := lasting_write(words)):
        check_in_step(name)


@contextlib.contextmanager
def reserving(backend: object, full_key: bytes) -> Iterator[None]:
    """Any value in the key of `once` marks its step as done, even if the function then fails."""
    token = _reserved.set((*_reserved.get(), (backend, full_key)))
    try:
        yield
    finally:
        _reserved.reset(token)


def check_unreserved(backend: object, words: Sequence[Word]) -> None:
    reserved = _reserved.get()
    if reserved and words[0] in ("VSET", "VINCR", "CAS") and (backend, key := as_bytes(words[1])) in reserved:
        raise ValueError(f"the function of once cannot write its own key {as_text(key)!r}; return the value instead")


def check_writable() -> None:
    if (scope := _current.get()) and scope.refuse_session:
        scope.refuse_session()


def note_claim(claim: "Claim", outlasts_suspension: bool) -> None:
    """Call it before the lock is requested."""
    check_writable()
    if scope := _current.get():
        if claim.backend is scope.backend and claim.full_name in scope.run_locks:
            raise RuntimeError(f"the run already holds the lock {claim.name!r} through w.lock, so waiting for it would "
                               "deadlock; use the result of w.lock")
        if not outlasts_suspension:
            scope.claims.append(claim)
