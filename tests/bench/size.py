#!/usr/bin/python3
"""size.py - three nodes as data grows. For each number of keys the cluster is filled; then 64 clients write and read random ones
at the leader, and a follower is killed under writes and started again, between merges and during one. "Merging" is while a node has the state file written.
A key takes about 260 bytes of the cache, and 2 KiB of the disk for all nodes. HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import glob
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

import sides
from cluster import Cluster, Node, wait_for
from state_file import size_of

LONG_S = 3600
SLICE_S = 2
CLIENTS = 64
STAGE_S = 240  # Waited for a stage of a merge; a small state file may never be seen in one.
# Work, keys, cache_bytes. The TTLs are spread over an hour.
CASES = {"1m": ("set", 1000000, "512m"), "10m": ("set", 10000000, "4g"), "4x-cache": ("set", 1000000, "72m"), "ttl": ("ttl", 1000000, "1g")}


def last_written(c: Cluster) -> int:
    return max(os.stat(path).st_mtime_ns for path in glob.glob(c.dir + "/*/state.db") + glob.glob(c.dir + "/*/state.db-wal"))


def writes(side: sides.Side, work: str, keys: int, seconds: int) -> list[sides.Figures]:
    slices = []
    for _ in range(max(1, seconds // SLICE_S)):
        before = last_written(side.cluster)
        found = side.measure(side.load(work, CLIENTS, 1, keys, SLICE_S))
        slices.append(dict(found, merging=last_written(side.cluster) != before))
    return slices


def between_merges(node: Node) -> bool:
    return size_of(node, "state.db-wal") < size_of(node, "state.db") / 8


def during_a_merge(node: Node) -> bool:
    return size_of(node, "state.db-wal") > size_of(node, "state.db") / 2


def evict(node: Node) -> None:
    """Its files from the system's memory."""
    for path in glob.glob(node.dir + "/*"):
        with open(path, "rb") as f:
            os.fsync(f.fileno())
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def start_s(side: sides.Side, work: str, keys: int, stage: Callable[[Node], bool], cold: bool = False) -> float:
    """From the start of a follower that was killed under writes until it answers. Cold: as after a reboot."""
    node = side.cluster.followers()[0]
    with subprocess.Popen(side.load(work, CLIENTS, 1, keys, LONG_S), stdout=subprocess.DEVNULL) as load:
        time.sleep(SLICE_S)
        until = time.monotonic() + STAGE_S
        wait_for(lambda: stage(node) or time.monotonic() > until, LONG_S, stage.__name__)
        if not stage(node):
            print("not killed", stage.__name__.replace("_", " "), file=sys.stderr)
        node.kill()
        load.kill()
    if cold:
        evict(node)
    began = time.monotonic()
    node.start()
    wait_for(lambda: node.call("DBSIZE"), LONG_S, "the follower to answer")
    return time.monotonic() - began


def measure(name: str, given: argparse.Namespace) -> None:
    work, keys, cache = CASES.get(name) or ("set", int(name), None)
    with sides.holdfast(**dict([("cache_bytes", cache)] + [s.split("=", 1) for s in given.settings.split(",") if s])) as side:
        while side.cluster.wait_leader().call("DBSIZE") < keys:
            side.fill(keys)
            sides.wait_merged(side.cluster, 1 << 20)
        gets = side.measure(side.load("get", CLIENTS, 1, keys, SLICE_S))
        while work == "ttl" and side.cluster.wait_leader().call("DBSIZE") < 1.8 * keys:
            side.measure(side.load(work, 8, 128, keys, SLICE_S))
        slices = writes(side, work, keys, given.seconds)
        starts = [start_s(side, work, keys, stage) for stage in (between_merges, during_a_merge) * given.kills]
        cold = start_s(side, work, keys, during_a_merge, cold=True)
    p99 = [[s["p99"] for s in slices if s["merging"] == merging] for merging in (False, True)]
    each = [sum(s[figure] * s["done"] for s in slices) / sum(s["done"] for s in slices) for figure in ("cpu", "disk")]
    print("| {} | {:,.0f} | {} | {} | {:,.0f} | {:.0f} | {:,.0f} | {} | {:,.0f} | {:,.0f} | {:.2f} | {:.2f} | {:.2f} |".format(
        name, statistics.mean(s["rate"] for s in slices), *("%.1f" % statistics.median(p) if p else "-" for p in p99),
        max(s["slowest"] for s in slices), *each, sum(s["refused"] for s in slices), gets["rate"], slices[-1]["mib"] / 3,
        statistics.median(starts), max(starts), cold), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=list(CASES), help="%s, or numbers of keys" % ", ".join(CASES))
    parser.add_argument("--seconds", type=sides.count, default=180, help="of writes; a merge begins after half of flush_interval_ms at the latest")
    parser.add_argument("--kills", type=sides.count, default=1, help="at each stage")
    parser.add_argument("--settings", default="", help="of the nodes: name=value,...")
    given = parser.parse_args()
    if not all(name in CASES or name.isdigit() for name in given.cases):
        parser.error("a case is %s or a number" % ", ".join(CASES))
    if not all("=" in s for s in given.settings.split(",") if s):
        parser.error("a setting is name=value")
    sides.prepare()
    print("| keys | SET/s | p99 ms | p99 merging | slowest | CPU us | disk bytes | refused | GET/s | MiB a node | start s | slowest | cold |\n" + "| --- " * 13 + "|")
    for name in given.cases:
        measure(name, given)


if __name__ == "__main__":
    main()
