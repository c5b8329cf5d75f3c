--- state/jobs/job_batches.lua - the object that `queue.batch` returns.
local _ENV = require "state.runtime.standard"()
local absent_results = require "state.jobs.absent_results"
local api = require "state.session.api"
local check = require "state.session.check"
local job_link = require "state.session.job_link"
local job_listing = require "state.jobs.job_listing"

local FINISHED = check.set_of "done dead canceled"

---@class holdfast.BatchCounts
---@field total integer jobs that were put into the batch
---@field pending integer jobs that have not finished
---@field done integer completed jobs
---@field failed integer dead jobs
---@field canceled integer canceled jobs
---@field results? table<string, any> from `batch.wait`: the results by job ID; reading that of a job that is not done raises an error
---@field errors? table<string, string> from `batch.wait`: the last errors of the dead jobs, by job ID
---@field missing? integer from `batch.wait`: finished jobs that had been removed, so that their results are unknown

---@param reply any[] of QUEUE BATCH
---@return holdfast.BatchCounts
local function counts_of(reply)
  local info = job_link.fields(reply)
  return { total = info.total, pending = info.pending, done = info.done, failed = info.dead, canceled = info.canceled }
end

---@param queue holdfast.QueueState
---@param name string
---@param counts holdfast.BatchCounts
---@return holdfast.BatchCounts? counts
---@return string? message
---@return holdfast.Code? code
local function add_results(queue, name, counts)
  local n_unread, outcomes = counts.total, {}
  counts.results, counts.errors = {}, {}
  local ok, message, code = job_listing.each(queue, "BATCH", name, nil, function(job)
    counts.results[job.id], outcomes[job.id] = rawget(job, "result"), { state = job.state, error = job.error }
    counts.errors[job.id] = job.state == "dead" and job.error or nil
    n_unread = n_unread - (FINISHED[job.state] and 1 or 0)
  end)
  if not ok then
    return nil, message, code
  end
  counts.missing = math.max(n_unread, 0)
  absent_results.guard(queue.conn, counts.results, function(id)
    if outcomes[id] and outcomes[id].state ~= "done" then
      return absent_results.explain("job '" .. id .. "'", outcomes[id])
    elseif not outcomes[id] and type(id) == "string" and counts.missing > 0 then
      return "not_found", "the result of job '" .. id .. "' is unknown, because finished jobs of the batch have been removed"
    end
  end)
  return counts
end

---@param queue holdfast.QueueState
---@param name string
---@return holdfast.Batch
local function batch_new(queue, name)
  ---@class holdfast.Batch
  local batch = {}

  --- Waits until every job of the batch is done, dead or canceled. Put all jobs before you wait. The counts are exact.
  --- `results` and `errors` are complete if `missing` is 0. Retention spares the jobs of a batch
  --- that is [pending or has just finished](commands/queues.md#queue-batch).
  ---
  --- Returns a table. Fails with `timeout` if the wait timed out, and `not_found` if the queue has no such batch.
  ---
  --- ```lua
  --- local squares = state.queue("squares")
  --- local ids = squares.put_many({ 2, 3 }, { batch = "small" })
  --- squares.work(function(job) return job.payload * job.payload end, { until_empty = true })
  --- local outcome = squares.batch("small").wait(600)
  --- print(outcome.done, outcome.missing, outcome.results[ids[2]]) --> 2 0 9
  --- ```
  ---@param timeout? number|{ wait: number? } seconds to wait; 0 checks once (default: 30)
  ---@return holdfast.BatchCounts? outcome
  ---@return string? message
  ---@return holdfast.Code? code
  function batch.wait(timeout)
    local ms = check.wait("wait", timeout, 1)
    local reply, message, code = job_link.wait(queue.conn, ms, { "QUEUE", "WAITBATCH", queue.full, name }, "batch '" .. name .. "'")
    if not reply then
      return nil, message, code
    end
    return add_results(queue, name, counts_of(reply))
  end

  --- Counts the jobs of the batch, without waiting.
  ---
  --- Returns the table of `batch.wait` without `results`, `errors` and `missing`.
  ---
  --- ```lua
  --- local scans = state.queue("scans")
  --- scans.put_many({ "web1", "web2" }, { batch = "nightly" })
  --- print(scans.batch("nightly").counts().pending) --> 2
  --- ```
  ---@return table? counts
  ---@return string? message
  ---@return holdfast.Code? code
  function batch.counts()
    local ok, reply, code = job_link.read(queue.conn, "QUEUE", "BATCH", queue.full, name)
    if not ok then
      return nil, reply, code
    end
    return counts_of(reply)
  end

  return api.expose(queue.conn, "batch", batch)
end

return { new = batch_new }
