"""Rate limits. The cluster counts the calls, so every client shares a limit."""
import time
from typing import Literal, NamedTuple

from ._backend import Backend
from ._errors import CommandError, Timeout, TooLarge, Unavailable, WrongType
from ._fences import Fence
from ._nodes import now
from ._values import Key, Word, check_count, check_seconds, check_wait, milliseconds, options

Algorithm = Literal["window", "gcra"]

_RATE_MAX = 1_000_000
_WINDOW_MAX_S = 366 * 86400


class RateLimit(NamedTuple):
    """The result of `Client.rate_limit`. It is true only if the call is allowed."""

    allowed: bool
    remaining: int
    retry_after: float

    def __bool__(self) -> bool:
        return self.allowed


def arguments(limit: int, window: float, cost: int, algo: Algorithm, burst: int | None) -> list[Word]:
    """Check a limit, and return the words of LIMIT that follow the key."""
    if algo not in ("window", "gcra"):
        raise ValueError(f"algo: expected 'window' or 'gcra', got {algo!r:.40}")
    if burst is not None and algo != "gcra":
        raise ValueError("burst requires algo='gcra'")
    check_count("limit", limit, 1, _RATE_MAX)
    at_once = limit if burst is None else check_count("burst", burst, 1, _RATE_MAX)
    if check_seconds("window", window, 0.001) > _WINDOW_MAX_S:
        raise TooLarge(f"window: expected at most {_WINDOW_MAX_S} seconds (366 days), got {window}")
    if check_count("cost", cost, 0, _RATE_MAX) > at_once:
        raise TooLarge(f"cost: expected at most {at_once} (the {'burst' if burst else 'limit'}), got {cost}")
    if at_once * window > 10 * _WINDOW_MAX_S * limit:
        raise TooLarge(f"burst: {burst} calls would take more than 10 years to refill")
    return options(ALGO=algo, RATE=limit, PER=milliseconds(window), BURST=burst, COST=cost)


def take(backend: Backend, key: Key, words: list[Word], lock: Fence) -> RateLimit:
    try:
        allowed, remaining, retry_ms, _ = backend.write("LIMIT", backend.name(key), *words, lock=lock)
    except CommandError as error:  # The key has a limit with the other algorithm.
        raise WrongType(f"rate limit {key!r}: {error}") from None
    return RateLimit(allowed == 1, remaining, retry_ms / 1000)


def take_within(backend: Backend, key: Key, words: list[Word], wait: float, lock: Fence) -> RateLimit:
    """Reserve a slot, and sleep until its time. An outage does not end the wait."""
    deadline = now() + check_wait(wait)
    while True:
        try:
            result = take(backend, key, [*words, "RESERVE", max(int((deadline - now()) * 1000), 0)], lock)
            break
        except Unavailable:
            if now() >= deadline:
                raise
            backend.link.back_off(4)
    if not result:
        raise Timeout(f"rate limit {key!r} allows no call within {wait:g} s; retry in {result.retry_after:g} s")
    time.sleep(result.retry_after)
    return result._replace(retry_after=0.0)
