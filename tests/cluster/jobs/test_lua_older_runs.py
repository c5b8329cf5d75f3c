"""Lua workers continue the runs that began under the default rules of 0.6, before and after the level rises."""
import lua_programs
from cluster import Cluster
from job_shell import same
from levels import wait_level

# `begin` records the first steps of a run without STRICT. Its function must spell out what 0.6 did by default.
PRELUDE = """
local job_link, client = require "state.session.job_link", state.connect { namespace = os.getenv("STORY") }
local QUIET, RETURN = { until_empty = true, on_error = function() end }, { on_failure = "return" }
local function down() error("the host is down") end
local function begin(name, fn)
  local write = job_link.write
  function job_link.write(conn, command, verb, ...)
    local words = select(-1, ...)
    if verb == "RESUME" then table.remove(words, 1) end
    return write(conn, command, verb, ...)
  end
  local defined = client.define_workflow(name, fn)
  defined.queue.put("", { id = "run" })
  client.work({ defined }, { limit = 1, on_error = QUIET.on_error })
  job_link.write = write
end
local function continue(name, fn)
  local defined = client.define_workflow(name, fn)
  client.work({ defined }, QUIET)
  local run = defined.run("run").get()
  print(run.state, run.state == "done" and run.result or run.error:match("step '%a+'") or run.error)
  return defined.run("run")
end
"""


def at_both_levels(before, after, lines):
    def play(story, program):
        return lua_programs.run(c, PRELUDE + program, STORY=story).splitlines()

    with Cluster(1, feature_level_max=6) as c:
        play("six", before)
        play("seven", before)
        same(play("six", after), lines)
        c.nodes[0].call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        same(play("seven", after), lines)


def test_a_caught_failure_is_raised_again_and_a_new_one_stops_the_run():
    at_both_levels("""
    for _, name in ipairs({ "careful", "careless" }) do
      begin(name, function(w)
        w.on_undo("refund", print)
        w.step("mail", down, RETURN)
        w.wait("never", 0, RETURN)
        w.wait("approved")
      end)
      client.workflow_control(name .. ":run").signal("approved")
    end""", """
    local function flow(w)
      w.on_undo("refund", print)
      assert(not pcall(w.step, "mail", down) and not pcall(w.wait, "never", 0))
      if not w.wait("approved") then w.fail("rejected") end
      return select(2, pcall(w.step, "ship", function(step) return step.attempt > 1 and "shipped" or down() end))
    end
    local run = continue("careful", flow)
    if os.getenv("STORY") == "seven" then -- Level 6 takes the stop for a bug, so its retry does not repeat the step.
      assert(run.retry() and client.work({ client.define_workflow("careful", flow) }, QUIET))
      assert(run.get().result == "shipped")
    end
    continue("careless", function(w) w.on_undo("refund", print) w.step("mail", down) end)""",
                   ["stopped\tstep 'ship'", "stopped\tstep 'mail'"])


def test_a_run_that_an_error_has_failed_finishes_its_undo_steps():
    flow = """
    local function flow(catch, fail)
      return function(w)
        local payment
        w.on_undo("refund", function() print("refunded " .. payment) end)
        if not catch(w) then w.on_undo("apologize", function() print("apologized") end) end
        payment = w.step("charge", function() return "pay-1" end)
        fail(w)
      end
    end"""
    at_both_levels(flow + """
    begin("order", flow(function(w) return w.step("mail", down, RETURN) end, function(w) w.fail("sold out") end))
    """, flow + """
    continue("order", flow(function(w) return pcall(w.step, "mail", down) end, function() error("sold out") end))
    """, ["apologized", "refunded pay-1", "failed\tsold out"])


def test_a_later_error_stops_the_run_and_a_cancel_undoes_it():
    flow = """
    local function flow(w)
      w.on_undo("refund", function() print("refunded") end)
      w.wait("packed")
      error("sold out", 0)
    end"""
    at_both_levels(flow + """
    begin("order", flow)
    client.workflow_control("order:run").signal("packed")""", flow + """
    continue("order", flow).cancel()
    client.work({ client.define_workflow("order", flow) }, QUIET)
    print(client.workflow_control("order:run").get().state)""", ["stopped\tsold out", "refunded", "canceled"])
