--- test_globals_live.lua - the client works whatever a host does to the globals.
local context = ...
local check = context.check
local programs = require "programs"

local tests, add = programs.tests(context, "globals")

-- Runs source text in a new process that has not loaded the client. -> the output
local function run(namespace, source, status)
  local path = os.tmpname()
  local file = assert(io.open(path, "w"))
  file:write(source)
  file:close()
  local lua = context.lua:gsub(" %-e '.*'$", "")
  local text = programs.finish(programs.open(string.format("HOLDFAST_NAMESPACE='%s' %s %s", namespace, lua, path)), status)
  os.remove(path)
  return text
end

local STEPS = [[
  local function step() return true, "ok", { seconds = 1.5 } end
  local _, has_run = state.once("step", step)
  local _, has_run_again, _, more = state.once("step", step)
  print(has_run, has_run_again, more.seconds)
  print(state.with_lock("lock", function() return state.increment("n", 0.5) end))
  state.queue("queue").put({ 1.5 })
  print(state.queue("queue").take(0).payload[1], (state.rate_limit("limit", 5, 60)))
]]
local EXPECTED = "true\tfalse\t1.5\n0.5\n1.5\ttrue\n"

add("a host replaces the libraries before it loads the client", function(_, namespace)
  check.equal(run(namespace, [[
    math, string, table, os, io, debug, assert = { floor = math.floor }, {}, "users", "linux", {}, true, {}
    local state = require "holdfast"
  ]] .. STEPS), EXPECTED)
end)

add("a program replaces the globals after it has loaded the client", function(_, namespace)
  check.equal(run(namespace, [[
    local state, print, globals = require "holdfast", print, _G
    for name in pairs(globals) do
      if name ~= "require" and name ~= "package" and name ~= "tostring" then -- require and print use these.
        globals[name] = "replaced"
      end
    end
  ]] .. STEPS), EXPECTED)
end)

add("a base function that is gone is named", function(_, namespace)
  check.contains(run(namespace, 'next = "v2" print(pcall(require, "holdfast"))'), "Lua's function 'next'")
end)

return tests
