#!/usr/bin/python3
"""jobs.py [rate] [handoff] [backlog] [throttled] - the speed of job queues on three nodes. Figures are medians.

rate     empty jobs per second that 64 workers complete: connections of one C program, Lua processes, and BullMQ on one
         Redis that fsyncs every write. It needs Node.js 26, and installs BullMQ from npm into the build directory
handoff  the log entries and the time from a put until an idle worker has the job
backlog  the leader's CPU time for a take, with 20 jobs and with a million that wait, are delayed or are in blocked groups
throttled  the same for a million jobs that flow control holds back, and for takes that return nothing because of a rate.
         Rounds alternate between the two queues"""
import json
import statistics
import subprocess
import sys
import time

import scripts
import sides
import lua_programs
from cluster import wait_for
from levels import wait_level
from replies import fields
from wire import Wire

WORKERS = 64
ROUNDS = 5
SECONDS = 3
JOBS = 50000
BULLMQ_JOBS = 20000
MILLION = 1000000
CHUNK = 1000
TAKES = 1600
GROUPS = 1000
DAY_MS = 86400000
AT_RATE = "at its rate"  # Begins the names of the queues from which no job can be taken.
LUA_WORKER = "state.queue('bench').work(function() end, {until_empty = true})"


def fill(wire: Wire, jobs: int, *options: object, queue: str = "bench") -> None:
    for at in range(0, jobs, CHUNK):
        wire.call("QUEUE", "PUTMANY", queue, *options, "JOBS", *["raw", ""] * min(CHUNK, jobs - at))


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
    print("the Lua processes reach %.2f of the connections' rate" % statistics.median(r[1] / r[0] for r in rounds), flush=True)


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


def take_us(side: sides.Side, wire: Wire, session: int, depth: int, queue: str = "bench", takes: int = TAKES) -> float:
    """Only the takes are measured. New jobs then replace those that were taken, in the same groups."""
    pid, samples = side.cluster.wait_leader().process.pid, []
    for _ in range(takes // 16 if depth > 1 else takes // 4):
        before = sides.scheduled_us(pid, pid)
        replies = wire.pipeline([("QUEUE", "TAKE", queue, session)] * depth)
        wire.call("PING")  # The kernel updates the counter when the thread sleeps.
        samples.append((sides.scheduled_us(pid, pid) - before) / depth)
        assert all((reply is None) == queue.startswith(AT_RATE) for reply in replies), replies
        jobs = [fields(reply) for reply in replies if reply]
        wire.pipeline([("QUEUE", "COMPLETE", queue, job["id"], job["token"]) for job in jobs] +
                      [("QUEUE", "PUT", queue, "", *(("GROUP", job["group"]) if job["group"] else ())) for job in jobs])
    return statistics.median(samples)


def block_groups(wire: Wire, session: int) -> None:
    for group in range(1000):
        fill(wire, MILLION // 1000, "GROUP", group, "PRIORITY", 1)
        wire.call("QUEUE", "TAKE", "bench", session)


def backlog(side: sides.Side, wire: Wire) -> None:
    backlogs = {"none": lambda: None, "a million waiting": lambda: fill(wire, MILLION),
                "a million delayed": lambda: fill(wire, MILLION, "DELAY", DAY_MS),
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


def at_its_rate(wire: Wire, session: int, queue: str, jobs: int) -> None:
    wire.call("QUEUE", "CONFIG", queue, "RATE", 1, "PER", DAY_MS)
    fill(wire, jobs + 1, queue=queue)
    wire.call("QUEUE", "TAKE", queue, session)


def below_its_rate(wire: Wire, _: int, queue: str, jobs: int) -> None:
    wire.call("QUEUE", "CONFIG", queue, "RATE", MILLION, "PER", DAY_MS)
    fill(wire, jobs, queue=queue)


def in_rotation(wire: Wire, _: int, queue: str, jobs: int) -> None:
    """Every group has two jobs or more, so that it gets a turn."""
    wire.call("QUEUE", "CONFIG", queue, "FAIR", 1, "PERGROUP", 2)
    groups = min(jobs // 2, GROUPS)
    for group in range(groups):
        fill(wire, jobs // groups, "GROUP", group, queue=queue)


def behind_active_jobs(wire: Wire, _: int, queue: str, jobs: int) -> list[dict]:
    """Returns the active jobs. Twenty more jobs of a lower priority can be taken."""
    wire.call("QUEUE", "CONFIG", queue, "FAIR", 1, "ORDERED", 1)
    groups = min(jobs // 2, GROUPS)
    for group in range(groups):
        fill(wire, jobs // groups, "GROUP", group, "PRIORITY", 1, queue=queue)
    fill(wire, 20, queue=queue)
    holder = wire.call("SESSION", "OPEN", "TTL", 3600000)
    return [fields(reply) for reply in wire.pipeline([("QUEUE", "TAKE", queue, holder)] * groups)]


def behind_retries(wire: Wire, session: int, queue: str, jobs: int) -> None:
    wire.pipeline([("QUEUE", "FAIL", queue, job["id"], job["token"], "", "DELAY", DAY_MS)
                   for job in behind_active_jobs(wire, session, queue, jobs)])


def throttled(side: sides.Side, wire: Wire) -> None:
    cases = {AT_RATE: at_its_rate, "below its rate": below_its_rate, "fair, in rotation": in_rotation,
             "fair, behind active jobs": behind_active_jobs, "ordered, behind retries": behind_retries}
    print("%-30s %32s %32s" % ("CPU of a take, 20 and a million", "alone", "16 in a pipeline"))
    for name, prepare in cases.items():
        session, queues = wire.call("SESSION", "OPEN", "TTL", 3600000), {"%s:%d" % (name, n): n for n in (20, MILLION)}
        for queue, jobs in queues.items():
            wire.call("QUEUE", "CONFIG", queue, "MAXJOBS", 2 * MILLION)
            prepare(wire, session, queue, jobs)
        cells = []
        for depth in (1, 16):
            rounds = [[take_us(side, wire, session, depth, queue, TAKES // 4) for queue in queues] for _ in range(2 * ROUNDS)]
            few, many = (statistics.median(column) for column in zip(*rounds))
            cells.append("%8.1f us %8.1f us %7.2fx" % (few, many, many / few))
        print("%-30s %s" % (name, " ".join(cells)), flush=True)
        for queue in queues:
            wire.call("QUEUE", "DELETE", queue, "FORCE")


def main() -> None:
    known = {"rate": rate, "handoff": handoff, "backlog": backlog, "throttled": throttled}
    if not set(sys.argv[1:]) <= set(known):
        sys.exit(__doc__)
    sides.prepare()
    with sides.holdfast() as side:
        wait_level(side.cluster)
        with Wire(side.ports()[0], 60) as wire:
            for name in sys.argv[1:] or known:
                known[name](side, wire)


if __name__ == "__main__":
    main()
