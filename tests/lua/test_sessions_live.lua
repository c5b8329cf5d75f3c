--- test_sessions_live.lua - extended leases, waits for the client's own lock, names and ephemeral keys; against a cluster.
local context = ...
local check = context.check

local tests = {}
local function add(name, fn, needs)
  local namespace = context.unique("sessions" .. #tests .. "-")
  tests[#tests + 1] = { name, function()
    local connect = context.connect_in(namespace)
    fn(connect(), connect, namespace .. ":")
  end, needs = needs }
end

local function would_deadlock(ok, message, code)
  return not ok and code == "timeout" and message:find("would deadlock", 1, true) ~= nil
end

add("extend lengthens a lease and never shortens it", function(client)
  local lock = assert(client.hold("l", { ttl = 60 }))
  check.returns({ true }, lock.extend(600))
  check.returns({ true }, lock.extend(0.001))
  check.truthy(lock.alive() and client.lock_info("l").ttl > 60, "the longer lease")
  check.equal(client.lock_info("l").token, lock.token)
end)

add("re-entering a lock after a short extension does not shorten its lease", function(client)
  local outer = assert(client.hold("l", { ttl = 600, reentrant = true }))
  assert(outer.extend(0.001))
  local inner = assert(client.hold("l", { reentrant = true }))
  check.truthy(client.lock_info("l").ttl > 60, "the longer lease")
  check.equal({ outer.alive(), inner.alive() }, { true, true })
end)

add("extend reports a lock that was broken", function(client, _, prefix)
  local lock, lost = assert(client.hold("l")), {}
  lock.on_lost(function()
    lost[#lost + 1] = true
  end)
  check.returns({ true }, lock.extend(60))
  check.equal(client.lock_info("l").ttl, -1)
  context.call("LOCK", "BREAK", prefix .. "l")
  check.returns({ nil, "lock 'l' is no longer held, so it cannot be extended", "lost", n = 3 }, lock.extend(60))
  check.equal({ lock.alive(), #lost }, { false, 1 })
end)

add("a wait that only the client itself could end fails at once", function(client)
  assert(client.lock("exclusive"))
  check.truthy(would_deadlock(client.lock("exclusive", 86400)))
  check.truthy(would_deadlock(client.lock("exclusive", { shared = true, wait = 86400 })))
  assert(client.lock("shared", { shared = true }))
  check.truthy(would_deadlock(client.lock("shared", 86400)))
  local semaphore = client.semaphore("s", 3)
  assert(semaphore.acquire(60, 2))
  check.truthy(would_deadlock(semaphore.acquire(86400, 2)))
end)

add("a wait that can succeed is not taken for a deadlock", function(client, _, prefix)
  assert(client.lock("shared", { shared = true }))
  assert(client.lock("shared", { shared = true }))
  assert(client.semaphore("s", 2).acquire())
  assert(client.semaphore("s", 2).acquire())
  client.try_lock("lease", { ttl = 0.3 })
  assert(client.lock("lease", 60))
  assert(client.lock("broken"))
  context.call("LOCK", "BREAK", prefix .. "broken")
  assert(client.lock("broken", 60))
end, "real_clock")

add("a reply about another session does not end the client's own", function(client)
  local lock = assert(client.hold("l"))
  local ended = context.call("SESSION", "OPEN")
  context.call("SESSION", "CLOSE", tostring(ended))
  check.equal(select(3, client.command("LOCK", "RELEASE", client.key("other"), ended)), "session_expired")
  check.equal(lock.alive(), true)
end)

add("others see the client's name", function(client, connect)
  client.configure({ name = "deploy on web1" })
  assert(client.lock("l"))
  check.equal(connect().lock_info("l").holder, "deploy on web1")
end)

add("an ephemeral key ends with its client", function(client, connect)
  local worker = connect()
  local lock = assert(worker.hold("l"))
  assert(worker.set("workers:1", { load = 1 }, { ephemeral = true }))
  assert(worker.set("workers:2", 2, { ephemeral = true, if_absent = true, ttl = 600, lock = lock }))
  assert(worker.set("result", 3))
  assert(lock.release())
  check.raises("cannot change while the client has locks, ephemeral keys", worker.configure, { name = "other" })
  check.equal(client.keys(), { "result", "workers:1", "workers:2" })
  worker.close()
  context.until_true(function() return #client.keys() < 3 end, "the session to end")
  check.equal(client.keys(), { "result" })
end)

return tests
