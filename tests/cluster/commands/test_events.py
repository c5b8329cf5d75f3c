"""Keyspace events are those of Redis, in its order: tests/compat/transcripts/events.7.0.15.txt has what Redis told, case by case
("command;command  =>  event:key ..."). Another Redis is asked by `python3 tests/cluster/commands/test_events.py PORT`, which prints that file."""
import os
import shlex
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "harness"))
from cluster import TOP, expect
from wire import ReplyError, Wire

CASES = os.path.join(TOP, "tests", "compat", "transcripts", "events.7.0.15.txt")


def read_cases():
    with open(CASES, encoding="ascii") as f:
        return [line.rstrip("\n").split("  =>  ") for line in f]


def events_of(ear, wire, case):
    wire.call("FLUSHALL")
    for command in case.split(";"):
        try:
            wire.call(*shlex.split(command))
        except ReplyError:
            pass  # Which one, other tests look at.
    wire.call("SET", "the-end", 1)
    told = []
    while not told or told[-1] != "set:the-end":
        message = ear.reply()
        told.append("%s:%s" % (message[2].decode().split(":", 1)[1], message[3].decode()))
    return " ".join(told[:-1])


def tell(port):
    """Each case, and what the node or Redis at this port tells."""
    with Wire(port) as ear, Wire(port) as wire:
        ear.call("PSUBSCRIBE", "__keyevent@*")
        for case, want in read_cases():
            yield case, want, events_of(ear, wire, case)


def test_events_are_those_of_redis(node):
    for case, want, told in tell(node.port):
        expect(told == want, "%s: %s, where Redis tells %s", case, told, want)


if __name__ == "__main__":
    for row in tell(int(sys.argv[1])):
        print("%s  =>  %s" % (row[0], row[2]))
