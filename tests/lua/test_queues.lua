--- test_queues.lua - what a queue's worker sends when requests fail or their outcome is unknown; against a fake cluster.
local context = ...
local check = context.check
local fake = require "fake"

local function job(id, state)
  return { "id", id, "token", 5, "attempt", 1, "payload", "x", "type", "str", "state", state or false }
end

local OK, EMPTY = { true, "OK" }, { true, "EMPTY" }
local UNKNOWN, DOWN = { false, "no reply", "unknown" }, { false, "no leader", "unavailable" }
local FULL, WRITABLE = { false, "MISCONF", "unavailable" }, { false, "NOTFOUND", "not_found" }

-- `script` lists the expected requests in order: the start of each after "QUEUE ", and its results.
-- -> a queue, the wire, and a function that checks that all requests were sent
local function scripted(script)
  local state, wire = fake.new()
  local step = { at = 1 }
  function wire.answer(...)
    local request, expected = table.concat({ ... }, " "):gsub("^QUEUE ", ""), script[step.at] or "no request"
    check.equal(request:sub(1, #expected), expected, "request " .. (step.at + 1) / 2)
    local results = script[step.at + 1]
    step.at = step.at + 2
    return results[1], results[2], results[3]
  end
  return state.queue("q"), wire, function()
    check.equal(script[step.at], nil, "a request that was not sent")
  end
end

local function work(script, options)
  local q, wire, check_all_sent = scripted(script)
  local counts, _, code = q.work(function() end, options or { until_empty = true })
  check_all_sent()
  return counts or code, wire
end

return {
  { "a busy worker needs one request for each job, and takes none beyond its limit", function()
    local counts, wire = work({
      "TAKE q - WAIT 60000", { true, job("a") },
      "COMPLETE q a 5 NEXT", { true, job("b") },
      "COMPLETE q b 5", OK,
    }, { limit = 2 })
    check.equal({ counts.done, wire.calls[3], wire.closed }, { 2, "w QUEUE COMPLETE q b 5", 0 })
  end },

  { "a worker pauses in an outage, and closes its session only after an unknown take", function()
    local messages = {}
    local _, wire = work({ "TAKE", DOWN, "TAKE", DOWN, "TAKE", EMPTY }, { on_error = function(text) table.insert(messages, text) end })
    check.equal({ wire.closed, wire.now_ms, messages }, { 0, 150, { "no leader", "no leader" } })
    _, wire = work({ "TAKE", UNKNOWN, "SESSION INFO", { false, "SESSIONEXPIRED", "session_expired" }, "TAKE", EMPTY })
    check.equal(wire.closed, 1)
  end },

  { "a permanent failure ends the worker, and so does an outage beyond its idle time", function()
    check.equal(work({ "TAKE", { false, "NOPERM", "denied" } }), "denied")
    check.equal(work({ "TAKE q - WAIT 40", DOWN, "TAKE q - WAIT 0", DOWN }, { idle = 0.04 }), "unavailable")
  end },

  { "a completion that takes the next job outlasts the client's timeout", function()
    local q, wire = scripted({ "TAKE", { true, job("a") }, "COMPLETE q a 5 NEXT", { true, job("b") }, "COMPLETE", OK })
    q.work(function(taken)
      check.equal(wire.waited, taken.id == "a" and 1000 or 60000)
    end, { limit = 2, idle = 1, on_error = error })
  end },

  { "an unknown completion is looked up, and the job that it may have taken is given back", function()
    local counts, wire = work({
      "TAKE", { true, job("a") },
      "COMPLETE", UNKNOWN,
      "GET q a", DOWN,
      "GET q a", { true, job("a", "done") },
      "SESSION INFO", { true, { "last-serial", 2 } },
      "ONCE", { true, job("b") },
      "RELEASE q b 5", OK,
      "TAKE", EMPTY,
    })
    check.equal({ counts.done, wire.closed }, { 1, 1 })
  end },

  { "a completion is repeated after an outage, but not forever", function()
    local script = { "TAKE", { true, job("a") }, "COMPLETE", DOWN, "GET", { true, job("a", "active") }, "COMPLETE", OK }
    check.equal(work(script, { limit = 1 }).done, 1)
    script = { "TAKE", { true, job("a") }, "COMPLETE", UNKNOWN }
    for _ = 1, 4 do
      for _, step in ipairs({ "GET", { true, job("a", "active") }, "COMPLETE", DOWN, "RETRY", WRITABLE }) do
        table.insert(script, step)
      end
    end
    local counts, wire = work(script, { limit = 1 })
    check.equal({ counts.lost, wire.closed }, { 1, 1 })
  end },

  { "a completion is repeated for as long as the cluster rejects writes", function()
    local script = { "TAKE", { true, job("a") }, "COMPLETE" }
    for i = 1, 20 do
      for _, step in ipairs(i == 1 and { FULL } or { FULL, "RETRY", FULL }) do
        table.insert(script, step)
      end
      for _, step in ipairs({ "GET", { true, job("a", "active") }, "COMPLETE" }) do
        table.insert(script, step)
      end
    end
    table.insert(script, OK)
    check.equal(work(script, { limit = 1 }).done, 1)
  end },

  { "a function that stops because job.alive got no reply does not complete its job", function()
    local q = scripted({ "TAKE", { true, job("a") }, "GET", DOWN, "RETRY", DOWN, "RETRY", WRITABLE, "RELEASE q a 5", OK })
    check.equal(q.work(function(taken) return taken.alive() and "finished" or nil end, { limit = 1 }).released, 1)
  end },

  { "after an unknown completion by hand, the session closes with its last job", function()
    local q, wire, check_all_sent = scripted({
      "TAKE", { true, job("a") },
      "TAKE", { true, job("b") },
      "COMPLETE q a", UNKNOWN,
      "COMPLETE q b", OK,
      "COMPLETE q a", { false, "COMPLETED job 'a'", "refused" },
    })
    local a, b = q.take(), q.take()
    check.returns({ nil, "no reply", "unknown", n = 3 }, a.complete())
    check.equal(wire.closed, 0)
    check.returns({ true }, b.complete())
    check.equal(wire.closed, 1)
    check.returns({ true }, a.complete())
    check_all_sent()
  end },

  { "a full quota reaches on_error", function()
    local messages = {}
    local full = { false, "MISCONF quota is full", "unavailable" }
    work({ "TAKE", { true, job("a") }, "COMPLETE", full, "GET", { true, job("a", "active") }, "COMPLETE", OK }, {
      limit = 1,
      on_error = function(message) messages[#messages + 1] = message end,
    })
    check.equal(messages, { "job 'a' of queue 'q': a write waits until it is accepted: MISCONF quota is full" })
  end },

  { "a payload that cannot be decoded fails its attempt", function()
    local broken = { true, { "id", "a", "token", 5, "attempt", 1, "payload", "{", "type", "json" } }
    local failed = "FAIL q a 5 cannot decode the payload"
    check.equal(work({ "TAKE", broken, failed, OK, "TAKE", EMPTY }).failed, 1)
    local q = scripted({ "TAKE", broken, failed, OK, "TAKE", { true, job("b") } })
    check.equal(q.take().id, "b")
  end },

  { "a wait is a read, and goes on after an outage", function()
    local q, wire = scripted({ "WAIT q a 10000", DOWN, "WAIT q a 10000", { true }, "WAIT q a", { true, job("a", "done") } })
    check.equal(q.wait("a", 600).state, "done")
    check.equal(wire.calls[1], "r QUEUE WAIT q a 10000")
  end },

  { "a job does not complete because job.fail or job.release has failed", function()
    for name, reason in pairs({ fail = "no reason given", release = "job.release failed: no leader" }) do
      local script = { "TAKE", { true, job("a") }, name:upper(), DOWN }
      for _ = 1, 4 do
        for _, step in ipairs({ "GET", { true, job("a", "active") }, name:upper(), DOWN, "RETRY", WRITABLE }) do
          table.insert(script, step)
        end
      end
      table.insert(script, "FAIL q a 5 " .. reason)
      table.insert(script, OK)
      check.equal(scripted(script).work(function(taken) taken[name]() end, { limit = 1 }).failed, 1)
    end
  end },

  { "effects that may have committed do not run again once the job has ended", function()
    for job_state, wanted in pairs({ done = { true }, waiting = { nil, "lost" } }) do
      local state, wire = fake.new()
      local replies = { TAKE = job("a"), GET = job("a", job_state) }
      function wire.answer(command, verb)
        if command == "EVAL" then
          return false, "no reply", "unknown"
        end
        return true, replies[verb]
      end
      local taken = state.queue("q").take()
      check.equal(select(3, taken.complete(nil, function(tx) tx.set("paid", true) end)), "unknown")
      local ok, _, code = taken.complete(nil, function(tx) tx.abort("already paid") end)
      check.equal({ ok, code }, wanted)
    end
  end },

  { "a step's effects that have committed without a reply do not run again", function()
    local state, wire = fake.new()
    local replies = { START = { "state", "running", "token", 5 }, STEP = { "position", 1, "name", "pay", "state", "running" },
      GET = { "state", "running", "token", 5, "step", { "state", "done" } }, FINISH = "OK" }
    function wire.answer(command, verb)
      if command == "EVAL" then
        return false, "no reply", "unknown"
      end
      return true, assert(replies[verb], verb)
    end
    local seen = {}
    check.returns({ "receipt" }, state.workflow("w", function(w)
      return w.step("pay", function(step)
        assert(step.complete("receipt", function(tx)
          if seen.is_paid then
            tx.abort("already paid")
          end
          seen.is_paid = true
        end))
      end)
    end))
  end },
}
