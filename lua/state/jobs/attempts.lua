--- state/jobs/attempts.lua - takes a job, and ends the attempt.
--
-- Jobs are held by sessions of their own, never by the session that holds the program's locks and ephemeral keys. When
-- the outcome of a request is unknown, the session may hold a job that the client does not know. The client then closes
-- that session as soon as its known jobs have ended, and the cluster requeues the rest. `owner.was_aborted` marks such a
-- session. Each attempt counts as one user of its owner.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local holds = require "state.session.holds"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local link = require "state.session.link"
local loop = require "state.session.loop"
local outages = require "state.jobs.outages"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local stopping = require "state.jobs.stopping"
local threads = require "state.runtime.threads"
local transaction = require "state.data.transaction"

local format, min, sub = string.format, math.min, string.sub
local is_temporary, WAIT_MS_MAX = job_link.is_temporary, job_link.WAIT_MS_MAX

local REASON_BYTES_MAX = 4100 -- The server truncates to 4,096 bytes, between two characters.
local SENDS_MAX = 5 -- Of a worker's request that keeps failing although the cluster accepts other writes.
local PAUSE_FIRST_MS, PAUSE_MAX_MS = 50, 1000 -- Upper bounds of the random pauses during an outage.
local SETTLE_MS_MAX = 2000 -- Of each request after an abandoned take, so that an outage does not keep an idle worker.
local STOPPED = "the worker stopped before the job had finished" -- Also in lua/native/held_job.c.
local MAIN_THREAD = {}

---@class holdfast.Attempt: holdfast.Evidence
---@field conn table for the requests about this job
---@field owner holdfast.Owner its session holds the job
---@field queue string the queue's name with the namespace
---@field id string
---@field token string
---@field fields table the reply of QUEUE TAKE
---@field payload any
---@field taken_ms integer when that reply arrived
---@field n_holds integer `holds.n_added` at that time
---@field is_worker boolean `queue.work` runs the attempt, so its last request waits for the end of an outage
---@field stop? holdfast.Stop that of the worker, once its handler has started
---@field taker? holdfast.Taker that of the worker
---@field on_error? fun(message: string) that of the worker
---@field ended? "done"|"failed"|"released"|"lost"|"unknown"
---@field failure? string why decoding the payload, `job.complete` or a workflow has failed, or the reason of `job.fail`
---@field unconfirmed? string why the latest `job.alive` or `job.progress` got no reply
---@field has_seen_stop? boolean `job.stopping` has returned true
---@field on_failure? fun(reason: string) ends the attempt in place of an ordinary failure
---@field mismatch? string why the job was left to a worker with other code
---@field is_suspended? boolean a workflow has released the job

---@class holdfast.Taker lets a completion take the worker's next job
---@field words fun(): string[]? the options of QUEUE COMPLETE; nil if the worker must not take a job now
---@field accept fun(reply: any[])

local attempts = {}

--- The attempt that `queue.work` is running in the calling coroutine.
---@param conn table
---@return holdfast.Attempt?
function attempts.current(conn)
  return conn.attempt_of and conn.attempt_of[threads.task(true) or MAIN_THREAD]
end

---@param conn table
---@param thread holdfast.Task? nil for the main thread
---@param attempt holdfast.Attempt?
function attempts.set_current(conn, thread, attempt)
  conn.attempt_of = conn.attempt_of or setmetatable({}, { __mode = "k" })
  conn.attempt_of[thread or MAIN_THREAD] = attempt
end

--- Is the attempt's worker draining?
---@param attempt holdfast.Attempt?
---@return boolean
function attempts.is_stopping(attempt)
  return attempt ~= nil and stopping.has_begun(attempt.stop)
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

attempts.label = label

--- Reports a failure that does not end an attempt.
---@param attempt holdfast.Attempt?
---@param message string
function attempts.report(attempt, message)
  if attempt and attempt.on_error then
    attempt.on_error(label(attempt) .. ": " .. message)
  else
    raising.warn(message)
  end
end

--- A full quota lasts until someone acts, so a worker must not wait for it in silence.
---@param attempt holdfast.Attempt?
---@param message any of the first failure
function attempts.report_quota(attempt, message)
  if type(message) == "string" and message:find("MISCONF quota", 1, true) then
    attempts.report(attempt, "a write waits until it is accepted: " .. message)
  end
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

--- Was the job's previous attempt lost with its worker?
---@param attempt holdfast.Attempt
---@return boolean
function attempts.follows_loss(attempt)
  if attempt.fields.attempt == 1 then
    return false
  end
  local ok, reply = job_link.read(attempt.conn, "QUEUE", "GET", attempt.queue, attempt.id, "BRIEF", "HISTORY")
  local history = job_link.fields(ok and reply or {}).history or {}
  return job_link.fields(history[#history] or {}).outcome == "lost"
end

---@alias holdfast.Send fun(): boolean, any, holdfast.Code?

--- Calls `send` again after each outage. A repetition is safe, because the token fences the request.
---@param attempt holdfast.Attempt
---@param send holdfast.Send
---@param reply string the message of the first call, which has failed
---@param code holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function resend_through_outages(attempt, send, reply, code)
  local ok, n_sends, n_failures, is_in_doubt = false, 1, 0, code == "unknown"
  attempts.report_quota(attempt, reply)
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
---@param send holdfast.Send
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
  local is_worker = attempt.is_worker
  local ok, reply, code = send()
  if not ok and is_worker then
    ok, reply, code = resend_through_outages(attempt, send, reply, code)
  end
  if code == "refused" and sub(reply, 1, 10) == "COMPLETED " then
    attempts.mark_ended(attempt, "done")
    if how == "done" then
      return true, nil, nil
    end
  elseif ok or code == "unknown" or code == "lost" and not fences.has_rejected(reply) then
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

---@param owner holdfast.Owner
---@param code holdfast.Code? of a request for a job
local function note_take(owner, code)
  if code == "unknown" then
    owner.was_aborted, owner.has_take_in_doubt = true, true
  end
end

--- With `next_words`, the request gets the deadline of a wait, because an unknown outcome delays the next job.
---@param attempt holdfast.Attempt
---@param result string[] the options RESULT and TYPE
---@param effects? fun(tx: holdfast.Transaction)
---@param next_words? string[] the options that take the next job
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send_completion(attempt, result, effects, next_words)
  ---@type holdfast.Command
  local command = compat.move(result, 1, #result, 6, { "QUEUE", "COMPLETE", attempt.queue, attempt.id, attempt.token })
  local ok, reply, code
  if next_words then
    compat.move(next_words, 1, #next_words, #command + 1, command)
  end
  if effects then
    ok, reply, code = transaction.run_with(attempt.conn, command, effects)
    if ok then
      reply = command.taken
    end
  elseif next_words then
    ok, reply, code = job_link.translate(owners.send(attempt.owner, "wait", WAIT_MS_MAX, command))
  else
    ok, reply, code = job_link.write(attempt.conn, command)
  end
  if ok then
    return true, reply, nil
  elseif next_words then
    note_take(attempt.owner, code)
  end
  return false, reply, code
end

---@param attempt holdfast.Attempt
---@param bytes? string the encoded result
---@param kind? string its type
---@param effects? fun(tx: holdfast.Transaction)
---@param takes_next? boolean the same commit may take the worker's next job
---@return boolean ok
---@return any message
---@return holdfast.Code? code
function attempts.complete(attempt, bytes, kind, effects, takes_next)
  local fault = bytes and job_options.size_fault("result", bytes)
  if fault then
    return false, fault, "too_large"
  elseif effects and attempt.ended == "unknown" then -- `effects` could see its own earlier writes, and abort before the job is checked.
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
  local taker, result = attempt.taker, bytes and { "RESULT", bytes, "TYPE", kind } or {}
  local next_words = takes_next and taker and not attempt.owner.was_aborted and taker.words() or nil
  local ok, reply, code = finish(attempt, "done", function()
    return send_completion(attempt, result, effects, next_words)
  end)
  if ok and taker and next_words and type(reply) == "table" then
    taker.accept(reply)
  end
  return ok, reply, code
end

---@param attempt holdfast.Attempt
---@param reason string
---@param options string[]
---@param traceback? string
---@return boolean ok
---@return any state the job's new state, or message
---@return holdfast.Code? code
function attempts.fail(attempt, reason, options, traceback)
  table.insert(options, 1, sub(reason, 1, REASON_BYTES_MAX))
  if traceback then
    compat.move({ "TRACE", traceback }, 1, 2, #options + 1, options)
  end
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

--- A job with a single attempt must not run twice, so it fails once its handler has started.
---@param attempt holdfast.Attempt
---@return boolean
local function may_run_again(attempt)
  return attempt.fields.attempts ~= 1 or not attempt.stop
end

--- Returns the job of a worker that stops. The request does not wait for the end of an outage.
---@param attempt holdfast.Attempt
---@param options? string[] of QUEUE RELEASE
function attempts.give_back(attempt, options)
  attempt.is_worker = false
  if may_run_again(attempt) then
    attempts.release(attempt, options or {})
  else
    attempts.fail(attempt, STOPPED, {})
  end
end

--- Returns the job when an error, such as an interrupt, ends its worker. An outage delays this by a second at most.
---@param attempt holdfast.Attempt
function attempts.abandon(attempt)
  local handle = attempt.owner.handle
  attempt.is_worker = false
  if handle and not attempt.ended then
    errors.finally(function()
      handle:set_cleanup(true)
      if may_run_again(attempt) then
        handle:write("QUEUE", "RELEASE", attempt.queue, attempt.id, attempt.token)
      else
        handle:write("QUEUE", "FAIL", attempt.queue, attempt.id, attempt.token, STOPPED)
      end
    end, function()
      handle:set_cleanup(false)
    end)
  end
  attempts.mark_ended(attempt, "lost")
end

---@param queue holdfast.QueueState
---@param owner holdfast.Owner
---@param reply any[] of QUEUE TAKE, or of QUEUE TAKEANY, which names the job's queue
---@return holdfast.Attempt
function attempts.new(queue, owner, reply)
  -- The nil fields give the table its size. Otherwise it would grow four times.
  local fields = job_link.fields(reply, { id = nil, token = nil, attempt = nil, attempts = nil, payload = nil, type = nil })
  local payload, why = core.decode(fields.payload or "", fields.type)
  local attempt = { conn = queue.conn, owner = owner, queue = fields.queue or queue.full, id = fields.id, fields = fields,
    payload = payload, token = integers.text(fields.token), taken_ms = core.recent_ms(), n_holds = holds.n_added, is_worker = false }
  attempt.failure = payload == nil and "cannot decode the payload: it contains " .. why or nil
  owner.n_users = owner.n_users + 1
  return attempt
end

--- Releases the job that a request with an unknown outcome has taken, because closing the session would cost that job an
--- attempt. The session has stored the reply, and ONCE returns it whatever command is repeated.
---@param conn table a view that sends through the owner
---@param queue string any queue of that request
---@return boolean ok
---@return any message
---@return holdfast.Code? code
function attempts.release_unknown(conn, queue)
  local session = integers.text(conn.owner.handle and conn.owner.handle:session() or 0)
  local ok, reply, code = job_link.read(conn, "SESSION", "INFO", session)
  local info = ok and job_link.fields(reply)
  if info and info.jobs == 0 then -- The request may still be in a wait queue, where ONCE would block.
    return true, nil, nil
  elseif info then
    ok, reply, code = job_link.read(conn, "ONCE", session, integers.text(info["last-serial"]), "QUEUE", "RELEASE", queue, "auto-0", "1")
  end
  local job = ok and type(reply) == "table" and job_link.fields(reply)
  if job and job.token then -- The release uses no sequence number.
    return job_link.read(conn, "QUEUE", "RELEASE", job.queue or queue, job.id, integers.text(job.token))
  end
  return ok, reply, code
end

--- A take may get a job just as it is abandoned. The first request changes nothing, but is committed after such a take.
---@param queue holdfast.QueueState
---@param owner holdfast.Owner its session is closed next
local function settle_abandoned(queue, owner)
  local conn = link.through(queue.conn, owner)
  if owner.handle then
    owner.handle:set_timeout(min(conn.timeout_ms, SETTLE_MS_MAX))
  end
  local _, _, code = job_link.read(conn, "QUEUE", "RELEASE", queue.full, "auto-0", "1")
  if not is_temporary(code) then
    attempts.release_unknown(conn, queue.full)
  end
end

---@param queues holdfast.QueueState[]
---@param wait_ms integer
---@param until_empty? boolean
---@return string[]
local function take_command(queues, wait_ms, until_empty)
  local words = queues[2] and { "QUEUE", "TAKEANY", "-", "WAIT" } or { "QUEUE", "TAKE", queues[1].full, "-", "WAIT" }
  words[#words + 1] = integers.text(wait_ms)
  words[#words + 1] = until_empty and "UNTILEMPTY" or nil
  if queues[2] then
    words[#words + 1] = "QUEUES"
    for i = 1, #queues do
      words[#words + 1] = queues[i].full
    end
  end
  return words
end

--- Sends one request for a job through the owner's session.
---@param queues holdfast.QueueState[] in order of preference
---@param owner holdfast.Owner
---@param wait_ms integer
---@param until_empty? boolean
---@param should_end? fun(): boolean ends the wait with the code `stopped`; the caller must then leave the owner
---@return holdfast.Attempt|"EMPTY"|nil attempt nil without a code if there was no job
---@return string? message
---@return holdfast.Code? code
function attempts.take(queues, owner, wait_ms, until_empty, should_end)
  local words = take_command(queues, wait_ms, until_empty)
  local ok, reply, code
  if owner.handle then
    owner.conn.takers[owner.handle] = true
  end
  if should_end or loop.can_report_losses(owner.conn) then
    ok, reply, code = job_link.translate(owners.wait_unless(owner, should_end, wait_ms, words))
  else
    ok, reply, code = job_link.translate(owners.send(owner, "wait", wait_ms, words))
  end
  if code == "stopped" then
    settle_abandoned(queues[1], owner)
    return nil, reply, code
  elseif not ok then
    note_take(owner, code)
    return nil, reply, code
  elseif type(reply) ~= "table" then
    return reply, nil, nil
  end
  return attempts.new(queues[1], owner, reply), nil, nil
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
  local owner, why, cause = owners.open_separate(queue.conn)
  local current = attempts.current(queue.conn)
  if owner and current then
    function owner.is_stopping()
      return attempts.is_stopping(current)
    end
  end
  return owner, why, cause
end

return attempts
