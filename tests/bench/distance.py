#!/usr/bin/python3
"""Measures the clients with a dead host, over a long link, during a failover, and while they are idle.

Three nodes with TLS and a password run on this machine. Times are medians. HOLDFAST_BUILD selects the build, and
HOLDFAST_CLIENT=0.6 the clients of that release. Needs root."""
import argparse
import collections
import contextlib
import statistics
import time
from pathlib import Path

import sides
from cluster import Node, expect, wait_for
from faults.distance import DistantCluster, lua, python, shell
from wire import Lost, ReplyError

ROUND_TRIP_MS = 100
PROBE_S = 0.03  # The resolution of the time at which the cluster accepts writes again.
ELECTION_S = 0.2  # No election is this short, so an earlier reply came from the old leader.
IDLE_WORKERS, SETTLE_S, IDLE_S = 50, 4, 10

# Each program prints the time after a write, or when it gets a job.
LUA_NOW = "print(('%d.%06d'):format(require('luv').gettimeofday()))"
WRITERS = {
    "Lua write loop": lua(f"while true do state.increment('lua') {LUA_NOW} state.sleep(0.01) end"),
    "Python write loop": python("while True: client.increment('python'); print(time.time()); time.sleep(0.01)")}
WORKERS = {
    "Lua worker": lua(f"state.queue('Lua worker').work(function() {LUA_NOW} end)"),
    "shell worker": shell("queue", "work", "shell worker", "--", "date", "+%s.%N"),
    "Python worker": python("client.queue('Python worker').work(lambda job: print(time.time()))")}


def command_ms(c: DistantCluster, nodes: list[Node], times: int, *words: str) -> float:
    def once() -> float:
        began = time.monotonic()
        status = c.start_client(shell(*words), nodes).wait()
        expect(status == 0, "holdfast %s exited with %d", words, status)
        return (time.monotonic() - began) * 1000

    return statistics.median(once() for _ in range(times))


def dead_host(times: int) -> None:
    with DistantCluster() as c:
        c.call("SET", "k", "v")
        dead, *others = c.leader_last()
        print(f"get, no dead host: {command_ms(c, [dead, *others], times, 'get', 'k'):.0f} ms")
        c.power_off(dead)
        for position, nodes in (("first", [dead, *others]), ("last", [*others, dead])):
            print(f"get, dead host {position}: {command_ms(c, nodes, times, 'get', 'k'):.0f} ms")


def round_trips(times: int) -> None:
    with DistantCluster(round_trip_ms=ROUND_TRIP_MS) as c:
        nodes = c.leader_last()
        for words in (("set", "k", "v"), ("get", "k")):
            first, last = (command_ms(c, order, times, *words) / ROUND_TRIP_MS for order in (nodes[::-1], nodes))
            print(f"{words[0]} at {ROUND_TRIP_MS} ms: {first:.1f} round trips with the leader first, {last:.1f} last")


def total(c: DistantCluster, section: str, field: str) -> int:
    return sum(int(node.info(section)[field]) for node in c.up())


def first_write(c: DistantCluster) -> float:
    """Puts a job for each worker as soon as the cluster accepts writes, and returns that time."""
    def put() -> float:
        for node in c.up():
            with contextlib.suppress(Lost, ReplyError), node.wire(PROBE_S) as wire:
                replies = wire.pipeline([("QUEUE", "PUT", name, "payload", "ID", 1) for name in WORKERS])
                if not any(isinstance(reply, ReplyError) for reply in replies):
                    return time.time()
        return 0

    return float(wait_for(put, 20, "a write"))


def one_failover() -> dict[str, float]:
    def first_after(name: str, since: float) -> float:
        lines = Path(c.dir, name).read_text(encoding="utf-8").split("\n")[:-1]
        return next((float(line) for line in lines if line[:1].isdigit() and float(line) > since), 0)

    with DistantCluster() as c:
        nodes = c.leader_last()
        for name, command in (WRITERS | WORKERS).items():
            c.start_client(command, nodes, f"{c.dir}/{name}")
        wait_for(lambda: total(c, "clients", "blocked_clients") >= len(WORKERS)
                 and all(first_after(name, 0) for name in WRITERS), 20, "the clients to start")
        time.sleep(SETTLE_S)
        c.power_off(nodes[-1])
        off = time.time()
        resumed = first_write(c)
        return {"cluster": resumed - off} | {
            name: wait_for(lambda: first_after(name, off + ELECTION_S), 20, f"the {name} to resume") - resumed
            for name in WRITERS | WORKERS}


def failover(times: int) -> None:
    seconds = collections.defaultdict(list)
    for _ in range(times):
        for name, value in one_failover().items():
            seconds[name].append(value)
    for name, values in seconds.items():
        print(f"{name} resumes {statistics.median(values):.2f} s (at worst {max(values):.2f} s) after the "
              + ("leader's host loses power" if name == "cluster" else "cluster"))


def idle(_: int) -> None:
    for name, command in WORKERS.items():
        with DistantCluster() as c:
            nodes = c.leader_last()
            for n in range(IDLE_WORKERS):  # One at a time, because a crowd of handshakes overloads a small machine.
                c.start_client(command, nodes)
                wait_for(lambda: total(c, "clients", "blocked_clients") > n, 10, "a worker to wait")
            time.sleep(SETTLE_S)
            n_before = total(c, "stats", "total_commands_processed")
            time.sleep(IDLE_S)
            # The measurement itself has one connection to each node, and sends AUTH and INFO.
            n_commands = total(c, "stats", "total_commands_processed") - n_before - 2 * len(nodes)
            n_connections = total(c, "clients", "connected_clients") - len(nodes)
            print(f"idle {name}: {n_connections / IDLE_WORKERS:.1f} connections, "
                  f"{n_commands / IDLE_S / IDLE_WORKERS:.2f} commands per second")


def main() -> None:
    parts = {part.__name__: part for part in (dead_host, round_trips, failover, idle)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="PART", help=f"{', '.join(parts)} (default: all)")
    parser.add_argument("-n", type=sides.count, default=5, metavar="TIMES", help="runs for each median (default: 5)")
    given = parser.parse_args()
    for name in set(given.names) - set(parts):
        parser.error(f"unknown part {name!r}")
    for name in given.names or parts:
        parts[name](given.n)


if __name__ == "__main__":
    main()
