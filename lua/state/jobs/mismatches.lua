--- state/jobs/mismatches.lua - the jobs that a worker leaves to others, because their workflows do not match its code.
--
-- Such a job stays unfinished, so the server never reports its queue as empty. A worker with `until_empty` therefore
-- looks at the unfinished jobs itself. It returns when all of them are stuck: left to others, behind such a job in an
-- ordered group, or suspended without a deadline, as the parent of such a job is.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"

local max, min = math.max, math.min

local DELAY_FIRST_MS, DELAY_PER_RUN_MS, DELAY_MAX_MS = 200, 20, 30000
local REMEMBERED_MAX = 10000
local NO_DEADLINE_MS = 50 * 365 * 86400 * 1000 -- The server delays the job of such a run by 100 years.
local PAUSE_FACTOR = 4 -- Checks of long queues take at most a fifth of the time.

---@class holdfast.Mismatch
---@field queue string
---@field id string the job's ID
---@field message string how the code differs from the recorded steps

---@class holdfast.Mismatches those of one worker
---@field jobs table<string, holdfast.Mismatch> by `key_of`
---@field check_ms number when the next check is due
---@field was_stuck boolean the result of the previous check

local mismatches = { CHECK_MS = 250 }

---@param queue string
---@param id string
---@return string
local function key_of(queue, id)
  return #queue .. " " .. queue .. id
end

--- Releases the job, and counts no attempt. The delay doubles each time that this client gets the run. It also grows
--- with the number of such runs, because a job keeps its place in the queue, and many would starve the later ones.
---@param job holdfast.Attempt
---@param full string the run's name
---@param message string
function mismatches.pass_on(job, full, message)
  local conn = job.conn
  if not conn.mismatches or conn.mismatches.n >= REMEMBERED_MAX then
    conn.mismatches = { n = 0, delay_ms = {} }
  end
  local known = conn.mismatches
  local previous_ms = known.delay_ms[full]
  known.n = known.n + (previous_ms and 0 or 1)
  known.delay_ms[full] = min(max(2 * (previous_ms or 0), DELAY_FIRST_MS, known.n * DELAY_PER_RUN_MS), DELAY_MAX_MS)
  job.mismatch = message
  attempts.release(job, { "DELAY", integers.text(known.delay_ms[full]) })
end

---@return holdfast.Mismatches
function mismatches.new()
  return { jobs = {}, check_ms = 0, was_stuck = false }
end

--- Call it after each attempt.
---@param left holdfast.Mismatches
---@param attempt holdfast.Attempt
function mismatches.note(left, attempt)
  left.was_stuck = left.was_stuck and attempt.mismatch ~= nil
  left.jobs[key_of(attempt.queue, attempt.id)] = attempt.mismatch
    and { queue = attempt.queue:sub(#attempt.conn.prefix + 1), id = attempt.id, message = attempt.mismatch }
end

---@param queue holdfast.QueueState
---@param state "DELAYED"|"WAITING"
---@param test fun(job: table): any
---@return boolean all the test is true for every job in that state
---@return string? message
---@return holdfast.Code? code
local function all_jobs(queue, state, test)
  local cursor = "0"
  repeat
    local ok, page, code = job_link.read(queue.conn, "QUEUE", "JOBS", queue.full, "STATE", state, "CURSOR", cursor, "BRIEF")
    if not ok then
      return false, page, code
    end
    for _, job in ipairs(page[2]) do
      if not test(job_link.fields(job)) then
        return false, nil, nil
      end
    end
    cursor = page[1]
  until cursor == "0"
  return true, nil, nil
end

---@param left holdfast.Mismatches
---@param queue holdfast.QueueState
---@param found table<string, holdfast.Mismatch> receives the jobs of `left` that are still unfinished
---@return boolean is_stuck
---@return string? message
---@return holdfast.Code? code
local function is_queue_stuck(left, queue, found)
  local ok, reply, code = job_link.read(queue.conn, "QUEUE", "INFO", queue.full)
  if not ok or not reply then
    return ok, reply, code
  end
  local info, blocked_groups = job_link.fields(reply), {}
  local function is_stuck(job)
    local key = key_of(queue.full, job.id)
    found[key] = left.jobs[key]
    local blocks = found[key] or job.state == "delayed" and job["due-in"] > NO_DEADLINE_MS
    if blocks and job.group and info.ordered == 1 then
      blocked_groups[job.group] = true
    end
    return blocks or job.group and blocked_groups[job.group]
  end
  if info.active > 0 then
    return false, nil, nil
  end
  ok, reply, code = all_jobs(queue, "DELAYED", is_stuck)
  if not ok then
    return false, reply, code
  end
  return all_jobs(queue, "WAITING", is_stuck)
end

--- Should a worker with `until_empty` return? A check is not atomic, so two in a row must agree.
---@param left holdfast.Mismatches
---@param queues holdfast.QueueState[]
---@return boolean is_stuck
---@return string? message
---@return holdfast.Code? code a failure that will not pass
function mismatches.is_stuck(left, queues)
  local begun_ms = next(left.jobs) and core.now_ms()
  if not begun_ms or begun_ms < left.check_ms then
    return false, nil, nil
  end
  local found, was_stuck, message, code = {}, left.was_stuck, nil, nil
  for _, queue in ipairs(queues) do
    left.was_stuck, message, code = is_queue_stuck(left, queue, found)
    if not left.was_stuck then
      break
    end
  end
  left.check_ms = core.now_ms() + max(mismatches.CHECK_MS, PAUSE_FACTOR * (core.now_ms() - begun_ms))
  if left.was_stuck then -- Other workers may have finished some jobs, or all of them.
    left.jobs, left.was_stuck = found, next(found) ~= nil
  end
  return was_stuck and left.was_stuck, message, not job_link.is_temporary(code) and code or nil
end

--- Lists the jobs for the worker's caller.
---@param left holdfast.Mismatches
---@return holdfast.Mismatch[]? jobs nil if there is none
function mismatches.list(left)
  local jobs = {}
  for _, job in pairs(left.jobs) do
    jobs[#jobs + 1] = job
  end
  table.sort(jobs, function(a, b)
    return key_of(a.queue, a.id) < key_of(b.queue, b.id)
  end)
  return jobs[1] and jobs or nil
end

return mismatches
