--- test_queue_flow_live.lua - flow control, the history of a job, errors by cause and bulk retries; against a cluster.
local context = ...
local check = context.check

local connect = context.connect_in(context.unique("flow"))
local UNTIL_EMPTY = { until_empty = true }

local function settings_of(state, name)
  local flat, info = assert(state.command("QUEUE", "INFO", state.key(name))), {}
  for i = 1, #flat, 2 do
    info[flat[i]] = flat[i + 1]
  end
  return { info.rate, info["rate-period"], info.fair, info.ordered, info.jitter }
end

local function fail_with_payload(job)
  return nil, job.payload
end

return context.with_clients(connect, {
  { "the options of flow control reach the queue, and can be turned off", function(state)
    local q = state.queue("options", { rate = { 2, 3600 }, fair = true, ordered = true, jitter = 0.29 })
    assert(q.put_many({ "a1", "a2" }, { group = "a" }))
    assert(q.put("b1", { group = "b" }))
    check.equal(settings_of(state, "options"), { 2, 3600000, 1, 1, 29 })
    assert(q.take(0).complete())
    check.equal(q.take(0).payload, "b1")
    check.equal(select(3, q.take(0)), "timeout")
    q = state.queue("options", { rate = false, fair = false, ordered = false, jitter = 0 })
    check.equal(q.take(0).payload, "a2")
    check.equal(settings_of(state, "options"), { 0, 0, 0, 0, 0 })
  end },

  { "a unique job is replaced while it waits, also by a transaction", function(state)
    local q = state.queue("unique")
    local id = assert(q.put({ v = 1 }, { unique = 7 }))
    check.returns({ id, false }, q.put("ignored", { unique = 7, replace = false }))
    local job = assert(q.take(0))
    check.equal(job.payload, { v = 1 })
    local next_id, is_new = q.put({ v = 2 }, { unique = 7, replace = true })
    check.truthy(is_new and next_id ~= id, "a second job")
    assert(state.transaction(function(tx)
      tx.put(q, 3, { unique = 7, replace = true })
    end))
    check.equal({ q.get(next_id).unique, select(3, q.take(0)) }, { "7", "timeout" })
    check.returns({ true, "canceled" }, job.fail("outdated"))
    check.equal(q.take(0).payload, 3)
  end },

  { "get returns the failed attempts", function(state)
    local q = state.queue("history", { attempts = 2, backoff = 0 })
    local id = assert(q.put("x"))
    check.equal(q.get(id).history, {})
    assert(q.work(function(job)
      error("broken " .. job.attempt, 0)
    end, UNTIL_EMPTY))
    local history = q.get(id).history
    check.equal(#history, 2)
    for i, entry in ipairs(history) do
      check.equal({ entry.attempt, entry.outcome, entry.error }, { i, "failed", "broken " .. i })
      check.equal({ type(entry.worker), type(entry.traceback) }, { "string", "string" })
      check.truthy(math.abs(entry.started_at - os.time()) < 3600 and entry.started_at <= entry.ended_at, "the times")
    end
    check.returns({ n = 1 }, q.get("none"))
  end },

  { "errors and bulk retries cover several pages", function()
    local q, reasons = connect().queue("errors", { attempts = 1 }), { "disk full" }
    check.equal(q.errors(), {})
    check.equal(q.retry_many(), { retried = 0, skipped = 0 })
    for i = 2, 1011 do
      reasons[i] = "HTTP 503 from web" .. i
    end
    local ids = assert(q.put_many(reasons))
    assert(q.work(fail_with_payload, UNTIL_EMPTY))
    local causes = assert(q.errors())
    check.equal(causes, {
      { cause = "HTTP 503 from *", count = 1010, id = ids[1011], error = reasons[1011] },
      { cause = "disk full", count = 1, id = ids[1], error = "disk full" },
    })
    check.equal(q.retry_many({ error = causes[1].cause, limit = 1004 }), { retried = 1004, skipped = 0 })
    check.equal(q.errors("waiting")[1].count, 1004)
    check.equal(q.retry_many().retried, 7)
  end },

  { "a bulk retry reports the jobs that it skips", function(state)
    local q = state.queue("skipped")
    local id = assert(q.put("x"))
    assert(q.work(function() return state.workflow("halted", function(w) w.step("fail", error) end) end, UNTIL_EMPTY))
    local counts = assert(q.retry_many())
    check.equal({ counts.retried, counts.skipped, counts.skip_reason:match("stopped") }, { 0, 1, "stopped" })
    check.equal(select(3, q.retry(id)), "refused")
  end },

  { "a start timeout and a longest delay reach the queue", function(state)
    local q = state.queue("deadlines", { start_timeout = 0.01 })
    local spared = assert(q.put("x", { start_timeout = 0 }))
    local debounced = assert(q.put("x", { unique = "k", replace = true, delay = 3600, max_delay = 0.01 }))
    local run = assert(state.define_workflow("unserved", nil, { start_timeout = 0.01 }).start(1))
    context.advance(1)
    check.equal({ q.get(spared).state, q.get(debounced).state, run.get().state }, { "waiting", "dead", "failed" })
  end },

  { "another handle finds an empty batch", function(state)
    check.equal(state.queue("nothing").put_many({}, { batch = "b" }), {})
    check.equal(state.queue("nothing").batch("b").wait(0).total, 0)
    check.equal(select(3, state.queue("nothing").batch("other").wait(0)), "not_found")
  end },

  { "a plain worker refuses the jobs of a defined workflow", function(state)
    local flow = state.define_workflow("guarded", function(_, input) return input end)
    local q, run = flow.queue, assert(flow.start(1, "in"))
    check.equal(select(3, q.work(error, UNTIL_EMPTY)), "refused")
    check.equal(select(3, state.work({ { q, error } }, UNTIL_EMPTY)), "refused")
    check.equal(select(3, q.take(0)), "refused")
    check.equal({ q.get(1).state, q.get(1).attempt, q.get(1).history }, { "waiting", 0, {} })
    assert(state.work({ flow }, UNTIL_EMPTY))
    check.equal(run.get().result, "in")
    assert(q.put("not yet a run"))
    check.equal(select(3, q.work(error, UNTIL_EMPTY)), "refused")
  end },

  { "mistakes raise an error that names the option", function(state)
    local q = state.queue("mistakes")
    for part, options in pairs({
      ["rate: { count, seconds }"] = { rate = 100 },
      ["rate: integer from 1 to 1000000"] = { rate = { 0, 1 } },
      ["rate: "] = { rate = { 1, 0 } },
      ["fair: boolean"] = { fair = 1 },
      ["jitter: number from 0 to 1"] = { jitter = 50 },
    }) do
      check.raises(part, state.queue, "mistakes", options)
    end
    check.raises("replace: needs the option unique", q.put, 1, { replace = true })
    check.raises("max_delay: needs the options", q.put, 1, { unique = "k", max_delay = 1 })
    check.raises("unique: cannot be combined", q.put, 1, { unique = "k", batch = "b" })
    check.raises("unique", q.put_many, { 1 }, { unique = "k" })
    check.raises("limit: integer", q.retry_many, { limit = 0 })
    check.raises("error: pattern", q.retry_many, { error = true })
    check.raises("waiting, delayed", q.errors, "lost")
  end },
})
