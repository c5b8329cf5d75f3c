#!/usr/bin/python3
"""waiters.py [NAME...] - the CPU time of one node with many blocked clients.

The first table compares a SET with and without 5,000 idle clients. The second compares 10,000 waiters with 1,000, from
the first request to the last reply; linear cost gives a ratio of 10. Each figure is the median of three runs.
HOLDFAST_BUILD names another build."""
import contextlib
import resource
import statistics
import sys

import sides
from cluster import Cluster, expect, wait_for
from wire import ReplyError

RUNS = 3
IDLE, SETS = 5000, 3000
FEW, MANY = 1000, 10000
HOUR_MS = 3600000
TIMEOUT_MS = 4000
IDLE_COMMANDS = {
    "HISTORY": "HISTORY app/{}/ FROM 0 BLOCK 0",
    "WAITFOR": "WAITFOR k EQ value{} TIMEOUT 3600000",
    "PSUBSCRIBE": "PSUBSCRIBE __keyspace@*__:user:{}:*",
    "BLPOP": "BLPOP list{} 0",
    "BZPOPMIN": "BZPOPMIN zset{} 0",
    "XREAD": "XREAD BLOCK 0 STREAMS stream{} $",
    "WAIT": "WAIT 9 0",
}
SUPPLIES = {"BLPOP": ("RPUSH", "l"), "BZPOPMIN": ("ZADD", "l", 0), "XREADGROUP": ("XADD", "s", "*", "f"), "WAITFOR": ("SET", "l")}
LOCK_OPTIONS = {"lock": (), "shared": ("SHARED",), "semaphore": ("PERMITS", 1, "OF", 100)}


def cpu_s(node):
    return sides.scheduled_us(node.process.pid) / 1e6


@contextlib.contextmanager
def node_with_clients(n):
    with Cluster(1, max_clients=MANY + 100, tcp_backlog=4096, request_timeout_ms=None) as c, contextlib.ExitStack() as stack:
        node = c.nodes[0]
        yield node, stack.enter_context(node.wire(120)), [stack.enter_context(node.wire(120)) for _ in range(n)]


def set_us(node, wire):
    began = cpu_s(node)
    for i in range(SETS):
        wire.call("SET", "k", i)
    return (cpu_s(node) - began) / SETS * 1e6


def idle_cost(command):
    with node_with_clients(0) as (node, wire, _), contextlib.ExitStack() as stack:
        set_us(node, wire)
        alone = set_us(node, wire)
        for i in range(IDLE):
            stack.enter_context(node.wire()).send(*command.format(i).split())
        wait_for(lambda: IDLE in (int(node.info("clients")["blocked_clients"]), int(node.info("stats")["pubsub_patterns"])), 60, "all")
        return alone, set_us(node, wire)


def queue_cost(kind, ending, n):
    """Milliseconds of CPU time, and the number of error replies."""
    with node_with_clients(n) as (node, wire, clients):
        holder, *sessions = [wire.call("SESSION", "OPEN", "TTL", HOUR_MS) for _ in range(n + 1)]
        wire.call("LOCK", "ACQUIRE", "l", holder, *(("PERMITS", 100, "OF", 100) if kind == "semaphore" else ()))
        if kind == "XREADGROUP":
            wire.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        wait_ms = TIMEOUT_MS if ending == "time out" else HOUR_MS
        errors, began = 0, cpu_s(node)
        for i, (client, session) in enumerate(zip(clients, sessions)):
            if kind in ("BLPOP", "BZPOPMIN"):
                client.send(kind, "l", wait_ms / 1000)
            elif kind == "XREADGROUP":
                client.send(kind, "GROUP", "g", i, "COUNT", 1, "BLOCK", wait_ms, "STREAMS", "s", ">")
            elif kind == "WAITFOR":
                client.send("WAITFOR", "l", "EQ", i, "TIMEOUT", wait_ms)
            else:
                client.send("LOCK", "ACQUIRE", "l", session, "WAIT", wait_ms, *LOCK_OPTIONS[kind])
            if i % 50 == 49:
                wire.call("SET", "k", i)  # Gives every run the same batches, and keeps the arrival order close to ours.
        if ending == "time out":
            errors = sum(isinstance(client.reply(), ReplyError) for client in clients)
        elif ending == "disconnect":
            for i, client in enumerate(clients):
                client.close()
                if i % 50 == 49:
                    wire.call("SET", "k", i)
        elif ending == "serve":
            errors = serve(kind, wire, holder, clients, sessions)
        if ending != "queue":
            wait_for(lambda: node.info("clients")["blocked_clients"] == "0", 120, "no waiters")
        wire.call("SET", "k", "done")
        return (cpu_s(node) - began) * 1e3, errors


def serve(kind, wire, holder, clients, sessions):
    if kind in LOCK_OPTIONS:
        info = wire.call("LOCK", "INFO", "l")
        order = [waiter[1] for waiter in info[info.index(b"waiters") + 1]]
        expect(len(order) == len(clients), "only %d of %d clients are waiting", len(order), len(clients))
        for session in [holder] + order:
            wire.call("LOCK", "RELEASE", "l", session)
    else:
        for i in range(len(clients)):
            wire.call(*SUPPLIES[kind], i)
    return sum(isinstance(client.reply(), ReplyError) for client in clients)


def medians(measure, *args):
    return [statistics.median(column) for column in zip(*(measure(*args) for _ in range(RUNS)))]


def main(names):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print("| 5,000 idle clients in | SET alone | SET with them | ratio |\n| --- | --- | --- | --- |")
    for name, command in IDLE_COMMANDS.items():
        if not names or name in names:
            alone, crowded = medians(idle_cost, command)
            print("| `%s` | %.0f us | %.0f us | %.1f |" % (name, alone, crowded, crowded / alone), flush=True)
    print("\n| waiters | ending | 1,000 | 10,000 | ratio | errors |\n| --- | --- | --- | --- | --- | --- |")
    for kind in [*LOCK_OPTIONS, *SUPPLIES]:
        for ending in ("queue", "serve", "time out", "disconnect") if not names or kind in names else ():
            (few, _), (many, errors) = medians(queue_cost, kind, ending, FEW), medians(queue_cost, kind, ending, MANY)
            print("| %s | %s | %.0f ms | %.0f ms | %.1f | %d |" % (kind, ending, few, many, many / few, errors), flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
