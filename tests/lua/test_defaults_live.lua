--- test_defaults_live.lua - the obvious program, without any option, is right or fails loudly.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local tests, add_test = context.tests()
local fails = check.fails
local DRAIN = { until_empty = true, signals = false }

-- The test gets a client with the default options, and its namespace.
local function add(name, fn, needs)
  local namespace = context.unique("defaults") .. "-" .. #tests
  add_test(name, function() fn(context.connect_plain({ namespace = namespace }), namespace) end, needs)
end

-- Runs a program that must exit with `status`. -> its output
local function output_of(namespace, source, status)
  local command = "HOLDFAST_TIMEOUT=60 HOLDFAST_NAMESPACE='%s' %s -e '%s'"
  return programs.finish(programs.open(command:format(namespace, context.lua, source)), status)
end

local function boom() error("boom", 0) end

local function reading(object, field)
  return function() return object[field] end
end

add("an error in with_lock ends the program readably, and frees the lock", function(state, namespace)
  check.contains(output_of(namespace, 'require("state").with_lock("l", function() error("no disk") end)', 1), "no disk (failed)")
  check.equal(state.is_locked("l"), false)
  check.equal(fails("failed", state.with_lock, "l", boom).cause, "boom")
end)

add("in every mode, a program does not go on without its lock", function(state, namespace)
  state.lock("taken")
  for _, mode in ipairs({ "", ".as_state()", ".adopt()" }) do
    for wait, code in pairs({ ["0"] = "(refused)", ["0.01"] = "(timeout)" }) do
      check.contains(output_of(namespace, ('require("holdfast")%s.lock("taken", %s)'):format(mode, wait), 1), code)
    end
  end
end, "real_clock")

add("answers are returned, and what is missing is only nil", function(state, namespace)
  state.keep_versions("")
  state.set("k", 1)
  local moment = { revision = state.versions("k")[1].revision }
  for _, call in ipairs({ { state.get, "none" }, { state.get_at, "none", moment },
    { state.list_pop, "none" }, { state.lock_info, "none" }, { state.election("none").leader }, { state.queue("none").get, "j" },
    { state.schedule("none").get }, { state.workflow_control("none").get } }) do
    check.returns({ n = 1 }, call[1](runtime.unpack(call, 2)))
  end
  check.returns({ nil, 0, n = 2 }, state.get_with_version("none")) -- A nil version would switch `if_version` off.
  state.stop_versions("")
  local other = context.connect_plain({ namespace = namespace })
  assert(other.lock("l") and other.semaphore("s", 1).acquire() and other.rate_limit("r", 1, 600))
  check.equal({ (state.compare_swap("k", 2, 3)), (state.set("k", 2, { if_absent = true })), (state.try_lock("l")),
    (state.semaphore("s", 1).try_acquire()), (state.rate_limit("r", 1, 600)) }, { false, false, false, false, false })
  check.equal(state.with_lock("block", function() return state.try_lock("l") end), false)
end)

add("an ambiguous argument is refused with the form to use, and nothing is written", function(state)
  state.set("k", "old", { ttl = 600 })
  local before = { state.get_with_version("k") }
  for hint, calls in pairs({
    ["write { ttl = 1 }"] = {
      function() state.set("k", ("v1\n"):gsub("\n", "")) end,
      function() state.set_many({ k = "new" }, 1) end,
      function() state.transaction(function(tx) tx.set("k", ("v1\n"):gsub("\n", "")) end) end,
      function() state.try_lock(("l\n"):gsub("\n", "")) end,
    },
    ["call clear()"] = { function() state.clear(nil) end },
    ["pass 0 to remove the TTL"] = { function() state.set_ttl("k", -3) end, function() state.set_ttl("k", { ttl = -0.5 }) end },
    ["separator (string) expected"] = { function() state.append("k", ("v1\n"):gsub("\n", "")) end },
    ["omit the *"] = {
      function() state.list("k*") end, function() state.scan("k*") end, function() state.keep_versions("k*") end,
      function() state.watch("k*", boom, { wait = 0 }) end, function() state.revert_prefix("k*", { revision = 1 }) end,
      function() state.schedules("k*") end, function() state.workflows("k*") end,
    },
    ["put all options into one table"] = {
      function() state.set("k", "new", { ttl = 5 }, { if_absent = true }) end,
      function() state.with_lock("l", boom, 10, { ttl = 5 }) end,
      function() state.revert("k", { ago = 0 }, { dry_run = true }) end,
    },
    ["boolean expected"] = {
      function() state.set("k", "new", { if_present = "false" }) end, function() state.lock("l", { shared = "false" }) end,
    },
    ["use tx.get"] = {
      function() state.transaction(function(tx) tx.set("k", state.get_many({ "k" }).k .. "!") end) end,
      function() state.transaction(function(tx) tx.set("k", state.list("k").k .. "!") end) end,
      function() state.transaction(function(tx) return state.exists("k") and tx.increment("k") end) end,
    },
    ["as if_unchanged"] = { function() state.revert_prefix("", { revision = 1 }) end },
    ["the command is empty"] = { function() state.with_lock("l", function(lock) lock.execute(" ") end) end },
    ["end a prefix with *"] = { function() state.keys("k") end, function() state.clear("k") end },
    ["pass { wait = seconds, ttl = seconds }"] = { function() state.lock("l", nil, 60) end },
  }) do
    for _, call in ipairs(calls) do
      check.raises(hint, call)
      check.equal({ { state.get_with_version("k") }, state.get_ttl("k") > 1, (state.is_locked("l")) }, { before, true, false }, hint)
    end
  end
end)

add("the modes for Sloth Runner keep its positional TTL, but not clear(nil)", function(_, namespace)
  for _, mode in ipairs({ "as_state", "adopt" }) do
    check.equal(output_of(namespace .. mode, 'local state = require("holdfast").' .. mode .. [[()
      state.set("k", "v", 600)
      print((state.try_lock("l", 600)), (pcall(state.clear, nil)), state.get_ttl("k") > 60)]]), "true\tfalse\ttrue\n", mode)
  end
end)

add("atomic_update writes nothing if its function returns a failure", function(state)
  state.set("k", 1)
  for _, value in ipairs({ { nil }, { false } }) do
    check.equal(fails("refused", state.atomic_update, "k", function() return value[1], "sold out" end).message, "sold out")
    check.equal(state.get("k"), 1)
  end
end)

add("a function that would lose an update is refused, and nothing is written", function(state)
  local kept = { n = 1, list = { 1 } }
  state.set_many(kept)
  for hint, call in pairs({
    ["must write through tx"] = { state.transaction, function() state.set("n", 2) end },
    ["use tx.get"] = { state.transaction, function(tx) tx.set("n", state.get("n") + 1) end },
    ["use state.transaction"] = { state.atomic_update, "n", function() state.delete("list") end },
    ["return nil for no change"] = { state.atomic_update, "n", function(n) return n > 1 and n - 1 end },
    ["return the table"] = { state.atomic_update, "list", function(list) list[2] = 2 end },
    ["must not write its own key"] = { state.once, "step", function() state.set("step", "running") end },
    ["or use another key"] = { state.cached, "value", 60, function() state.increment("value") end },
  }) do
    check.raises(hint, runtime.unpack(call))
    check.equal(state.get_all(), kept, hint)
  end
end)

add("a watch fails if its function returns a failure, and ends at a bare false", function(state)
  state.set("k", 1)
  check.contains(fails("failed", state.watch, "k", function() return nil, "no disk" end, { initial = true, wait = 0 }), "no disk")
  check.truthy(state.watch("k", function(change)
    local keys = {}
    keys[#keys + 1] = change.key
    return keys[1] ~= "k"
  end, { initial = true, wait = 0 }))
end)

add("a handler that returns at job.stopping releases its job", function(state)
  local queue, seen = state.queue("q"), {}
  local id = queue.put(1)
  local counts = queue.work(function(job)
    seen.has_begun = true
    context.until_true(job.stopping, "the stop")
  end, { drain = 600, signals = false, stop_when = function() return seen.has_begun end })
  check.equal({ counts.released, queue.get(id).state }, { 1, "waiting" })
end)

add("an error after step.complete goes to standard error", function(state)
  check.contains(context.stderr_of(state.workflow, "w", function(w)
    w.step("pay", function(step)
      step.complete(1)
      boom()
    end)
  end), "step 'pay' has failed after step.complete: boom")
end)

add("an error has the details that the call returns with raise = false", function(state)
  local circuit = state.circuit("c", { failures = 1, cooldown = 600 })
  circuit.failure()
  check.truthy(fails("refused", circuit.call, boom).retry_after > 0)
  check.equal(type(fails("queue_full", state.queue("q", { max_jobs = 1 }).put_many, { 1, 2 }).ids), "table")
  check.equal(fails("failed", state.hold("l").execute, "echo out; exit 3").result.status, 3)
end)

add("a failed job goes to on_error, or else to standard error", function(state)
  local queue = state.queue("mail", { attempts = 1 })
  for reason, handler in pairs({
    ["boom"] = boom,
    ["returned false"] = function() return false end,
    ["bounced"] = function(job) job.fail("bounced") end,
    ["status 3"] = function(job) job.execute("exit 3") end,
  }) do
    local id, seen = queue.put(1), {}
    local text = context.stderr_of(queue.work, handler, DRAIN)
    for _, part in ipairs({ "queue 'mail'", "job '" .. id .. "'", reason }) do
      check.contains(text, part)
    end
    check.equal({ select(2, text:gsub("\n", "")), queue.get(id).state }, { 1, "dead" }, text)
    id = queue.put(1)
    check.equal(context.stderr_of(queue.work, handler, { until_empty = true, on_error = function(message, job)
      seen.message, seen.job = message, tostring(job)
    end }), "")
    check.contains(seen.message, reason)
    check.equal(seen.job, "job '" .. id .. "' of queue 'mail'")
  end
end)

add("a failed refresh goes to on_refresh_error, or else to standard error", function(state)
  local options, seen = { stale = 600 }, {}
  local function refresh()
    check.equal(state.cached("rates", 1, boom, options), "old")
  end
  state.cached("rates", 1, function() return "old" end, options)
  context.advance(2)
  local text = context.stderr_of(refresh)
  check.contains(text, "cannot refresh key 'rates'")
  check.contains(text, "boom")
  function options.on_refresh_error(_, code) seen.code = code end
  check.equal({ context.stderr_of(refresh), seen.code }, { "", "failed" })
end)

add("only a job that is done has a result", function(state, namespace)
  local queue = state.queue("q", { attempts = 1 })
  local ids = queue.put_many({ "value", "nothing", "dead", "canceled" }, { batch = "b" })
  fails("refused", reading(queue.get(ids[1]), "result"))
  queue.cancel(ids[4])
  queue.work(function(job)
    assert(job.payload ~= "dead", "boom")
    return job.payload == "value" and 7 or nil
  end, DRAIN)
  local results = queue.batch("b").wait().results
  check.equal({ queue.wait(ids[1]).result, results[ids[1]], queue.get(ids[2]).result, results[ids[2]] }, { 7, 7 })
  for id, want in pairs({ [ids[3]] = { "dead", "failed" }, [ids[4]] = { "canceled", "canceled" } }) do
    for _, job in ipairs({ queue.get(id), queue.wait(id), queue.jobs(want[1])[1] }) do
      check.equal(job.state, want[1])
      check.contains(fails(want[2], reading(job, "result")), "job '" .. id .. "' has no result")
    end
    fails(want[2], reading(results, id))
    check.equal(context.connect({ namespace = namespace }).queue("q").get(id).result, nil, "with raise = false")
  end
  check.contains(fails("failed", reading(results, ids[3])), "boom")
end)

add("only a run that is done has a result", function(state)
  local defined = state.define_workflow("d", function(w, input)
    if input == "failed" then
      w.fail("boom")
    elseif input == "stopped" then
      w.step("step", boom)
    end
    return input == "value" and 7 or nil
  end)
  for _, id in ipairs({ "value", "nothing", "failed", "stopped", "canceled" }) do
    fails("refused", reading(defined.start(id, id).get(), "result"))
  end
  defined.run("canceled").cancel()
  state.work({ defined }, DRAIN)
  check.equal({ defined.run("value").wait().result, defined.run("nothing").wait().result }, { 7 })
  for _, id in ipairs({ "failed", "stopped", "canceled" }) do
    for _, run in ipairs({ defined.run(id).get(), defined.run(id).wait(), state.workflows("d:" .. id)[1] }) do
      check.equal(run.state, id)
      fails(id, reading(run, "result"))
    end
  end
  check.contains(fails("refused", reading(state.workflows("d:value")[1], "result")), "control.get")
end)

add("once gives a result that it cannot store to its caller, and an error to later callers", function(state)
  for key, results in pairs({ whole = { print }, field = { { id = 7, close = print } }, further = { "first", print } }) do
    local got = { state.once(key, function() return runtime.unpack(results) end) }
    check.truthy(got[1] == results[1], key)
    check.contains(state.get(key)["holdfast.unstored"], "function")
    local err = fails("wrong_type", state.once, key, boom)
    check.contains(err, "has run, but its result was not stored")
    check.contains(err, "delete the key")
    state.delete(key)
    check.equal(state.once(key, function() return "again" end), "again")
  end
  local lookalike = { ["holdfast.unstored"] = "my own" }
  state.once("lookalike", function() return lookalike end)
  check.equal(state.once("lookalike", boom), lookalike)
end)

add("unlock and close fail after the loss of a lock", function(state, namespace)
  local function lose(name, options)
    state.lock(name, options)
    context.call("LOCK", "BREAK", namespace .. ":" .. name)
  end
  lose("plain")
  fails("lost", state.unlock, "plain")
  lose("owned", { owner = "me", ttl = 600 })
  fails("lost", state.unlock, "owned", { owner = "me" })
  check.equal(state.unlock("never"), false)
  lose("forgotten")
  state.lock("kept")
  check.contains(fails("lost", state.close), "lock 'forgotten' was lost")
  local other = context.connect_plain({ namespace = namespace })
  check.truthy(other.try_lock("kept"))
  check.returns({ true }, other.close())
end)

add("the end of a <close> block reports a lost lock, but does not replace an error", function(_, namespace)
  local block = runtime.load("local client <close>, lose, last = ... client.lock('l') lose() last()", "=block")
  local function run(last)
    block(context.connect_plain({ namespace = namespace }), function() context.call("LOCK", "BREAK", namespace .. ":l") end, last)
  end
  fails("lost", run, os.time)
  check.contains(context.stderr_of(check.raises, "boom", run, boom), "lock 'l' was lost")
end, "close")

add("a second coroutine does not enter a reentrant lock", function(state)
  local holder = coroutine.create(function()
    state.with_lock("l", function()
      state.with_lock("l", function() coroutine.yield() end, { reentrant = true })
    end, { reentrant = true })
  end)
  check.truthy(coroutine.resume(holder))
  check.raises("configure event_loop", state.with_lock, "l", boom, { reentrant = true })
  check.truthy(coroutine.resume(holder))
  check.equal(state.is_locked("l"), false)
end)

add("try_lock fails if the session has too many locks, because that lock may be free", function(state)
  check.contains(fails("refused", function()
    for i = 1, 100000 do
      check.truthy(state.try_lock("l" .. i))
    end
  end), "LOCKLIMIT")
end, "slow")

return tests
