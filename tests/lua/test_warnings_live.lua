--- test_warnings_live.lua - calls that keep their results, but write a warning to standard error.
local context = ...
local check = context.check
local programs = require "programs"

local tests, add = programs.tests(context, "warnings")

-- Runs a program from a file. -> the numbers of the lines with a warning, and the whole output
local function warned_lines(namespace, source)
  local path, lines = os.tmpname(), {}
  local file = assert(io.open(path, "w"))
  file:write('local state = require("state").connect({ timeout = 60 }) ', source)
  file:close()
  local output = programs.finish(programs.open(string.format("HOLDFAST_NAMESPACE='%s' %s %s", namespace, context.lua, path)))
  os.remove(path)
  for line in output:gmatch("holdfast: [^\n]-:(%d+): ") do
    lines[#lines + 1] = line
  end
  return table.concat(lines, " "), output
end

add("a count that becomes a TTL gets one warning per line, and a deliberate TTL none", function(client, namespace)
  local lines, output = warned_lines(namespace, [[
    local function trim(text) return text:gsub("\n", "") end
    for _ = 1, 3 do state.set("one", ("v1\n"):gsub("\n", "")) end
    state.set("many", trim(("v\n"):rep(90)))
    state.set(table.concat({ "a", "b" }, ","),
      ("f(x, y"):gsub("%(", '",'))
    assert(not pcall(function() state.set("zero", trim("v")) end))
    state.transaction(function(tx) tx.set("tx", trim("v\n\n")) end)
    state.try_lock(trim(("l\n"):rep(50)))
    state.set("k", "v", 1)
    state.set("k", (trim("v\n")), 2)
    state.set("k", trim("v\n"), math.max(1, 0))
    state.set("k", (trim("v\n")))
    state.set("k", "v", { ttl = 1 })
    state.try_lock("l", 1)
  ]])
  check.equal(lines, "2 3 4 6 7 8", output)
  check.contains(output, "write (text:gsub(...)) in parentheses")
  check.equal({ client.get_ttl("one"), client.get_ttl("many") }, { 1.0, 90.0 })
end)

add("without the source, only a TTL of up to 2 s gets the warning", function(_, namespace)
  check.equal(warned_lines(namespace, [[
    local load = rawget(_G, "loadstring") or load
    local text = "local put = ...\nput('k', 'v', 2)\nput('k', 'v', 3)\n"
    load(text, "=host")(state.set)
  ]]), "2")
end)

add("a result that looks like a failure still counts as done, with one warning per line", function(client, namespace)
  local lines, output = warned_lines(namespace, [[
    local queue = state.queue("q")
    local function put() queue.put(1) queue.put(2) return { limit = 2 } end
    queue.work(function() return false end, put())
    queue.work(function() return { status = 3, output = "" } end, put())
    queue.work(function() return { exit_code = 1 } end, put())
    assert(state.once("once", function() return { success = false } end))
    state.workflow("w", function(w)
      assert(w.step("s", function() return false end) == false)
    end)
    state.workflow("v", function() return false end)
    queue.work(function() end, put())
    queue.work(function() return { status = 200 } end, put())
    queue.work(function() return { order = 7, status = 2 } end, put())
    queue.work(function() return { exit_code = 0, success = true } end, put())
    queue.work(function(job) job.complete() return false end, put())
    assert(not state.once("refused", function() return false end))
  ]])
  check.equal(lines, "3 4 5 6 10", output)
  check.contains(output, "the job counts as done, although its function returned false; to fail, return nil and a message")
  check.equal(client.queue("q").counts().done, 16)
end)

add("after as_state, a lock that is not granted gets one warning per line", function(client, namespace)
  assert(client.lock("taken"))
  local lines, output = warned_lines(namespace, [[
    state = require("holdfast").as_state() state.configure({ timeout = 60 })
    for _ = 1, 2 do assert(state.lock("taken", 0.01) == false) end
    assert(state.lock("taken", 0) == false)
    assert(state.lock("free", 60) and not state.try_lock("taken"))
  ]])
  check.equal(lines, "2 3", output)
  check.contains(output, "prefer state.with_lock")
end, "real_clock")

return tests
