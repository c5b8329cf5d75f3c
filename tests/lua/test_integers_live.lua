--- test_integers_live.lua - no integer beyond 2^53 is rounded, whether or not Lua has integers; against a cluster.
-- Each test compares decimal text, or what a plain client reads, so that a rounded number cannot equal itself.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"
local programs = require "programs"

local integer = runtime.integer
local tests, add = programs.tests(context, "integers")

local ODD = "9007199254740993" -- 2^53 + 1, the first integer that no float holds.
local LARGE = { ODD, "-" .. ODD, "9007199254740994", "1234567890123456789", "9223372036854775807", "-9223372036854775808" }

add("a large integer is stored and read exactly", function(client, namespace)
  for _, text in ipairs(LARGE) do
    check.returns({ true }, client.set("k", integer(text)))
    local row = context.call("VGET", namespace .. ":k")
    check.equal({ row[1], row[2] }, { text, "int" })
    check.equal(tostring((client.get("k"))), text)
    check.equal(tostring(client.get_all().k), text)
    context.call("SET", namespace .. ":raw", text)
    check.equal(tostring((client.get("raw"))), text)
  end
end)

add("integers up to 2^53 are plain numbers, and a larger float stays a float", function(client, namespace)
  for _, text in ipairs({ "9007199254740992", "-9007199254740992", "9007199254740991", "100000000000000" }) do
    client.set("k", tonumber(text))
    local row = context.call("VGET", namespace .. ":k")
    check.equal({ row[1], row[2] }, { text, "int" })
    check.returns({ tonumber(text) }, client.get("k"))
  end
  for _, float in ipairs({ 2 ^ 53 + 2, -2 ^ 63, 2 ^ 64 }) do
    client.set("k", float)
    check.equal(context.call("VGET", namespace .. ":k")[2], "float")
    check.returns({ float }, client.get("k"))
    client.set("k", { float })
    check.returns({ { float } }, client.get("k"))
  end
end)

add("large integers inside JSON survive an update of another field", function(client, namespace)
  local ids = '{"ids":[' .. table.concat(LARGE, ",") .. '],"n":'
  context.call("VSET", namespace .. ":k", ids .. "1}", "TYPE", "json")
  check.truthy(client.atomic_update("k", function(value)
    value.n = value.n + 1
    return value
  end))
  check.equal(context.call("GET", namespace .. ":k"), ids .. "2}")
  for i, text in ipairs(LARGE) do
    check.equal(tostring(client.get("k").ids[i]), text)
    check.returns({ 1 }, client.list_push("list", integer(text)))
    check.equal(tostring((client.list_pop("list"))), text)
  end
end)

add("a counter passes 2^53 in both directions", function(client)
  client.set("n", 9007199254740991)
  check.returns({ 9007199254740992 }, client.increment("n"))
  check.equal(tostring((client.increment("n"))), ODD)
  check.equal(tostring((client.increment("n", 2))), "9007199254740995")
  check.returns({ 2 }, client.decrement("n", integer(ODD)))
  check.equal(tostring((client.increment("n", integer(ODD), { ttl = 600 }))), "9007199254740995")
  check.equal(tostring((client.decrement("n", "18014398509481988"))), "-" .. ODD)
  check.returns({ -9007199254740992 }, client.increment("n"))
end)

add("a transaction counts past 2^53 exactly", function(client, namespace)
  client.set("n", 9007199254740992)
  local ok, first, second = client.transaction(function(tx)
    tx.set("copy", integer(ODD))
    return tx.increment("n"), tx.increment("copy", integer(ODD))
  end)
  check.equal({ ok, tostring(first), tostring(second) }, { true, ODD, "18014398509481986" })
  check.equal(context.call("MGET", namespace .. ":n", namespace .. ":copy"), { ODD, "18014398509481986" })
end)

add("a plain number beyond 2^53 is no increment", function(client)
  check.raises("bad argument #2 to 'increment'", client.increment, "n", 2 ^ 53 + 2)
  check.raises("bad argument #2 to 'decrement'", client.decrement, "n", -2 ^ 60)
  check.returns({ false }, client.exists("n"))
end, "big_integers")

add("comparisons tell neighbors apart", function(client)
  local stored, neighbor = integer("9223372036854775806"), integer("9223372036854775805")
  client.set("k", stored)
  check.returns({ false }, client.compare_swap("k", neighbor, 0))
  check.equal(select(3, client.wait("k", neighbor, 0)), "timeout")
  check.returns({ stored }, client.wait("k", stored, 0))
  check.returns({ false }, client.changed("k", stored))
  check.returns({ true }, client.changed("k", neighbor))
  check.returns({ true }, client.compare_swap("k", neighbor, 0))
  client.set("k", integer(ODD))
  check.equal(select(3, client.wait("k", 2 ^ 53, 0)), "timeout")
end)

add("a large integer is a key as its digits", function(client)
  for _, text in ipairs({ ODD, "9007199254740992", "123456789012345" }) do
    check.returns({ true }, client.set(integer(text), 1))
    check.returns({ 1 }, client.get(text))
  end
end)

add("once and cached record large integers", function(client)
  local n = integer(ODD)
  local function results()
    return { id = n, [1] = context.MIN_INTEGER, [n] = true }, n -- JSON cannot express this table.
  end
  client.once("once", results)
  client.cached("cached", 600, results)
  local recorded, ran, second = client.once("once", error)
  local cached, cached_second = client.cached("cached", 600, error)
  check.equal({ recorded, second, ran }, { (results()), n, false })
  check.equal({ cached, cached_second }, { results() })
  client.once("plain", function() return n end)
  check.equal(tostring((client.once("plain", error))), ODD)
end)

add("a reply beyond 2^53 is exact", function(_, namespace)
  for _, text in ipairs(LARGE) do
    context.call("DEL", namespace .. ":n")
    check.equal(tostring(context.call("INCRBY", namespace .. ":n", text)), text)
  end
end)

-- No test cluster reaches such tokens and versions, so the next tests use the fake.
local function answering(replies)
  local state, wire = fake.new()
  function wire.answer(name, verb)
    return true, verb == "RELEASE" and 1 or replies[name]
  end
  return state, wire
end

local function sent(wire, text)
  local calls = table.concat(wire.calls, "\n")
  check.truthy(calls:find(text, 1, true), "'" .. text .. "' in " .. calls)
end

add("a large fencing token reaches the cluster exactly", function()
  local state, wire = answering({ LOCK = { "held", integer(ODD), 1, 1 }, GUARD = 1 })
  local lock = state.hold("l")
  check.equal("token " .. lock.token, "token " .. ODD)
  check.returns({ true }, state.set("k", 1, { lock = lock }))
  sent(wire, "w GUARD l " .. ODD .. " VSET k 1")
  lock.release()
  sent(wire, "w LOCK RELEASE l - TOKEN " .. ODD)
  local election = state.election("e", "me")
  check.truthy(election.campaign())
  check.equal(tostring(election.epoch()), ODD)
  sent(wire, '{"epoch":' .. ODD .. ',"id":"me"}')
end)

add("a large version reaches the cluster exactly", function()
  local state, wire = answering({ VGET = { "1", "int", integer(ODD), -1 }, VSET = 1, EVAL = 1, DBSIZE = 0, INFO = "revision:" .. ODD })
  local _, version = state.get_with_version("k")
  check.equal(tostring(version), ODD)
  check.returns({ true }, state.set("k", 2, { if_version = version }))
  sent(wire, "w VSET k 2 TYPE int IFVER " .. ODD)
  check.returns({ 3 }, state.atomic_update("k", function() return 3 end))
  sent(wire, "w VSET k 3 TYPE int IFVER " .. ODD)
  check.truthy(state.transaction(function(tx) tx.increment("k") end))
  sent(wire, " k " .. ODD .. " ")
  check.equal(tostring(state.stats().revision), ODD)
end)

add("wait and watch continue from a large version", function()
  local state, wire = fake.new()
  function wire.answer(name)
    if name == "VGET" then
      return true, { "1", "int", integer(ODD), -1 }
    end
    return false, "NOPERM", "denied"
  end
  state.wait("k", 2)
  sent(wire, "WAITFOR k VERSION " .. ODD)
  state.watch("k", error, { from = 9007199254740992 })
  sent(wire, "FROM " .. ODD)
  state.watch("k", error, { from = integer("9007199254740994") })
  sent(wire, "FROM 9007199254740995")
end)

return tests
