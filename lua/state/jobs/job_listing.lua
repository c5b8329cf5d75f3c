--- state/jobs/job_listing.lua - describes jobs and queues, and reads jobs and their errors page by page.
local _ENV = require "state.runtime.standard"()
local absent_results = require "state.jobs.absent_results"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"

local ipairs = ipairs
local seconds, value = job_link.seconds, job_link.value

local PAGE_MAX = 1000

local job_listing = { PAGE_MAX = PAGE_MAX }

---@class holdfast.JobInfo
---@field id string the job's ID
---@field state string `"waiting"`, `"delayed"`, `"active"`, `"done"`, `"dead"` or `"canceled"`
---@field payload any the value that was put
---@field result any the result of a job that is done; reading it in any other state raises an error
---@field error? string the reason of the latest failure
---@field progress? number|string the latest progress
---@field attempt integer the number of attempts that have begun
---@field attempts integer the number of attempts that the job may have
---@field timeout? number seconds that each attempt may take
---@field priority integer the job's priority
---@field group? string the job's group
---@field batch? string the job's batch
---@field unique? string the job's unique key
---@field worker? string the name of the session that holds an active job
---@field due_in? number seconds until a delayed job can be taken, or an active job times out
---@field created_at number when the job was put, in seconds since the Unix epoch
---@field started_at? number when the latest attempt began
---@field finished_at? number when the job finished
---@field history? table[] only from `queue.get`: the latest failed attempts, from the oldest

---@param conn table
---@param reply any[] of QUEUE GET
---@return holdfast.JobInfo
function job_listing.describe(conn, reply)
  local job = job_link.fields(reply)
  local info = {
    id = job.id,
    state = job.state,
    payload = value(job.payload or "", job.type),
    result = value(job.result, job["result-type"]),
    error = job.error,
    progress = value(job.progress, "raw"),
    attempt = job.attempt,
    attempts = job.attempts,
    timeout = seconds(job.timeout),
    priority = job.priority,
    group = job.group,
    batch = job.batch,
    unique = job.unique,
    worker = job.worker,
    due_in = seconds(job["due-in"]),
    created_at = seconds(job["created-at"]) or 0,
    started_at = seconds(job["started-at"]),
    finished_at = seconds(job["finished-at"]),
  }
  absent_results.guard_result(conn, "job '" .. job.id .. "'", info)
  return info
end

---@param reply any[] an entry of a job's history
---@return table attempt
local function describe_attempt(reply)
  local attempt = job_link.fields(reply)
  return {
    attempt = attempt.attempt,
    outcome = attempt.outcome,
    worker = attempt.worker,
    started_at = seconds(attempt["started-at"]),
    ended_at = seconds(attempt["ended-at"]),
    error = attempt.error,
    traceback = attempt.trace,
  }
end

---@param replies any[][] the history of a job, a step or a run
---@return table[]
function job_listing.history(replies)
  local history = {}
  for i, reply in ipairs(replies) do
    history[i] = describe_attempt(reply)
  end
  return history
end

--- Reads a job with its history.
---@param queue holdfast.QueueState
---@param id string
---@return holdfast.JobInfo? job
---@return string? message
---@return holdfast.Code? code
function job_listing.get(queue, id)
  local ok, reply, code = job_link.read(queue.conn, "QUEUE", "GET", queue.full, id, "HISTORY")
  if not ok then
    return nil, reply, code
  elseif not reply then
    return nil
  end
  local job = job_listing.describe(queue.conn, reply)
  job.history = job_listing.history(job_link.fields(reply).history)
  return job
end

---@class holdfast.QueueCounts
---@field waiting integer jobs that wait for a worker
---@field delayed integer jobs that wait for their delay or backoff
---@field active integer jobs that workers hold
---@field done integer completed jobs that are still kept
---@field dead integer jobs without an attempt left that are still kept
---@field canceled integer canceled jobs that are still kept
---@field oldest number seconds for which the oldest waiting job has waited
---@field paused boolean whether the queue is paused
---@field total_put integer jobs put since the queue was created
---@field total_done integer jobs completed since then
---@field total_dead integer jobs that have become dead since then
---@field total_failed integer attempts that have failed since then
---@field user? string the user who created the queue, if the cluster has recorded one

---@param reply any[]? of QUEUE INFO
---@return holdfast.QueueCounts
function job_listing.counts(reply)
  local info = job_link.fields(reply or {})
  local counts = { oldest = seconds(info.oldest or 0), paused = info.paused == 1, user = info.user }
  for _, name in ipairs({ "waiting", "delayed", "active", "done", "dead", "canceled" }) do
    counts[name] = info[name] or 0
  end
  for _, name in ipairs({ "put", "done", "dead", "failed" }) do
    counts["total_" .. name] = info["total-" .. name] or 0
  end
  return counts
end

--- Calls `visit` for each job in a state or a batch.
---@param queue holdfast.QueueState
---@param by "STATE"|"BATCH"
---@param name string
---@param limit integer?
---@param visit fun(job: holdfast.JobInfo)
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function job_listing.each(queue, by, name, limit, visit)
  local cursor, n_left = "0", limit or compat.INFINITY
  repeat
    local count = integers.text(math.min(n_left, PAGE_MAX))
    local ok, page, code = job_link.read(queue.conn, "QUEUE", "JOBS", queue.full, by, name, "CURSOR", cursor, "COUNT", count)
    if not ok then
      return false, page, code
    end
    for _, reply in ipairs(page[2]) do
      visit(job_listing.describe(queue.conn, reply))
    end
    cursor, n_left = page[1], n_left - #page[2]
  until cursor == "0" or n_left <= 0
  return true, nil, nil
end

---@class holdfast.ErrorCause
---@field cause string a glob pattern with `*` in place of the details, for the option `error` of `queue.retry_many`
---@field count integer the jobs with this cause
---@field id string the last of those jobs
---@field error string the first 512 bytes of that job's error

---@param a holdfast.ErrorCause
---@param b holdfast.ErrorCause
---@return boolean
local function is_more_frequent(a, b)
  return a.count > b.count or a.count == b.count and a.cause < b.cause
end

--- Adds up the pages of QUEUE ERRORS.
---@param queue holdfast.QueueState
---@param state string
---@return holdfast.ErrorCause[]? causes
---@return string? message
---@return holdfast.Code? code
function job_listing.errors(queue, state)
  local causes, positions, cursor = {}, {}, "0"
  repeat
    local ok, reply, code = job_link.read(queue.conn, "QUEUE", "ERRORS", queue.full, "STATE", state, "CURSOR", cursor)
    if not ok then
      return nil, reply, code
    end
    local page = job_link.fields(reply)
    for _, flat in ipairs(page.causes) do
      local entry = job_link.fields(flat)
      local at = positions[entry.cause] or #causes + 1
      entry.count = entry.count + (causes[at] and causes[at].count or 0)
      causes[at], positions[entry.cause] = entry, at
    end
    cursor = page.cursor
  until cursor == "0"
  table.sort(causes, is_more_frequent)
  return causes
end

return job_listing
