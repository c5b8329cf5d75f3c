"""Decides whether Holdfast's observations agree with those of Redis and Valkey."""
import re
from typing import NamedTuple, Optional

from observe import Observation
from servers import Reply

# Redis reads the key of these commands before it checks their other arguments.
CHECK_ARGUMENTS_FIRST = ("GETEX", "LINDEX", "LSET", "HSCAN", "SSCAN", "ZSCAN", "XINFO", "BITCOUNT")
ARGUMENT_ERRORS = (b"ERR syntax error", b"ERR value is not an integer", b"ERR invalid expire time",
                   b"ERR unknown subcommand or wrong number")
EMPTY_PAGE = Reply(b"*", (Reply(b"$", b"0"), Reply(b"*", ())))


class Difference(NamedTuple):
    ours: Observation
    redis: Reply
    valkey: Reply


class Verdict(NamedTuple):
    compared: int
    difference: Optional[Difference] = None


def same_numbers(a: Reply, b: Reply) -> bool:
    """Returns whether two replies are equal apart from the format of their numbers."""
    if a.kind != b.kind or a.is_aggregate() != b.is_aggregate():
        return False
    if a.is_aggregate():
        return len(a.value) == len(b.value) and all(map(same_numbers, a.value, b.value))
    try:
        return a == b or float(a.value) == float(b.value)
    except (TypeError, ValueError):
        return False


def without_negative_zero(reply: Reply) -> Reply:
    if reply.is_aggregate():
        return Reply(reply.kind, tuple(map(without_negative_zero, reply.value)))
    return Reply(reply.kind, b"0") if reply.value == b"-0" else reply


def is_about_key(reply: Reply) -> bool:
    """Returns whether this is the reply for a key that is missing or has the wrong type."""
    if reply.is_error():
        return bool(reply.value.startswith((b"WRONGTYPE", b"ERR no such key")))
    return reply.value is None or reply in (EMPTY_PAGE, Reply(b":", b"0"))


def is_documented(ours: Observation, theirs: Reply) -> bool:
    """Returns whether docs/reference/redis-compatibility.md describes this difference."""
    name, reply = ours.call.name(), ours.reply
    if not reply.is_error():
        return name.startswith(("Z", "BZ")) and reply == without_negative_zero(theirs)
    if theirs.is_error() and reply.value.startswith(b"NOGROUP"):
        return bool(reply.value == re.sub(rb"'([^' ]{200})[^']+'", rb"'\1'", theirs.value))
    if theirs.is_error() and reply.value.startswith(b"ERR Unknown Redis command called from script: '"):
        return bool(re.sub(rb": '[^']*'", b"", reply.value, count=1) == theirs.value)
    if name == "LCS":
        return b"too long for LCS" in reply.value
    return name in CHECK_ARGUMENTS_FIRST and reply.value.startswith(ARGUMENT_ERRORS) and is_about_key(theirs)


def is_accepted(ours: Observation, redis: Reply, valkey: Reply) -> bool:
    if ours.reply == valkey or is_documented(ours, valkey):
        return True
    if ours.reply == redis:
        return not same_numbers(redis, valkey)  # Holdfast formats doubles as Valkey does.
    return is_documented(ours, redis)


def effect(step: list[Observation]) -> tuple[int, Reply]:
    """Returns what shows the effect of a step: whether its transaction ran, and its keyspace events."""
    return len(step), step[-1].reply


def judge(ours: list[list[Observation]], redis: list[list[Observation]], valkey: list[list[Observation]]) -> Verdict:
    """Finds the first difference, since later ones may only be its consequences.

    The comparison also ends at a step that has different effects on Redis and Valkey, if it has one of these effects on
    Holdfast. From there on, the references have different data.
    """
    compared = 0
    for our_step, redis_step, valkey_step in zip(ours, redis, valkey):
        if effect(redis_step) != effect(valkey_step) and effect(our_step) in (effect(redis_step), effect(valkey_step)):
            break
        for our, first, second in zip(our_step, redis_step, valkey_step):
            if not is_accepted(our, first.reply, second.reply):
                return Verdict(compared, Difference(our, first.reply, second.reply))
            compared += 1
    return Verdict(compared)
