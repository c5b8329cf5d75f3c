#!/usr/bin/python3
"""Counts what each operation waits for: round trips to the cluster, round trips between nodes, and fsyncs in a row.

The benchmark adds a delay to each of the three in turn, and divides the operation's extra time by that delay. On a busy
machine, use a longer delay. HOLDFAST_BUILD selects a build with tests, and HOLDFAST_CLIENT the clients of another build
or of a release, such as 0.5. etcd and etcdctl come from PATH. Needs root."""
import argparse
import contextlib
import dataclasses
import functools
import itertools
import re
import select
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager

import sides
import zones
from cluster import Failed, Unavailable, die_with_parent, expect
from delayed import print_table
from faults import distance
from faults.distance import shell

TOLERANCE = 0.25  # A count this close to a whole number is rounded to it.
TIMEOUT_S = 60
serials = itertools.count()
Action = Callable[[], object]


class Program:
    """A client that keeps running. Its function pause() prints an empty line, and then reads a line."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin and process.stdout
        self.input, self.output = process.stdin, process.stdout

    def resume(self) -> None:
        self.input.write(b"\n")

    def wait(self) -> None:
        """Waits for the next pause."""
        expect(select.select([self.output], [], [], TIMEOUT_S)[0], "a client did not pause within %d s", TIMEOUT_S)
        expect(self.output.readline() == b"\n", "a client has failed")


class Bench:
    """The measurement of one operation on one system."""

    def __init__(self, system: zones.Zones, delay_ms: int, rounds: int) -> None:
        self.system, self.delay_ms, self.rounds = system, delay_ms, rounds
        self.kind: str | None = None
        self.processes = contextlib.ExitStack()
        self.name = f"name{next(serials)}"

    def spawn(self, command: list[str], variables: dict[str, str]) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([*self.system.far.prefix, *command], env=variables, bufsize=0,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        self.processes.enter_context(process)
        self.processes.callback(process.kill)
        return process

    def start(self, command: list[str]) -> Program:
        n = (self.rounds + 1) * (len(zones.KINDS) + 1)
        return Program(self.spawn(command, self.system.variables(False) | dict(NAME=self.name, N=str(n))))

    def time(self, *actions: Action, is_delayed: bool = True) -> float:
        self.system.delay(self.kind if is_delayed else None, self.delay_ms)
        began = time.monotonic()
        for action in actions:
            action()
        return (time.monotonic() - began) * 1000

    def run(self, *actions: Action) -> None:
        self.time(*actions, is_delayed=False)

    def settle(self) -> None:
        """Removes the delay, and lets the requests in flight finish or begin to wait."""
        self.run(lambda: time.sleep(self.delay_ms / 1000))

    def time_when_idle(self, *actions: Action) -> float:
        self.settle()
        return self.time(*actions)

    def median(self, samples: Iterator[float]) -> float:
        """Stops early if a majority of the rounds agree, because the rest cannot change the result."""
        times: list[float] = []
        for sample in itertools.islice(samples, self.rounds):
            times.append(sample)
            if len(times) > self.rounds / 2 and max(times) - min(times) < self.delay_ms * TOLERANCE:
                break
        return statistics.median(times)

    def count(self, scenario: "Scenario") -> list[float]:
        with self.processes:
            samples, medians = scenario(self), []
            next(samples)  # The first sample opens connections and sessions.
            for self.kind in (None, *zones.KINDS):
                self.settle()
                medians.append(self.median(samples))
            self.settle()
        return [(median - medians[0]) / self.delay_ms for median in medians[1:]]


# ---- Scenarios: each repeats an operation, and yields its times in milliseconds ----

Scenario = Callable[[Bench], Iterator[float]]


def call(command: list[str], phase: int = 0, n_phases: int = 1) -> Scenario:
    """From one pause to the next, on an idle cluster. `phase` selects one of several pauses in the program's loop."""
    def samples(bench: Bench) -> Iterator[float]:
        program = bench.start(command)
        program.wait()
        for i in itertools.cycle(range(n_phases)):
            if i == phase:
                yield bench.time_when_idle(program.resume, program.wait)
            else:
                bench.run(program.resume, program.wait)
    return samples


def loop(command: list[str]) -> Scenario:
    """From one pause to the next, without a break."""
    def samples(bench: Bench) -> Iterator[float]:
        program = bench.start(command)
        program.wait()
        while True:
            yield bench.time(program.resume, program.wait)
    return samples


def hand_off(locker: list[str]) -> Scenario:
    """From the holder's unlock until the waiter has the lock."""
    def samples(bench: Bench) -> Iterator[float]:
        holder, waiter = bench.start(locker), bench.start(locker)
        bench.run(holder.wait, waiter.wait, holder.resume, holder.wait)
        while True:
            bench.run(waiter.resume)
            yield bench.time_when_idle(holder.resume, waiter.wait)
            holder.wait()
            holder, waiter = waiter, holder
    return samples


def workflow(worker_command: list[str], starter_command: list[str], phase: int) -> Scenario:
    """The phases are: start to first step, signal to last step, and last step to result."""
    def samples(bench: Bench) -> Iterator[float]:
        worker, starter = bench.start(worker_command), bench.start(starter_command)
        bench.run(worker.wait, starter.wait, worker.resume)
        phases = [(starter, worker), (starter, worker), (worker, starter)]
        for i, (source, target) in itertools.cycle(enumerate(phases)):
            if i == phase:
                yield bench.time_when_idle(source.resume, target.wait)
            else:
                bench.run(source.resume, target.wait)
            if i == 0:
                bench.run(starter.wait, worker.resume)
            elif i == 1:
                bench.run(starter.wait, starter.resume)
    return samples


def process(command: list[str], follower_first: bool = False) -> Scenario:
    """From the start of a process to its exit."""
    def samples(bench: Bench) -> Iterator[float]:
        def run(variables: dict[str, str]) -> None:
            child = bench.spawn(command, variables)
            child.communicate(timeout=TIMEOUT_S)
            expect(child.returncode == 0, "%s exited with %d", command, child.returncode)

        while True:
            yield bench.time_when_idle(functools.partial(run, bench.system.variables(follower_first)))
    return samples


# ---- Programs: `name` is unique to the row, and `n` exceeds the number of samples ----

def lua(program: str) -> list[str]:
    return distance.lua("name, n = os.getenv('NAME'), tonumber(os.getenv('N'))\n"
                        "function pause() print() assert(io.read()) end\n" + program)


PYTHON_PRELUDE = """import os
name, n = os.environ['NAME'], int(os.environ['N'])
def pause(*_): print(); input()
"""


def python(program: str) -> list[str]:
    return distance.python(PYTHON_PRELUDE + program)


def etcd_api(program: str) -> list[str]:
    """Uses etcd's JSON gateway over one connection. Locks use its lock service."""
    return [sys.executable, "-uc", PYTHON_PRELUDE + """import base64, http.client, json
connection = http.client.HTTPConnection(os.environ['ETCDCTL_ENDPOINTS'].removeprefix('http://'))
def encode(value): return base64.b64encode(str(value).encode()).decode()
def call(path, **request):
    connection.request('POST', '/v3/' + path, json.dumps(request).encode())
    reply = json.load(connection.getresponse())
    assert 'error' not in reply, reply
    return reply
def swap(old, new):
    assert call('kv/txn', compare=[dict(key=key, target='VALUE', value=encode(old))],
                success=[dict(request_put=dict(key=key, value=encode(new)))])['succeeded']
key = encode(name)
call('kv/put', key=key, value=encode(0))
""" + program]


SWAPPER = lua("state.set(name, 0) for i = 0, n do pause() assert(state.compare_swap(name, i, i + 1)) end")
LOCKER = lua("while true do pause() assert(state.lock(name, 60)) pause() assert(state.unlock(name)) end")
COUNTER = lua("while true do pause() state.increment(name) end")
ETCD_SWAPPER = etcd_api("for i in range(n): pause(); swap(i, i + 1)")
ETCD_LOCKER = etcd_api("""lease = call('lease/grant', TTL=3600)['ID']
while True: pause(); held = call('lock/lock', name=key, lease=lease); pause(); call('lock/unlock', key=held['key'])""")
ETCD_COUNTER = etcd_api("""while True:
    pause(); old = int(base64.b64decode(call('kv/range', key=key)['kvs'][0]['value'])); swap(old, old + 1)""")

LUA_QUEUE = "function full(queue) for i = 1, n do queue.put(i) end return queue end a = full(state.queue(name))\n"
LUA_COMPLETER = LUA_QUEUE + """
a.work(function(job) pause() job.complete(1, function(tx) tx.increment(name .. ':done') end, %s) end)"""
PYTHON_QUEUE = "queue = client.queue(name)\nfor i in range(n): queue.put(i)\n"
LUA_STEPPER = """function body(w) for i = 1, n do w.step('s' .. i, pause) end end
flow = state.define_workflow(name, body) flow.start(1) state.work({ flow })"""
WORKERS = {
    "Lua": lua(LUA_QUEUE + "a.work(pause)"),
    "Lua, `job.complete` with writes": lua(LUA_COMPLETER % "nil"),
    "Lua, `job.complete` with writes and `take_next`": lua(LUA_COMPLETER % "{ take_next = true }"),
    "Lua, two queues": lua(LUA_QUEUE + "state.work({ { a, pause }, { full(state.queue(name .. 'b')), pause } })"),
    "Python": python(PYTHON_QUEUE + "queue.work(pause)"),
    "Python, `job.complete` with writes and `take_next`": python(PYTHON_QUEUE + """
queue.work(lambda job: (pause(), job.complete(1, lambda tx: tx.increment(name + ':done'), take_next=True)))""")}
STEPPERS = {
    "Lua": lua(LUA_STEPPER),
    "Python": python("""def body(w, _): [w.step(f's{i}', pause) for i in range(n)]
flow = client.define_workflow(name, body); flow.start('1'); client.work(flow)""")}
LUA_FLOW = """function body(w) w.step('first', pause) w.wait('go', 600) w.step('last', pause) end
flow = state.define_workflow(name, body)\n"""
PYTHON_FLOW = """def body(w, _): w.step('first', pause); w.wait('go', 600); w.step('last', pause)
flow = client.define_workflow(name, body)\n"""
FLOWS = {  # The worker, and the program that starts, signals and awaits the runs.
    "Lua": (lua(LUA_FLOW + "pause() state.work({ flow })"),
            lua(LUA_FLOW + """for i = 1, n do
                pause() run = flow.start(i) pause() run.signal('go') pause() run.wait(600) end""")),
    "Python": (python(PYTHON_FLOW + "pause(); client.work(flow)"),
               python(PYTHON_FLOW + """for i in range(n):
                   pause(); run = flow.start(str(i)); pause(); run.signal('go'); pause(); run.result()"""))}


# ---- The table ----

@dataclasses.dataclass
class Row:
    title: str
    minimum: str
    target: str
    holdfast: Scenario
    etcd: Scenario | None = None
    is_tls_cost: bool = False  # The row shows the counts with TLS and a password, minus those without.


INCR, ETCD_PUT = shell("incr", "counter"), ["etcdctl", "put", "counter", "1"]
ROWS = [
    Row("compare-and-set", "1 1 1", "1 1 1", call(SWAPPER), call(ETCD_SWAPPER)),
    Row("lock", "1 1 1", "1 1 1", call(LOCKER, 0, 2), call(ETCD_LOCKER, 0, 2)),
    Row("unlock", "1 1 1", "1 1 1", call(LOCKER, 1, 2), call(ETCD_LOCKER, 1, 2)),
    Row("increment", "1 1 1", "1 1 1", call(COUNTER), call(ETCD_COUNTER)),
    Row("hand-off of a lock", "1 1 1", "1 1 1", hand_off(LOCKER), hand_off(ETCD_LOCKER)),
    *(Row(f"next job: {how}", "1 1 1", "1 1 1", loop(worker)) for how, worker in WORKERS.items()),
    *(Row(f"workflow step: {language}", "1 1 1", "1 1 1", loop(worker)) for language, worker in STEPPERS.items()),
    *(Row(f"{title}: {language}", "1 1 1", target, workflow(worker, starter, phase))
      for phase, (title, target) in enumerate([("start of a run to its first step", "2 3 3"),
                                               ("signal to the next step", "2 3 3"),
                                               ("last step to the run's waiter", "1 2 2")])
      for language, (worker, starter) in FLOWS.items()),
    Row("process: `holdfast incr`", "2 1 1", "3 1 1", process(INCR), process(ETCD_PUT)),
    Row("process: `holdfast incr`, a follower listed first", "2 1 1", "3 2 1", process(INCR, True),
        process(ETCD_PUT, True)),
    Row("process: `holdfast lock NAME -- true`", "3 2 2", "4 3 3", process(shell("lock", "name", "--", "true")),
        process(["etcdctl", "lock", "name", "true"])),
    Row("process: one increment in Lua", "2 1 1", "3 2 2", process(distance.lua("state.increment('counter')"))),
    Row("process: one increment in Python", "2 1 1", "3 2 2",
        process(distance.python("client.increment('counter')"))),
    Row("process: extra for TLS and a password", "1 0 0", "1 0 0", process(INCR), process(ETCD_PUT),
        is_tls_cost=True)]


def cell(counts: list[float]) -> str:
    return " ".join(str(round(n)) if abs(n - round(n)) <= TOLERANCE else f"{n:.1f}" for n in counts)


def measure(start: Callable[[bool], AbstractContextManager[zones.Zones]], scenarios: list[tuple[Row, Scenario]],
            given: argparse.Namespace) -> dict[str, list[float]]:
    """Returns the counts by the title of the row."""
    table: dict[str, list[float]] = {}
    for is_secure in (False, True):
        selected = [(row, scenario) for row, scenario in scenarios if row.is_tls_cost or not is_secure]
        if not selected:
            break
        with start(is_secure) as system:
            for row, scenario in selected:
                counts = Bench(system, given.delay_ms, given.rounds).count(scenario)
                print(f"{start.__name__}{' with TLS' * is_secure}, {row.title}:", *(f"{n:.2f}" for n in counts),
                      file=sys.stderr)
                table[row.title] = [a - b for a, b in zip(counts, table[row.title])] if is_secure else counts
    return table


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", metavar="REGEX", help="selects rows by title (default: all)")
    parser.add_argument("--no-etcd", action="store_true", help="measure only Holdfast")
    parser.add_argument("--rounds", type=sides.count, default=5, help="samples for each median (default: 5)")
    parser.add_argument("--delay-ms", type=sides.count, default=150, metavar="MS", help="the delay (default: 150)")
    given = parser.parse_args()
    try:
        rows = [row for row in ROWS if re.search(given.pattern, row.title)]
    except re.error as error:
        parser.error(f"invalid regular expression {given.pattern!r}: {error}")
    if not rows:
        parser.error(f"no row matches {given.pattern!r}; the rows are:\n  " + "\n  ".join(row.title for row in ROWS))
    if not given.no_etcd and not (shutil.which("etcd") and shutil.which("etcdctl")):
        parser.error("etcd or etcdctl is not in PATH: run `deploy/install bench`, or pass --no-etcd")

    ours = measure(zones.holdfast, [(row, row.holdfast) for row in rows], given)
    theirs = measure(zones.etcd, [(row, row.etcd) for row in rows if row.etcd and not given.no_etcd], given)
    version = " " + subprocess.check_output(["etcd", "--version"], text=True).split()[2] if theirs else ""
    lines = []
    for row in rows:
        is_met = all(count <= int(target) + TOLERANCE for count, target in zip(ours[row.title], row.target.split()))
        lines.append([row.title, row.minimum, cell(theirs.get(row.title, [])), cell(ours[row.title]), row.target,
                      "yes" if is_met else "no"])
    print_table(["Operation", "Minimum", "etcd" + version, "Holdfast", "Target", "Met"], lines)


if __name__ == "__main__":
    try:
        main()
    except (Failed, Unavailable) as failure:
        sys.exit(f"round_trips.py: {failure}")
