--- test_workflow_safety_live.lua - locks of runs, bugs, undo jobs, deadlines and workflow.check; against a cluster.
local context = ...
local check = context.check
local contains = check.contains
local round_robin = require "round_robin"

local namespace = context.unique("safety")
local connect = context.connect_in(namespace)

local function work(state, entries)
  return assert(state.work(entries, { until_empty = true }))
end

local function work_once(state, entries, n)
  return assert(state.work(entries, { limit = n or 1, idle = 30 }))
end

local function nothing() end

-- Runs `body` after an undo step. Returns the run, and whether it was undone.
local function run_with_undo(state, name, body)
  local seen = { was_undone = false }
  local flow = state.define_workflow(name, function(w)
    w.on_undo("refund", function() seen.was_undone = true end)
    return body(w)
  end)
  local run = assert(flow.start("x"))
  work(state, { flow })
  return run.get(), seen.was_undone
end

local function expect_bug(state, name, body, text)
  local run, was_undone = run_with_undo(state, name, body)
  check.equal({ run.state, run.bug, was_undone }, { "stopped", true, false }, name)
  contains(run.error, text or "")
end

local function problems(flow)
  local found = {}
  for i, finding in ipairs(assert(flow.check())) do
    found[i] = finding.name .. " " .. finding.problem
  end
  return found
end

local BUGS = {
  function(w) return w.missing.field end,
  function(w) w.stpe("charge", nothing) end,
  function(w) return "order " .. w.missing end,
  function(w) return w.missing + 1 end,
  function(w) return w.name + 1 end,
  function(w) for _ in ipairs(w.missing) do nothing() end end,
  function(w) return #w.missing end,
  function(w) return string.rep(w.missing, 2) end,
  function(w) w.step("charge") end,
  function(w) w.step("charge", nothing) w.step("charge", nothing) end,
  function(w) w.unlock("never locked") end,
  function(w) coroutine.wrap(function() return w.missing.field end)() end,
  function() return { [2] = "sparse" } end,
  function() return string.rep("x", 300000) end,
  function() return { "caf\233" } end,
  function(w) w.step("big", function() return string.rep("x", 300000) end, { on_failure = "return" }) end,
  function(w) w.step("latin", function(step) step.complete({ "caf\233" }) end) end,
  function() error({ code = 7 }) end,
  function() assert(false, "out of stock") end,
  function() return nil, "out of stock" end,
}

return context.with_clients(connect, {
  { "a run keeps its lock while it waits, and a second run waits for it without a worker", function(state)
    local log = {}
    local flow = state.define_workflow("locked", function(w, version)
      local lock = w.lock("production")
      w.step("begin", function() log[#log + 1] = version end)
      w.wait("go")
      w.step("end", function()
        log[#log + 1] = version
        return state.set("live", version, { lock = lock })
      end)
      return { lock.name, lock.token > 0, lock.release() }
    end)
    local first, second = assert(flow.start(1, "a")), assert(flow.start(2, "b"))
    assert(second.signal("go"))
    work_once(state, { flow }, 2)
    check.equal({ first.get().locks, second.get().locks, second.get().awaited_lock }, { { "production" }, {}, "production" })
    check.equal(check.code_of(state.with_lock("production", nothing, 0)), "refused")
    assert(first.signal("go"))
    work(state, { flow })
    check.equal({ log, state.get("live"), first.get().result }, { { "a", "a", "b", "b" }, "b", { "production", true, true } })
    check.equal(state.is_locked("production"), false)
  end },

  { "a lock times out, can be locked again with a key, and fences nothing after its release", function(state)
    assert(state.lock("busy"))
    assert(state.workflow("relock", function(w)
      check.equal(check.code_of(w.lock("busy", { wait = 0, on_failure = "return" })), "timeout")
      local first = w.lock("free")
      check.raises("already holds", w.lock, "free", { key = 9 })
      check.raises("through w.lock", state.with_lock, "free", nothing)
      w.unlock("free")
      check.equal(w.step("write", function() return check.code_of(state.set("fenced", 1, { lock = first })) end), "lost")
      check.truthy(w.lock("free", { key = 2 }).token > first.token)
      check.raises("does not hold", first.release)
    end))
  end },

  { "a new step between a recorded lock and unlock is a mismatch", function(state)
    local function define(has_step)
      return state.define_workflow("section", function(w)
        w.lock("section")
        if has_step then
          w.step("new", error)
        end
        w.unlock("section")
        w.wait("go")
      end)
    end
    local run = assert(define(false).start("x"))
    work_once(state, { define(false) })
    check.equal(problems(define(true)), { "section:x mismatch" })
    assert(run.signal("go"))
    work_once(state, { define(true) })
    contains(run.get().error, "would run without that lock")
  end },

  { "a suspension inside a session's lock stops the run, even if the code ignores the failure", function(state)
    local other, hosts = connect(), state.queue("hosts")
    expect_bug(state, "in-lock", function(w)
      state.with_lock("host", function() w.map("install", hosts, { 1 }, { undo = nothing }) end)
    end, "use w.lock")
    check.equal(#state.workflow_control("in-lock:x").get().steps, 1)
    expect_bug(state, "in-other", function(w) other.with_lock("other", function() w.sleep("nap", 1) end) end, "use w.lock")
    expect_bug(state, "in-semaphore", function(w)
      assert(state.semaphore("permits", 2).acquire())
      w.wait("go")
    end, "use w.lock")
    assert(state.lock("outside the job"))
    check.equal(run_with_undo(state, "outside", function(w)
      state.with_lock("brief", nothing)
      w.sleep("nap", 0)
    end).state, "done")
  end },

  { "a suspension inside a block with an owner stops the run, but one after the block does not", function(state)
    local options = { owner = "me", ttl = 600 }
    expect_bug(state, "owned", function(w)
      state.with_lock("owned", function() w.sleep("soak", 0) end, options)
    end, "w.lock")
    check.equal(run_with_undo(state, "after_owned", function(w)
      state.with_lock("owned", nothing, options)
      w.sleep("soak", 0)
    end).state, "done")
  end },

  { "an item whose result cannot be stored stops the run, and corrected code repeats only that item", function(state)
    local installs, log = state.queue("bad_results", { attempts = 3 }), {}
    local flow = state.define_workflow("bad_result", function(w)
      w.map("install", installs, { "a", "b", "c" }, { parallel = 1, undo = function(host) return "undo " .. host end })
    end)
    local function install_with(result_of_b)
      work(state, { flow, { installs, function(job)
        log[#log + 1] = job.payload
        return job.payload == "b" and result_of_b or "ok"
      end } })
    end
    local run = assert(flow.start("x"))
    install_with({ "caf\233" })
    check.equal({ run.get().state, run.get().bug, log }, { "stopped", true, { "a", "b" } })
    contains(run.get().error, "item 2 of map 'install'")
    install_with("ok")
    check.equal({ run.get().state, log }, { "done", { "a", "b", "b", "c" } })
  end },

  { "a map's undo function may return the same table each time", function(state)
    local jobs, payload, log = state.queue("same_table"), {}, {}
    local flow = state.define_workflow("same_tables", function(w)
      w.map("install", jobs, { "a", "b" }, { undo = function(host)
        payload.host = host
        return payload
      end })
      w.fail("rejected")
    end)
    assert(flow.start("x"))
    work(state, { flow, { jobs, function(job) log[#log + 1] = job.payload.host end } })
    check.equal(log, { "a", "b" })
  end },

  { "a bug stops a run, and undoes nothing", function(state)
    for i, body in ipairs(BUGS) do
      expect_bug(state, "bug" .. i, body)
    end
    expect_bug(state, "wrapped", function(w) assert(state.with_lock("wrapped", function() return w.missing.field end)) end)
  end },

  { "a worker in a coroutine distinguishes bugs and missing values too", function(state)
    coroutine.wrap(function()
      for i, body in ipairs(BUGS) do
        expect_bug(state, "nested-bug" .. i, body)
      end
      check.equal(run_with_undo(state, "nested-absent", function(w)
        w.step("previous", function() return state.get("missing") end)
      end).state, "done")
    end)()
  end },

  { "another coroutine's lock does not keep a run from sleeping", function()
    local state, seen = context.connect({ namespace = namespace, event_loop = round_robin.wait }), {}
    round_robin.run(2, function(n)
      if n == 1 then
        seen.run = run_with_undo(state, "neighbor", function(w)
          w.step("start", function() return state.set("started", true) end)
          assert(state.wait("locked", true, 30))
          w.sleep("nap", 0)
        end)
        assert(state.set("finished", true))
      else
        assert(state.wait("started", true, 30) and state.lock("neighbor") and state.set("locked", true))
        assert(state.wait("finished", true, 30))
      end
    end)
    check.equal(seen.run.state, "done")
  end, needs = "native" },

  { "a step's backoff inside a session's lock keeps the worker", function(state)
    local seen = { starts = 0 }
    check.equal(run_with_undo(state, "backoff", function(w)
      seen.starts = seen.starts + 1
      return state.with_lock("backoff", function()
        w.step("flaky", function(step) assert(step.attempt > 1) end, { attempts = 2, backoff = 0.01 })
      end)
    end).state, "done")
    check.equal(seen.starts, 1)
  end, needs = "real_clock" },

  { "a worker with corrected code continues the run, and so does state.workflow", function(state)
    local seen = { charges = 0 }
    local function flow(w)
      w.step("charge", function() seen.charges = seen.charges + 1 end)
      return seen.order.id
    end
    local orders = state.define_workflow("orders", flow)
    local run = assert(orders.start("x"))
    work(state, { orders })
    check.equal({ run.get().state, check.code_of(state.workflow("by-hand", flow)) }, { "stopped", "stopped" })
    seen.order = { id = 7 }
    work(state, { orders })
    check.equal({ run.get().result, state.workflow("by-hand", flow), seen.charges }, { 7, 7, 2 })
  end },

  { "a map undoes the items that began, and an undo step gets its key", function(state)
    local installs, log = state.queue("installs", { attempts = 1 }), {}
    local flow = state.define_workflow("rollout", function(w)
      w.on_undo("notify", function(step) log[#log + 1] = step.key end, { key = "ops" })
      w.map("empty", installs, {}, { undo = error })
      w.map("install", installs, { "a", "b", "c", "d" }, { parallel = 1, key = 1, on_failure = "undo", undo = function(host, result)
        return host ~= "b" and "undo " .. host .. " " .. tostring(result)
      end })
    end)
    local run = assert(flow.start("x"))
    work(state, { flow, { installs, function(job)
      log[#log + 1] = job.payload
      assert(job.payload ~= "c")
      return "ok"
    end } })
    check.equal({ run.get().state, log }, { "failed", { "a", "b", "c", "undo a ok", "undo c false", "ops" } })
  end },

  { "an undo function that returns nil is a bug, and a failed undo job is repeated by a retry", function(state)
    local jobs, undos, seen = state.queue("jobs"), state.queue("undos", { attempts = 1 }), { log = {} }
    local flow = state.define_workflow("forgetful", function(w)
      w.lock("forgetful")
      w.map("work", jobs, { 1, 2 }, { undo_queue = undos, undo = function(n) return seen.is_fixed and n end })
      w.fail("rejected")
    end)
    local entries = { flow, { jobs, nothing }, { undos, function(job)
      seen.log[#seen.log + 1] = job.payload
      assert(job.payload == 2 or #seen.log > 2)
    end } }
    local run = assert(flow.start("x"))
    work(state, entries)
    contains(run.get().error, "returned nil")
    seen.is_fixed = true
    work(state, entries)
    check.equal({ run.get().state, run.get().bug, run.get().locks }, { "stopped", false, { "forgetful" } })
    assert(run.retry())
    work(state, entries)
    check.equal({ run.get().state, seen.log }, { "failed", { 1, 2, 1 } })
  end },

  { "a run fails at its deadline", function(state)
    local flow = state.define_workflow("late", function(w) w.wait("never") end, { deadline = 2 })
    local short, long = assert(flow.start("short")), assert(flow.start("long", nil, { deadline = 3600 }))
    assert(flow.queue.put(1, { id = "put" }))
    work_once(state, { flow }, 3)
    context.advance(2.1)
    contains(short.wait().error, "deadline")
    contains(flow.run("put").wait().error, "deadline")
    check.truthy(long.get().deadline_in > 3000)
    check.truthy(state.workflow("timed", function(w) return state.workflow_control(w.name).get().deadline_in end, { deadline = 60 }) > 30)
  end },

  { "a step that returns a missing value records nil, but a deliberate failure remains", function(state)
    local finders = { state.get, state.get_with_version, state.list_pop, state.average, state.lock_info, state.queue("none").get,
      state.election("none").leader, state.schedule("none").get, state.workflow_control("none").get }
    assert(state.set("text", "abc"))
    assert(state.workflow("absent", function(w)
      local function code_of_step(fn)
        local _, _, code = w.step("step", fn, { on_failure = "return" })
        return code
      end
      for i, find in ipairs(finders) do
        check.equal(code_of_step(function() return find(i <= 6 and "missing" or nil) end), nil, "finder " .. i)
      end
      check.equal(code_of_step(function() return state.list_pop("text") end), "failed")
      return state.get("missing")
    end))
    local lookups = state.queue("lookups", { attempts = 1 })
    assert(lookups.put("missing"))
    check.equal(lookups.work(function(job) return state.get(job.payload) end, { until_empty = true }).done, 1)
  end },

  { "check compares the items of a map that is under way", function(state)
    local function define(items)
      return state.define_workflow("mapping", function(w) w.map("install", state.queue("unserved"), items) end)
    end
    assert(define({ "a" }).start("x"))
    work_once(state, { define({ "a" }) })
    check.equal({ problems(define({ "a" })), problems(define({ "b" })) }, { {}, { "mapping:x mismatch" } })
  end },

  { "check finds what new code would break, and writes nothing", function(state)
    local function define(change)
      return state.define_workflow("checked", function(w, input)
        if change == "write" then
          state.increment("starts")
          connect().set("starts", 1)
        end
        w.lock("checked")
        if change ~= "no undo" then
          w.on_undo("refund", error)
        end
        w.step(change == "rename" and "pay" or "charge", change and error or nothing)
        if change == "typo" then
          return input.cutsomer.name
        elseif change == "early" then
          return
        end
        w.wait("shipped")
        w.step(change or "mail", error)
      end)
    end
    assert(define().start("a", {}))
    work_once(state, { define() })
    assert(define().start("unstarted", {}))
    assert(state.define_workflow("checked:other").start("a"))
    local revision = state.stats().revision
    check.equal({ problems(define("later")), problems(define("write")) }, { {}, { "checked:a write", "checked:unstarted write" } })
    for change, problem in pairs({ typo = "bug", rename = "new_step", early = "mismatch", ["no undo"] = "missing_undo" }) do
      check.equal(problems(define(change)), { "checked:a " .. problem })
    end
    check.equal({ state.exists("starts"), state.stats().revision }, { false, revision })
  end },

  { "check names the kind of a new step", function(state)
    local function define(signal)
      return state.define_workflow("kinds", function(w) w.wait(signal) end)
    end
    assert(define("approved").start("a"))
    work_once(state, { define("approved") })
    contains(assert(define("accepted").check())[1].message, "the new wait 'accepted' before the recorded wait 'approved'")
  end },

  { "w.sender gives the same sender at every start, and w.wait still has one result", function(state)
    local seen = {}
    local flow = state.define_workflow("approval", function(w)
      contains(select(2, pcall(w.sender, "approved")), "before w.wait")
      check.equal(select("#", w.wait("approved")), 1)
      seen[#seen + 1] = w.sender("approved")
      w.wait("approved", 0, { key = "second", on_failure = "return" })
      check.equal(w.sender("approved"), nil)
      w.wait("end")
    end)
    local run = assert(flow.start("a"))
    assert(run.signal("approved"))
    work_once(state, { flow })
    assert(run.signal("end"))
    work(state, { flow })
    local info = run.get()
    check.equal({ info.state, info.events[1].action, info.events[2].user }, { "done", "started", "default" })
    check.equal({ seen[1], seen[#seen], #seen > 1 }, { info.events[2], info.events[2], true })
  end },
})
