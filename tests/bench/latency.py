#!/usr/bin/python3
"""latency.py - Holdfast and etcd with a delay between the nodes, and with one slow follower.

The peer links of both systems run through a delaying relay. Clients connect without delay. All figures are medians of
rounds, and each round measures every system in turn. HOLDFAST_BUILD selects the build, and TMPDIR the disk."""
import argparse
import collections
import contextlib
import multiprocessing
import os
import random
import re
import signal
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import compare
import delayed
import sides
from delayed import Member, System, print_table

KEYS = 10000
PAGE_BYTES = 4096
FSYNC_GAP_S = 0.002  # The shortest time between two measured fsyncs of a writer.
LONE_WRITE_MAX = 1.1  # Times the sum of a round trip and an fsync.
RATE_MIN = 0.7  # Times the rate without delay.
SLOW_LINK_MS = 100  # Added to the round trip of a slow follower.
FAST_LINK = 0.8  # The round trip of the fastest follower, relative to the others.
PAUSE_S = (0.07, 0.13)  # Longer than Holdfast's heartbeat interval.
FAULT_PERIOD_S = 0.137  # An intermittent fault lasts for half of this time. No timer of the servers divides it.


class Work(NamedTuple):
    kind: str
    clients: int
    at: slice  # Of the members, with the leader first.
    pauses: bool = False  # The cluster is idle before each request.


LEADER, FOLLOWER, ALL_BUT_LAST = slice(1), slice(1, 2), slice(-1)
LONE_WRITE, MANY_WRITES = "SET, 1 client", "SET, 1024 clients"
WORKS = {
    LONE_WRITE: Work("set", 1, LEADER),
    "SET after a pause": Work("set", 1, LEADER, pauses=True),
    "SET at a follower, 1 client": Work("set", 1, FOLLOWER),
    "GET, 1 client": Work("get", 1, LEADER),
    "GET at a follower, 1 client": Work("get", 1, FOLLOWER),
    "SET, 64 clients": Work("set", 64, LEADER),
    "GET, 64 clients": Work("get", 64, LEADER),
    "GET at a follower, 64 clients": Work("get", 64, FOLLOWER),
    MANY_WRITES: Work("set", 1024, LEADER),
}
# The last member is the slow one.
FAULT_WORKS = {
    LONE_WRITE: Work("set", 1, LEADER),
    "SET after a pause": Work("set", 1, LEADER, pauses=True),
    "GET, 1 client": Work("get", 1, LEADER),
    "SET at the other nodes, 1024 clients": Work("set", 1024, ALL_BUT_LAST),
}
ALL_WORKS = {**WORKS, **FAULT_WORKS}


class Fault(NamedTuple):
    stops: bool  # The follower gets SIGSTOP. Otherwise its link is slow.
    repeats: bool  # The fault comes and goes. In between, the follower is the fastest one.


NO_FAULT = "none"
FAULTS = {NO_FAULT: None, "slow link": Fault(False, False), "link fast and slow in turn": Fault(False, True),
          "stopped": Fault(True, False), "fastest and stopped in turn": Fault(True, True)}


class Case(NamedTuple):
    round_trip_ms: float
    work: str
    fault: str | None  # None for the cases of WORKS.
    system: str


Results = dict[Case, sides.Figures]
Floors = dict[float, sides.Figures]  # By the configured round trip.


# ---- What a write cannot avoid ----

def time_fsyncs(start: float, gap_s: float, n: int) -> list[float]:
    """Overwrites pages of a file that is already allocated, as the Raft log does, and returns the times in ms."""
    took = []
    with tempfile.TemporaryFile(buffering=0) as f:
        for _ in range(n):
            f.write(bytes(PAGE_BYTES))
        os.fsync(f.fileno())
        for i in range(n):
            time.sleep(max(0, start + i * gap_s - time.monotonic()))
            began = time.monotonic()
            os.pwrite(f.fileno(), b"x" * PAGE_BYTES, i * PAGE_BYTES)
            os.fdatasync(f.fileno())
            took.append((time.monotonic() - began) * 1000)
    return took


def fsync_ms(writers: int, round_trip_ms: float, seconds: float) -> float:
    """The median time of a write and an fsync. All writers start together, once per round trip, as followers do."""
    gap_s = max(FSYNC_GAP_S, round_trip_ms / 1000)
    with multiprocessing.get_context("fork").Pool(writers) as pool:
        task = (time.monotonic() + 0.05, gap_s, max(3, int(seconds / gap_s)))
        return statistics.median(ms for took in pool.starmap(time_fsyncs, [task] * writers, 1) for ms in took)


def ping_ms(port: int, seconds: float) -> float:
    side = sides.Side("template", lambda: [], lambda: [port])
    return side.measure(side.load("PING", 1, 1, 1, seconds))["p50"]


def measure_floor(system: System, round_trip_ms: float, seconds: float) -> sides.Figures:
    leader, *followers = system.members()
    return {"round_trip": ping_ms(system.probe_port, seconds / 2), "client": ping_ms(leader.port, seconds / 10),
            "fsync": fsync_ms(len(followers), round_trip_ms, seconds / 2)}


# ---- Slow followers ----

@contextlib.contextmanager
def repeating(switch: Callable[[bool], None]) -> Iterator[None]:
    def run() -> None:
        is_on = False
        while not done.wait(FAULT_PERIOD_S / 2):
            is_on = not is_on
            switch(is_on)

    done, thread = threading.Event(), threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@contextlib.contextmanager
def slowed(system: System, follower: Member, fault: Fault, round_trip_ms: float) -> Iterator[None]:
    fast_ms = round_trip_ms * (FAST_LINK - 0.5)

    def switch(is_on: bool) -> None:
        if fault.stops:
            os.kill(follower.pid, signal.SIGSTOP if is_on else signal.SIGCONT)
        else:
            system.relay.delay(follower.link, round_trip_ms / 2 + SLOW_LINK_MS if is_on else fast_ms)

    system.relay.delay(follower.link, fast_ms)
    switch(not fault.repeats)
    try:
        with repeating(switch) if fault.repeats else contextlib.nullcontext():
            yield
    finally:
        switch(False)
        system.relay.set_round_trip(round_trip_ms)


# ---- Measuring ----

def wait_for_members(system: System, members: list[Member]) -> None:
    """Lets followers catch up after the previous measurement. In etcd, a read at a follower waits for that."""
    if system.cluster is not None:
        system.cluster.wait_same_state()
    else:
        system.run("get", len(members), KEYS, 0, [m.port for m in members])


def run_with_pauses(system: System, kind: str, seconds: float, ports: list[int]) -> sides.Figures:
    runs: list[sides.Figures] = []
    end = time.monotonic() + seconds
    while not runs or time.monotonic() < end:
        time.sleep(random.uniform(*PAUSE_S))
        runs.append(system.run(kind, 1, KEYS, 0, ports))
    took = [run["p50"] for run in runs]
    return {"rate": len(runs) / seconds, "p50": statistics.median(took), "p99": max(took), "slowest": max(took),
            "refused": sum(run["refused"] for run in runs)}


def measure_case(system: System, case: Case, seconds: float) -> sides.Figures:
    work, fault = ALL_WORKS[case.work], FAULTS[case.fault or NO_FAULT]
    members = system.members()
    wait_for_members(system, members)
    ports = [m.port for m in members[work.at]]
    with slowed(system, members[-1], fault, case.round_trip_ms) if fault else contextlib.nullcontext():
        if work.pauses:
            found = run_with_pauses(system, work.kind, seconds, ports)
        else:
            found = system.run(work.kind, work.clients, KEYS, seconds, ports)
    print("%g ms, %s, %s, %s: %.0f/s, p50 %.2f ms" % (
        case.round_trip_ms, case.work, case.fault or "no fault", case.system, found["rate"], found["p50"]), file=sys.stderr)
    return found


def plan(given: argparse.Namespace) -> list[tuple[float, str, str | None]]:
    """The round trip, work and fault of each measurement. All rounds of a workload run together: figures that are
    compared are then close in time, and the background work after a heavy load does not disturb a lone request."""
    steps: list[tuple[float, str, str | None]] = []
    for work in filter(given.work.search, sorted(ALL_WORKS, key=lambda name: ALL_WORKS[name].clients)):
        if work in WORKS and given.only != "faults":
            steps += [(ms, work, None) for ms in given.round_trips] * given.rounds
        if work in FAULT_WORKS and given.only != "delays":
            steps += [(ms, work, fault) for ms in given.round_trips if ms in given.fault_round_trips for fault in FAULTS] * given.rounds
    return steps


def start_systems(stack: contextlib.ExitStack, n: int, given: argparse.Namespace) -> list[System]:
    systems = [stack.enter_context(delayed.holdfast(n, dict(given.set), program)) for program in [None, *given.against]]
    if not given.no_etcd:
        systems.append(stack.enter_context(delayed.etcd(n)))
    for system in systems:
        system.side().fill(KEYS)
        if system.cluster is not None and not given.young:
            sides.wear_in(system.side(), compare.KEYS)
    compare.wait_for_quiet([system.side() for system in systems])
    return systems


def measure(n: int, given: argparse.Namespace) -> tuple[Results, Floors]:
    runs, floors = collections.defaultdict(list), collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        systems = start_systems(stack, n, given)
        for ms, work, fault in plan(given):
            for system in systems:
                system.relay.set_round_trip(ms)
            if (work, fault) == (LONE_WRITE, None):
                floors[ms].append(measure_floor(systems[0], ms, given.seconds))
            for system in systems:
                case = Case(ms, work, fault, system.name)
                runs[case].append(measure_case(system, case, given.seconds))
    return ({case: compare.medians(found) for case, found in runs.items()},
            {ms: {name: statistics.median(f[name] for f in found) for name in found[0]} for ms, found in floors.items()})


# ---- Reporting ----

def verdict(ratio: float, is_met: bool) -> list[str]:
    return ["%.2f" % ratio, "yes" if is_met else "no"]


def figures(f: sides.Figures) -> list[str]:
    return "{rate:,.0f}|{least:,.0f} to {most:,.0f}|{p50:.2f}|{p99:.2f}|{slowest:.1f}|{refused:.0f}".format(**f).split("|")


def report(n: int, results: Results, floors: Floors) -> None:
    columns = ["per second", "range", "p50, ms", "p99, ms", "slowest, ms", "errors"]
    plain, faults, lone, many = [], [], [], []
    for case, f in results.items():
        ms = "%g" % case.round_trip_ms
        if case.fault is not None:
            base = results[case._replace(fault=NO_FAULT)]
            faults.append([ms, case.work, case.fault, case.system, *figures(f),
                           ", ".join("%.2f" % (f[name] / base[name]) for name in ("rate", "p50", "p99"))])
            continue
        plain.append([ms, case.work, case.system, *figures(f)])
        if case.work == LONE_WRITE:
            floor = floors[case.round_trip_ms]
            ratio = f["p50"] / (floor["round_trip"] + floor["fsync"])
            lone.append([ms, case.system, *("%.3f" % floor[name] for name in ("round_trip", "fsync", "client")),
                         "%.3f" % f["p50"], *verdict(ratio, ratio <= LONE_WRITE_MAX)])
        undelayed = results.get(case._replace(round_trip_ms=0))
        if case.work == MANY_WRITES and case.round_trip_ms > 0 and undelayed:
            ratio, ceiling = f["rate"] / undelayed["rate"], WORKS[MANY_WRITES].clients * 1000 / case.round_trip_ms
            many.append([ms, case.system, *map("{:,.0f}".format, (f["rate"], ceiling)), *verdict(ratio, ratio > RATE_MIN)])
    print("\n%d nodes" % n)
    print_table(["round trip, ms", "work", "system", *columns], plain)
    print_table(["round trip, ms", "system", "measured round trip", "fsync of %d writers" % (n - 1), "client's round trip",
                 "lone write", "relative to round trip + fsync", "at most %g" % LONE_WRITE_MAX], lone)
    print_table(["round trip, ms", "system", MANY_WRITES, "ceiling", "relative to no delay", "above %g" % RATE_MIN], many)
    print_table(["round trip, ms", "work", "one follower", "system", *columns, "rate, p50, p99 relative to none"], faults)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", choices=(3, 5), default=[3, 5], help="cluster sizes (default: 3 5)")
    parser.add_argument("--round-trips", type=float, nargs="+", default=[0, 1, 10], metavar="MS", help="(default: 0 1 10)")
    parser.add_argument("--fault-round-trips", type=float, nargs="+", default=[1, 10], metavar="MS",
                        help="the round trips at which a follower is also made slow (default: 1 10)")
    parser.add_argument("--only", choices=("delays", "faults"), help="measure only without, or only with, a slow follower")
    parser.add_argument("--work", type=compare.pattern, default=re.compile(""), help="a regular expression that selects workloads")
    parser.add_argument("--rounds", type=sides.count, default=3, help="(default: 3)")
    parser.add_argument("--seconds", type=float, default=1, help="the length of one measurement (default: 1)")
    parser.add_argument("--set", type=delayed.setting, action="append", default=[], metavar="NAME=VALUE", help="a setting of Holdfast")
    parser.add_argument("--against", action="append", default=[], metavar="HOLDFASTD", help="also measure this binary, for a paired run")
    parser.add_argument("--no-etcd", action="store_true", help="do not measure etcd")
    parser.add_argument("--young", action="store_true", help="do not wait until Holdfast has compacted its log once")
    given = parser.parse_args()
    if not plan(given):
        parser.error("the options select no workload; the workloads are: " + "; ".join(ALL_WORKS))
    delayed.prepare()
    for n in given.nodes:
        report(n, *measure(n, given))


if __name__ == "__main__":
    main()
