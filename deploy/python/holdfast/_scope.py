"""Tells the client's other calls which function of a workflow or of `once` has made them.

A new thread does not inherit the scope."""
import contextlib
import contextvars
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ._nodes import now
from ._values import Word, as_bytes, as_text

if TYPE_CHECKING:
    from ._claims import Claim


class WouldWrite(BaseException):
    """Ends a function that `Definition.check` replays."""


@dataclass
class Scope:
    backend: object
    run_locks: set[bytes]  # The full names of the locks that the run holds.
    is_read_only: bool = False
    claims: "list[Claim]" = field(default_factory=list)  # The locks that would not outlast a suspension.

    def held_claims(self) -> "list[Claim]":
        self.claims = [claim for claim in self.claims if not claim.ended.locked() and claim.expires_at > now()]
        return [claim for claim in self.claims if claim.is_granted]


_current: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("workflow", default=None)
_reserved: contextvars.ContextVar[tuple[tuple[object, bytes], ...]] = contextvars.ContextVar("once", default=())


@contextlib.contextmanager
def entered(scope: Scope) -> Iterator[None]:
    token = _current.set(scope)
    try:
        yield
    finally:
        _current.reset(token)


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
    if (scope := _current.get()) and scope.is_read_only:
        raise WouldWrite


def note_claim(claim: "Claim", outlasts_suspension: bool) -> None:
    """Call it before the lock is requested."""
    check_writable()
    if scope := _current.get():
        if claim.backend is scope.backend and claim.full_name in scope.run_locks:
            raise RuntimeError(f"the run already holds the lock {claim.name!r} through w.lock, so waiting for it would "
                               "deadlock; use the result of w.lock")
        if not outlasts_suspension:
            scope.claims.append(claim)
