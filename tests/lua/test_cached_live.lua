--- test_cached_live.lua - stale values, shared failures, and coroutines that want the same result; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"
local round_robin = require "round_robin"
local tests, add = programs.tests(context, "cached")
local pack = runtime.pack

local STALE = { stale = 6000 }

local function returning(...)
  local results = pack(...)
  return function()
    return runtime.unpack(results, 1, results.n)
  end
end

local function boom()
  error("boom", 0)
end

-- Stores a result, and shortens its TTL as the passing of time would.
local function store_stale(s, key, ...)
  assert(s.cached(key, 600, returning(...), STALE))
  assert(s.set_ttl(key, 5999))
end

local function in_loop(namespace, raise)
  return context.connect({ namespace = namespace, event_loop = round_robin.wait, raise = raise })
end

add("a fresh value is not refreshed, and every reader understands it", function(s)
  check.returns({ { 1 }, 2 }, s.cached("k", 600, returning({ 1 }, 2), STALE))
  check.truthy(s.get_ttl("k") > 6000, "the TTL includes the stale period")
  check.returns({ { 1 }, 2 }, s.cached("k", 600, returning("new"), STALE))
  check.returns({ { 1 }, 2 }, s.cached("k", 600, returning("new")))
  check.returns({ { 1 } }, s.get("k"))
  s.set("forever", "old")
  check.returns({ "old" }, s.cached("forever", 600, returning("new"), STALE))
end)

add("one caller refreshes while the others get the stale value", function(s, namespace)
  local other = context.connect({ namespace = namespace, raise = true })
  store_stale(s, "k", "same", "old")
  check.returns({ "same" }, s.cached("k", 600, function()
    check.returns({ "same", "old" }, other.cached("k", 600, returning("theirs"), { stale = 6000, on_refresh_error = error }))
    check.returns({ "same", "old" }, s.cached("k", 600, returning("nested"), STALE))
    return "same"
  end, STALE))
  check.returns({ "same" }, other.cached("k", 600, returning("theirs"), STALE))
end)

add("a failed refresh serves the stale value", function(s, namespace)
  store_stale(s, "k", "old")
  local seen = {}
  local options = { stale = 6000, on_refresh_error = function(...) seen[#seen + 1] = { ... } end }
  check.returns({ "old" }, s.cached("k", 600, returning(nil, "down"), options))
  check.returns({ "old" }, context.connect({ namespace = namespace, raise = true }).cached("k", 600, boom, options))
  check.equal(seen, { { "down", "refused" }, { "Function execution failed: boom", "failed" } })
  check.returns({ "new" }, s.cached("k", 600, returning("new"), STALE))
  s.delete("k")
  check.returns({ nil, "down", "refused", n = 3 }, s.cached("k", 600, returning(nil, "down"), STALE))
end)

add("a refresh that outlasts the stale period returns its failure", function(s)
  s.set("k", "old", { ttl = 0.2 })
  check.returns({ nil, "down", "refused", n = 3 }, s.cached("k", 600, function()
    context.until_true(function() return not s.exists("k") end, "the key's expiry")
    return nil, "down"
  end, STALE))
end, "real_clock")

add("invalid options", function(s)
  check.raises("#4 to 'cached' (stale: 0 or more seconds expected, got -1)", s.cached, "k", 1, print, { stale = -1 })
  check.raises("#4 to 'cached' (at most", s.cached, "k", 1, print, { stale = runtime.INFINITY })
  check.raises("share_failure: boolean expected, got number", s.cached, "k", 1, print, { share_failure = 1 })
  check.raises("on_refresh_error: function expected, got boolean", s.cached, "k", 1, print, { on_refresh_error = true })
  check.raises("unknown option 'stale'", s.once, "k", print, nil, STALE)
end)

-- Runs `fn` once a process waits for the key with each of the sources. -> what the processes printed
local function with_waiters(s, namespace, key, sources, fn)
  local pipes, printed = {}, {}
  s.cached(key, 600, function()
    for i, source in ipairs(sources) do
      pipes[i] = programs.spawn(context, namespace, source)
      context.until_true(function() return s.lock_info(key).waiters == i end, "a waiter")
    end
    return fn()
  end, { share_failure = true })
  for i, pipe in ipairs(pipes) do
    printed[i] = programs.finish(pipe)
  end
  return printed
end

add("waiting processes share a failure if they ask for that", function(s, namespace)
  local call = "state.cached('k', 600, function() return false, 'own' end, { timeout = 60, %s })"
  check.equal(with_waiters(s, namespace, "k", {
    "print(" .. call:format("stale = 1") .. ")",
    "print(" .. call:format("") .. ")",
    "print(" .. call:format("stale = 1, share_failure = false") .. ")",
    "state.configure({ raise = true }) print(select(2, pcall(function() " .. call:format("share_failure = true") .. " end)).code)",
  }, boom), { "nil\tFunction execution failed: boom\tfailed\n", "nil\town\trefused\n", "nil\town\trefused\n", "failed\n" })
  check.equal(with_waiters(s, namespace, "k", { "local _, why, code = " .. call:format("stale = 0") .. " print(why.status, code)" },
    returning(nil, { status = 503 })), { "503\trefused\n" })
  check.returns({ "anew" }, s.cached("k", 600, returning("anew"), { share_failure = true }))
end)

add("without an event loop, a call that would wait for itself fails at once", function(s)
  local options = { timeout = 86400, share_failure = true }
  local first = coroutine.wrap(function()
    return s.cached("k", 600, function()
      coroutine.yield(select(2, s.cached("k", 600, boom, options)))
      return "first"
    end)
  end)
  check.contains(first(), "would deadlock")
  check.contains(select(2, s.cached("k", 600, boom, options)), "would deadlock")
  check.returns({ "first" }, first())
end)

add("steps that overlap after a lost lock keep their own bookkeeping", function(s, namespace)
  local function step(name)
    return coroutine.wrap(function()
      return s.once("k", function()
        coroutine.yield()
        return name == "second" and name, "gave up"
      end)
    end)
  end
  local first, second = step("first"), step("second")
  first()
  context.call("LOCK", "BREAK", namespace .. ":k")
  second()
  check.returns({ nil, "gave up", "refused", n = 3 }, first())
  check.returns({ "second", true, "gave up" }, second())
end)

add("a thousand coroutines wait for one of them, without asking for the lock", function(other, namespace)
  local s, seen = in_loop(namespace), { runs = 0, tables = {} }
  round_robin.run(1000, function()
    local value = assert(s.cached("k", 600, function()
      seen.runs = seen.runs + 1
      s.sleep(0.05)
      return { waiters = other.lock_info("k").waiters }
    end, { timeout = 100 }))
    check.equal({ value, seen.tables[value] }, { { waiters = 0 } })
    seen.tables[value] = true
  end)
  check.equal(seen.runs, 1)
end, "native")

add("coroutines share a failure, or take turns", function(_, namespace)
  local s = in_loop(namespace, true)
  for _, shares in ipairs({ true, false }) do
    local seen, flights = { runs = 0, waits = 0 }, require "state.cache.flights"
    local await = flights.await
    function flights.await(...)
      seen.waits = seen.waits + 1
      return await(...)
    end
    round_robin.run(10, function()
      local outcome = require("state.runtime.threads").call(function()
        s.cached("k", 600, function()
          seen.runs = seen.runs + 1
          repeat -- A caller that arrives after the failure does not share it.
            s.sleep(0.001)
          until seen.waits >= 9
          error("boom", 0)
        end, { timeout = 100, share_failure = shares })
      end)
      check.equal({ outcome[2].code, outcome[2].message }, { "failed", "Function execution failed: boom" })
    end)
    flights.await = await
    check.equal(seen.runs, shares and 1 or 10)
  end
end, "native")

add("coroutines run a step once, even if it loses its lock", function(_, namespace)
  local s, seen = in_loop(namespace), { runs = 0, ran = 0 }
  round_robin.run(20, function()
    local value, ran = s.once("k", function()
      seen.runs = seen.runs + 1
      context.call("LOCK", "BREAK", namespace .. ":k")
      s.sleep(0.02)
      return s.set("log", "written", { lock = false }) and "done"
    end, nil, { timeout = 100 })
    check.equal(value, "done")
    seen.ran = seen.ran + (ran and 1 or 0)
  end)
  check.equal(seen, { runs = 1, ran = 1 })
end, "native")

-- -> a coroutine that is inside the function of `cached`, and stays there
local function stuck_in(s, key, options)
  local seen = {}
  local thread = coroutine.create(function()
    s.cached(key, 600, function()
      seen.nested = select(2, s.cached(key, 600, boom, { timeout = 86400 })) or "stale"
      coroutine.yield()
    end, options)
  end)
  round_robin.resume({ thread }, function() return seen.nested end)
  return thread, seen.nested
end

add("coroutines behind a slow one time out, or get the stale value", function(_, namespace)
  local s = in_loop(namespace)
  store_stale(s, "stale", "old")
  local refreshing = stuck_in(s, "stale", STALE)
  local computing, nested = stuck_in(s, "k")
  check.contains(nested, "would deadlock")
  round_robin.run(2, function()
    check.returns({ "old" }, s.cached("stale", 600, boom, STALE))
    check.returns({ "timeout" }, select(3, s.cached("k", 600, boom, { timeout = 0.02 })))
    check.returns({ nil, "lock 'k' is not free", "refused", n = 3 }, s.cached("k", 600, boom, { timeout = 0 }))
  end)
  round_robin.resume({ refreshing, computing })
end, "native")

add("a waiter takes over from a closed coroutine", function(_, namespace)
  local s = in_loop(namespace)
  local thread = stuck_in(s, "k", STALE)
  round_robin.run(2, function(i)
    if i == 1 then
      check.returns({ "mine" }, s.cached("k", 600, returning("mine"), { timeout = 100, stale = 1 }))
    else
      s.sleep(0.02)
      check.truthy(rawget(coroutine, "close")(thread))
    end
  end)
end, "native close")

return tests
