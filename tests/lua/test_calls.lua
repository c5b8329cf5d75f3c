--- test_calls.lua - what each call sends, how often, and what answers and failures become; needs no cluster.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"

-- A client whose wire answers everything with the same words.
local function answering(...)
  local state, wire = fake.new()
  local answer = runtime.pack(...)
  wire.answer = function()
    return runtime.unpack(answer, 1, answer.n)
  end
  return state, wire
end

-- The one command that a call sends when the cluster answers `reply`.
local function sends(want, reply, name, ...)
  local state, wire = answering(true, reply)
  state[name](...)
  check.equal(wire.calls, { want }, name)
end

local tests, add = context.tests()

add("a lock whose outcome is not known is given up at the next chance", function()
  local state, wire = answering(false, "lost in between", "unknown")
  check.returns({ nil, "lost in between", "unknown", n = 3 }, state.lock("l", 5))
  check.equal(wire.waited, 5000)
  wire.answer = function(_, what)
    return true, what == "REQUEST" and 9 or 0
  end
  check.truthy(state.try_lock("other"))
  check.equal(wire.calls, { "w LOCK REQUEST l - WAIT 5000 BLOCK", "w LOCK RELEASE l -", "w LOCK REQUEST other -" })
end)

add("a lock that is granted while an interrupt ends the call is given back", function()
  local state, wire = fake.new()
  wire.answer = function(_, what)
    if what == "REQUEST" then
      error("interrupted!")
    end
    return true, what == "RELEASE" and 1 or nil
  end
  check.raises("interrupted!", state.lock, "l", 5)
  local held = 1
  wire.answer = function(name)
    held = name == "LOCK" and held - 1 or held
    return true, name == "LOCK" and held == 0 and 1 or 0
  end
  state.exists("k")
  check.equal(held, -1) -- Asked until there is nothing left.
  check.equal(wire.calls[3], "w LOCK RELEASE l -")
end)

-- A cluster that counts how often this session holds the lock l.
local function counting(wire)
  local cluster = { held = 0 }
  wire.answer = function(_, what, name)
    if name ~= "l" then
      return true, 10
    elseif what == "INFO" then
      return true, { "name", "l", "permits", 0, "holders", { { "session", wire.session, "name", "", "token", 9 } }, "waiters", {} }
    elseif what == "REQUEST" then
      cluster.held = cluster.held + 1
      return true, 9
    end
    local released = cluster.held > 0 and 1 or 0
    cluster.held = cluster.held - released
    return true, released
  end
  return cluster
end

add("a doubtful request for a lock that is held takes nothing away from the holder", function()
  local state, wire = fake.new()
  local cluster = counting(wire)
  local _, lock = state.lock("l", { reentrant = true })
  local answer = wire.answer
  wire.answer = function()
    cluster.held = cluster.held + 1
    return false, "lost in between", "unknown"
  end
  check.equal(check.code_of(state.lock("l", { reentrant = true })), "unknown")
  wire.answer = answer
  state.try_lock("other")
  check.equal(lock.alive(), true)
  check.equal(cluster.held, 2)
  check.returns({ true }, lock.release())
  check.equal(cluster.held, 0)
end)

add("a lock whose release is in doubt is not alive, and is given back when asked again or at the next chance", function()
  for _, again in ipairs({ "unlock", "release", "try_lock", "get" }) do
    local state, wire = fake.new()
    local cluster = counting(wire)
    local _, lock = state.lock("l")
    local answer = wire.answer
    wire.answer = function()
      return false, "no leader", "unavailable"
    end
    check.returns({ nil, "no leader", "unavailable", n = 3 }, state.unlock("l"))
    check.equal(lock.alive(), false)
    wire.answer = answer
    if again == "release" then
      check.returns({ true }, lock.release())
    elseif again == "get" then
      wire.answer = function(name, ...)
        if name == "LOCK" then
          return answer(name, ...)
        end
      end
      state.get("k")
    else
      check.truthy(state[again](again == "unlock" and "l" or "other"))
    end
    check.equal(cluster.held, 0)
    check.returns({ nil, "lock not held by this session", "lost", n = 3 }, lock.release())
  end
end)

add("a lock that is got before an older doubt is settled is not given back with it", function()
  local state, wire = fake.new()
  local cluster = counting(wire)
  state.lock("l")
  local answer = wire.answer
  wire.answer = function(name, what, ...)
    if what == "RELEASE" then
      return false, "no leader", "unavailable"
    end
    return answer(name, what, ...)
  end
  state.unlock("l")
  local _, lock = state.lock("l")
  wire.answer = answer
  state.try_lock("other")
  check.equal(lock.alive(), true)
  check.equal(cluster.held, 2)
  lock.release()
  check.equal(cluster.held, 0)
end)

add("a semaphore releases what is held, however the others were released", function()
  local state, wire = answering(true, 9)
  local semaphore = state.semaphore("l", 3)
  semaphore.acquire()
  local _, lock = semaphore.acquire()
  wire.answer = function()
    return true, 1
  end
  check.returns({ true }, lock.release())
  check.returns({ true }, semaphore.release())
  check.returns({ false, "lock not held by this session" }, semaphore.release())
end)

add("unlock releases the last lock taken, and asks nobody without one", function()
  local state, wire = answering(true, 9)
  check.returns({ false, "lock not held by this session" }, state.unlock("l"))
  check.equal(wire.calls, {})
  local _, lock = state.try_lock("l")
  check.equal(lock.alive(), true)
  wire.answer = function()
    return true, 1
  end
  check.returns({ true }, state.unlock("l"))
  check.returns({ false, "lock not held by this session" }, state.unlock("l"))
  check.equal(wire.calls, { "w LOCK REQUEST l -", "w LOCK RELEASE l - TOKEN 9" })
  check.equal(lock.alive(), false)
end)

add("a lock is lost with its session, and whoever wants to know hears it once", function()
  local state, wire = answering(true, 9)
  local heard = {}
  local _, lock = state.try_lock("l")
  lock.on_lost(function(which)
    heard[#heard + 1] = which
  end)
  wire.session = 8
  check.equal(lock.alive(), false)
  check.equal(lock.alive(), false)
  check.returns({ nil, "lock not held by this session", "lost", n = 3 }, lock.release())
  check.equal(#heard, 1)
  check.equal(heard[1] == lock, true)
end)

add("a locale with a decimal comma changes no command", function()
  runtime.in_each_locale(function()
    sends("r VGET 1.5", nil, "get", 1.5)
    sends("w VAPPEND k 0.25 ", 4, "append", "k", 0.25)
    sends("r LOCK INFO 1e+100", nil, "lock_info", 1e100)
    sends("w VINCR k 0.5 TYPE float", { "1", "float" }, "increment", "k", "0.5")
    local state, wire = answering(true, "open")
    state.latch("l", 2).await(1.05)
    check.equal(wire.calls, { "w BLMOVE l:gate l:gate LEFT RIGHT 1.050" })
  end)
end)

add("one call is one command", function()
  sends("w VSET k v TYPE str", 1, "set", "k", "v")
  sends("w VSET 1 2 TYPE int", 1, "set", 1, 2)
  sends("w VSET " .. (runtime.has.integers and "1.0" or "1") .. " {} TYPE json", 1, "set", 1.0, {})
  sends("w VSET k true TYPE bool PX 1500", 1, "set", "k", true, { ttl = 1.5 })
  sends("w VSET k 0.5 TYPE float NX PX 1", 1, "set", "k", 0.5, { ttl = 0.0001, if_absent = true })
  sends("w VSET k 1 TYPE int XX", 1, "set", "k", 1, { if_present = true })
  sends("w VSET k 1 TYPE int IFVER 7", 1, "set", "k", 1, { if_version = 7 })
  sends("w VSET k 1 TYPE int PX 86400000", 1, "set_with_ttl", "k", 1, 24 * 3600)
  sends("w LOCK REQUEST l -", 5, "try_lock", "l")
  sends("w LOCK REQUEST l - TTL 1500", 5, "try_lock", "l", { ttl = 1.5 })
  sends("w LOCK REQUEST l - REENTRANT SHARED", 5, "try_lock", "l", { reentrant = true, shared = true })
  sends("w LOCK REQUEST l - WAIT 30000 BLOCK", 5, "lock", "l")
  sends("w LOCK REQUEST l - TTL 2000 WAIT 500 BLOCK", 5, "lock", "l", { timeout = 0.5, ttl = 2 })
  sends("w LOCK REQUEST l -", nil, "lock", "l", 0)
  sends("w LOCK REQUEST l - TTL 5000", nil, "lock", "l", "holder", 5)
  sends("w LOCK REQUEST l - TTL 2000 WAIT 500 BLOCK", 5, "lock", "l", { wait = 0.5, ttl = 2 })
  sends("r LOCK INFO l", nil, "is_locked", "l")
  sends("r LOCK INFO l", nil, "lock_info", "l")
  sends("r VGET k", nil, "get", "k")
  sends("r VGET k", nil, "get_with_version", "k")
  sends("w DEL k", 0, "delete", "k")
  sends("r EXISTS k", 0, "exists", "k")
  sends("r EXISTS k", 0, "has", "k")
  sends("r KEYS *", {}, "keys")
  sends("r KEYS a[1-3]?\\*", {}, "keys", "a[1-3]?\\*")
  sends("r VLIST a*b[]?\\ FROM a*b[]?\\ COUNT 10000", { {}, false, 1 }, "list", "a*b[]?\\")
  sends("r VLIST  FROM  COUNT 10000", { {}, false, 1 }, "get_all")
  sends("r KEYS *", {}, "clear")
  sends("w VINCR k 1 TYPE int", { "1", "int" }, "increment", "k")
  sends("w VINCR k 0.5 TYPE float", { "1", "float" }, "atomic_increment", "k", 0.5)
  sends("w VINCR k 5 TYPE int", { "1", "int" }, "increment", "k", "5")
  sends("w VINCR k -1 TYPE int", { "1", "int" }, "decrement", "k")
  sends("w VINCR k 3 TYPE int", { "1", "int" }, "decrement", "k", -3)
  sends("w VINCR k -2.5 TYPE float", { "1", "float" }, "decrement", "k", 2.5)
  sends("w VAPPEND k x ", 1, "append", "k", "x")
  sends("w VAPPEND k 5 ,", 1, "append", "k", 5, ",")
  sends("w CAS k 1 x TYPES int str", 1, "compare_swap", "k", 1, "x")
  sends("w CAS k  x TYPES nil str", 1, "compare_and_swap", "k", nil, "x")
  sends("w CAS k false  TYPES bool nil PX 250", 1, "compare_swap", "k", false, nil, { ttl = 0.25 })
  sends("r EXISTS k", 1, "compare_swap", "k", nil, nil)
  sends("w PEXPIRE k 1500", 1, "set_ttl", "k", 1.5)
  sends("w PERSIST k", 1, "set_ttl", "k", 0)
  sends("r PTTL k", -1, "get_ttl", "k")
  sends("r PTTL k", -1, "ttl", "k")
end)

add("missing keys", function()
  local state = fake.new()
  check.returns({ n = 1 }, state.get("k"))
  check.returns({ n = 1 }, state.get(7))
  check.returns({ 5 }, state.get("k", 5))
  check.returns({ false }, state.get("k", false))
  check.returns({ nil, 0, n = 2 }, state.get_with_version("k"))
  check.returns({ true, false }, state.delete("k"))
  check.returns({ false }, state.exists("k"))
  check.returns({ 0 }, state.list_length("k"))
  check.returns({ n = 1 }, state.list_pop("k"))
  check.returns({ {} }, state.keys())
  check.returns({ {} }, state.get_all())
  check.returns({ true, 0 }, state.clear())
  check.returns({ nil, n = 1 }, state.atomic_update("k", function() end))
end)

add("results that a call does not return are nil", function()
  local state = fake.new()
  state.set("k", "v")
  for name, argument in pairs({ get = "k", flag = "missing", exists = "k", keys = "*", list_length = "missing" }) do
    local _, message, code = state[name](argument)
    check.equal({ message, code }, {}, name)
  end
end)

add("a stored false is a value", function()
  local state = fake.new()
  state.set("k", false)
  check.returns({ false }, state.get("k", true))
  check.returns({ false, 1 }, state.get_with_version("k"))
  check.returns({ true }, state.has("k"))
end)

add("a conflict runs the function again, with what is there now", function()
  local state, wire = fake.new()
  state.set("k", 1)
  local seen, interfered = {}, false
  check.returns({ 20 }, state.atomic_update("k", function(value)
    seen[#seen + 1] = value
    if not interfered then
      interfered = true
      coroutine.wrap(function() state.set("k", 10) end)() -- Only the function's own task must not write.
    end
    return value * 2
  end))
  check.equal(seen, { 1, 10 })
  check.equal(state.get("k"), 20)
  check.equal(wire.calls[#wire.calls - 1], "w VSET k 20 TYPE int IFVER 2 KEEPTTL")
end)

add("endless conflicts end at the deadline", function()
  local state, wire = fake.new()
  state.set("k", 1)
  wire.answer = function(name)
    if name == "VSET" then
      return true, nil
    end
  end
  check.returns({ nil, "update of key 'k' timed out after 5000 ms: other clients kept changing the key", "timeout", n = 3 },
    state.atomic_update("k", function(value) return value + 1 end))
  check.returns({ nil, "update of key 'l' timed out after 5000 ms: other clients kept changing the key", "timeout", n = 3 }, state.list_push("l", 1))
  check.truthy(wire.now_ms >= 10000 and wire.now_ms < 11000, "waited " .. wire.now_ms .. " ms")
end)

add("an unknown outcome is told, not tried again", function()
  local state, wire = fake.new()
  wire.answer = function(name)
    if name == "VSET" then
      return false, "connection lost", "unknown"
    end
  end
  check.returns({ nil, "connection lost", "unknown", n = 3 }, state.atomic_update("k", function() return 1 end))
  check.equal(wire.calls, { "r VGET k", "w VSET k 1 TYPE int NX" })
end)

add("an error in the function of atomic_update comes out and stores nothing", function()
  local state, wire = fake.new()
  check.raises("mine", state.atomic_update, "k", function() error("mine") end)
  check.raises("bad argument #2 to 'atomic_update' (invalid result of the function: a thread cannot be stored)",
    state.atomic_update, "k", function() return runtime.new_thread() end)
  check.equal(wire.calls, { "r VGET k", "r VGET k" })
end)

add("atomic_update with nil leaves the key alone", function()
  local state, wire = fake.new()
  state.set("k", "v")
  check.returns({ "v" }, state.atomic_update("k", function() end))
  check.equal(#wire.calls, 2)
end)

add("changed writes only what differs in value or type", function()
  local state, wire = fake.new()
  check.returns({ true }, state.changed("k", { b = 1, a = 2 }))
  check.returns({ false }, state.changed("k", { a = 2, b = 1 }))
  check.returns({ true }, state.changed("k", 1))
  check.returns({ runtime.has.integers }, state.changed("k", 1.0))
  check.returns({ true }, state.changed("k", "1"))
  check.equal(#wire.calls, runtime.has.integers and 9 or 8)
end)

add("changed compares what other clients wrote by its meaning", function()
  local state, wire = fake.new()
  wire.answer = function(name)
    if name == "VGET" then
      return true, wire.stored
    end
  end
  wire.stored = { "5", "raw", 1, -1 }
  check.returns({ false }, state.changed("k", 5))
  wire.stored = { "{ \"b\": 1,\n\"a\": 2 }", "json", 1, -1 }
  check.returns({ false }, state.changed("k", { a = 2, b = 1 }))
end)

add("lists push at the tail and pop at either end", function()
  local state = fake.new()
  for i, item in ipairs({ "a", { x = 1 }, 3.5 }) do
    check.returns({ i }, state.list_push("l", item))
  end
  check.returns({ 3 }, state.list_length("l"))
  check.returns({ { "a", { x = 1 }, 3.5 } }, state.get("l"))
  check.returns({ "a" }, state.list_pop("l", "head"))
  check.returns({ 3.5 }, state.list_pop("l"))
  check.returns({ { x = 1 } }, state.list_pop("l", "tail"))
  check.returns({ n = 1 }, state.list_pop("l"))
  check.returns({ 1 }, state.list_push("l", false))
  check.returns({ false }, state.list_pop("l"))
  state.set("l", {})
  check.returns({ 1 }, state.list_push("l", 1))
end)

add("what is no list is told and left alone", function()
  local state, wire = fake.new()
  for _, value in ipairs({ "text", 5, true, { a = 1 } }) do
    state.set("k", value)
    local calls = #wire.calls
    check.returns({ nil, "key 'k' does not contain a list", "wrong_type", n = 3 }, state.list_push("k", 1))
    check.returns({ nil, "key 'k' does not contain a list", "wrong_type", n = 3 }, state.list_pop("k"))
    check.returns({ nil, "key 'k' does not contain a list", "wrong_type", n = 3 }, state.list_length("k"))
    check.equal(table.concat(wire.calls, "\n", calls + 1):find("VSET"), nil)
  end
end)

add("an item that no list can hold raises", function()
  local state = fake.new()
  check.raises("bad argument #2 to 'list_push' (a JSON array cannot hold a string that is not valid UTF-8; use the "
    .. "option redis_list)", state.list_push, "l", "\255")
  check.raises("(a JSON array cannot hold NaN or infinity; use the option redis_list)", state.list_push, "l", context.runtime.INFINITY)
end)

add("what this client cannot read is told with its key", function()
  local state = answering(true, { "{", "json", 1, -1 })
  local value, message, code = state.get("k")
  check.equal({ value, message:match("^key 'k' contains invalid JSON"), code },
    { nil, "key 'k' contains invalid JSON", "wrong_type" })
  check.equal(select(3, state.atomic_update("k", function() return 1 end)), "wrong_type")
end)

add("namespaces go before keys and come off again", function()
  local state, wire = fake.new()
  local client = state.connect({ nodes = "n:1", namespace = "a*b" })
  client.set("k", 1)
  client.list_push("l", 1)
  check.equal(wire.calls[1], "w VSET a*b:k 1 TYPE int")
  check.equal(client.keys(), { "k", "l" })
  check.equal(wire.calls[#wire.calls], "r KEYS a\\*b:*")
  check.equal(client.list(), { k = 1, l = { 1 } })
  check.returns({ n = 1 }, client.get("x"))
  client.clear()
  check.equal(wire.calls[#wire.calls], "w DEL a*b:k a*b:l")
  check.raises("65537 bytes with the namespace; the limit is 65536", client.get, string.rep("k", 65533))
  client.get(string.rep("k", 65532))
end)

add("many keys go in pieces of 512", function()
  local state, wire = fake.new()
  for i = 1, 1030 do
    state.set(string.format("k%04d", i), i)
  end
  wire.calls = {}
  local map = state.get_all()
  check.equal(#wire.calls, 5)
  check.equal({ map.k0001, map.k0512, map.k0513, map.k1030 }, { 1, 512, 513, 1030 })
  check.equal(#state.keys(), 1030)
  wire.calls = {}
  check.returns({ true, 1030 }, state.clear())
  check.equal(#wire.calls, 4)
end)

add("large values go in requests of at most 32 MiB", function()
  local state, wire = fake.new()
  local large = string.rep("x", 7 * 1024 * 1024)
  for i = 1, 9 do
    state.set("k" .. i, large)
  end
  wire.calls = {}
  check.truthy(state.get_all().k9 == large)
  check.equal(wire.calls, { "r VLIST  FROM  COUNT 10000", "r KEYS *", "r VMGET k1 k2 k3 k4", "r VMGET k5 k6 k7 k8", "r VMGET k9" })
end)

add("keys that are gone when their piece is read are left out", function()
  local state, wire = fake.new()
  state.set("a", 1)
  wire.answer = function(name)
    if name == "KEYS" then
      return true, { "b", "a" }
    end
  end
  check.returns({ { a = 1 } }, state.list(""))
  wire.calls = {}
  state.list("a*b[]?\\")
  check.equal(wire.calls[2], "r KEYS a\\*b\\[\\]\\?\\\\*")
end)

add("stats", function()
  local state, wire = fake.new()
  wire.answer = function(name)
    return true, name == "DBSIZE" and 12 or "# Server\r\nredis_version:7.2.0\r\nexpired_keys:3\r\nrevision:99\r\n" ..
      "leader_client_address:127.0.0.1:7402\r\nfile_bytes:4096\r\n"
  end
  check.returns({ { total_keys = 12, expired_keys = 3, active_locks = 0, db_size_bytes = 4096, total_size = 4096,
    backend = "holdfast", leader = "127.0.0.1:7402", nodes = { "n1:1", "n2:2" }, revision = 99 } }, state.stats())
end)

return tests
