--- test_limits_live.lua - circuit.call, and rate_limit with a wait; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local round_robin = require "round_robin"
local tests, add = require("programs").tests(context, "limits")

local function returning(...)
  return ...
end

-- A half-open breaker, whose probes and whose next cooldown outlast the test.
local function half_open(s, name)
  assert(s.circuit(name, { failures = 1, cooldown = 0.001, window = 600 }).failure())
  context.advance(0.001)
  local circuit = s.circuit(name, { failures = 1, cooldown = 600 })
  check.equal(circuit.state(), "half-open")
  return circuit
end

add("circuit.call passes arguments and results, and counts failures", function(s)
  local circuit = s.circuit("c", { failures = 3, cooldown = 600, window = 600 })
  check.returns({ 1, nil, 3, nil, n = 4 }, circuit.call(returning, 1, nil, 3, nil))
  check.returns({}, circuit.call(returning))
  check.returns({ nil, "down", n = 2 }, circuit.call(returning, nil, "down"))
  check.returns({ false }, circuit.call(returning, false))
  check.returns({ "closed", "ok" }, circuit.state())
  check.returns({ nil, "Function execution failed: boom", "failed", "boom", n = 4 }, circuit.call(error, "boom", 0))
  local value, message, code, retry_after = circuit.call(error)
  check.equal({ value, message, code, retry_after > 0 }, { nil, "circuit breaker 'c' is open", "refused", true })
  check.raises("#1 to 'call' (function expected, got nil)", circuit.call)
  check.raises("use a dot", circuit.call, circuit, print)
end)

add("circuit.call reports its probe", function(s, namespace)
  local circuit = half_open(s, "good")
  check.returns({ "refused" }, circuit.call(function()
    local _, _, code = circuit.call(error)
    return code
  end))
  check.returns({ "closed", "ok" }, circuit.state())
  circuit = half_open(context.connect({ namespace = namespace, raise = true }), "bad")
  local _, err = runtime.pcall(circuit.call, error, "boom", 0)
  check.equal({ err.code, err.cause }, { "failed", "boom" })
  check.returns({ "open", "cooldown" }, circuit.state())
  check.raises("circuit breaker 'bad' is open (refused)", circuit.call, print)
end)

add("an interrupt ends a probe, but is no failure of a closed breaker", function(s)
  for state, circuit in pairs({ open = half_open(s, "probed"), closed = s.circuit("closed", { failures = 1 }) }) do
    check.raises("interrupted!", circuit.call, error, "interrupted!", 0)
    check.equal(circuit.state(), state)
  end
end)

local function closes_coroutine(s)
  for state, circuit in pairs({ open = half_open(s, "probed"), closed = s.circuit("closed", { failures = 1 }) }) do
    local seen = {}
    local thread = coroutine.create(function()
      circuit.call(function()
        seen.running = true
        coroutine.yield()
      end)
    end)
    round_robin.resume({ thread }, function() return seen.running end)
    check.truthy(rawget(coroutine, "close")(thread))
    check.equal(circuit.state(), state)
  end
end

add("coroutine.close ends a probe", closes_coroutine, "close")

add("coroutine.close ends a probe in an event loop", function(_, namespace)
  closes_coroutine(context.connect({ namespace = namespace, event_loop = round_robin.wait }))
end, "close native")

add("arguments out of range are described in Lua's terms", function(s)
  local function fails(message, ...)
    check.returns({ nil, "bad argument " .. message, "too_large", n = 3 }, ...)
  end
  check.raises("#3 to 'rate_limit' (at most 31622400 seconds (366 days) expected, got 40000000)", s.rate_limit, "k", 1, 40000000)
  fails("#4 to 'rate_limit' (cost: at most 5 (the limit) expected, got 6)", s.rate_limit("k", 5, 1, { cost = 6 }))
  fails("#4 to 'rate_limit' (cost: at most 2 (the burst) expected, got 3)", s.rate_limit("k", 5, 1, { algo = "gcra", burst = 2, cost = 3 }))
  check.raises("#2 to 'circuit' (probes: integer from 1 to 100 expected, got 101)", s.circuit, "c", { probes = 101 })
  check.raises("#2 to 'circuit' (failures: integer from 1 to 1000 expected, got 1001)", s.circuit, "c", { failures = 1001 })
  check.raises("#2 to 'circuit' (cooldown: at most 31622400 seconds (366 days) expected", s.circuit, "c", { cooldown = 40000000 })
  check.raises("#4 to 'rate_limit' (burst: at most 10 (a refill of 10 years) expected, got 11)",
    s.rate_limit, "g", 1, 366 * 86400, { algo = "gcra", burst = 11 })
  check.truthy(s.rate_limit("g", 1, 366 * 86400, { algo = "gcra", burst = 10 }))
  check.equal(select(3, s.rate_limit("g", 1, 1)), "wrong_type")
  check.truthy(s.rate_limit("k", 5, 366 * 86400, { cost = 5 }))
  check.truthy(s.circuit("c", { failures = 1000, probes = 100, window = 366 * 86400, cooldown = 366 * 86400 }).allow())
  check.raises("#4 to 'rate_limit' (wait: 0 to 86400 seconds expected, got -1)", s.rate_limit, "k", 1, 1, { wait = -1 })
end)

add("rate_limit waits until the call is allowed", function(s)
  local started_ms = context.transport.now_ms()
  for _ = 1, 4 do
    check.returns({ true, 0, 0.0 }, s.rate_limit("k", 1, 0.05, { wait = 60 }))
  end
  check.truthy(context.transport.now_ms() - started_ms >= 140, "three windows have passed")
end, "real_clock")

add("a wait that cannot succeed fails at once", function(s, namespace)
  check.truthy(s.rate_limit("k", 1, 86400, { wait = 80000 }))
  local allowed, message, code, retry_after = s.rate_limit("k", 1, 86400, { wait = 80000 })
  check.equal({ allowed, code, retry_after > 80000 }, { false, "timeout", true })
  check.truthy(message:find("rate limit 'k' allows no call within the wait of 80000000 ms", 1, true), message)
  local raising = context.connect({ namespace = namespace, raise = true })
  check.raises("(timeout)", raising.rate_limit, "k", 1, 86400, { wait = 0 })
  check.equal(raising.rate_limit("k", 1, 86400), false)
end)

add("a waiter sends one request, and sleeps until its slot", function()
  local state, wire = require("fake").new()
  function wire.answer()
    return true, { 1, 2, 1200, 2200 }
  end
  check.returns({ true, 2, 0.0 }, state.rate_limit("k", 10, 1, { wait = 10 }))
  check.equal({ wire.calls, wire.now_ms }, { { "w LIMIT k ALGO window RATE 10 PER 1000 RESERVE 10000" }, 1200 })
end)

return tests
