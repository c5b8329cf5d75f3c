--- test_strict_workflows_live.lua - strict workflows, and the replay that collects undo steps; against a cluster.
local context = ...
local check = context.check
local contains = check.contains

local connect = context.connect_in(context.unique("strict"))

local function work(state, entries)
  return assert(state.work(entries, { until_empty = true }))
end

local function work_once(state, entries)
  return assert(state.work(entries, { limit = 1, idle = 30 }))
end

local function nothing() end
local function raise() error("out of stock") end

-- Runs `body` in a strict run that has an undo step. Returns the run, and whether it was undone.
local function run_with_undo(state, name, body)
  local seen, items = { was_undone = false }, state.queue(name .. "-items", { attempts = 1 })
  local flow = state.define_workflow(name, function(w)
    w.on_undo("refund", function() seen.was_undone = true end)
    return body(w, items)
  end, { strict = true })
  local run = assert(flow.start("x"))
  work(state, { flow, { items, function(job) assert(job.payload == "good") end } })
  return run.get(), seen.was_undone
end

local STOPS = {
  raise,
  function(w) return w.missing.field end,
  function(w) w.step("ship", raise, { attempts = 2, backoff = 0 }) end,
  function(w) pcall(w.step, "ship", raise) w.step("next", nothing) end,
  function(w) w.step("ship", function(step) step.fail("later") end) end,
  function(w) w.wait("approved", 0) end,
  function(w, items) w.map("all", items, { "bad" }) end,
}

local LONG_REASON = string.rep("x", 12 * 1024 * 1024) -- More than a node accepts in one request.

local DECISIONS = {
  function(w) w.fail(LONG_REASON) end,
  function(w) w.step("ship", function(step) step.fail(LONG_REASON, { final = true }) end) end,
  function(w) w.fail("declined") end,
  function(w) pcall(w.fail, "declined") return "done" end,
  function(w) w.step("ship", function() w.fail("declined") end, { on_failure = "return" }) end,
  function(w) w.step("ship", function(step) step.fail("declined", { final = true }) end, { attempts = 5 }) end,
  function(w) w.step("ship", raise, { on_failure = "undo" }) end,
  function(w) w.wait("approved", 0, { on_failure = "undo" }) end,
  function(w, items) w.map("all", items, { "bad" }, { on_failure = "undo" }) end,
}

local SUCCESSES = {
  function(w) return select(3, w.step("ship", raise, { on_failure = "return" })) == "failed" end,
  function(w) return not w.step("ship", function(step) step.fail("no", { final = true }) end, { on_failure = "return" }) end,
  function(w, items) return w.map("all", items, { "good" })[1] == nil end,
}

-- The refund needs the result of the charge. `hooks` has the code that a test changes.
local function define_order(state, name, strict, log, hooks)
  return state.define_workflow(name, function(w)
    local payment
    w.on_undo("refund", function() log[#log + 1] = payment end)
    hooks.before(w)
    local reply = w.step(hooks.charge, function() return "pay-1" end)
    hooks.after()
    payment = reply
    w.wait("shipped")
  end, { strict = strict })
end

-- Cancels a run that has charged, under code that `change` has changed. Returns the run.
local function cancel_with_other_code(state, name, strict, change)
  local log, hooks = {}, { before = nothing, charge = "charge", after = nothing }
  local flow = define_order(state, name, strict, log, hooks)
  local run = assert(flow.start("x"))
  work_once(state, { flow })
  change(hooks)
  assert(run.cancel())
  work_once(state, { flow })
  return run, log, hooks, flow
end

local function typo() return check.missing.field end

return context.with_clients(connect, {
  { "an error stops a strict run, and undoes nothing", function(state)
    for i, body in ipairs(STOPS) do
      local run, was_undone = run_with_undo(state, "stops" .. i, body)
      check.equal({ run.state, run.strict, run.bug, was_undone }, { "stopped", true, i <= 2, false }, i)
    end
  end },

  { "a decision undoes a strict run for good", function(state)
    for i, body in ipairs(DECISIONS) do
      local run, was_undone = run_with_undo(state, "decides" .. i, body)
      check.equal({ run.state, was_undone }, { "failed", true }, i)
      check.equal(select(3, state.workflow_control(run.name).retry()), "refused")
    end
  end },

  { "a strict run goes on after a failure that it has asked for, or an item without a result", function(state)
    for i, body in ipairs(SUCCESSES) do
      local run = run_with_undo(state, "succeeds" .. i, body)
      check.equal({ run.state, run.result }, { "done", true }, i)
    end
  end },

  { "a retry repeats only the failed step, and a signal without a payload is nil", function(state)
    local log, code = {}, { ship = raise }
    local flow = state.define_workflow("order", function(w)
      w.step("charge", function() log[#log + 1] = "charge" end)
      w.step("ship", code.ship)
      return w.wait("go") == nil
    end, { strict = true })
    local run = assert(flow.start(1))
    assert(run.signal("go"))
    work(state, { flow })
    check.equal(assert(flow.check()), {})
    code.ship = function() log[#log + 1] = "ship" end
    check.equal({ run.retry(), run.retry() }, { true, false })
    work(state, { flow })
    check.equal({ run.get().result, log }, { true, { "charge", "ship" } })
  end },

  { "an error in the replay of an ending run stops it until the code is corrected", function(state)
    for i, case in ipairs({ { "before", typo }, { "before", raise }, { "after", typo } }) do
      for _, strict in ipairs({ false, true }) do
        local run, log, hooks, flow = cancel_with_other_code(state, "typo" .. i .. tostring(strict), strict, function(hooks)
          hooks[case[1]] = case[2]
        end)
        check.equal({ run.get().state, run.get().bug }, { "stopped", true }, i)
        hooks[case[1]] = nothing
        work(state, { flow })
        check.equal({ run.get().state, log }, { "canceled", { "pay-1" } }, i)
      end
    end
  end },

  { "a new step does not keep a recorded result from an undo step", function(state)
    for _, strict in ipairs({ false, true }) do
      local run, log = cancel_with_other_code(state, "new" .. tostring(strict), strict, function(hooks)
        hooks.before = function(w) w.step("verify", raise) end
      end)
      check.equal({ run.get().state, log }, { "canceled", { "pay-1" } })
    end
  end },

  { "a failure that the code has caught does not keep a later result from an undo step", function(state)
    local log = {}
    local flow = state.define_workflow("caught", function(w)
      local seen = {}
      w.on_undo("refund", function() log[#log + 1] = seen.payment end)
      pcall(w.step, "mail", raise)
      seen.payment = w.step("charge", function() return "pay-1" end)
      w.fail("out of stock")
    end)
    assert(flow.start("x"))
    work(state, { flow })
    check.equal(log, { "pay-1" })
  end },

  { "a strict run is not undone by code that lacks a recorded step", function(state)
    local run, _, _, flow = cancel_with_other_code(state, "renamed", true, function(hooks) hooks.charge = "pay" end)
    check.equal(run.get().state, "idle")
    contains(run.get().error, "has a step 'charge' that the worker's code does not reach")
    check.equal(assert(flow.check())[1].problem, "mismatch")
  end },
})
