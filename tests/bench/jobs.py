#!/usr/bin/python3
"""jobs.py [rate] [handoff] [backlog] - the speed of job queues on three nodes. Figures are medians.

rate     empty jobs per second that 64 workers complete: connections of one C program, Lua processes, and BullMQ on one
         Redis that fsyncs every write. It needs Node.js, and installs BullMQ from npm into the build directory
handoff  the log entries and the time from a put until an idle worker has the job
backlog  the leader's CPU time for a take, with 20 jobs and with a million that wait, are delayed or are in blocked groups"""
import json
import statistics
import subprocess
import sys
import time

import scripts
import sides
import lua_programs
from cluster import wait_for
from wire import Wire

WORKERS = 64
ROUNDS = 5
SECONDS = 3
JOBS = 50000
BULLMQ_JOBS = 20000
MILLION = 1000000
CHUNK = 1000
TAKES = 1600
LUA_WORKER = "state.queue('bench').work(function() end, {until_empty = true})"


def fields(reply: list) -> dict:
    return dict(zip((name.decode() for name in reply[::2]), reply[1::2]))


def fill(wire: Wire, jobs: int, *options: object) -> None:
    for at in range(0, jobs, CHUNK):
        wire.call("QUEUE", "PUTMANY", "bench", *options, "JOBS", *["raw", ""] * min(CHUNK, jobs - at))


def reset(wire: Wire) -> None:
    wire.call("QUEUE", "DELETE", "bench", "FORCE")
    wire.call("QUEUE", "CONFIG", "bench", "MAXJOBS", 2 * MILLION)


def driver_rate(side: sides.Side, wire: Wire) -> float:
    reset(wire)
    fill(wire, 4 * JOBS)
    line = [sides.DRIVER, "jobs", "set", *map(str, (WORKERS, 1, 1, SECONDS, side.ports()[0]))]
    return json.loads(subprocess.check_output(line))["rate"]


def lua_rate(side: sides.Side, wire: Wire) -> float:
    reset(wire)
    wire.call("QUEUE", "PAUSE", "bench")
    fill(wire, JOBS)
    workers = [lua_programs.start(side.cluster, LUA_WORKER) for _ in range(WORKERS)]
    wait_for(lambda: sum(int(n.info("clients")["blocked_clients"]) for n in side.cluster.nodes) == WORKERS, 60, "the workers")
    began = time.monotonic()
    wire.call("QUEUE", "RESUME", "bench")
    for worker in workers:
        lua_programs.finish(worker)
    return fields(wire.call("QUEUE", "INFO", "bench"))["total-done"] / (time.monotonic() - began)


def bullmq_rate(redis: sides.Side) -> float:
    return float(scripts.run_node("jobs_bullmq.js", redis.ports()[0], WORKERS, BULLMQ_JOBS))


def rate(side: sides.Side, wire: Wire) -> None:
    with sides.redis() as redis:
        rounds = [(driver_rate(side, wire), lua_rate(side, wire), bullmq_rate(redis)) for _ in range(ROUNDS)]
    for i, name in enumerate(("64 connections", "64 Lua processes", "BullMQ, concurrency 64")):
        print("%-26s %7.0f jobs/s, %.2f times BullMQ (rounds: %s)" % (
            name, statistics.median(r[i] for r in rounds), statistics.median(r[i] / r[2] for r in rounds),
            " ".join("%.0f" % r[i] for r in rounds)), flush=True)


def handoff(side: sides.Side, wire: Wire) -> None:
    leader, follower = side.cluster.wait_leader(), side.cluster.followers()[0]
    reset(wire)
    session = wire.call("SESSION", "OPEN", "TTL", 600000)
    entries, times, sets = [], [], []
    with follower.wire() as worker:
        for _ in range(200):
            worker.send("QUEUE", "TAKE", "bench", session, "WAIT", 10000)
            wait_for(lambda: follower.info("clients")["blocked_clients"] == "1", 10, "the worker to block")
            follower.call("SET", "barrier", 1)
            index, began = int(leader.info()["last_index"]), time.monotonic()
            wire.call("QUEUE", "PUT", "bench", "")
            worker.reply()
            times.append(time.monotonic() - began)
            entries.append(int(leader.info()["last_index"]) - index)
            began = time.monotonic()
            worker.call("SET", "key", 1)
            sets.append(time.monotonic() - began)
    wire.call("SESSION", "CLOSE", session)
    print("from a put to an idle worker at a follower: %.0f log entries, %.2f ms; one SET there: %.2f ms" % (
        statistics.median(entries), 1000 * statistics.median(times), 1000 * statistics.median(sets)), flush=True)


def take_us(side: sides.Side, wire: Wire, session: int, depth: int) -> float:
    """Only the takes are measured. New jobs then replace those that were taken."""
    pid, samples = side.cluster.wait_leader().process.pid, []
    for _ in range(TAKES // 16 if depth > 1 else TAKES // 4):
        before = int(sides.words_of("/proc/%d/task/%d/schedstat" % (pid, pid))[0])
        jobs = [fields(reply) for reply in wire.pipeline([("QUEUE", "TAKE", "bench", session)] * depth)]
        wire.call("PING")  # The kernel updates the counter when the thread sleeps.
        samples.append((int(sides.words_of("/proc/%d/task/%d/schedstat" % (pid, pid))[0]) - before) / 1000 / depth)
        wire.pipeline([("QUEUE", "COMPLETE", "bench", job["id"], job["token"]) for job in jobs] + [("QUEUE", "PUT", "bench", "")] * depth)
    return statistics.median(samples)


def block_groups(wire: Wire, session: int) -> None:
    for group in range(1000):
        fill(wire, MILLION // 1000, "GROUP", group, "PRIORITY", 1)
        wire.call("QUEUE", "TAKE", "bench", session)


def backlog(side: sides.Side, wire: Wire) -> None:
    backlogs = {"none": lambda: None, "a million waiting": lambda: fill(wire, MILLION),
                "a million delayed": lambda: fill(wire, MILLION, "DELAY", 86400000),
                "a million in blocked groups": lambda: block_groups(wire, session)}
    print("%-30s %20s %20s" % ("CPU of a take, 20 jobs and", "alone", "16 in a pipeline"))
    base: list[float] = []
    for name, prepare in backlogs.items():
        reset(wire)
        session = wire.call("SESSION", "OPEN", "TTL", 600000)
        prepare()
        fill(wire, 20)
        found = [statistics.median(take_us(side, wire, session, depth) for _ in range(3)) for depth in (1, 16)]
        base = base or found
        print("%-30s %s" % (name, " ".join("%10.1f us, %.2fx" % (us, us / first) for us, first in zip(found, base))), flush=True)
        wire.call("SESSION", "CLOSE", session)


def main() -> None:
    known = {"rate": rate, "handoff": handoff, "backlog": backlog}
    if not set(sys.argv[1:]) <= set(known):
        sys.exit(__doc__)
    sides.prepare()
    with sides.holdfast() as side:
        wait_for(lambda: int(side.cluster.wait_leader().info()["feature_level"]) >= 3, 20, "feature level 3")
        with Wire(side.ports()[0], 60) as wire:
            for name in sys.argv[1:] or known:
                known[name](side, wire)


if __name__ == "__main__":
    main()
