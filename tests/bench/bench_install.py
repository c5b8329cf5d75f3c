#!/usr/bin/python3
"""bench_install.py [--mib N] [--rate N] [...] - what it costs a leader to bring another node's state up at size.

Three nodes are filled with N MiB; then writes come to the leader at a steady rate, whether or not the earlier ones were
answered, and how long each took is counted from the moment it was due. First nothing else happens; then a follower, killed
and left behind until the log no longer reaches back, is started again; then a fourth node joins. For each phase: the
latencies, the leader's memory, and what its files grew to. A benchmark: it asserts nothing about time. HOLDFAST_BUILD says
which build. The disk needs about eight times the size; everything is taken away again."""
import argparse
import collections
import multiprocessing
import os
import random
import select
import threading
import time

import sides
from cluster import Cluster, wait_for
from members import members
from state_file import size_of
from wire import encode

PIPELINE = 64
SAMPLE_S = 0.1
LONG_S = 3600
MIB = 1 << 20


def write_steadily(node, rate, size, path):
    """Runs in a process with one thread, so that only the node can delay a reply. Appends a line for each reply: when the
    write was due, how long it took, and the reply. All processes share the monotonic clock."""
    sock, value, rng = node.wire().sock, os.urandom(size), random.Random(1)
    due, waiting, rest = time.monotonic(), collections.deque(), b""
    with open(path, "w") as replies:
        while True:
            while due <= time.monotonic():
                sock.sendall(encode(("SET", "load:%d" % rng.randrange(20000), value)))
                waiting.append(due)
                due += 1 / rate
            if select.select([sock], [], [], max(0, due - time.monotonic()))[0]:
                received, now = sock.recv(1 << 16), time.monotonic()
                if not received:
                    return
                *lines, rest = (rest + received).split(b"\r\n")
                for line in lines:
                    print(waiting[0], now - waiting.popleft(), line.decode(), file=replies)
                replies.flush()


class Report:
    """Starts the steady writes, and samples the leader's memory and files."""

    def __init__(self, leader, given):
        self.leader, self.path, self.base = leader, leader.cluster.dir + "/replies", None
        self.samples = {}  # By their time: RSS, anonymous memory, the WAL and the snapshot, in MiB.
        self.writer = multiprocessing.Process(target=write_steadily, args=(leader, given.rate, given.value, self.path), daemon=True)
        self.writer.start()
        self.sampler = threading.Thread(target=self.sample, daemon=True)
        self.sampler.start()
        print("%-34s %6s %7s %8s %8s %8s %6s | %8s %8s %8s %8s" % (
            "phase", "s", "writes", "p50 ms", "p99 ms", "max ms", "p99 x", "RSS +MiB", "anon +", "WAL MiB", "copy MiB"), flush=True)

    def sample(self):
        while self.writer.is_alive():
            words = sides.words_of("/proc/%d/status" % self.leader.process.pid)
            wal, *snapshot = (size_of(self.leader, name) / MIB for name in ("state.db-wal", "snapshot.db", "snapshot.db.part"))
            self.samples[time.monotonic()] = *(int(words[words.index(name) + 1]) / 1024 for name in ("VmRSS:", "RssAnon:")), wal, sum(snapshot)
            time.sleep(SAMPLE_S)

    def replies(self):
        with open(self.path) as lines:
            return [line.rstrip().split(" ", 2) for line in lines if line.endswith("\n")]

    def phase(self, name, began, ended):
        took = [1000 * float(seconds) for due, seconds, _ in self.replies() if began <= float(due) <= ended]
        p50, p99, slowest = (sides.percentile(took, part) for part in (0.5, 0.99, 1))
        self.base = self.base or p99
        samples = self.samples.copy()
        first = samples[max((at for at in samples if at <= began), default=min(samples))]
        rss, anonymous, wal, snapshot = map(max, zip(*[samples[at] for at in samples if began <= at <= ended] or [first]))
        print("%-34s %6.1f %7d %8.2f %8.2f %8.2f %6.2f | %8.1f %8.1f %8.1f %8.1f" % (
            name, ended - began, len(took), p50, p99, slowest, p99 / self.base, rss - first[0], anonymous - first[1], wal, snapshot), flush=True)


def fill(node, mib, size):
    """Random values, so that nothing between here and the disk makes them smaller. With a pause when the node asks for it."""
    n = mib * 2**20 // size
    noise = os.urandom(1 << 20)
    with node.wire(120) as w:
        for start in range(0, n, PIPELINE):
            commands = [("SET", "fill:%d" % i, noise[(i * 7919) % (2**20 - size):][:size]) for i in range(start, min(start + PIPELINE, n))]
            while commands:
                replies = w.pipeline(commands)
                commands = [c for c, r in zip(commands, replies) if r != "OK"]
                if commands:
                    time.sleep(0.1)
    return n


def install(leader, node, start, report, name):
    """Starts the node, and reports the phases until it is a voter that has caught up."""
    marks = {n: len(n.log_text()) if os.path.exists(n.log) else 0 for n in (leader, node)}

    def time_of(words):
        return wait_for(lambda: words in node.log_text()[marks[node]:] and time.monotonic(), LONG_S, words)

    def has_caught_up():
        applied = int(node.info()["applied_index"])
        return int(leader.info()["applied_index"]) - applied < 1000 and members(leader)[node.id]["role"] == b"voter"

    start()
    began, receiving, installed = time.monotonic(), time_of("receiving a snapshot"), time_of("installed the snapshot")
    wait_for(has_caught_up, LONG_S, "the node to catch up")
    ended = time.monotonic()
    report.phase("%s: all of it" % name, began, ended)
    report.phase("  the copy is made", began, receiving)
    report.phase("  sent, checked, put in place", receiving, installed)
    report.phase("  caught up", installed, ended)
    mib, tries = size_of(node, "state.db") / MIB, leader.log_text()[marks[leader]:].count("creating a snapshot")
    print("  %.0f MiB in %.1f s: %.1f MiB/s; snapshots begun: %d" % (mib, ended - began, mib / (ended - began), tries), flush=True)


def leave_behind(leader, node, given):
    """Until the log no longer reaches back to where the node stopped."""
    stopped = int(node.info()["applied_index"])
    node.kill()

    def cut():
        with leader.wire(60) as w:
            w.pipeline([("SET", "load:%d" % i, os.urandom(given.size)) for i in range(256)])
        return int(leader.info()["first_index"]) > stopped + 1
    wait_for(cut, LONG_S, "the log to be cut")


def rest(report, given):
    """What it is like otherwise, for comparison."""
    os.sync()  # What was written before is not to be in it.
    began = time.monotonic()
    time.sleep(given.baseline)
    report.base = None
    report.phase("nothing else", began, time.monotonic())


def run(given):
    settings = dict(log_keep_bytes="64m")
    if given.settings:
        settings.update(s.split("=", 1) for s in given.settings.split(","))
    with Cluster(**settings) as c:
        leader = c.wait_leader()
        began = time.monotonic()
        n = fill(leader, given.mib, given.size)
        print("filled: %d values of %d bytes in %.0f s; load average %s" % (n, given.size, time.monotonic() - began, os.getloadavg()), flush=True)
        sides.wait_merged(c, MIB)
        leader = c.wait_leader()
        report = Report(leader, given)
        away = c.followers()[0]
        for _ in range(given.repeat):
            leave_behind(leader, away, given)
            rest(report, given)
            install(leader, away, away.start, report, "a follower comes back")
        for i in range(given.join):
            wait_for(lambda: int(leader.info()["first_index"]) > 1, 60,
                     "the leader to compact its log, so that a new node needs a snapshot; raise --mib")
            rest(report, given)
            new = c.newcomer(4 + i)
            install(leader, new, lambda: new.join(leader), report, "a node joins")
        report.writer.terminate()
        report.sampler.join()
        print("leader the same all the time: %s; load average %s; errors: %s" % (
            c.wait_leader() is leader, os.getloadavg(), [reply for _, _, reply in report.replies() if reply != "+OK"][:3]))


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--mib", type=int, default=2048, help="of the state")
    parser.add_argument("--size", type=int, default=8192, help="of each value it consists of")
    parser.add_argument("--rate", type=float, default=500, help="writes a second while it is measured")
    parser.add_argument("--value", type=int, default=1024, help="bytes of each of those")
    parser.add_argument("--baseline", type=float, default=60, help="seconds")
    parser.add_argument("--repeat", type=int, default=1, help="times that a follower is left behind")
    parser.add_argument("--join", type=int, default=1, help="nodes that join")
    parser.add_argument("--settings", help="of the nodes: name=value,...")
    run(parser.parse_args())


if __name__ == "__main__":
    main()
