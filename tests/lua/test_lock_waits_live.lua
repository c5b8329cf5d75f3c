--- test_lock_waits_live.lua - coroutines that wait for locks: their order, and what remains if they give up; against a cluster.
local context = ...
local check = context.check
local round_robin = require "round_robin"

local N_WAITERS = 60
local tests = {}

-- The loop of these tests raises an error in a coroutine that is resumed with `true`.
local function wait_or_cancel()
  assert(not coroutine.yield(), "canceled")
end

-- fn gets a client with an event loop, and a client that blocks.
local function add(name, fn, needs)
  local connect = context.connect_in(context.unique("waits" .. #tests .. "-"))
  tests[#tests + 1] = { name, needs = "native " .. (needs or ""), function()
    fn(connect({ event_loop = wait_or_cancel }), connect())
  end }
end

local function n_waiters(client, name)
  return (client.lock_info(name) or { waiters = 0 }).waiters
end

local function coroutines(n, fn)
  local threads = {}
  for i = 1, n do
    threads[i] = coroutine.create(function() fn(i) end)
  end
  return threads
end

local function check_ascending(order, what)
  check.equal(#order, N_WAITERS, what)
  for i, place in ipairs(order) do
    check.equal(place, i, what)
  end
end

-- Each way returns a lock object for "l".
local WAYS = {
  lock = function(client) return client.hold("l", 600) end,
  lease = function(client) return client.hold("l", { wait = 600, ttl = 600 }) end,
  owner = function(client, i) return client.hold("l", { wait = 600, ttl = 600, owner = i }) end,
  ["readers and writers"] = function(client, i) return client.hold("l", { wait = 600, shared = i % 2 == 1 }) end,
  semaphore = function(client) return select(2, client.semaphore("l", 1).acquire(600)) end,
  election = function(client, i) return select(2, client.election("l", i).campaign(600)) end,
}

for name, way in pairs(WAYS) do
  add(name .. ": all coroutines wait in the cluster, in the order of their calls", function(client, other)
    round_robin.run(N_WAITERS / 3, function(i) -- Leaves sessions, so that only some waiters must open one.
      assert(client.with_lock("warm" .. i, client.stats))
    end)
    local first, order = way(other, 0), {}
    local threads = coroutines(N_WAITERS, function(i)
      local lock = way(client, i)
      order[#order + 1] = i
      assert(lock.release())
    end)
    round_robin.resume(threads, function() return n_waiters(other, "l") == N_WAITERS end)
    assert(first.release())
    round_robin.resume(threads)
    check_ascending(order, name)
  end)
end

add("a coroutine that has a session does not overtake one that must open a session", function(client, other)
  local first, order, ready = other.hold("l"), {}, {}
  local threads = coroutines(N_WAITERS, function(i)
    assert(i % 2 == 1 or client.lock("own" .. i))
    ready[#ready + 1] = i
    repeat
      coroutine.yield()
    until ready.go
    assert(client.with_lock("l", function() return table.insert(order, i) or true end, 600))
  end)
  round_robin.resume(threads, function() return #ready == N_WAITERS end)
  ready.go = true
  round_robin.resume(threads, function() return n_waiters(other, "l") == N_WAITERS end)
  assert(first.release())
  round_robin.resume(threads)
  check_ascending(order)
end)

add("the callers of a step that keeps failing run it in the order of their calls", function(client, other)
  local order, flights, seen = {}, require "state.cache.flights", { n_waiting = 0 }
  local await = flights.await
  function flights.await(...)
    seen.n_waiting = seen.n_waiting + 1
    return await(...)
  end
  local threads = coroutines(N_WAITERS, function(i)
    while i > 1 and (not order[1] or seen.n_waiting < i - 2) do
      coroutine.yield()
    end
    client.once("l", function()
      order[#order + 1] = i
      while i == 1 and seen.n_waiting < N_WAITERS - 1 or i == 2 and n_waiters(other, "l") < N_WAITERS - 2 do
        coroutine.yield()
      end
      return false
    end, { wait = 600 })
  end)
  local ok, err = pcall(round_robin.resume, threads)
  flights.await = await
  assert(ok, err)
  check_ascending(order)
end)

add("a waiter whose session ends joins the queue again", function(client, other)
  local first, got = other.hold("l"), {}
  local threads = coroutines(1, function() got.alive = client.hold("l", 600).alive() end)
  round_robin.resume(threads, function() return n_waiters(other, "l") == 1 end)
  context.call("SESSION", "CLOSE", tostring(context.call("LOCK", "INFO", other.key("l"))[8][1][2]))
  round_robin.resume(threads, function() return n_waiters(other, "l") == 1 end)
  assert(first.release())
  round_robin.resume(threads)
  check.equal(got.alive, true)
end)

add("a wait times out, and names the holder", function(client, other)
  local got = {}
  assert(other.lock("l", { owner = "run-1", ttl = 600 }))
  local threads = coroutines(1, function() got.message, got.code = select(2, client.lock("l", 0.05)) end)
  round_robin.resume(threads, function() context.advance(0.01) end)
  check.equal({ got.message:match("which (.*) has held"), got.code }, { "run-1", "timeout" })
end)

-- Lets a coroutine queue its request for "l". If `has_reply` is true, it also reads the reply, and begins to watch.
local function await_request(thread, other, has_reply, has_sent)
  assert(has_sent or coroutine.resume(thread))
  context.until_true(function() return n_waiters(other, "l") == 1 end, "the request")
  if has_reply then
    round_robin.resume({ thread }, function() return require("state.session.loop").waiting_since(thread) end)
  end
end

local ENDINGS = {
  ["an error"] = function(thread)
    coroutine.resume(thread, true)
    pcall(round_robin.resume, { thread })
  end,
  ["coroutine.close"] = function(thread) assert(rawget(coroutine, "close")(thread)) end,
}

for name, finish in pairs(ENDINGS) do
  local needs = name == "coroutine.close" and "close" or ""

  add(name .. " ends a request that is queued, or granted but not noticed yet", function(client, other)
    for _, owner in ipairs({ false, "o" }) do
      for case = 1, 4 do
        local is_granted, has_reply = case % 2 == 0, case > 2
        local first = other.hold("l")
        local threads = coroutines(1, function() client.lock("l", { wait = 600, ttl = 600, owner = owner or nil }) end)
        await_request(threads[1], other, has_reply)
        assert(not is_granted or first.release())
        finish(threads[1])
        check.equal(n_waiters(other, "l"), 0)
        assert(is_granted or first.release())
        check.returns({ false }, other.is_locked("l"))
      end
    end
  end, needs)

  add(name .. " at any point of a block leaves no lock with an owner", function(client, other)
    for n_resumes = 1, 4 do
      local thread = coroutine.create(function()
        client.with_lock("l", wait_or_cancel, { owner = "o", ttl = 600 })
      end)
      for _ = 1, n_resumes do
        coroutine.resume(thread)
        context.transport.sleep(5)
      end
      finish(thread)
      context.until_true(function() return not other.is_locked("l") end, "the lock to be free after " .. n_resumes)
    end
  end, needs)

  add(name .. " at any point of a block that enters an owner's lock leaves no entry", function(client, other)
    local options = { owner = "o", ttl = 600 }
    assert(other.with_lock("l", function()
      for n_resumes = 1, 6 do
        local thread = coroutine.create(function() client.with_lock("l", wait_or_cancel, options) end)
        for _ = 1, n_resumes do
          coroutine.resume(thread)
          context.transport.sleep(5)
        end
        finish(thread)
      end
      return true
    end, options))
    context.until_true(function() return not other.is_locked("l") end, "the lock to be free")
  end, needs)
end

add("a coroutine that has waited for an owner's lock gets the whole lease", function(client, other)
  local first = other.hold("l")
  local threads = coroutines(1, function() assert(client.lock("l", { owner = "o", ttl = 600, wait = 600 })) end)
  await_request(threads[1], other, true)
  assert(first.release())
  round_robin.resume(threads)
  check.truthy(other.lock_info("l").ttl > 500, "the lease")
end)

add("an entry that is canceled before it is sent takes nothing away from the owner", function(client, other)
  local step, options = {}, { owner = "o", ttl = 600 }
  local threads = coroutines(1, function()
    assert(client.lock("l", options))
    collectgarbage()
    client.with_lock("catcher", function(lock)
      step.busy = context.transport.request(false) -- Holds up the requests of this coroutine's session.
      getmetatable(lock).hold.owner.handle:start(step.busy, "wait_read", 600000, "BLPOP", client.key("empty"), 0)
      client.lock("l", options)
    end)
  end)
  round_robin.resume(threads, function() return step.busy end)
  assert(coroutine.resume(threads[1], true))
  step.busy:cancel()
  round_robin.resume(threads)
  check.equal(other.lock_info("l").owner, "o")
end)

add("a coroutine that gives up a wait for more permits keeps only those that it has", function(client, other)
  assert(other.semaphore("l", 2).acquire())
  for _, has_reply in ipairs({ true, false }) do
    local step = {}
    local threads = coroutines(1, function()
      local _, permit = assert(client.semaphore("l", 2).acquire())
      check.truthy(select(2, client.with_lock("catcher", function()
        step.is_asking = true
        client.semaphore("l", 2).acquire(600)
      end)):find("canceled"))
      check.equal({ n_waiters(other, "l"), permit.release() }, { 0, true })
    end)
    round_robin.resume(threads, function() return step.is_asking end)
    await_request(threads[1], other, has_reply, true)
    assert(coroutine.resume(threads[1], true))
    round_robin.resume(threads)
  end
end)

return tests
