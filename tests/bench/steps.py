#!/usr/bin/python3
"""steps.py - where the time of a write and of a read goes, by the leader's own histograms, beside the floor: what a sync takes
while one, two or three write to this disk, and a PING. Means, as those add up. HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import contextlib
import multiprocessing
import os
import subprocess
import tempfile
import time

import sides
from cluster import IMPATIENT, Cluster, free_ports
from web import samples

SECONDS = 3
KEYS = 1000
PAGE, PAGES = b"x" * 4096, 1024
STEPS = ("queue", "sync", "replication", "apply", "round")


def sync_ms(_: int) -> float:
    with tempfile.TemporaryFile(buffering=0) as f:
        for _ in range(PAGES):
            f.write(PAGE)
        os.fsync(f.fileno())
        n, until = 0, time.monotonic() + SECONDS
        while time.monotonic() < until:
            os.pwrite(f.fileno(), PAGE, n % PAGES * len(PAGE))
            os.fdatasync(f.fileno())
            n += 1
    return 1000 * SECONDS / n


def print_floor(port: int) -> None:
    for writers in 1, 2, 3:
        with multiprocessing.Pool(writers) as pool:
            print("a sync, %d at a time: %.2f ms" % (writers, sum(pool.map(sync_ms, range(writers))) / writers))
    said = subprocess.check_output(["redis-benchmark", "-p", str(port), "-c", "1", "-n", "50000", "--csv", "PING"], text=True)
    print("a round trip: %.3f ms\n" % (1000 / float(said.splitlines()[-1].split('","')[1])))


def print_steps(side: sides.Side, metrics_port: int, work: str, clients: int) -> None:
    before = samples(metrics_port)
    rate = side.measure(side.load(work, clients, 1, KEYS, SECONDS))["rate"]
    grown = {name: value - before.get(name, 0) for name, value in samples(metrics_port).items()}
    times = [(grown["holdfast_%s_seconds_sum" % step], grown["holdfast_%s_seconds_count" % step]) for step in STEPS]
    print("| %s, %d | %s | %.2f |" % (work.upper(), clients, " | ".join("%.2f" % (1000 * s / n) if n else "-" for s, n in times), 1000 * clients / rate))


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    sides.prepare()
    with contextlib.closing(Cluster(**IMPATIENT)) as c:
        metrics = dict(zip(c.nodes, free_ports(3)))
        for node, port in metrics.items():
            node.start(metrics_listen="127.0.0.1:%d" % port)
        sides.wait_for_spares(c)
        leader = c.wait_leader()
        print_floor(leader.port)
        print("| work, clients | %s | at the client |\n" % " | ".join(STEPS) + "| --- " * (len(STEPS) + 2) + "|")
        for work in "set", "get":
            for clients in 1, 64:
                print_steps(sides.Side("resp", list, lambda: [leader.port]), metrics[leader], work, clients)


if __name__ == "__main__":
    main()
