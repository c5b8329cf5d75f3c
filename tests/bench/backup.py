#!/usr/bin/python3
"""Compare the cost of SAVE in two builds, and that of SQLite's VACUUM INTO on the same state.

HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import os
import sqlite3
import statistics
import threading
import time
from contextlib import closing

import sides
from cluster import Cluster, Node
from releases import program_prefix

BATCH = 1000
Sample = tuple[float, float, float, float]  # Seconds, CPU seconds, MiB, and the 99th percentile of a write in ms.


def cpu_s(node: Node) -> float:
    assert node.process is not None
    with open(f"/proc/{node.process.pid}/stat", encoding="utf-8") as stat:
        return sum(map(int, stat.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def save(node: Node) -> Sample:
    """One client writes 200 times a second meanwhile."""
    saver = threading.Thread(target=lambda: node.call("SAVE", timeout=600))
    began, began_cpu, writes_ms = time.monotonic(), cpu_s(node), []
    with node.wire(60) as wire:
        saver.start()
        while saver.is_alive():
            sent = time.monotonic()
            wire.call("INCR", "counter")
            writes_ms.append(1000 * (time.monotonic() - sent))
            time.sleep(0.005)
    return (time.monotonic() - began, cpu_s(node) - began_cpu, os.path.getsize(node.dir + "/dump.db") / 2**20,
            sorted(writes_ms)[len(writes_ms) * 99 // 100])


def vacuum(node: Node) -> Sample:
    """This is only the copy, without pacing, fsync and verification."""
    began, began_cpu, target = time.monotonic(), time.process_time(), node.dir + "/vacuumed.db"
    with closing(sqlite3.connect(node.dir + "/dump.db")) as db:
        db.execute("VACUUM INTO ?", (target,))
    sample = time.monotonic() - began, time.process_time() - began_cpu, os.path.getsize(target) / 2**20, 0
    os.remove(target)
    return sample


def report(name: str, samples: list[Sample]) -> None:
    print(f"| {name} |", *(f"{statistics.median(column):.1f} |" for column in zip(*samples)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", required=True, help="the directory of the other build")
    parser.add_argument("--keys", type=sides.count, default=1_000_000, help="of 100 bytes; a tenth have a TTL")
    parser.add_argument("--rounds", type=sides.count, default=3)
    given = parser.parse_args()
    print("| Copy | Median, s | CPU time, s | File, MiB | p99 of a write, ms |")
    print("| --- | --- | --- | --- | --- |")
    c = Cluster(1)
    node = c.nodes[0]
    own, node.prefix = node.prefix, program_prefix(os.path.join(given.against, "holdfastd"))
    with c:
        with c.wait_leader().wire(600) as wire:
            for first in range(0, given.keys, BATCH):
                numbers = range(first, min(first + BATCH, given.keys))
                wire.call("MSET", *[word for i in numbers for word in (f"key:{i}", f"v{i:099}")])
                wire.pipeline([("EXPIRE", f"key:{i}", 86400 + i % 9973) for i in numbers[::10]])
            wire.call("SAVE")
        report("the other build", [save(node) for _ in range(given.rounds)])
        report("VACUUM INTO alone", [vacuum(node) for _ in range(given.rounds)])
        node.kill()
        node.prefix = own
        node.start()
        c.wait_ready(600).call("SAVE", timeout=600)
        report("this build", [save(node) for _ in range(given.rounds)])


if __name__ == "__main__":
    main()
