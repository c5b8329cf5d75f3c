#!/usr/bin/python3
"""The instructions of a SET inside and outside 100 kept prefixes, and of reading an old value.

One node runs under Valgrind's callgrind, which counts the instructions of its event loop and of all its threads.
Every SET changes a value of 64 bytes. A figure is the median of three rounds. HOLDFAST_BUILD names another build."""
import glob
import itertools
import os
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from unittest import mock

import sides
from cluster import HOLDFASTD, Cluster
from wire import Wire

LONG_S = 600
PREFIXES, KEYS, LAST = 100, 200, 50
PIPELINE, COMMANDS, ROUNDS = 16, 4800, 3
COUNTER = itertools.count()
Command = Callable[[int], tuple[object, ...]]


@contextmanager
def counted_node(directory: str) -> Iterator[Cluster]:
    wrapper = os.path.join(directory, "holdfastd")
    with open(wrapper, "w", encoding="utf-8") as script:
        script.write(f'#!/bin/sh\nexec valgrind -q --tool=callgrind --separate-threads=yes '
                     f'--callgrind-out-file={directory}/counts {HOLDFASTD} "$@"\n')
    os.chmod(wrapper, 0o755)
    with mock.patch("cluster.HOLDFASTD", wrapper), Cluster(1, request_timeout_ms=60000) as c:
        yield c


def send(w: Wire, command: Command, n: int) -> None:
    for _ in range(n // PIPELINE):
        for reply in w.pipeline([command(next(COUNTER)) for _ in range(PIPELINE)]):
            assert reply is not None and not isinstance(reply, Exception), reply


def take_counts(pid: int, directory: str) -> list[int]:
    """The instructions of each thread since the last call. The event loop comes first."""
    subprocess.run(["callgrind_control", "--dump", str(pid)], check=True, capture_output=True)
    counts = []
    for path in sorted(glob.glob(f"{directory}/counts.*")):
        with open(path, encoding="utf-8") as dump:
            counts.append(next(int(line.split()[1]) for line in dump if line.startswith("totals:")))
        os.remove(path)
    return counts


def measure(c: Cluster, directory: str, w: Wire, command: Command) -> tuple[float, float]:
    """The event loop's work after the last reply is left out, because most of it serves the polling of INFO."""
    pid, loops, totals = c.wait_leader().process.pid, [], []
    sides.wait_merged(c)
    take_counts(pid, directory)
    for _ in range(ROUNDS):
        send(w, command, COMMANDS)
        during = take_counts(pid, directory)
        sides.wait_merged(c)
        loops.append(during[0])
        totals.append(sum(during) + sum(take_counts(pid, directory)[1:]))
    return statistics.median(loops) / COMMANDS, statistics.median(totals) / COMMANDS


def report(name: str, found: tuple[float, float], base: tuple[float, float]) -> None:
    loop, total = found
    print(f"{name:44} {loop:10.0f} {loop / base[0]:6.3f} {total:11.0f} {total / base[1]:6.3f}", flush=True)


def set_of(area: str, keys: int = KEYS) -> Command:
    return lambda i: ("SET", f"{area}:{i % PREFIXES}:{i % keys}", f"{i:064}")


def main() -> None:
    print(f"{'instructions per command':44} {'event loop':>10} {'ratio':>6} {'all threads':>11} {'ratio':>6}")
    with tempfile.TemporaryDirectory() as directory, counted_node(directory) as c, c.wait_leader().wire(LONG_S) as w:
        plain_new = measure(c, directory, w, set_of("new", 10**9))  # First, so that the others see the same file.
        report("SET of a new key, without rules", plain_new, plain_new)
        send(w, set_of("cache"), KEYS)
        plain = measure(c, directory, w, set_of("cache"))
        report("SET without rules", plain, plain)
        for i in range(PREFIXES):
            w.call("VERSIONS", "KEEP", f"config:{i}:", "LAST", LAST)
        report("SET outside the kept prefixes", measure(c, directory, w, set_of("cache")), plain)

        revisions = [w.call("VSET", "config:0:read", f"{i:064}") for i in range(LAST)]

        def read(i: int) -> tuple[object, ...]:
            return "VERSIONS", "GET", "config:0:read", "REVISION", revisions[i % LAST]

        alone = measure(c, directory, w, read)
        send(w, set_of("config"), KEYS * LAST)
        report("SET inside, with full histories", measure(c, directory, w, set_of("config")), plain)
        report("SET of a new key inside", measure(c, directory, w, set_of("config", 10**9)), plain_new)
        report("VERSIONS GET, no other versions", alone, alone)
        report("VERSIONS GET, 24,000 other versions", measure(c, directory, w, read), alone)


if __name__ == "__main__":
    main()
