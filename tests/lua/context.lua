--- context.lua - what every test file gets as its argument: paths, checks, and clients of the cluster.
local check = require "check"
local runtime = require "runtime"

local context = { check = check, runtime = runtime, transport = require(pcall(runtime.searchpath, "state.transport") and "state.transport" or "state.core") }

context.MAX_INTEGER = runtime.integer("9223372036854775807")
context.MIN_INTEGER = runtime.integer("-9223372036854775808")

local POLL_MS = 20
local RUN = os.time() .. "-" .. runtime.pid()
local current = {} -- `clients` lists the clients of the running test.

-- A name that no other run uses, for a namespace.
function context.unique(prefix)
  return prefix .. RUN
end

-- -> a list of tests, and add(name, fn, needs), which adds a test to it
function context.tests()
  local tests = {}
  return tests, function(name, fn, needs)
    tests[#tests + 1] = { name, fn, needs = needs }
  end
end

-- A client whose calls outlast a stall of the machine. A client that a test opens is closed when the test ends.
function context.connect_plain(options)
  options = options or {}
  options.timeout = options.timeout or 60
  local client = require("state").connect(options)
  if current.clients then
    table.insert(current.clients, client)
  end
  return client
end

-- The same, but the client returns its failures as `nil, message, code`, unless the options set `raise`.
function context.connect(options)
  options = options or {}
  options.raise = options.raise or false
  return context.connect_plain(options)
end

-- Calls fn(...), and then closes the clients that it opened. -> the first two results of fn
function context.closing_clients(fn, ...)
  current.clients = {}
  local first, second = fn(...)
  for _, client in ipairs(current.clients) do
    client.close()
  end
  current.clients = nil
  return first, second
end

-- A connect() whose clients all have this namespace.
function context.connect_in(namespace)
  return function(options)
    options = options or {}
    options.namespace = namespace
    return context.connect(options)
  end
end

-- Passes each of the tests two new clients from connect(). -> the tests
function context.with_clients(connect, tests)
  for _, test in ipairs(tests) do
    local fn = test[2]
    test[2] = function() fn(connect(), connect()) end
  end
  return tests
end

-- Polls until the condition is true.
function context.until_true(condition, what)
  local stop = os.time() + 60
  while not condition() do
    check.truthy(os.time() < stop, what)
    context.transport.pause(POLL_MS)
  end
end

-- Calls fn(...). -> what it has written to standard error
function context.stderr_of(fn, ...)
  local stderr, parts = io.stderr, {}
  rawset(io, "stderr", { write = function(_, text) parts[#parts + 1] = text end })
  local ok, err = runtime.pcall(fn, ...)
  rawset(io, "stderr", stderr)
  if not ok then
    error(err, 0)
  end
  return table.concat(parts)
end

-- The module of fork.c, compiled for this runtime. A test that calls this needs "fork".
function context.fork_module()
  if not current.fork then
    local path = os.tmpname()
    local command = "cc -shared -fPIC -I/usr/include/lua%s -I/usr/local/include -o %s '%sfork.c'"
    local open = runtime.execute(command:format(runtime.VERSION, path, context.here)) and package.loadlib(path, "luaopen_fork")
    os.remove(path)
    current.fork = assert(open, "tests/lua/fork.c could not be compiled")()
  end
  return current.fork
end

-- Sends a command without the client's functions. -> the reply
function context.call(...)
  local handle = assert(context.transport.open({ timeout_ms = 60000 }))
  local ok, reply = handle:write(...)
  handle:close()
  return assert(ok and reply, reply)
end

-- Moves the node's manual clock. The sessions of live clients expire too, if their TTL is shorter.
function context.advance(seconds)
  context.call("CLOCK", "ADVANCE", string.format("%.0f", seconds * 1000))
end

-- The session that holds a lock.
function context.session_of(lock)
  local holders = context.call("LOCK", "INFO", lock)[6]
  return tostring(holders[1][2])
end

-- `here` is the directory of the tests. `context.lua` is a shell command that starts this runtime with the same paths.
local function new(here, interpreter)
  context.here = here
  context.examples = here .. "../../lua/examples/"
  context.lua = string.format("LUA_PATH='%s' LUA_CPATH='%s' '%s'", package.path, package.cpath or "", interpreter)
  if runtime.NAME == "gopher-lua" then -- The host has a module named "state" of its own.
    package.loaded.state = require "holdfast"
    context.lua = context.lua .. [[ -e 'package.loaded.state = require "holdfast"']]
  end
  return context
end

return { new = new }
