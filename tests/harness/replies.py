"""Helpers that send a command and take its reply apart."""
from collections.abc import Callable
from typing import Any

from cluster import Node, expect
from wire import ReplyError, Wire


def refusal(node: Node, *words: object) -> str:
    try:
        node.call(*words)
    except ReplyError as e:
        return str(e)
    return ""


def error_of(call: Callable[..., object], *words: object) -> str:
    try:
        return "no error: %r" % (call(*words),)
    except ReplyError as error:
        return str(error)


def fields(reply: list[Any]) -> dict[str, Any]:
    return {key.decode(): value for key, value in zip(reply[::2], reply[1::2])}


def run_all(w: Wire, commands: list[Any]) -> None:
    errors = [reply for reply in w.pipeline(commands) if isinstance(reply, ReplyError)]
    expect(not errors, "errors: %s", errors[:3])
