--- state/jobs/job_objects.lua - the object that a worker gets for a job.
local _ENV = require "state.runtime.standard"()
local api = require "state.session.api"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local child = require "state.process.child"
local child_covers = require "state.process.child_covers"
local compat = require "state.runtime.compat"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local modules = require "state.runtime.modules"
local reasons = require "state.runtime.reasons"
local stopping = require "state.jobs.stopping"

local type = type

---@class holdfast.Job
---@field id string the job's ID
---@field payload any the value that was put
---@field attempt integer the number of this attempt, from 1
---@field attempts integer the number of attempts that the job may have
---@field token integer the fencing token of this attempt; later attempts have greater tokens
---@field timeout? number seconds that this attempt may take
---@field group? string the job's group
---@field batch? string the job's batch

---@param ok boolean
---@param message any
---@param code holdfast.Code?
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function outcome(ok, message, code)
  if not ok then
    return false, message, code
  end
  return true
end

---@param attempt holdfast.Attempt
---@param result any
---@param effects any
---@param options any
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function complete(attempt, result, effects, options)
  attempt.failure = "job.complete raised an error" -- Remains if the caller catches that error.
  local bytes, kind
  if result ~= nil then
    bytes, kind = check.value("complete", result, 1)
  end
  if effects ~= nil and type(effects) ~= "function" then
    check.bad_argument(2, "complete", check.expected("function", effects))
  end
  local takes_next = job_options.add({}, job_options.COMPLETE, "complete", options, 3)[1] ~= nil
  local ok, message, code = attempts.complete(attempt, bytes, kind, effects, takes_next)
  attempt.failure = not ok and "job.complete failed: " .. message or nil
  return outcome(ok, message, code)
end

--- A handler may ignore that `job.fail` or `job.release` has failed. Its return must not complete the job then.
---@param attempt holdfast.Attempt
---@param reason string
local function forbid_completion(attempt, reason)
  if not attempt.ended then
    attempt.failure, attempt.n_unserved = reason, attempt.conn.n_unserved -- The outage does not excuse this failure.
  end
end

---@param attempt holdfast.Attempt
---@return table functions
local function functions_of(attempt)
  ---@class holdfast.Job
  local job = {}

  --- Completes the job, if this worker still holds it. `effects` is the body of a [transaction](#statetransaction) that
  --- commits together with the completion, so its writes take effect exactly once. `effects` may run several times.
  ---
  --- In `effects`, `tx.increment` of a key that the transaction has not read or set is applied by the server, and has no
  --- result. Workers that share a counter therefore do not conflict. Call `tx.get` if you need the number.
  ---
  --- Pass `take_next` only in the last call of your function: the next job's attempt and its timeout begin at once.
  ---
  --- Returns `true`. Fails with `lost` if the worker no longer holds the job. After `unknown`, the job is either done or
  --- will run again; repeat the call to find out. After any other code, the worker still holds the job, and `queue.work`
  --- fails the attempt when your function returns.
  ---
  --- ```lua
  --- local invoices = state.queue("invoices")
  --- invoices.put({ amount = 40 })
  --- local job = invoices.take()
  --- job.complete("sent", function(tx)
  ---   tx.increment("revenue", job.payload.amount)
  --- end)
  --- print(state.get("revenue")) --> 40
  --- ```
  ---@param result? holdfast.Value up to 256 KiB when encoded
  ---@param effects? fun(tx: holdfast.Transaction) writes to commit with the completion
  ---@param options? { take_next: boolean? } `take_next` also takes the worker's next job, which saves a commit
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function job.complete(result, effects, options)
    return complete(attempt, result, effects, options)
  end

  --- Ends this attempt as a failure. The job runs again after a backoff, or becomes dead if it has no attempt left.
  ---
  --- Returns `true` and the job's new state: `"delayed"`, `"waiting"` or `"dead"`. Fails as `job.complete` does.
  ---
  --- ```lua
  --- local mail = state.queue("mail")
  --- mail.put("nobody")
  --- local job = mail.take()
  --- print(job.fail("invalid address", { dead = true })) --> true dead
  --- ```
  ---@param reason any a table is shown by its `__tostring`, or by its fields; the first 4,096 bytes are stored
  ---@param options? holdfast.FailOptions
  ---@return boolean ok
  ---@return string state or message
  ---@return holdfast.Code? code
  function job.fail(reason, options)
    local words = job_options.add({}, job_options.FAIL, "fail", options, 2)
    local text = reason == nil and "no reason given" or reasons.text(reason)
    local ok, reply, code = attempts.fail(attempt, text, words)
    if not ok then
      forbid_completion(attempt, text)
      return false, reply, code
    end
    attempt.failure = text
    return true, reply
  end

  --- Returns the job to the queue without counting this attempt.
  ---
  --- Returns `true`. Fails as `job.complete` does.
  ---
  --- ```lua
  --- local backups = state.queue("backups")
  --- backups.put("db1")
  --- backups.take().release()
  --- print(backups.take().attempt) --> 1
  --- ```
  ---@param options? { delay: number? } `delay` is the number of seconds until a worker can take the job again
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function job.release(options)
    local ok, message, code = attempts.release(attempt, job_options.add({}, job_options.RELEASE, "release", options, 1))
    if not ok then
      forbid_completion(attempt, "job.release failed: " .. message)
    end
    return outcome(ok, message, code)
  end

  --- Records the progress of this attempt, for `queue.get` and the web UI. The call does not extend the timeout.
  ---
  --- Returns `true`. Fails with `lost` if the worker no longer holds the job.
  ---
  --- ```lua
  --- local videos = state.queue("videos")
  --- local id = videos.put("intro.mov")
  --- videos.take().progress(40)
  --- print(videos.get(id).progress) --> 40
  --- ```
  ---@param progress number|string such as a percentage; up to 256 bytes
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function job.progress(progress)
    local text = check.string("progress", progress, 1)
    if attempt.ended then
      return false, "the attempt has ended", "lost"
    end
    local ok, message, code = job_link.write(attempt.conn, "QUEUE", "PROGRESS", attempt.queue, attempt.id, attempt.token, text)
    attempt.unconfirmed = job_link.is_temporary(code) and message or nil
    if code == "lost" and not attempt.ended then
      attempts.mark_ended(attempt, "lost")
    end
    return outcome(ok, message, code)
  end

  --- Asks the cluster whether this worker still holds the job. A worker loses a job when the job is canceled, the attempt
  --- times out, the session expires, or the worker's `drain` time is over. Call this function between the steps of a long
  --- job to stop early.
  ---
  --- Returns `true` or `false`.
  ---
  --- ```lua
  --- local exports = state.queue("exports")
  --- exports.put("2026-12")
  --- local job = exports.take()
  --- exports.cancel(job.id)
  --- print(job.alive()) --> false
  --- ```
  ---@return boolean is_held
  ---@return string? message
  ---@return holdfast.Code? code
  function job.alive()
    if not attempt.ended and stopping.is_overdue(attempt.stop) then
      attempts.give_back(attempt)
    end
    if attempt.ended or not attempt.owner.handle then
      return false
    end
    local status, message, code = attempts.status(attempt)
    attempt.unconfirmed = job_link.is_temporary(code) and message or nil
    if not status then
      return false, message, code
    elseif status ~= "held" and not attempt.ended then
      attempts.mark_ended(attempt, status --[[@as "done"|"lost"]])
    end
    return status == "held"
  end

  --- Checks whether the worker is [draining](../guides/workers.md). A long job can then save its progress and
  --- return. After this function has returned `true`, a handler that returns no result releases its job.
  ---
  --- Returns `true` or `false`. The call sends no request.
  ---
  --- ```lua
  --- local imports = state.queue("imports")
  --- imports.put("users.csv")
  --- local counts = imports.work(function(job)
  ---   state.stop_workers()
  ---   if job.stopping() then
  ---     return
  ---   end
  --- end)
  --- print(counts.released) --> 1
  --- ```
  ---@return boolean is_stopping
  function job.stopping()
    attempt.has_seen_stop = attempts.is_stopping(attempt)
    return attempt.has_seen_stop
  end

  --- Runs a command, and stops it with all its descendants if the job is canceled, times out or is lost, or if this
  --- process dies. The command receives the variables of [`holdfast queue work`](cli/queues.md#holdfast-queue-work), except for
  --- the payload. The call does not end the attempt.
  ---
  --- Returns the results of [`lock.execute`](#lockexecute), which has the same arguments. Fails with `timeout` if the
  --- command was stopped because of the job's timeout.
  ---
  --- ```lua
  --- local words = state.queue("words")
  --- local id = words.put("hello")
  --- words.work(function(job)
  ---   return job.execute({ "tr", "a-z", "A-Z" }, { input = job.payload, output = true })
  --- end, { until_empty = true })
  --- print(words.get(id).result.output) --> HELLO
  --- ```
  ---@param command string|string[] a command for `/bin/sh`, or an array of arguments
  ---@param options? table as in `lock.execute`
  ---@return table? result
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return table? result of a failure
  function job.execute(command, options)
    local results = compat.pack(child.execute(child_covers.job(attempt), command, options))
    attempt.command_code = results[3]
    return compat.unpack(results, 1, results.n)
  end

  return job
end

--- Adds a job's functions when the first one is used. Creating them is a third of a worker's cost for a short job.
---@param job table
---@param name any
---@return any
local function add_functions(job, name)
  local meta = getmetatable(job)
  meta.__index = nil
  return api.expose(meta.attempt.conn, "job", functions_of(meta.attempt), job)[name]
end

---@param job holdfast.Job
---@return string
local function describe(job)
  return attempts.label(getmetatable(job).attempt)
end

---@param attempt holdfast.Attempt
---@return holdfast.Job
local function job_new(attempt)
  local fields = attempt.fields
  local job = { id = attempt.id, payload = attempt.payload, attempt = fields.attempt, attempts = fields.attempts,
    token = fields.token, timeout = job_link.seconds(fields.timeout), group = fields.group, batch = fields.batch }
  setmetatable(job, { __name = "holdfast.Job", __index = add_functions, __tostring = describe, attempt = attempt })
  if modules.ARE_PER_STATE then -- Otherwise another goroutine could be the first to use the job.
    add_functions(job, "id")
  end
  return job
end

return { new = job_new }
