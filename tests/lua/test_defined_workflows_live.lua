--- test_defined_workflows_live.lua - state.define_workflow, maps, undo steps and patches; against a cluster.
local context = ...
local check = context.check
local contains = check.contains

local namespace = context.unique("defined")
local connect = context.connect_in(namespace)

local function work(state, entries)
  return assert(state.work(entries, { until_empty = true }))
end

-- Runs the attempts that are possible now.
local function work_once(state, entries, n)
  local counts = assert(state.work(entries, { limit = n or 1, idle = 30 }))
  context.advance(0.2) -- A run that the code does not match is delayed for this long.
  return counts
end

-- Takes the run from its worker, as a crash does.
local function evict(w, step)
  context.call("WORKFLOW", "RELEASE", namespace .. ":" .. w.name, string.format("%.0f", step.token))
end

local function recorder(log)
  return function(text)
    return function()
      log[#log + 1] = text
    end
  end
end

return context.with_clients(connect, {
  { "a start stores the input, is idempotent by ID, and can be part of a transaction", function(state)
    local echo = state.define_workflow("echo", function(_, input) return input end)
    local run, is_new = echo.start("a", { n = 1 })
    check.equal({ run.name, is_new, run.get().state, run.get().input }, { "echo:a", true, "idle", { n = 1 } })
    check.equal(select(2, echo.start("a", { n = 2 })), false)
    local unnamed = assert(echo.start(nil, "second"))
    state.transaction(function(tx)
      tx.start(echo, "aborted", 3)
      tx.abort()
    end)
    assert(state.transaction(function(tx) tx.start(echo, "committed", 4) end))
    assert(echo.queue.put(5, { id = "put" }))
    check.equal(work(state, { echo }).done, 4)
    check.equal({ run.wait().result, unnamed.wait().result, echo.run("committed").get().result, echo.run("put").get().result },
      { { n = 1 }, "second", 4, 5 })
    check.equal(echo.run("aborted").get(), nil)
    check.equal(select(2, echo.start("a")), false)
  end },

  { "a schedule starts runs", function(state)
    local nightly = state.define_workflow("nightly", function(_, input) return "report of " .. input end)
    local schedule = assert(state.schedule("reports", "@yearly", { queue = nightly, payload = "sales" }))
    local id = assert(schedule.run())
    work(state, { nightly })
    check.equal(nightly.run(id).get().result, "report of sales")
    assert(schedule.delete())
  end },

  { "each keyed step runs once, although every start visits the keys in another order", function(state)
    local seen = { starts = 0, installs = {} }
    local function flow(w)
      seen.starts = seen.starts + 1
      for i = 1, 7 do
        local host = (i * seen.starts) % 7
        w.step("install", function(step)
          if i == 4 and seen.starts < 3 then
            evict(w, step)
          else
            seen.installs[host + 1] = (seen.installs[host + 1] or 0) + 1
          end
        end, { key = host })
      end
    end
    local shuffled = state.define_workflow("shuffled", flow)
    local run = assert(shuffled.start("x"))
    work(state, { shuffled })
    check.equal({ run.get().state, seen.installs }, { "done", { 1, 1, 1, 1, 1, 1, 1 } })
    seen.starts, seen.installs = 0, {}
    assert(state.workflow("shuffled-by-hand", flow))
    check.equal(seen.installs, { 1, 1, 1, 1, 1, 1, 1 })
  end },

  { "a repeated name without a key stops the run, and says what to do", function(state)
    local twice = state.define_workflow("twice", function(w)
      for _ = 1, 2 do
        w.step("install", function() end)
      end
    end)
    local run = assert(twice.start("x"))
    check.equal(work(state, { twice }).failed, 1)
    contains(run.get().error, "two steps 'install'; give each a key")
  end },

  { "a map returns its results in the order of its list, also if a later start has another order", function(state)
    local tens, seen = state.queue("tens"), { starts = 0, jobs = 0 }
    local flow = state.define_workflow("ordered", function(w)
      seen.starts = seen.starts + 1
      check.equal(w.map("nothing", tens, {}), {})
      return w.map("multiply", tens, seen.starts == 1 and { 1, 2, 2, 3 } or { 3, 2, 1, 2 }, { parallel = 2 })
    end)
    local run = assert(flow.start("x"))
    work(state, { flow, { tens, function(job)
      seen.jobs = seen.jobs + 1
      return 10 * job.payload
    end } })
    check.equal({ run.get().result, seen.jobs }, { { 30, 20, 10, 20 }, 4 })
  end },

  { "a list that has changed does not get the results of the old one", function(state)
    local jobs, seen = state.queue("changed-jobs"), { list = { "a" } }
    local flow = state.define_workflow("changed", function(w) return w.map("each", jobs, seen.list) end)
    local entries, run = { flow, { jobs, function(job) return job.payload end } }, assert(flow.start("x"))
    work_once(state, entries)
    seen.list = { "b" }
    work_once(state, entries, 2)
    contains(run.get().error, "item 1 is not in the worker's list")
    seen.list = { "a" }
    work(state, entries)
    check.equal(run.get().result, { "a" })
  end },

  { "a map of several chunks tolerates max_failures, and a retry repeats only what is not done", function(state)
    local jobs, seen, list = state.queue("picky", { attempts = 1 }), { n = 0, bad = { [2] = true, [1003] = true } }, {}
    for i = 1, 1005 do
      list[i] = i
    end
    local flow = state.define_workflow("tolerant", function(w)
      local results, errors = w.map("each", jobs, list, { max_failures = 1, group = function(n) return n % 3 end })
      return { results[1] == nil, results[2], errors[2] }
    end)
    local entries = { flow, { jobs, function(job)
      seen.n = seen.n + (seen.bad[job.payload] and 0 or 1)
      return nil, seen.bad[job.payload] and "rejected" or nil
    end } }
    local run = assert(flow.start("x"))
    work(state, entries)
    contains(run.get().error, "item 2: rejected")
    seen.bad[1003] = nil
    assert(run.retry())
    work(state, entries)
    check.equal({ run.get().result, seen.n }, { { true, false, "rejected" }, 1004 })
  end, needs = "slow" },

  { "undo steps run in reverse order, and the run is then final", function(state)
    local log = {}
    local note = recorder(log)
    local flow = state.define_workflow("saga", function(w)
      for i = 1, 2 do
        w.on_undo("release", note("release " .. i), { key = i })
        w.step("reserve", note("reserve " .. i), { key = i })
      end
      w.step("charge", function() error({ code = 402 }) end, { on_failure = "undo" })
    end)
    local run = assert(flow.start("x"))
    work(state, { flow })
    check.equal(log, { "reserve 1", "reserve 2", "release 2", "release 1" })
    check.equal(run.get().state, "failed")
    contains(run.get().error, "step 'charge' failed")
    check.equal(select(3, run.skip()), "refused")
    check.equal(select(3, run.retry()), "refused")
  end },

  { "the next run of an ordered group waits for a run that has stopped, and for the step of one that is canceled", function(state)
    local log = {}
    local note, seen = recorder(log), { is_broken = true }
    local flow
    flow = state.define_workflow("serial", function(w, version)
      if version == 1 then
        w.on_undo("rollback", function() return not seen.is_broken and note("rollback")(), seen.is_broken and "down" or nil end)
        w.fail("bad build")
      end
      w.step("install", function()
        if version == 2 then
          assert(flow.run(2).cancel())
          check.equal(flow.queue.take(0), nil)
        end
        note("install " .. version)()
      end)
    end, { ordered = true })
    for version = 1, 3 do
      assert(flow.start(version, version, { group = "web" }))
    end
    work_once(state, { flow }, 2)
    check.equal({ flow.run(1).get().state, (flow.queue.take(0)) }, { "stopped" })
    seen.is_broken = false
    assert(flow.run(1).retry())
    work(state, { flow })
    check.equal({ log, flow.run(2).get().state }, { { "rollback", "install 2", "install 3" }, "canceled" })
  end },

  { "an ending run finds all its undo steps, whatever the order of its loop", function(state)
    local log = {}
    local note, seen = recorder(log), { starts = 0 }
    local _, _, code = state.workflow("unordered-undo", function(w)
      seen.starts = seen.starts + 1
      for _, host in ipairs(seen.starts == 1 and { "a", "b", "c" } or { "c", "b", "a" }) do
        w.on_undo("remove", note("remove " .. host), { key = host })
        w.step("install", host == "b" and error or note("install " .. host), { key = host, on_failure = "undo" })
      end
    end)
    check.equal({ code, log }, { "failed", { "install a", "remove b", "remove a" } })
  end },

  { "a cancel stops a fan-out, undoes the children, and then the parent", function(state)
    local log = {}
    local note = recorder(log)
    local child = state.define_workflow("child", function(w, host)
      w.on_undo("remove", note("remove " .. host))
      w.step("install", note("install " .. host))
      w.wait("never")
    end)
    local parent = state.define_workflow("parent", function(w)
      w.on_undo("unlock", note("unlock"))
      w.map("hosts", child, { "a", "b", "c" }, { parallel = 2 })
    end)
    local run = assert(parent.start("x"))
    work_once(state, { parent, child }, 3)
    check.equal(state.workflows("child:")[1].parent, "parent:x")
    assert(run.cancel())
    check.equal(run.get().ending, "canceled")
    work(state, { parent, child })
    check.equal({ run.get().state, log }, { "canceled", { "install a", "install b", "remove a", "remove b", "unlock" } })
  end },

  { "a failed undo step stops the run, with its traceback", function(state)
    local seen = { is_broken = true }
    local flow = state.define_workflow("stuck", function(w)
      w.on_undo("clean", function()
        if seen.is_broken then
          error({ status = 503 })
        end
      end)
      w.fail("no luck")
    end)
    local run = assert(flow.start("x"))
    check.equal(work(state, { flow }).failed, 1)
    check.equal({ run.get().state, run.get().error }, { "stopped", "undo step 'clean' failed: {status = 503}" })
    contains(run.get().steps[1].history[1].traceback, "test_defined_workflows_live.lua")
    seen.is_broken = false
    assert(run.retry())
    work(state, { flow })
    check.equal({ run.get().state, run.get().error }, { "failed", "no luck" })
  end },

  { "a patch applies only to runs that had not passed it, and old code leaves those alone", function(state)
    local log = {}
    local note = recorder(log)
    local function version(has_patch)
      return state.define_workflow("patchy", function(w, name)
        if has_patch and w.patched("smoke") then
          w.step("smoke", note("smoke " .. name))
        end
        w.wait("go")
        w.step("ship", note("ship " .. name))
      end)
    end
    local old, new = version(false), version(true)
    local first = assert(old.start("first", "first"))
    work_once(state, { old })
    local second = assert(new.start("second", "second"))
    work_once(state, { new })
    assert(second.signal("go"))
    check.equal(work_once(state, { old }).released, 1)
    contains(second.get().error, "follows the patch 'smoke'")
    assert(first.signal("go"))
    work(state, { new })
    table.sort(log)
    check.equal(log, { "ship first", "ship second", "smoke second" })
  end },

  { "old code records nothing in a run that has taken a patch, however early that run was left", function(state)
    for n_done = 0, 1 do
      local log, name = {}, "branches" .. n_done
      local note = recorder(log)
      local function version(has_patch, pauses)
        return state.define_workflow(name, function(w)
          local is_new = has_patch and w.patched("helm")
          if pauses and n_done == 0 then
            state.stop_workers()
          end
          w.step("build", function() return pauses and state.stop_workers() end)
          local tool = is_new and "helm" or "rsync"
          if not pauses then
            w.on_undo("undo " .. tool, note("undo " .. tool))
          end
          w.step(tool, note(tool))
          w.fail("unhealthy")
        end)
      end
      local run = assert(version(true).start("1"))
      work(state, { version(true, true) })
      check.equal(#run.get().steps, 1 + n_done)
      check.equal(work_once(state, { version(false) }).released, 1)
      check.equal({ #run.get().steps, log }, { 1 + n_done, {} })
      work(state, { version(true) })
      check.equal({ run.get().state, log }, { "failed", { "helm", "undo helm" } })
    end
  end },

  { "old code does not undo a run that has taken a patch", function(state)
    local log = {}
    local function version(has_patch)
      return state.define_workflow("patched-undo", function(w)
        w.on_undo("undo", recorder(log)(has_patch and w.patched("helm") and "helm" or "rsync"))
        w.wait("go")
      end)
    end
    local run = assert(version(true).start("1"))
    work_once(state, { version(true) })
    assert(run.cancel())
    check.equal(work_once(state, { version(false) }).released, 1)
    work(state, { version(true) })
    check.equal({ run.get().state, log }, { "canceled", { "helm" } })
  end },

  { "an optional patch can be removed while its runs are under way", function(state)
    local log = {}
    local function version(options)
      return state.define_workflow("retiring", function(w, name)
        if not options or w.patched("smoke", options) then
          w.step("smoke", recorder(log)("smoke " .. name))
        end
        w.wait("first")
        w.wait("second")
        return options ~= nil or w.patched("later")
      end)
    end
    local required, optional, removed = version({}), version({ optional = true }), version(nil)
    local function advance(run, signal, code)
      assert(not signal or run.signal(signal))
      work_once(state, { code })
      return run.get()
    end
    local early = assert(required.start("early", "early"))
    advance(early, nil, required)
    contains(advance(early, "first", removed).error, "follows the patch 'smoke'")
    advance(early, nil, optional)
    check.equal(advance(early, "second", optional).state, "done")
    local late = assert(optional.start("late", "late"))
    advance(late, nil, optional)
    advance(late, "first", required)
    check.equal({ advance(late, "second", removed).result, log }, { true, { "smoke early", "smoke late" } })
  end },

  { "a run stops once if the cluster rejects its request", function(state)
    local flow
    flow = state.define_workflow("behind-itself", function(w)
      w.map("again", flow, { 1 }, { group = "g" })
    end, { ordered = true })
    local run = assert(flow.start("1", nil, { group = "g" }))
    check.equal(work_once(state, { flow }).failed, 1)
    check.equal(run.get().state, "stopped")
    contains(run.get().error, "would wait forever behind its own run")
  end },

  { "a signal with an ID counts once", function(state)
    local flow = state.define_workflow("approvals", function(w)
      w.step("build", function() end)
      w.wait("approved")
      w.wait("shipped")
    end)
    local run = assert(flow.start("x"))
    work_once(state, { flow })
    assert(run.signal("approved", "alice", { id = "request-1" }))
    assert(run.signal("approved", "alice", { id = "request-1" }))
    check.equal(run.get().signals, {})
    assert(run.cancel())
  end },

  { "bad arguments name the call", function(state)
    local function error_of(fn)
      assert(state.workflow_control("bad").delete({ force = true }))
      return select(2, state.workflow("bad", fn))
    end
    contains(error_of(function(w) w.map("m", "installs", {}) end), "a queue or a defined workflow")
    contains(error_of(function(w) w.map("m", state.queue("q"), { a = 1 }) end), "consecutive integer keys")
    local long = {}
    for i = 1, 1000001 do
      long[i] = true
    end
    contains(error_of(function(w) w.map("m", state.queue("q"), long) end), "the list has 1000001 items (limit: 1000000)")
    contains(error_of(function(w) w.map("m", state.queue("q"), { 1 }, { parallel = 0 }) end), "parallel")
    contains(error_of(function(w) w.on_undo("u") end), "function")
    local outer = state.define_workflow("outer", function(w) w.step("nest", function() state.workflow("inner", error) end) end)
    local run = assert(outer.start("x"))
    work(state, { outer })
    contains(run.get().error, "start a child run with w.map")
    check.raises("has no function", function() state.work({ state.define_workflow("startable") }) end)
    check.raises("attempts", function() state.define_workflow("d", nil, { attempts = 3 }) end)
  end },
})
