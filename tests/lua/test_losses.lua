--- test_losses.lua - every way to end a hold reports a loss. The cluster is a model on a virtual clock.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"

local tests, add = context.tests()

local LOST = "lock 'l' was lost before it was released"

-- A client, its wire, and a server that grants every lock. `server.holds` is the set of the tokens that it still has.
local function modelled(options)
  local state, wire = fake.new()
  local server = { holds = {}, token = 0 }
  function wire.answer(name, verb, ...)
    if name == "GUARD" then
      return true, 1
    elseif name ~= "LOCK" then
      return nil
    elseif verb == "INFO" then
      return true, nil
    elseif verb == "REQUEST" then
      server.token = server.token + 1
      server.holds[server.token] = true
      return true, server.token
    end
    local token = tonumber(table.concat({ ... }, " "):match("TOKEN (%d+)") or "") or next(server.holds) or 0
    local was_held = server.holds[token]
    server.holds[token] = verb ~= "RELEASE" and was_held or nil
    return true, was_held and 1 or 0
  end
  state.configure(options or {})
  return state, wire, server
end

local LOSSES = {
  expiry = function(wire, server) wire.now_ms, server.holds = wire.now_ms + 6000, {} end,
  session = function(wire, server)
    wire.session, wire.sessions_lost, server.holds = wire.session + 1, (wire.sessions_lost or 0) + 1, {}
  end,
  ["LOCK BREAK"] = function(_, server) server.holds = {} end,
}

local BETWEEN = {
  nothing = function() end,
  request = function(state) state.get("k") end,
  alive = function(_, lock) lock.alive() end,
  extend = function(_, lock) runtime.pcall(lock.extend, 1) end,
  on_lost = function(state, lock)
    lock.on_lost(function() end)
    state.get("k")
  end,
  ["the same lock"] = function(state) state.with_lock("l", function() end, { shared = true }) end,
}

-- Each way acquires the lock, calls work(lock), and returns the results of its release.
local WAYS = {
  release = function(state, work)
    local lock = state.hold("l", { ttl = 5 })
    work(lock)
    return lock.release()
  end,
  unlock = function(state, work)
    work(state.hold("l", { ttl = 5 }))
    return state.unlock("l")
  end,
  holder = function(state, work)
    work(select(2, state.lock("l", "me", 5)))
    return state.unlock("l", "me")
  end,
  owner = function(state, work)
    work(state.hold("l", { owner = "o", ttl = 5 }))
    collectgarbage()
    return state.unlock("l", { owner = "o" })
  end,
  with_lock = function(state, work) return state.with_lock("l", work, { ttl = 5 }) end,
  semaphore = function(state, work)
    local semaphore = state.semaphore("l", 2)
    work(select(2, semaphore.acquire({ ttl = 5 })))
    return semaphore.release()
  end,
  election = function(state, work)
    local election = state.election("l")
    work(select(2, election.campaign()))
    return election.resign()
  end,
}

local REPORTING = { alive = true, extend = true, on_lost = true }
local BY_NAME = { unlock = true, holder = true, semaphore = true }

-- Calls fn(state, work, what, is_reported) for each loss, each call in between, and a new client with the options.
local function each_loss(options, fn)
  for loss_name, loss in pairs(LOSSES) do
    for between_name, between in pairs(BETWEEN) do
      local state, wire, server = modelled(options)
      fn(state, function(lock)
        loss(wire, server)
        between(state, lock)
      end, loss_name .. ", " .. between_name, REPORTING[between_name])
    end
  end
end

local function closing(state, options, work)
  return assert(load("local state, options, work = ... local lock <close> = state.hold('l', options) work(lock)"))(state, options, work)
end

for name, way in pairs(WAYS) do
  add(name .. " reports each loss once, whatever came in between", function()
    each_loss({}, function(state, work, what, is_reported)
      local code
      local text = context.stderr_of(function()
        code = select(3, way(state, work))
      end)
      local may_warn = name == "owner" or BY_NAME[name] and is_reported
      if may_warn and not code then
        check.truthy(text:find("^holdfast: [^\n]*lock 'l' was lost[^\n]*\n$"), what)
      else
        check.equal(tostring(code) .. text, "lost", what)
      end
      check.equal(context.stderr_of(function()
        check.returns({ false, "lock not held by this session" }, state.unlock("l"))
        check.returns({ false, "lock not held by this owner" }, state.unlock("l", { owner = "o" }))
        state.close()
      end), "", what)
    end)
  end)
end

add("with raise, every way raises the loss of a session's lock", function()
  for name, way in pairs(WAYS) do
    if name ~= "owner" then
      local state, wire, server = modelled({ raise = true })
      local _, err = runtime.pcall(way, state, function()
        LOSSES.session(wire, server)
        state.get("k")
      end)
      check.equal(err.code, "lost", name)
    end
  end
end)

add("unlock reports that another client has released an owner's lock, even if the owner has acquired it again", function()
  for _, acquires_again in ipairs({ false, true }) do
    local state, _, server = modelled({ raise = true })
    state.lock("l", { owner = "o", ttl = 5 })
    server.holds = {}
    assert(not acquires_again or state.lock("l", { owner = "o", ttl = 5 }))
    check.contains(check.fails("lost", state.unlock, "l", { owner = "o" }), "another client has released it")
  end
end)

add("a program that knows of a loss can unlock its other hold, but not the lost one", function()
  for name in pairs(REPORTING) do
    local state, wire, server = modelled({ raise = true })
    state.lock("l", { shared = true })
    local lock = state.hold("l", { shared = true, ttl = 5 })
    wire.now_ms, server.holds[2] = 6000, nil
    BETWEEN[name](state, lock)
    check.returns({ true }, state.unlock("l"))
    state.get("k")
    check.fails("lost", state.unlock, "l")
  end
end)

add("<close> raises a loss, or warns of it, and never replaces an error", function()
  for _, options in ipairs({ { ttl = 5 }, { ttl = 5, owner = "o" } }) do
    each_loss({ raise = true }, function(state, work, what)
      check.equal(select(2, pcall(closing, state, options, work)).code, "lost", what)
      check.contains(context.stderr_of(check.raises, "mine", closing, state, options, function(lock)
        work(lock)
        error("mine")
      end), LOST)
    end)
    each_loss({}, function(state, work)
      check.contains(context.stderr_of(closing, state, options, work), LOST)
    end)
  end
end, "close")

add("<close> is silent after the program has ended the hold", function()
  local state, wire, server = modelled({ raise = true })
  check.equal(context.stderr_of(function()
    closing(state, {}, function(lock) lock.release() end)
    closing(state, {}, function() state.unlock("l") end)
    closing(state, {}, state.close)
    closing(state, { ttl = 5, owner = "o" }, function(lock) lock.release() end)
    closing(state, { ttl = 5, owner = "o" }, function() state.unlock("l", { owner = "o" }) end)
    closing(state, {}, function()
      LOSSES.session(wire, server)
      state.get("k")
      check.raises("(lost)", state.unlock, "l")
    end)
  end), "")
end, "close")

add("with_lock warns of a loss if its function raises an error", function()
  each_loss({}, function(state, work)
    check.contains(context.stderr_of(function()
      check.returns({ nil, "Function execution failed: mine", "failed", "mine", n = 4 }, state.with_lock("l", function(lock)
        work(lock)
        error("mine", 0)
      end, { ttl = 5 }))
    end), LOST)
  end)
end)

add("a lease that only the client's clock has ended is released without a loss", function()
  for _, name in ipairs({ "release", "unlock", "holder", "owner", "semaphore" }) do
    for _, between in ipairs({ BETWEEN.nothing, BETWEEN.alive }) do
      local state, wire = modelled()
      check.returns({ true }, WAYS[name](state, function(lock)
        wire.now_ms = 6000
        between(state, lock)
      end))
    end
  end
end)

add("unlock ends lost and held locks in the reverse order of their grants", function()
  local state, wire, server = modelled()
  for _, ttl in ipairs({ 5, 60, 5, 60 }) do
    state.lock("l", { shared = true, ttl = ttl })
  end
  wire.now_ms, server.holds[1], server.holds[3] = 6000, nil, nil
  state.get("k")
  for _, want in ipairs({ true, "lost", true, "lost", false }) do
    local ok, _, code = state.unlock("l")
    check.equal(code or ok, want)
  end
end)

add("close reports a lock whose session or lease has ended", function()
  for _, between in ipairs({ BETWEEN.nothing, BETWEEN.request }) do
    local state, wire, server = modelled()
    state.lock("l")
    state.try_lock("cooldown", { ttl = 5 })
    LOSSES.expiry(wire, server)
    LOSSES.session(wire, server)
    between(state)
    local _, text, code = state.close()
    check.truthy(code == "lost" and text:find(LOST) and text:find("lock 'cooldown' was lost"), text)
  end
end)

add("leases that are never released take bounded memory", function()
  local state, wire, server = modelled()
  local locks = setmetatable({}, { __mode = "k" })
  for i = 1, 1500 do
    locks[state.hold("l" .. i, { ttl = 5, owner = i % 2 == 0 and "o" or nil })] = true
    LOSSES.expiry(wire, server)
  end
  collectgarbage()
  local n = 0
  for _ in pairs(locks) do
    n = n + 1
  end
  check.truthy(n < 1100, n)
  check.equal(select(3, state.unlock("l1001")), "lost")
end, "collector")

return tests
