--- test_calls_live.lua - every call against a cluster (HOLDFAST_NODES).
local context = ...
local check, runtime = context.check, context.runtime
local core, module = context.transport, require "state"

local tests, add = require("programs").tests(context, "test")

add("values keep their type", function(s)
  for _, value in ipairs({ "", "text", "\0\r\n\255", "12", 0, -5, context.MAX_INTEGER, context.MIN_INTEGER, 0.1, 3.0, runtime.STORED_ZERO,
    1e22, runtime.INFINITY, true, false, {}, { 1, 2.5, "x", { a = {} } }, { b = 1, a = { true, false } } }) do
    check.returns({ true }, s.set("k", value))
    check.returns({ value }, s.get("k"))
    check.returns({ value }, s.get("k", "default"))
  end
end)

add("an error in the caller's own function", function(s)
  local function fails()
    error("mine", 0)
  end
  s.set("k", 1)
  check.raises("mine", s.atomic_update, "k", fails)
  check.raises("mine", s.transaction, fails)
  check.equal(s.get("k"), 1)
  local function answers(result, message, code)
    check.truthy(result == nil and message:find("mine", 1, true) and code == "failed", message)
  end
  answers(s.with_lock("l", fails))
  check.equal(s.is_locked("l"), false)
  answers(s.cached("c", 60, fails))
  answers(s.once("o", fails))
  check.returns({ "done", true }, s.once("o", function() return "done" end))
end)

add("large values and keys of any bytes", function(s)
  local large = string.rep("0123456789abcdef", 65536)
  check.returns({ true }, s.set("k", large))
  check.truthy(s.get("k") == large)
  local key = string.rep("k", 60000) .. "\0\r\n\255*"
  check.returns({ true }, s.set(key, 1))
  check.returns({ 1 }, s.get(key))
  check.returns({ { "k", key } }, s.keys())
end)

add("a value past the limit is too large", function(s)
  -- From 20 MiB, the node reads a part, replies and closes the connection.
  for _, mib in ipairs(runtime.has.full and { 9, 20, 20, 20, 20, 20, 20, 70 } or { 9, 20 }) do
    local ok, message, code = s.set("k", string.rep("x", mib * 1024 * 1024))
    check.equal({ ok, code }, { nil, "too_large" }, tostring(message))
  end
  check.returns({ false }, s.exists("k"))
end, "slow")

add("conditions of set", function(s)
  local function refused(why)
    return { false, "key 'k' " .. why, "refused" }
  end
  check.returns(refused("does not exist (if_present)"), s.set("k", 1, { if_present = true }))
  check.returns(refused("does not have version 5 (if_version)"), s.set("k", 1, { if_version = 5 }))
  check.returns({ true }, s.set("k", 1, { if_version = 0 }))
  check.returns(refused("already exists (if_absent)"), s.set("k", 2, { if_absent = true }))
  local value, version = s.get_with_version("k")
  check.equal(value, 1)
  check.returns({ true }, s.set("k", 2, { if_version = version }))
  check.returns(refused("does not have version " .. version .. " (if_version)"), s.set("k", 3, { if_version = version }))
  local _, later = s.get_with_version("k")
  check.truthy(later > version)
  check.returns({ true }, s.set("k", 4, { if_present = true }))
end)

add("time to live", function(s)
  check.returns({ -2 }, s.get_ttl("k"))
  s.set("k", 1)
  check.returns({ -1 }, s.ttl("k"))
  check.returns({ true }, s.set_ttl("k", 100.5))
  check.returns({ 100.5 }, s.get_ttl("k"))
  check.returns({ true }, s.set_ttl("k", 0))
  check.returns({ -1 }, s.get_ttl("k"))
  check.returns({ true }, s.set_ttl("k", 0))
  check.returns({ false, "key not found: x" }, s.set_ttl("x", 0))
  check.returns({ false, "key not found: x" }, s.set_ttl("x", 5))
  s.set("k", 1, { ttl = 100 })
  check.truthy(s.get_ttl("k") > 90)
  s.set("k", 1) -- A plain set clears it.
  check.returns({ -1 }, s.get_ttl("k"))
end)

add("what changes a value keeps its time to live", function(s)
  s.set("n", 1, { ttl = 100 })
  s.increment("n")
  s.set("s", "a", { ttl = 100 })
  s.append("s", "b")
  s.set("l", {}, { ttl = 100 })
  s.list_push("l", 1)
  s.set("c", 1, { ttl = 100 })
  s.compare_swap("c", 1, 2)
  s.set("u", 1, { ttl = 100 })
  s.atomic_update("u", function(value) return value + 1 end)
  s.set("d", 1, { ttl = 100 })
  s.changed("d", 2)
  for _, key in ipairs({ "n", "s", "l", "c", "u", "d" }) do
    check.truthy(s.get_ttl(key) > 90, key)
  end
  check.returns({ true }, s.compare_swap("c", 2, 3, { ttl = 5 }))
  check.truthy(s.get_ttl("c") <= 5)
end)

add("counters", function(s)
  check.returns({ 1 }, s.increment("n"))
  check.returns({ 11 }, s.increment("n", 10))
  check.returns({ 10 }, s.decrement("n"))
  check.returns({ 10.5 }, s.atomic_increment("n", 0.5))
  check.returns({ 11.0 }, s.increment("n", 0.5))
  check.returns({ 12.0 }, s.increment("n"))
  check.returns({ 12.0 }, s.get("n"))
  s.set("text", "41")
  check.returns({ 42 }, s.increment("text"))
  check.returns({ -3 }, s.decrement("fresh", 3))
  check.returns({ 0.5 }, s.increment("float", 0.5))
end)

add("counters refuse what is no number, and overflow", function(s)
  for _, value in ipairs({ "text", "", true, { 1 } }) do
    s.set("k", value)
    check.returns({ nil, "key 'k' does not contain a number", "wrong_type", n = 3 }, s.increment("k"))
    check.returns({ value }, s.get("k"))
  end
  s.set("k", context.MAX_INTEGER)
  local got, message, code = s.increment("k")
  check.equal({ got, code }, { nil, "refused" }, tostring(message))
  check.returns({ context.MAX_INTEGER }, s.get("k"))
  s.set("k", context.MIN_INTEGER)
  check.equal(select(3, s.decrement("k")), "refused")
  if runtime.has.integers then -- Elsewhere, such an increment is an invalid argument.
    s.set("k", 1.7e308)
    check.equal(select(3, s.increment("k", 1.7e308)), "refused")
    check.returns({ 1.7e308 }, s.get("k"))
  end
end)

add("append", function(s)
  check.returns({ 1 }, s.append("k", "a", ", "))
  check.returns({ 4 }, s.append("k", "b", ", "))
  check.returns({ 5 }, s.append("k", 7))
  check.returns({ "a, b7" }, s.get("k"))
  check.returns({ 0 }, s.append("e", ""))
end)

add("compare_swap compares type and value", function(s)
  check.returns({ true }, s.compare_swap("k", nil, nil))
  check.returns({ false }, s.compare_swap("k", 1, 2))
  check.returns({ true }, s.compare_swap("k", nil, 1))
  check.returns({ false }, s.compare_swap("k", nil, 1))
  check.returns({ false }, s.compare_swap("k", nil, nil))
  for _, old in ipairs({ "1", runtime.has.integers and 1.0 or 1.5, true, { 1 }, 2 }) do
    check.returns({ false }, s.compare_and_swap("k", old, 5))
  end
  check.returns({ true }, s.compare_swap("k", 1, { b = 1, a = { 2 } }))
  check.returns({ true }, s.compare_swap("k", { a = { 2 }, b = 1 }, 0.5))
  check.returns({ true }, s.compare_swap("k", 0.5, false))
  check.returns({ true }, s.compare_swap("k", false, nil))
  check.returns({ false }, s.exists("k"))
end)

add("keys, list, get_all and clear see their namespace only", function(s, namespace)
  local other = context.connect({ namespace = namespace .. "-other*" })
  other.set("a1", "theirs")
  for i = 3, 1, -1 do
    s.set("a" .. i, i)
  end
  s.set("b*", true)
  s.set("b[x]", "x")
  check.returns({ { "a1", "a2", "a3", "b*", "b[x]" } }, s.keys())
  check.returns({ { "a1", "a3" } }, s.keys("a[13]"))
  check.returns({ { "b*" } }, s.keys("b\\*"))
  check.returns({ { a1 = 1, a2 = 2, a3 = 3 } }, s.list("a"))
  check.returns({ { ["b[x]"] = "x" } }, s.list("b["))
  check.returns({ { a1 = 1, a2 = 2, a3 = 3, ["b*"] = true, ["b[x]"] = "x" } }, s.get_all())
  check.returns({ true, 3 }, s.clear("a?"))
  check.returns({ { "b*", "b[x]" } }, s.keys())
  check.returns({ true, 2 }, s.clear())
  check.returns({ { a1 = "theirs" } }, other.get_all())
  other.clear()
end)

add("more bytes than one reply may have", function(s)
  local large = string.rep("x", 7 * 1024 * 1024)
  for i = 1, 10 do
    check.returns({ true }, s.set("k" .. i, large))
  end
  s.set("k11", "small")
  local map = check.truthy(s.get_all())
  for i = 1, 10 do
    check.truthy(map["k" .. i] == large)
  end
  check.equal(map.k11, "small")
end, "full")

add("values of plain clients read as numbers where they are ones", function(client, namespace)
  for text, value in pairs({ ["5"] = 5, ["0.5"] = 0.5, ["05"] = "05", ["v1"] = "v1", ["1.50"] = "1.50" }) do
    context.call("SET", namespace .. ":k", text)
    check.returns({ value }, client.get("k"))
    check.returns({ true }, client.compare_swap("k", value, "swapped"))
  end
  context.call("SET", namespace .. ":k", "5")
  check.returns({ false }, client.changed("k", 5))
  check.returns({ 6 }, client.increment("k"))
  client.set("t", { b = 1, a = { 0.1 } })
  check.equal(context.call("GET", namespace .. ":t"), "{\"a\":[0.1],\"b\":1}")
  client.set("t", 0.1)
  check.equal(context.call("GET", namespace .. ":t"), "0.1")
  client.set("t", true)
  check.equal(context.call("GET", namespace .. ":t"), "true")
end)

add("stats", function(s)
  local before = check.truthy(s.stats())
  s.set("k", 1)
  local after = check.truthy(s.stats())
  check.truthy(after.total_keys >= 1)
  check.truthy(after.revision > before.revision, "revision " .. after.revision)
  check.equal(after.backend, "holdfast")
  check.truthy(#after.nodes >= 1)
  check.truthy(after.leader:find(":", 1, true), "leader " .. after.leader)
  for _, name in ipairs({ "expired_keys", "active_locks", "db_size_bytes", "total_size" }) do
    check.truthy(runtime.is_integer(after[name]), name)
  end
end)

add("the module itself connects at its first call", function(_, key)
  check.returns({ true }, module.set(key, 1))
  check.returns({ 1 }, module.get(key))
  module.close()
  check.returns({ true, true }, module.delete(key))
  module.close()
end)

add("no node: unavailable, within the deadline", function()
  local client = context.connect({ nodes = "127.0.0.1:1,127.0.0.1:2", timeout = 0.3 })
  local before = core.now_ms()
  local value, message, code = client.get("k", "default")
  check.equal({ value, code }, { nil, "unavailable" }, tostring(message))
  check.equal(select(3, client.set("k", 1)), "unavailable")
  check.equal(select(3, client.atomic_update("k", function() return 1 end)), "unavailable")
  check.truthy(core.now_ms() - before < 15000, "took " .. core.now_ms() - before .. " ms")
end)

return tests
