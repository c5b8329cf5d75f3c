--- test_arguments.lua - a mistake raises, names the call and the argument, and sends nothing; needs no cluster.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"

--- Each row: what the message says, the call, its arguments.
local MISTAKES = {
  { "bad argument #1 to 'get' (key (string or number) expected, got nil)", "get" },
  { "bad argument #1 to 'get' (key (string or number) expected, got table)", "get", {} },
  { "bad argument #1 to 'get' (the key is empty)", "get", "" },
  { "bad argument #1 to 'get' (the key has 65537 bytes; the limit is 65536)", "get", string.rep("k", 65537) },
  { "bad argument #2 to 'set' (nil cannot be stored; use delete to remove a key)", "set", "k" },
  { "bad argument #2 to 'set' (a function cannot be stored)", "set", "k", print },
  { "bad argument #2 to 'set' (the table contains NaN, which cannot be stored)", "set", "k", { 0 / 0 } },
  { "bad argument #3 to 'set' (options (table) expected, got string)", "set", "k", 1, "5" },
  { "bad argument #3 to 'set' (more than 0 seconds expected, got 0)", "set", "k", 1, { ttl = 0 } },
  { "bad argument #3 to 'set' (more than 0 seconds expected, got NaN)", "set", "k", 1, { ttl = 0 / 0 } },
  { "bad argument #3 to 'set' (at most 3153600000 seconds (100 years) expected, got inf)", "set", "k", 1, { ttl = runtime.INFINITY } },
  { "bad argument #3 to 'set' (seconds (number) expected, got string)", "set", "k", 1, { ttl = "5" } },
  { "bad argument #3 to 'set' (unknown option 'tll'; valid options: ephemeral, if_absent, if_present, if_version, lock, ttl)", "set", "k", 1, { tll = 5 } },
  { "bad argument #3 to 'set' (use only one of if_absent, if_present and if_version)", "set", "k", 1,
    { if_absent = true, if_version = 3 } },
  { "bad argument #3 to 'set' (if_version: non-negative integer expected, got '3')", "set", "k", 1, { if_version = "3" } },
  { "bad argument #3 to 'set_with_ttl' (seconds (number) expected, got nil)", "set_with_ttl", "k", 1 },
  { "bad argument #1 to 'delete' (key", "delete" },
  { "bad argument #1 to 'exists' (key", "exists", true },
  { "bad argument #1 to 'keys' (string expected, got table)", "keys", {} },
  { "bad argument #1 to 'list' (string expected, got boolean)", "list", true },
  { "bad argument #1 to 'clear' (string expected, got function)", "clear", print },
  { "bad argument #2 to 'increment' (number expected, got table; options follow the amount, such as 1)", "increment", "k", {} },
  { "bad argument #2 to 'increment' (number expected, got string)", "increment", "k", "many" },
  { "bad argument #2 to 'increment' (finite number expected, got NaN)", "increment", "k", 0 / 0 },
  { "bad argument #2 to 'decrement' (finite number expected, got -inf)", "decrement", "k", -runtime.INFINITY },
  { "bad argument #2 to 'decrement' (math.mininteger cannot be negated; use a larger number)", "decrement", "k", context.MIN_INTEGER },
  { "bad argument #2 to 'append' (string expected, got nil)", "append", "k" },
  { "bad argument #3 to 'append' (separator (string) expected, got table)", "append", "k", "x", {} },
  { "bad argument #2 to 'compare_swap' (a function cannot be stored)", "compare_swap", "k", print, 1 },
  { "bad argument #3 to 'compare_swap' (value expected, got no value; pass nil to delete the key)", "compare_swap",
    "k", 1 },
  { "bad argument #3 to 'compare_swap' (the table contains a function, which cannot be stored)", "compare_swap", "k", 1, { print } },
  { "bad argument #4 to 'compare_swap' (options (table) expected, got number)", "compare_swap", "k", 1, 2, 5 },
  { "bad argument #4 to 'compare_swap' (unknown option 'if_absent'; valid options: lock, ttl)", "compare_swap", "k", 1, 2, { if_absent = true } },
  { "bad argument #4 to 'compare_swap' (more than 0 seconds expected, got 0)", "compare_swap", "k", 1, 2, { ttl = 0 } },
  { "bad argument #2 to 'changed' (nil cannot be stored; use delete to remove a key)", "changed", "k" },
  { "bad argument #2 to 'atomic_update' (function expected, got nil)", "atomic_update", "k" },
  { "bad argument #2 to 'list_push' (nil cannot be stored; use delete to remove a key)", "list_push", "k" },
  { "bad argument #2 to 'list_pop' ('head' or 'tail' expected, got 'middle')", "list_pop", "k", "middle" },
  { "bad argument #1 to 'list_length' (key", "list_length" },
  { "bad argument #2 to 'set_ttl' (seconds (number) expected, got nil)", "set_ttl", "k" },
  { "bad argument #2 to 'set_ttl' (more than 0 seconds expected, got NaN)", "set_ttl", "k", 0 / 0 },
  { "bad argument #1 to 'get_ttl' (key", "get_ttl" },
  { "bad argument #1 to 'wait' (key", "wait" },
  { "bad argument #2 to 'wait' (value or function expected, got nil)", "wait", "k" },
  { "bad argument #2 to 'wait' (the table contains NaN, which cannot be stored)", "wait", "k", { 0 / 0 } },
  { "bad argument #3 to 'wait' (0 to 86400 seconds expected, got -1)", "wait", "k", 1, -1 },
  { "bad argument #3 to 'wait' (seconds (number) expected, got string)", "wait", "k", 1, "5" },
  { "bad argument #1 to 'watch' (string expected, got nil)", "watch" },
  { "bad argument #2 to 'watch' (function expected, got nil)", "watch", "k" },
  { "bad argument #3 to 'watch' (options (table) expected, got number)", "watch", "k", print, 1 },
  { "bad argument #3 to 'watch' (unknown option 'since'; valid options: from, initial", "watch", "k", print, { since = 1 } },
  { "bad argument #3 to 'watch' (from: non-negative integer expected, got 1.5)", "watch", "k", print, { from = 1.5 } },
  { "bad argument #3 to 'watch' (timeout: 0 to 86400 seconds expected, got -1)", "watch", "k", print, { timeout = -1 } },
  { "bad argument #1 to 'connect' (options (table) expected, got string)", "connect", "host:1" },
  { "bad argument #1 to 'connect' (nodes: string expected, got number)", "connect", { nodes = 1 } },
  { "bad argument #1 to 'connect' (nodes: a list of host:port expected)", "connect", { nodes = "bad" } },
  { "bad argument #1 to 'connect' (unknown option 'tls'; valid options: ca, cert, database, event_loop,", "connect", { tls = {} } },
  { "bad argument #1 to 'lock' (lock name (string or number) expected, got nil)", "lock" },
  { "bad argument #1 to 'try_lock' (the lock name is empty)", "try_lock", "" },
  { "bad argument #1 to 'unlock' (the lock name has 513 bytes; the limit is 512)", "unlock", ("n"):rep(513) },
  { "bad argument #2 to 'lock' (0 or more seconds expected, got -1)", "lock", "l", -1 },
  { "bad argument #2 to 'lock' (wait (number) or options (table) expected, got boolean)", "lock", "l", true },
  { "bad argument #2 to 'lock' (unknown option 'waits'; valid options: held, owner, reentrant,", "lock", "l", { waits = 1 } },
  { "bad argument #2 to 'lock' (0 or more seconds expected, got -1)", "lock", "l", { wait = -1 } },
  { "bad argument #3 to 'with_lock' (seconds (number) expected, got string)", "with_lock", "l", "me", "x", print },
  { "bad argument #3 to 'with_lock' (unknown option 'x'; valid options: held, owner, reentrant,", "with_lock", "l", print, { x = 1 } },
  { "bad argument #1 to 'array' (table expected, got number)", "array", 1 },
  { "bad argument #2 to 'try_lock' (more than 0 seconds expected, got 0)", "try_lock", "l", { ttl = 0 } },
  { "bad argument #3 to 'lock' (seconds (number) expected, got nil)", "lock", "l", "holder" },
  { "bad argument #2 to 'unlock' (holder (string) or options (table) expected, got number)", "unlock", "l", 5 },
  { "bad argument #2 to 'unlock' (owner: integer or string of 1 to 255 bytes expected, got nil)", "unlock", "l", {} },
  { "bad argument #2 to 'unlock' (unknown option 'ttl'; valid options: owner)", "unlock", "l", { owner = "o", ttl = 1 } },
  { "bad argument #2 to 'lock' (owner: integer or string of 1 to 255 bytes expected, got '')", "lock", "l", { owner = "", ttl = 1 } },
  { "bad argument #2 to 'lock' (owner: integer or string of 1 to 255 bytes expected, got 'oo", "lock", "l", { owner = ("o"):rep(256), ttl = 1 } },
  { "bad argument #2 to 'hold' (owner: integer or string of 1 to 255 bytes expected, got 1.5)", "hold", "l", { owner = 1.5, ttl = 1 } },
  { "bad argument #2 to 'try_lock' (owner: integer or string of 1 to 255 bytes expected, got nil)", "try_lock", "l", { held = true } },
  { "bad argument #2 to 'lock' (a lock with an owner outlives its process, so it needs the option ttl)", "lock", "l", { owner = "o" } },
  { "bad argument #2 to 'lock' (an owner always enters a lock that it holds; omit the option reentrant)", "lock", "l", { owner = "o", ttl = 1, reentrant = true } },
  { "bad argument #2 to 'with_lock' (function expected, got nil)", "with_lock", "l" },
  { "bad argument #4 to 'with_lock' (function expected, got nil)", "with_lock", "l", "holder", 5 },
  { "bad argument #2 to 'semaphore' (permits: integer from 1 to 1000000 expected, got 0)", "semaphore", "l", 0 },
  { "bad argument #1 to 'connect' (timeout: 0.001 to 86400 seconds expected, got 0)", "connect", { timeout = 0 } },
  { "bad argument #1 to 'connect' (database: integer from 0 to 15 expected, got 16)", "connect", { database = 16 } },
  { "bad argument #1 to 'connect' (database: integer from 0 to 15 expected, got 1.5)", "connect", { database = 1.5 } },
  { "bad argument #1 to 'connect' (timeout: 0.001 to 86400 seconds expected, got NaN)", "connect", { timeout = 0 / 0 } },
  { "bad argument #1 to 'connect' (session_ttl: 0.1 to 86400 seconds expected, got 0)", "connect", { session_ttl = 0 } },
  { "bad argument #1 to 'connect' (session_ttl: number expected, got string)", "connect", { session_ttl = "1" } },
}

local tests = {}
for _, row in ipairs(MISTAKES) do
  tests[#tests + 1] = { row[1]:sub(1, 100), function()
    local state, wire = fake.new()
    local _, message = runtime.pcall(function()
      state[row[2]](runtime.unpack(row, 3))
    end)
    check.truthy(message and message:find("test_arguments.lua:%d+: ") and message:find(row[1], 1, true), message)
    check.equal(wire.calls, {})
  end }
end

local function add(name, fn, needs)
  tests[#tests + 1] = { name, fn, needs = needs }
end

add("a mistake is reported in the caller's line", function()
  local state = fake.new()
  for _, call in ipairs({
    function() state.get({}) end, function() state.set("k", 1, "5") end, function() state.set("k", 1, { tll = 1 }) end,
    function() state.list(true) end, function() state.keys({}) end, function() state.increment("k", {}) end,
    function() state.compare_swap("k", 1, 2, { x = 1 }) end, function() state.compare_swap("k", print, 2) end,
    function() state.atomic_update("k") end, function() state.atomic_update("k", function() return print end) end,
    function() state.list_push("k", 0 / 0) end, function() state.set_ttl("k") end, function() state.connect(1) end,
  }) do
    local line = debug.getinfo(call, "S").linedefined
    local _, message = runtime.pcall(call)
    check.truthy(message:find("test_arguments.lua:" .. line .. ": bad argument", 1, true), message)
  end
end)

add("a closed client raises, the module's own opens again", function()
  local state, wire = fake.new()
  local client = state.connect({ nodes = "n1:1" })
  client.set("k", 1)
  client.close()
  client.close()
  check.equal(wire.closed, 1)
  check.raises("the client is closed", client.get, "k")
  local ok, message = runtime.pcall(function() client.get("k") end)
  check.truthy(not ok and message:find("test_arguments.lua", 1, true), message)
  state.get("k")
  state.close()
  state.get("k")
  check.equal(#wire.opened, 3)
end)

add("a to-be-closed client closes with its block, by an error too", function()
  local state, wire = fake.new()
  local get = runtime.load([[
    local state, key = ...
    local client <close> = state.connect({ nodes = "n1:1" })
    client.get(key)]])
  get(state, "k")
  check.equal(wire.closed, 1)
  runtime.pcall(get, state, {})
  check.equal(wire.closed, 2)
end, "close")

add("connecting waits for the first call, options arrive", function()
  local state, wire = fake.new()
  check.equal(#wire.opened, 0)
  state.connect({ nodes = { "a:1", "b:2" }, timeout = 0.25, session_ttl = 1.5, user = "u", password = "p", database = 3 })
  check.equal(
    wire.opened[1],
    { nodes = "a:1,b:2", timeout_ms = 250, session_ttl_ms = 1500, user = "u", password = "p", database = 3 }
  )
  check.equal(wire.calls, {})
end)

add("the environment names a namespace, options come first", function()
  local state, wire = fake.new({ HOLDFAST_NAMESPACE = "env" })
  state.get("k")
  state.connect({ namespace = "own" }).get("k")
  state.connect({ namespace = "" }).get("k")
  state.connect().get("k")
  check.equal(wire.calls, { "r VGET env:k", "r VGET own:k", "r VGET k", "r VGET env:k" })
end)

add("all calls of a client work after globals are gone", function()
  local state, wire = fake.new() -- Its environment raises on any global it reads or sets.
  local saved = { tostring, pairs }
  tostring, pairs = nil, nil -- luacheck: ignore
  local ok, message = runtime.pcall(function()
    assert(state.set("k", { a = 1 }))
    assert(state.get("k").a == 1)
    assert(state.keys()[1] == "k")
    assert(state.list_push("l", 1) == 1)
    assert(state.clear() == true)
  end)
  tostring, pairs = runtime.unpack(saved) -- luacheck: ignore
  check.truthy(ok, tostring(message))
  check.truthy(#wire.calls > 0)
end)

return tests
