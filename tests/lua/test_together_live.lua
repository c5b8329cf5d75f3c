--- test_together_live.lua - transactions, elections, latches, barriers, limits and shared results, against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local run = context.unique("together")
local connect = context.connect_in(run)
local until_true = context.until_true

local tests = {
  { "a transaction reads its own writes and does all of them", function()
    local a = connect()
    a.set("gone", 1)
    a.set("n", 5, 60)
    check.returns({ true, "done", nil, 3, n = 4 }, a.transaction(function(tx)
      check.equal(tx.get("missing", "default"), "default")
      check.equal(tx.exists("gone"), true)
      tx.delete("gone")
      check.equal(tx.get("gone"), nil)
      tx.set("table", { 1, 2, { deep = true } })
      tx.set("false", false, 60)
      check.equal(tx.get("false", "default"), false)
      check.equal(tx.increment("n", 2), 7)
      check.equal(tx.increment("n"), 8)
      check.equal(tx.increment("float", 0.5), 0.5)
      return "done", nil, 3
    end))
    check.equal(a.exists("gone"), false)
    check.returns({ { 1, 2, { deep = true } } }, a.get("table"))
    check.returns({ 8 }, a.get("n"))
    check.returns({ 0.5 }, a.get("float"))
    check.truthy(a.get_ttl("n") > 30 and a.get_ttl("false") > 30, "the TTLs")
    check.equal(a.get_ttl("table"), -1)
    check.returns({ true, 8 }, a.transaction(function(tx)
      return tx.get("n")
    end))
  end },
  { "a transaction increments what increment does, to the same number", function()
    local a = connect()
    for _, value in ipairs({ false, true, {}, "0x10", " 5", "007", "+5", "1e3", "5.0", "-0", "7", "inf", "", 1.5,
      "9223372036854775806", "9223372036854775807", "9223372036854775808", "-9223372036854775809" }) do
      a.set("by-itself", value)
      a.set("inside", value)
      local alone = a.increment("by-itself")
      local ok, inside = a.transaction(function(tx)
        return tx.increment("inside")
      end)
      check.equal(ok and inside or nil, alone, check.show(value))
    end
  end },
  { "a transaction whose reads have changed runs again", function()
    local a = connect()
    local b = connect()
    a.set("x", 1)
    local runs = 0
    check.returns({ true }, a.transaction(function(tx)
      runs = runs + 1
      local x = tx.get("x")
      if runs == 1 then
        b.set("x", 10)
      end
      tx.set("y", x + 1)
    end))
    check.equal(runs, 2)
    check.returns({ 11 }, a.get("y"))
    check.returns({ true, 0 }, a.transaction(function(tx) -- Reads alone, too.
      runs = runs + 1
      local x = tx.get("x")
      if runs == 3 then
        b.set("x", 11)
      end
      return x - tx.get("x") + (runs == 4 and 0 or 1)
    end))
    check.equal(runs, 4)
  end },
  { "a transaction that is given up does nothing", function()
    local a = connect()
    check.returns({ false, "no", "refused" }, a.transaction(function(tx)
      tx.set("given-up", 1)
      tx.abort("no")
    end))
    check.raises("my own", a.transaction, function(tx)
      tx.set("given-up", 1)
      error("my own")
    end)
    a.set("text", "no number")
    local ok, message, code = a.transaction(function(tx)
      tx.set("given-up", 1)
      runtime.pcall(tx.increment, "text") -- Cannot be hidden.
    end)
    check.returns({ false, "key 'text' does not contain a number", "wrong_type" }, ok, message, code)
    a.set("large", context.MAX_INTEGER)
    ok, message, code = a.transaction(function(tx)
      tx.increment("large")
    end)
    check.returns({ false, "adding 1 to key 'large' would overflow", "refused" }, ok, message, code)
    ok = a.transaction(function(tx)
      tx.set("given-up", 1)
      tx.set("huge", ("x"):rep(9 * 1024 * 1024))
    end)
    check.equal(ok, false)
    check.equal(a.exists("given-up"), false)
    check.raises("bad argument #1 to 'transaction'", a.transaction)
    check.raises("bad argument #2 to 'set'", a.transaction, function(tx)
      tx.set("k", nil)
    end)
  end },
  { "an election has one leader, and who follows has a higher epoch", function()
    local a, b = connect(), connect()
    local one, two = a.election("boss", "one"), b.election("boss", "two")
    check.returns({ nil, "no leader: boss", n = 2 }, one.leader())
    check.returns({ false, "lock not held by this session" }, one.resign())
    local ok, lock = one.campaign()
    check.truthy(ok and lock.alive() and one.is_leader())
    check.equal(select(2, one.campaign()), lock)
    check.returns({ "one", lock.token }, two.leader())
    check.equal(one.epoch(), lock.token)
    check.returns({ "timeout" }, select(3, two.campaign(0.05)))
    check.equal(two.epoch(), nil)
    a.close() -- The session ends, and with it the leadership.
    check.truthy(two.campaign())
    check.truthy(two.epoch() > lock.token)
    check.returns({ "two", two.epoch() }, two.leader())
    check.returns({ true }, two.resign())
    local three = b.election("boss")
    check.truthy(three.campaign(0))
    check.truthy(three.leader():find(":"), "a name without an id")
  end, needs = "real_clock" },
  { "on_lost is called in the first call after the loss", function()
    local a = connect({ session_ttl = 10 })
    local _, lock = a.lock("noticed")
    local heard = 0
    lock.on_lost(function()
      heard = heard + 1
      a.exists("calls may be made in it")
    end)
    context.call("SESSION", "CLOSE", context.session_of(run .. ":noticed"))
    until_true(function()
      a.exists("any call")
      return heard > 0
    end, "the loss is noticed")
    check.equal(heard, 1)
    check.equal(lock.alive(), false)
    check.truthy(a.try_lock("noticed"))
    check.equal(heard, 1)
  end },
  { "a lock whose lease was over by this machine's clock does not stay behind", function()
    local a = connect()
    local _, lock = a.lock("leased", { ttl = 1 })
    until_true(function()
      return not lock.alive()
    end, "the lease ends")
    local ok, again = a.lock("leased", 20)
    check.truthy(ok and again.alive())
  end, needs = "real_clock" },
  { "limits and circuits", function()
    local a = connect()
    local b = connect()
    check.returns({ true, 1, 0.0 }, a.rate_limit("api", 2, 3600))
    check.returns({ true, 0, 0.0 }, b.rate_limit("api", 2, 3600))
    local allowed, remaining, retry = a.rate_limit("api", 2, 3600)
    check.truthy(not allowed and remaining == 0 and retry > 3000 and retry < 3800)
    check.returns({ true, 2, 0.0 }, a.rate_limit("bucket", 1, 3600, { algo = "gcra", burst = 5, cost = 3 }))
    check.raises("bad argument #2 to 'rate_limit' (integer from 1 to 1000000 expected, got 0)", a.rate_limit, "k", 0, 1)
    check.raises("bad argument #4 to 'rate_limit' (the option burst requires algo = 'gcra')", a.rate_limit, "k", 1, 1, { burst = 2 })
    check.raises("unknown option 'speed'", a.rate_limit, "k", 1, 1, { speed = 2 })
    local options = { failures = 2, window = 3600, cooldown = 3600, probes = 1 }
    local one, two = a.circuit("api-circuit", options), b.circuit("api-circuit", options)
    check.returns({ true, "closed", 0.0 }, one.allow())
    check.returns({ "closed", "ok" }, one.failure())
    check.returns({ "open", "failures" }, two.failure())
    local ok, is, wait = one.allow()
    check.truthy(not ok and is == "open" and wait > 3000)
    check.returns({ "open", "cooldown" }, two.state())
    check.returns({ "open", "cooldown" }, two.success())
    check.returns({ "closed", "reset" }, two.reset())
    check.raises("bad argument #2 to 'circuit' (probes: integer from 1 to 100 expected, got 0)", a.circuit, "k", { probes = 0 })
    a.set("text", "text")
    local none, message, code = a.circuit("text").allow()
    check.equal(none, nil)
    check.truthy(message:find("WRONGTYPE") and code == "wrong_type")
  end },
  { "once runs once, cached computes once, and failures are told", function()
    local a = connect()
    local b = connect()
    local runs = 0
    local function work()
      runs = runs + 1
      return { runs = runs }
    end
    check.returns({ { runs = 1 }, true }, a.once("setup", work))
    check.returns({ { runs = 1 }, false }, b.once("setup", work))
    check.returns({ "done", true }, a.once("own", function()
      a.set("own", "running")
      return "done"
    end))
    check.returns({ "done", false }, b.once("own", work))
    check.returns({ true, true }, a.once("nothing", function() end))
    check.returns({ nil, "no route", "refused", n = 3 }, a.once("fails", function() return nil, "no route" end))
    check.returns({ nil, "busy", "refused", n = 3 }, b.once("fails", function() return false, "busy" end))
    check.returns({ nil, "the function returned false", "refused", n = 3 }, a.once("fails", function() return false end))
    check.returns({ { runs = 2 }, true }, b.once("fails", work)) -- Nobody had done it.
    check.returns({ nil, "no route", "refused", n = 3 }, a.cached("result", 3600, function() return nil, "no route" end))
    check.returns({ { runs = 3 } }, a.cached("result", 3600, work))
    check.returns({ { runs = 3 } }, b.cached("result", 3600, work))
    check.truthy(a.get_ttl("result") > 3000)
    check.returns({ nil, "Function execution failed: no luck", nil, n = 3 }, a.cached("unlucky", 1, function()
      error("no luck", 0)
    end))
    check.returns({ nil, "the function returned nothing", "refused", n = 3 }, a.cached("unlucky", 1, function() end))
    check.returns({ { runs = 4 } }, b.cached("unlucky", 60, work)) -- Nothing was left locked.
    check.raises("bad argument #2 to 'cached'", a.cached, "k", "ttl", work)
    check.raises("bad argument #3 to 'cached'", a.cached, "k", 1)
    check.raises("bad argument #2 to 'once'", a.once, "k")

    local _ = a.hold("slow") -- Somebody who computes.
    local _, _, code = b.cached("slow", 60, work, { timeout = 0.05 })
    check.equal(code, "timeout")
    _, _, code = b.once("slow", work, nil, { timeout = 0 })
    check.equal(code, "refused")
    check.equal(runs, 4)
    check.raises("bad argument #4 to 'cached'", a.cached, "k", 60, work, { timeout = "soon" })
    check.raises("bad argument #4 to 'once'", a.once, "k", work, 60, 5)
  end, needs = "real_clock" },
  { "flags and averages", function()
    local a = connect()
    check.returns({ true }, a.flag("new-ui", true))
    for text, on in pairs({ ["false"] = false, Off = false, ["0"] = false, [" no "] = false, yes = true, TRUE = true, ["1"] = true }) do
      a.set("switch", text)
      check.returns({ on }, a.flag("switch"))
      check.returns({ on }, a.flag("switch", not on))
      check.returns({ text }, a.flag("switch", "a layout"))
    end
    a.set("switch", "maybe")
    check.returns({ false, "flag 'switch' contains \"maybe\"; expected a boolean such as on or off", "wrong_type" }, a.flag("switch", false))
    check.returns({ nil, "flag 'switch' contains \"maybe\"; expected a boolean such as on or off", "wrong_type", n = 3 }, a.flag("switch"))
    a.set("new-ui", false)
    check.returns({ false }, a.flag("new-ui", true))
    check.returns({ nil, 0, n = 2 }, a.average("latency"))
    check.returns({ 10.0, 1 }, a.average("latency", 10))
    check.returns({ 15.25, 2 }, a.average("latency", 20.5))
    check.returns({ 15.25, 2 }, a.average("latency"))
    check.raises("bad argument #2 to 'average'", a.average, "latency", "much")
    local nobody = context.connect({ nodes = "127.0.0.1:1", timeout = 0.05 })
    local value, _, code = nobody.flag("new-ui", "default")
    check.equal(value, "default")
    check.equal(code, "unavailable")
    check.equal(nobody.transaction(function(tx) return tx.get("k") end), false)
  end },
  { "a latch opens for all, a barrier for each round", function()
    local a = connect()
    local latch = a.latch("latch", 2)
    check.returns({ 2 }, latch.count())
    check.timed_out(false, latch.await(0.05))
    check.timed_out(false, latch.await(0))
    check.returns({ 1 }, latch.count_down())
    check.returns({ 1 }, latch.count())
    check.returns({ 0 }, latch.count_down())
    check.returns({ 0 }, latch.count_down(5))
    check.returns({ true }, latch.await())
    check.returns({ true }, latch.await(0))
    check.returns({ true }, latch.reset())
    check.timed_out(false, latch.await(0))
    local alone = a.barrier("alone", 1)
    check.returns({ true, true }, alone.await())
    local barrier = a.barrier("barrier", 2)
    check.timed_out(false, barrier.await(0.05)) -- And is off the count again.
    check.timed_out(false, barrier.await(0.05))
    check.raises("bad argument #2 to 'latch' (integer from 1 to 1000000 expected, got 0)", a.latch, "l", 0)
    check.raises("bad argument #2 to 'barrier' (integer from 1 to 1000 expected, got 1001)", a.barrier, "b", 1001)
  end, needs = "real_clock" },
}

local function add(name, fn, needs)
  tests[#tests + 1] = { name, fn, needs = needs }
end

add("workers move money, and none is lost or made", function()
  local a = connect()
  for i = 1, 3 do
    a.set("account" .. i, 100)
  end
  programs.spawn_many(context, run, 4, [[
    for i = 1, 10 do
      local from, to = "account" .. (i % 3 + 1), "account" .. ((i + 1) % 3 + 1)
      assert(state.transaction(function(tx)
        tx.set(from, tx.get(from) - i)
        tx.increment(to, i)
      end))
    end]])()
  local _, sum = a.transaction(function(tx)
    return tx.get("account1") + tx.get("account2") + tx.get("account3")
  end)
  check.equal(sum, 300)
end)

add("who waits at a latch or a barrier is woken", function()
  local a = connect()
  local finished = programs.spawn_many(context, run, 4, [[
    assert(state.latch("start", 1).await(60))
    for round = 1, 3 do
      assert(state.increment("round" .. round))
      assert(state.barrier("meet", 4).await(60))
      assert(state.get("round" .. round) == 4)
    end]])
  a.latch("start", 1).count_down()
  finished()
  check.equal(a.keys("meet:*"), {})
end)

add("the place of a worker that was killed is free when its session is over", function()
  local a = connect()
  local worker, pid = programs.spawn(context, run, [[
    local mine = require("state").connect({ timeout = 60, session_ttl = 2 })
    mine.lock("orphan")
    mine.barrier("orphans", 2).await(60)]])
  until_true(function() return a.exists("orphans") end, "the worker's arrival")
  os.execute("kill -9 " .. pid)
  programs.finish(worker, 128 + 9)
  check.truthy(a.lock("orphan", 30))
  check.timed_out(false, a.barrier("orphans", 2).await(0.05))
end, "real_clock")

add("one computes while the others wait for its value", function()
  local a = connect()
  local finished = programs.spawn_many(context, run, 5, [[
    assert(state.latch("compute", 1).await(60))
    assert(state.cached("costly", 3600, function()
      state.increment("computed")
      return 42
    end) == 42)]])
  a.latch("compute", 1).count_down()
  finished()
  check.returns({ 1 }, a.get("computed"))
end)

return tests
