--- state/jobs/workers.lua - the loop of `queue.work`, and `queue.take`.
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local job_link = require "state.session.job_link"
local job_objects = require "state.jobs.job_objects"
local link = require "state.session.link"
local outages = require "state.jobs.outages"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"

local tostring, type = tostring, type
local max, min = math.max, math.min
local INFINITY, WAIT_MS_MAX = compat.INFINITY, job_link.WAIT_MS_MAX

local SESSION_JOBS_MAX = 1000 -- The server allows 1,024.
local WORK_OPTIONS = check.set_of "until_empty limit idle on_error"
local CLOSED = "the client was closed"

---@class holdfast.WorkOptions
---@field until_empty? boolean return when the queue has no waiting, delayed or active job
---@field limit? integer return after this many attempts
---@field idle? number return after this many seconds without a job
---@field on_error? fun(message: string, job: holdfast.Job?) called after a failed or lost attempt, and without a job in an outage

---@class holdfast.WorkCounts
---@field done integer jobs that this worker completed
---@field failed integer attempts that failed
---@field released integer jobs that your function released, or that returned because the cluster had failed
---@field lost integer attempts that were canceled, timed out or lost their session, or whose outcome is unknown

---@class holdfast.Worker
---@field queue holdfast.QueueState
---@field handler fun(job: holdfast.Job): ...
---@field options holdfast.WorkOptions
---@field counts holdfast.WorkCounts
---@field thread thread?
---@field outer holdfast.Attempt? the attempt whose handler has called `queue.work`
---@field owner holdfast.Owner?
---@field conn table? a view that sends through `owner`
---@field attempt holdfast.Attempt?
---@field next holdfast.Attempt? the attempt that the last completion has begun
---@field n_left number attempts that may still begin

local workers = {}

---@param options any
---@return holdfast.WorkOptions
function workers.check_options(options)
  if options == nil then
    return {}
  elseif type(options) ~= "table" then
    check.bad_argument(2, "work", check.expected("options (table)", options))
  end
  check.fields("work", options, 2, WORK_OPTIONS)
  if options.limit ~= nil then
    check.integer("work", options.limit, 2, 0, 1000000000, "limit: ")
  end
  local idle_ms, why = check.wait_milliseconds(options.idle or 0)
  if not idle_ms then
    check.bad_argument(2, "work", "idle: " .. why)
  elseif options.on_error ~= nil and type(options.on_error) ~= "function" then
    check.bad_argument(2, "work", "on_error: " .. check.expected("function", options.on_error))
  end
  return options
end

---@param worker holdfast.Worker
local function leave_owner(worker)
  local owner = worker.owner
  worker.owner = nil
  if owner then
    owners.leave(owner)
  end
end

--- One request for a job. A session that may hold an unknown job is replaced first.
---@param worker holdfast.Worker
---@param wait_ms integer
---@return holdfast.Attempt|"EMPTY"|nil attempt
---@return string? message
---@return holdfast.Code? code
local function take_once(worker, wait_ms)
  local queue = worker.queue
  if worker.owner and worker.owner.has_take_in_doubt then
    local _, message, code = attempts.release_unknown(worker.conn, queue.full)
    if code == "unavailable" then
      return nil, message, code
    end
  end
  if worker.owner and worker.owner.was_aborted then
    leave_owner(worker)
  end
  if not worker.owner then
    local owner, message, code = attempts.open_owner(queue)
    if not owner then
      return nil, message, code
    end
    owner.thread = worker.thread and setmetatable({ worker.thread }, { __mode = "v" }) -- For owners.sweep.
    worker.owner, worker.conn = owner, link.through(queue.conn, owner)
  end
  local ok, message, code = job_link.configure(queue)
  if not ok then
    return nil, message, code
  end
  return attempts.take(queue, worker.owner, wait_ms, worker.options.until_empty)
end

--- Waits for a job, through any outage.
---@param worker holdfast.Worker
---@return holdfast.Attempt? attempt nil without a code if the worker has finished
---@return string? message
---@return holdfast.Code? code
local function next_attempt(worker)
  local options, n_failures = worker.options, 0
  local left_ms = options.idle and check.wait_milliseconds(options.idle) or INFINITY
  local deadline = options.idle and core.now_ms() + left_ms
  while not worker.owner or worker.owner.handle do
    local attempt, message, code = take_once(worker, min(left_ms, WAIT_MS_MAX))
    if attempt or not code and left_ms <= WAIT_MS_MAX then
      return attempt ~= "EMPTY" and attempt --[[@as holdfast.Attempt]] or nil, nil, nil
    end
    if code and (deadline and core.now_ms() >= deadline or not job_link.is_temporary(code)) then
      return nil, message, code == "unknown" and "unavailable" or code
    elseif code and (not worker.owner or worker.owner.handle) then
      n_failures = n_failures + 1
      if options.on_error then
        options.on_error(message --[[@as string]])
      end
      attempts.back_off(worker.queue.conn, n_failures)
    end
    left_ms = deadline and max(deadline - core.now_ms(), 0) or INFINITY
  end
  return nil, CLOSED, "unavailable"
end

--- Completes the job with the handler's result, unless the handler has failed.
---@param worker holdfast.Worker
---@param attempt holdfast.Attempt
---@param outcome holdfast.Outcome
---@return string? reason why the attempt has failed
local function complete_with(worker, attempt, outcome)
  local result, message = outcome[2], outcome[3]
  if not outcome[1] then
    return raising.is_error(result) and result.message or tostring(result)
  elseif not result and message ~= nil then
    return tostring(message) .. (outcome[4] ~= nil and " (" .. tostring(outcome[4]) .. ")" or "")
  elseif attempt.failure or attempt.ended then -- A job must not complete without the effects of job.complete.
    return attempt.failure
  elseif not result and attempt.unconfirmed then
    return "the function may have stopped early: " .. attempt.unconfirmed
  end
  local bytes, kind
  if result ~= nil then
    bytes, kind = core.encode(result)
    if not bytes then
      return "cannot encode the result: " .. kind
    end
  end
  local complete = worker.n_left > 0 and attempts.complete_and_take or attempts.complete
  local ok, reply = complete(attempt, bytes, kind)
  if not ok then
    return "cannot complete the job: " .. reply
  elseif type(reply) == "table" then
    worker.next = attempts.new(worker.queue, attempt.owner, reply)
  end
  return nil
end

--- A failure of the cluster costs no attempt. A job with a single attempt must not run twice, so it fails anyway.
---@param attempt holdfast.Attempt
---@param reason string
local function fail_or_release(attempt, reason)
  local id = attempt.id .. " " .. tostring(attempt.fields.attempt)
  if attempt.fields.attempts == 1 or not outages.excuse(attempt.conn, attempt, "QUEUE", attempt.queue, id) then
    attempts.fail(attempt, reason, {})
  else
    attempts.release(attempt, outages.await_end(attempt) and {} or { "DELAY", tostring(outages.WAIT_MS_MAX) })
  end
end

---@param worker holdfast.Worker
---@param attempt holdfast.Attempt
local function run_attempt(worker, attempt)
  local conn = worker.queue.conn
  worker.attempt = attempt
  worker.next = nil
  worker.n_left = worker.n_left - 1
  attempt.conn = worker.conn
  attempt.is_worker = true
  attempt.n_unserved = conn.n_unserved
  local job, reason = job_objects.new(attempt), attempt.failure
  if not reason then
    attempts.set_current(conn, worker.thread, attempt)
    local outcome = errors.try(worker.handler, job)
    attempts.set_current(conn, worker.thread, worker.outer)
    reason = complete_with(worker, attempt, outcome)
  end
  if not attempt.ended and attempt.on_failure then
    attempt.on_failure(reason --[[@as string]])
  elseif not attempt.ended then
    fail_or_release(attempt, reason --[[@as string]])
  end
  if not attempt.ended then
    attempts.mark_ended(attempt, "unknown") -- Closing the session is the last way to return the job.
  end
  local how = attempt.ended == "unknown" and "lost" or attempt.ended --[[@as string]]
  worker.attempt, worker.counts[how] = nil, worker.counts[how] + 1
  if worker.options.on_error and (reason or how == "lost") and not attempt.is_suspended then
    worker.options.on_error(reason or "the worker has lost the job", job)
  end
end

---@param worker holdfast.Worker
---@return holdfast.WorkCounts? counts
---@return string? message
---@return holdfast.Code? code
local function run(worker)
  while worker.n_left > 0 do
    if not worker.next then
      local attempt, message, code = next_attempt(worker)
      if not attempt then
        return not code and worker.counts or nil, message, code
      end
      worker.next = attempt
    end
    run_attempt(worker, worker.next)
  end
  return worker.counts, nil, nil
end

---@param queue holdfast.QueueState
---@param handler fun(job: holdfast.Job): ...
---@param options holdfast.WorkOptions
---@return holdfast.WorkCounts? counts
---@return string? message
---@return holdfast.Code? code
function workers.work(queue, handler, options)
  ---@type holdfast.Worker
  local worker = { queue = queue, handler = handler, options = options, thread = threads.current(),
    outer = attempts.current(queue.conn), n_left = options.limit or INFINITY,
    counts = { done = 0, failed = 0, released = 0, lost = 0 } }
  local counts, message, code = errors.protect(function()
    return run(worker)
  end, function()
    attempts.set_current(queue.conn, worker.thread, worker.outer)
    if worker.owner then
      worker.owner.was_aborted = true
    end
    local attempt = worker.next or worker.attempt
    if attempt then
      attempts.abandon(attempt)
    end
    leave_owner(worker)
  end)
  leave_owner(worker)
  if not counts then
    return nil, message, code
  end
  return counts
end

--- Jobs that are taken by hand share a session, unless another coroutine is waiting in it.
---@param queue holdfast.QueueState
---@return holdfast.Owner? owner
---@return string? message
---@return holdfast.Code? code
local function owner_for_take(queue)
  local owner = queue.conn.last_taker
  queue.conn.last_taker = nil
  if owner and owner.handle and not owner.was_aborted and owner.n_users < SESSION_JOBS_MAX then
    owner.n_users = owner.n_users + 1
    return owner, nil, nil
  end
  return attempts.open_owner(queue)
end

---@param queue holdfast.QueueState
---@param wait_ms integer
---@return holdfast.Attempt? attempt
---@return string? message
---@return holdfast.Code? code
local function take_by_hand(queue, wait_ms)
  local owner, message, code = owner_for_take(queue)
  if not owner then
    return nil, message, code
  end
  local attempt, why, cause = errors.protect(function()
    return attempts.take(queue, owner, wait_ms)
  end, function()
    owner.was_aborted = true
    owners.leave(owner)
  end)
  local is_closed = not owner.handle
  queue.conn.last_taker = owner
  owners.leave(owner)
  return attempt, why, is_closed and cause and "closed" or cause
end

---@param queue holdfast.QueueState
---@param ms integer
---@return holdfast.Job? job
---@return string? message
---@return holdfast.Code? code
function workers.take(queue, ms)
  local deadline, n_failures = core.now_ms() + ms, 0
  local ok, why, cause = link.patiently(queue.conn, deadline, function()
    return job_link.configure(queue)
  end)
  if not ok then
    return nil, why, cause
  end
  ms = max(deadline - core.now_ms(), 0)
  while true do
    local attempt, message, code = take_by_hand(queue, min(ms, WAIT_MS_MAX))
    if attempt and not attempt.failure then
      return job_objects.new(attempt)
    elseif attempt then
      attempts.fail(attempt, attempt.failure, {})
      attempts.mark_ended(attempt, attempt.ended or "unknown")
    elseif not code and ms <= WAIT_MS_MAX then
      return nil, "timeout", "timeout"
    elseif code == "closed" then
      return nil, CLOSED, "unavailable"
    elseif code and (core.now_ms() >= deadline or not job_link.is_temporary(code)) then
      return nil, message, code == "unknown" and "unavailable" or code
    elseif code then
      n_failures = n_failures + 1
      attempts.back_off(queue.conn, n_failures)
    end
    ms = max(deadline - core.now_ms(), 0)
  end
end

return workers
