#!/usr/bin/python3
"""workflows.py [polls] [map] [steps] [resume] - the cost of workflows on three nodes. Times are medians.

polls   the log entries of a run that polls 100 and 200 times, with a step and a sleep that frees the worker
map     the time of a w.map of 100,000 and of 10,000 items; fails if the Raft term changes
steps   empty steps per second, in one run and in many runs at once
resume  the time until a run with 1,000 finished steps begins a new step, after a signal and after SIGKILL to its worker

The last two also measure DBOS on one PostgreSQL server, and Temporal's development server if the program `temporal` is
in PATH. Both need Node.js 26. Their SDKs, which npm_workflows/ pins, are installed into the build directory.
Each round measures every system in turn."""
import contextlib
import itertools
import json
import os
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

import sides
import lua_programs
import postgres
from cluster import Cluster, die_with_parent, expect, free_ports, wait_for
from levels import wait_level
from npm_packages import install_npm_packages
from replies import fields
from wire import Wire

ROUNDS = 5
SECONDS = 2  # A round of `steps` repeats its runs for at least this long.
WAIT_S = 600
POLLS = (100, 200)
MAP_ITEMS = (100000, 10000)
MAP_WORKERS = 16
MAP_ROUNDS = 3
SHAPES = {"one run of 100 steps": (1, 100), "64 runs of 10 steps": (64, 10)}
FINISHED_STEPS = 1000
DETECTION_S = 2  # Holdfast's session TTL and Temporal's heartbeat timeout, when workers are killed.
NODE_WORKERS = 2  # Processes of Temporal or DBOS, each of which executes its runs concurrently.
SDKS = os.path.join(sides.HERE, "npm_workflows")
# WAL is SQLite's fastest mode that syncs every commit. Eager execution saves a round trip for each activity.
TEMPORAL = ("env TEMPORAL_VERSION_CHECK_DISABLED=1 %s server start-dev --headless"
            " --disable-config-file --disable-config-env"
            " --ip 127.0.0.1 --port %d --http-port %d --metrics-port %d --db-filename temporal.db"
            " --sqlite-pragma journal_mode=WAL --sqlite-pragma synchronous=FULL"
            " --dynamic-config-value frontend.enableServerVersionCheck=false"
            " --dynamic-config-value system.enableActivityEagerExecution=true")

POLLING = """
local polls, n_starts, n_steps = tonumber(os.getenv("POLLS")), 0, 0
local function poll(w, is_defined)
  n_starts = n_starts + 1
  for i = 1, polls do
    local options = is_defined and { key = i } or nil
    w.step("check", function() n_steps = n_steps + 1 end, options)
    w.sleep("pause", 0.05, options) -- Long enough for the next take to block, which costs an entry.
  end
end
if os.getenv("FORM") == "defined workflow" then
  local workflow = state.define_workflow("polls", function(w) poll(w, true) end)
  assert(workflow.start(polls))
  assert(state.work({ workflow }, { until_empty = true }).done == 1)
else
  local queue = state.queue("poll-jobs")
  assert(queue.put(polls))
  assert(queue.work(function()
    return state.workflow("poll-job:" .. polls, function(w) poll(w, false) end, { suspend = true })
  end, { until_empty = true }).done == 1)
end
assert(n_steps == polls, n_steps)
print(n_starts)
"""

# workflows_dbos.js and workflows_temporal_definitions.js have the same workflows `steps` and `resume`.
WORKER = """
state.configure({ session_ttl = tonumber(os.getenv("TTL")) })
local function steps(w, n)
  local executed = 0
  local function count() executed = executed + 1 end
  for i = 1, tonumber(n) do w.step("empty", count, { key = i }) end
  return executed
end
local items = state.queue("items")
local function map(w, n)
  local list = {}
  for i = 1, tonumber(n) do list[i] = i end
  local results = w.map("double", items, list)
  for i = 1, #list do assert(results[i] == 2 * i) end
end
local function resume(w, n)
  steps(w, n)
  for i = 1, math.maxinteger do
    w.step("report", function() print("resumed") end, { key = i })
    if w.wait("go", nil, { key = i }) == "hang" then
      w.step("hang", function(step)
        if step.attempt == 1 then print("hanging") io.read() end
      end, { key = i })
    end
  end
end
local name = os.getenv("WORKFLOW")
local sources = { state.define_workflow(os.getenv("QUEUE"), ({ steps = steps, map = map, resume = resume })[name]) }
sources[2] = name == "map" and { items, function(job) return 2 * job.payload end } or nil
assert(state.work(sources))
"""

Process = subprocess.Popen[str]
ids = itertools.count(1)


def kill(process: Process) -> None:
    with process:
        process.kill()


class Holdfast:
    """Starts workers and runs. A queue serves one workflow. The workers are killed when `stack` is closed."""

    def __init__(self, cluster: Cluster, wire: Wire):
        self.cluster, self.wire, self.stack = cluster, wire, contextlib.ExitStack()

    def blocked(self) -> int:
        return sum(int(node.info("clients")["blocked_clients"]) for node in self.cluster.nodes)

    def workers(self, workflow: str, queue: str, n: int, will_be_killed: bool = False) -> list[Process]:
        """No other worker may be waiting for a job."""
        wait_for(lambda: self.blocked() == 0, 60, "the killed workers to be disconnected")
        ttl = str(DETECTION_S if will_be_killed else 60)
        started = [lua_programs.start(self.cluster, WORKER, WORKFLOW=workflow, QUEUE=queue, TTL=ttl) for _ in range(n)]
        for worker in started:
            self.stack.callback(kill, worker)
        wait_for(lambda: self.blocked() == n, 60, "the workers to block")
        return started

    def start(self, workflow: str, queue: str, runs: int, size: int) -> list[str]:
        creates = [("WORKFLOW", "CREATE", queue, "ID", next(ids), "INPUT", size) for _ in range(runs)]
        return [fields(reply)["name"].decode() for reply in self.wire.pipeline(creates)]

    def execute(self, workflow: str, queue: str, runs: int, size: int) -> None:
        for name in self.start(workflow, queue, runs, size):
            run = self.wire.call("WORKFLOW", "WAIT", name, 1000 * WAIT_S)
            expect(run and fields(run)["state"] == b"done", "the run is not done: %s", run)
            if workflow == "steps":
                counts = int(fields(run)["result"]), fields(run)["step-count"]
                expect(counts == (size, size), "of %d steps, the run executed %d and recorded %d", size, *counts)

    def wait_idle(self, run: str) -> None:
        wait_for(self.blocked, 60, "the run to free its worker")

    def signal(self, run: str, payload: str) -> None:
        self.wire.call("WORKFLOW", "SIGNAL", run, "go", "PAYLOAD", payload)


class NodeEngine:
    """The same for a system whose client and workers are roles of one Node.js script."""

    def __init__(self, script: str, modules: str, address: object, *client_arguments: object):
        self.script, self.modules, self.address, self.stack = script, modules, address, contextlib.ExitStack()
        self.client = self.node("client", *client_arguments)

    def node(self, role: str, *arguments: object) -> Process:
        line = ["node", os.path.join(sides.HERE, self.script), role, *map(str, (self.address, *arguments))]
        # DBOS's variables could select its cloud, and with it another database and telemetry.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("DBOS_")}
        process = subprocess.Popen(line, env=dict(environment, NODE_PATH=self.modules), text=True, bufsize=1,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        lua_programs.expect_line(process, "ready")
        return process

    def request(self, *words: object) -> None:
        print(*words, file=self.client.stdin)
        lua_programs.expect_line(self.client, "ok")

    def wait_idle(self, run: str) -> None:
        self.request("idle", run)

    def signal(self, run: str, payload: str) -> None:
        """Does not wait for the reply, which can arrive after the step has begun."""
        print("signal", run, payload, file=self.client.stdin)


class Temporal(NodeEngine):
    def __init__(self, port: int, bundle: str, modules: str):
        super().__init__("workflows_temporal.js", modules, port, bundle)
        self.bundle = bundle

    def workers(self, workflow: str, queue: str, n: int, will_be_killed: bool = False) -> list[Process]:
        """Temporal waits for a dead worker that has cached a run. So a worker that will be killed has no cache."""
        started: list[Process] = []
        for _ in range(min(n, NODE_WORKERS)):
            started.append(self.node("worker", self.bundle, queue, "uncached" if will_be_killed else "cached"))
            self.stack.callback(kill, started[-1])
        return started

    def start(self, workflow: str, queue: str, runs: int, size: int) -> list[str]:
        names = [str(next(ids)) for _ in range(runs)]
        self.request("start", workflow, queue, size, DETECTION_S, *names)
        return names

    def execute(self, workflow: str, queue: str, runs: int, size: int) -> None:
        self.request("execute", workflow, queue, size, *(next(ids) for _ in range(runs)))


class Dbos(NodeEngine):
    """DBOS has no server of its own: each worker records its steps in PostgreSQL."""

    def __init__(self, url: str, modules: str):
        super().__init__("workflows_dbos.js", modules, url)
        self.started: list[Process] = []
        self.unverified: list[tuple[int, list[str]]] = []

    def workers(self, workflow: str, queue: str, n: int, will_be_killed: bool = False) -> list[Process]:
        """A new worker of a queue gets the executor ID of its predecessor, so it recovers that worker's runs."""
        polled = [queue] if workflow == "resume" else []
        self.started = []
        for i in range(min(n, NODE_WORKERS)):
            self.started.append(self.node("worker", "%s-%d" % (queue, i), *polled))
            self.stack.callback(kill, self.started[-1])
        return self.started

    def new_runs(self, runs: int, size: int) -> list[str]:
        names = [str(next(ids)) for _ in range(runs)]
        self.unverified.append((size, names))
        return names

    def start(self, workflow: str, queue: str, runs: int, size: int) -> list[str]:
        names = self.new_runs(runs, size)
        self.request("start", workflow, queue, size, *names)
        return names

    def execute(self, workflow: str, queue: str, runs: int, size: int) -> None:
        """A worker fails unless it has executed every step."""
        names = self.new_runs(runs, size)
        for i, worker in enumerate(self.started):
            print("execute", workflow, size, *names[i::len(self.started)], file=worker.stdin)
        for worker in self.started:
            lua_programs.expect_line(worker, "ok")

    def verify(self) -> None:
        """Fails unless PostgreSQL has a record of every step."""
        for size, names in self.unverified:
            self.request("verify", size, *names)
        print("DBOS has recorded all %d steps" % sum(size * len(names) for size, names in self.unverified), flush=True)


Engine = Holdfast | Temporal | Dbos


class MissingPeer(Exception):
    """Says which program a peer needs."""


def output_of(*line: str) -> str:
    return subprocess.check_output(line, text=True).strip()


def sdk_version(package: str) -> str:
    with open(SDKS + "/package.json", encoding="utf-8") as file:
        return str(json.load(file)["dependencies"][package])


@contextlib.contextmanager
def running_dbos() -> Iterator[Engine]:
    programs = postgres.find_programs()
    if not programs:
        raise MissingPeer("PostgreSQL's server is not in " + postgres.PROGRAMS)
    modules = install_npm_packages(SDKS)
    print("DBOS", sdk_version("@dbos-inc/dbos-sdk"), "on", output_of(programs + "/postgres", "--version"), flush=True)
    with postgres.running(programs) as url:
        dbos = Dbos(url, modules)
        with dbos.client:
            yield dbos
            dbos.verify()


@contextlib.contextmanager
def running_temporal() -> Iterator[Engine]:
    program = shutil.which("temporal")
    if not program:
        raise MissingPeer("the program 'temporal' (the Temporal CLI) is not in PATH")
    modules, ports = install_npm_packages(SDKS), free_ports(3)
    print("Temporal's SDK", sdk_version("@temporalio/worker"), "on", output_of(program, "--version"), flush=True)
    line = TEMPORAL % (shlex.quote(os.path.abspath(program)), *ports)
    with sides.running([line]), tempfile.TemporaryDirectory() as directory:
        temporal = Temporal(ports[0], directory + "/bundle.js", modules)
        with temporal.client:
            yield temporal


@contextlib.contextmanager
def with_peers(holdfast: Holdfast) -> Iterator[dict[str, Engine]]:
    engines: dict[str, Engine] = {"Holdfast": holdfast}
    with contextlib.ExitStack() as stack:
        for name, running in ("DBOS", running_dbos), ("Temporal", running_temporal):
            try:
                engines[name] = stack.enter_context(running())
            except MissingPeer as missing:
                print("%s is skipped: %s" % (name, missing), flush=True)
        yield engines


def seconds_of(action: Callable[..., None], *arguments: object) -> float:
    began = time.monotonic()
    action(*arguments)
    return time.monotonic() - began


def report(title: str, unit: str, rounds: list[dict[str, float]]) -> None:
    """Prints each column's median, and the median ratio of the first column to that column."""
    print(title)
    first = next(iter(rounds[0]))
    for name in rounds[0]:
        figures = [r[name] for r in rounds]
        ratio = statistics.median(r[first] / r[name] for r in rounds)
        print("  %-28s %9.1f %-8s %-30s (rounds: %s)" % (
            name, statistics.median(figures), unit, "" if name == first else "%s / this = %.3g" % (first, ratio),
            " ".join("%.1f" % figure for figure in figures)), flush=True)


def polls(holdfast: Holdfast) -> None:
    leader = holdfast.cluster.wait_leader()
    for form in "job with suspend", "defined workflow":
        for n in POLLS:
            before = int(leader.info()["last_index"])
            starts = int(lua_programs.run(holdfast.cluster, POLLING, FORM=form, POLLS=str(n)))
            entries = int(leader.info()["last_index"]) - before
            expect(starts == n + 1, "%d sleeps led to %d starts of the run", n, starts)
            print("%s, %d polls: %d log entries, %.2f per poll" % (form, n, entries, entries / n), flush=True)


def maps(holdfast: Holdfast) -> None:
    def terms() -> list[str]:
        return [node.info()["term"] for node in holdfast.cluster.nodes]

    before = terms()
    with holdfast.stack:
        holdfast.workers("map", "map", MAP_WORKERS)
        rounds = [{"%d items" % n: seconds_of(holdfast.execute, "map", "map", 1, n) for n in MAP_ITEMS}
                  for _ in range(MAP_ROUNDS)]
    report("a map, from the run's start to its end, with %d workers" % MAP_WORKERS, "s", rounds)
    expect(terms() == before, "an election took place: the terms were %s, and are %s", before, terms())
    print("  no election: the term is still %s" % before[0], flush=True)


def step_rate(engine: Engine, workflow: str, queue: str, runs: int, size: int) -> float:
    done, seconds = 0, 0.0
    while seconds < SECONDS:
        seconds += seconds_of(engine.execute, workflow, queue, runs, size)
        done += runs * size
    return done / seconds


def steps(holdfast: Holdfast) -> None:
    with with_peers(holdfast) as engines:
        columns: dict[str, tuple[Engine, str]] = {"Holdfast": (holdfast, "steps")}
        if dbos := engines.get("DBOS"):
            columns["DBOS"] = (dbos, "steps")
        if temporal := engines.get("Temporal"):
            columns["Temporal, activities"] = (temporal, "steps")
            columns["Temporal, local activities"] = (temporal, "localSteps")
        for title, (runs, size) in SHAPES.items():
            queue = "steps-%d" % runs
            with contextlib.ExitStack() as stack:
                for engine in engines.values():
                    stack.enter_context(engine.stack)
                    engine.workers("steps", queue, runs)
                for engine, workflow in columns.values():
                    step_rate(engine, workflow, queue, runs, 3)  # Warms up the caches and the JIT compiler.
                rounds = [{name: step_rate(*column, queue, runs, size) for name, column in columns.items()}
                          for _ in range(ROUNDS)]
            report(title, "steps/s", rounds)


class WaitingRun:
    """A run that has finished its first steps and waits for signals, with its worker. Methods return seconds."""

    def __init__(self, engine: Engine, will_be_killed: bool):
        self.engine, self.queue = engine, "resume-%d" % next(ids)
        self.worker, = engine.workers("resume", self.queue, 1, will_be_killed)
        self.run, = engine.start("resume", self.queue, 1, FINISHED_STEPS)
        self.time_to_step(time.monotonic())

    def time_to_step(self, began: float) -> float:
        lua_programs.expect_line(self.worker, "resumed")
        seconds = time.monotonic() - began
        self.engine.wait_idle(self.run)
        return seconds

    def after_signal(self) -> float:
        began = time.monotonic()
        self.engine.signal(self.run, "continue")
        return self.time_to_step(began)

    def after_signal_to_new_worker(self) -> float:
        kill(self.worker)
        self.worker, = self.engine.workers("resume", self.queue, 1, True)
        return self.after_signal()

    def after_kill_in_step(self) -> float:
        self.engine.signal(self.run, "hang")
        lua_programs.expect_line(self.worker, "hanging")
        victim, (self.worker,) = self.worker, self.engine.workers("resume", self.queue, 1, True)
        began = time.monotonic()
        kill(victim)
        return self.time_to_step(began)


def resume(holdfast: Holdfast) -> None:
    cases = [("from a signal, on the same worker", WaitingRun.after_signal, False, 5 * ROUNDS),
             ("from a signal, on a new worker after SIGKILL", WaitingRun.after_signal_to_new_worker, True, ROUNDS),
             ("from SIGKILL in a step, with a %d s timeout" % DETECTION_S, WaitingRun.after_kill_in_step, True, ROUNDS)]
    with with_peers(holdfast) as engines:
        for title, measure, will_be_killed, rounds in cases:
            if measure is WaitingRun.after_kill_in_step and "DBOS" in engines:
                del engines["DBOS"]
                print("DBOS is skipped below: without its service Conductor, it does not detect a dead worker")
            with contextlib.ExitStack() as stack:
                for engine in engines.values():
                    stack.enter_context(engine.stack)
                runs = {name: WaitingRun(engine, will_be_killed) for name, engine in engines.items()}
                report("the first new step after %d, %s" % (FINISHED_STEPS, title), "ms",
                       [{name: 1000 * measure(run) for name, run in runs.items()} for _ in range(rounds)])


def main() -> None:
    known = {"polls": polls, "map": maps, "steps": steps, "resume": resume}
    if not set(sys.argv[1:]) <= set(known):
        sys.exit(__doc__)
    sides.prepare()
    for name in sys.argv[1:] or known:
        with sides.holdfast() as side:
            assert side.cluster
            wait_level(side.cluster)
            with Wire(side.ports()[0], WAIT_S + 10) as wire:
                known[name](Holdfast(side.cluster, wire))


if __name__ == "__main__":
    main()
