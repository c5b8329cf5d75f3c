#!/usr/bin/python3
"""load.py [-h] [CASE...] - what a cluster does whose machine is busy: elections, errors by kind, rate, longest silence.

Three nodes on this machine, a few processes that only use the processor, and two that sync the disk; beside them one
connection sends all it has as fast as it is read (as redis-cli --pipe does), and a probe on another one writes one key at a
time. A benchmark: it reports, and asserts nothing about time. HOLDFAST_BUILD says which build."""
import argparse
import collections
import os
import threading
import time

import sides
from bulk import Pipe, busy
from cluster import Cluster, wait_for
from wire import ReplyError, Wire

PROBE_S = 0.02
LONG_S = 3600
SCRIPT = "local n = redis.call('INCR', KEYS[1]) return n * 2"

Case = collections.namedtuple("Case", "words n command")


def sets(size):
    value = "x" * size
    return lambda i: ("SET", "load:%09d" % i, value)


CASES = {
    "sets": Case("SETs of 128 bytes", 2500000, sets(128)),
    "scripts": Case("small EVALs", 10000, lambda i: ("EVAL", SCRIPT, 1, "script:%d" % (i % 100))),
    "large": Case("SETs of 100 KiB", 5000, sets(100 << 10)),
}


class Probe(threading.Thread):
    """What another client feels meanwhile: one write after another."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.took = []
        self.errors = collections.Counter()
        self.stopping = threading.Event()

    def run(self):
        with Wire(self.node.port, LONG_S, self.node.host) as wire:
            while not self.stopping.wait(PROBE_S):
                began = time.monotonic()
                try:
                    wire.call("INCR", "probe")
                except ReplyError as e:
                    self.errors[e.code] += 1
                self.took.append(time.monotonic() - began)

    def stop(self):
        self.stopping.set()
        self.join()


def terms(cluster):
    return wait_for(lambda: max(int(n.info()["term"]) for n in cluster.nodes), 60, "what all nodes say of themselves")


def words(errors):
    return ", ".join("%d %s" % (n, kind) for kind, n in errors.most_common()) or "none"


def report(name, pipe, probe, took_s, elections):
    print("%-8s %d of %d answered in %.1f s (%.0f a second); longest silence %.2f s; errors: %s" % (
        name, pipe.answered, pipe.n, took_s, pipe.answered / took_s, pipe.silence, words(pipe.errors)))
    print("%-8s elections: %d; another client: %d writes, p50 %.3f, p99 %.3f, slowest %.2f s; errors: %s" % (
        "", elections, len(probe.took), sides.percentile(probe.took, 0.5), sides.percentile(probe.took, 0.99), max(probe.took, default=0),
        words(probe.errors)), flush=True)


def measure(name, given):
    case = CASES[name]
    n = max(1, int(case.n * given.scale))
    settings = dict(s.split("=", 1) for s in given.set)
    with Cluster(given.nodes, request_timeout_ms=None, **settings) as cluster:
        leader = cluster.wait_leader()
        node = leader if given.through == "leader" else next(n for n in cluster.nodes if n is not leader)
        pipe, probe = Pipe(node, n, case.command), Probe(node)
        with busy(cluster.dir, given.loops, given.syncers):
            before = terms(cluster)
            probe.start()
            began = time.monotonic()
            pipe.run()
            took_s = time.monotonic() - began
            probe.stop()
        report(name, pipe, probe, took_s, terms(cluster) - before)
        if given.keep:
            for node in cluster.nodes:
                with open(os.path.join(given.keep, "%s-%s.log" % (name, node.name)), "w", encoding="utf-8") as f:
                    f.write(node.log_text())


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE", help="%s (all)" % ", ".join(CASES))
    parser.add_argument("--scale", type=float, default=1, help="times as many commands")
    parser.add_argument("--loops", type=int, default=3, help="processes that use the processor (3)")
    parser.add_argument("--syncers", type=int, default=2, help="processes that write and sync (2)")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--through", choices=["leader", "follower"], default="leader")
    parser.add_argument("--set", metavar="NAME=VALUE", action="append", default=[], help="a setting of the nodes")
    parser.add_argument("--keep", metavar="DIR", help="keep the nodes' logs there")
    given = parser.parse_args()
    for name in given.cases or CASES:
        measure(name, given)


if __name__ == "__main__":
    main()
