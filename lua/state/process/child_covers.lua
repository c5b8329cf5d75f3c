--- state/process/child_covers.lua - describes a lock, a job or a workflow's step as the hold that `execute` runs a command under.
local _ENV = require "state.runtime.standard"()
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local stopping = require "state.jobs.stopping"

local format, min, sub = string.format, math.min, string.sub

local child_covers = {}

--- The reply that granted the work may have followed a long wait, so it does not show when the timeout began. The time
--- left in a later reply does, counted from when its request was sent.
---@param cover holdfast.Cover
---@param span_ms number? the length of the timeout, if there is one
---@return fun(left_ms: number?, sent_ms: number) note
local function follow_timeout(cover, span_ms)
  local timeout = {}
  function cover.limit()
    return timeout.end_ms, span_ms, "timeout"
  end
  return function(left_ms, sent_ms)
    if span_ms and left_ms then
      timeout.end_ms = timeout.end_ms or sent_ms + min(left_ms, span_ms)
    end
  end
end

---@param owner holdfast.Owner
---@return integer
local function session_of(owner)
  return owner.handle and owner.handle:session() or 0
end

---@param fields table<string, any>
---@param token string
---@return boolean
local function has_token(fields, token)
  return fields.token ~= nil and integers.text(fields.token) == token
end

---@param info any[]? the reply to LOCK INFO, whose maps are arrays of names and values
---@param token integer
---@return boolean
local function has_holder(info, token)
  for _, holder in ipairs(job_link.fields(info or {}).holders or {}) do
    if job_link.fields(holder).token == token then
      return true
    end
  end
  return false
end

---@param conn table
---@param lock table a holdfast.Hold, or the holdfast.Fenced of a run, whose loss only the cluster knows of
---@return holdfast.Cover
function child_covers.lock(conn, lock)
  return {
    label = format("lock '%s'", sub(lock.full, #conn.prefix + 1)),
    owner = lock.owner or conn.main,
    session = lock.session,
    lock = lock,
    variables = {},
    question = { "LOCK", "INFO", lock.full },
    is_held = function(info) return has_holder(info, lock.token) end,
    is_over = function() return lock.owner ~= nil and (lock.releasing or not holds.is_alive(lock)) end,
    limit = function() return lock.until_ms, lock.lease_ms, "lease" end,
  }
end

---@param attempt holdfast.Attempt
---@return holdfast.Cover
function child_covers.job(attempt)
  local fields = attempt.fields
  ---@type table
  local cover = {
    label = format("job '%s'", attempt.id),
    owner = attempt.owner,
    session = session_of(attempt.owner),
    variables = { HOLDFAST_JOB_QUEUE = attempt.queue, HOLDFAST_JOB_ID = attempt.id, HOLDFAST_JOB_TOKEN = attempt.token,
      HOLDFAST_JOB_ATTEMPT = integers.text(fields.attempt), HOLDFAST_JOB_GROUP = fields.group or false,
      HOLDFAST_JOB_PAYLOAD = false },
    question = { "QUEUE", "GET", attempt.queue, attempt.id, "BRIEF" },
    is_over = function() return attempt.ended ~= nil or not attempt.owner.handle or stopping.is_overdue(attempt.stop) end,
    on_start = function(linger_ms) stopping.delay_release(attempt.stop, linger_ms) end,
  }
  local note = follow_timeout(cover, fields.timeout)
  function cover.is_held(reply, sent_ms)
    local job = job_link.fields(reply or {})
    note(job["due-in"], sent_ms)
    return job.state == "active" and has_token(job, attempt.token)
  end
  return cover
end

---@param attempt holdfast.StepAttempt
---@return holdfast.Cover
function child_covers.step(attempt)
  local hold, fields = attempt.hold, attempt.fields
  ---@type table
  local cover = {
    label = format("step '%s' of workflow '%s'", fields.name, sub(hold.full, #hold.conn.prefix + 1)),
    owner = hold.owner,
    session = session_of(hold.owner),
    variables = { HOLDFAST_WORKFLOW = hold.full, HOLDFAST_WORKFLOW_TOKEN = hold.token, HOLDFAST_STEP = fields.name,
      HOLDFAST_STEP_ATTEMPT = integers.text(fields.attempt) },
    question = { "WORKFLOW", "GET", hold.full, "BRIEF" },
    is_over = function() return attempt.ended ~= nil or hold.exit ~= nil or not hold.owner.handle end,
    within = hold.job and child_covers.job(hold.job),
  }
  local note = follow_timeout(cover, fields["due-in"])
  function cover.is_held(reply, sent_ms)
    local run = job_link.fields(reply or {})
    local step = job_link.fields(run.step or {})
    note(step["due-in"], sent_ms)
    return run.state == "running" and has_token(run, hold.token) and step.state == "running"
  end
  return cover
end

return child_covers
