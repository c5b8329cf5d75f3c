--- state/jobs/attempts.lua - takes a job, and ends the attempt.
--
-- Jobs are held by sessions of their own, never by the session that holds the program's locks and ephemeral keys. When
-- the outcome of a request is unknown, the session may hold a job that the client does not know. The client then closes
-- that session as soon as its known jobs have ended, and the cluster requeues the rest. `owner.was_aborted` marks such a
-- session. Each attempt counts as one user of its owner.
local core = require "state.transport"
local errors = require "state.runtime.errors"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local link = require "state.session.link"
local loop = require "state.session.loop"
local outages = require "state.jobs.outages"
local owners = require "state.session.owners"
local threads = require "state.runtime.threads"
local transaction = require "state.data.transaction"

local format, min, sub = string.format, math.min, string.sub
local is_temporary = job_link.is_temporary

local REASON_BYTES_MAX = 4100 -- The server truncates to 4,096 bytes, between two characters.
local SENDS_MAX = 5 -- Of a worker's request that keeps failing although the cluster accepts other writes.
local PAUSE_FIRST_MS, PAUSE_MAX_MS = 50, 1000 -- Upper bounds of the random pauses during an outage.
local MAIN_THREAD = {}
local NEXT = { "NEXT" }

---@class holdfast.Attempt: holdfast.Evidence
---@field conn table for the requests about this job
---@field owner holdfast.Owner its session holds the job
---@field queue string the queue's name with the namespace
---@field id string
---@field token string
---@field fields table the reply of QUEUE TAKE
---@field payload any
---@field taken_ms integer when that reply arrived
---@field is_worker boolean `queue.work` runs the attempt, so its last request waits for the end of an outage
---@field ended? "done"|"failed"|"released"|"lost"|"unknown"
---@field failure? string why decoding the payload, `job.complete` or a workflow has failed
---@field unconfirmed? string why the latest `job.alive` or `job.progress` got no reply
---@field on_failure? fun(reason: string) ends the attempt in place of an ordinary failure
---@field is_suspended? boolean a workflow has released the job

local attempts = {}

--- The attempt that `queue.work` is running in the calling coroutine.
---@param conn table
---@return holdfast.Attempt?
function attempts.current(conn)
  return conn.attempt_of and conn.attempt_of[threads.current() or MAIN_THREAD]
end

---@param conn table
---@param thread thread? nil for the main thread
---@param attempt holdfast.Attempt?
function attempts.set_current(conn, thread, attempt)
  conn.attempt_of = conn.attempt_of or setmetatable({}, { __mode = "k" })
  conn.attempt_of[thread or MAIN_THREAD] = attempt
end

--- Pauses after a failure, for longer each time.
---@param conn table
---@param n_failures integer
function attempts.back_off(conn, n_failures)
  loop.pause(conn, min(PAUSE_FIRST_MS * math.floor(2 ^ min(n_failures - 1, 10)), PAUSE_MAX_MS))
end

---@param attempt holdfast.Attempt
---@return string
local function label(attempt)
  return format("job '%s' of queue '%s'", attempt.id, sub(attempt.queue, #attempt.conn.prefix + 1))
end

---@param attempt holdfast.Attempt
---@param how "done"|"failed"|"released"|"lost"|"unknown"
function attempts.mark_ended(attempt, how)
  local was_open = not attempt.ended
  attempt.ended = how
  if was_open then
    attempt.owner.was_aborted = attempt.owner.was_aborted or how == "unknown"
    owners.leave(attempt.owner)
  end
end

--- Asks the cluster what has become of the attempt.
---@param attempt holdfast.Attempt
---@return "held"|"done"|"lost"|nil status
---@return string? message
---@return holdfast.Code? code
function attempts.status(attempt)
  local ok, reply, code = job_link.read(attempt.conn, "QUEUE", "GET", attempt.queue, attempt.id, "BRIEF")
  if not ok then
    return nil, reply, code
  end
  local job = job_link.fields(reply or {})
  if not job.token or integers.text(job.token) ~= attempt.token then
    return "lost", nil, nil
  end
  return job.state == "active" and "held" or job.state == "done" and "done" or "lost", nil, nil
end

--- Calls `send` again after each outage. A repetition is safe, because the token fences the request.
---@param attempt holdfast.Attempt
---@param send fun(): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send_through_outages(attempt, send)
  local ok, reply, code = send()
  local n_sends, n_failures, is_in_doubt = 1, 0, code == "unknown"
  while is_temporary(code) and n_sends < SENDS_MAX and attempt.owner.handle do
    n_failures = n_failures + 1
    attempts.back_off(attempt.conn, n_failures)
    local status, _, why = attempts.status(attempt)
    if status == "done" then
      return false, "COMPLETED " .. label(attempt), "refused"
    elseif not is_temporary(why) then
      ok, reply, code = send()
      is_in_doubt = is_in_doubt or code == "unknown"
      if is_temporary(code) and (status == "lost" or not outages.rejects_writes(attempt.conn, "QUEUE", attempt.queue)) then
        n_sends = n_sends + 1
      end
    end
  end
  return ok, reply, is_in_doubt and is_temporary(code) and "unknown" or code
end

--- Sends the request that ends the attempt. After a failure with a known outcome, the job is still held.
---@param attempt holdfast.Attempt
---@param how "done"|"failed"|"released"
---@param send fun(): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function finish(attempt, how, send)
  if attempt.ended == "lost" or not attempt.ended and not attempt.owner.handle then
    attempts.mark_ended(attempt, "lost")
    return false, label(attempt) .. " is no longer held by this worker", "lost"
  elseif attempt.ended and attempt.ended ~= "unknown" then
    return false, format("the attempt at %s has already ended (%s)", label(attempt), attempt.ended), "refused"
  end
  local ok, reply, code
  if attempt.is_worker then
    ok, reply, code = send_through_outages(attempt, send)
  else
    ok, reply, code = send()
  end
  if code == "refused" and sub(reply, 1, 10) == "COMPLETED " then
    attempts.mark_ended(attempt, "done")
    if how == "done" then
      return true, nil, nil
    end
  elseif ok or code == "lost" or code == "unknown" then
    attempts.mark_ended(attempt, ok and how or code --[[@as "lost"|"unknown"]])
  end
  return ok, reply, code
end

---@param attempt holdfast.Attempt
---@param how "done"|"failed"|"released"
---@param verb string
---@param words string[] those after the token
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function finish_with(attempt, how, verb, words)
  return finish(attempt, how, function()
    return job_link.write(attempt.conn, "QUEUE", verb, attempt.queue, attempt.id, attempt.token, words)
  end)
end

---@param attempt holdfast.Attempt
---@param bytes? string the encoded result
---@param kind? string its type
---@param effects? fun(tx: holdfast.Transaction)
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function attempts.complete(attempt, bytes, kind, effects)
  local fault = bytes and job_options.size_fault("result", bytes)
  if fault then
    return false, fault, "too_large"
  elseif not effects then
    return finish_with(attempt, "done", "COMPLETE", bytes and { "RESULT", bytes, "TYPE", kind } or {})
  end
  if attempt.ended == "unknown" then -- `effects` could see its own earlier writes, and abort before the job is checked.
    local status, message = attempts.status(attempt)
    if not status then
      return false, message, "unknown"
    elseif status == "done" then
      attempts.mark_ended(attempt, "done")
      return true, nil, nil
    elseif status == "lost" then
      attempts.mark_ended(attempt, "lost")
    end
  end
  local command = { "QUEUE", "COMPLETE", attempt.queue, attempt.id, attempt.token }
  if bytes then
    command[6], command[7], command[8], command[9] = "RESULT", bytes, "TYPE", kind
  end
  return finish(attempt, "done", function()
    local ok, message, code = transaction.run_with(attempt.conn, command, effects)
    return ok, not ok and message or nil, not ok and code or nil
  end)
end

---@param owner holdfast.Owner
---@param code holdfast.Code? of a request for a job
local function note_take(owner, code)
  if code == "unknown" then
    owner.was_aborted, owner.has_take_in_doubt = true, true
  end
end

--- Completes the job, and takes the next one in the same commit. The request gets the deadline of a wait, because an
--- unknown outcome delays the next job.
---@param attempt holdfast.Attempt
---@param bytes? string the encoded result
---@param kind? string its type
---@return boolean ok
---@return any reply that of QUEUE TAKE, or message
---@return holdfast.Code? code
function attempts.complete_and_take(attempt, bytes, kind)
  local owner = attempt.owner
  if owner.was_aborted or bytes and job_options.size_fault("result", bytes) then
    local ok, message, code = attempts.complete(attempt, bytes, kind)
    return ok, not ok and message or nil, code
  end
  local words = bytes and { "NEXT", "RESULT", bytes, "TYPE", kind } or NEXT
  return finish(attempt, "done", function()
    local ok, reply, code = job_link.translate(owners.send(owner, "wait", job_link.WAIT_MS_MAX, "QUEUE", "COMPLETE",
      attempt.queue, attempt.id, attempt.token, words))
    note_take(owner, code)
    return ok, reply, code
  end)
end

---@param attempt holdfast.Attempt
---@param reason string
---@param options string[]
---@return boolean ok
---@return any state the job's new state, or message
---@return holdfast.Code? code
function attempts.fail(attempt, reason, options)
  table.insert(options, 1, sub(reason, 1, REASON_BYTES_MAX))
  return finish_with(attempt, "failed", "FAIL", options)
end

---@param attempt holdfast.Attempt
---@param options string[]
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function attempts.release(attempt, options)
  return finish_with(attempt, "released", "RELEASE", options)
end

--- Returns the job when an error, such as an interrupt, ends its worker. An outage delays this by a second at most.
---@param attempt holdfast.Attempt
function attempts.abandon(attempt)
  local handle = attempt.owner.handle
  attempt.is_worker = false
  if handle and not attempt.ended then
    errors.finally(function()
      handle:set_cleanup(true)
      handle:write("QUEUE", "RELEASE", attempt.queue, attempt.id, attempt.token)
    end, function()
      handle:set_cleanup(false)
    end)
  end
  attempts.mark_ended(attempt, "lost")
end

---@param queue holdfast.QueueState
---@param owner holdfast.Owner
---@param reply any[] of QUEUE TAKE
---@return holdfast.Attempt
function attempts.new(queue, owner, reply)
  local fields = job_link.fields(reply)
  local payload, why = core.decode(fields.payload or "", fields.type)
  local attempt = { conn = queue.conn, owner = owner, queue = queue.full, id = fields.id, fields = fields, payload = payload,
    token = integers.text(fields.token), taken_ms = core.recent_ms(), is_worker = false }
  attempt.failure = payload == nil and "cannot decode the payload: it contains " .. why or nil
  owner.n_users = owner.n_users + 1
  return attempt
end

--- Sends one QUEUE TAKE through the owner's session.
---@param queue holdfast.QueueState
---@param owner holdfast.Owner
---@param wait_ms integer
---@param until_empty? boolean
---@return holdfast.Attempt|"EMPTY"|nil attempt nil without a code if there was no job in time
---@return string? message
---@return holdfast.Code? code
function attempts.take(queue, owner, wait_ms, until_empty)
  local words = { "WAIT", integers.text(wait_ms), until_empty and "UNTILEMPTY" or nil }
  local ok, reply, code = job_link.translate(owners.send(owner, "wait", wait_ms, "QUEUE", "TAKE", queue.full, "-", words))
  if not ok then
    note_take(owner, code)
    return nil, reply, code
  elseif type(reply) ~= "table" then
    return reply, nil, nil
  end
  return attempts.new(queue, owner, reply), nil, nil
end

--- Releases the job that a request with an unknown outcome has taken, because closing the session would cost that job an
--- attempt. The session has stored the reply, and ONCE returns it whatever command is repeated.
---@param conn table a view that sends through the owner
---@param queue string
---@return boolean ok
---@return any message
---@return holdfast.Code? code
function attempts.release_unknown(conn, queue)
  local session = integers.text(conn.owner.handle and conn.owner.handle:session() or 0)
  local ok, reply, code = job_link.read(conn, "SESSION", "INFO", session)
  if ok then
    local serial = integers.text(job_link.fields(reply)["last-serial"])
    ok, reply, code = job_link.read(conn, "ONCE", session, serial, "QUEUE", "RELEASE", queue, "auto-0", "1")
  end
  local job = ok and type(reply) == "table" and job_link.fields(reply)
  if job and job.token then
    return job_link.read(conn, "QUEUE", "RELEASE", queue, job.id, integers.text(job.token)) -- Uses no sequence number.
  end
  return ok, reply, code
end

--- Opens an owner for jobs. The caller is its first user, and ends with `owners.leave`.
---@param queue holdfast.QueueState
---@return holdfast.Owner? owner
---@return string? message
---@return holdfast.Code? code
function attempts.open_owner(queue)
  local ok, message, code = link.ready(queue.conn)
  if not ok then
    return nil, message, code
  end
  return owners.open_separate(queue.conn)
end

return attempts
