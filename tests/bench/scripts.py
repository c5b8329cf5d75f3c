#!/usr/bin/python3
"""scripts.py [calls] [bullmq] [drain] - the CPU time of scripts on the leader of three nodes, and on one Redis that
fsyncs every write.

calls   SET, and EVALSHA of scripts of several sizes that return at once
bullmq  adding and processing a BullMQ job
drain   BullMQ's drain() and obliterate() on 100,000 jobs

The last two need Node.js 26, and install BullMQ from npm into the build directory."""
import os
import subprocess
import sys
from collections.abc import Callable

import sides
from levels import wait_level
from npm_packages import install_npm_packages
from wire import Wire

CALLS, JOBS, DRAINED_JOBS = 10000, 10000, 100000
ROUNDS = 3  # The best one counts.
STATEMENT = "if redis.call('HGET', KEYS[1], 'field %d') == ARGV[1] then return ARGV[2] end\n"


def cpu_us_of(side: sides.Side, action: Callable[[], object]) -> float:
    pid = side.leader_pid()
    before = sides.scheduled_us(pid)
    action()
    return sides.scheduled_us(pid) - before


def script_of(kib: int) -> str:
    """The script is all code, and runs none of it."""
    return "if ARGV[1] then\n%s end return 1" % "".join(STATEMENT % i for i in range(kib * 1024 // len(STATEMENT)))


def call_us(side: sides.Side, command: tuple[object, ...], depth: int) -> float:
    rounds = CALLS // depth if depth > 1 else CALLS // 10
    with Wire(side.ports()[0]) as wire:
        def send() -> None:
            for _ in range(rounds):
                assert wire.pipeline([command] * depth)[-1] in (1, "OK")
        return min(cpu_us_of(side, send) for _ in range(ROUNDS)) / (rounds * depth)


def calls(side: sides.Side) -> dict[str, float]:
    commands: dict[str, tuple[object, ...]] = {"SET": ("SET", "key", "x" * 64)}
    with Wire(side.ports()[0]) as wire:
        commands["return 1"] = ("EVALSHA", wire.call("SCRIPT", "LOAD", "return 1"), 0)
        for kib in (4, 40, 250):
            commands["script of %d KiB" % kib] = ("EVALSHA", wire.call("SCRIPT", "LOAD", script_of(kib)), 0)
    return {"%s, pipeline %d" % (name, depth): call_us(side, command, depth)
            for depth in (1, 16, 100) for name, command in commands.items()}


def run_node(program: str, *arguments: object) -> bytes:
    """Runs a program of this directory that uses BullMQ, and returns its output."""
    return subprocess.check_output(["node", os.path.join(sides.HERE, program), *map(str, arguments)],
                                   env=dict(os.environ, NODE_PATH=install_npm_packages()))


def node(side: sides.Side, action: str, jobs: int) -> None:
    run_node("scripts_bullmq.js", side.ports()[0], action, jobs)


def bullmq(side: sides.Side) -> dict[str, float]:
    return {"BullMQ job": min(cpu_us_of(side, lambda: node(side, "process", JOBS)) for _ in range(ROUNDS)) / JOBS}


def drain(side: sides.Side) -> dict[str, float]:
    found = {}
    for action in ("drain", "obliterate"):
        node(side, "fill", DRAINED_JOBS)
        found["BullMQ %s, per job" % action] = cpu_us_of(side, lambda: node(side, action, 0)) / DRAINED_JOBS
    return found


def main() -> None:
    known = {"calls": calls, "bullmq": bullmq, "drain": drain}
    if not set(sys.argv[1:]) <= set(known):
        sys.exit(__doc__)
    sides.prepare()
    print("%-34s %12s %12s" % ("CPU time in us", "Holdfast", "Redis"))
    with sides.holdfast() as holdfast, sides.redis() as redis:
        wait_level(holdfast.cluster)
        for name in sys.argv[1:] or known:
            ours, theirs = known[name](holdfast), known[name](redis)
            for row in ours:
                print("%-34s %12.1f %12.1f" % (row, ours[row], theirs[row]), flush=True)


if __name__ == "__main__":
    main()
