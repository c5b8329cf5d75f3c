--- test_watching_live.lua - watch: its changes and values, resuming within a version, and long outages.
local context = ...
local check = context.check
local fake = require "fake"
local programs = require "programs"

local tests, add = programs.tests(context, "watching")

local function now(client)
  return assert(client.watch("", function() end, { timeout = 0 }))
end

-- -> the first n changes after a version, and the version to resume from
local function take(client, n, from, values)
  local changes = {}
  local last = assert(client.watch("", function(change)
    changes[#changes + 1] = { change.event, value = change.value, omitted = change.omitted, more = change.more }
    return #changes < n
  end, { from = from, values = values, timeout = 60 }))
  return changes, last
end

add("every change, the ones that were and the one to come", function(a)
  local start = a.watch("k", print, { timeout = 0 })
  check.truthy(context.runtime.is_integer(start), start)
  a.set("k:1", "x")
  a.increment("k:2")
  a.set("other", "x")
  a.delete("k:1")
  a.set_with_ttl("k:3", "x", 0.3)
  local heard, versions = {}, {}
  local last = a.watch("k:", function(change)
    heard[#heard + 1] = change.event .. " " .. change.key
    versions[#versions + 1] = change.version
    return change.event ~= "expired"
  end, { from = start, timeout = 60 })
  check.equal(heard, { "set k:1", "incrby k:2", "del k:1", "set k:3", "expire k:3", "expired k:3" })
  check.equal(last, versions[#versions])
  a.set("k:4", "x")
  check.truthy(a.watch("k:", function(change)
    heard[#heard + 1] = change.event .. " " .. change.key
    return false
  end, { from = last, timeout = 60 }) > last)
  check.equal(heard[#heard], "set k:4")
end, "real_clock")

add("the end of the time, and a past that nobody knows", function(a)
  local start = a.watch("", function() return true end, { timeout = 0 })
  check.truthy(a.watch("none", print, { from = start, timeout = 0.05 }) >= start)
  local version, _, code = a.watch("none", print, { from = 0, timeout = 0 })
  check.truthy(version or code == "refused", code) -- As long as the cluster is young it knows all.
end, "real_clock")

add("each change has the value of its version, or a reason", function(client, namespace)
  local start, large = now(client), string.rep("x", 70000)
  client.set("k", { a = 1 })
  client.set("k", false)
  client.delete("k")
  client.increment("k", 2)
  context.call("RPUSH", namespace .. ":l", "x")
  context.call("SADD", namespace .. ":s", "x")
  context.call("ZADD", namespace .. ":z", "1", "x")
  context.call("XADD", namespace .. ":x", "*", "f", "x")
  client.set("large", large .. "old")
  client.set("large", large)
  check.equal(take(client, 10, start, true), {
    { "set", value = { a = 1 } }, { "set", value = false }, { "del" }, { "incrby", value = 2 },
    { "rpush", omitted = "wrong_type" }, { "sadd", omitted = "wrong_type" }, { "zadd", omitted = "wrong_type" },
    { "xadd", omitted = "wrong_type" }, { "set", omitted = "too_large" }, { "set", value = large },
  })
  check.equal(take(client, 1, start), { { "set" } })
end)

add("a watch that ends within a version resumes with the rest of it", function(client, namespace)
  client.set("a", 1)
  local start = now(client)
  context.call("RENAME", namespace .. ":a", namespace .. ":b")
  client.delete("b")
  local changes, renamed = take(client, 1, start)
  check.equal(changes, { { "rename_from", more = true } })
  check.equal({ take(client, 1, renamed, true) }, { { { "rename_to", value = 1 } }, renamed })
  check.equal(take(client, 1, renamed), { { "del" } })
end)

-- A client whose cluster is unavailable from the second request until a time of the fake clock.
local function with_outage(until_ms)
  local state, wire = fake.new()
  wire.answer = function()
    if #wire.calls == 1 then
      return true, { {}, 8 }
    elseif wire.now_ms < until_ms then
      wire.now_ms = wire.now_ms + 5000
      return false, "no leader", "unavailable"
    end
    return true, { { { 9, "set", "k" } }, 10 }
  end
  return state, wire
end

add("a watch that has started outlasts an outage until its timeout", function()
  local function stop() return false end
  local state, wire = with_outage(600000)
  check.returns({ 9 }, state.watch("k", stop))
  check.equal(wire.calls[#wire.calls], "r HISTORY k FROM 8 BLOCK 10000")
  state = with_outage(600000)
  check.returns({ nil, "no leader", "unavailable", 7, n = 4 }, state.watch("k", stop, { timeout = 60 }))
  check.returns({ nil, "no leader", "unavailable", 7, n = 4 }, state.watch("k", stop, { from = 7 }))
end)

return tests
