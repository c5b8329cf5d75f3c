--- test_failures_live.lua - every function that runs a callback judges it by the same rule, in every Lua and without options.
local context = ...
local check, runtime = context.check, context.runtime

local tests, add = context.tests()
local ONE_ATTEMPT = { attempts = 1 }

-- Runs a defined workflow to its end, with `entry` as a further source of work. -> is the run done?
local function is_done(state, name, fn, entry)
  local defined = state.define_workflow(name, fn)
  local run = defined.start()
  state.work({ defined, entry }, { until_empty = true, signals = false })
  return run.get().state == "done"
end

local function in_step(fn)
  return function(w) w.step("step", fn) end
end

-- Each kind calls fn under a new name, and returns whether that counted as a success.
local KINDS = {
  job = function(state, name, fn)
    local queue = state.queue(name)
    local id = queue.put("", ONE_ATTEMPT)
    queue.work(fn, { limit = 1 })
    return queue.get(id).state == "done"
  end,
  ["map item"] = function(state, name, fn)
    local items = state.queue(name .. ", items")
    return is_done(state, name, function(w) w.map("map", items, { 1 }, ONE_ATTEMPT) end, { items, fn })
  end,
  step = function(state, name, fn)
    return is_done(state, name, in_step(fn))
  end,
  ["undo step"] = function(state, name, fn)
    runtime.pcall(state.workflow, name, function(w)
      w.on_undo("undo", fn)
      w.fail("undo it")
    end)
    return state.workflow_control(name).get().state == "failed" -- A failed undo step stops the run.
  end,
  workflow = function(state, name, fn)
    local ok = runtime.pcall(state.workflow, name, fn)
    return ok
  end,
  ["defined workflow"] = is_done,
  once = function(state, name, fn)
    local ok = runtime.pcall(state.once, name, fn)
    check.equal(state.exists(name), ok, "once has a record")
    return ok
  end,
  cached = function(state, name, fn)
    local ok, value = runtime.pcall(state.cached, name, 60, fn)
    check.equal(state.exists(name), ok and value ~= nil and value ~= false, "cached has a value")
    return ok
  end,
  breaker = function(state, name, fn)
    local circuit = state.circuit(name, { failures = 1 })
    runtime.pcall(circuit.call, fn)
    return circuit.state() == "closed"
  end,
  transaction = function(state, name, fn)
    local ok = runtime.pcall(state.transaction, function(tx)
      tx.set(name, "written")
      return fn()
    end)
    check.equal(state.exists(name), ok, "the transaction has written")
    return ok
  end,
}

-- Adds a test in which `callback(client)` is the function of each kind. `others` are the kinds with the opposite verdict.
local function verdict(is_success, label, callback, others)
  add(label .. (is_success and " is a success" or " is a failure"), function()
    local state = context.connect_plain({ namespace = context.unique("failures") .. label:gsub("%W", "_") })
    local got, want = {}, {}
    for kind, run in pairs(KINDS) do
      got[kind] = run(state, kind, function() return callback(state) end)
      want[kind] = is_success ~= ((others or {})[kind] == true)
    end
    check.equal(got, want)
  end)
end

local function fails(...) verdict(false, ...) end
local function succeeds(...) verdict(true, ...) end

local function returning(...)
  local results = runtime.pack(...)
  return function() return runtime.unpack(results, 1, results.n) end
end

fails("an error", function() error("broken") end)
fails("nil with a message", returning(nil, "broken"))
fails("false with a message", returning(false, "broken"))
fails("nil with a table", returning(nil, { status = 503 }))
fails("a bare false", returning(false), { step = true, cached = true, transaction = true })
fails("a failed os.execute", function() return os.execute("exit 3") end)
fails("a failed os.execute whose results were kept", function()
  local status, how, number = os.execute("exit 1")
  return status, how, number
end)
fails("the first result of a failed os.execute", function()
  local status = os.execute("exit 1")
  return status
end)
fails("a denial with its count", returning(false, 2, 0.5), { step = true, cached = true, transaction = true })
fails("a failed os.execute under a lock", function(state)
  return state.with_lock("lock", function() return os.execute("exit 1") end)
end)
fails("a failed execute that was not checked", function(state)
  return state.with_lock("lock", function(lock) return lock.execute("exit 3", { check = false }) end)
end)
fails("a failed exec.run", returning({ success = false, exit_code = 3, stdout = "", stderr = "" }, nil))
fails("a failed command without an exit code", returning({ success = false, stdout = "", stderr = "no\n" }))
fails("an ignored failure of a call", function(state)
  state.set("text", "not a list")
  state.list_push("text", 1)
  return true
end)
fails("an ignored failure of execute", function(state)
  state.with_lock("lock", function(lock)
    lock.execute("exit 3")
  end)
  return true
end)

succeeds("nothing", returning())
succeeds("nil", returning(nil), { once = true })
succeeds("a missing key", function(state) return state.get("missing") end, { once = true })
succeeds("0", returning(0, "rows"))
succeeds("-1", returning(-1, "below zero", "timeout"))
succeeds("os.execute after one that has failed", function()
  os.execute("exit 3")
  return os.execute("exit 0")
end)
succeeds("exec.run", returning({ success = true, exit_code = 0, stdout = "", stderr = "" }, nil))
succeeds("a table with success = false", returning({ success = false }))
succeeds("a table with a status", returning({ status = 3, output = "" }))

return tests
