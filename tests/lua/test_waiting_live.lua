--- test_waiting_live.lua - wait, against a cluster.
local context = ...
local check = context.check

local run = context.unique("waiting")
local connect = context.connect_in(run)

return context.with_clients(connect, {
  { "what is there already, and what does not come", function(a)
    a.set("table", { 1, { deep = true } })
    check.returns({ { 1, { deep = true } } }, a.wait("table", { 1, { deep = true } }))
    a.set("no", false)
    check.returns({ false }, a.wait("no", false))
    a.set("text", "5")
    check.timed_out(nil, a.wait("text", 5, 0.05))
    check.timed_out(nil, a.wait("missing", function() return true end, 0))
    context.call("RPUSH", run .. ":list", "x")
    local value, _, code = a.wait("list", 1, 60)
    check.equal(value, nil)
    check.equal(code, "wrong_type")
  end, needs = "real_clock" },
  { "what another program wrote is the value with the same characters", function(a)
    for text, others in pairs({ ["2.1"] = { 2.1, "2.1" }, ["58467965"] = { 58467965, "58467965" }, ["1.10"] = { "1.10" }, ["true"] = { true, "true" } }) do
      for _, value in ipairs(others) do
        context.call("SET", run .. ":version", text)
        check.truthy(a.wait("version", value, 0), text)
        check.returns({ false }, a.changed("version", value))
        check.returns({ false }, a.compare_swap("version", text .. "0", "wrong"))
        check.returns({ true }, a.compare_swap("version", value, "next"))
        check.returns({ "next" }, a.get("version"))
      end
    end
    context.call("SET", run .. ":version", "1.10")
    check.returns({ true }, a.changed("version", 1.1))
  end },
})
