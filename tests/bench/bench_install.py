#!/usr/bin/python3
"""bench_install.py [--mib N] [--rate N] [...] - what it costs a leader to bring another node's state up at size.

Three nodes are filled with N MiB; then writes come to the leader at a steady rate, whether or not the earlier ones were
answered, and how long each took is counted from the moment it was due. First nothing else happens; then a follower, killed
and left behind until the log no longer reaches back, is started again; then a fourth node joins. For each phase: the
latencies, the leader's memory, and what its files grew to. A benchmark: it asserts nothing about time. HOLDFAST_BUILD says
which build. The disk needs about eight times the size; everything is taken away again."""
import argparse
import os
import random
import select
import socket
import subprocess
import sys
import threading
import time

import sides  # noqa: F401 (puts tests/harness on the path)
from cluster import Cluster, Failed, wait_for
from members import members
from wire import Lost, ReplyError, encode

PIPELINE = 64
SAMPLE_S = 0.1
LONG_S = 3600


class Writer(threading.Thread):
    """A process of its own that writes at a steady rate and prints, for each answer, when it was due and how long it took."""

    def __init__(self, node, rate, size):
        super().__init__(daemon=True)
        line = [sys.executable, os.path.abspath(__file__), "--writer", node.address(), "--rate", str(rate), "--value", str(size)]
        self.process = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.samples = []  # (due, seconds) on the monotonic clock, which all processes share.
        self.errors = []

    def run(self):
        for line in self.process.stdout:
            due, took, error = line.decode().rstrip("\n").split(" ", 2)
            self.samples.append((float(due), float(took)))
            if error:
                self.errors.append(error)

    def stop(self):
        self.process.stdin.close()
        self.process.wait()
        self.join()


def write_steadily(address, rate, size):
    """The writer's process, until its standard input ends. One thread: nothing but the node can hold up an answer."""
    host, port = address.rsplit(":", 1)
    sock = socket.create_connection((host, int(port)))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    value = os.urandom(size)
    chance = random.Random(1)
    due, waiting, rest, first = time.monotonic(), [], b"", 0
    while True:
        while due <= time.monotonic():
            sock.sendall(encode(("SET", "load:%d" % chance.randrange(20000), value)))
            waiting.append(due)
            due += 1 / rate
        ready, _, _ = select.select([sock, sys.stdin], [], [], max(0, due - time.monotonic()))
        if sys.stdin in ready:
            return
        if sock not in ready:
            continue
        received = sock.recv(1 << 16)
        if not received:
            return
        now = time.monotonic()
        lines = (rest + received).split(b"\r\n")
        rest = lines.pop()
        for line in lines:
            error = "" if line == b"+OK" else line.decode("utf-8", "replace")
            sys.stdout.write("%.6f %.6f %s\n" % (waiting[first], now - waiting[first], error))
            first += 1
        sys.stdout.flush()
        if first > 10000:
            del waiting[:first]
            first = 0


def memory_kib(pid):
    with open("/proc/%d/status" % pid) as f:
        fields = dict(line.split(":", 1) for line in f if ":" in line)
    return int(fields["VmRSS"].split()[0]), int(fields["RssAnon"].split()[0])


def size_of(node, name):
    try:
        return os.path.getsize(os.path.join(node.dir, name))
    except OSError:
        return 0


class Sampler(threading.Thread):
    """The leader's memory and files, now and then."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.samples = []  # (moment, rss, anonymous, journal, copy), KiB and bytes
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(SAMPLE_S):
            rss, anonymous = memory_kib(self.node.process.pid)
            self.samples.append((time.monotonic(), rss, anonymous, size_of(self.node, "state.db-wal"),
                                 size_of(self.node, "snapshot.db") + size_of(self.node, "snapshot.db.part")))

    def most(self, began, ended, column):
        return max((s[column] for s in self.samples if began <= s[0] <= ended), default=self.at(began, column))

    def at(self, moment, column):
        return next((s[column] for s in reversed(self.samples) if s[0] <= moment), self.samples[0][column])


def percentile(values, part):
    return values[min(len(values) - 1, int(part * len(values)))] if values else float("nan")


class Report:
    def __init__(self, writer, sampler):
        self.writer, self.sampler = writer, sampler
        self.base = None
        print("%-34s %6s %7s %8s %8s %8s %6s | %8s %8s %8s %8s" % (
            "phase", "s", "writes", "p50 ms", "p99 ms", "max ms", "p99 x", "RSS +MiB", "anon +", "WAL MiB", "copy MiB"), flush=True)

    def phase(self, name, began, ended):
        took = sorted(took for due, took in list(self.writer.samples) if began <= due <= ended)
        p99 = percentile(took, 0.99)
        self.base = self.base or p99
        s = self.sampler
        print("%-34s %6.1f %7d %8.2f %8.2f %8.2f %6.2f | %8.1f %8.1f %8.1f %8.1f" % (
            name, ended - began, len(took), percentile(took, 0.5) * 1e3, p99 * 1e3, (took or [0])[-1] * 1e3, p99 / self.base,
            (s.most(began, ended, 1) - s.at(began, 1)) / 1024, (s.most(began, ended, 2) - s.at(began, 2)) / 1024,
            s.most(began, ended, 3) / 2**20, s.most(began, ended, 4) / 2**20), flush=True)
        return p99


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


def said(node, words, after=0):
    return words in node.log_text()[after:]


def settle(c):
    """Until the state files have taken what the logs hold."""
    def flushed():
        return all(int(n.info()["dirty_bytes"]) < 1 << 20 for n in c.up())
    wait_for(flushed, LONG_S, "the state files to take everything")


def install(c, leader, node, report, name, voter):
    """Wait for a node, just started, to be brought up to date; what it took."""
    mark, before = len(leader.log_text()), time.monotonic()
    marks = {}

    def look():
        log = node.log_text()
        for key, words in (("receiving", "receiving a snapshot"), ("installed", "installed the snapshot")):
            if key not in marks and words in log[node.mark:]:
                marks[key] = time.monotonic()
        if "installed" not in marks:
            return False
        info, there = node.info(), leader.info()
        behind = int(there["applied_index"]) - int(info["applied_index"])
        return behind < 1000 and (not voter or members(leader)[node.id]["role"] == b"voter")

    wait_for(look, LONG_S, "the node to be made whole")
    ended = time.monotonic()
    report.phase("%s: all of it" % name, before, ended)
    report.phase("  the copy is made", before, marks["receiving"])
    report.phase("  sent, checked, put in place", marks["receiving"], marks["installed"])
    report.phase("  caught up", marks["installed"], ended)
    state = os.path.getsize(os.path.join(node.dir, "state.db"))
    tries = leader.log_text()[mark:].count("creating a snapshot")
    print("  %.0f MiB in %.1f s: %.1f MiB/s; snapshots begun: %d" % (
        state / 2**20, ended - before, state / 2**20 / (ended - before), tries), flush=True)


def start_marked(node, start):
    node.mark = len(node.log_text()) if os.path.exists(node.log) else 0
    start()


def leave_behind(c, leader, node, given):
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
        settle(c)
        leader = c.wait_leader()
        writer, sampler = Writer(leader, given.rate, given.value), Sampler(leader)
        writer.start()
        sampler.start()
        report = Report(writer, sampler)
        away = c.followers()[0]
        for _ in range(given.repeat):
            leave_behind(c, leader, away, given)
            rest(report, given)
            start_marked(away, away.start)
            install(c, leader, away, report, "a follower comes back", False)
        for i in range(given.join):
            rest(report, given)
            new = c.newcomer(4 + i)
            start_marked(new, lambda new=new: new.join(leader))
            install(c, leader, new, report, "a node joins", True)
        writer.stop()
        sampler.stopping.set()
        print("leader the same all the time: %s; load average %s; errors: %s" % (
            c.wait_leader() is leader, os.getloadavg(), writer.errors[:3]))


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
    parser.add_argument("--writer", help=argparse.SUPPRESS)
    given = parser.parse_args()
    if given.writer:
        write_steadily(given.writer, given.rate, given.value)
        return 0
    try:
        run(given)
    except (Failed, Lost, ReplyError) as e:
        sys.exit("bench_install.py: %s" % e)
    return 0


if __name__ == "__main__":
    sys.exit(main())
