"""Mutual exclusion as callers of the Lua and Python clients and of `holdfast lock` see it, while nodes and workers are killed and paused.

Every worker records when it was inside a critical section (exclusion_worker.*). Only those records are checked. A worker counts
as holding its lock
  - up to the last moment at which lock.alive() returned true;
  - for the first PROMISED_MS of a section, without asking, because a section never starts under a lock that is about to end;
  - as a command of `holdfast lock`, for as long as it runs. The command ignores SIGTERM.
The last two do not apply after the worker was paused: only a fencing token protects against that.

HOLDFAST_SEED fixes the choices of workers and faults, but not their timing. For a longer run:

    HOLDFAST_EXCLUSION_S=600 tests/cluster/run.py exclusion."""
import collections
import contextlib
import os
import random
import signal
import subprocess
import sys
import time

import python_programs
from cluster import CLIENTS, HOLDFAST, SEED, Cluster, Failed, die_with_parent, expect, wait_for
from matrix import FULL

RUN_S = float(os.environ.get("HOLDFAST_EXCLUSION_S", 10 if FULL else 1))  # Rounds of faults begin for this long.
WORKER = os.path.join(CLIENTS, "exclusion_worker.lua")
PYTHON_WORKER = os.path.join(CLIENTS, "exclusion_worker.py")
KINDS = (["lua"] * 4 + ["cli"] + ["python"] * 2) * (2 if FULL else 1)
SESSION_TTL_S, LEASE_S = 1.5, 1.0
PROMISED_MS = 150  # The client promises 750 ms. The rest allows for a stall of the machine.
STALL_MS = 100  # A paused worker may have got its lock this long before it recorded that.
PERMITS = 3
SECTIONS_MIN = {"lua": 40, "python": 20}

Section = collections.namedtuple("Section", "worker lock mode token way begin end is_sure")


def now_ms():
    return int(time.clock_gettime(time.CLOCK_BOOTTIME) * 1000)


class Worker:
    """A process group that is started again whenever it has exited."""

    def __init__(self, c, number):
        self.c, self.kind, self.is_cli = c, KINDS[number], KINDS[number] == "cli"
        self.rng = random.Random(SEED * 100 + number)
        self.path = os.path.join(c.dir, "worker-%d.records" % number)
        self.process = None
        self.resume_ms = None
        self.pauses = collections.defaultdict(list)  # By the seed of the process: [from, until].
        self.seed = None

    def command(self):
        lua = ["lua5.4", WORKER, self.path, self.seed]
        if self.kind == "python":
            return [sys.executable, PYTHON_WORKER, self.path, self.seed, SESSION_TTL_S, LEASE_S]
        if not self.is_cli:
            return lua + [SESSION_TTL_S, LEASE_S]
        n = self.rng.randint(1, PERMITS)
        mode, options = self.rng.choice([("exclusive", ["mutex"]), ("shared", ["mutex", "--shared"]),
                                         (n, ["pool", "--permits", "%d/%d" % (n, PERMITS)])])
        ms = 2000 if self.rng.random() < 0.05 else self.rng.randrange(80)
        return [HOLDFAST, "lock", *options, "--ttl", "%dms" % (SESSION_TTL_S * 1000), "--wait", self.rng.choice(["0", "300ms", "30s", "30s"]),
                "--", "sh", "-c", 'trap "" TERM; exec "$@"', "sh", *lua, mode, ms]

    def tend(self):
        if self.resume_ms is not None and now_ms() >= self.resume_ms:
            self.signal(signal.SIGCONT)
            self.pauses[self.seed][-1][1] = now_ms()
            self.resume_ms = None
        if self.process is not None and self.process.poll() is None:
            return
        allowed = (0, 121, 122, 123, -signal.SIGKILL) if self.is_cli else (-signal.SIGKILL,)
        if self.process is not None and self.process.returncode not in allowed:
            with open(self.path + ".log") as log:
                raise Failed("a worker exited with %d: %s" % (self.process.returncode, log.read()))
        self.seed, self.resume_ms = str(self.rng.getrandbits(48)), None
        with open(self.path + ".log", "w") as log:
            self.process = subprocess.Popen(list(map(str, self.command())), env=python_programs.environment(self.c), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, start_new_session=True, preexec_fn=die_with_parent)

    def signal(self, how):
        if self.process is not None and self.process.poll() is None:
            os.killpg(self.process.pid, how)

    def pause(self, ms):
        if self.resume_ms is None:
            self.pauses[self.seed].append([now_ms(), float("inf")])
            self.signal(signal.SIGSTOP)
            self.resume_ms = now_ms() + ms

    def stop(self):
        self.signal(signal.SIGKILL)
        if self.process is not None:
            self.process.wait()

    def sections(self):
        """The times for which this worker counts as a holder."""
        lines = collections.defaultdict(list)
        with open(self.path, "a+") as f:
            f.seek(0)
            for line in f:
                if line.endswith("\n"):
                    lines[line.split()[0]].append(line.split()[1:])
        for name, beats in lines.items():
            lock, mode, token, way, begin = beats[0][:5]
            begin = int(begin)
            paused = min([start for start, until in self.pauses[name.split(".")[0]] if until >= begin - STALL_MS], default=float("inf"))
            promised = paused if self.is_cli else min(paused, begin + PROMISED_MS)
            sure = [int(now) for *_, now, alive in beats if alive == "true" and not self.is_cli]
            ends = sure + [int(now) for *_, now, _ in beats if int(now) < promised]
            if ends:
                yield Section(os.path.basename(self.path), lock, mode, int(token), way, begin, max(ends), bool(sure))


def may_hold_together(sections):
    modes = [s.mode for s in sections]
    if sections[0].lock == "pool":
        return sum(map(int, modes)) <= PERMITS
    return len(modes) == 1 or set(modes) == {"shared"}


def check(sections):
    inside, last = collections.defaultdict(list), None
    for s in sorted(sections, key=lambda s: (s.begin, s.token)):
        inside[s.lock] = [other for other in inside[s.lock] if other.end > s.begin] + [s]
        expect(may_hold_together(inside[s.lock]), "inside at once:\n    %s", "\n    ".join(map(str, inside[s.lock])))
        if s.mode == "exclusive" and s.is_sure:
            expect(last is None or s.token > last.token or s.token == last.token and s.worker == last.worker,
                   "the token did not grow:\n    %s\n    %s", last, s)
            last = s


def tend(workers):
    for w in workers:
        w.tend()


def run_for(workers, seconds):
    end = time.monotonic() + seconds
    wait_for(lambda: tend(workers) or time.monotonic() >= end, seconds + 10, "the end of a fault")


def node_fault(c, rng, workers):
    """Kills or pauses the leader, any node, two nodes or all nodes."""
    leader = wait_for(lambda: tend(workers) or c.leader(), 30, "a leader")
    victims = rng.choice([[leader], [leader], rng.sample(c.nodes, 1), rng.sample(c.nodes, 2), c.nodes])
    kills = rng.random() < 0.5
    for node in victims:
        node.kill() if kills else node.pause()
    run_for(workers, rng.uniform(0.1, 2))
    for node in victims:
        node.start() if kills else node.resume()


def test_callers_exclude_each_other_under_faults():
    rng, faults = random.Random(SEED), collections.Counter()
    with Cluster() as c, contextlib.ExitStack() as cleanup:
        workers = [Worker(c, number) for number in range(len(KINDS))]
        for w in workers:
            cleanup.callback(w.stop)
        end = time.monotonic() + RUN_S
        while time.monotonic() < end:
            for fault in rng.sample(["nodes", "worker killed"] + ["worker paused"] * 4, 6):
                run_for(workers, rng.uniform(0.1, 1))
                faults[fault] += 1
                if fault == "nodes":
                    node_fault(c, rng, workers)
                elif fault == "worker killed":
                    rng.choice(workers).signal(signal.SIGKILL)
                else:
                    rng.choice(workers).pause(rng.randrange(100, 2500))
        for kind, n in SECTIONS_MIN.items():
            wait_for(lambda: tend(workers) or sum(1 for w in workers if w.kind == kind for _ in w.sections()) >= n, 30, "enough sections")
        cleanup.close()
        sections = [s for w in workers for s in w.sections()]
        check(sections)
    return "%d sections in %d ways; faults: %s" % (len(sections), len({s.way for s in sections}), dict(faults))
