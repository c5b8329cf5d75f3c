--- test_leases.lua - late grants, leases and sessions, against a model of one lock on a virtual clock; needs no cluster.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"

local tests, add = context.tests()

local CLUSTER_MS = 5000000 -- The cluster's clock is this far ahead of the client's.

local function option(words, name)
  for i, word in ipairs(words) do
    if word == name then
      return tonumber(words[i + 1]) or true
    end
  end
end

-- A client and the server's side of its session's holds. server.delays lists, for each grant in turn,
-- { ms before the grant, ms between the grant and the reply }. While server.down is set, every request fails.
local function modelled(delays)
  local state, wire = fake.new()
  local server = { holds = {}, delays = delays or {}, token = 0, extend_ms = 0 }

  function server.hold(token)
    for _, hold in ipairs(server.holds) do
      if hold.depth > 0 and wire.now_ms < hold.until_ms and (not token or hold.token == token) then
        return hold
      end
    end
  end

  local function acquire(words)
    local delay = table.remove(server.delays, 1) or { 0, 0 }
    local requested = wire.now_ms
    local hold = option(words, "REENTRANT") and server.hold()
    if not hold and server.taken then
      return nil
    elseif not hold then
      wire.now_ms = wire.now_ms + delay[1]
      server.token = server.token + 1
      hold = { token = server.token, depth = 0, lease_ms = option(words, "TTL") or math.huge }
      table.insert(server.holds, hold)
    end
    hold.depth, hold.until_ms = hold.depth + 1, wire.now_ms + hold.lease_ms
    local reply = { "held", hold.token, CLUSTER_MS + requested, CLUSTER_MS + wire.now_ms }
    wire.now_ms = wire.now_ms + delay[2]
    server.taken = delay.then_taken
    return reply
  end

  wire.answer = function(name, verb, ...)
    if server.down then
      return false, "no leader", "unavailable"
    elseif name == "GUARD" then
      return true, 1
    elseif name ~= "LOCK" then
      return nil
    end
    wire.session_until_ms = wire.session_until_ms and wire.now_ms + 10000
    if verb == "REQUEST" then
      return true, acquire({ ... })
    elseif verb == "INFO" then
      return true, nil
    end
    local hold = server.hold(option({ ... }, "TOKEN"))
    if hold and verb == "EXTEND" then
      hold.lease_ms = hold.lease_ms < math.huge and option({ ... }, "TTL") or math.huge
      hold.until_ms = math.max(hold.until_ms, wire.now_ms + hold.lease_ms)
      wire.now_ms = wire.now_ms + server.extend_ms -- The reply is late.
    elseif hold then
      hold.depth = hold.depth - 1
    end
    return true, hold and 1 or 0
  end
  return state, wire, server
end

-- The lock is alive for `ms` more, and not after the server's deadline.
local function lasts(wire, server, lock, ms)
  local until_ms = server.hold(lock.token).until_ms
  wire.now_ms = wire.now_ms + ms - 1
  check.equal(lock.alive(), true, "before the end of the lease")
  wire.now_ms = until_ms
  check.equal(lock.alive(), false, "at the server's deadline")
end

-- The subcommands of LOCK that the client has sent.
local function verbs(wire)
  local list = {}
  for _, call in ipairs(wire.calls) do
    list[#list + 1] = call:match("^. LOCK (%u+)")
  end
  return table.concat(list, " ")
end

add("a lease that was waited for, or learned late, lasts its whole time", function()
  for _, delay in ipairs({ { 200, 0 }, { 2400, 0 }, { 9000, 0 }, { 0, 2400 }, { 3000, 1000 } }) do
    for _, options in ipairs({ {}, { shared = true }, { reentrant = true }, { wait = 0 } }) do
      local state, wire, server = modelled({ delay })
      options.ttl = 2.5
      local _, lock = state.lock("l", options)
      check.equal(lock.token, 1)
      check.equal(server.hold().depth, 1)
      check.equal(verbs(wire), delay[2] > 0 and "REQUEST EXTEND" or "REQUEST")
      lasts(wire, server, lock, 2500)
    end
  end
end)

add("a reply that is a little late shortens the lease, and costs no request", function()
  local state, wire, server = modelled({ { 5000, 200 } })
  local _, lock = state.lock("l", { ttl = 2.5 })
  check.equal(verbs(wire), "REQUEST")
  lasts(wire, server, lock, 2300)
end)

add("a lease never begins after its reply, even if the cluster's clock has jumped", function()
  local state, wire = fake.new()
  function wire.answer()
    return true, { "held", 9, 1000, 61000 }
  end
  local _, lock = state.lock("l", { ttl = 2 })
  wire.now_ms = 2000
  check.equal(lock.alive(), false)
end)

add("a lock with an owner follows its lease, and not the session", function()
  local state, wire = fake.new()
  local lost = {}
  function wire.answer(name)
    wire.now_ms = wire.now_ms + (#wire.calls == 1 and 1500 or 0)
    return name == "LOCK" or nil, 1
  end
  local lock = state.hold("l", { owner = 42, ttl = 2, wait = 0 })
  check.truthy(wire.calls[1]:find("^w LOCK REQUEST l %- OWNER 42 ENTRY %d+ TTL 2000$"), wire.calls[1])
  check.equal(wire.calls[2], "w LOCK EXTEND l OWNER 42 TOKEN 1 TTL 2000")
  lock.on_lost(function() lost[#lost + 1] = wire.now_ms end)
  wire.session = 8
  for _, now_ms in ipairs({ 3499, 3500, 3501 }) do
    wire.now_ms = now_ms
    state.get("k")
  end
  check.equal({ lost, lock.alive(), verbs(wire) }, { { 3500 }, false, "REQUEST EXTEND" })
end)

add("a grant that expired before its reply came is requested again", function()
  local state, wire, server = modelled({ { 1000, 3000 }, { 2000, 0 } })
  local _, lock = state.lock("l", { ttl = 2.5, wait = 30 })
  check.equal(lock.token, 2)
  check.equal(wire.calls[#wire.calls], "w LOCK REQUEST l - TTL 2500 WAIT 26000 BLOCK")
  lasts(wire, server, lock, 2500)
end)

add("a request that the cluster has canceled is repeated with the rest of the wait, even if that is 0", function()
  local state, wire = fake.new()
  function wire.answer()
    wire.now_ms = wire.now_ms + 3000
    if #wire.calls < 3 then
      return false, "LOCKCANCELED any text", "canceled"
    end
    return true, 9
  end
  check.truthy(state.lock("l", 5))
  check.equal(wire.calls, { "w LOCK REQUEST l - WAIT 5000 BLOCK", "w LOCK REQUEST l - WAIT 2000 BLOCK", "w LOCK REQUEST l -" })
end)

add("a function does not start under a grant that has gone to another worker", function()
  local state = modelled({ { 1000, 3000, then_taken = true } })
  check.returns({ nil, "timeout waiting for lock 'l'", "timeout", n = 3 }, state.with_lock("l", error, { ttl = 2.5, wait = 2 }))
end)

add("a lease shorter than a request is reported as lost", function()
  local slow = {}
  for i = 1, 100 do
    slow[i] = { 0, 20 }
  end
  local state, wire = modelled(slow)
  check.returns({ nil, "the lease or the session expired before the lock could be used: l", "lost", n = 3 },
    state.with_lock("l", error, { ttl = 0.01 }))
  check.truthy(#wire.calls <= 12, "a bounded number of requests")
end)

add("a second shared lease that was waited for lasts its whole time", function()
  local state, wire, server = modelled({ { 0, 0 }, { 2000, 0 } })
  state.lock("l", { shared = true })
  local _, second = state.lock("l", { shared = true, ttl = 2.5 })
  check.equal({ server.hold(1).depth, second.token, server.token }, { 1, 2, 2 })
  lasts(wire, server, second, 2500)
end)

add("a grant that comes when the session is overdue is confirmed", function()
  local ways = {
    function(state) return state.lock("l") end,
    function(state) return state.semaphore("l", 3).acquire() end,
    function(state) return state.election("l").campaign() end,
    function(state) return state.once("l", function(lock) return lock.alive() end) end,
  }
  for _, way in ipairs(ways) do
    local state, wire, server = modelled({ { 0, 12000 } })
    wire.session_until_ms = 0
    local ok, lock = way(state)
    check.truthy(ok and (lock == true or lock.alive() and server.hold().depth == 1), "a live lock")
  end
end)

add("once does not start under a lock whose session has ended meanwhile", function()
  local state, wire = modelled()
  local answer, seen = wire.answer, {}
  wire.answer = function(name, ...)
    wire.session = #wire.calls >= 3 and 8 or 7
    return answer(name, ...)
  end
  state.once("l", function(lock)
    seen[#seen + 1] = lock.alive()
  end)
  check.equal(seen, { true })
end)

add("re-entering a lock restarts the lease of both entries", function()
  for entry = 1, 2 do
    local state, wire, server = modelled()
    local _, outer = state.try_lock("l", { ttl = 2, reentrant = entry == 2 })
    wire.now_ms = 1500
    local _, inner = state.try_lock("l", { reentrant = true })
    lasts(wire, server, entry == 1 and outer or inner, 2000)
  end
end)

add("an extended lease is counted from the request, for every entry", function()
  local state, wire, server = modelled()
  local _, outer = state.lock("l", { ttl = 2 })
  local _, inner = state.lock("l", { reentrant = true })
  server.extend_ms = 500
  check.returns({ true }, inner.extend(10))
  lasts(wire, server, outer, 9500)
end)

add("after overlapping extensions, a re-entry counts the shorter length", function()
  local state, wire, server = modelled()
  state.configure({ event_loop = error })
  local _, lock = state.lock("l", { ttl = 2 })
  local answer = wire.answer
  server.extend_ms = 500
  function wire.answer(...)
    local ok, reply = answer(...)
    wire.answer = answer
    coroutine.wrap(function()
      string.gsub("1", ".", function(seconds) -- Inside gsub, the coroutine's call blocks.
        assert(lock.extend(tonumber(seconds)))
      end)
    end)()
    return ok, reply
  end
  check.returns({ true }, lock.extend(10))
  wire.now_ms = 9500
  state.lock("l", { reentrant = true })
  lasts(wire, server, lock, 1000)
end, "native")

add("a lease keeps its old end if the extension fails", function()
  local state, wire, server = modelled()
  local _, lock = state.lock("l", { ttl = 2 })
  server.down = true
  check.returns({ nil, "no leader", "unavailable", n = 3 }, lock.extend(10))
  lasts(wire, server, lock, 2000)
end)

add("re-entering a hold that could not be released keeps its shorter lease", function()
  local state, wire, server = modelled()
  local answer = wire.answer
  local _, first = state.lock("l", { ttl = 2 })
  wire.answer = function(name, verb, ...)
    if verb == "RELEASE" then
      return false, "no leader", "unavailable"
    end
    return answer(name, verb, ...)
  end
  first.release()
  local _, second = state.lock("l", { reentrant = true, ttl = 60 })
  check.equal(second.token, first.token)
  lasts(wire, server, second, 2000)
end)

add("a lock is not given back while its function runs", function()
  local state, wire, server = modelled()
  check.returns({ "done" }, state.with_lock("l", function(lock)
    wire.now_ms, server.hold().until_ms = 3000, 5000 -- The cluster's clock has stopped during an outage.
    check.equal(lock.alive(), false)
    state.get("k")
    check.truthy(server.hold(), "the hold")
    return "done"
  end, { ttl = 2 }))
  check.equal(server.hold(), nil)
end)

add("with_lock reports a lease that ended while the cluster was unreachable", function()
  local state, wire, server = modelled()
  local _, _, code = state.with_lock("l", function()
    wire.now_ms, server.down = 3000, true
    return "done"
  end, { ttl = 2 })
  check.equal(code, "lost")
end)

add("a lock survives an outage that the program did not notice", function()
  local state, wire, server = modelled()
  local _, lock = state.lock("l")
  wire.session_until_ms = 0
  state.get("k")
  wire.session_until_ms = nil
  state.get("k")
  check.truthy(server.hold() and lock.alive(), "the lock")
end)

add("a lock that was reported lost in an outage is given back if its session survives", function()
  local state, wire, server = modelled()
  local _, lock = state.lock("l")
  wire.session_until_ms = 0
  check.equal(lock.alive(), false)
  wire.session_until_ms = nil
  state.get("k")
  check.equal(server.hold(), nil)
end)

add("once retries its record through an outage", function()
  local state, wire, server = modelled()
  local answer = wire.answer
  wire.answer = function(...)
    server.down = server.down and wire.now_ms < 120000
    return answer(...)
  end
  check.returns({ 5, true }, state.once("l", function()
    server.down = true
    return 5
  end))
end)

add("after record_timeout, the next call records the step instead of running it", function()
  local state, wire, server = modelled()
  local _, message, code = state.once("l", function()
    server.down = true
    return 5
  end, nil, { record_timeout = 2 })
  check.returns({ "the function ran, but its result was not recorded within 2000 ms (record_timeout): no leader",
    "unavailable" }, message, code)
  server.down = false
  check.returns({ 5, true }, state.once("l", error))
  check.equal(wire.calls[#wire.calls - 1], "w GUARD l 2 VSET l 5 TYPE int NX")
end)

add("an interrupt during any request leaves no lock behind", function()
  local function work()
    return 1
  end
  local ways = {
    function(state) return state.with_lock("l", work, { ttl = 2 }) end,
    function(state) return state.with_lock("l", "me", 2, work) end,
    function(state) return state.once("l", work) end,
    function(state) return state.cached("l", 60, work) end,
    function(state) return state.election("l", "me").campaign() end,
  }
  for i, way in ipairs(ways) do
    for nth = 1, 1000 do
      local state, wire, server = modelled({ { 1000, 1000 } })
      local answer = wire.answer
      wire.answer = function(...)
        local ok, reply, code = answer(...)
        assert(#wire.calls ~= nth, "interrupted!")
        return ok, reply, code
      end
      local finished = runtime.pcall(way, state)
      if #wire.calls < nth then
        break
      end
      check.equal(finished, false)
      state.get("k")
      check.equal(server.hold(), nil, string.format("way %d, request %d", i, nth))
    end
  end
end)

return tests
