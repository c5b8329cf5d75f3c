--- test_kept_runs_live.lua - a worker fetches only the new steps of a run that it resumes; against a cluster.
local context = ...
local check = context.check
local job_link = require "state.session.job_link"
local kept_runs = require "state.jobs.kept_runs"

local connect = context.connect_in(context.unique("kept"))

local function work_once(state, entries, n)
  return assert(state.work(entries, { limit = n or 1, idle = 30 }))
end

local function count_values(reply)
  local n = 1
  for i = 1, type(reply) == "table" and #reply or 0 do
    n = n + count_values(reply[i])
  end
  return n
end

-- The number of values in the replies that `body` receives about jobs and runs.
local function count_received(body)
  local translate, total = job_link.translate, { n = 0 }
  function job_link.translate(ok, reply, code)
    total.n = total.n + count_values(reply)
    return translate(ok, reply, code)
  end
  local ok, err = context.runtime.pcall(body)
  job_link.translate = translate
  assert(ok, err)
  return total.n
end

local function poll(w)
  for round = 1, 1000 do
    w.step("poll", function() return round end, { key = round })
    w.wait("tick", nil, { key = round })
  end
end

-- What the third round costs, and what the last one does.
local function costs_of_rounds(state, run, entries, n_rounds)
  local costs = {}
  for round = 1, n_rounds do
    costs[round] = count_received(function() work_once(state, entries) end)
    assert(run.signal("tick"))
  end
  return costs[3], costs[n_rounds]
end

return context.with_clients(connect, {
  { "a late round of a polling run costs no more than an early one", function(state)
    local flow = state.define_workflow("poll", poll)
    local early, late = costs_of_rounds(state, assert(flow.start(1)), { flow }, 20)
    check.truthy(late < 1.5 * early)
  end },

  { "a suspended state.workflow keeps its steps too", function(state)
    local queue = state.queue("calls")
    assert(queue.put(1))
    local entries = { { queue, function() state.workflow("call", poll, { suspend = true }) end } }
    local early, late = costs_of_rounds(state, state.workflow_control("call"), entries, 20)
    check.truthy(late < 1.5 * early)
  end },

  { "a finished map is not fetched again, and the code cannot change what is kept", function(state)
    local jobs, list, seen = state.queue("items"), {}, {}
    for i = 1, 100 do
      list[i] = i
    end
    local flow = state.define_workflow("mapped", function(w)
      local plan = w.step("plan", function() return { n = 0 } end)
      local results = w.map("all", jobs, list)
      seen[plan.n + results[1].n] = true
      plan.n, results[1].n = plan.n + 1, results[1].n + 1
      poll(w)
    end)
    local run = assert(flow.start(1))
    work_once(state, { flow, { jobs, function() return { n = 0 } end } }, 1 + #list)
    check.truthy(costs_of_rounds(state, run, { flow }, 3) < 5 * #list)
    check.equal(seen, { [0] = true })
  end },

  { "kept steps are not used for a new run of the same ID", function(state)
    local function define(client)
      return client.define_workflow("again", function(w, input)
        local recorded = w.step("read", function() return input end)
        w.wait("first")
        w.wait("second")
        return recorded
      end)
    end
    local function advance(client, run, signal)
      assert(not signal or run.signal(signal))
      work_once(client, { define(client) })
    end
    local run = assert(define(state).start(1, "old"))
    advance(state, run)
    advance(state, run, "first")
    assert(run.delete({ force = true }))
    context.advance(0.01)
    assert(define(state).start(1, "new"))
    advance(connect(), run, "first")
    advance(state, run, "second")
    check.equal(run.get().result, "new")
  end },

  { "the cache evicts its oldest runs at either limit", function()
    local function put(conn, id, n_bytes)
      local kept = kept_runs.new(id)
      kept.mark, kept.n_bytes = "mark", n_bytes
      kept_runs.put(conn, kept)
    end
    local many, large = {}, {}
    for id = 0, kept_runs.RUNS_MAX do
      put(many, id, 1)
    end
    check.equal({ kept_runs.take(many, 0).n_bytes, kept_runs.take(many, 1).n_bytes }, { 0, 1 })
    for id, share in ipairs({ 0.5, 0.5, 0.25, 2 }) do
      put(large, id, share * kept_runs.BYTES_MAX)
    end
    for id, is_kept in ipairs({ false, true, true, false }) do
      check.equal(kept_runs.take(large, id).mark ~= nil, is_kept, id)
    end
  end },
})
