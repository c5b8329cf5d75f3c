--- test_results_live.lua - once and cached record any result; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local pack, unpack = runtime.pack, runtime.unpack

local run = context.unique("results")
local connect = context.connect_in(run)

local function returning(...)
  local results = pack(...)
  return function()
    return unpack(results, 1, results.n)
  end
end

local function all_bytes()
  local bytes = {}
  for i = 0, 255 do
    bytes[#bytes + 1] = string.char(i)
  end
  return table.concat(bytes)
end

local function nested(depth)
  local value = "bottom"
  for _ = 1, depth do
    value = { value }
  end
  return value
end

local function many_binary_strings()
  local strings = {}
  for i = 1, 3000 do
    strings[i] = "\255" .. i
  end
  return strings
end

local RESULTS = {
  pack({ out = "caf\233" }),
  pack(all_bytes()),
  pack({ [all_bytes()] = all_bytes() }),
  pack({ 1, 2, nil, 4, name = "mixed", [0] = 0, [1.5] = true, [false] = false }),
  pack({ runtime.INFINITY, -runtime.INFINITY, 0 / 0, runtime.STORED_ZERO, 0.1, context.MIN_INTEGER, require("state").null }),
  pack(nested(150)),
  pack(many_binary_strings()),
  pack({ ["holdfast.result"] = "i1;" }),
  pack(1, 2, 3),
  pack(true, nil, false, "caf\233", nil),
  pack({ "\255" }, { "\254" }),
}

return context.with_clients(connect, {
  { "once and cached return the same results to every caller", function(a, b)
    for i, results in ipairs(RESULTS) do
      local fn = returning(unpack(results, 1, results.n))
      check.returns(pack(results[1], true, unpack(results, 2, results.n)), a.once("once" .. i, fn))
      check.returns(pack(results[1], false, unpack(results, 2, results.n)), b.once("once" .. i, error))
      check.returns(results, a.cached("cached" .. i, 600, fn))
      check.returns(results, b.cached("cached" .. i, 600, error))
    end
    check.truthy(a.list(), "every key is readable")
  end },
  { "cycles and shared tables are recorded", function(a)
    local node = { name = "n" }
    node.self, node.list = node, { node, node }
    a.once("cycle", returning(node))
    local got = a.once("cycle", error)
    check.truthy(got.name == "n" and got.self == got and got.list[2] == got, "the same shape")
  end },
  { "a step whose result cannot be stored still runs only once", function(a)
    local large = ("x"):rep(9 * 1024 * 1024)
    for i, results in ipairs({ pack(print), pack({ file = io.stdout, [print] = 1, n = 1 }), pack(1, runtime.new_thread(), 3),
      pack(large), pack(1, large), pack(nested(5000)) }) do
      local first, ran = a.once("lossy" .. i, returning(unpack(results, 1, results.n)))
      check.truthy(first == results[1] and ran == true, "the first caller's result")
      check.equal(check.code_of(a.once("lossy" .. i, error)), "wrong_type", i)
    end
    check.returns({ nil, "the function returned a function, which cannot be stored", "refused", n = 3 },
      a.cached("no-cache", 60, returning({ print })))
    check.equal(a.exists("no-cache"), false)
  end },
  { "the key holds the first result, and further results never outlive it", function(a)
    a.once("k", returning("first", "second"), 600)
    check.returns({ "first" }, a.get("k"))
    check.truthy(a.get_ttl("k") > 0 and a.get_ttl("k:holdfast.results") > 0, "both TTLs")
    a.set("k", "other")
    check.returns({ "other", false }, a.once("k", error))
    a.delete("k")
    a.once("k", returning("first"))
    check.returns({ "first", false }, a.once("k", error))
    check.equal(a.keys("k*"), { "k" })
  end },
  { "malformed records are plain values, and a list is not overwritten", function(a)
    for _, text in ipairs({ "", "{", "s9;x", "s-3;", "r1;", "i99999999999999999999;", "?", ("{"):rep(5000) }) do
      a.set("odd", { ["holdfast.result"] = text })
      a.set("odd:holdfast.results", text)
      check.returns({ { ["holdfast.result"] = text }, false }, a.once("odd", error))
    end
    context.call("RPUSH", run .. ":list", "x")
    check.equal(select(3, a.once("list", error)), "wrong_type")
  end },
  { "a step that lost its lock is recorded, unless another worker's is", function(a, b)
    for i, results in ipairs({ pack("mine"), pack("mine", 2) }) do
      local function losing(key, meanwhile)
        return function()
          context.call("LOCK", "BREAK", run .. ":" .. key)
          meanwhile(key, returning("theirs"))
          return unpack(results)
        end
      end
      check.equal(a.once("alone" .. i, losing("alone" .. i, type)), "mine")
      check.returns(pack("mine", false, unpack(results, 2)), b.once("alone" .. i, error))
      check.equal(select(3, a.once("raced" .. i, losing("raced" .. i, b.once))), "lost")
      check.returns({ "theirs", false }, a.once("raced" .. i, error))
      check.equal(select(3, a.cached("stale" .. i, 60, losing("stale" .. i, type))), "lost")
      check.equal(a.exists("stale" .. i), false)
    end
  end },
  { "a step neither replaces a record nor writes its own key", function(a, b)
    local mentions = {
      function(key) a.set("current", run .. ":" .. key) end,
      function(key) a.with_lock(key, type, { reentrant = true }) end,
      function(key) a.transaction(function(tx) tx.set("seen", tx.get(key, 0)) end) end,
    }
    for i, mention in ipairs(mentions) do
      local key = "mentioned" .. i
      check.equal(select(3, a.once(key, function()
        mention(key)
        b.set(key, "theirs")
        return "mine"
      end)), "lost")
      check.equal(b.get(key), "theirs")
    end
    local writes = {
      function(key) a.set(key, "running") end,
      function(key) a.increment(key) end,
      function(key) a.revert(key) end,
      function(key) a.transaction(function(tx) tx.set("first", "a long value") tx.set(key, 1) end) end,
    }
    for i, write in ipairs(writes) do
      local key = "written" .. i
      check.contains(select(2, a.once(key, function() write(key) end)), "must not write its own key")
      check.equal(a.exists(key), false)
    end
  end },
})
