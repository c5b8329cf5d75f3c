#!/usr/bin/python3
"""coordination.py - lock handoffs, watch latency and the cost of idle workers, on three Holdfast nodes and on three
etcd nodes with default settings. Each measurement starts a new cluster, and only one cluster runs at a time.
Prints the medians of all rounds. HOLDFAST_BUILD selects another build, and TMPDIR the disk."""
import argparse
import collections
import glob
import json
import os
import statistics
import subprocess
import sys
import time
from typing import NamedTuple

import sides
from cluster import BUILD  # sides has put its directory on the path.

WORKERS = os.path.join(BUILD, "bench_workers")
OURS, ETCD = "Holdfast", "etcd"
STARTS = {OURS: sides.holdfast, ETCD: sides.etcd}
TARGET = 5


class Work(NamedTuple):
    kind: str
    workers: int
    seconds: int
    nodes: int  # Workers connect to this many nodes, of which the first is the leader.


WORKS = {
    "lock, all nodes": Work("lock", 64, 3, 3),
    "lock, leader": Work("lock", 64, 3, 1),
    "watch, all nodes": Work("watch", 1000, 3, 3),
    "idle, all nodes": Work("idle", 10000, 10, 3),
    "idle, leader": Work("idle", 10000, 10, 1),
}
# For each kind of work: a figure's key, its title, and whether the target applies to it.
FIGURES = {
    "lock": [("rate", "handoffs per second", True), ("cpu_each", "CPU per handoff, ms", False)],
    "watch": [("last", "last watcher, ms", True), ("median", "median watcher, ms", True),
              ("first", "first watcher, ms", False), ("cpu_each", "CPU per write, ms", False)],
    "idle": [("cpu", "CPU, % of a core", True), ("memory", "memory, MiB", True), ("disk", "disk writes, KiB/s", True),
             ("p50", "median renewal, ms", False)],
}


class Usage(NamedTuple):
    """The counters of all nodes of a cluster."""
    time_s: float
    cpu_s: float
    resident_mib: float
    written_bytes: float  # By all processes, so that the file system's journal counts.

    @classmethod
    def of(cls, side: sides.Side) -> "Usage":
        return cls(time.monotonic(), side.cpu_us() / 1e6, sum(map(sides.resident_mib, side.pids())), sides.disk_bytes())


def measure(side: sides.Side, work: Work) -> sides.Figures:
    ports = side.ports()[:work.nodes]
    empty = Usage.of(side)
    line = [WORKERS, side.dialect, work.kind, *map(str, (work.workers, work.seconds, *ports))]
    with subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as workers:
        assert workers.stdout is not None
        workers.stdout.readline()
        start = Usage.of(side)
        result = workers.stdout.readline()
        end = Usage.of(side)
    if workers.returncode != 0:
        sys.exit("%s exited with status %d" % (" ".join(line), workers.returncode))
    found, seconds, cpu_s = json.loads(result), end.time_s - start.time_s, end.cpu_s - start.cpu_s
    return dict(found, cpu=100 * cpu_s / seconds, cpu_each=1000 * cpu_s / found["done"],
                memory=end.resident_mib - empty.resident_mib,
                disk=(end.written_bytes - start.written_bytes) / 1024 / seconds)


def number(value: float) -> str:
    return "{:,.0f}".format(value) if value >= 100 else "%.3g" % value


def print_table(runs: dict[str, dict[str, list[sides.Figures]]]) -> None:
    print("| Work | Figure | Holdfast | etcd | Times better | At least %d |\n" % TARGET + "| --- " * 6 + "|")
    for title, row in runs.items():
        for key, figure, has_target in FIGURES[WORKS[title].kind]:
            medians = {name: statistics.median(run[key] for run in row[name]) for name in row}
            cells = [number(medians[name]) if name in medians else "-" for name in STARTS] + ["-", ""]
            if len(medians) == 2:
                larger, smaller = (OURS, ETCD) if key == "rate" else (ETCD, OURS)
                ratio = medians[larger] / medians[smaller] if medians[smaller] > 0 else float("inf")
                cells[2:] = ["%.1f" % ratio, "" if not has_target else "yes" if ratio >= TARGET else "no"]
            print("| %s |" % " | ".join([title, figure, *cells]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=3)
    parser.add_argument("--seconds", type=sides.count, help="of one measurement (default: 3, and 10 for idle workers)")
    parser.add_argument("--workers", type=sides.count, help="(default: 64 contenders, 1000 watchers, 10000 idle)")
    parser.add_argument("--work", default="", help="only the work whose title contains this text")
    parser.add_argument("--side", choices=STARTS, help="only this system")
    given = parser.parse_args()
    works = {title: w._replace(seconds=given.seconds or w.seconds, workers=given.workers or w.workers)
             for title, w in WORKS.items() if given.work in title}
    if not works:
        parser.error("no work matches '%s'; the titles are: %s" % (given.work, "; ".join(WORKS)))
    sides.prepare()
    subprocess.run([*sides.COMPILE, "-o", WORKERS,
                    *glob.glob(sides.HERE + "/workers*.c"), "-lnghttp2"], check=True)
    runs: dict[str, dict[str, list[sides.Figures]]] = {title: collections.defaultdict(list) for title in works}
    for title, work in list(works.items()) * given.rounds:
        for name in [given.side] if given.side else STARTS:
            with STARTS[name]() as side:
                found = measure(side, work)
            runs[title][name].append(found)
            print("%s, %s:" % (title, name), *("%s=%s" % (k, number(v)) for k, v in found.items()), file=sys.stderr)
    print_table(runs)


if __name__ == "__main__":
    main()
