"""Programs that tie `state.workflow` to the jobs of a queue, in the situations where the two could disagree."""
import signal

import lua_programs
from cluster import expect, wait_for
from replies import fields


def output_of(node, program):
    with node.ticking():
        return lua_programs.run(node, program).split()


def test_a_loop_over_the_result_of_a_step_keeps_its_order_after_a_crash(node):
    program = """
    assert(state.connect { session_ttl = 60 }.workflow("deploy", function(w)
      local n = 0
      for host in pairs(w.step("list", function()
        local hosts = {}
        for i = 1, 20 do hosts["web" .. i] = true end
        return hosts
      end)) do
        n = n + 1
        if n == 11 and os.getenv("CRASH") then os.execute("kill -9 $PPID") end
        w.step("install", function() print(host) end)
      end
    end))"""
    first = lua_programs.finish(lua_programs.start(node, program, CRASH="1"), -signal.SIGKILL)
    node.advance(60)
    hosts = (first + lua_programs.run(node, program)).split()
    expect(sorted(hosts) == sorted("web%d" % i for i in range(1, 21)), "installed on %s", hosts)


def test_a_worker_with_other_code_costs_a_job_no_attempt(node):
    words = output_of(node, """
    local jobs = state.queue("jobs", { attempts = 2, backoff = 0 })
    local function handler(first)
      return function()
        return state.workflow("run", function(w)
          w.step(first, function() end)
          w.sleep("nap", 0.01)
        end, { suspend = true })
      end
    end
    jobs.put("", { id = "job" })
    jobs.work(handler("old"), { limit = 1 })
    print(jobs.work(handler("new"), { limit = 3, idle = 30, on_error = function() end }).released)
    print(state.workflow_control("run").get().error:match("^%u+"))
    jobs.work(handler("old"), { until_empty = true })
    print(jobs.get("job").state)""")
    expect(words == ["3", "STEPMISMATCH", "done"], "%s", words)


def test_a_job_for_other_code_does_not_keep_a_worker_from_returning(node):
    words = output_of(node, """
    local jobs = state.queue("jobs")
    local function handler(first)
      return function(job)
        return state.workflow(job.id, function(w)
          w.step(first, function() end)
          w.wait("go")
        end, { suspend = true })
      end
    end
    jobs.put("", { id = "job" })
    jobs.work(handler("old"), { limit = 1 })
    state.workflow_control("job").signal("go")
    local left = jobs.work(handler("new"), { until_empty = true, on_error = function() end }).mismatched
    print(#left, left[1].queue, left[1].id, left[1].message:match("^%u+"))
    print(jobs.work(handler("old"), { until_empty = true }).mismatched, jobs.get("job").state)""")
    expect(words == ["1", "jobs", "job", "STEPMISMATCH", "nil", "done"], "%s", words)


def test_a_step_decides_what_the_failure_of_a_workflow_inside_it_means(node):
    words = output_of(node, """
    local jobs = state.queue("jobs")
    jobs.put("", { id = "job" })
    jobs.work(function()
      return state.workflow("outer", function(w)
        return w.step("try", function() return pcall(state.workflow, "inner", error) or "fallback" end)
      end)
    end, { until_empty = true })
    print(jobs.get("job").state, jobs.get("job").result)""")
    expect(words == ["done", "fallback"], "%s", words)


def test_the_suspensions_of_a_workflow_inside_a_step_do_not_stop_its_parent(node):
    words = output_of(node, """
    local jobs = state.queue("jobs")
    for _, policy in ipairs({ "retry", "stop" }) do
      jobs.put("", { id = policy })
      jobs.work(function()
        return state.workflow("outer-" .. policy, function(w)
          return w.step("poll", function()
            return state.workflow("inner-" .. policy, function(inner)
              for _ = 1, 12 do inner.sleep("nap", 0.01) end
              return "polled"
            end, { suspend = true })
          end, { if_interrupted = policy })
        end)
      end, { until_empty = true, on_error = print })
      print(jobs.get(policy).result)
    end""")
    expect(words == ["polled", "polled"], "%s", words)


def test_retrying_a_stopped_run_revives_its_job_and_continues_the_run_inside_it(node):
    words = output_of(node, """
    local jobs, is_broken = state.queue("jobs"), true
    local function work()
      jobs.work(function()
        return state.workflow("outer", function(w)
          w.step("charge", function(step) step.complete(nil, function(tx) tx.increment("charged", 40) end) end)
          w.step("ship", function() return state.workflow("inner", function() assert(not is_broken) end) end)
        end)
      end, { until_empty = true, on_error = function() end })
      print(jobs.get("job").state)
    end
    jobs.put("", { id = "job" })
    work()
    is_broken = false
    state.workflow_control("outer").retry()
    work()
    print(state.get("charged"))""")
    expect(words == ["dead", "done", "40"], "%s", words)


def test_a_short_step_of_state_workflow_costs_one_commit(node):
    output_of(node, 'state.workflow("short", function(w) for _ = 1, 100 do w.step("s", function() end) end end)')
    n_writes = int(node.info("commandstats")["cmdstat_once"].split(",")[0].split("=")[1])
    expect(n_writes < 2 * 100, "100 steps took %d writes", n_writes)


def test_resuming_sends_nothing_for_finished_steps(node):
    output_of(node, """
    state.queue("jobs").put("")
    assert(state.queue("jobs").work(function()
      return state.workflow("poller", function(w)
        for _ = 1, 30 do w.step("poll", function() end) w.sleep("nap", 0.005) end
      end, { suspend = true })
    end, { until_empty = true }).done == 1)""")
    n_writes = int(node.info("commandstats")["cmdstat_once"].split(",")[0].split("=")[1])
    expect(n_writes <= 6 * 30, "30 polls took %d writes", n_writes)


WAITER = """
local client = state.connect { session_ttl = 60 }
client.queue("jobs").work(function()
  return client.workflow("run", function(w) return w.wait("approved") end)
end, { until_empty = true, drain = tonumber(os.getenv("DRAIN")) })"""


def restart_during_an_approval(node, drain, status):
    def is_waiting():
        run = fields(node.call("WORKFLOW", "GET", "run") or [])
        return run.get("starts", 0) >= starts and run["state"] == b"running" and run["step-count"] == 1

    node.call("QUEUE", "PUT", "jobs", "", "ID", "job")
    for starts in range(1, 5):
        worker = lua_programs.start(node, WAITER, DRAIN=drain)
        wait_for(is_waiting, 30, "start %d waits for the approval" % starts)
        worker.terminate()
        lua_programs.finish(worker, status)
        if drain:
            node.call("QUEUE", "RETRY", "jobs", "job")  # Ends the suspension, so that the next worker waits too.
        else:
            node.advance(60)
    node.call("WORKFLOW", "SIGNAL", "run", "approved", "PAYLOAD", "alice")
    lua_programs.run(node, WAITER, DRAIN=drain)
    job = fields(node.call("QUEUE", "GET", "jobs", "job"))
    expect((job["state"], job["result"]) == (b"done", b"alice"), "the job is %s", job)


def test_killing_the_workers_of_a_run_that_waits_costs_its_job_no_attempt(node):
    restart_during_an_approval(node, "", -signal.SIGTERM)


def test_a_draining_worker_suspends_a_run_that_waits(node):
    restart_during_an_approval(node, "60", 0)
