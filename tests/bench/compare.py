#!/usr/bin/python3
"""compare.py - Holdfast beside one Redis with appendfsync always, three Valkey with WAITAOF 1 1 behind each write, and three etcd.
Installs and builds what it needs, runs each kind of work on each side in turn, and prints medians, the ratios to etcd and Redis and a chart.
HOLDFAST_BUILD names another build, TMPDIR the disk. The machine should do nothing else."""
import argparse
import collections
import contextlib
import os
import re
import statistics
import sys
import time
from collections.abc import Collection
from typing import NamedTuple

import chart
import sides

KEYS = 100000
OURS, LEASE, REDIS, VALKEY, ETCD = "Holdfast", "Holdfast, read_lease", "Redis", "Valkey", "etcd"
STARTS = {OURS: sides.holdfast, LEASE: lambda: sides.holdfast(read_lease="yes"), REDIS: sides.redis, VALKEY: sides.valkey, ETCD: sides.etcd}
QUIET_S = 0.8
QUIET_BYTES = 1 << 20
QUIET_CPU_US = 120000
Table = dict[str, dict[str, sides.Figures]]
Rounds = dict[str, dict[str, list[sides.Figures]]]


class Work(NamedTuple):
    kind: str
    others: tuple[str, ...]
    clients: int = 64
    pipeline: int = 1
    keys: int = KEYS
    at: slice = slice(1)


SET = "SET, 64 clients"
WORKS = {
    "SET, 1 client": Work("set", (REDIS, VALKEY, ETCD), 1),
    SET: Work("set", (REDIS, VALKEY, ETCD)),
    "SET through a follower": Work("set", (REDIS,), at=slice(1, 2)),
    "SET spread over all nodes": Work("set", (REDIS,), at=slice(3)),
    "SET with a TTL": Work("ttl", (REDIS,)),
    "SET, 1024 clients": Work("set", (REDIS, VALKEY, ETCD), 1024),
    "SET, pipelines of 16": Work("set", (REDIS, VALKEY), pipeline=16),
    "INCR of one key": Work("incr", (REDIS, ETCD), keys=1),
    "INCR of many": Work("incr", (REDIS,)),
    "INCR spread over all nodes": Work("incr", (REDIS,), at=slice(3)),
    "lock and unlock": Work("lock", (REDIS, ETCD)),
    "lock and unlock spread over all nodes": Work("lock", (REDIS,), at=slice(3)),
    "GET, 1 client": Work("get", (LEASE, REDIS, ETCD), 1),
    "GET, 64 clients": Work("get", (LEASE, REDIS, ETCD)),
    "GET through a follower": Work("get", (REDIS,), at=slice(1, 2)),
    "GET spread over all nodes": Work("get", (REDIS,), at=slice(3)),
}


def wait_for_quiet(started: Collection[sides.Side]) -> None:
    """What one side does when its load ends is not to slow the next."""
    for _ in range(40):
        disk, cpu = sides.disk_bytes(), sum(side.cpu_us() for side in started)
        time.sleep(QUIET_S)
        if not sides.disk_bytes() - disk > QUIET_BYTES and sum(side.cpu_us() for side in started) - cpu < QUIET_CPU_US:
            return


def measure_once(side: sides.Side, w: Work, seconds: float) -> sides.Figures:
    pid = side.leader_pid()
    before = sides.cpu_us_of(pid)
    found = side.measure(side.load(w.kind, w.clients, w.pipeline, w.keys, seconds, w.at if side.cluster else slice(1)))
    return dict(found, leader_cpu=(sides.cpu_us_of(pid) - before) / max(found["done"], 1))


def measure(works: dict[str, Work], given: argparse.Namespace) -> Rounds:
    runs = collections.defaultdict(lambda: collections.defaultdict(list))
    with contextlib.ExitStack() as stack:
        started = {name: stack.enter_context(start()) for name, start in STARTS.items() if re.search(given.sides, name)}
        for side in started.values():
            side.fill(KEYS)
        if OURS in started and not given.young:
            sides.wear_in(started[OURS], KEYS)
        for title, w in list(works.items()) * given.rounds:
            for name in filter(started.get, (OURS, *w.others)):
                wait_for_quiet(started.values())
                found = measure_once(started[name], w, given.seconds)
                runs[title][name].append(found)
                print("%s, %s: %.0f/s" % (title, name, found["rate"]), file=sys.stderr)
    return {title: dict(row) for title, row in runs.items()}


def medians(runs: list[sides.Figures]) -> sides.Figures:
    rates = [run["rate"] for run in runs]
    return dict({figure: statistics.median(run[figure] for run in runs) for figure in runs[0]},
                least=min(rates), most=max(rates), refused=sum(run["refused"] for run in runs))


def print_figures(table: Table) -> None:
    print("| work | side | a second | least to most | p50 ms | p99 ms | CPU us | of the leader | disk bytes | MiB | refused |\n"
          + "| --- " * 11 + "|")
    for title, row in table.items():
        for i, (name, f) in enumerate(row.items()):
            print("| {} | {} | {rate:,.0f} | {least:,.0f} to {most:,.0f} | {p50:.2f} | {p99:.2f} | {cpu:,.0f} | {leader_cpu:,.1f} "
                  "| {disk:,.0f} | {mib:,.0f} | {refused} |".format("" if i else title, name, **f))


def print_ratios(rounds: Rounds, peer: str) -> None:
    """Each rate is divided by the peer's rate in the same round, because the machine's speed drifts."""
    print("\n| work | ratio to %s | least to most |\n| --- | --- | --- |" % peer)
    for title, row in rounds.items():
        for name in (OURS, LEASE):
            if paired := [ours["rate"] / theirs["rate"] for ours, theirs in zip(row.get(name, []), row.get(peer, []))]:
                print("| %s | %.2f | %.2f to %.2f |" % (
                    title + name.removeprefix(OURS), statistics.median(paired), min(paired), max(paired)))


def pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text, re.IGNORECASE)
    except re.error as e:
        raise argparse.ArgumentTypeError("'%s' is no regular expression: %s" % (text, e)) from e


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=7)
    parser.add_argument("--seconds", type=float, default=3, help="of one measurement")
    parser.add_argument("--work", type=pattern, default="", help="only what this regular expression finds")
    parser.add_argument("--sides", type=pattern, default="", help="likewise")
    parser.add_argument("--young", action="store_true", help="measure Holdfast before its log has been cut for the first time")
    parser.add_argument("--chart", default=os.path.join(sides.BUILD, "compare.svg"))
    given = parser.parse_args()
    works = {title: w for title, w in WORKS.items() if re.search(given.work, title)}
    if not works or not any(re.search(given.sides, name) for name in STARTS):
        parser.error("work is: %s. Sides are: %s" % ("; ".join(WORKS), "; ".join(STARTS)))
    sides.prepare()
    rounds = measure(works, given)
    table = {title: {name: medians(runs) for name, runs in row.items()} for title, row in rounds.items()}
    print_figures(table)
    for peer in (ETCD, REDIS):
        print_ratios(rounds, peer)
    with open(given.chart, "w") as f:
        f.write(chart.bars("Operations a second; each group has a scale of its own", OURS,
                           {title: {name: f["rate"] for name, f in row.items()} for title, row in table.items() if len(row) > 1}))
    print("\nThe chart is " + given.chart)


if __name__ == "__main__":
    main()
