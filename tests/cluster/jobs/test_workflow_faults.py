"""Workers run workflows from a queue while workers and the leader are killed. Each step increments a counter in the
transaction that records it, so the counter shows a step that is lost or recorded twice."""
import itertools
import random

import lua_programs
import python_programs
from cluster import SEED, Cluster, expect, wait_for
from levels import wait_level
from replies import fields
from workers import Session

STEPS = 5
WORKERS = 4
WORKER = """
local client = state.connect { session_ttl = 1.5 }
assert(client.queue("runs").work(function(job)
  return client.workflow(job.id, function(w)
    local sum = w.wait("go")
    for i = 1, %d do
      sum = sum + w.step("add", function(step)
        step.complete(i, function(tx) tx.increment("steps") end)
      end)
      w.sleep("nap", 0.002)
    end
    w.step("total", function(step)
      step.complete(nil, function(tx) tx.increment("sum", sum) end)
    end)
  end)
end, { until_empty = true }))""" % STEPS
DEFINED_IN_LUA = """
local client = state.connect { session_ttl = 1.5 }
assert(client.work({ client.define_workflow("runs", function(w)
  local sum = w.wait("go")
  for i = 1, %d do
    sum = sum + w.step("add", function(step)
      step.complete(i, function(tx) tx.increment("steps") tx.increment("by-lua") end)
    end, { key = i })
    w.sleep("nap", 0.002, { key = i })
  end
  w.step("total", function(step)
    step.complete(nil, function(tx) tx.increment("sum", sum) end)
  end)
end) }, { until_empty = true }))""" % STEPS
DEFINED_IN_PYTHON = """
def add(w, input):
    total = w.wait("go")
    for i in range(1, %d + 1):
        count = lambda tx: (tx.increment("steps"), tx.increment("by-python"))
        total += w.step("add", lambda step: step.complete(i, count), key=i)
        w.sleep("nap", 0.002, key=i)
    w.step("total", lambda step: step.complete(None, lambda tx: tx.increment("sum", total)))

client = holdfast.Client(session_ttl=1.5)
client.work(client.define_workflow("runs", add), until_empty=True)""" % STEPS


def test_each_step_commits_once_while_processes_are_killed():
    return run_under_faults(lambda c: lua_programs.start(c, WORKER), n_runs=16, is_defined=False)


def test_each_step_of_many_runs_commits_once_slow():
    return run_under_faults(lambda c: lua_programs.start(c, WORKER), n_runs=60, is_defined=False)


def test_python_and_lua_workers_continue_each_others_runs_slow():
    kinds = itertools.cycle([(python_programs, DEFINED_IN_PYTHON), (lua_programs, DEFINED_IN_LUA)])

    def new_worker(c):
        programs, text = next(kinds)
        return programs.start(c, text)

    return run_under_faults(new_worker, n_runs=60, is_defined=True)


def run_under_faults(new_worker, n_runs, is_defined):
    with Cluster() as c:
        wait_level(c)
        client = Session(c.nodes, random.Random(SEED), ttl_ms=3600000)

        def wait_count(state, n):
            wait_for(lambda: fields(client.any("WORKFLOW", "COUNTS"))[state] >= n, 60, "%d runs are %s" % (n, state))

        client.once("QUEUE", "CONFIG", "runs", "ATTEMPTS", 1000)
        for n in range(n_runs):
            client.once("QUEUE", "PUT", "runs", "", "ID", "run-%d" % n)
        workers = [new_worker(c) for _ in range(WORKERS)]
        if is_defined:
            wait_count("idle", n_runs)
            wait_for(lambda: len(client.any("SESSION", "LIST")) > WORKERS, 60, "the workers to start")
        else:
            wait_count("running", WORKERS)
        for n in range(n_runs):
            client.once("WORKFLOW", "SIGNAL", ("runs:run-%d" if is_defined else "run-%d") % n, "go", "PAYLOAD", 100, "TYPE", "int")
            if n % (n_runs // 4) == 0:
                workers[0].kill()
                workers.pop(0).communicate()
                workers.append(new_worker(c))
            if n == n_runs // 2:
                wait_count("done", n_runs // 4)
                leader = c.wait_leader()
                leader.kill()
        wait_count("done", n_runs)
        for worker in workers:
            lua_programs.finish(worker)
        counters = [int(n) for n in client.any("MGET", "steps", "sum")]
        expect(counters == [n_runs * STEPS, n_runs * (100 + sum(range(STEPS + 1)))], "the counters are %s", counters)
        expect(not is_defined or all(client.any("MGET", "by-lua", "by-python")), "one language has run all steps")
        resumed = sum(fields(run)["starts"] > 1 for run in client.any("WORKFLOW", "LIST")[1])
        expect(resumed > 0, "no fault hit a worker that held a run")
        leader.start()
        c.wait_same_state()
        return "%d runs were resumed" % resumed
