#!/usr/bin/env python3
"""campaign.py [-j N] [--seeds N] [--seconds N] [--start SEED] [--dir DIR] [--with=OPTIONS] SIM - how many in a row are clean?

Runs seeds from SEED on (a fresh one), N at a time (as many as there are processors), with the options of MIXTURE in turn (or
always these: --with=--operators), until so many have run, so many seconds are over, or it is told to stop (Ctrl-C). A
failure does not end it, but is printed and added to DIR/sim-failures.txt (here) with the line that replays it. How it stands
is printed every minute, and always in DIR/sim-state.txt: "in a row" are those since the last failure, in the order of seeds.
Exits 1 if any failed.
"""
import argparse
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time

CALL_SEEDS = 50  # That one call of the simulator runs.
TELL_S = 60
# A call each, in turn. A quarter has --operators; what clients may ask with --anything takes three times as long.
MIXTURE = ["--operators", "", "--lose-pages", "", "--operators", "", "--strangers", "", "--operators", "",
           "", "--anything", "--operators", "", "--lose-pages", "", "--operators", "", "--strangers", "",
           "--jobs", "--jobs --operators", "--jobs", "--jobs --lose-pages",
           "--lose-logs", "--lose-logs --operators", "--lose-logs --jobs", "--priorities", "--priorities --operators",
           "--whole", "--whole", "--whole", "--program workflows", "--workload versions",
           "--workload machines --operators"]


class Campaign:
    """Calls are numbered, and end in any order; a row is counted up to the first that has not ended."""

    def __init__(self, args):
        self.args, self.lock, self.began = args, threading.Lock(), time.monotonic()
        self.next_call = self.next_judged = self.row = self.ran = self.failures = 0
        self.ended = {}  # By number: clean seeds since its last failure, and whether there was one.
        self.running = set()
        self.over = threading.Event()

    def take_call(self):
        """Its number, first seed and how many; None: there is nothing left to do."""
        with self.lock:
            number, done = self.next_call, self.next_call * CALL_SEEDS
            left = self.args.seeds - done if self.args.seeds else CALL_SEEDS
            late = self.args.seconds and time.monotonic() - self.began >= self.args.seconds
            if self.over.is_set() or late or left <= 0:
                return None
            self.next_call += 1
            return number, self.args.start + done, min(CALL_SEEDS, left)

    def end_call(self, number, n, clean, failed):
        with self.lock:
            self.ran += n
            self.ended[number] = clean, failed
            while self.next_judged in self.ended:
                clean, failed = self.ended.pop(self.next_judged)
                self.row = clean if failed else self.row + clean
                self.next_judged += 1
            self.keep_state()

    def note_failure(self, text):
        with self.lock:
            self.failures += 1
            print(text, flush=True)
            with open(os.path.join(self.args.dir, "sim-failures.txt"), "a", encoding="utf-8") as f:
                f.write(text + "\n")

    def state(self):
        seconds = time.monotonic() - self.began
        return (f"{self.row} seeds in a row are clean; {self.ran} ran from {self.args.start} on, {self.failures} failed; "
                f"{seconds / 60:.1f} min, {self.ran * 60 / max(seconds, 1):.0f} a minute")

    def keep_state(self):
        path = os.path.join(self.args.dir, "sim-state.txt")
        with open(path + ".new", "w", encoding="utf-8") as f:
            f.write(self.state() + "\n")
        os.replace(path + ".new", path)

    def run(self, options, first, n):
        """The simulator's exit code and what it said; None: the campaign was over before."""
        with subprocess.Popen([self.args.sim, *options.split(), str(first), str(n)], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace", start_new_session=True) as p:
            self.running.add(p)
            if self.over.is_set():
                p.kill()
            said = p.communicate()[0]
            self.running.discard(p)
        return None if self.over.is_set() else (p.returncode, said)

    def run_call(self, options, first, n):
        """Clean seeds since the last failure, and whether there was one: the simulator ends with the first that fails."""
        at, clean, failed, step = first, 0, False, n
        while at < first + n:
            count = min(step, first + n - at)
            ended = self.run(options, at, count)
            if ended is None:
                return None
            code, said = ended
            named = re.findall(r"^FAILED.*seed (\d+)", said, re.M)
            if code == 0:
                at, clean = at + count, clean + count
            elif not named and count > 1:
                step = 1  # It was killed, and could not say at which seed.
            else:
                seed = int(named[-1]) if named else at
                self.note_failure(explain(seed, options, code, said))
                at, clean, failed = seed + 1, 0, True
        return clean, failed

    def work(self):
        while (call := self.take_call()) is not None:
            number, first, n = call
            result = self.run_call(self.args.mixture[number % len(self.args.mixture)], first, n)
            if result is not None:
                self.end_call(number, n, *result)

    def kill_running(self):
        for p in list(self.running):
            p.kill()


def explain(seed, options, code, said):
    lines = [line for line in said.splitlines() if re.search(r"^FAILED|^replay:|Assertion|ERROR: |runtime error", line)]
    if not any(line.startswith("replay:") for line in lines):
        lines += [f"FAILED, seed {seed}: exit code {code}", f"replay: sim {seed} 1 -v {options}".rstrip()]
    return "\n".join(lines)


def parse():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("sim")
    parser.add_argument("-j", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--seeds", type=int, default=0)
    parser.add_argument("--seconds", type=int, default=0)
    parser.add_argument("--start", type=int, default=random.randrange(10**7, 10**9))
    parser.add_argument("--dir", default=".")
    parser.add_argument("--with", dest="mixture", type=lambda options: [options], default=MIXTURE)
    args = parser.parse_args()
    args.sim = os.path.abspath(args.sim)
    if not os.access(args.sim, os.X_OK):
        sys.exit(f"campaign.py: {args.sim} is no program")
    os.makedirs(args.dir, exist_ok=True)
    return args


def main():
    campaign = Campaign(parse())
    for sig in signal.SIGINT, signal.SIGTERM:
        signal.signal(sig, lambda *_: campaign.over.set())
    workers = [threading.Thread(target=campaign.work) for _ in range(campaign.args.j)]
    for w in workers:
        w.start()
    told = time.monotonic()
    while any(w.is_alive() for w in workers):
        workers[0].join(0.2)
        if campaign.over.is_set():
            campaign.kill_running()
        if time.monotonic() - told >= TELL_S:
            told = time.monotonic()
            print(campaign.state(), flush=True)
    campaign.keep_state()
    print(campaign.state())
    sys.exit(campaign.failures > 0)


main()
