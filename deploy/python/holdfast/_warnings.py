"""Warnings about calls that keep their result, but would otherwise mislead in silence."""
import functools
import sys
import weakref
from collections.abc import Callable

from ._sessions import log


@functools.cache
def _warn_once(place: str, text: str) -> None:
    log.warning("%s: %s", place, text)


def about_function(function: object, text: str) -> None:
    code = getattr(function, "__code__", None)
    _warn_once(f"{code.co_filename}:{code.co_firstlineno}" if code else type(function).__name__, text)


def unless_entered(manager: object, text: str) -> Callable[[], object]:
    """Warn about the caller's caller when the manager is dropped. Return the function that cancels the warning."""
    frame = sys._getframe(2)
    return weakref.finalize(manager, _warn_once, f"{frame.f_code.co_filename}:{frame.f_lineno}", text).detach
