"""A cluster of a release is upgraded one node at a time, while jobs, suspended runs and scripts are in flight. The
workers are those of the release, and they are never restarted."""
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


def number(c, key):
    return int(wait_for(lambda: [c.wait_leader().call("GET", key)], 30, "a read")[0] or 0)


def wait_for_work(c, load):
    shipped = number(c, "shipped")
    load.wait_going_on(c.nodes, time.monotonic())
    wait_for(lambda: number(c, "shipped") >= shipped + 2, 60, "runs to finish")


def killed_at_exit(stack, process):
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def start_workers(c, stack, version):
    build = release_build(version)
    programs = [WORKER] * 3 + [LUA_WORKER] * (LEVELS[version] >= 4)
    workers = [killed_at_exit(stack, lua_programs.start(c, program, build=build)) for program in programs]
    if LEVELS[version] >= 4:
        python = python_programs.start(c, PYTHON_WORKER, PYTHONPATH=build + "/source/deploy/python")
        workers.append(killed_at_exit(stack, python))
    return workers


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
    defined = DEFINED if level >= 4 else ()
    with on_release(version, Cluster()) as c, contextlib.ExitStack() as stack:
        first = wait_level(c, level)
        workers = start_workers(c, stack, version)
        held = start_held_runs(c, defined)
        producer = lua_programs.start(c, PRODUCER, build=release_build(version), DEFINED=" ".join(defined))
        killed_at_exit(stack, producer)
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
test_leader_first_from_0_4 = partial(upgrade, "0.4", leader_first=True)
test_from_0_4_and_back_and_again_slow = partial(upgrade, "0.4", leader_first=True, rolls_back_first=True)
