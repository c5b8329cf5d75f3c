--- test_workflows_live.lua - state.workflow, its steps and its controls; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local code_of, contains = check.code_of, check.contains

local run = context.unique("workflows")
local connect = context.connect_in(run)

local function never()
  error("this function must not run", 0)
end

-- Takes the run from its worker, as the end of a session does.
local function evict(name, step)
  context.call("WORKFLOW", "RELEASE", run .. ":" .. name, string.format("%.0f", step.token))
end

return context.with_clients(connect, {
  { "results keep their types, and a finished step is not repeated", function(state)
    local values = { "text", "12", "", "\0\255", 12, 1.5, true, false, { a = { 1, 2 } }, context.MAX_INTEGER }
    local seen = { calls = 0 }
    local function flow(w)
      local results = {}
      for i = 1, #values + 1 do
        results[i] = w.step("same name", function()
          seen.calls = seen.calls + 1
          return values[i]
        end)
      end
      seen[#seen + 1] = results
      return #seen == 2 and { "result" } or nil, "not yet"
    end
    check.returns({ nil, "workflow 'types' has stopped: not yet", "stopped", n = 3 }, state.workflow("types", flow))
    check.returns({ { "result" } }, connect().workflow("types", flow))
    check.returns({ { "result" } }, state.workflow("types", never))
    check.equal(seen, { values, values, calls = #values + 1 })
    check.returns({ true }, state.workflow("nothing", function() end))
  end },

  { "a failed step is retried, and then raised or returned", function(state)
    local seen = {}
    local _, message, code = state.workflow("failures", function(w)
      seen.returned = { w.step("a", function(step)
        seen[step.attempt] = step.name
        return nil, "no route"
      end, { attempts = 3, backoff = 0.001, on_failure = "return" }) }
      w.step("c", function() error("boom", 0) end)
      never()
    end)
    check.equal({ message, code }, { "workflow 'failures' has stopped: step 'c' failed: boom", "stopped" })
    check.equal(seen, { "a", "a", "a", returned = { nil, "step 'a' failed: no route", "failed" } })
    check.equal(state.workflow_control("failures").get().steps[2].attempt, 1)
  end, needs = "real_clock" },

  { "a worker that loses the run commits nothing, and resumes at its checkpoint", function(state)
    local seen = {}
    check.returns({ 3 }, state.workflow("lost", function(w)
      return w.step("count", function(step)
        seen[step.attempt] = step.checkpoint() or false
        step.checkpoint({ at = step.attempt }, function(tx) tx.increment("lost:pages") end)
        if step.attempt < 3 then
          evict("lost", step)
        end
        runtime.pcall(step.complete, step.attempt, function(tx) tx.increment("lost:done") end)
        return "ignored"
      end)
    end))
    check.equal(seen, { false, { at = 1 }, { at = 2 } })
    check.equal(state.list("lost:"), { ["lost:pages"] = 3, ["lost:done"] = 1 })
  end },

  { "the cluster ends an attempt at its timeout", function(state)
    local _, message = state.workflow("hung", function(w)
      w.step("a", function()
        context.advance(0.02)
        check.equal(state.workflow_control("hung").get().state, "idle")
        return "late"
      end, { timeout = 0.02, attempts = 2, backoff = 0 })
    end)
    contains(message, "step 'a' failed: the attempt exceeded its timeout")
    check.equal(state.workflow_control("hung").get().step.attempt, 2)
  end },

  { "an interrupted step waits for a person", function(state)
    local control = state.workflow_control("stop")
    local function flow(w)
      return w.step("migrate", function(step) evict("stop", step) end, { if_interrupted = "stop" })
    end
    local _, message, code = state.workflow("stop", flow)
    contains(message, "workflow 'stop' has stopped: step 'migrate' was interrupted")
    check.equal({ code, control.wait(0).state, state.workflows("st", "stopped")[1].name }, { "stopped", "stopped", "stop" })
    check.truthy(control.retry())
    check.equal({ code_of(state.workflow("stop", flow)), control.get().step.attempt }, { "stopped", 2 })
    check.truthy(control.skip({ rows = 7 }))
    check.returns({ { rows = 7 } }, state.workflow("stop", flow))
    check.equal({ control.skip(), control.retry(), control.cancel(), code_of(control.signal("x")) }, { false, false, false, "refused" })
  end },

  { "signals arrive early, and a missing one stops the workflow", function(state)
    local seen = {}
    local control = state.workflow_control("signals")
    assert(control.signal("go", { by = "ada" }))
    assert(control.signal("go"))
    assert(control.signal("go", false))
    check.equal({ control.get().state, control.get().signals }, { "pending", { "go", "go", "go" } })
    local _, message = state.workflow("signals", function(w)
      w.sleep("nap", 0.01)
      seen.payloads = { w.wait("go"), w.wait("go", 0), (w.wait("go", 5)) }
      seen.code = code_of(w.wait("go", 0, { on_failure = "return" }))
      w.wait("approved", 0.01)
      never()
    end)
    contains(message, "timed out waiting for signal 'approved'")
    check.equal(seen, { payloads = { { by = "ada" }, nil, false }, code = "timeout" })
  end, needs = "real_clock" },

  { "changed steps are reported, and the old code can still finish", function(state)
    local function flow(w)
      return w.step("old", function() return 1 end)
    end
    state.workflow("changed", function(w) flow(w) never() end)
    state.workflow_control("changed").retry()
    local _, message, code = state.workflow("changed", function(w)
      runtime.pcall(w.step, "new", never)
    end)
    contains(message, "recorded as step 'old', but the worker now runs step 'new'")
    check.equal({ code, state.workflow_control("changed").get().error }, { "steps_changed", message })
    check.equal(code_of(state.workflow("changed", function() end)), "steps_changed")
    check.returns({ 1 }, state.workflow("changed", flow))
  end },

  { "one worker runs at a time, until the run is canceled", function(state)
    local seen = {}
    check.returns({ nil, "workflow 'one' was canceled", "canceled", n = 3 }, state.workflow("one", function(w)
      w.step("other", function() seen.other = code_of(connect().workflow("one", never, { wait = 0.01 })) end)
      seen.nested = select(2, runtime.pcall(state.workflow, "one", never))
      w.step("cancel", function() state.workflow_control("one").cancel() end)
      w.sleep("long", 3600)
    end))
    check.equal(seen.other, "timeout")
    contains(seen.nested, "workflow 'one' cannot start itself")
  end, needs = "real_clock" },

  { "an interrupt leaves the run to another worker", function(state)
    check.raises("interrupted!", state.workflow, "interrupt", function(w)
      w.step("a", function(step) error(step.attempt == 1 and "interrupted!", 0) end)
    end)
    check.returns({ 2 }, state.workflow("interrupt", function(w)
      return w.step("a", function(step) return step.attempt end)
    end, { wait = 5 }))
  end },

  { "a stopped workflow makes its job dead, and a retry revives the job", function(state)
    local q, control = state.queue("dead", { attempts = 5 }), state.workflow_control("dead")
    local function handler()
      state.workflow("dead", function(w)
        w.step("a", function(step) assert(step.attempt > 2) end)
      end)
    end
    local id = q.put(1)
    check.equal({ q.work(handler, { until_empty = true }).failed, q.get(id).state }, { 1, "dead" })
    contains(select(2, q.retry(id)), "retry that workflow instead")
    check.truthy(control.retry())
    q.work(function()
      handler()
      control.retry() -- The job is not dead yet.
    end, { limit = 1 })
    check.equal({ q.work(handler, { until_empty = true }).done, control.get().state }, { 1, "done" })
  end },

  { "a final run leaves no dead job", function(state)
    local q = state.queue("final", { attempts = 5 })
    local ids = q.put_many({ "failed", "canceled" })
    q.work(function(job)
      state.workflow(job.payload, function(w)
        w.on_undo("undo", function() state.increment("undone") end)
        w.step("decide", function() return w.name == "failed" and w.fail("no") or state.workflow_control(w.name).cancel() end)
        w.step("next", never)
      end)
    end, { until_empty = true })
    check.equal({ q.get(ids[1]).state, q.get(ids[2]).state, state.get("undone") }, { "canceled", "canceled", 2 })
  end },

  { "the run is lost with its job", function(state)
    local q = state.queue("tied")
    q.put(1)
    local job = q.take()
    check.equal(code_of(state.workflow("tied", function(w)
      w.step("a", function(step) return step.attempt, q.cancel(job.id) end)
    end, { job = job })), "lost")
    check.equal(state.workflow_control("tied").get().step.state, "interrupted")
  end },

  { "a suspended workflow frees its worker and keeps the job's attempts", function(state)
    local q = state.queue("suspend", { attempts = 1 })
    local function handler()
      return state.workflow("suspend", function(w) return w.wait("go") end, { suspend = true })
    end
    local id = q.put(1)
    check.equal({ q.work(handler, { limit = 1, on_error = never }).released, q.get(id).state }, { 1, "delayed" })
    state.workflow_control("suspend").signal("go", "payload")
    q.work(handler, { until_empty = true, on_error = never })
    check.equal(q.get(id).result, "payload")
  end },

  { "mistakes are raised, and so are failures on request", function()
    local state = connect({ raise = true })
    check.raises("function expected", state.workflow, "mistakes")
    check.raises("unknown option 'kep'", state.workflow, "mistakes", never, { kep = 1 })
    check.raises("a job object", state.workflow, "mistakes", never, { job = {} })
    local _, err = runtime.pcall(state.workflow, "mistakes", function(w)
      check.raises('"retry" or "stop"', w.step, "a", never, { if_interrupted = "ask" })
      check.raises("seconds", w.sleep, "a")
      check.equal(code_of(w.step("a", never, { on_failure = "return" })), "failed")
      w.step("outer", function() w.sleep("inner", 1) end)
    end)
    check.equal(err.code, "stopped")
    contains(err.message, "cannot call w.sleep while another step")
  end },
})
