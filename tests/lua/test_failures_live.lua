--- test_failures_live.lua - every function that runs a callback judges it by the same rule, in every Lua.
local context = ...
local check = context.check
local programs = require "programs"

local tests, add = programs.tests(context, "failures")

-- Each runner calls fn under a new name, and returns whether that counted as a success.
local RUNNERS = {
  once = function(state, name, fn)
    state.once(name, fn)
    return state.exists(name)
  end,
  cached = function(state, name, fn)
    state.cached(name, 60, fn)
    return state.exists(name)
  end,
  circuit = function(state, name, fn)
    local circuit = state.circuit(name, { failures = 1 })
    circuit.call(fn)
    return circuit.state() == "closed"
  end,
  job = function(state, name, fn)
    local queue = state.queue(name)
    local id = assert(queue.put("", { attempts = 1 }))
    assert(queue.work(fn, { limit = 1 }))
    return queue.get(id).state == "done"
  end,
  workflow = function(state, name, fn)
    return state.workflow(name, fn) ~= nil
  end,
  step = function(state, name, fn)
    return state.workflow(name, function(w)
      w.step("step", fn)
    end) ~= nil
  end,
  defined = function(state, name, fn)
    local defined = state.define_workflow(name, fn)
    local run = assert(defined.start())
    assert(state.work({ defined }, { limit = 1, signals = false }))
    return run.get().state == "done"
  end,
}

local function expect_verdict(state, is_success, callbacks)
  for label, fn in pairs(callbacks) do
    for runner, run in pairs(RUNNERS) do
      local name = runner .. ", " .. label
      check.equal(run(state, name, fn), is_success, name)
    end
  end
end

local function shell(command)
  return os.execute(command)
end

add("these callbacks have failed", function(state)
  assert(state.set("text", "not a list"))
  expect_verdict(state, false, {
    ["an error"] = function() error("broken") end,
    ["a message"] = function() return false, "broken" end,
    ["a failed call"] = function() return state.list_push("text", 1) end,
    ["os.execute"] = function() return os.execute("exit 3") end,
    ["saved results of os.execute"] = function()
      local status, how, number = os.execute("exit 3")
      if status == 1 then -- gopher-lua
        return false, "the command failed"
      end
      return status, how, number
    end,
    ["os.execute in other functions"] = function()
      return state.with_lock("lock", function() return shell("exit 1") end)
    end,
    ["exec.run"] = function() return { success = false, exit_code = 3, stdout = "", stderr = "" }, nil end,
    ["a command without an exit code"] = function() return { success = false, stdout = "", stderr = "no\n" } end,
  })
end)

add("these callbacks have succeeded", function(state)
  expect_verdict(state, true, {
    ["zero"] = function() return 0, "rows" end,
    ["os.execute"] = function()
      os.execute("exit 3")
      return os.execute("exit 0")
    end,
    ["exec.run"] = function() return { success = true, exit_code = 0, stdout = "", stderr = "" }, nil end,
    ["a record"] = function() return { success = false } end,
  })
end)

add("the number 1 is a result, even if a failed command had that status", function(_, namespace)
  local output = programs.finish((programs.spawn(context, namespace, [[
    local function probe() return os.execute("exit 1") end
    for _, n in ipairs({ 1, 2 }) do
      local function step() probe() return n end
      print(state.once("once" .. n, step))
      print((state.workflow("workflow" .. n, function(w) return w.step("step", step) end)))
    end]])))
  local results, n_warnings = output:gsub("holdfast: [^\n]* counts as a success[^\n]*\n", "")
  check.equal(results, "1\ttrue\n1\n2\ttrue\n2\n")
  check.equal(n_warnings, os.execute("exit 1") == 1 and 1 or 0)
end)

return tests
