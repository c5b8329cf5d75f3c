--- test_loss_news_live.lua - a holder learns of a loss without asking, and a candidate waits without a deadline.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"
local programs = require "programs"

local tests, add = programs.tests(context, "news")

local function raising(namespace, event_loop)
  return context.connect({ namespace = namespace, raise = true, event_loop = event_loop, session_ttl = 3600 })
end

local LOSSES = {
  ["LOCK BREAK"] = { {}, function(s) context.call("LOCK", "BREAK", s.key("l")) end },
  ["SESSION CLOSE"] = { {}, function(s) context.call("SESSION", "CLOSE", context.session_of(s.key("l"))) end },
  ["a broken shared lock"] = { { shared = true, reentrant = true }, function(s) context.call("LOCK", "BREAK", s.key("l")) end },
  ["another client's release"] = { { owner = "o", ttl = 3600 }, function(s) context.call("LOCK", "RELEASE", s.key("l"), "OWNER", "o") end },
}

for name, loss in pairs(LOSSES) do
  add("alive, on_lost and wait_lost report " .. name, function(_, namespace)
    local s, seen = raising(namespace), { n = 0 }
    local lock, kept = s.hold("l", loss[1]), s.hold("kept")
    lock.on_lost(function() seen.n = seen.n + 1 end)
    check.equal(lock.wait_lost(0), false)
    loss[2](s)
    check.equal(lock.wait_lost(60), true)
    check.equal({ lock.alive(), seen.n }, { false, 1 })
    check.equal(kept.wait_lost(name == "SESSION CLOSE" and 60 or 0), name == "SESSION CLOSE")
    check.fails("lost", lock.release)
    check.equal(seen.n, 1)
  end)
end

add("after a break, only the new leader says that it leads", function(_, namespace)
  local s = raising(namespace)
  local old, new = s.election("l"), raising(namespace).election("l")
  old.campaign(math.huge)
  context.call("LOCK", "BREAK", s.key("l"))
  new.campaign(math.huge)
  context.until_true(function() return not old.is_leader() end, "the old leader steps down")
  check.equal({ new.is_leader(), old.epoch() }, { true })
end)

add("the news of a release is no loss", function(_, namespace)
  local s, seen = raising(namespace), {}
  local locks = { s.hold("l"), s.hold("owned", { owner = "o", ttl = 3600 }), s.hold("twice", { reentrant = true }) }
  local again, last = s.hold("twice", { reentrant = true }), s.hold("last")
  for i, lock in ipairs(locks) do
    lock.on_lost(function() seen[#seen + 1] = i end)
  end
  context.call("LOCK", "BREAK", s.key("last"))
  last.wait_lost(60) -- The node has all the watches now.
  for _, lock in ipairs(locks) do
    lock.release()
  end
  last = s.hold("last")
  context.call("LOCK", "BREAK", s.key("last"))
  last.wait_lost(60)
  check.equal({ seen, again.alive() }, { {}, true })
end)

local WAITS = {
  sleep = { "", function(s, seen)
    context.until_true(function()
      s.sleep(0.05)
      return seen.is_lost
    end, "the callback")
  end },
  wait = { "native", function(s) s.wait("lost", true, 60) end },
  watch = { "native", function(s) s.watch("lost", function() return false end, { wait = 60 }) end },
  work = { "native", function(s) s.queue("lost").work(function() end, { limit = 1, idle = 60 }) end },
}

for name, wait in pairs(WAITS) do
  add("on_lost runs, and can write, during " .. name, function(_, namespace)
    local s, seen = raising(namespace), {}
    s.hold("l").on_lost(function()
      seen.is_lost = s.set("lost", true) and s.queue("lost").put(1) ~= nil
    end)
    context.call("LOCK", "BREAK", s.key("l"))
    wait[2](s, seen)
    check.equal(seen.is_lost, true)
  end, wait[1])
end

add("the first question after a quiet time has the news, although the bridge's clock has stood still", function()
  local s, wire = fake.new()
  function wire.answer()
    return true, 7
  end
  local lock = s.hold("l")
  check.equal(lock.alive(), true)
  wire.recent_ms, wire.now_ms, wire.ended = wire.now_ms, wire.now_ms + 2000, { 7 }
  check.equal(lock.alive(), false)
end)

add("a wait without a deadline asks again after each day", function()
  local s, wire = fake.new()
  function wire.answer(_, verb)
    if verb == "REQUEST" and #wire.calls < 4 then
      wire.now_ms = wire.now_ms + wire.waited
      return false, "LOCKTIMEOUT", "timeout"
    end
    return true, verb ~= "INFO" and 7 or nil
  end
  check.equal(s.hold("l", { wait = math.huge }).token, 7)
  check.equal(wire.calls[4], "w LOCK REQUEST l - WAIT 86400000 BLOCK")
  wire.calls = {}
  check.equal(select(3, s.lock("other", { wait = 1.5 * 86400 })), "timeout")
  check.equal(wire.calls[2], "w LOCK REQUEST other - WAIT 43200000 BLOCK")
  check.equal(runtime.pcall(s.lock, "l", { wait = 0 / 0 }), false)
end)

return tests
