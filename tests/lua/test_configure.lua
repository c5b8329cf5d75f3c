--- test_configure.lua - options, their environment variables, raised failures and the colon hint; needs no cluster.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"
local programs = require "programs"

local tests, add = context.tests()

local function caught(fn, ...)
  local ok, err = runtime.pcall(fn, ...)
  check.equal(ok, false, "the call raised")
  return err
end

-- A client whose cluster grants every lock.
local function granting(environment)
  local state, wire = fake.new(environment)
  function wire.answer(name)
    if wire.is_down then
      return false, "no leader", "unavailable"
    elseif name == "LOCK" or name == "GUARD" then
      return true, 1, nil
    end
  end
  return state, wire
end

local function nothing() end

add("with raise, answers are still returned", function()
  local state, wire = fake.new()
  state.configure({ raise = true })
  check.returns({ n = 1 }, state.get("k"))
  check.returns({ true }, state.set("k", 1))
  check.returns({ false, "key 'k' already exists (if_absent)", "refused" }, state.set("k", 1, { if_absent = true }))
  function wire.answer()
    return true, nil, nil
  end
  check.returns({ false, "lock 'l' is not free", "refused" }, state.try_lock("l"))
  check.equal(caught(state.lock, "l", 0).code, "refused")
  state.configure({ raise = false })
  check.returns({ nil, "timeout waiting for lock 'l'", "timeout", n = 3 }, state.lock("l"))
end)

add("cached fails if it may not store its further results, and once records that", function()
  local state, wire = fake.new({ HOLDFAST_RAISE = "" })
  function wire.answer(name, _, _, ...)
    if name == "LOCK" then
      return true, 1
    elseif name == "GUARD" and ... == "EVAL" then
      return false, "NOPERM EVAL", "denied"
    elseif name == "GUARD" then
      wire.written = select(3, ...)
      return true, 1
    end
  end
  local function two() return 1, 2 end
  check.fails("denied", state.cached, "k", 60, two)
  check.equal(wire.written, nil)
  check.returns({ 1, true, 2 }, state.once("k", two))
  check.contains(wire.written, "holdfast.unstored")
end)

add("an error object names the caller's line", function()
  local state, wire = granting({ HOLDFAST_RAISE = "yes" })
  wire.is_down = true
  local line = debug.getinfo(1, "l").currentline + 2
  local err = caught(function()
    state.get("k")
  end)
  check.truthy(tostring(err):find("test_configure.lua:" .. line .. ": no leader (unavailable)", 1, true), tostring(err))
  check.equal("failed: " .. err, "failed: " .. tostring(err))
end)

add("the error of a callback keeps its value and traceback, and releases the lock", function()
  local cause, line = {}, debug.getinfo(1, "l").currentline + 2
  local function step()
    error(cause)
  end
  local ways = {
    function(state) state.with_lock("l", step) end,
    function(state) state.once("l", step) end,
    function(state) state.cached("l", 1, step) end,
    function(state) state.with_lock("outer", function() state.once("l", step) end) end,
    function(state) state.transaction(step) end,
  }
  for i, way in ipairs(ways) do
    local state = granting({ HOLDFAST_RAISE = "true" })
    local err = caught(way, state)
    check.equal(err.code, "failed", "way " .. i)
    check.truthy(err.cause == cause, "the cause")
    check.truthy(err.traceback:find("test_configure.lua:" .. line .. ":", 1, true), err.traceback)
    check.returns({ false, "lock not held by this session" }, state.unlock("l"))
  end
end)

add("an uncaught error object is printed as text", function()
  local program = [[local s = require "state" s.configure({ raise = true }) s.transaction(function(tx) tx.abort("sold out") end)]]
  check.contains(programs.finish(programs.open(context.lua .. " -e '" .. program .. "'"), 1), "sold out (refused)")
end)

add("the environment sets defaults, and options override them", function()
  local state, wire = fake.new({ HOLDFAST_TIMEOUT = "1500ms", HOLDFAST_SESSION_TTL = " 60\r", HOLDFAST_NAME = "web 1", HOLDFAST_RAISE = "" })
  local function last_opened()
    local options = wire.opened[#wire.opened]
    return { options.timeout_ms, options.session_ttl_ms, options.session_name }
  end
  state.get("k")
  check.equal(last_opened(), { 1500, 60000, "web 1" })
  state.connect({ timeout = 2, name = "other" })
  check.equal(last_opened(), { 2000, 60000, "other" })
  state.configure({ session_ttl = 3 })
  check.equal(last_opened(), { 1500, 3000, "web 1" })
end)

add("a duration in a variable may have several units", function()
  local state, wire = fake.new({ HOLDFAST_TIMEOUT = "1m30s", HOLDFAST_SESSION_TTL = "2 hours 5min" })
  state.get("k")
  check.equal({ wire.opened[1].timeout_ms, wire.opened[1].session_ttl_ms }, { 90000, 7500000 })
  for _, text in ipairs({ "1h30", "1..s", "1 month", " " }) do
    check.raises("HOLDFAST_TIMEOUT: seconds, or a duration", fake.new, { HOLDFAST_TIMEOUT = text })
  end
end)

add("an invalid variable or option is named", function()
  check.raises("HOLDFAST_RAISE: true or false expected, got 'maybe'", fake.new, { HOLDFAST_RAISE = "maybe" })
  check.raises("HOLDFAST_TIMEOUT: seconds, or a duration such as 500ms or 2m expected, got 'soon'", fake.new, { HOLDFAST_TIMEOUT = "soon" })
  check.raises("HOLDFAST_SESSION_TTL: 0.1 to 86400 seconds expected, got 0", fake.new, { HOLDFAST_SESSION_TTL = "0" })
  local state = fake.new()
  check.raises("bad argument #1 to 'configure' (unknown option 'rais'", state.configure, { rais = true })
  check.raises("raise: boolean expected, got string", state.configure, { raise = "yes" })
  check.raises("name: at most 255 bytes expected, got 256", state.configure, { name = ("n"):rep(256) })
  check.raises("event_loop: 'cqueues', 'luv', 'nginx', 'haproxy' or a function expected, got 'uv'", state.configure, { event_loop = "uv" })
  check.raises("nodes: a list of host:port expected", state.configure, { nodes = "bad" })
end)

add("configure never closes a session that holds a lock", function()
  local state, wire = granting()
  local lock = state.hold("l")
  state.configure({ raise = true, timeout = 1 })
  check.raises("name cannot change while the client has locks", state.configure, { name = "other" })
  check.equal({ lock.alive(), wire.closed, wire.timeout_ms }, { true, 0, 1000 })
  lock.release()
  state.configure({ name = "other" })
  check.equal(wire.closed, 1)
end)

add("configure ignores the locks that close has released", function()
  local state, wire = granting()
  local lock = state.hold("l")
  state.close()
  wire.session = 0
  state.configure({ name = "first" })
  state.configure({ name = "second" })
  check.equal(lock.alive(), false)
end)

add("the check for a colon calls no metamethod", function()
  local list = setmetatable({}, { __eq = function() return true end })
  check.truthy(rawequal(fake.new().array(list), list))
end)

add("a transaction passes on an error that tostring rejects", function()
  local cause = setmetatable({}, { __tostring = function() error("no text") end })
  check.truthy(rawequal(caught(fake.new().transaction, function() error(cause) end), cause))
end)

add("a colon gets a hint, unless it has always worked", function()
  local state = granting()
  local circuit, lock = state.circuit("c"), state.hold("l")
  check.raises("use a dot, not a colon: circuit.allow(...) instead of circuit:allow(...)", circuit.allow, circuit)
  check.raises("use a dot", state.get, state, "k")
  check.raises("use a dot", lock.on_lost, lock, nothing)
  check.returns({ true }, lock:alive())
  check.returns({ true }, lock:release())
end)

add("a whole float counts as an integer", function()
  local state, wire = fake.new()
  function wire.answer()
    return false, "no leader", "unavailable"
  end
  state.rate_limit("k", 600 / 60, 1)
  state.semaphore("s", 6 / 2).try_acquire(4 / 2)
  state.set("k", 1, { if_version = 14 / 2 })
  check.equal(wire.calls, { "w LIMIT k ALGO window RATE 10 PER 1000", "w LOCK REQUEST s - PERMITS 2 OF 3", "w VSET k 1 TYPE int IFVER 7" })
  check.raises("expected, got 2.5", state.rate_limit, "k", 2.5, 1)
end)

add("wait takes 5 and 5.0 for the same number", function()
  local state = fake.new()
  state.set("float", 5.0)
  state.set("integer", 5)
  check.equal(state.wait("float", 5, 0), 5.0)
  check.equal(state.wait("integer", 5.0, 0), 5)
end)

add("a request runs as many instructions with 300 locks as with one", function()
  local function instructions(n_locks)
    local state = granting()
    for i = 1, n_locks do
      state.hold("l" .. i, { ttl = 60 }).on_lost(nothing)
    end
    local count = 0
    debug.sethook(function()
      count = count + 1
    end, "", 1)
    state.get("k")
    debug.sethook()
    return count
  end
  check.equal(instructions(300), instructions(1))
end, "integers")

return tests
