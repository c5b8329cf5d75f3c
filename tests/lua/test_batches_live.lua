--- test_batches_live.lua - get_many, set_many and scan; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"
local tests, add = programs.tests(context, "batches")

local function numbered(prefix, n)
  local map, keys = {}, {}
  for i = 1, n do
    map[prefix .. i], keys[i] = i, prefix .. i
  end
  return map, keys
end

local function scanned(s, prefix)
  local map = {}
  for key, value in s.scan(prefix) do
    check.equal(map[key], nil, "a second " .. key)
    map[key] = value
  end
  return map
end

add("values keep their types, and missing keys are absent", function(s)
  local map = { text = "1", no = false, float = 0.5, big = context.MAX_INTEGER, table = { a = { 1 } }, [7] = "seven" }
  check.returns({ true }, s.set_many(map))
  s.command("HSET", s.key("hash"), "f", "v")
  check.returns({ map }, s.get_many({ "text", "no", "missing", "float", "big", "table", 7, "hash", "text" }))
  check.returns({ true }, s.set_many({}))
  check.returns({ {} }, s.get_many({}))
end)

add("set_many takes a TTL and a lock", function(s)
  local lock = assert(s.hold("l"))
  check.returns({ true }, s.set_many({ a = 1, b = 2 }, { ttl = 600, lock = lock }))
  check.returns({ true }, s.set_many({ c = 3 }, { ttl = 600 }))
  check.truthy(s.get_ttl("a") > 0 and s.get_ttl("b") > 0 and s.get_ttl("c") > 0, "the TTLs")
  lock.release()
  check.equal(select(3, s.set_many({ a = 0, b = 0 }, { lock = lock })), "lost")
  check.returns({ { a = 1, b = 2 } }, s.get_many({ "a", "b" }))
end)

add("a value that is too large changes no key", function(s)
  local map = numbered("k", 50)
  map.k25 = ("x"):rep(8 * 1024 * 1024 + 1)
  check.equal(select(3, s.set_many(map)), "too_large")
  check.equal(s.keys(), {})
end)

add("limits and mistakes", function(s, namespace)
  local map, keys = numbered("k", 1000)
  check.returns({ true }, s.set_many(map))
  check.returns({ map }, s.get_many(keys))
  map, keys = numbered("k", 1001)
  check.returns({ nil, "set_many got 1001 keys (limit: 1000); split them into several calls", "too_large", n = 3 }, s.set_many(map))
  check.raises("get_many got 1001 keys (limit: 1000)", context.connect({ namespace = namespace, raise = true }).get_many, keys)
  check.raises("#1 to 'get_many' (array of keys expected, got string)", s.get_many, "k")
  check.raises("array of keys without gaps", s.get_many, { a = true })
  check.raises("#1 to 'get_many' (the key is empty)", s.get_many, { "" })
  check.raises("#1 to 'set_many' (key 'f': ", s.set_many, { f = print })
  check.raises("key '1': given twice", s.set_many, { 1, ["1"] = 2 })
  check.raises("unknown option 'if_absent'", s.set_many, { a = 1 }, { if_absent = true })
end)

add("a reader never sees half of a set_many", function(s, namespace)
  s.set_many({ a = 0, b = 0 })
  local finish = programs.spawn_many(context, namespace, 1, "for i = 1, 100 do assert(state.set_many({ a = i, b = i })) end")
  context.until_true(function()
    local map = s.get_many({ "a", "b" })
    check.equal(map.a, map.b)
    return map.a == 100
  end, "the last write")
  finish()
end)

add("scan returns each key of a prefix once", function(s)
  local map = numbered("*[a]", 1000)
  s.set_many(map)
  s.set_many({ ax = 1, ["*[a]false"] = false })
  s.command("HSET", s.key("*[a]hash"), "f", "v")
  map["*[a]false"] = false
  check.equal(scanned(s, "*[a]"), map)
  check.equal(scanned(s, "none"), {})
  map.ax = 1
  check.equal(scanned(s), map)
end)

add("scan reads large values in batches, and skips keys that are gone", function(s)
  local large = ("x"):rep(2 * 1024 * 1024 + 1)
  s.set_many({ a = large, b = large, c = large })
  local count = 0
  for _, value in s.scan() do
    count = count + 1
    check.equal(#value, #large)
    s.clear()
  end
  check.equal(count, 1)
end)

add("list reads several pages, and skips other types", function(s)
  local large = ("x"):rep(2 * 1024 * 1024 + 1)
  local map = { ["?a"] = large, ["?b"] = large, ["?c"] = large, ["?false"] = false }
  s.set_many(map)
  s.set("other", 1)
  s.command("HSET", s.key("?hash"), "f", "v")
  check.returns({ map }, s.list("?"))
end)

add("a watch with initial lists the keys, and then misses no change", function(s)
  s.set_many({ ["c:b"] = false, ["c:a"] = 1, other = 3 })
  s.command("HSET", s.key("c:hash"), "f", "v")
  local seen = {}
  local version = s.watch("c:", function(change)
    seen[#seen + 1] = change.event .. " " .. tostring(change.key) .. " " .. tostring(change.omitted or change.value)
    if #seen == 1 then
      s.set("c:0", 2)
      s.delete("c:b")
    end
    return change.event ~= "del"
  end, { initial = true, values = true, timeout = 60 })
  check.truthy(version)
  check.equal(seen, { "existing c:a 1", "existing c:b false", "existing c:hash wrong_type", "listed nil nil",
    "set c:0 2", "del c:b nil" })
  seen = {}
  s.watch("c:", function(change)
    seen[#seen + 1] = change.key
    return #seen < 2
  end, { initial = true })
  check.equal(seen, { "c:0", "c:a" })
  check.raises("cannot be combined", s.watch, "c:", print, { initial = true, from = 1 })
end)

add("a failure of scan is raised, even without the option raise", function()
  local state, wire = require("fake").new()
  state.set("k", 1)
  local failures = { SCAN = true, VMGET = true }
  function wire.answer(command)
    if failures[command] then
      failures[command] = nil
      return false, "no node", "unavailable"
    end
    return command == "SCAN" or nil, { "0", { "k" } }
  end
  local next_pair = state.scan()
  for _ = 1, 2 do
    local ok, err = runtime.pcall(next_pair)
    check.equal({ ok, err.code, err.message }, { false, "unavailable", "no node" })
  end
  check.returns({ "k", 1 }, next_pair())
  check.equal(next_pair(), nil)
end)

return tests
