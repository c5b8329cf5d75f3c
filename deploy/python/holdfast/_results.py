"""What a user's function has returned: whether it has failed, and how its result is stored.

Jobs, steps, undo steps, a workflow's function and `once` share these rules."""
import contextlib
import inspect
from subprocess import CompletedProcess
from typing import Any

from ._errors import Canceled, Failed, Refused, Stopped, TooLarge, from_reply
from ._execute import ExecuteResult
from ._limits import RateLimit
from ._values import Word, as_text, decode, encode, is_none

UNSTORABLE = (TypeError, ValueError, TooLarge)  # The errors of a value that cannot be stored.

_RESULT_BYTES_MAX = 256 * 1024
_STDERR_SHOWN_MAX = 1000


def check_finished(returned: object) -> None:
    """Raise `TypeError` for an object that would do the function's work only later."""
    if inspect.isawaitable(returned) or inspect.isasyncgen(returned):
        advice = "call asyncio.run in the function"
    elif inspect.isgenerator(returned) or isinstance(returned, (map, filter)):
        advice = "use a loop or a list"
    else:
        return
    if inspect.iscoroutine(returned):
        returned.close()
    raise TypeError(f"the function returned an object of type {type(returned).__name__}, so its work is not done; "
                    + advice)


def check_succeeded(returned: object, may_answer_false: bool = False) -> None:
    """Raise an exception for the results that are failures: False, and a command whose status is not 0."""
    if returned is False and not may_answer_false:
        raise Refused("the function returned False, which is a failure; to succeed, return None or another value")
    if isinstance(returned, ExecuteResult) and returned.status != 0:
        raise Failed(f"the function returned a command that exited with status {returned.status}")
    if isinstance(returned, CompletedProcess) and returned.returncode != 0:
        stderr = (returned.stderr or "")[-_STDERR_SHOWN_MAX:]
        text = (stderr.decode(errors="replace") if isinstance(stderr, bytes) else stderr).strip()
        raise Failed(f"the function returned a command that exited with status {returned.returncode}"
                     + (text and ": " + text))


def check_done(what: str, state: str, error: str | None) -> None:
    """A job or run that has not succeeded has no result, which None would hide."""
    if state == "dead":
        raise Failed(f"{what} is dead: {error}")
    if state in ("failed", "stopped"):
        raise (Failed if state == "failed" else Stopped)(f"{what} has {state}: {error}")
    if state == "canceled":
        raise Canceled(f"{what} was canceled")
    if state != "done":
        raise Refused(f"{what} has no result yet, because it is {state}; to wait, call queue.result or run.result")


def as_stored(result: object) -> Any:
    """Return the value that every reader gets, such as a list for a tuple. The function's caller must get it too."""
    if is_none(result):
        return None
    data, kind = encode(_plain(result))
    return decode(as_text(data), kind)


def result_words(result: object) -> list[Word]:
    """Return the arguments that store the result of a job, a step or a run, or raise one of `UNSTORABLE`."""
    if is_none(result):
        return []
    data, kind = encode(_plain(result))
    if len(data) > _RESULT_BYTES_MAX:
        raise from_reply(f"TOOLARGE the result has {len(data)} bytes (limit: {_RESULT_BYTES_MAX})")
    return ["RESULT", data, "TYPE", kind]


def _plain(result: object) -> object:
    if isinstance(result, RateLimit):
        raise TypeError("a RateLimit would be stored as a list, which is always true; return its field `allowed`")
    if isinstance(result, CompletedProcess):  # The arguments are left out, because they may contain secrets.
        return _with_outputs({"returncode": result.returncode}, stdout=result.stdout, stderr=result.stderr)
    if isinstance(result, ExecuteResult):
        return _with_outputs({"status": result.status, "truncated": result.truncated}, output=result.output)
    return result


def _with_outputs(record: dict[str, object], **outputs: object) -> dict[str, object]:
    """A command has succeeded whatever it has printed, so binary or long output is left out, and never shortened."""
    for name, output in outputs.items():
        with contextlib.suppress(*UNSTORABLE):
            result_words(record | {name: output})
            record[name] = output
    return record
