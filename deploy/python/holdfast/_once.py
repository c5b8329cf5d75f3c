"""Runs a step once. As in Lua, the step runs under the lock with its key's name, and the key records its result."""
import contextvars
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _fences, _scope
from ._errors import TEMPORARY, Lost, Refused, Unavailable, Unknown, WrongType
from ._locks import Lock
from ._nodes import now
from ._results import UNSTORABLE, as_stored, check_finished, check_succeeded
from ._sessions import log
from ._values import Key, check_function, check_seconds, check_wait, duration, encode, is_none

if TYPE_CHECKING:
    from ._client import Client

_OUTAGE_MIN_S = 1  # A call that got its lock sooner has met a dead node at most.
_GRACE_S = 3  # After an outage, a former holder gets this long to record its step.
_MISSING = object()
_NO_VERSION = 2**63 - 1
# A record whose only field has one of these names is not the result.
_UNSTORED = "holdfast.unstored"  # The field has the reason why the result is missing.
_WRAPPED = "holdfast.result"  # The field has a Lua value that JSON cannot express.


def run(client: "Client", key: Key, function: Callable[[Lock], object], ttl: float | None, wait: float,
        record_timeout: float) -> tuple[Any, bool]:
    _scope.check_in_step("of once")
    check_function("function", function)
    duration("ttl", ttl, 0.001)
    check_seconds("record_timeout", record_timeout)
    started_at = now()
    deadline = started_at + check_wait(wait)
    value, ran = client.get(key, _MISSING), False
    while value is _MISSING:
        is_releasing = False
        try:
            with client.lock(key, wait=wait) as lock:
                value = _load(client, key, started_at)
                if value is _MISSING and _may_begin(client, key, lock):
                    returned, ran = _call(client, key, function, lock), True
                    value = _store(client, key, returned, ttl, lock, now() + record_timeout)
                is_releasing = True
        except Lost:  # A record counts even if its lock was lost.
            if not is_releasing or value is _MISSING and now() >= deadline:
                raise
            if ran:
                log.warning("lock %r was lost, so another worker may also have run the function of once", key)
        wait = max(deadline - now(), 0)
    return value if ran else _result_in(key, value), ran


def _load(client: "Client", key: Key, started_at: float) -> Any:
    """An outage may have cost the former holder its lock while its step went on."""
    link = client._backend.link
    saw_outage = now() - started_at >= _OUTAGE_MIN_S and link.nodes.has_failed_since(started_at)
    deadline = now() + (_GRACE_S if saw_outage else 0)
    while (value := client.get(key, _MISSING)) is _MISSING and now() < deadline:
        link.back_off(4)
    return value


def _may_begin(client: "Client", key: Key, lock: Lock) -> bool:
    """A step is recorded even after the loss of an enclosing block's lock, so it must not begin then."""
    try:
        if sum(guard.pool is client._backend.sessions for guard in _fences.current()) > 1:
            client.write("VSET", client.key(key), "", "IFVER", _NO_VERSION)  # Only its fences have an effect.
    except Lost:
        if lock.alive():
            raise
    return lock.alive()


def _call(client: "Client", key: Key, function: Callable[[Lock], object], lock: Lock) -> object:
    with _scope.reserving(client._backend, client._backend.name(key)):
        returned = function(lock)
    check_finished(returned)
    check_succeeded(returned)
    return True if is_none(returned) else returned


def _is_marker(value: object, name: str) -> bool:
    return isinstance(value, dict) and len(value) == 1 and isinstance(value.get(name), str)


def _result_in(key: Key, record: Any) -> Any:
    if _is_marker(record, _UNSTORED):
        problem = f"its result could not be stored ({record[_UNSTORED]})"
    elif _is_marker(record, _WRAPPED):
        problem = "its result is a Lua value that JSON cannot express, so only Lua can read it"
    else:
        return record
    raise WrongType(f"the step of key {key!r} has run, but {problem}; deleting the key runs the step again")


def _store(client: "Client", key: Key, returned: object, ttl: float | None, lock: Lock, deadline: float) -> Any:
    """Record the result, or else the reason why it is missing. Return what the caller that ran the function gets."""
    try:
        value = as_stored(returned)
        if _is_marker(value, _UNSTORED) or _is_marker(value, _WRAPPED):
            raise ValueError(f"the name {next(iter(value))} is reserved")
        _record(client, key, value, ttl, lock, deadline)
        return value
    except UNSTORABLE as error:
        _record(client, key, {_UNSTORED: str(error)}, ttl, lock, deadline)
        return returned


def _record(client: "Client", key: Key, value: object, ttl: float | None, lock: Lock | None, deadline: float) -> None:
    """The step has run, so it is recorded even without its lock. The first record wins."""
    may_be_written = False
    while True:
        try:
            try:
                # The empty context leaves out the fences of enclosing blocks.
                contextvars.Context().run(client.set, key, value, ttl=ttl, if_absent=True, lock=lock)
                return
            except Refused:
                is_equal = may_be_written and (found := client.get(key)) is not None and encode(found) == encode(value)
                break
        except Lost:
            lock = None
        except TEMPORARY as error:
            may_be_written = may_be_written or isinstance(error, Unknown)
            if now() >= deadline:
                kind = Unknown if may_be_written else Unavailable
                raise kind(f"the function ran, but key {key!r} was not written in record_timeout: {error}") from None
            client._backend.link.back_off(4)
    if not is_equal:
        raise Lost(f"the function ran, but another worker recorded a result for key {key!r} first")
    if lock is None:
        raise Unknown(f"the function ran and key {key!r} contains an equal result, but the lock was lost, so another "
                      "worker may also have run the function")
