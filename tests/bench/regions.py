#!/usr/bin/python3
"""regions.py - Holdfast with the round trips of links between regions: elections, throughput, failover and snapshots.

The peer links run through the relay of latency.py. HOLDFAST_BUILD selects the build, and TMPDIR the disk."""
import argparse
import os
import statistics
import sys
import time
from collections.abc import Callable

import delayed
import failover
import sides
from cluster import Cluster, wait_for
from delayed import System
from load import Load

KEYS = 10000
MIB = 1 << 20
Row = dict[str, str]


def term(cluster: Cluster) -> int:
    return max(int(node.info()["term"]) for node in cluster.up())


def measure_load(system: System, cluster: Cluster, given: argparse.Namespace) -> Row:
    first_term, row, errors = term(cluster), {}, 0.0
    leader, follower, *_ = system.members()
    for title, clients, member in (("1 client", 1, leader), ("1 client at a follower", 1, follower), ("1024 clients", 1024, leader)):
        found = system.run("set", clients, KEYS, given.seconds, [member.port])
        row["SET, %s: per second, p50, p99" % title] = "{rate:,.0f}, {p50:.0f} ms, {p99:.0f} ms".format(**found)
        errors += found["refused"]
    return {**row, "errors": "%d" % errors, "elections": "%d" % (term(cluster) - first_term)}


def measure_far_follower(system: System, cluster: Cluster, given: argparse.Namespace) -> Row:
    """The other nodes are close to each other, so the leader appends many entries in one round trip to the far one."""
    leader, *_, far = system.members()
    for member in system.members():
        if member != far:
            system.relay.delay(member.link, 0)
    system.relay.delay(far.link, given.round_trip_ms)
    found = system.run("set", 64, KEYS, given.seconds, [leader.port])
    began = time.monotonic()
    cluster.wait_same_state(120)
    lag_s = time.monotonic() - began
    system.relay.set_round_trip(given.round_trip_ms)
    return {"SET per second with one far follower": "{rate:,.0f}".format(**found), "its lag afterward": "%.2f s" % lag_s}


def measure_failover(system: System, cluster: Cluster, given: argparse.Namespace) -> Row:
    row = {}
    with Load(cluster.nodes, per_node=1) as load:
        load.wait_done(3)
        for how, is_silent in (("killed", False), ("silent", True)):
            first_term = term(cluster)
            took = failover.pauses(cluster, load, given.failovers, is_silent)
            row["%s leader: median, worst, terms" % how] = "%.2f s, %.2f s, %.1f" % (
                statistics.median(took), max(took), (term(cluster) - first_term) / given.failovers)
    return row


def measure_snapshot(system: System, cluster: Cluster, given: argparse.Namespace) -> Row:
    """Times the transfer and the installation of a snapshot, but not its creation."""
    system.relay.set_round_trip(0)
    leader, follower = cluster.wait_leader(), cluster.followers()[0]
    follower.kill()
    with leader.wire() as wire:
        for i in range(given.snapshot_mib * 16):
            wire.call("SET", "large:%d" % i, os.urandom(MIB // 16))
    wait_for(lambda: int(leader.info()["first_index"]) > 1, 60, "the leader to compact its log")
    system.relay.set_round_trip(given.round_trip_ms, given.mbit)
    follower.start()
    line = wait_for(lambda: [text for text in leader.log_text().splitlines() if " bytes in " in text], 300, "the snapshot")[-1]
    size, _, _, seconds, _ = line.split()[-5:]
    return {"snapshot": "%.1f MiB in %s s" % (int(size) / MIB, seconds), "MiB per second": "%.1f" % (int(size) / MIB / float(seconds))}


PARTS: dict[str, Callable[[System, Cluster, argparse.Namespace], Row]] = {
    "load": measure_load, "far": measure_far_follower, "failover": measure_failover, "snapshot": measure_snapshot}
# With these settings, a follower needs a snapshot after a short absence.
SHORT_LOG = {"log_keep_entries": "64", "checkpoint_bytes": "16m"}


def measure(part: str, given: argparse.Namespace) -> Row:
    settings = {**(SHORT_LOG if part == "snapshot" else {}), **dict(given.set)}
    with delayed.holdfast(given.nodes, settings, given.program, given.round_trip_ms) as system:
        assert system.cluster is not None
        row = PARTS[part](system, system.cluster, given)
    print("%g ms: %s" % (given.round_trip_ms, row), file=sys.stderr)
    return row


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, choices=(3, 5), default=3, help="(default: 3)")
    parser.add_argument("--round-trips", type=float, nargs="+", default=[50, 100, 200], metavar="MS", help="(default: 50 100 200)")
    parser.add_argument("--only", choices=PARTS, nargs="+", default=list(PARTS), help="(default: all)")
    parser.add_argument("--seconds", type=float, default=4, help="the length of each load (default: 4)")
    parser.add_argument("--failovers", type=sides.count, default=10, help="of each kind (default: 10)")
    parser.add_argument("--snapshot-mib", type=sides.count, default=64, help="(default: 64)")
    parser.add_argument("--mbit", type=float, default=0, help="the bandwidth of a snapshot's link, in Mbit/s (default: no limit)")
    parser.add_argument("--set", type=delayed.setting, action="append", default=[], metavar="NAME=VALUE", help="a setting of Holdfast")
    parser.add_argument("--program", metavar="HOLDFASTD", help="measure this binary instead")
    given = parser.parse_args()
    delayed.prepare()
    table: dict[str, list[str]] = {}
    for given.round_trip_ms in given.round_trips:
        for part in given.only:
            for title, cell in measure(part, given).items():
                table.setdefault(title, []).append(cell)
    delayed.print_table(["round trip", *("%g ms" % ms for ms in given.round_trips)], [[title, *cells] for title, cells in table.items()])


if __name__ == "__main__":
    main()
