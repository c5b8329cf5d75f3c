--- test_named_locks_live.lua - locks that belong to a name; against a cluster.
local context = ...
local check = context.check
local programs = require "programs"

local run = context.unique("named")
local tests, add = context.tests()

local function as(owner, options)
  local all = { owner = owner, ttl = 600 }
  for name, value in pairs(options or {}) do
    all[name] = value
  end
  return all
end

local function succeed()
  return true
end

add("a lock outlives its process, and any client with the owner enters, extends, fences and frees it", function(a, b)
  local token = programs.finish((programs.spawn(context, run, [[
    print(assert(state.hold("run", { owner = 42, ttl = 600 })).token)
    state.close()]])))
  local info = a.lock_info("run")
  check.equal({ info.owner, info.holder, tostring(info.token) .. "\n" }, { "42", "42", token })
  check.returns({ false, "lock 'run' is not free", "refused" }, a.try_lock("run"))
  check.returns({ false, "lock 'run' is not free", "refused" }, a.try_lock("run", as("other")))
  local lock = assert(a.hold("run", as("42", { ttl = 60 })))
  check.equal({ lock.token, lock.owner, a.lock_info("run").ttl > 60 }, { info.token, "42", true })
  check.returns({ true }, lock.extend(6000))
  check.truthy(a.lock_info("run").ttl > 600, "the longer lease")
  check.returns({ true }, a.set("fenced", 1, { lock = lock }))
  check.returns({ false, "lock not held by this session" }, a.unlock("run"))
  check.returns({ false, "lock not held by this owner" }, b.unlock("run", { owner = "other" }))
  check.returns({ true }, b.unlock("run", { owner = 42 }))
  check.returns({ "lost" }, select(3, a.set("fenced", 2, { lock = lock })))
  check.returns({ "lost" }, select(3, lock.extend(60)))
  check.equal(lock.alive(), false)
end)

add("a lock of a session has no owner", function(a)
  check.equal({ assert(a.hold("plain")).owner, a.lock_info("plain").owner }, {})
end)

add("a release frees all entries, and ends all objects of the client", function(a)
  local first, second = a.hold("all", as("o")), a.hold("all", as("o"))
  check.returns({ true }, second.release())
  check.equal({ first.alive(), second.alive(), (a.is_locked("all")) }, { false, false, false })
  local third = a.hold("all", as("o"))
  third.on_lost(error)
  check.returns({ nil, "lock not held by this owner", "lost", n = 3 }, first.release())
  check.equal(third.alive(), true)
  check.returns({ true }, a.unlock("all", { owner = "o" }))
  check.equal({ third.alive(), (a.is_locked("all")) }, { false, false })
end)

add("with_lock frees a lock that it has acquired, and keeps one that it has entered", function(a, b)
  check.returns({ true }, a.with_lock("block", succeed, as("o")))
  check.returns({ false }, a.is_locked("block"))
  local outer = b.hold("block", as("o"))
  for _, client in ipairs({ a, b }) do
    check.returns({ outer.token }, client.with_lock("block", function(lock) return lock.token end, as("o")))
    check.equal(client.with_lock("block", error, as("o")), nil)
    check.equal({ outer.alive(), (a.is_locked("block")) }, { true, true })
  end
  check.returns({ "lost" }, select(3, a.with_lock("block", outer.release, as("o"))))
end)

add("so does a <close> variable", function(a)
  local block = assert(load("local state, options = ...; local lock <close> = assert(state.hold('close', options))"))
  block(a, as("o"))
  check.returns({ false }, a.is_locked("close"))
  assert(a.lock("close", as("o")))
  block(a, as("o"))
  check.equal((a.is_locked("close")), true)
end, "close")

add("extend asks the cluster when the lease that this client knows of has expired", function(a, b)
  assert(a.lock("longer", as("o")))
  local lock = assert(b.hold("longer", as("o", { ttl = 0.5 })))
  context.until_true(function() return not lock.alive() end, "the short lease to pass")
  check.returns({ true }, lock.extend(60))
  check.equal(lock.alive(), true)
end, "slow")

add("held only enters", function(a, b)
  check.returns({ "lost" }, select(3, a.lock("held", as("o", { held = true }))))
  local plain = a.hold("held")
  check.returns({ "lost" }, select(3, a.with_lock("held", error, as("o", { held = true }))))
  assert(plain.release())
  assert(a.lock("held", as("o")))
  check.returns({ true }, b.with_lock("held", succeed, as("o", { held = true })))
end)

add("an owner holds a lock in one mode", function(a, b)
  check.truthy(a.try_lock("mode", as("o", { shared = true })) and b.try_lock("mode", as("p", { shared = true })), "two readers")
  check.returns({ "refused" }, select(3, b.lock("mode", as("o"))))
end)

add("a release that finds the lock gone calls on_lost", function(a, b)
  local lock, lost = a.hold("gone", as("o")), {}
  lock.on_lost(function(which) lost[#lost + 1] = which end)
  assert(b.unlock("gone", { owner = "o" }))
  for _ = 1, 2 do
    check.returns({ "lost" }, select(3, lock.release()))
  end
  check.truthy(#lost == 1 and lost[1] == lock, "one call")
end)

add("a command runs under the lock after its session has ended, and ends with the lock", function(a)
  local lock = a.hold("command", as("o"))
  assert(a.lock("session"))
  context.call("SESSION", "CLOSE", context.session_of(a.key("session")))
  assert(a.set("k", 1))
  local result = assert(lock.execute('sleep 0.3; printf %s "$HOLDFAST_TOKEN"', { output = true }))
  check.equal(result.output, tostring(lock.token))
  local frees = '"$HOLDFAST_PROGRAM" call LOCK RELEASE "$HOLDFAST_LOCK" OWNER o; exec sleep 600'
  check.equal(select(3, lock.execute(frees, { output = true })), "lost")
end, "slow")

add("a coroutine's lock outlives the coroutine", function(a)
  local client, got = context.connect({ namespace = run, event_loop = require("round_robin").wait }), {}
  require("round_robin").run(3, function(i)
    got[i] = assert(client.hold("coroutine", as("o")))
  end)
  client.close()
  check.equal({ got[1].alive(), got[3].token, a.lock_info("coroutine").token }, { true, got[1].token, got[1].token })
end, "native")

return context.with_clients(context.connect_in(run), tests)
