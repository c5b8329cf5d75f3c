--- test_workflow_rules_live.lua - the three rules of workflows, and the replay that collects undo steps; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local contains = check.contains

local connect = context.connect_in(context.unique("rules"))

local function work(state, entries)
  return assert(state.work(entries, { until_empty = true }))
end

local function work_once(state, entries, n)
  return assert(state.work(entries, { limit = n or 1, idle = 30 }))
end

local function nothing() end
local function raise() error("out of stock") end

-- Runs `body` in a run that has an undo step. Returns the run, and whether it was undone.
local function run_with_undo(state, name, body)
  local seen, items = { was_undone = false }, state.queue(name .. "-items", { attempts = 1 })
  local flow = state.define_workflow(name, function(w)
    w.on_undo("refund", function() seen.was_undone = true end)
    return body(w, items)
  end)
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
local function define_order(state, name, log, hooks)
  return state.define_workflow(name, function(w)
    local payment
    w.on_undo("refund", function() log[#log + 1] = payment end)
    hooks.before(w)
    local reply = w.step(hooks.charge, function() return "pay-1" end)
    hooks.after()
    payment = reply
    w.wait("shipped")
  end)
end

-- Cancels a run that has charged, under code that `change` has changed. Returns the run.
local function cancel_with_other_code(state, name, change)
  local log, hooks = {}, { before = nothing, charge = "charge", after = nothing }
  local flow = define_order(state, name, log, hooks)
  local run = assert(flow.start("x"))
  work_once(state, { flow })
  change(hooks)
  assert(run.cancel())
  work_once(state, { flow })
  return run, log, hooks, flow
end

local function typo() return check.missing.field end

return context.with_clients(connect, {
  { "an error stops a run, and undoes nothing", function(state)
    for i, body in ipairs(STOPS) do
      local run, was_undone = run_with_undo(state, "stops" .. i, body)
      check.equal({ run.state, run.bug, was_undone }, { "stopped", i <= 2, false }, i)
    end
  end },

  { "a decision undoes a run for good", function(state)
    for i, body in ipairs(DECISIONS) do
      local run, was_undone = run_with_undo(state, "decides" .. i, body)
      check.equal({ run.state, was_undone }, { "failed", true }, i)
      check.equal(select(3, state.workflow_control(run.name).retry()), "refused")
    end
  end },

  { "a run goes on after a failure that it has asked for, or an item without a result", function(state)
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
    end)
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
      local run, log, hooks, flow = cancel_with_other_code(state, "typo" .. i, function(hooks)
        hooks[case[1]] = case[2]
      end)
      check.equal({ run.get().state, run.get().bug }, { "stopped", true }, i)
      contains(run.get().error, "skip the undo step 'refund' by its position, 1")
      hooks[case[1]] = nothing
      work(state, { flow })
      check.equal({ run.get().state, log }, { "canceled", { "pay-1" } }, i)
    end
  end },

  { "a new step does not keep a recorded result from an undo step", function(state)
    local run, log = cancel_with_other_code(state, "new", function(hooks)
      hooks.before = function(w) w.step("verify", raise) end
    end)
    check.equal({ run.get().state, log }, { "canceled", { "pay-1" } })
  end },

  { "a failure that the code has handled does not keep a later result from an undo step", function(state)
    local log = {}
    local flow = state.define_workflow("caught", function(w)
      local seen = {}
      w.on_undo("refund", function() log[#log + 1] = seen.payment end)
      w.step("mail", raise, { on_failure = "return" })
      seen.payment = w.step("charge", function() return "pay-1" end)
      w.fail("out of stock")
    end)
    assert(flow.start("x"))
    work(state, { flow })
    check.equal(log, { "pay-1" })
  end },

  { "a run is not undone by code that lacks a recorded step", function(state)
    local run, _, _, flow = cancel_with_other_code(state, "renamed", function(hooks) hooks.charge = "pay" end)
    check.equal(run.get().state, "idle")
    contains(run.get().error, "has a step 'charge' that the worker's code does not reach")
    check.equal(assert(flow.check())[1].problem, "mismatch")
    assert(run.skip(nil, { step = 1 }))
    work(state, { flow })
    check.equal(run.get().state, "canceled")
  end },

  { "state.workflow follows the same rules, and executes the undo steps in the same call", function(state)
    local function outcome(name, body)
      local seen = { was_undone = false }
      local _, _, code = state.workflow(name, function(w)
        w.on_undo("refund", function() seen.was_undone = true end)
        return body(w)
      end, { strict = true })
      return { code, seen.was_undone }
    end
    for i = 1, #STOPS - 1 do -- The last cases need a worker for their maps.
      check.equal(outcome("call-stops" .. i, STOPS[i]), { "stopped", false }, i)
    end
    for i = 1, #DECISIONS - 1 do
      check.equal(outcome("call-decides" .. i, DECISIONS[i]), { "failed", true }, i)
    end
  end },

  { "a returned failure fails a step, an undo step and an item", function(state)
    local items = state.queue("returned-items", { attempts = 1 })
    for i, fails in ipairs({ function() return nil, "declined" end, function() return os.execute("exit 3") end }) do
      local function step(w) w.step("charge", fails) end
      local function undo(w)
        w.on_undo("refund", fails)
        w.fail("late")
      end
      for j, body in ipairs({ step, undo, function(w) w.map("all", items, { 1 }) end }) do
        local flow = state.define_workflow("returned" .. i .. j, body)
        local run = assert(flow.start("x"))
        work(state, { flow, { items, fails } })
        check.equal(run.get().state, "stopped", run.name)
        check.equal(j == 3 or check.code_of(state.workflow("call-returned" .. i .. j, body)) == "stopped", true, run.name)
      end
    end
  end },

  { "the options of the older rules say what to do, and a final ID cannot be started", function(state)
    local flow = state.define_workflow("final", function(w) w.fail("declined") end, { strict = true })
    check.raises("remove the option", state.define_workflow, "lax", nothing, { strict = false })
    check.raises("remove the option", state.workflow, "lax", nothing, { strict = false })
    check.raises("start a new ID", flow.run(1).retry, { from_step = 1 })
    assert(flow.start(1))
    work(state, { flow })
    check.equal(check.code_of(flow.start(1)), "refused")
  end },

  { "a retry with a position applies only to that step", function(state)
    local run = run_with_undo(state, "position", function(w) w.step("ship", raise) end)
    local control = state.workflow_control(run.name)
    check.equal({ not control.retry({ step = 1 }), control.retry({ step = 2 }) }, { true, true })
  end },

  { "a renamed record of any kind waits for other code", function(state)
    local items = state.queue("renamed-items")
    local records = {
      function(w, name) w.step(name, nothing) end,
      function(w, name) w.step(name, nothing, { key = "host" }) end,
      function(w, name) w.step("charge", nothing, { key = name == "new" and "added" or nil }) end,
      function(w, name) w.step("charge", nothing, { key = name == "old" and "removed" or nil }) end,
      function(w, name) w.on_undo(name, nothing) end,
      function(w, name) w.wait(name, 0, { on_failure = "return" }) end,
      function(w, name) w.map(name, items, {}) end,
      function(w, name) w.lock(w.name .. name) end,
    }
    for i, record in ipairs(records) do
      local code = { name = "old" }
      local function body(w)
        record(w, code.name)
        w.step("last", raise)
      end
      local flow = state.define_workflow("rename" .. i, body)
      local run, call = assert(flow.start("x")), state.workflow_control("call-rename" .. i)
      work(state, { flow })
      state.workflow(call.name, body)
      assert(run.retry() and call.retry())
      code.name = "new"
      check.equal(assert(flow.check())[1].problem, "new_step", i)
      check.equal({ work_once(state, { flow }).released, check.code_of(state.workflow(call.name, body)) }, { 1, "steps_changed" }, i)
      contains(run.get().error, "guard the change with w.patched")
      check.equal({ #run.get().steps, #call.get().steps }, { 2, 2 }, i)
    end
  end },

  { "a map follows its undo step, if a worker has recorded only that", function(state)
    state.workflow("half-map", function(w)
      w.on_undo("install", nothing)
      raise()
    end)
    check.truthy(state.workflow("half-map", function(w) w.map("install", state.queue("half"), {}, { undo = nothing }) end))
  end },

  { "a loop may reach its locks, undo steps and steps in another order", function(state)
    local seen = { hosts = { "a", "b", "c" }, log = {} }
    local function body(w)
      for _, host in ipairs(seen.hosts) do
        w.lock(host)
        w.lock("shared", { key = host })
        w.unlock("shared")
        w.on_undo("remove", nothing, { key = host })
        w.step("install", function() seen.log[#seen.log + 1] = host end, { key = host })
        assert(host ~= "b" or seen.hosts[1] == "c")
      end
    end
    check.equal(check.code_of(state.workflow("reordered", body)), "stopped")
    seen.hosts = { "c", "b", "a" }
    check.equal({ state.workflow("reordered", body), seen.log }, { true, { "a", "b", "c" } })
  end },

  { "a write between steps is not sent, and stops the run even inside pcall", function(state)
    local other, queue, child = connect(), state.queue("unwritten"), state.define_workflow("unwritten-child")
    local writes = {
      function() state.increment("written") end,
      function() other.set("written", 1) end,
      function() coroutine.wrap(function() state.set("written", 1) end)() end,
      function() state.with_lock("writer", function() state.set("written", 1) end) end,
      function() state.transaction(function(tx) tx.set("written", 1) end) end,
      function() state.command("SET", state.key("written"), 1) end,
      function() state.command("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, state.key("written")) end,
      function() state.command("PUBLISH", "news", 1) end,
      function() state.command("BLPOP", state.key("written"), 1) end,
      function() state.rate_limit("written", 1, 60) end,
      function() state.once("written", function() context.call("SET", state.key("written"), "1") end) end,
      function() state.cached("written", 60, function() return 1 end) end,
      function() queue.put(1) end,
      function() child.start(1) end,
      function() child.run(1).signal("go") end,
    }
    for i, write in ipairs(writes) do
      local run, was_undone = run_with_undo(state, "writes" .. i, function(w)
        w.step("before", nothing)
        runtime.pcall(write)
      end)
      check.equal({ run.state, run.bug, was_undone }, { "stopped", true, false }, i)
      contains(run.error, "put the write into w.step")
    end
    check.equal({ state.exists("written"), queue.take(0) or false, child.run(1).get() or false }, { false, false, false })
    contains(select(2, state.workflow("call-writes", writes[1])), "(VINCR)")
  end },

  { "a write after a suspension that the code has caught is not sent", function(state)
    local flow = state.define_workflow("caught-wait", function(w)
      runtime.pcall(w.wait, "go")
      state.increment("after-wait")
    end)
    assert(flow.start("x"))
    work_once(state, { flow })
    check.equal(state.exists("after-wait"), false)
  end },

  { "reads, locks, nested runs and other coroutines are allowed between steps", function(state)
    local run = coroutine.wrap(function()
      return state.workflow("allowed", function(w)
        state.transaction(function(tx) tx.get("neighbor") end)
        assert(state.with_lock("reader", function() return not state.exists("neighbor") end))
        assert(state.workflow("allowed-inner", function(inner) inner.step("write", function() state.set("inner", 1) end) end))
        coroutine.yield()
        return w.step("read", function() return state.get("neighbor") + state.get("inner") end)
      end)
    end)
    run()
    assert(state.set("neighbor", 1))
    check.equal(run(), 2)
  end },

  { "a canceled run undoes a map whose items hold the token of a broken lock", function(state)
    local installs, seen = state.queue("token-installs"), {}
    local flow = state.define_workflow("token", function(w)
      local lock = w.lock("token")
      local results = w.map("install", installs, { { host = "a", token = lock.token }, { host = "b", token = lock.token } }, {
        undo = function(item) return { host = item.host, token = lock.token, is_undo = true } end })
      w.on_undo("report", function() seen.results = results end)
      w.wait("never")
    end)
    local entries = { flow, { installs, function(job)
      assert(state.command("GUARD", state.key("token"), job.payload.token, "SET", state.key(job.payload.host),
        job.payload.is_undo and "old" or "new"))
      return job.payload.host
    end } }
    local run = assert(flow.start("x"))
    work_once(state, entries, 4)
    context.call("LOCK", "BREAK", state.key("token"))
    assert(run.cancel())
    work(state, entries)
    check.equal({ run.get().state, state.get("a"), state.get("b"), seen.results }, { "canceled", "old", "old", { "a", "b" } })
  end },

  { "an undo step waits for a decision if the run ends between it and its lock", function(state)
    local log = {}
    local flow = state.define_workflow("missed", function(w)
      w.on_undo("rollback", function() log[#log + 1] = "rollback" end)
      context.call("WORKFLOW", "CANCEL", state.key(w.name))
      w.lock("missed")
      w.step("deploy", nothing)
    end)
    local run = assert(flow.start("x"))
    work(state, { flow })
    check.equal({ run.get().state, log }, { "stopped", {} })
    contains(run.get().error, "which the run has never held")
    assert(run.retry({ step = 1 }))
    work(state, { flow })
    check.equal({ run.get().state, log }, { "canceled", { "rollback" } })
  end },

  { "a run does not finish on a path that leaves out its recorded steps", function(state)
    local flow = state.define_workflow("early", function(w)
      if not state.get("early-paid") then
        w.step("charge", function() state.set("early-paid", true) end)
        w.wait("packed")
      end
    end)
    local run = assert(flow.start("x"))
    work_once(state, { flow })
    assert(run.signal("packed"))
    work_once(state, { flow })
    check.equal({ run.get().state, flow.check()[1].problem }, { "idle", "mismatch" })
    contains(run.get().error, "would finish without the recorded step 'charge'")
  end },

  { "a key that varies stops the run, instead of repeating its step at every start", function(state)
    local seen = { n_charges = 0 }
    local flow = state.define_workflow("varying", function(w)
      w.step("charge", function() seen.n_charges = seen.n_charges + 1 end, { key = seen.n_charges })
      w.wait("packed", nil, { key = "parcel" })
      w.step("ship", nothing)
    end)
    local run = assert(flow.start("x"))
    work_once(state, { flow })
    assert(run.signal("packed"))
    work(state, { flow })
    check.equal({ run.get().state, seen.n_charges }, { "stopped", 2 })
    contains(run.get().error, "check that its key is the same at every start")
  end },

  { "freeing the lock of an owner is a write between steps", function(state)
    assert(state.lock("owned", { owner = "me", ttl = 60 }))
    local run = run_with_undo(state, "owned", function() state.unlock("owned", { owner = "me" }) end)
    check.equal({ run.state, (state.is_locked("owned")) }, { "stopped", true })
    assert(state.unlock("owned", { owner = "me" }))
  end },

  { "undo steps that share the variable of their loop stop the run, and are not executed", function(state)
    local hosts, log = { "a", "b" }, {}
    local loops = {
      function(w)
        local host
        for i = 1, #hosts do
          host = hosts[i]
          w.on_undo("remove", function() log[#log + 1] = host end, { key = host })
        end
      end,
      function(w)
        local i = 1
        while hosts[i] do
          w.on_undo("remove", function() log[#log + 1] = hosts[i] end, { key = hosts[i] })
          i = i + 1
        end
      end,
    }
    for i, loop in ipairs(rawget(debug, "upvalueid") and loops or {}) do
      contains(select(2, state.workflow("shared" .. i, loop)), "the undo steps 'remove' share the variable")
      assert(state.workflow_control("shared" .. i).cancel())
      check.equal({ check.code_of(state.workflow("shared" .. i, loop)), log }, { "stopped", {} })
    end
  end },

  { "undo steps may share a variable that does not select their item", function(state)
    local log = {}
    local _, _, code = state.workflow("unshared", function(w)
      local current, order
      local n_done = 0
      for _, host in ipairs({ "a", "b" }) do
        current = host
        w.on_undo("own", function() log[#log + 1] = host .. current end, { key = host })
        w.on_undo("keyed", function(step) log[#log + 1] = step.key .. current end, { key = host })
        w.on_undo("same", function() log[#log + 1] = order .. n_done end, { key = host })
        order = w.step("reserve", function() return "order" end, { key = host })
        n_done = n_done + 1
      end
      w.fail("declined")
    end)
    check.equal({ code, log }, { "failed", { "order2", "bb", "bb", "order2", "ab", "ab" } })
  end },

  { "state.workflow records a short step with its result, unless the run has lost a worker", function(state)
    local n_late = { 0, 0 } -- By start.
    assert(state.workflow("late", function(w)
      local control = state.workflow_control(w.name)
      local start = control.get().starts
      for i = 1, 40 do
        w.step("short", function(step)
          n_late[start] = n_late[start] + i - #control.get().steps
          return i == 20 and start == 1 and context.call("WORKFLOW", "RELEASE", state.key(w.name), string.format("%.0f", step.token))
        end)
      end
    end))
    check.equal({ n_late[1] > 0, n_late[2] }, { true, 0 })
  end, needs = "native" },

  { "a run stops once at its 10,001st step", function(state)
    local seen = { starts = 0 }
    local run = run_with_undo(state, "endless", function(w)
      seen.starts = seen.starts + 1
      for i = 1, 10000 do
        w.step("short", nothing, { key = i })
      end
    end)
    check.equal({ run.state, seen.starts }, { "stopped", 1 })
    contains(run.error, "too many steps (limit: 10000)")
  end, needs = "full" },
})
