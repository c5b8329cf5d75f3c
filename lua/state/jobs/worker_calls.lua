--- state/jobs/worker_calls.lua - `state.work` and `state.stop_workers`.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local sharing = require "state.runtime.sharing"
local workers = require "state.jobs.workers"

local getmetatable, type = getmetatable, type
local format, sub = string.format, string.sub

local QUEUES_MAX = 64 -- Of QUEUE TAKEANY.
local DRAIN_MS_DEFAULT = 25000 -- Kubernetes sends SIGKILL after 30 s.
local STOP_OPTIONS = check.set_of "release"

---@param value any
---@param name string
---@return table? meta the value's metatable, if it has this name
local function meta_named(value, name)
  local meta = getmetatable(sharing.own(value))
  return type(meta) == "table" and meta.__name == name and meta or nil
end

---@param entry any
---@return holdfast.Source? source
---@return string? fault
local function source_of(entry)
  local definition = meta_named(entry, "holdfast.Definition")
  if definition and not definition.handler then
    return nil, "the workflow has no function; pass one to state.define_workflow"
  elseif definition then
    return { queue = definition.queue, handler = definition.handler, is_workflow = true, on_start = definition.retry_bugs }, nil
  elseif meta_named(entry, "holdfast.Queue") then
    return nil, "a queue needs a function; pass { { queue, fn } }"
  elseif type(entry) ~= "table" then
    return nil, check.expected("{ queue, fn } or a defined workflow", entry)
  end
  local meta = meta_named(entry[1], "holdfast.Queue")
  if not meta then
    return nil, check.expected("a queue object as the first item", entry[1])
  elseif type(entry[2]) ~= "function" then
    return nil, check.expected("a function as the second item", entry[2])
  end
  return { queue = meta.queue, handler = entry[2] }, nil
end

---@param conn table
---@param entries any
---@return holdfast.Source[]
local function check_sources(conn, entries)
  if type(entries) ~= "table" or meta_named(entries, "holdfast.Definition") or meta_named(entries, "holdfast.Queue") then
    check.bad_argument(1, "work", "an array of entries expected, such as { workflow, { queue, fn } }")
  end
  local sources, positions, n = {}, {}, 0
  for _ in next, entries, nil do
    n = n + 1
  end
  if n == 0 or n > QUEUES_MAX then
    check.bad_argument(1, "work", format("1 to %d entries expected, got %d", QUEUES_MAX, n))
  end
  for i = 1, n do
    local source, fault = source_of(entries[i])
    if source and source.queue.conn.main ~= conn.main then
      fault = "the queue or workflow belongs to another client"
    elseif source and positions[source.queue.full] then
      fault = format("'%s' is already entry %d", sub(source.queue.full, #conn.prefix + 1), positions[source.queue.full])
    elseif source then
      sources[i], positions[source.queue.full] = source, i
    end
    if fault then
      check.bad_argument(1, "work", format("entry %d: %s", i, fault))
    end
  end
  return sources
end

---@param state table
---@param conn table
local function bind_workers(state, conn)
  ---@class holdfast.State
  local s = state

  --- Runs the jobs of up to 64 queues and defined workflows, one job at a time. Queues that have jobs take turns, so a long
  --- backlog in one queue does not starve the others. Each job is handled as by [`queue.work`](#queuework), which has the
  --- same options.
  ---
  --- The worker [drains](../guides/workers.md) at SIGTERM: it takes no more jobs, lets the running job finish, and returns.
  --- After `drain` seconds (default: 25), or at a second SIGTERM, the job is released and the process ends.
  ---
  --- Returns a table of counts, or fails, as `queue.work` does.
  ---
  --- ```lua
  --- local texts, calls = state.queue("texts"), state.queue("calls")
  --- texts.put("Ada")
  --- calls.put("Alan")
  --- local counts = state.work({
  ---   { texts, function(job) print("texting " .. job.payload) end },
  ---   { calls, function(job) print("calling " .. job.payload) end },
  --- }, { until_empty = true })
  --- print(counts.done)
  --- --> texting Ada
  --- --> calling Alan
  --- --> 2
  --- ```
  ---@param entries table[] each is `{ queue, fn }` or a defined workflow
  ---@param options? holdfast.WorkOptions
  ---@return holdfast.WorkCounts? counts
  ---@return string? message
  ---@return holdfast.Code? code
  function s.work(entries, options)
    return workers.serve(check_sources(conn, entries), workers.check_options(options), DRAIN_MS_DEFAULT)
  end

  --- Makes this client's running calls of `state.work` and `queue.work` drain, as SIGTERM does, but never ends the process.
  --- Call it from a handler or from another coroutine. It does not wait for the workers to return.
  ---
  --- With `release = true`, the call also returns the running jobs to their queues, without counting their attempts. A job
  --- with `attempts = 1` becomes dead instead. The handlers keep running, so use this option just before the host exits.
  ---
  --- Returns the number of workers that are draining.
  ---
  --- ```lua
  --- local chores = state.queue("chores")
  --- chores.put_many({ "dishes", "laundry" })
  --- local counts = chores.work(function()
  ---   state.stop_workers()
  --- end)
  --- print(counts.done, counts.stopped) --> 1 true
  --- ```
  ---@param options? { release: boolean? } `release` also returns the running jobs
  ---@return integer n_workers
  function s.stop_workers(options)
    if options ~= nil and type(options) ~= "table" then
      check.bad_argument(1, "stop_workers", check.expected("options (table)", options))
    end
    check.fields("stop_workers", options or {}, 1, STOP_OPTIONS)
    local release = options and options.release
    if release ~= nil and type(release) ~= "boolean" then
      check.bad_argument(1, "stop_workers", "release: " .. check.expected("boolean", release))
    end
    return workers.stop(conn, release == true)
  end
end

return { bind = bind_workers }
