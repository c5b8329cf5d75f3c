--- test_versions_live.lua - the versions of keys, and reverts; against a cluster.
local context = ...
local check = context.check
local programs = require "programs"
local tests, add_test = programs.tests(context, "versions")

-- The test's client keeps the versions of its whole namespace.
local function add(name, fn, needs)
  add_test(name, function(s, namespace)
    check.returns({ true }, s.keep_versions(""))
    fn(s, namespace)
    s.stop_versions("")
  end, needs)
end

local function code_of(_, _, code)
  return code
end

-- -> the moment of the write
local function set(s, key, value, options)
  assert(s.set(key, value, options))
  return { revision = assert(s.versions(key, 1))[1].revision }
end

local function with(moment, options)
  options.revision = moment.revision
  return options
end

add("rules belong to a namespace", function(s, namespace)
  local inner = context.connect({ namespace = namespace .. ":in" })
  check.equal(inner.version_rules(), {})
  check.returns({ true }, inner.keep_versions("a", { last = 5, max_age = 90.5 }))
  check.returns({ true }, inner.keep_versions("a", { last = 7 }))
  local rules = inner.version_rules()
  check.equal({ #rules, rules[1].prefix, rules[1].last, rules[1].max_age }, { 1, "a", 7, 90.5 })
  check.equal(#s.version_rules(), 2)
  check.returns({ true, true }, inner.stop_versions("a"))
  check.returns({ true, false }, inner.stop_versions("a"))
end)

add("values keep their types in versions, get_at and revert", function(s)
  local values, moments = { "12", "", false, 0.5, context.MAX_INTEGER, { a = { 1 } } }, {}
  for i, value in ipairs(values) do
    moments[i] = set(s, "k", value)
  end
  local versions = s.versions("k")
  for i, value in ipairs(values) do
    check.equal({ versions[#values + 1 - i].value, versions[#values + 1 - i].has_value }, { value, true })
    check.returns({ value }, s.get_at("k", moments[i]))
    check.equal(s.revert("k", moments[i]).new, value)
    check.returns({ value }, s.get("k"))
  end
end)

add("a version names its author, and its time is a moment", function(s)
  assert(s.set("k", 1, { ttl = 600 }))
  context.advance(2)
  assert(s.set("k", 2))
  local v = s.versions("k")[2]
  check.equal({ v.user, v.event, v.type, v.ttl == 600, v.ephemeral, v.imported }, { "default", "set", "int", true, false, false })
  check.returns({ 1 }, s.get_at("k", { time = v.time }))
  check.returns({ 1 }, s.get_at("k", { ago = 1 }))
  check.returns({ 2 }, s.get_at("k", { ago = 0 }))
end)

add("a value that is not kept is not a missing key", function(s, namespace)
  local before = set(s, "other", 1)
  s.command("HSET", s.key("hash"), "f", "v")
  check.returns({ n = 1 }, s.get_at("hash", before))
  check.equal(code_of(s.get_at("hash", { ago = 0 })), "no_version")
  check.equal({ s.versions("hash")[1].type, s.versions("hash")[1].has_value }, { "hash", false })
  check.truthy(s.revert("hash", with(before, { dry_run = true })).problem)
  check.equal(code_of(s.revert("hash", before)), "refused")
  check.equal(code_of(s.get_at("other", { ago = 86400 })), "no_version")
  local leaked = set(s, "token", "leaked")
  set(s, "token", "new")
  check.returns({ 2 }, s.erase_versions("token"))
  check.equal(code_of(s.get_at("token", leaked)), "no_version")
  local raising = context.connect({ namespace = namespace, raise = true })
  check.equal(select(2, pcall(raising.get_at, "token", leaked)).code, "no_version")
end)

add("a revert is conditional and fenced", function(s)
  local first = set(s, "k", 1)
  set(s, "k", 2)
  local _, version = s.get_with_version("k")
  check.returns({ { key = "k", action = "set", version = version, old = 2, new = 1 } }, s.revert("k", { dry_run = true }))
  check.returns({ nil, "key 'k' does not have version 0 (if_version)", "refused", n = 3 }, s.revert("k", { if_version = 0 }))
  local lock = assert(s.hold("l"))
  check.equal(s.revert("k", with(first, { if_version = version, lock = lock })).new, 1)
  lock.release()
  check.equal(code_of(s.revert("k", { lock = lock })), "lost")
  check.equal(code_of(s.revert_prefix("k", { ago = 0, lock = lock })), "lost")
  check.equal({ s.get("k"), s.versions("k")[1].event }, { 1, "revert" })
end)

add("a change has its lifetimes", function(s)
  assert(s.set("k", 1, { ttl = 3600 }) and s.set("k", 2, { ttl = 60 }))
  local change = assert(s.revert("k", { dry_run = true }))
  check.truthy(change.old_ttl <= 60 and change.new_ttl > 60 and change.warning == nil)
end)

add("a prefix is reverted as its dry run showed", function(s)
  local good, map = set(s, "c:a", 1), { ["c:a"] = 2, outside = 1 }
  for i = 1, 150 do -- More than one page.
    map["c:new" .. i] = i
  end
  context.advance(2)
  assert(s.set_many(map))
  s.command("RPUSH", s.key("c:list"), "x")
  local plan = assert(s.revert_prefix("c:", with(good, { dry_run = true })))
  check.equal({ plan.changed, plan.skipped, #plan.changes, plan.changes[1].key, plan.changes[1].new }, { 151, 1, 152, "c:a", 1 })
  check.equal(s.revert_prefix("c:", { ago = 1, dry_run = true }).changes, plan.changes)
  check.equal(code_of(s.revert_prefix("c:", { revision = good.revision })), "refused")
  check.equal(code_of(s.revert_prefix("c:", with(good, { skip = true, if_unchanged = good.revision }))), "refused")
  check.returns({ { changed = 151, skipped = 1 } }, s.revert_prefix("c:", with(good, { skip = true, if_unchanged = plan.revision })))
  check.equal(s.list(), { ["c:a"] = 1, outside = 1 })
end)

add("a listing spans pages", function(s)
  for i = 1, 7 do
    assert(s.set("k", i .. ("x"):rep(1024 * 1024)))
  end
  local versions = s.versions("k")
  check.equal({ #versions, versions[7].value:sub(1, 1), #s.versions("k", 6) }, { 7, "1", 6 })
end)

add("a transaction reverts all of its keys or none", function(s, namespace)
  local first = set(s, "a", 1)
  assert(s.set_many({ a = 2, b = 2 }))
  check.equal(code_of(s.transaction(function(tx)
    tx.revert("a")
    tx.revert("b", { ago = 86400 })
  end)), "no_version")
  local n_runs = 0
  check.returns({ true, 2 }, s.transaction(function(tx)
    tx.revert("a")
    tx.revert("b", first)
    n_runs = n_runs + 1
    assert(n_runs > 1 or context.connect({ namespace = namespace }).set("a", 3))
    return tx.get("a")
  end))
  check.equal(s.list(), { a = 2 })
end)

add("a transaction's revert restores a TTL, and fails as a whole if its version is erased", function(s, namespace)
  assert(s.stop_versions("") and s.set("a", 1, { ttl = 600 }) and s.set("other", 1) and s.keep_versions("") and s.set("a", 2))
  check.returns({ true }, s.transaction(function(tx) tx.revert("a") end))
  check.equal({ s.get("a"), s.get_ttl("a") > 0, s.versions("a")[1].event }, { 1, true, "revert" })
  check.equal(code_of(s.transaction(function(tx)
    tx.set("b", "a longer value, which is written first")
    tx.revert("a")
    context.connect({ namespace = namespace }).erase_versions("a")
  end)), "no_version")
  check.equal(s.list(), { a = 1, other = 1 })
end)

add("a dry run reports a longer rule that keeps nothing", function(s)
  assert(s.keep_versions("c:secret", { last = 0 }))
  check.equal(s.revert_prefix("c:", { ago = 0, dry_run = true }).changes[1].key, "c:secret")
  s.stop_versions("c:secret")
end)

add("state.command routes VERSIONS and checks its namespace", function(s)
  set(s, "k", 1)
  set(s, "k", 2)
  check.truthy(s.command("VERSIONS", "REVERT", s.key("k"), "DRYRUN"))
  check.truthy(s.command("VERSIONS", "REVERT", s.key("k")))
  check.returns({ 1 }, s.get("k"))
  for _, verb in ipairs({ "KEEP", "STOP", "LIST", "KEYS", "GET", "DIFF", "REVERT", "REVERTPREFIX", "ERASE" }) do
    check.raises("does not add the namespace", s.command, "VERSIONS", verb, "k")
  end
end)

add("mistakes", function(s)
  check.raises("exactly one of the options revision, time and ago", s.get_at, "k")
  check.raises("exactly one of", s.revert, "k", { revision = 1, ago = 1 })
  check.raises("exactly one of", s.revert_prefix, "k", { dry_run = true })
  check.raises("#2 to 'get_at' (options (table) expected, got number)", s.get_at, "k", 5)
  check.raises("revision: non-negative integer expected, got -1", s.revert, "k", { revision = -1 })
  check.raises("unknown option 'dryrun'", s.revert, "k", { dryrun = true })
  check.raises("dry_run: boolean expected", s.revert_prefix, "k", { ago = 1, dry_run = 1 })
  check.raises("#1 to 'revert_prefix'", s.revert_prefix, nil, { ago = 1 })
  check.raises("last: integer from 0 to 10000", s.keep_versions, "k", { last = 10001 })
end)

return tests
