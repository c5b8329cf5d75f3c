"""One exception for each error code of the Lua client."""


class Error(Exception):
    """The base class. `code` is the Lua client's code, and `reply_code` is the server's, such as "COMPACTED"."""

    code = ""
    reply_code: str | None = None


class Unavailable(Error):
    """No node accepted the request before the timeout. The request was not applied."""

    code = "unavailable"


class Unknown(Error):
    """A write may or may not have been applied. Never retry automatically."""

    code = "unknown"


class Timeout(Error):
    """A wait timed out."""

    code = "timeout"


class Refused(Error):
    """A precondition failed."""

    code = "refused"


class Lost(Error):
    """The lock or job is no longer held."""

    code = "lost"


class SessionExpired(Error):
    """The session has ended. The request was not applied."""

    code = "session_expired"


class Denied(Error):
    """Authentication failed, or the user lacks a permission."""

    code = "denied"


class WrongType(Error):
    """The key contains a value that the call cannot use."""

    code = "wrong_type"


class TooLarge(Error):
    """A key, a value, a request or a reply exceeds a limit."""

    code = "too_large"


class NotFound(Error):
    """There is no such job or run."""

    code = "not_found"


class NoVersion(Error):
    """The key's state at that moment is not kept."""

    code = "no_version"


class QueueFull(Error):
    """The queue has `max_jobs` unfinished jobs."""

    code = "queue_full"


class Failed(Error):
    """A job, a step, a run or a command of `execute` has failed."""

    code = "failed"


class FailedItem(Failed):
    """The result of a map's item that has failed. It is false, as in Lua, so that `all(results)` notices it."""

    def __bool__(self) -> bool:
        return False


class Stopped(Error):
    """The run has stopped, and a person must retry it."""

    code = "stopped"


class Canceled(Error):
    """The job or run was canceled."""

    code = "canceled"


class StepsChanged(Error):
    """A workflow's code does not match the recorded steps."""

    code = "steps_changed"


class CommandError(Error):
    """The server sent an error that has no other class, or a script did.

    A script keeps its earlier writes, unless it has changed a queue, a workflow or a schedule."""

    code = "command_error"


class LockConflict(Refused):
    """The lock is in use in another mode, or the session has too many locks."""


class ProtocolError(Error):
    """The server's reply is not valid RESP."""

    code = "protocol"


# The same request can succeed once the cluster has recovered.
TEMPORARY = (Unavailable, Unknown, SessionExpired)

# As in node/client/codes.c. The texts after ERR are those of Redis, and never change.
_PREFIXES: dict[type[Error], tuple[str, ...]] = {
    Unavailable: ("CLUSTERDOWN ", "TRYAGAIN ", "OVERLOADED", "LOADING ", "MISCONF ", "READONLY "),
    Unknown: ("UNKNOWN ", "SERIALPAST"),
    Denied: ("NOAUTH ", "WRONGPASS ", "NOPERM "),
    WrongType: ("WRONGTYPE ", "ERR value is not an integer", "ERR value is not a valid float", "ERR hash value is not"),
    TooLarge: ("TOOLARGE ", "ANSWERNOTKEPT", "ERR string exceeds maximum allowed size",
               "ERR Protocol error: invalid bulk length"),
    Lost: ("STALETOKEN ", "NOTHELD"),
    SessionExpired: ("SESSIONEXPIRED",),
    Refused: ("REFUSED ", "COMPACTED ", "FUTUREREV ", "COMPLETED ", "ERR increment or decrement would overflow",
              "ERR increment would produce NaN or Infinity", "ERR invalid expire time"),
    LockConflict: ("LOCKPERMITS ", "LOCKMODE ", "LOCKLIMIT ", "ERR the lock is in use with another number of permits",
                   "ERR the session holds or waits for too many locks"),
    Timeout: ("LOCKBUSY ", "LOCKTIMEOUT "),
    Canceled: ("LOCKCANCELED ",),
    NotFound: ("NOTFOUND ",),
    NoVersion: ("NOVERSION ",),
    QueueFull: ("QUEUEFULL ",),
    StepsChanged: ("STEPMISMATCH ",),
}


def from_reply(text: str, kind: type[Error] | None = None) -> Error:
    usual = next((each for each, prefixes in _PREFIXES.items() if text.startswith(prefixes)), CommandError)
    error = (kind or usual)(text)
    error.reply_code = text.partition(" ")[0]
    return error
