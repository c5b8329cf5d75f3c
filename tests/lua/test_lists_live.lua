--- test_lists_live.lua - lists and window counters, against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local tests, add = programs.tests(context, "lists")

local function nested(depth)
  local value = {}
  for _ = 2, depth do
    value = { value }
  end
  return value
end

add("pushes store the same bytes as set", function(client, namespace)
  local items = { 'a"\\\n\1\127/\195\169', "", "7", 7, 2.0, -0.5, 1e300, false, true, {}, { b = 1, a = { "]" } },
    runtime.integer("9007199254740993"), nested(127) }
  for i, item in ipairs(items) do
    check.returns({ i }, client.list_push("pushed", item))
  end
  assert(client.set("set", items))
  check.equal(context.call("GET", namespace .. ":pushed"), context.call("GET", namespace .. ":set"))
  check.truthy(client.compare_swap("pushed", items, items))
  check.returns({ #items }, client.list_length("pushed"))
  check.raises("nested too deeply", client.list_push, "pushed", nested(128))
  for _, item in ipairs(items) do
    check.returns({ item }, client.list_pop("pushed", "head"))
  end
  check.returns({ n = 1 }, client.list_pop("pushed"))
  check.equal(context.call("GET", namespace .. ":pushed"), "[]")
end)

add("an empty object is a list, null is an item, and the TTL stays", function(client, namespace)
  assert(client.set("l", {}, { ttl = 600 }))
  check.returns({ 1 }, client.list_push("l", "a"))
  context.call("VPUSH", namespace .. ":l", "null", "TYPE", "json")
  local null = client.get("l")[2]
  check.truthy(null ~= nil and client.list_pop("l") == null, "null was not popped")
  check.truthy(client.get_ttl("l") > 0)
  assert(client.set("object", { a = 1 }))
  check.returns({ nil, "key 'object' does not contain a list", "wrong_type", n = 3 }, client.list_push("object", 1))
end)

add("an item that is too large for a session's reply is popped", function(client)
  local item = string.rep("x", 1024 * 1024)
  check.returns({ 1 }, client.list_push("l", item))
  check.truthy(client.list_pop("l") == item)
  check.returns({ 0 }, client.list_length("l"))
end)

add("the same calls work on a Redis list", function(client, namespace)
  context.call("RPUSH", namespace .. ":l", "web1", "007")
  for i, item in ipairs({ "7", 2.5, true, { a = 1 } }) do
    check.returns({ i + 2 }, client.list_push("l", item))
  end
  check.returns({ 6 }, client.list_length("l"))
  check.returns({ '{"a":1}' }, client.list_pop("l"))
  for _, item in ipairs({ "web1", "007", 7, 2.5, "true" }) do
    check.returns({ item }, client.list_pop("l", "head"))
  end
  check.returns({ false }, client.exists("l"))
  check.returns({ 1 }, client.list_push("l", "\255", { redis_list = true }))
  check.equal(context.call("LRANGE", namespace .. ":l", "0", "-1"), { "\255" })
  assert(client.set("array", { 1 }))
  check.returns({ nil, "key 'array' does not contain a Redis list, which the option redis_list requires", "wrong_type", n = 3 },
    client.list_push("array", 2, { redis_list = true }))
end)

add("a window counter gets its TTL once", function(client)
  check.returns({ 1 }, client.increment("n", 1, { ttl = 600 }))
  check.returns({ -1 }, client.decrement("n", 2, { ttl = 6000 }))
  check.truthy(client.get_ttl("n") > 0 and client.get_ttl("n") <= 600)
  check.raises("bad argument #3 to 'increment' (more than 0 seconds", client.increment, "n", 1, { ttl = 0 })
  check.raises("bad argument #3 to 'decrement' (unknown option 'tll'", client.decrement, "n", 1, { tll = 5 })
  client.increment("short", 5, { ttl = 0.001 })
  context.advance(0.001)
  check.returns({ false }, client.exists("short"))
end)

return tests
