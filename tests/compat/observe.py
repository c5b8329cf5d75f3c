"""Runs a case on one server, and records the replies, the keyspace events and the final contents."""
from typing import NamedTuple

from generator import Call, Case, Step
from servers import Command, Connection, Reply
from views import VIEWS, Context

# A message on this channel follows each step, and so separates the events of the steps.
MARKER = b"__key_marker"
NOTHING = Reply(b"_", None)
CONTENTS = {
    b"string": ("GET {}", "string"),
    b"list": ("LRANGE {} 0 -1", "exact"),
    b"hash": ("HGETALL {}", "pairs"),
    b"set": ("SMEMBERS {}", "unordered"),
    b"zset": ("ZRANGE {} 0 -1 WITHSCORES", "exact"),
    b"stream": ("XINFO STREAM {} FULL COUNT 0", "stream_info"),
}


class Observation(NamedTuple):
    step: int  # The index of the step. The final contents have the index after the last step.
    what: str  # "reply", "events" or "contents"
    call: Call
    reply: Reply


def call_of(text: str, key: bytes = b"", view: str = "exact") -> Call:
    return Call([key if word == "{}" else word.encode() for word in text.split()], view)


def commands_of(step: Step) -> list[Command]:
    commands: list[Command] = [call.command() for call in step.calls]
    return [[b"MULTI"], *commands, [b"EXEC"]] if step.in_transaction else commands


def through_views(calls: list[Call], replies: list[Reply]) -> list[Reply]:
    return [reply if reply.is_error() or reply.kind == b"+" else VIEWS[call.view](reply, Context(call, previous))
            for call, reply, previous in zip(calls, replies, [NOTHING] + replies)]


def replies_of(step: Step, replies: list[Reply]) -> list[tuple[Call, Reply]]:
    """Pairs each call with its reply. In a transaction, a call has a second reply within that of EXEC."""
    if not step.in_transaction:
        return list(zip(step.calls, through_views(step.calls, replies)))
    queued, result = list(zip(step.calls, replies[1:-1])), replies[-1]
    if not result.is_aggregate():
        return [*queued, (call_of("EXEC"), result)]
    return [*queued, (call_of("EXEC"), Reply(result.kind, len(result.value))),
            *zip(step.calls, through_views(step.calls, list(result.value)))]


class Observer:
    def __init__(self, port: int) -> None:
        self.client = Connection(port)
        self.subscriber = Connection(port)
        self.client.require("CONFIG SET notify-keyspace-events KEA")
        self.subscriber.require("PSUBSCRIBE __key*")

    def close(self) -> None:
        self.client.close()
        self.subscriber.close()

    def run(self, case: Case) -> list[list[Observation]]:
        """Returns the observations of each step, which end with its events, and then those of the final contents."""
        self.client.require(f"HELLO {case.protocol}", "SELECT 0", "FLUSHALL")
        steps = [commands_of(step) + [[b"PUBLISH", MARKER, b""]] for step in case.steps]
        replies = iter(self.client.pipeline([command for commands in steps for command in commands]))
        observations = []
        for i, (step, commands) in enumerate(zip(case.steps, steps)):
            own = replies_of(step, [next(replies) for _ in commands][:-1])
            events = Observation(i, "events", step.calls[-1], self.read_events())
            observations.append([Observation(i, "reply", call, reply) for call, reply in own] + [events])
        for database in (0, 1):
            self.client.require(f"SELECT {database}")
            observations.append([Observation(len(steps), "contents", *pair) for pair in self.read_contents()])
        return observations

    def read_events(self) -> Reply:
        events: list[Reply] = []
        while True:
            _, _, channel, message = self.subscriber.read().value
            if channel.value == MARKER:
                return Reply(b"*", tuple(events))
            events.append(Reply(b"+", channel.value + b" " + message.value))

    def ask(self, calls: list[Call]) -> list[tuple[Call, Reply]]:
        return replies_of(Step(calls), self.client.pipeline([call.command() for call in calls]))

    def read_contents(self) -> list[tuple[Call, Reply]]:
        listing = self.ask([call_of("KEYS *", view="unordered")])
        keys = [key.value for key in listing[0][1].value]
        types = self.ask([call_of("TYPE {}", key) for key in keys])
        calls = []
        for key, (_, key_type) in zip(keys, types):
            text, view = CONTENTS[key_type.value]
            calls += [call_of(text, key, view), call_of("PTTL {}", key, "milliseconds")]
        return listing + types + self.ask(calls)
