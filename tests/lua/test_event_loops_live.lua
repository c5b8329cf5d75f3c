--- test_event_loops_live.lua - calls from the coroutines of cqueues and of luv; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local tests = {}

-- Each loop runs functions as coroutines until all have ended, and has a sleep of its own.
local LOOPS = { cqueues = {}, luv = {} }

function LOOPS.cqueues.run(tasks)
  local queue = require("cqueues").new()
  for _, task in ipairs(tasks) do
    queue:wrap(task)
  end
  assert(queue:loop())
end

function LOOPS.cqueues.pass()
  require("cqueues").sleep(0.002)
end

function LOOPS.luv.run(tasks)
  local threads = {}
  for i, task in ipairs(tasks) do
    threads[i] = coroutine.create(task)
    assert(coroutine.resume(threads[i]))
  end
  require("luv").run()
  for _, thread in ipairs(threads) do
    check.equal(coroutine.status(thread), "dead")
  end
end

function LOOPS.luv.pass()
  local thread, timer = coroutine.running(), require("luv").new_timer()
  timer:start(2, 0, function()
    timer:close()
    assert(coroutine.resume(thread))
  end)
  coroutine.yield()
end

-- Adds a test for each loop. fn gets a client that uses the loop, the loop, and a blocking client.
local function add(name, fn, needs)
  for _, loop_name in ipairs({ "cqueues", "luv" }) do
    local connect = context.connect_in(context.unique("loops" .. #tests .. "-"))
    tests[#tests + 1] = { loop_name .. ": " .. name, needs = "native event_loops " .. (needs or ""), function()
      fn(connect({ event_loop = loop_name }), LOOPS[loop_name], connect())
    end }
  end
end

local function pass_until(loop, condition)
  local stop = os.time() + 60
  while not condition() do
    check.truthy(os.time() < stop, "the condition")
    loop.pass()
  end
end

local function times(n, fn)
  local tasks = {}
  for i = 1, n do
    tasks[i] = function()
      fn(i)
    end
  end
  return tasks
end

add("coroutines take turns at a workflow, and a cancel wakes its sleep", function(state, loop)
  local control, codes = state.workflow_control("turns"), {}
  local tasks = times(2, function(i)
    codes[i] = select(3, state.workflow("turns", function(w)
      w.step("count", function() return state.increment("turns") end)
      w.sleep("long", 3600)
    end))
  end)
  tasks[3] = function()
    pass_until(loop, function()
      local run = control.get()
      return run and #run.steps == 2
    end)
    control.cancel()
  end
  loop.run(tasks)
  check.equal({ codes, (state.get("turns")) }, { { "canceled", "canceled" }, 1 })
end)

local function has_waiter(client, name)
  local info = client.lock_info(name)
  return info and info.waiters == 1
end

add("a waiting call lets other coroutines run", function(client, loop)
  local got = {}
  loop.run({
    function() got.value = client.wait("k", 5, 60) end,
    function() got.latch = client.latch("l", 1).await(60) end,
    function()
      client.sleep(0.01)
      assert(client.set("k", 5))
      assert(client.latch("l", 1).count_down())
    end,
  })
  check.equal(got, { value = 5, latch = true })
end)

add("coroutines work on a queue while others wait for it", function(client, loop)
  local q, seen = client.queue("q"), { busy = 0 }
  local tasks = times(4, function()
    assert(q.work(function(job)
      seen.busy = seen.busy + 1
      pass_until(loop, function() return seen.busy >= 4 end)
      job.complete(job.payload, function(tx) tx.increment("n") end)
    end, { limit = 2 }))
  end)
  table.insert(tasks, function()
    assert(q.put_many({ 1, 2, 3, 4, 5, 6, 7, 8 }, { batch = "b" }))
    seen.done = assert(q.batch("b").wait(60)).done
  end)
  loop.run(tasks)
  check.equal({ seen.done, client.get("n") }, { 8, 8 })
end)

add("a coroutine completes a job while the coroutine that took it waits for the next", function(client, loop)
  local q, jobs = client.queue("q"), {}
  q.put("first")
  loop.run({
    function()
      jobs[1] = q.take(60)
      jobs[2] = q.take(60)
    end,
    function()
      pass_until(loop, function() return jobs[1] end)
      assert(jobs[1].complete(nil, function(tx) tx.put(q, "second") end))
    end,
  })
  check.equal({ jobs[2].payload, jobs[2].complete() }, { "second", true })
end)

add("commands run while other coroutines do, and a cancel stops one of them", function(client, loop)
  local q, path, got = client.queue("q"), os.tmpname(), {}
  local id = assert(q.put("x"))
  loop.run({
    function()
      assert(q.work(function(job)
        got.code = select(3, job.execute({ "sh", "-c", 'echo >"$0"; exec sleep 600', path }))
      end, { limit = 1 }))
      os.remove(path)
    end,
    function()
      local script = 'while [ -e "$0" ]; do sleep 0.05; done; cat'
      got.output = assert(assert(client.hold("l")).execute({ "sh", "-c", script, path }, { input = "in", output = true })).output
    end,
    function()
      local file = assert(io.open(path))
      pass_until(loop, function() return file:seek("end") > 0 end)
      file:close()
      assert(q.cancel(id))
    end,
  })
  check.equal(got, { code = "lost", output = "in" })
end, "slow")

add("coroutines that change one key take turns", function(client, loop)
  local calls = { n = 0 }
  local function add_one(n)
    calls.n = calls.n + 1
    return (n or 0) + 1
  end
  loop.run(times(200, function(i)
    if i % 2 == 0 then
      assert(client.atomic_update("n", add_one))
    else
      assert(client.transaction(function(tx) tx.set("n", add_one(tx.get("n"))) end))
    end
  end))
  check.equal(client.get("n"), 200)
  check.truthy(calls.n < 600, "fewer than three tries each")
end)

add("in a burst of short calls, each coroutine gets its own replies, and few descriptors stay", function(client, loop)
  local function descriptors()
    local pipe = assert(io.popen("ls /proc/" .. runtime.pid() .. "/fd | wc -l"))
    local count = pipe:read("*n")
    pipe:close()
    return count
  end
  local before = descriptors()
  loop.run(times(400, function(i)
    assert(client.increment("n"))
    assert(client.set("k" .. i, { i }))
    check.equal(client.get("k" .. i), { i })
  end))
  check.equal(client.get("n"), 400)
  check.truthy(descriptors() - before < 128, "fewer than 128 new descriptors")
end)

add("a lock excludes the other coroutines of the client, even if it is reentrant", function(client, loop)
  local seen = { inside = 0, most = 0, turns = 0 }
  loop.run(times(20, function()
    assert(client.with_lock("l", function(lock)
      seen.inside = seen.inside + 1
      loop.pass()
      assert(client.with_lock("l", client.stats, { reentrant = true }))
      seen.most, seen.turns = math.max(seen.most, seen.inside), seen.turns + 1
      seen.inside = seen.inside - 1
      return client.set("k", 1, { lock = lock })
    end, { reentrant = true, wait = 60 }))
  end))
  check.equal(seen, { inside = 0, most = 1, turns = 20 })
end)

add("coroutines count separately at a barrier", function(client, loop)
  local last = {}
  loop.run(times(3, function()
    local _, was_last = assert(client.barrier("b", 3).await(60))
    last[#last + 1] = was_last or nil
  end))
  check.equal(#last, 1)
end)

add("unlock does not release the lock of another coroutine", function(client, loop)
  local step = {}
  loop.run({
    function()
      assert(client.lock("l"))
      step.held = true
      pass_until(loop, function() return step.tried end)
      check.returns({ true }, client.unlock("l"))
    end,
    function()
      pass_until(loop, function() return step.held end)
      check.returns({ false, "lock not held by this session" }, client.unlock("l"))
      step.tried = true
    end,
  })
end)

add("unlock reports a loss to its own coroutine, even after that has given up its session", function(client, loop)
  local step = {}
  loop.run({
    function()
      local lock = assert(client.hold("broken"))
      context.call("LOCK", "BREAK", client.key("broken"))
      check.equal(select(3, lock.extend(1)), "lost")
      assert(client.hold("other").release())
      step.lost = true
      pass_until(loop, function() return step.tried end)
      check.equal(select(3, client.unlock("broken")), "lost")
    end,
    function()
      pass_until(loop, function() return step.lost end)
      check.returns({ false, "lock not held by this session" }, client.unlock("broken"))
      step.tried = true
    end,
  })
end)

add("a lock object works in another coroutine while its owner waits", function(client, loop)
  local shared = {}
  loop.run({
    function()
      shared.lock = assert(client.hold("l", { ttl = 60 }))
      assert(client.wait("released", true, 60))
      check.equal(shared.lock.alive(), false)
    end,
    function()
      pass_until(loop, function() return shared.lock end)
      check.returns({ true }, shared.lock.extend(600))
      check.returns({ true }, shared.lock.release())
      assert(client.set("released", true))
    end,
  })
end)

add("releasing a lock of an ended session leaves the caller's session alone", function(client, loop)
  local shared = {}
  loop.run({
    function()
      shared.lock = assert(client.hold("l"))
      pass_until(loop, function() return shared.done end)
    end,
    function()
      pass_until(loop, function() return shared.lock end)
      context.call("SESSION", "CLOSE", context.session_of(client.key("l")))
      check.equal(select(3, shared.lock.release()), "lost")
      shared.done = true
    end,
  })
end)

add("a coroutine that waits for its own lock fails at once", function(client, loop)
  loop.run({ function()
    assert(client.lock("l"))
    local _, message, code = client.lock("l", 86400)
    check.returns({ "this coroutine already holds the lock 'l', so waiting for it would deadlock; release it first", "timeout" },
      message, code)
  end })
end)

add("a lock ends with its coroutine, and an ephemeral key does not", function(client, loop, other)
  local shared = {}
  loop.run({
    function()
      assert(client.set("alive", true, { ephemeral = true }))
      shared.lock = assert(client.hold("l"))
      pass_until(loop, function() return has_waiter(client, "l") end)
    end,
    function()
      pass_until(loop, function() return shared.lock end)
      assert(client.with_lock("l", client.stats, 60))
    end,
  })
  check.equal(shared.lock.alive(), false)
  check.equal(other.exists("alive"), true)
end)

add("a call that cannot yield blocks", function(client, loop)
  assert(client.set("k", "v"))
  loop.run({ function()
    check.equal((("k"):gsub("k", client.get)), "v")
    check.returns({ true, "v" }, pcall(client.get, "k"))
  end })
end)

tests[#tests + 1] = { "cqueues: a call in a generator blocks instead of yielding to the program", needs = "native event_loops", function()
  local client, got = context.connect_in(context.unique("generator-"))({ event_loop = "cqueues" }), {}
  LOOPS.cqueues.run({
    function()
      got.n = coroutine.wrap(function() return client.increment("n") end)()
    end,
  })
  check.equal(got, { n = 1 })
end }

add("a failure is raised in the coroutine that made the call", function(client, loop)
  client.configure({ raise = true })
  client.set("k", "text")
  local errors = {}
  loop.run({ function()
    errors[1] = select(2, pcall(client.with_lock, "l", function()
      return client.increment("k")
    end))
    check.returns({ false }, client.is_locked("l"))
  end })
  check.equal(errors[1].code, "wrong_type")
end)

-- The remaining tests resume their coroutines by hand.
local function add_by_hand(name, needs, fn)
  local connect = context.connect_in(context.unique("loops" .. #tests .. "-"))
  tests[#tests + 1] = { name, needs = needs, function()
    fn(connect, connect())
  end }
end

local function yield_to_test()
  coroutine.yield("waiting")
end

-- Resumes the coroutine until the condition is true or, without one, until it yields anything but "waiting".
local function drive(thread, condition)
  context.until_true(function()
    local _, why = assert(coroutine.resume(thread))
    return condition and condition() or why ~= "waiting"
  end, "the coroutine")
  return thread
end

local close = function(thread)
  return rawget(coroutine, "close")(thread)
end

add_by_hand("coroutine.close releases every lock of the coroutine", "native close", function(connect, other)
  local client = connect({ event_loop = yield_to_test })
  local thread = drive(coroutine.create(function()
    assert(client.lock("plain"))
    assert(client.semaphore("permit", 1).acquire())
    client.once("step", coroutine.yield)
  end))
  check.equal({ (other.is_locked("plain")), (other.is_locked("permit")), (other.is_locked("step")) }, { true, true, true })
  check.returns({ true }, close(thread))
  context.until_true(function()
    return not (other.is_locked("plain") or other.is_locked("permit") or other.is_locked("step"))
  end, "the locks to be free")
  check.returns({ 1, true }, client.once("step", function() return 1 end))
end)

add_by_hand("coroutine.close takes a waiter out of the queue", "native close", function(connect, other)
  local client = connect({ event_loop = yield_to_test })
  assert(other.lock("l"))
  close(drive(coroutine.create(function()
    client.with_lock("l", error, 600)
  end), function() return has_waiter(other, "l") end))
  check.equal(other.lock_info("l").waiters, 0)
end)

add_by_hand("a closed coroutine gives up its place at a barrier", "native close real_clock", function(connect, other)
  local client = connect({ event_loop = yield_to_test })
  close(drive(coroutine.create(function()
    client.barrier("b", 2).await(600)
  end), function() return other.command("HGET", other.key("b"), "n") == "1" end))
  for _, field in ipairs(other.command("HKEYS", other.key("b"))) do
    local session = field:match("^s:(%d+)$")
    context.until_true(function() return not session or not other.command("SESSION", "INFO", session) end, "the session to end")
  end
  check.timed_out(nil, other.barrier("b", 2).await(0))
end)

add_by_hand("a lock that is being released is not alive, and waiting for it is no deadlock", "native", function(connect)
  local client, shared = connect({ event_loop = yield_to_test }), {}
  local holder = drive(coroutine.create(function()
    shared.lock = assert(client.hold("l"))
    shared.lock.on_lost(error)
    coroutine.yield()
    shared.lock.release()
  end))
  assert(coroutine.resume(holder))
  check.equal(shared.lock.alive(), false)
  assert(client.lock("l", 60))
  drive(holder)
end)

add_by_hand("configure ignores the locks of a coroutine that has ended", "native", function(connect, other)
  local client = connect({ event_loop = yield_to_test })
  drive(coroutine.create(function()
    assert(client.lock("l"))
  end))
  client.configure({ name = "other" })
  context.until_true(function() return not other.is_locked("l") end, "the lock to be free")
end)

add_by_hand("without an event loop, a function under a lock sees its own coroutine", "", function(connect)
  local program = [[local seen = {}
    local thread = coroutine.create(function() state.with_lock("l", function() seen[1] = coroutine.running() end) end)
    assert(coroutine.resume(thread))
    print(seen[1] == thread)]]
  check.equal(programs.finish((programs.spawn(context, connect().key("own"), program))), "true\n")
end)

add_by_hand("a collected coroutine loses its locks", "native collector", function(connect, other)
  local client = connect({ event_loop = yield_to_test })
  drive(coroutine.create(function()
    client.with_lock("l", function() coroutine.yield() end)
  end))
  check.equal((other.is_locked("l")), true)
  context.until_true(function()
    collectgarbage()
    return not client.is_locked("l")
  end, "the lock to be free")
end)

add_by_hand("an error from the event loop cancels the wait", "native", function(connect, other)
  local seen = {}
  local client = connect({ event_loop = function()
    if not seen.waiter and has_waiter(other, "l") then
      seen.waiter = true
      error("canceled")
    end
    yield_to_test()
  end })
  assert(other.lock("l"))
  local thread = coroutine.create(function()
    assert(client.lock("mine"))
    client.lock("l", 600)
  end)
  check.raises("canceled", drive, thread)
  check.equal(other.lock_info("l").waiters, 0)
end)

add_by_hand("a canceled release is repeated after the coroutine's next request", "native", function(connect, other)
  local plan = {}
  local client = connect({ event_loop = function()
    assert(not table.remove(plan), "canceled")
    yield_to_test()
  end })
  local thread = drive(coroutine.create(function()
    assert(client.lock("mine"))
    assert(client.lock("l", "holder", 600)) -- The release of this form begins with another request.
    check.truthy(select(2, client.with_lock("catcher", function()
      plan[1] = "cancel"
      client.unlock("l")
    end)):find("canceled"))
    coroutine.yield()
  end))
  check.equal({ (other.is_locked("mine")), (other.is_locked("l")) }, { true, false })
  drive(thread)
end)

add_by_hand("a request of the coroutine notices that its lock is lost", "native real_clock", function(connect)
  local client, lost = connect({ event_loop = yield_to_test }), {}
  drive(coroutine.create(function()
    local lock
    repeat
      lock = client.hold("l", { ttl = 0.2 })
    until lock
    lock.on_lost(function() lost[1] = true end)
    repeat
      client.get("k")
    until lost[1]
  end))
end)

add_by_hand("the main thread gets the lock of a coroutine that has just ended", "native", function(connect)
  local client = connect({ event_loop = yield_to_test })
  drive(coroutine.create(function()
    assert(client.lock("l"))
    client.get("k")
  end))
  assert(client.lock("l", 60))
end)

add_by_hand("closing the client ends the calls in progress", "native", function(connect, other)
  local client, got = connect({ event_loop = yield_to_test }), {}
  assert(other.lock("l"))
  local thread = drive(coroutine.create(function()
    got.results = runtime.pack(client.lock("l", 600))
  end), function() return has_waiter(other, "l") end)
  check.raises("calls in progress", client.configure, { name = "other" })
  client.close()
  drive(thread)
  check.equal(got.results[1], nil)
  context.until_true(function() return not has_waiter(other, "l") end, "the waiter to leave")
end)

add_by_hand("the main thread does not block on a lock that a coroutine holds", "native", function(connect)
  local client = connect({ event_loop = yield_to_test })
  local thread = drive(coroutine.create(function()
    client.with_lock("l", function() coroutine.yield() end)
  end))
  check.truthy(select(2, client.lock("l", 86400)):find("wait in a coroutine that can yield"))
  drive(thread)
end)

add_by_hand("without an event loop, a second coroutine fails at once", "", function(connect)
  local client = connect()
  local thread = drive(coroutine.create(function()
    check.returns({ "value" }, client.cached("k", 60, function()
      coroutine.yield()
      return "value"
    end))
  end))
  local value, message, code = client.cached("k", 60, error, { timeout = 86400 })
  check.equal({ value, message:match("would deadlock"), code }, { nil, "would deadlock", "timeout" })
  drive(thread)
end)

add_by_hand("without an event loop, coroutine.close releases the lock of with_lock", "close", function(connect, other)
  local client, execute = connect(), os.execute
  local thread = drive(coroutine.create(function()
    client.with_lock("l", coroutine.yield)
  end))
  check.equal((other.is_locked("l")), true)
  close(thread)
  check.equal((other.is_locked("l")), false)
  check.truthy(os.execute == execute, "os.execute")
end)

add_by_hand("an event loop needs the C module", "bridge", function(connect)
  check.raises("an event loop needs the C module", connect, { event_loop = yield_to_test })
end)

add("on_lost runs while its coroutine sleeps in the loop", function(s, loop, other)
  local seen = {}
  loop.run({ function()
    s.hold("l").on_lost(function()
      seen.is_lost = s.set("lost", true)
    end)
    other.command("LOCK", "BREAK", s.key("l"))
    pass_until(loop, function() return seen.is_lost end)
  end, function()
    s.hold("left", { owner = "o", ttl = 3600 }).on_lost(error) -- The loop must not wait for this lock.
  end })
  check.equal(other.get("lost"), true)
end)

return tests
