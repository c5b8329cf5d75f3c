"""A cluster of a release is upgraded one node at a time, while locks, waiters, jobs, suspended runs and scripts are
in flight. The workers are those of the release, and they are never restarted."""
import contextlib
import signal
import time
from functools import partial

import lua_programs
import python_programs
from cluster import Cluster, expect, wait_for
from levels import wait_level
from load import Load, counter
from members import lead
from releases import LEVELS, on_release, release_build, release_prefix

N_HELD = 10  # Runs that are suspended from before the upgrade until after it.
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

# From version 0.4: defined workflows with the same steps, in both clients.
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


def number(c, key):
    return int(wait_for(lambda: [c.wait_leader().call("GET", key)], 30, "a read")[0] or 0)


def wait_for_work(c, load):
    shipped, total = number(c, "shipped"), number(c, "sum")
    load.wait_going_on(c.nodes, time.monotonic())
    wait_for(lambda: number(c, "shipped") >= shipped + 2, 60, "runs to finish")
    wait_for(lambda: number(c, "sum") >= total + 2, 60, "the contended lock to change hands")


def killed_at_exit(stack, process):
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def start_program(c, stack, version, language, program, **variables):
    build = release_build(version)
    if language == "lua":
        return killed_at_exit(stack, lua_programs.start(c, program, build=build, **variables))
    package = build + "/source/deploy/python"
    return killed_at_exit(stack, python_programs.start(c, program, PYTHONPATH=package, **variables))


def start_workers(start, level):
    workers = [start("lua", WORKER) for _ in range(3)]
    return workers + ([start("lua", LUA_WORKER), start("python", PYTHON_WORKER)] if level >= 4 else [])


def count_records(c, name, kind):
    info = c.wait_leader().call("LOCK", "INFO", name)
    return len(dict(zip(info[::2], info[1::2]))[kind])


def start_held_locks(c, start, languages):
    """Each language holds the lock of its name, and waits for all locks. Returns each lock's holder and waiters."""
    locks = {}
    for name in languages:
        locks[name] = [start(name, HOLDER[name], LOCK=name)]
        wait_for(lambda: number(c, "entered:" + name) == 1, 60, "the holder")
        for language in languages:
            locks[name].append(start(language, HOLDER[language], LOCK=name))
            wait_for(lambda: count_records(c, name, b"waiters") == len(locks[name]) - 1, 60, "the waiter")
    return locks


def pass_locks_on(c, locks):
    for name, processes in locks.items():
        expect(number(c, "entered:" + name) == 1, "the lock %s was granted while it was held", name)
        tokens = []
        for process in processes:
            n_holders = count_records(c, name, b"holders")
            expect(n_holders == 1, "the lock %s has %d holders after %d releases", name, n_holders, len(tokens))
            tokens.append(int(lua_programs.finish(process)))
        expect(tokens == sorted(set(tokens)), "the lock %s was not granted in arrival order: %s", name, tokens)


def start_held_runs(c, defined):
    """Returns the names of the runs."""
    ids = ["held%d" % i for i in range(N_HELD)]
    for held in ids:
        c.nodes[0].call("QUEUE", "PUT", "deploys", "held", "ID", held, "ATTEMPTS", 100)
        for workflow in defined:
            c.nodes[0].call("WORKFLOW", "CREATE", workflow, "ID", held, "INPUT", "held", "TYPE", "str")
    names = ["%s:%s" % (workflow, held) for workflow in ("deploy", *defined) for held in ids]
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


def upgrade(version, leader_first, rolls_back_first=False):
    level = LEVELS[version]
    defined, languages = (DEFINED, ("lua", "python")) if level >= 4 else ((), ("lua",))
    with on_release(version, Cluster()) as c, contextlib.ExitStack() as stack:
        first = wait_level(c, level)
        start = partial(start_program, c, stack, version)
        workers = start_workers(start, level)
        locks = start_held_locks(c, start, languages)
        contenders = [start(language, CONTENDER[language]) for language in ("lua", *languages)]
        held = start_held_runs(c, defined)
        producer = start("lua", PRODUCER, DEFINED=" ".join(defined))
        load, sha = Load(c.nodes), first.call("SCRIPT", "LOAD", SCRIPT)
        for client in load.workers:
            client.command = ("EVALSHA", sha, 0)
        with load:
            if rolls_back_first:
                restart_all(c, load, [], not leader_first, feature_level_max=level)
                restart_all(c, load, release_prefix(version), leader_first, feature_level_max=None)
            restart_all(c, load, [], leader_first)
            wait_level(c)
            wait_for_work(c, load)
        first.call("SET", "stop", 1)
        pass_locks_on(c, locks)
        n_turns = sum(int(lua_programs.finish(contender)) for contender in contenders)
        expect(number(c, "sum") == n_turns, "two programs held the contended lock at once")
        n_runs = len(held) + int(lua_programs.finish(producer))
        for name in held:
            first.call("WORKFLOW", "SIGNAL", name, "approved")
        wait_for(lambda: number(c, "shipped") >= n_runs, 60, "the suspended runs to finish")
        expect(number(c, "built") == number(c, "shipped") == n_runs, "a step was lost or repeated")
        expect(all(worker.poll() is None for worker in workers), "a worker has exited")
        expect(first.call("BITCOUNT", "seen") == counter(c), "a script was applied in part")
        expect(not any("NOSCRIPT" in op.error for op in load.errors(c.nodes)), "the script was forgotten")
        c.wait_same_state()
        expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")
        return "%d runs, %d scripts acknowledged, %d unknown" % (n_runs, *load.check(counter(c)))


test_followers_first_from_0_3_slow = partial(upgrade, "0.3", leader_first=False)
test_leader_first_from_0_3_slow = partial(upgrade, "0.3", leader_first=True)
test_from_0_4_and_back_and_again_slow = partial(upgrade, "0.4", leader_first=True, rolls_back_first=True)
test_leader_first_from_0_5 = partial(upgrade, "0.5", leader_first=True)
test_from_0_5_and_back_and_again_slow = partial(upgrade, "0.5", leader_first=True, rolls_back_first=True)
