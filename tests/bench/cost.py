#!/usr/bin/python3
"""cost.py - the leader's CPU time and system calls per operation, beside one Redis with appendfsync always.

Each round measures every side once, and a ratio is the median of the rounds' ratios. CPU time includes all threads.
Counting system calls needs perf and the permission to use tracepoints.
HOLDFAST_BUILD names another build, TMPDIR the disk. The machine should do nothing else."""
import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
from typing import NamedTuple
from unittest import mock

import compare
import data_types
import sides
from cluster import Cluster

OTHER = "other build"


class Work(NamedTuple):
    command: str  # A key of data_types.WRITES.
    clients: int
    pipeline: int
    counts_calls: bool = False


WORKS = {
    "CPU of SET, 64 clients, us": Work("SET", 64, 1),
    "CPU of SET, pipelines of 16, us": Work("SET", 64, 16),
    "system calls of SET, 1 client": Work("SET", 1, 1, counts_calls=True),
    "CPU of ZADD, pipelines of 16, us": Work("ZADD", 64, 16),
    "CPU of SADD and SREM, pipelines of 16, us": Work("SADD, SREM", 64, 16),
}


def run_driver(line: list[str]) -> int:
    """Returns the number of operations."""
    found = json.loads(subprocess.check_output(line))
    if found["refused"] > 0:
        sys.exit("%d requests failed, so the measurement is invalid" % found["refused"])
    return int(found["done"])


def cpu_per_operation(pid: int, line: list[str]) -> float:
    before = sides.scheduled_us(pid)
    done = run_driver(line)
    return (sides.scheduled_us(pid) - before) / done


def calls_per_operation(pid: int, line: list[str]) -> float:
    """strace would slow the server, and so add calls that timers cause."""
    with tempfile.NamedTemporaryFile("r") as counts:
        perf = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", str(pid), "-o", counts.name, "--"]
        done = run_driver(perf + line)
        return next(int(row.split(",")[0]) for row in counts if "raw_syscalls" in row) / done


def measure(side: sides.Side, work: Work, given: argparse.Namespace) -> float:
    numbers = (work.clients, work.pipeline, given.size, given.seconds, side.ports()[0])
    line = [sides.DRIVER, "template", data_types.WRITES[work.command], *map(str, numbers)]
    return (calls_per_operation if work.counts_calls else cpu_per_operation)(side.leader_pid(), line)


def add_teams(c: Cluster, n: int) -> None:
    """The driver's user becomes one of n teams. A build without quotas gets only the prefixes."""
    with c.wait_leader().wire() as w:
        for name, prefix in [*((f"team{i}", f"team{i}:") for i in range(1, n)), ("default", "key:")]:
            w.call("ACL", "SETUSER", name, "resetkeys", f"~{prefix}*")
            w.pipeline([("ACL", "SETUSER", name, "quota:10gb")])


def start(stack: contextlib.ExitStack, given: argparse.Namespace) -> dict[str, sides.Side]:
    started = {compare.OURS: stack.enter_context(sides.holdfast()), compare.REDIS: stack.enter_context(sides.redis())}
    if given.other:
        with mock.patch("cluster.HOLDFASTD", os.path.abspath(os.path.join(given.other, "holdfastd"))):
            started[OTHER] = stack.enter_context(sides.holdfast())
    for name, side in started.items():
        data_types.fill(side, compare.OURS if side.cluster else name, given.size)
        if side.cluster and not given.quick:
            sides.wear_in(side, given.size)
        if side.cluster and given.teams:
            add_teams(side.cluster, given.teams)
    return started


def print_row(title: str, costs: dict[str, list[float]]) -> None:
    cells = ["%.1f" % statistics.median(rounds) for rounds in costs.values()]
    for rounds in list(costs.values())[1:]:
        ratios = [ours / theirs for ours, theirs in zip(costs[compare.OURS], rounds)]
        cells.append("%.2f (%.2f to %.2f)" % (statistics.median(ratios), min(ratios), max(ratios)))
    print("| %s | %s |" % (title, " | ".join(cells)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=7)
    parser.add_argument("--seconds", type=float, default=2, help="of one measurement")
    parser.add_argument("--size", type=sides.count, default=100000, help="keys, and members of each large value")
    parser.add_argument("--work", type=compare.pattern, default="", help="only the rows that match this expression")
    parser.add_argument("--other", metavar="DIRECTORY", help="also measure the holdfastd of this build")
    parser.add_argument("--teams", type=sides.count, help="users with a prefix and a quota; only for the rows of SET")
    parser.add_argument("--quick", action="store_true", help="wait neither for log compaction nor for a quiet disk")
    given = parser.parse_args()
    works = {title: work for title, work in WORKS.items() if given.work.search(title)}
    if not works:
        parser.error("--work matches none of: " + "; ".join(WORKS))
    sides.prepare()
    with contextlib.ExitStack() as stack:
        started = start(stack, given)
        heads = ["the leader's cost", *started, *("ratio to " + name for name in list(started)[1:])]
        print("| %s |\n%s|" % (" | ".join(heads), "| --- " * len(heads)))
        for title, work in works.items():
            costs: dict[str, list[float]] = {name: [] for name in started}
            for name, side in list(started.items()) * given.rounds:
                if not given.quick:
                    compare.wait_for_quiet(started.values())
                costs[name].append(measure(side, work, given))
            print_row(title, costs)


if __name__ == "__main__":
    main()
