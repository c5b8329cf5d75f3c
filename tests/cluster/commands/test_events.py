"""Keyspace events are those of Redis, in its order: tests/compat/transcripts/events.7.0.15.txt has what Redis told, case by case
("command;command  =>  event:key ..."). Another Redis is asked by `python3 tests/cluster/commands/test_events.py PORT`, which prints that file."""
import os
import shlex
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "harness"))
from cluster import TOP, Cluster, expect, wait_for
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
    return told_until_the_end(ear)


def told_until_the_end(ear):
    told = []
    while not told or told[-1] != "set:the-end":
        message = ear.reply()
        told.append("%s:%s" % (message[2].decode().split(":", 1)[1], message[3].decode()))
    return " ".join(told[:-1])


# What waits, what comes meanwhile, and what Redis 7.0.15 tells of both.
WAITING = (
    ("BLMOVE jobs work LEFT RIGHT 9", "RPUSH jobs a", "rpush:jobs rpush:work lpop:jobs del:jobs"),
    ("BRPOPLPUSH jobs work 9", "RPUSH jobs a b", "rpush:jobs lpush:work rpop:jobs"),
    ("BLPOP jobs 9", "RPUSH jobs a", "rpush:jobs lpop:jobs del:jobs"),
    ("BRPOP jobs 9", "RPUSH jobs a b", "rpush:jobs rpop:jobs"),
    ("BLMPOP 9 1 jobs LEFT COUNT 2", "RPUSH jobs a b c", "rpush:jobs lpop:jobs"),
)


def events_of_waiting(port, waits, comes):
    with Wire(port) as ear, Wire(port) as wire, Wire(port) as waiter:
        ear.call("PSUBSCRIBE", "__keyevent@*")
        wire.call("FLUSHALL")
        waiter.send(*waits.split())
        wait_for(lambda: b"\nblocked_clients:1" in wire.call("INFO", "clients"), 10, "it to wait")
        wire.call(*comes.split())
        expect(waiter.reply() is not None, "%s was given nothing", waits)
        wire.call("SET", "the-end", 1)
        return told_until_the_end(ear)


def tell(port):
    """Each case, and what the node or Redis at this port tells."""
    with Wire(port) as ear, Wire(port) as wire:
        ear.call("PSUBSCRIBE", "__keyevent@*")
        for case, want in read_cases():
            yield case, want, events_of(ear, wire, case)


def test_events_are_those_of_redis():
    with Cluster(1) as c:
        for case, want, told in tell(c.nodes[0].port):
            expect(told == want, "%s: %s, where Redis tells %s", case, told, want)


def test_events_of_what_was_waited_for():
    with Cluster(1) as c:
        port = c.nodes[0].port
        for waits, comes, want in WAITING:
            told = events_of_waiting(port, waits, comes)
            expect(told == want, "%s, then %s: %s, where Redis tells %s", waits, comes, told, want)
        changes = c.nodes[0].call("HISTORY", "jobs", "FROM", 1)
        expect(b"del" in str(changes).encode(), "HISTORY knows of no end of the list: %s", changes)


if __name__ == "__main__":
    for row in tell(int(sys.argv[1])):
        print("%s  =>  %s" % (row[0], row[2]))
