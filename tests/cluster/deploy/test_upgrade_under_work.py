"""A cluster of the last release is upgraded one node at a time, while locks, waiters, jobs, suspended runs and scripts
are in flight. The workers are those of the release, and they are never restarted."""
import contextlib
import signal
import subprocess
import time
from functools import partial

import lua_programs
import python_programs
from cluster import Cluster, expect, wait_for
from faults.far_nodes import FarCluster
from levels import wait_level
from load import Load, counter
from members import lead
from releases import LAST, LEVELS, on_release, release_build, release_prefix
from replies import fields

N_HELD = 10  # Runs that are suspended from before the upgrade until after it.
LONGER_THAN_TTL_MS = 12000  # The default TTL of a session is 10 s.
SCRIPT = "local n = redis.call('INCR', 'counter') redis.call('SETBIT', 'seen', 100000 + n, 1) return n"

WORKER = """
assert(state.queue("deploys").work(function(job)
  return state.workflow("deploy:" .. job.id, function(w)
    w.step("build", function(step) step.complete(true, function(tx) tx.increment("built") end) end)
    if job.payload == "held" then w.wait("approved", 3600) else w.sleep("soak", 0.02) end
    w.step("ship", function(step) step.complete(true, function(tx) tx.increment("shipped") end) end)
    return "deployed " .. job.id
  end, { suspend = true })
end))
"""

JOB_WORKER = """
assert(state.queue("invoices").work(function(job)
  job.complete("booked", function(tx) tx.increment("booked") end)
end))
"""

JOB_PRODUCER = """
state.configure({ raise = true, timeout = 120 })
local invoices, n = state.queue("invoices", { attempts = 100 }), 0
while not state.exists("stop") do
  n = n + 1
  invoices.put("invoice", { id = "invoice" .. n })
  local job = invoices.wait("invoice" .. n, 120)
  assert(job.result == "booked", job.state)
end
print(n)
"""

# Defined workflows with the same steps, in both clients.
DEFINED = ("in-lua", "in-python")

LUA_WORKER = """
assert(state.work({ state.define_workflow("in-lua", function(w, input)
  w.step("build", function(step) step.complete(true, function(tx) tx.increment("built") end) end)
  if input == "held" then w.wait("approved", 3600) else w.sleep("soak", 0.02) end
  w.step("ship", function(step) step.complete(true, function(tx) tx.increment("shipped") end) end)
end) }))
"""

PYTHON_WORKER = """
def deploy(w, input):
    w.step("build", lambda step: step.complete(True, lambda tx: tx.increment("built")))
    w.wait("approved", 3600) if input == "held" else w.sleep("soak", 0.02)
    w.step("ship", lambda step: step.complete(True, lambda tx: tx.increment("shipped")))

client.work(client.define_workflow("in-python", deploy))
"""

PRODUCER = """
state.configure({ timeout = 120 })
local deploys, n = state.queue("deploys", { attempts = 100 }), 0
while not state.exists("stop") do
  n = n + 1
  assert(deploys.put("quick", { id = "quick" .. n }))
  local job = assert(deploys.wait("quick" .. n, 120))
  assert(job.result == "deployed quick" .. n, job.state)
  for name in os.getenv("DEFINED"):gmatch("%S+") do
    n = n + 1
    assert(state.define_workflow(name).start(n, "quick"))
    local run = assert(state.workflow_control(name .. ":" .. n).wait(120))
    assert(run.state == "done", run.state)
  end
end
print(n)
"""

HOLDER, CONTENDER = {}, {}  # By language.

# These hold the lock in the variable LOCK until their input ends, and then write under it.
HOLDER["lua"] = """
state.configure({ raise = true, timeout = 120 })
local name = os.getenv("LOCK")
state.with_lock(name, function(lock)
  state.increment("entered:" .. name)
  io.read()
  state.set("left:" .. name, lock.token, { lock = lock })
  print(lock.token)
end, { wait = 600 })
"""

HOLDER["python"] = """
import os, sys
name = os.environ["LOCK"]
with client.lock(name, wait=600) as lock:
    client.increment("entered:" + name)
    sys.stdin.read()
    client.set("left:" + name, lock.token, lock=lock)
    print(lock.token)
"""

# This waits without a connection.
HOLDER["thread"] = """
import concurrent.futures
concurrent.futures.ThreadPoolExecutor().submit(exec, %r, globals()).result()
""" % HOLDER["python"]

HOLDER["shell"] = """
exec holdfast lock "$LOCK" --wait 600 -- sh -ec '
  holdfast incr "entered:$LOCK" --timeout 120 >/dev/null
  cat
  holdfast set "left:$LOCK" "$HOLDFAST_TOKEN" --fenced --timeout 120 >/dev/null
  echo "$HOLDFAST_TOKEN"'
"""

# These lose an update unless the lock excludes the others.
CONTENDER["lua"] = """
state.configure({ raise = true, timeout = 120 })
local n = 0
while not state.exists("stop") do
  state.with_lock("busy", function() state.set("sum", state.get("sum", 0) + 1) end, { wait = 600 })
  n = n + 1
end
print(n)
"""

CONTENDER["python"] = """
n = 0
while client.get("stop") is None:
    with client.lock("busy", wait=600):
        client.set("sum", client.get("sum", 0) + 1)
    n += 1
print(n)
"""


def call(c, *words):
    """Retries an idempotent command until it succeeds."""
    return wait_for(lambda: [c.nodes[0].call(*words)], 30, "a reply to %s" % (words,))[0]


def number(c, key):
    return int(call(c, "GET", key) or 0)


def wait_for_work(c, load):
    shipped, booked, total = number(c, "shipped"), number(c, "booked"), number(c, "sum")
    load.wait_going_on(c.nodes, time.monotonic())
    wait_for(lambda: number(c, "shipped") >= shipped + 2, 60, "runs to finish")
    wait_for(lambda: number(c, "booked") >= booked + 2, 60, "jobs to finish")
    wait_for(lambda: number(c, "sum") >= total + 2, 60, "the contended lock to change hands")


def outlast_sessions(c):
    """A session or a waiter that the new level has dropped is gone after this."""
    call(c, "SET", "timer", "", "PX", LONGER_THAN_TTL_MS)
    wait_for(lambda: not call(c, "EXISTS", "timer"), 30, "a session's TTL to pass")


def killed_at_exit(stack, process):
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def start_program(c, stack, language, program, **variables):
    build = release_build(LAST)
    if language == "lua":
        return killed_at_exit(stack, lua_programs.start(c, program, build=build, **variables))
    if language == "shell":
        environment = lua_programs.environment(c, build) | variables
        environment["PATH"] = build + ":" + environment["PATH"]
        return killed_at_exit(stack, subprocess.Popen(
            ["sh", "-c", program], env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, preexec_fn=lua_programs.prepare_process))
    package = build + "/source/deploy/python"
    return killed_at_exit(stack, python_programs.start(c, program, PYTHONPATH=package, **variables))


def start_workers(start):
    workers = [start("lua", WORKER) for _ in range(3)] + [start("lua", JOB_WORKER) for _ in range(2)]
    return workers + [start("lua", LUA_WORKER), start("python", PYTHON_WORKER)]


def tokens_of(c, name):
    """Returns the tokens of the lock's holders, and those of its waiters in the order of the queue."""
    info = fields(call(c, "LOCK", "INFO", name))
    return [[fields(record)["token"] for record in info[kind]] for kind in ("holders", "waiters")]


def start_held_locks(c, start, languages):
    """Each language holds the lock of its name, and waits for all locks. Returns each lock's holder and waiters."""
    locks = {}
    for name in languages:
        locks[name] = [start(name, HOLDER[name], LOCK=name)]
        wait_for(lambda: number(c, "entered:" + name) == 1, 60, "the holder")
        for language in languages:
            locks[name].append(start(language, HOLDER[language], LOCK=name))
            wait_for(lambda: len(tokens_of(c, name)[1]) == len(locks[name]) - 1, 60, "the waiter")
    return locks


def pass_locks_on(c, locks, tokens_before):
    for name, processes in locks.items():
        expect(number(c, "entered:" + name) == 1, "the lock %s was granted while it was held", name)
        tokens = sum(tokens_before[name], [])
        for i, process in enumerate(processes):
            found, expected = tokens_of(c, name), [tokens[i:i + 1], tokens[i + 1:]]
            expect(found == expected, "after %d releases, the lock %s has %s, not %s", i, name, found, expected)
            output = lua_programs.finish(process)
            expect(output == "%d\n" % tokens[i], "the holder of the token %d printed %r", tokens[i], output)
        expect(tokens == sorted(set(tokens)), "the lock %s was not granted in arrival order: %s", name, tokens)


def start_held_runs(c):
    """Returns the names of the runs."""
    ids = ["held%d" % i for i in range(N_HELD)]
    for held in ids:
        call(c, "QUEUE", "PUT", "deploys", "held", "ID", held, "ATTEMPTS", 100)
        for workflow in DEFINED:
            call(c, "WORKFLOW", "CREATE", workflow, "ID", held, "INPUT", "held", "TYPE", "str")
    names = ["%s:%s" % (workflow, held) for workflow in ("deploy", *DEFINED) for held in ids]
    wait_for(lambda: number(c, "built") == len(names), 60, "the runs to start")
    return names


def restart_all(c, load, prefix, leader_first, **settings):
    for node in c.nodes:
        lead(c, node if leader_first else c.nodes[-1])
        wait_for_work(c, load)
        node.kill(signal.SIGTERM)
        node.prefix = prefix
        node.start(**settings)
        c.wait_ready()


def upgrade(leader_first, rolls_back_first=False, round_trip_ms=0):
    """With a round trip between the nodes, the locks also outlast a rolling restart at the new level."""
    holders = ("lua", "python", "thread", "shell") if round_trip_ms else ("lua", "python")
    cluster = FarCluster(round_trip_ms) if round_trip_ms else Cluster()
    with on_release(LAST, cluster) as c, contextlib.ExitStack() as stack:
        wait_level(c, LEVELS[LAST])
        start = partial(start_program, c, stack)
        workers = start_workers(start)
        locks = start_held_locks(c, start, holders)
        tokens = {name: tokens_of(c, name) for name in locks}
        contenders = [start(language, CONTENDER[language]) for language in ("lua", "lua", "python")]
        held = start_held_runs(c)
        producer = start("lua", PRODUCER, DEFINED=" ".join(DEFINED))
        job_producer = start("lua", JOB_PRODUCER)
        load, sha = Load(c.nodes), call(c, "SCRIPT", "LOAD", SCRIPT)
        for client in load.workers:
            client.command = ("EVALSHA", sha, 0)
        with load:
            if rolls_back_first:
                restart_all(c, load, [], not leader_first, feature_level_max=1)  # As the release's manual shows.
                wait_for_work(c, load)
                restart_all(c, load, release_prefix(LAST), leader_first)
            restart_all(c, load, [], leader_first)
            wait_level(c)
            if round_trip_ms:
                restart_all(c, load, [], leader_first)
                outlast_sessions(c)
            wait_for_work(c, load)
        call(c, "SET", "stop", 1)
        pass_locks_on(c, locks, tokens)
        n_turns = sum(int(lua_programs.finish(contender)) for contender in contenders)
        expect(number(c, "sum") == n_turns, "two programs held the contended lock at once")
        n_jobs = int(lua_programs.finish(job_producer))
        expect(number(c, "booked") == n_jobs, "a job was lost or committed twice")
        n_runs = len(held) + int(lua_programs.finish(producer))
        expect(number(c, "shipped") == n_runs - len(held), "a suspended run has continued without its signal")
        for name in held:
            call(c, "WORKFLOW", "SIGNAL", name, "approved")
        for name in held:
            wait_for(lambda: fields(call(c, "WORKFLOW", "GET", name))["state"] == b"done", 60, name + " to finish")
        expect(number(c, "built") == number(c, "shipped") == n_runs, "a step was lost or repeated")
        expect(all(worker.poll() is None for worker in workers), "a worker has exited")
        expect(call(c, "BITCOUNT", "seen") == counter(c), "a script was applied in part")
        expect(not any("NOSCRIPT" in op.error for op in load.errors(c.nodes)), "the script was forgotten")
        c.wait_same_state()
        expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")
        return "%d jobs, %d runs, %d scripts acknowledged, %d unknown" % (n_jobs, n_runs, *load.check(counter(c)))


test_leader_first = partial(upgrade, leader_first=True)
test_and_back_and_again_slow = partial(upgrade, leader_first=True, rolls_back_first=True)
test_leader_first_at_200_ms_slow = partial(upgrade, leader_first=True, round_trip_ms=200)
test_followers_first_at_200_ms_slow = partial(upgrade, leader_first=False, round_trip_ms=200)
