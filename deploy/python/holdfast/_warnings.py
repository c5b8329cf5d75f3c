"""Warnings about calls that keep their result, but would otherwise mislead in silence."""
import functools
import subprocess
import sys
import weakref
from collections.abc import Callable

from ._execute import ExecuteResult
from ._sessions import log


@functools.cache
def _warn_once(place: str, text: str) -> None:
    log.warning("%s: %s", place, text)


def _is_failed_command(result: object) -> bool:
    if isinstance(result, dict):
        return result.get("success") is False or isinstance(result.get("exit_code"), int) and result["exit_code"] != 0
    return (isinstance(result, ExecuteResult) and result.status != 0
            or isinstance(result, subprocess.CompletedProcess) and result.returncode != 0)


def if_failure(kind: str, function: object, result: object) -> None:
    """Warn if the result of a job or a step looks like a failure. A step may answer a question with False."""
    if _is_failed_command(result) or result is False and kind == "job":
        code = getattr(function, "__code__", None)
        _warn_once(f"{code.co_filename}:{code.co_firstlineno}" if code else type(function).__name__,
                   f"the {kind} counts as done, although its function returned "
                   f"{'False' if result is False else 'the record of a failure'}; to fail, raise an exception")


def unless_entered(manager: object, text: str) -> Callable[[], object]:
    """Warn about the caller's caller when the manager is dropped. Return the function that cancels the warning."""
    frame = sys._getframe(2)
    return weakref.finalize(manager, _warn_once, f"{frame.f_code.co_filename}:{frame.f_lineno}", text).detach
