--- test_options_live.lua - every wait accepts `{ wait = }`, every TTL accepts `{ ttl = }`, and failures say what happened.
local context = ...
local check = context.check
local programs = require "programs"

local tests, add = programs.tests(context, "options")

local function nothing() end

add("every call that waits accepts the option wait", function(s, namespace)
  local holder, brief = context.connect({ namespace = namespace, name = "web1" }), { wait = 0.01 }
  local queue = s.queue("q")
  assert(holder.lock("l") and holder.semaphore("s", 1).acquire({ wait = 60 }))
  local id = assert(s.queue("busy").put("job", { batch = "b" }))
  for name, call in pairs({
    l = function() return s.lock("l", brief) end,
    s = function() return s.semaphore("s", 1).acquire(brief) end,
    hold = function() return s.hold("l", brief) end,
    with_lock = function() return s.with_lock("l", error, brief) end,
    campaign = function() return s.election("l").campaign(brief) end,
    once = function() return s.once("l", error, brief) end,
    cached = function() return s.cached("l", 60, error, brief) end,
  }) do
    local _, message, code = call()
    check.equal(code, "timeout", name)
    check.contains(message, "timeout waiting for lock '" .. (name == "s" and "s" or "l") .. "', which web1 has held for ")
  end
  for _, call in pairs({
    wait = function() return s.wait("k", 1, brief) end,
    latch = function() return s.latch("latch", 1).await(brief) end,
    barrier = function() return s.barrier("barrier", 2).await(brief) end,
    take = function() return queue.take(brief) end,
    job = function() return s.queue("busy").wait(id, brief) end,
    batch = function() return s.queue("busy").batch("b").wait(brief) end,
  }) do
    check.timed_out(nil, call())
  end
  check.truthy(s.watch("k", nothing, brief))
  check.returns({ "timeout" }, (s.workflow("w", function(w)
    check.timed_out(nil, s.workflow_control("w").wait(brief))
    w.step("other", function()
      check.contains(select(2, holder.workflow("w", error, brief)), "another worker is running workflow 'w': ")
    end)
    return select(3, w.wait("signal", { wait = 0.01, on_failure = "return" }))
  end)))
  check.raises("bad argument #1 to 'take' (unknown option 'timeout'; valid options: wait)", queue.take, { timeout = 1 })
end, "real_clock")

add("every call with a TTL accepts the option ttl", function(s)
  local ttl = { ttl = 600 }
  local lock = assert(s.hold("l", { ttl = 60 }))
  local function value()
    return "v"
  end
  for key, call in pairs({
    set_ttl = function(key) return s.set(key, 1) and s.set_ttl(key, { ttl = 600, lock = lock }) end,
    set_with_ttl = function(key) return s.set_with_ttl(key, 1, ttl) end,
    tx = function(key) return s.transaction(function(tx) tx.set(key, 1, ttl) end) end,
    once = function(key) return s.once(key, value, ttl) end,
    once_after_nil = function(key) return s.once(key, value, nil, ttl) end,
    cached = function(key) return s.cached(key, value, ttl) end,
    cached_in_place = function(key) return s.cached(key, ttl, value) end,
  }) do
    check.truthy(call(key), key)
    check.truthy(s.get_ttl(key) > 500, key)
  end
  check.truthy(lock.extend(ttl) and s.lock_info("l").ttl > 500, "the lease")
  check.truthy(s.semaphore("s", 2).acquire(ttl) and s.lock_info("s").ttl > 500, "the lease of a permit")
  check.raises("use tx.set to give the key a TTL", s.transaction, function(tx) tx.increment("n", 1, ttl) end)
  lock.release()
  check.equal(select(3, s.set_ttl("tx", { ttl = 1, lock = lock })), "lost")
  check.raises("the TTL is given twice", s.cached, "k", 1, value, ttl)
  check.raises("bad argument #3 to 'cached' (seconds (number) expected, got nil)", s.cached, "k", value, {})
end)

add("a table that a function raises is described, and returned as it is", function(s)
  local cause = { status = 503 }
  local function fail()
    error(cause)
  end
  for name, call in pairs({
    with_lock = function() return s.with_lock("l", fail) end,
    once = function() return s.once("k", fail) end,
    cached = function() return s.cached("k", 60, fail) end,
    circuit = function() return s.circuit("c").call(fail) end,
  }) do
    local _, message, code, raised = call()
    check.equal({ message, code, rawequal(raised, cause) }, { "Function execution failed: {status = 503}", "failed", true }, name)
  end
end)

return tests
