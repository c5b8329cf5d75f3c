--- test_fences_live.lua - a block fences the writes of its task, and only those; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"
local programs = require "programs"
local round_robin = require "round_robin"

local tests, add = programs.tests(context, "fences")

local function yes()
  return true
end

local function raising(namespace, event_loop)
  return context.connect({ namespace = namespace, raise = true, event_loop = event_loop })
end

local function break_lock(s, name)
  check.equal(context.call("LOCK", "BREAK", s.key(name)), 1)
end

-- Calls fn in a block whose lock was broken. A failed check inside would only look like the failure of the block.
local function after_loss(s, fn)
  local seen = {}
  check.fails("lost", s.with_lock, "l", function(lock)
    break_lock(s, "l")
    seen.outcome = runtime.pack(runtime.pcall(fn, lock))
  end)
  assert(seen.outcome[1], tostring(seen.outcome[2]))
end

local WRITES = {
  append = function(s) s.append("text", "x") end,
  atomic_update = function(s) s.atomic_update("n", yes) end,
  average = function(s) s.average("mean", 1) end,
  barrier = function(s) s.barrier("barrier", 1).await() end,
  blocking_pop = function(s) s.command("BLPOP", s.key("raw"), 1) end,
  breaker = function(s) s.circuit("circuit").failure() end,
  cached = function(s) s.cached("cached", 600, yes) end,
  cancel_job = function(s) s.queue("q").cancel("job") end,
  cancel_run = function(s) s.workflow_control("d:run").cancel() end,
  changed = function(s) s.changed("n", 5) end,
  clear = function(s) s.clear() end,
  command = function(s) s.command("hset", s.key("hash"), "f", "v") end,
  compare_swap = function(s) s.compare_swap("n", 1, 2) end,
  delete = function(s) s.delete("n") end,
  due = function(s) s.due("due", 60) end,
  ephemeral = function(s) s.set("here", 1, { ephemeral = true }) end,
  increment = function(s) s.increment("n") end,
  keep_versions = function(s) s.keep_versions("n") end,
  latch = function(s) s.latch("latch", 2).count_down() end,
  list_pop = function(s) s.list_pop("list") end,
  list_push = function(s) s.list_push("list", 1) end,
  once = function(s) s.once("once", yes) end,
  pause = function(s) s.queue("q").pause() end,
  put = function(s) s.queue("q").put(1) end,
  put_many = function(s) s.queue("q").put_many({ 1, 2 }) end,
  rate_limit = function(s) s.rate_limit("rate", 10, 60) end,
  schedule = function(s) s.schedule("nightly", "0 0 * * *", { queue = "q" }).delete() end,
  script = function(s) s.command("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, s.key("scripted")) end,
  set = function(s) s.set("n", 2) end,
  set_many = function(s) s.set_many({ a = 1, b = 2 }) end,
  set_ttl = function(s) s.set_ttl("n", 600) end,
  signal = function(s) s.workflow_control("d:run").signal("go") end,
  start = function(s) s.define_workflow("d", yes).start("other") end,
  transaction = function(s) s.transaction(function(tx) tx.set("n", 3) end) end,
  workflow = function(s) s.workflow("inline", yes) end,
}

local function prepare(s)
  s.set("n", 1)
  s.list_push("list", 1)
  s.command("RPUSH", s.key("raw"), "item")
  s.queue("q").put(1, { id = "job" })
  s.define_workflow("d", yes).start("run")
end

add("every kind of write passes while the lock is held, and is rejected after its loss", function(_, namespace)
  for name, write in pairs(WRITES) do
    local s = raising(namespace .. name)
    prepare(s)
    after_loss(s, function()
      check.contains(name .. tostring(select(2, runtime.pcall(write, s))), "lock 'l' is no longer held, so the write was rejected")
    end)
    check.equal(s.get("n"), 1, name)
    s.with_lock("l", function() write(s) end)
  end
end)

local BLOCKS = {
  with_lock = function(s, fn) s.with_lock("b", fn) end,
  shared = function(s, fn) s.with_lock("b", fn, { shared = true }) end,
  owner = function(s, fn) s.with_lock("b", fn, { owner = "o", ttl = 600 }) end,
  holder = function(s, fn) s.with_lock("b", "me", 600, fn) end,
  once = function(s, fn) s.once("b", fn) end,
  cached = function(s, fn) s.cached("b", 600, fn) end,
  outer = function(s, fn) s.with_lock("b", function() s.with_lock("inner", fn) end) end,
  inner = function(s, fn) s.with_lock("outer", function() s.with_lock("b", fn) end) end,
  step = function(s, fn)
    s.workflow("run", function(w)
      w.lock("b")
      w.step("write", fn)
    end)
  end,
  undo = function(s, fn)
    s.workflow("run", function(w)
      w.lock("b")
      w.on_undo("write", fn)
      w.fail("undo it")
    end)
  end,
  ["step after a resume"] = function(s, fn)
    local q, seen = s.queue("q"), {}
    q.put(1)
    q.work(function()
      seen.n = (seen.n or 0) + 1
      s.workflow("run", function(w)
        w.lock("b")
        w.wait("go")
        w.step("write", fn)
      end, { suspend = true })
    end, { limit = 1, on_error = yes })
    s.workflow_control("run").signal("go")
    s.workflow("run", function(w)
      w.lock("b")
      w.wait("go")
      w.step("write", fn)
    end)
  end,
}

for name, block in pairs(BLOCKS) do
  add("a stale write is rejected in the block: " .. name, function(_, namespace)
    local s, seen = raising(namespace), {}
    runtime.pcall(block, s, function()
      s.set("version", "v1")
      break_lock(s, "b")
      raising(namespace).set("version", "v3")
      seen.error = select(2, runtime.pcall(s.set, "version", "v2"))
      return true
    end)
    check.equal(seen.error and seen.error.message, "lock 'b' is no longer held, so the write was rejected")
    check.equal(s.get("version"), "v3")
    check.returns({ true }, s.set("after", "the block"))
  end)
end

add("after a loss, a block can read, clean up on request, and finish its work", function(_, namespace)
  local s = raising(namespace)
  local q, other = s.queue("q"), s.hold("other")
  q.put(1)
  after_loss(s, function(lock)
    check.equal(s.get("k", "default"), "default")
    s.set("k", "cleanup", { lock = false })
    q.put(2, { lock = false })
    s.define_workflow("d", yes).start("cleanup", nil, { lock = false })
    check.fails("lost", s.set, "k", "explicit", { lock = other })
    check.equal(lock.alive(), false)
    other.release()
    s.hold("new").release()
    local job = q.take()
    check.fails("lost", job.complete, 1, function(tx) tx.set("k", "effect") end)
    job.complete(1)
  end)
  check.equal({ s.get("k"), q.counts().done }, { "cleanup", 1 })
end)

add("after a loss during their function, once records its step, and cached stores nothing", function(_, namespace)
  local s = raising(namespace)
  local function lose()
    break_lock(s, "l")
    return "result"
  end
  check.fails("lost", s.with_lock, "l", function() s.once("step", lose) end)
  check.fails("lost", s.with_lock, "l", function() s.cached("cache", 600, lose) end)
  check.equal({ s.get("step"), s.get("cache") }, { "result" })
end)

add("a release lifts the fence of its block, and is no loss", function(_, namespace)
  local s = raising(namespace)
  local ways = {
    { {}, function(lock) lock.release() end },
    { {}, function() s.unlock("l") end },
    { { owner = "o", ttl = 600 }, function(lock) lock.release() end },
    { { owner = "o", ttl = 600 }, function() s.unlock("l", { owner = "o" }) end },
  }
  for i, way in ipairs(ways) do
    check.equal(s.with_lock("l", function(lock)
      way[2](lock)
      return s.increment("n")
    end, way[1]), i)
    check.fails("lost", s.with_lock, "l", function(lock)
      break_lock(s, "l")
      runtime.pcall(way[2], lock)
      s.increment("n")
    end, way[1])
  end
  check.equal(s.get("n"), #ways)
end)

add("the end of an inner shared hold is no loss of the outer one", function(_, namespace)
  local s = raising(namespace)
  s.with_lock("l", function(outer)
    check.fails("lost", s.with_lock, "l", function(inner)
      context.call("LOCK", "RELEASE", s.key("l"), context.session_of(s.key("l")), "TOKEN", tostring(inner.token))
      s.set("k", 1)
    end, { shared = true })
    check.equal(outer.alive(), true)
  end, { shared = true })
end)

add("a rejected write marks a reentrant lock as lost, but the program's own stale GUARD marks nothing", function(_, namespace)
  local s = raising(namespace)
  check.fails("lost", s.with_lock, "l", function()
    s.with_lock("l", function(lock)
      check.fails("lost", s.command, "GUARD", s.key("l"), 1, "DEL", s.key("k"))
      s.set("alive before", lock.alive())
      break_lock(s, "l")
      check.fails("lost", s.set, "k", 1)
      s.set("alive after", lock.alive(), { lock = false })
    end, { reentrant = true })
  end, { reentrant = true })
  check.equal({ s.get("alive before"), s.get("alive after") }, { true, false })
end)

add("a rejected write that ends its block is the only report of the loss", function(_, namespace)
  local s = raising(namespace)
  check.equal(context.stderr_of(check.fails, "lost", s.with_lock, "l", function()
    break_lock(s, "l")
    s.set("k", 1)
  end), "")
end)

add("a fence reaches no other client, no coroutine, no callback and no explicit lock", function(_, namespace)
  local s, other = raising(namespace), raising(namespace)
  after_loss(s, function(lock)
    other.increment("n")
    coroutine.wrap(function() s.increment("n") end)()
    lock.on_lost(function() s.increment("n") end)
    check.fails("lost", s.increment, "n")
    check.equal(lock.alive(), false)
  end)
  s.hold("explicit")
  break_lock(s, "explicit")
  check.equal(s.increment("n"), 4)
  runtime.pcall(s.unlock, "explicit")
end)

add("each coroutine has the fences of its own blocks", function(_, namespace)
  local s, written = raising(namespace, round_robin.wait), {}
  round_robin.run(10, function(i)
    runtime.pcall(s.with_lock, "l" .. i, function()
      if i % 2 == 0 then
        break_lock(s, "l" .. i)
      end
      s.sleep(0.01)
      written[i] = s.set("k" .. i, 1)
    end)
    s.set("after" .. i, 1)
  end)
  check.equal(written, { true, nil, true, nil, true, nil, true, nil, true })
end, "native")

local PROGRAM = os.getenv("HOLDFAST_PROGRAM") or "holdfast"

-- The command survives its stop for long enough to write.
for _, name in ipairs({ "with_lock", "once", "step" }) do
  add("a command is fenced and stopped by the enclosing block: " .. name, function(_, namespace)
    local s, seen = raising(namespace), {}
    local script = ("trap '' TERM; h='%s --namespace %s'; $h set k fresh; $h lock break b --yes; $h set k stale 2>&1; exec sleep 600")
      :format(PROGRAM, namespace)
    runtime.pcall(BLOCKS[name], s, function()
      s.with_lock("inner", function(lock)
        seen.error = select(2, runtime.pcall(lock.execute, script, { output = true, grace = 1 }))
      end)
    end)
    check.equal({ seen.error.message, s.get("k") }, { "the command was stopped because lock 'b' is no longer held", "fresh" })
  end)
end

add("a fence costs no request, and below feature level 7 it has only the innermost lock", function()
  local s, wire = fake.new()
  function wire.answer(name, verb, _, inner)
    if name == "LOCK" then
      return true, verb == "REQUEST" and #wire.calls or 1
    elseif inner == "GUARD" then
      return false, "ERR 'guard' cannot be used inside 'guard'", "protocol"
    end
    return true, 1
  end
  check.equal(s.with_lock("a", function()
    s.delete("k")
    return s.with_lock("b", function(b) return s.delete("k", { lock = b }) end)
  end), true)
  check.equal({ wire.calls[2], wire.calls[4], wire.calls[5], #wire.calls },
    { "w GUARD a 1 DEL k", "w GUARD a 1 GUARD b 3 DEL k", "w GUARD b 3 DEL k", 7 })
end)

return tests
