--- test_sloth_live.lua - `as_state` and `adopt` in every Lua. Both change globals, so each program is a process.
local context = ...
local check = context.check
local programs = require "programs"

local WORKERS, finish = programs.WORKERS, programs.finish
local tests, add = programs.tests(context, "sloth")

-- Runs source text after a call of the module's function `name`. -> the output
local function run_after(name, namespace, source)
  local prelude = 'local state = require("holdfast").%s() state.configure({ timeout = 60 }) io.stdout:setvbuf("no") '
  return finish((programs.spawn(context, namespace, prelude:format(name) .. source)))
end

add("as_state keeps types, defaults and TTLs, and raises failures", function(client, namespace)
  assert(client.lock("taken"))
  client.command("MSET", client.key("old"), "1e+06", client.key("older"), "1.798596e+09")
  check.equal(run_after("as_state", namespace, [[
    state.set("config", { debug = true }, 3600)
    state.set("n", 1000000)
    state.set("text", "1e+06")
    print(state.get("config").debug, state.get_ttl("config") > 3000, state.increment("n"), state.get("text"))
    print(state.get("missing", "default"), state.get("missing"))
    print(state.get("older"), state.compare_swap("old", 5, 6), state.compare_swap("old", state.get("old"), 7), state.get("old"))
    print((state.try_lock("taken", 30)), (pcall(state.lock, "taken", 0.01)), (state.lock("free", 60)), state.unlock("free"))
    local function code(...) return select(2, pcall(...)).code end
    print(code(state.increment, "config"), code(state.lock, "taken", "me", 30), code(state.with_lock, "taken", error, 0.01))
    print(code(state.with_lock, "free", error), code(state.queue("queue").take, 0))
  ]]), "true\ttrue\t1000001\t1e+06\ndefault\tnil\n1798596000\tfalse\ttrue\t7\nfalse\tfalse\ttrue\ttrue\n"
    .. "wrong_type\trefused\ttimeout\nfailed\ttimeout\n")
end, "real_clock")

add("adopt loses no data and no TTL", function(client, namespace)
  client.command("SET", client.key("old"), "1e+06")
  check.equal(run_after("adopt", namespace, [[
    local lock = assert(state.hold("lock"))
    state.set("config", { debug = true }, 3600)
    state.set_with_ttl("list", { 1, 2 }, 3600)
    state.set_with_ttl("fenced", "text", 3600, { lock = lock })
    state.set("n", 1000000)
    state.set("object", setmetatable({}, { __tostring = function() return "text" end }))
    assert(state.get("object") == "text")
    print(state.get("config"), state.get("list"), state.increment("n"), state.increment("old"), state.increment("half", 0.5))
  ]]), '{"debug":true}\t[1,2]\t1000001\t1000001\t0.5\n')
  check.returns({ { debug = true } }, client.get("config"))
  for _, key in ipairs({ "config", "list", "fenced" }) do
    check.truthy(client.get_ttl(key) > 3000, key)
  end
end)

add("adopt does not take the count of gsub as a TTL, and warns once", function(client, namespace)
  local output = run_after("adopt", namespace, [[
    state.set_with_ttl("short", "text", 50)
    for _ = 1, 2 do state.set("version", ("v1\n"):gsub("\n", "")) end
    state.set("long", "text", 60)
  ]])
  check.truthy(output:find("^holdfast: [^\n]*:2: state.set: the third argument, 1, is ignored[^\n]*\n$"), output)
  check.equal(client.get_ttl("version"), -1)
  check.truthy(client.get_ttl("short") > 0 and client.get_ttl("long") > 0)
end)

add("adopt raises each failure", function(client, namespace)
  client.set("text", "kept")
  check.equal(run_after("adopt", namespace, [[
    local function code(...) return select(2, pcall(...)).code end
    print(state.get("missing"))
    print(code(state.increment, "text"), code(state.set, "text", { print }), code(state.list_push, "text", 1))
    print(code(state.with_lock, "lock", error))
  ]]), "nil\tkey not found: missing\nwrong_type\twrong_type\twrong_type\nfailed\n")
  check.returns({ "kept" }, client.get("text"))
end)

add("the counters of many processes lose nothing", function(client, namespace)
  programs.spawn_many(context, namespace, WORKERS, [[
    for i = 1, 40 do
      assert(state.increment("n"))
      assert(state.list_push("l", i) > 0)
      assert(state.atomic_update("t", function(t) t = t or { n = 0 } t.n = t.n + 1 return t end))
    end]])()
  check.returns({ 40 * WORKERS }, client.get("n"))
  check.returns({ 40 * WORKERS }, client.list_length("l"))
  check.returns({ { n = 40 * WORKERS } }, client.get("t"))
end)

return tests
