--- test_loading_live.lua - a file is compiled on first use, whatever the program has done since its `require`.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local tests, add = programs.tests(context, "loading")

local LIBRARY = runtime.searchpath("holdfast"):gsub("holdfast%.lua$", "")

-- Runs source text in a new process and a new directory, with a copy of the client in `./copy`. -> the output
local function run(namespace, source)
  local directory = programs.finish(programs.open("mktemp -d")):gsub("\n", "")
  local file = assert(io.open(directory .. "/main.lua", "w"))
  file:write('package.path = "./copy/?.lua" ', source)
  file:close()
  local command = "trap 'rm -r %s' EXIT; mkdir %s/copy && (cd '%s' && find . -name '*.lua' | tar cT -) | tar xC %s/copy"
    .. " && cd %s && HOLDFAST_NAMESPACE='%s' HOLDFAST_TIMEOUT=60 %s main.lua"
  return programs.finish(programs.open(command:format(directory, directory, LIBRARY, directory, directory, namespace, context.lua)))
end

-- Loads every file that has functions of a client, by a call that most functions reject. Then uses some of them.
local USE = [[
  for name, fn in pairs(state) do
    if type(fn) == "function" and name ~= "adopt" and name ~= "as_state" then
      local ok, err = pcall(fn, print, print)
      assert(ok or err:find("^main.lua:%d+: "), err)
    end
  end
  local client = state.connect()
  print(client.with_lock("lock", function() return state.increment("n", 0.5) end), (state.once("once", function() return 1.5 end)))
  state.queue("queue").put({ 2.5 })
  print(client.queue("queue").take(0).payload[1], (state.workflow("run", function(w) return w.step("a", function() return 3.5 end) end)))
]]
local USED = "0.5\t1.5\n2.5\t3.5\n"

local function add_change(name, change)
  add(name, function(_, namespace)
    check.equal(run(namespace, [[
      local state, assert, pairs, pcall, print, type = require "holdfast", assert, pairs, pcall, print, type
    ]] .. change .. "\n" .. USE), USED)
  end, "sources")
end

add("one call compiles few files", function(_, namespace)
  check.equal(run(namespace, [[
    require("state").increment("n")
    for _, name in ipairs({ "data.counters", "data.values", "jobs.workers", "sync.locks" }) do
      print(package.loaded["state." .. name] ~= nil)
    end
  ]]), "true\nfalse\nfalse\nfalse\n")
end, "sources")

-- A program that changes its directory, its root or its user cannot reach the files either.
add_change("the files are removed", 'os.execute("rm -r copy")')

add_change("the files are upgraded", [[os.execute("find copy -type f | xargs sed -i '1i error \"upgraded\"'")]])

add_change("the program changes its package table", [[
  package.path, package.cpath = "", ""
  for _, list in pairs({ package.loaded, package.preload, package.searchers or package.loaders }) do
    for key in pairs(list) do list[key] = nil end
  end
]])

add_change("the program removes globals and the functions of libraries", [[
  local globals, tostring = _G, tostring
  string.rep, string.dump, string.char, string.byte = nil
  for _, library in pairs({ math, table, globals }) do
    for key in pairs(library) do library[key] = nil end
  end
  globals.tostring = tostring -- print uses it.
]])

add("a program loads a second copy of the client", function(_, namespace)
  check.equal(run(namespace, [[
    local first = require "holdfast"
    for name in pairs(package.loaded) do
      if name:find("^state%.") or name == "holdfast" then package.loaded[name] = nil end
    end
    os.execute([=[sed -i 's/^  function s.get(.*/& do return "upgraded" end/' copy/state/data/values.lua]=])
    local second = require "holdfast"
    print(second.get("k"), first.get("k", "original"), second.connect().get("k"))
  ]]), "upgraded\toriginal\tupgraded\n")
end, "sources")

add("the first use is in a coroutine or a finalizer", function(_, namespace)
  check.equal(run(namespace, [[
    local state = require "holdfast"
    print(coroutine.wrap(function() return state.with_lock("lock", function() return coroutine.yield("yielded") end) end)())
    require("state.runtime.compat").finalizer(function() print((state.increment("n"))) end)
    collectgarbage() collectgarbage()
    local client = state.connect()
    kept = require("state.runtime.compat").finalizer(function() print((client.list_push("at exit", 1))) end)
  ]]), "yielded\n1\n1\n")
end, "sources")

-- Signal handlers and Ctrl-C run in a hook. This hook calls `fn` once, while the client loads a file.
local DURING_LOAD = [[
  local state = require "holdfast"
  local function during_load(fn)
    debug.sethook(function()
      if debug.getinfo(2, "S").source:find("cache/flights.lua", 1, true) then
        debug.sethook()
        fn()
      end
    end, "l")
  end
  local function once(key) return (state.once(key, function() return key end)) end
]]

add("a signal handler uses a file that is being loaded", function(_, namespace)
  check.equal(run(namespace, DURING_LOAD .. [[
    local flights
    during_load(function()
      print(once("handler"))
      flights = package.loaded["state.cache.flights"]
    end)
    print(once("main"), flights == package.loaded["state.cache.flights"])
  ]]), "handler\nmain\ttrue\n")
end, "sources")

add("a function works after Ctrl-C has interrupted its first use", function(_, namespace)
  check.equal(run(namespace, DURING_LOAD .. [[
    during_load(function() error("interrupted!", 0) end)
    print(pcall(once, "first"))
    print(once("second"))
  ]]), "false\tinterrupted!\nsecond\n")
end, "sources")

add("errors and tracebacks name files and lines", function(_, namespace)
  local text = run(namespace, [[local state = require "holdfast"
    print(select(2, pcall(function() state.increment({}) end)))
    state.configure({ raise = true })
    state.transaction(function() print(debug.traceback()) end)
  ]])
  check.contains(text, "main.lua:2: bad argument #1 to 'increment'")
  check.truthy(text:find("\t%./copy/state/data/transaction%.lua:%d+: in "), text)
end, "sources")

-- These hosts get every file at once.
for _, host in ipairs({
  { "a host forbids io.open", "local open = io.open io.open = error local state = require 'holdfast' io.open = open" },
  { "a host has no load function", "load, loadstring = nil local state = require 'holdfast'" },
  { "a host has precompiled the files", [[
    for path in io.popen("find copy/state/jobs copy/state/sync -type f"):lines() do
      local code, file = string.dump(assert(loadfile("./" .. path))), assert(io.open(path, "wb"))
      file:write(code)
      file:close()
    end
    local state = require "holdfast"
  ]] },
  { "a host has bundled the files", [[
    for path in io.popen("find ./copy -type f"):lines() do
      package.preload[path:match("copy/(.*)%.lua"):gsub("/", ".")] = assert(loadfile(path))
    end
    os.execute("find copy -type f | xargs sed -i '1i error \"not bundled\"'")
    local state = require "holdfast"
  ]] },
}) do
  add(host[1], function(_, namespace)
    check.equal(run(namespace, host[2] .. '\nos.execute("rm -r copy")\n' .. USE), USED)
  end, "sources")
end

return tests
