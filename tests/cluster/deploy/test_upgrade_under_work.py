"""A cluster of 0.3 is upgraded one node at a time, while jobs, suspended runs and scripts are in flight. The Lua
workers are those of 0.3, and they are never restarted."""
import contextlib
import signal
import time
from functools import partial

import lua_programs
from cluster import Cluster, expect, wait_for
from levels import wait_level
from load import Load, counter
from members import lead
from releases import release_build, release_prefix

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

PRODUCER = """
state.configure({ timeout = 120 })
local deploys, n = state.queue("deploys", { attempts = 100 }), 0
while not state.exists("stop") do
  n = n + 1
  assert(deploys.put("quick", { id = "quick" .. n }))
  local job = assert(deploys.wait("quick" .. n, 120))
  assert(job.result == "deployed quick" .. n, job.state)
end
print(n)
"""


def number(c, key):
    return int(wait_for(lambda: [c.wait_leader().call("GET", key)], 30, "a read")[0] or 0)


def wait_for_work(c, load):
    shipped = number(c, "shipped")
    load.wait_going_on(c.nodes, time.monotonic())
    wait_for(lambda: number(c, "shipped") >= shipped + 2, 60, "runs to finish")


def start_old(c, stack, program):
    process = stack.enter_context(lua_programs.start(c, program, build=release_build("0.3")))
    stack.callback(process.kill)
    return process


def upgrade(leader_first):
    c = Cluster()
    for node in c.nodes:
        node.prefix = release_prefix("0.3")
    with c, contextlib.ExitStack() as stack:
        first = wait_level(c, 3)
        workers = [start_old(c, stack, WORKER) for _ in range(3)]
        for i in range(N_HELD):
            first.call("QUEUE", "PUT", "deploys", "held", "ID", "held%d" % i, "ATTEMPTS", 100)
        wait_for(lambda: number(c, "built") == N_HELD, 60, "the runs to start")
        producer, load = start_old(c, stack, PRODUCER), Load(c.nodes)
        sha = first.call("SCRIPT", "LOAD", SCRIPT)
        for client in load.workers:
            client.command = ("EVALSHA", sha, 0)
        with load:
            for node in c.nodes:
                lead(c, node if leader_first else c.nodes[-1])
                wait_for_work(c, load)
                node.kill(signal.SIGTERM)
                node.prefix = []
                node.start()
                c.wait_ready()
            wait_level(c)
            wait_for_work(c, load)
        first.call("SET", "stop", 1)
        n_runs = N_HELD + int(lua_programs.finish(producer))
        for i in range(N_HELD):
            first.call("WORKFLOW", "SIGNAL", "deploy:held%d" % i, "approved")
        wait_for(lambda: number(c, "shipped") >= n_runs, 60, "the suspended runs to finish")
        expect(number(c, "built") == number(c, "shipped") == n_runs, "a step was lost or repeated")
        expect(all(worker.poll() is None for worker in workers), "a worker has exited")
        expect(first.call("BITCOUNT", "seen") == counter(c), "a script was applied in part")
        expect(not any("NOSCRIPT" in op.error for op in load.errors(c.nodes)), "the script was forgotten")
        c.wait_same_state()
        expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")
        return "%d runs, %d scripts acknowledged, %d unknown" % (n_runs, *load.check(counter(c)))


test_followers_first = partial(upgrade, False)
test_leader_first = partial(upgrade, True)
