--- test_workers_live.lua - state.work, stopping a worker by a call, and the reasons of failures; against a cluster.
-- tests/cluster/clients/test_lua_workers.py tests signals and crashes.
local context = ...
local check = context.check
local programs = require "programs"
local round_robin = require "round_robin"

local run = context.unique("workers")
local connect = context.connect_in(run)
local UNTIL_EMPTY = { until_empty = true }

local function fields(flat)
  local map = {}
  for i = 1, #flat, 2 do
    map[flat[i]] = flat[i + 1] or nil
  end
  return map
end

local function last_failure(name, id)
  local history = fields(context.call("QUEUE", "GET", run .. ":" .. name, id, "BRIEF", "HISTORY")).history
  return fields(history[#history])
end

local function stopped(done, released, failed)
  return { done = done, failed = failed or 0, released = released or 0, lost = 0, stopped = true }
end

local function nothing() end

-- Returns a function for `stop_when` that is true from its n-th call on.
local function true_from(n)
  local calls = { n = 0 }
  return function()
    calls.n = calls.n + 1
    return calls.n >= n
  end
end

-- Makes the job's attempt end as in a crash.
local function lose_attempt(name)
  local client = connect()
  assert(client.queue(name).take())
  client.close()
end

return context.with_clients(connect, {
  { "queues with jobs take turns, and each has its own handler", function(state)
    local order = {}
    local entries = {}
    for i, n_jobs in ipairs({ 6, 2, 0, 3 }) do
      local q = state.queue("turns" .. i)
      for _ = 1, n_jobs do
        assert(q.put(i))
      end
      entries[i] = { q, function(job) table.insert(order, i * 10 + job.payload) end }
    end
    check.equal(state.work(entries, UNTIL_EMPTY), { done = 11, failed = 0, released = 0, lost = 0 })
    check.equal(order, { 11, 22, 44, 11, 22, 44, 11, 44, 11, 11, 11 })
  end },

  { "a backlog does not starve a queue that was empty", function(state)
    local seen = { n = 0 }
    local bulk, urgent, payloads = state.queue("bulk"), state.queue("urgent"), {}
    for i = 1, 100 do
      payloads[i] = i
    end
    assert(bulk.put_many(payloads))
    check.equal(state.work({
      { urgent, function() seen.before_urgent = seen.n end },
      { bulk, function()
        seen.n = seen.n + 1
        return seen.n ~= 5 or urgent.put("now")
      end },
    }, UNTIL_EMPTY).done, 101)
    check.truthy(seen.before_urgent <= 16, seen.before_urgent)
  end },

  { "the options of queue.work and of each queue apply to several queues", function(state)
    local errors = {}
    local a, b = state.queue("options-a"), state.queue("options-b", { attempts = 2, backoff = 0.05 })
    local entries = { { a, nothing }, { b, function() return nil, "no" end } }
    assert(state.queue("options-b").put(1))
    check.equal(state.work(entries, { until_empty = true, on_error = function(text) table.insert(errors, text) end }).failed, 2)
    check.equal(errors, { "no", "no" })
    check.equal(state.work(entries, { idle = 0.05 }).done, 0)
    assert(a.put_many({ 1, 2, 3 }))
    check.equal(state.work(entries, { limit = 2 }).done, 2)
    check.equal({ a.counts().waiting, a.counts().active }, { 1, 0 })
  end, needs = "real_clock" },

  { "a definition is served as its queue with its handler", function(state)
    local q = state.queue("defined")
    local id = assert(q.put(20))
    local definition = setmetatable({}, { __name = "holdfast.Definition", queue = getmetatable(q).queue,
      handler = function(job) return job.payload + 1 end })
    check.equal(state.work({ { state.queue("plain"), error }, definition }, UNTIL_EMPTY).done, 1)
    check.equal(q.get(id).result, 21)
  end },

  { "invalid entries and options raise an error", function(state)
    local q, many = state.queue("q"), {}
    for i = 1, 65 do
      many[i] = { state.queue("q" .. i), nothing }
    end
    check.raises("an array of entries expected", state.work, q)
    check.raises("1 to 64 entries expected, got 0", state.work, {})
    check.raises("1 to 64 entries expected, got 65", state.work, many)
    check.raises("entry 1: a queue needs a function", state.work, { q, nothing })
    check.raises("entry 1: a function as the second item expected", state.work, { { q } })
    check.raises("entry 1: a queue object as the first item expected", state.work, { { "q", nothing } })
    check.raises("entry 2: 'q' is already entry 1", state.work, { { q, nothing }, { state.queue("q"), nothing } })
    check.raises("entry 1: the queue or workflow belongs to another client", connect().work, { { q, nothing } })
    check.raises("drain: ", state.work, { { q, nothing } }, { drain = -1 })
    check.raises("stop_when: function expected", q.work, nothing, { stop_when = true })
    check.raises("release: boolean expected", state.stop_workers, { release = 1 })
  end },

  { "a stopped worker finishes its job and takes no other", function(state)
    local seen = {}
    local q = state.queue("stop")
    local ids = assert(q.put_many({ 1, 2 }))
    check.equal(state.work({ { q, function(job)
      seen[1] = job.stopping()
      seen[2] = state.stop_workers()
      seen[3] = job.stopping()
      seen[4] = job.alive()
      return "finished"
    end } }), stopped(1))
    check.equal(seen, { false, 1, true, true })
    check.equal({ q.get(ids[2]).state, q.get(ids[2]).attempt, state.stop_workers() }, { "waiting", 0, 0 })
    check.equal(q.work(nothing, UNTIL_EMPTY), { done = 1, failed = 0, released = 0, lost = 0 })
  end },

  { "a worker inside a handler is a part of that job, and is not stopped", function(state)
    local outer, inner = state.queue("outer"), state.queue("inner")
    local id = assert(outer.put(1))
    assert(inner.put_many({ 1, 2, 3 }))
    check.equal(outer.work(function()
      return state.work({ { inner, function() state.stop_workers() end } }, UNTIL_EMPTY).done
    end), stopped(1))
    check.equal(outer.get(id).result, 3)
  end },

  { "stop_when ends the wait of an idle worker, which leaves no waiter behind", function(state)
    local a, b = state.queue("idle-a"), state.queue("idle-b")
    check.equal(a.work(nothing, { stop_when = true_from(2) }), stopped(0))
    check.equal(state.work({ { a, nothing }, { b, nothing } }, { stop_when = true_from(2) }), stopped(0))
    assert(a.put(1))
    check.equal(a.take(0).attempt, 1)
  end },

  { "a job that arrives just as an idle worker stops loses no attempt", function(state)
    local calls = { n = 0 }
    local a, b = state.queue("race-a"), state.queue("race-b", { attempts = 1 })
    local put = 'local q = state.queue("race-b") assert(q.put(1, { id = %d })) repeat until q.counts().active == 1'
    for id, entries in ipairs({ { { b, error } }, { { a, error }, { b, error } }, { { b, error }, { a, error } } }) do
      calls.n = 0
      check.equal(state.work(entries, { stop_when = function()
        calls.n = calls.n + 1
        if calls.n == 2 then -- The worker is waiting. Another process puts the job, which leaves the wait undisturbed.
          programs.finish((programs.spawn(context, run, put:format(id))))
        end
        return calls.n >= 2
      end }), stopped(0))
      check.equal({ b.get(id).state, b.get(id).attempt }, { "waiting", 0 })
      assert(b.cancel(id))
    end
  end },

  { "after the drain time a job is returned, but never runs twice with attempts = 1", function(state)
    for attempts, want in ipairs({ { "dead", 1 }, { "waiting", 0 } }) do
      local q = state.queue("overdue" .. attempts, { attempts = attempts })
      local id = assert(q.put(1))
      assert(q.work(function(job)
        state.stop_workers()
        context.until_true(function() return not job.alive() end, "the end of the drain time")
      end, { drain = 0.05 }))
      check.equal({ q.get(id).state, q.get(id).attempt }, want)
    end
  end },

  { "the drain time stops a command, and costs no attempt", function(state)
    local q = state.queue("command")
    local id = assert(q.put(1))
    assert(q.work(function(job)
      state.stop_workers()
      return job.execute({ "sleep", "1000" }, { grace = 0.1 })
    end, { drain = 0.3 }))
    check.equal({ q.get(id).state ~= "active", q.get(id).attempt }, { true, 0 })
  end },

  { "the job of a handler that hangs is released at the drain time", needs = "native", function(state)
    local q = state.queue("hangs")
    local id = assert(q.put(1))
    assert(q.work(function()
      state.stop_workers()
      context.until_true(function() return q.get(id).state == "waiting" end, "the release")
    end, { drain = 0.05 }).stopped)
    check.equal({ q.get(id).state, q.get(id).attempt }, { "waiting", 0 })
  end },

  { "a coroutine stops busy and idle workers, and can release their jobs", needs = "native", function()
    local state, seen = connect({ event_loop = round_robin.wait }), { n_running = 0 }
    local q = state.queue("coroutines")
    local ids = assert(q.put_many({ 1, 2 }))
    round_robin.run(4, function(i)
      if i < 4 then
        seen[i] = q.work(function()
          seen.n_running = seen.n_running + 1
          repeat coroutine.yield() until seen.is_released
        end)
        return
      end
      repeat coroutine.yield() until seen.n_running == 2
      check.equal(state.stop_workers({ release = true }), 3)
      check.equal({ q.counts().active, q.get(ids[1]).attempt, q.get(ids[2]).attempt }, { 0, 0, 0 })
      seen.is_released = true
    end)
    check.equal({ seen[1].released + seen[2].released + seen[3].released, q.counts().done }, { 2, 0 })
  end },

  { "a workflow's wait times out once when the worker drains, and keeps its session", function(state)
    local seen = { n = 0 }
    local attempts, owners = require "state.jobs.attempts", require "state.session.owners"
    local q = state.queue("approvals")
    assert(q.put(1))
    check.equal(q.work(function(job)
      local owner = assert(attempts.open_owner(getmetatable(q).queue))
      local name = run .. ":approval"
      local token = tostring(fields(select(2, owners.send(owner, "write", "WORKFLOW", "START", name, "-"))).token)
      state.stop_workers()
      seen.wait = { owners.send(owner, "wait", 600000, { "WORKFLOW", "AWAIT", name, token, "1", "approved", "WAIT", "600000" }) }
      seen.release = { owners.send(owner, "write", "WORKFLOW", "RELEASE", name, token) }
      owners.leave(owner)
      return job.stopping()
    end, { on_error = error }), stopped(1))
    check.equal({ seen.wait, seen.release[1] }, { { true }, true })
  end },

  { "a job that follows a loss runs alone, and is not held while it waits", needs = "native real_clock", function()
    local state, seen = connect({ event_loop = round_robin.wait }), { n_running = 0 }
    local slow, suspects = state.queue("slow"), state.queue("suspects", { timeout = 30, attempts = 2 })
    local id = assert(suspects.put(1))
    lose_attempt("suspects")
    assert(slow.put(1))
    local first_start = suspects.get(id).started_at
    round_robin.run(2, function(i)
      if i == 1 then
        return slow.work(function()
          seen.n_running = 1
          repeat
            local job = suspects.get(id)
          until job.state == "waiting" and job.started_at ~= first_start -- The other worker has taken and released it.
          seen.n_running = 0
        end, { limit = 1 })
      end
      repeat coroutine.yield() until seen.n_running == 1
      suspects.work(function(job) seen.suspect = { job.attempt, seen.n_running } end, { limit = 1 })
    end)
    check.equal(seen.suspect, { 2, 0 })
  end },

  { "a job that runs alone can wait for a job of the same process", needs = "native slow real_clock", function()
    local state = connect({ event_loop = round_robin.wait })
    local q = state.queue("parents")
    local id = assert(q.put("parent"))
    lose_attempt("parents")
    round_robin.run(2, function()
      assert(q.work(function(job)
        return job.payload == "child" and 7 or q.wait((q.put("child")), 60).result
      end, UNTIL_EMPTY))
    end)
    check.equal({ q.get(id).result, q.get(id).attempt }, { 7, 2 })
  end },

  { "the history has the traceback of an error, and the worker's host and process", function(state)
    local q = state.queue("traces", { attempts = 1 })
    local id, line = assert(q.put(1)), debug.getinfo(1, "l").currentline + 2
    assert(q.work(function()
      error("boom", 0)
    end, UNTIL_EMPTY))
    local failure = last_failure("traces", id)
    check.equal(failure.error, "boom")
    check.truthy(failure.trace:find("test_workers_live.lua:" .. line, 1, true), failure.trace)
    check.truthy(failure.worker:find("^[^:]+:" .. context.runtime.pid() .. "$"), failure.worker)
  end },

  { "a table is reported by its contents however the handler fails", function(state)
    local q = state.queue("tables", { attempts = 1 })
    local cycle, long = { name = "a\n" }, {}
    cycle.self = cycle
    for i = 1, 101 do
      long[i] = 1
    end
    local cases = {
      { { code = 503, retry = true, at = { "a", 2 } }, '{at = {"a", 2}, code = 503, retry = true}' },
      { { message = "down" }, "down" },
      { { message = "down", code = 503 }, "down {code = 503}" },
      { setmetatable({}, { __tostring = function() return "own" end }), "own" },
      { setmetatable({ x = 1 }, { __tostring = function() error("broken") end }), "{x = 1}" },
      { cycle, '{name = "a\\n", self = {...}}' },
      { { [5] = nothing, ["a b"] = 1 }, '{[5] = <function>, ["a b"] = 1}' },
      { long, "{" .. string.rep("1, ", 100) .. "...}" },
    }
    local ways = {
      function(_, err) error(err) end,
      function(_, err) return nil, err end,
      function(job, err) job.fail(err) end,
    }
    for _, case in ipairs(cases) do
      for _, fail in ipairs(ways) do
        local id = assert(q.put(1))
        assert(q.work(function(job) return fail(job, case[1]) end, UNTIL_EMPTY))
        check.equal(q.get(id).error, case[2])
      end
    end
    check.equal(select(2, connect().with_lock("tables", function() error({ code = 1 }) end)), "Function execution failed: {code = 1}")
  end },
})
