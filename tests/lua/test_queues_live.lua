--- test_queues_live.lua - state.queue, its jobs and tx.put; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local code_of, contains = check.code_of, check.contains

local run = context.unique("queues")
local connect = context.connect_in(run)
local UNTIL_EMPTY = { until_empty = true }

local function counts(done, failed, released, lost)
  return { done = done, failed = failed or 0, released = released or 0, lost = lost or 0 }
end

return context.with_clients(connect, {
  { "payloads and results keep their types", function(state)
    local q = state.queue("types")
    local values = { "text", "12", "", "\0\255", 12, 1.5, true, false, { a = { 1, 2 } }, context.MAX_INTEGER }
    local ids, seen = assert(q.put_many(values, { batch = "b" })), {}
    check.equal(q.work(function(job)
      seen[#seen + 1] = job.payload
      return job.payload or job.complete(false)
    end, UNTIL_EMPTY), counts(#values))
    check.equal(seen, values)
    local outcome = assert(q.batch("b").wait(0))
    for i, id in ipairs(ids) do
      check.equal({ outcome.results[id], q.get(id).result, q.wait(id).payload }, { values[i], values[i], values[i] })
    end
  end },

  { "put sends its options, and the namespace applies", function(state)
    local q = state.queue("options")
    check.returns({ "7", true }, q.put("low", { id = 7, group = "g", batch = "b", attempts = 9, timeout = 100 }))
    check.returns({ "7", false }, q.put("again", { id = 7 }))
    q.put("high", { priority = 1 })
    q.put("later", { id = "later", delay = 1000, priority = 2 })
    q.put("same group", { group = "g" })
    check.equal(q.take(0).payload, "high")
    local job = q.take(0)
    check.equal({ job.id, job.payload, job.attempt, job.attempts, job.timeout, job.group, job.batch },
      { "7", "low", 1, 9, 100.0, "g", "b" })
    check.timed_out(nil, q.take(0.01))
    check.truthy(q.get("later").due_in > 900)
    check.truthy(context.call("QUEUE", "INFO", run .. ":options"))
  end, needs = "real_clock" },

  { "the queue's options are sent once, before the first put or take", function(state)
    local q = state.queue("settings", { attempts = 7, backoff = { 2, 8 }, max_jobs = 2 })
    check.equal(q.counts().total_put, 0)
    check.equal(state.command("QUEUE", "INFO", state.key("settings")), nil)
    check.equal(q.get((q.put(1))).attempts, 7)
    check.equal(code_of(state.queue("settings", { attempts = 4 }).put_many({ 2, 3 })), "queue_full")
    check.equal(q.get((q.put(2))).attempts, 4)
    check.equal(code_of(q.delete()), "refused")
    check.returns({ true }, q.delete({ force = true }))
    check.equal(q.get((q.put(1))).attempts, 7)
  end },

  { "a queue that is deleted after the client's work is gone", function(state)
    local function handler() end
    local ways = {
      function(q) return q.work(handler, { until_empty = true }) end,
      function(q) return q.work(handler, { limit = 1 }) end,
      function(q) return state.work({ { q, handler }, { state.queue("other"), handler } }, { limit = 1 }) end,
      function(q) return q.take(0).complete() end,
    }
    for i, work in ipairs(ways) do
      local q = state.queue("finished" .. i, { attempts = 7 })
      assert(q.put(1))
      assert(work(q))
      check.returns({ true }, q.delete())
      check.equal({ i, (state.command("QUEUE", "INFO", state.key("finished" .. i))) }, { i })
    end
  end },

  { "a queue that its running worker deletes keeps its settings", function(state)
    local q, other = state.queue("busy", { attempts = 7 }), state.queue("deletes")
    assert(other.put(1))
    local ended = state.work({ { q, print }, { other, function() return q.delete() end } }, { limit = 1 })
    check.equal(ended.done, 1)
    local plain = state.queue("busy")
    check.equal(plain.get((plain.put(1))).attempts, 7)
  end },

  { "put_many takes empty and long lists, and reports what it has put", function(state)
    local q = state.queue("many", { max_jobs = 1500 })
    check.returns({ {} }, q.put_many({}, { batch = "none" }))
    check.equal(q.batch("none").wait().results, {})
    check.equal(code_of(q.batch("typo").wait()), "not_found")
    check.equal(code_of(q.put_many({ "small", ("x"):rep(512 * 1024 + 1) })), "too_large")
    check.raises("item 2", q.put_many, { 1, print })
    check.equal(q.counts().total_put, 0)
    local payloads = {}
    for i = 1, 1501 do
      payloads[i] = i
    end
    local _, _, code, ids = q.put_many(payloads)
    check.equal({ code, #ids, q.counts().waiting }, { "queue_full", 1000, 1000 })
    check.equal(#q.jobs("waiting", 3), 3)
    check.truthy(q.delete({ force = true }))
    table.remove(payloads, 1)
    ids = assert(q.put_many(payloads))
    check.equal({ #ids, q.get(ids[1500]).payload }, { 1500, 1501 })
    check.truthy(q.delete({ force = true }))
  end, needs = "slow" },

  { "every kind of failure ends the attempt with its reason", function(state)
    local q = state.queue("failures", { attempts = 1 })
    state.set("text", "x")
    local cases = {
      ["boom"] = function() error("boom", 0) end,
      ["no route (unavailable)"] = function() return nil, "no route", "unavailable" end,
      ["denied"] = function() return false, "denied" end,
      ["cannot encode the result"] = function() return print end,
      ["the result has 262145 bytes (limit: 262144)"] = function() return ("x"):rep(256 * 1024 + 1) end,
      ["job.complete failed: sold out"] = function(job) job.complete(1, function(tx) tx.abort("sold out") end) end,
      ["job.complete raised an error"] = function(job) runtime.pcall(job.complete, 1, function() error("x") end) end,
      [":text')"] = function(job) job.complete(1, function(tx) tx.set("never", 1) tx.increment("text") end) end,
    }
    local n, reported = 0, {}
    for reason in pairs(cases) do
      n = n + 1
      q.put(reason, { id = reason, batch = "b" })
    end
    check.equal(q.work(function(job)
      return cases[job.payload](job)
    end, { until_empty = true, on_error = function(message, job) reported[job.id] = message end }), counts(0, n))
    local outcome = assert(q.batch("b").wait())
    check.equal({ outcome.done, outcome.failed, #q.jobs("dead"), outcome.errors }, { 0, n, n, reported })
    for reason in pairs(cases) do
      contains(outcome.errors[reason], reason)
    end
    check.equal(state.exists("never"), false)
  end },

  { "a failed job runs again, and a released one keeps its attempt", function(state)
    local q = state.queue("again", { backoff = 0.01 })
    local id, seen = q.put("x"), {}
    check.equal(q.work(function(job)
      seen[#seen + 1] = job.attempt
      if #seen == 1 then
        return job.release()
      elseif #seen == 2 then
        return job.fail("later", { delay = 0 })
      end
      return #seen == 4 or nil, #seen == 3 and "once more" or nil
    end, UNTIL_EMPTY), counts(1, 2, 1))
    check.equal({ seen, q.get(id).error }, { { 1, 1, 2, 3 }, "once more" })
  end, needs = "real_clock" },

  { "work stops after a number of jobs or an idle time, and holds nothing afterward", function(state)
    local q = state.queue("stops")
    q.put_many({ 1, 2, 3, 4, 5 })
    check.equal(q.work(function() end, { limit = 2 }), counts(2))
    check.equal({ q.counts().waiting, q.counts().active }, { 3, 0 })
    check.equal(q.work(function() end, { idle = 0.02 }), counts(3))
    check.equal(q.work(function() end, { idle = 0 }), counts(0))
  end, needs = "real_clock" },

  { "a lost job commits nothing, and the worker goes on", function(state)
    local q, seen = state.queue("lost"), {}
    q.put_many({ "canceled", "retried", "kept" })
    check.equal(q.work(function(job)
      if job.payload ~= "kept" and not seen[job.payload] then
        q.cancel(job.id)
        seen[job.payload] = job.payload == "retried" and q.retry(job.id)
      end
      job.complete(nil, function(tx) tx.increment("lost:" .. job.payload) end)
    end, UNTIL_EMPTY), counts(2, 0, 0, 2))
    check.equal(state.list("lost:"), { ["lost:retried"] = 1, ["lost:kept"] = 1 })
  end },

  { "a job that is taken by hand ends once", function(state)
    local q = state.queue("hand")
    q.put_many({ 1, 2 })
    local first, second = q.take(), q.take()
    check.returns({ true }, first.progress("half"))
    check.equal({ q.get(first.id).progress, first.alive() }, { "half", true })
    check.equal(code_of(first.complete(("x"):rep(300000))), "too_large")
    check.equal(code_of(q.wait(first.id, 0.01)), "timeout")
    check.equal(code_of(q.remove(first.id)), "refused")
    check.returns({ true }, first.complete())
    check.equal({ code_of(first.complete()), code_of(first.fail("x")), first.alive() }, { "refused", "refused", false })
    check.returns({ true }, q.cancel(second.id))
    check.returns({ false }, q.cancel(second.id))
    check.equal({ second.alive(), code_of(second.progress(1)), code_of(second.complete()) }, { false, "lost", "lost" })
    check.returns({ true }, q.remove(first.id))
    check.returns({ n = 1 }, q.get(first.id))
    check.equal({ code_of(q.retry(first.id)), code_of(q.wait(first.id)) }, { "not_found", "not_found" })
    check.returns({ true }, q.pause())
    check.returns({ true }, q.retry(second.id))
    check.equal(code_of(q.take(0)), "timeout")
    check.returns({ true }, q.resume())
    check.equal(q.take(0).id, second.id)
  end, needs = "real_clock" },

  { "an increment in job.complete does not conflict unless the key is read", function(state, other)
    local q, seen = state.queue("counter"), { runs = 0 }
    q.put_many({ 1, 2, 3 })
    state.set("n", 10, { ttl = 1000 })
    assert(q.take().complete(nil, function(tx)
      seen.runs = seen.runs + 1
      check.raises("cannot be stored", tx.set, "copy", tx.increment("n"))
      tx.increment("n", 2)
      other.increment("n", 100)
    end))
    check.equal({ seen.runs, state.get("n"), state.get_ttl("n") > 0 }, { 1, 113, true })
    assert(q.take().complete(nil, function(tx)
      seen.runs = seen.runs + 1
      tx.increment("n")
      seen.n = tx.get("n")
      seen.after = tx.increment("n")
      if seen.runs == 2 then
        other.increment("n", 100)
      end
    end))
    check.equal({ seen, state.get("n") }, { { runs = 3, n = 214, after = 215 }, 215 })
    assert(q.take().complete(nil, function(tx)
      tx.increment("n")
      tx.set("n", 5)
      tx.increment("half", 0.5)
    end))
    check.equal({ state.get("n"), state.get("half") }, { 5, 0.5 })
  end },

  { "tx.put commits with the other writes, or nothing does", function(state)
    local q, source = state.queue("outbox", { max_jobs = 2 }), state.queue("source")
    check.equal(code_of(state.transaction(function(tx) tx.put(q, 0) tx.abort() end)), "refused")
    check.returns({ true, 1 }, state.transaction(function(tx)
      tx.put(q, { v = 1 }, { id = "first" })
      return tx.increment("version")
    end))
    source.put("x")
    local job = source.take()
    local ok, message, code = job.complete(nil, function(tx)
      tx.set("version", 9)
      tx.put(q, 2)
      tx.put(q, 3)
    end)
    check.equal({ ok, code, message:find("script"), state.get("version"), q.counts().waiting }, { nil, "queue_full", nil, 1, 1 })
    check.returns({ true }, job.complete(nil, function(tx) tx.put(q, 2) end))
    check.equal({ q.get("first").payload, q.counts().waiting }, { { v = 1 }, 2 })
    check.raises("a queue object of this client", connect().transaction, function(tx) tx.put(q, 1) end)
  end },

  { "a put can be fenced by a lock", function(state)
    local q, lock = state.queue("fenced"), state.hold("fence")
    check.truthy(q.put(1, { lock = lock }))
    lock.release()
    check.equal({ code_of(q.put(2, { lock = lock })), code_of(q.put_many({ 3 }, { lock = lock })) }, { "lost", "lost" })
    check.equal(q.counts().waiting, 1)
  end },

  { "an interrupt releases the job, and closing the client ends the worker", function(state)
    local q, observer = state.queue("interrupt"), connect().queue("interrupt")
    local id = q.put("x")
    check.raises("interrupted!", q.work, function() error("interrupted!") end)
    check.equal({ q.get(id).state, q.get(id).attempt }, { "waiting", 0 })
    check.equal(code_of(q.work(function() state.close() end)), "unavailable")
    check.equal(observer.take().attempt, 2)
  end },

  { "closing a worker's coroutine releases its job", function(state)
    local q = state.queue("coroutine")
    local id, thread = q.put("x"), coroutine.create(q.work)
    local _, job = assert(coroutine.resume(thread, coroutine.yield))
    check.equal(q.get(job.id).state, "active")
    rawget(coroutine, "close")(thread)
    check.equal({ q.get(id).state, q.get(id).attempt }, { "waiting", 0 })
  end, needs = "close" },

  { "the message of tx.abort is not taken for the server's reply", function(state)
    local q = state.queue("aborting", { attempts = 1 })
    local function abort(tx)
      tx.abort("COMPLETED orders cannot be changed")
    end
    local id = q.put("x")
    check.equal(q.work(function(job) job.complete(nil, abort) end, { limit = 1 }), counts(0, 1))
    contains(q.get(id).error, "COMPLETED orders")
    local _, message, code = state.workflow("aborting", function(w)
      w.step("s", function(step) step.complete(nil, abort) end)
    end)
    check.equal(code, "stopped")
    contains(message, "step.complete failed: the transaction was aborted: COMPLETED orders")
  end },

  { "state.command waits for a job, but takes none for the client's session", function()
    local state = connect({ timeout = 60 })
    local id = state.queue("command").put("x")
    check.returns({ nil, n = 1 }, state.command("QUEUE", "WAIT", state.key("command"), id, 1))
    check.raises("at most 86400 seconds", state.command, "QUEUE", "WAITBATCH", state.key("command"), "b", 1e9)
    check.raises("use state.queue", state.command, "QUEUE", "TAKE", state.key("command"), "-")
  end, needs = "real_clock" },

  { "with raise = true, failures are raised and work still goes on", function()
    local state = connect({ raise = true })
    local q = state.queue("raising", { attempts = 1 })
    local id = q.put("x")
    check.equal(q.work(function() q.cancel("missing") end, UNTIL_EMPTY), counts(0, 1))
    contains(q.get(id).error, "NOTFOUND")
    check.equal(select(2, runtime.pcall(q.retry, "missing")).code, "not_found")
  end },

  { "invalid arguments raise an error that names them", function(state)
    local q = state.queue("invalid")
    check.raises("name of 1 to", state.queue, "")
    check.raises("unknown option 'retries'", state.queue, "q", { retries = 1 })
    check.raises("attempts: integer from 1 to 1000000 expected, got 0", state.queue, "q", { attempts = 0 })
    check.raises("backoff: the first delay must not exceed", state.queue, "q", { backoff = { 9, 1 } })
    check.raises("bad argument #1 to 'put'", q.put, nil)
    check.raises("delay: 0 or more seconds expected, got -1", q.put, 1, { delay = -1 })
    check.raises("id: 'auto-7' begins with 'auto-'", q.put, 1, { id = "auto-7" })
    check.raises("unknown option 'id'", q.put_many, { 1 }, { id = "x" })
    check.raises("consecutive integer keys", q.put_many, { a = 1 })
    check.raises("function expected", q.work)
    check.raises("idle: ", q.work, print, { idle = -1 })
    check.raises("got 'failed'", q.jobs, "failed")
    check.raises("use a dot", q.put, q, 1)
  end },
})
