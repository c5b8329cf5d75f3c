--- state/jobs/workflow_steps.lua - runs one attempt of a step, and creates the object that the step's function gets.
--
-- A step may be *late*: it begins before the cluster has recorded it, and one commit records it together
-- with its result. The step is recorded earlier if it lasts a second, reads `step.attempt` or sends any other command.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local child = require "state.process.child"
local child_covers = require "state.process.child_covers"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local outages = require "state.jobs.outages"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local shutdown = require "state.loops.shutdown"
local threads = require "state.runtime.threads"
local transaction = require "state.data.transaction"
local workflow_link = require "state.jobs.workflow_link"
local workflow_locks = require "state.jobs.workflow_locks"
local workflow_options = require "state.jobs.workflow_options"
local workflow_values = require "state.jobs.workflow_values"
local write_guards = require "state.session.write_guards"

local type = type
local format, sub = string.format, string.sub

local REASON_BYTES_MAX = 4100 -- The server truncates to 4,096 bytes, between two characters.
local CONFIRMED_MS_MAX = 10 -- After more time between two steps, the worker asks whether it still holds the run.

---@class holdfast.StepAttempt: holdfast.Evidence
---@field hold holdfast.WorkflowHold
---@field fields table the reply of WORKFLOW STEP
---@field position string
---@field checkpoint any
---@field ended? "done"|"failed"
---@field result any as a later start will read it
---@field failure? string why `step.complete` has failed
---@field fault? string why the latest result could not be stored
---@field undoes? boolean a final `step.fail` undoes the run
---@field is_in_doubt? boolean a completion with effects had an unknown outcome

---@class holdfast.Step
---@field name string the step's name
---@field key? string the step's option `key`, as text
---@field attempt integer the number of this attempt, from 1; interrupted attempts count, [once they are recorded](#wstep)
---@field token integer the fencing token of this worker; later workers of the run have greater tokens

local workflow_steps = {}

--- Appends RESULT and TYPE, unless the result is nil.
---@param words string[]
---@param result any
---@return string? fault why the result cannot be stored
---@return any stored the result as a later start will read it
function workflow_steps.add_result(words, result)
  if result == nil then
    return nil, nil
  end
  local bytes, kind = core.encode(result)
  if not bytes then
    return "cannot encode the result: " .. kind, nil
  end
  compat.move({ "RESULT", bytes, "TYPE", kind }, 1, 4, #words + 1, words)
  return job_options.size_fault("result", bytes), workflow_values.decode(bytes, kind)
end

--- Sends a command for the running step, in a transaction if there are effects.
---@param attempt holdfast.StepAttempt
---@param verb string
---@param words string[] those after the token
---@param effects? fun(tx: holdfast.Transaction)
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(attempt, verb, words, effects)
  local hold = attempt.hold
  if not effects then
    return job_link.write(hold.conn, "WORKFLOW", verb, hold.full, hold.token, words)
  end
  return transaction.run_with(hold.conn, compat.move(words, 1, #words, 5, { "WORKFLOW", verb, hold.full, hold.token }), effects)
end

---@param hold holdfast.WorkflowHold
local function record_late_step(hold)
  local words = workflow_link.withdraw_late_step(hold)
  if words then
    workflow_link.record(hold, "STEP", words)
  end
end

---@param attempt holdfast.StepAttempt
---@param call string
---@param effects any
local function check_open(attempt, call, effects)
  if effects ~= nil and type(effects) ~= "function" then
    check.bad_argument(2, call, check.expected("function", effects))
  elseif attempt.ended then
    raising.mistake(format("cannot call step.%s: the attempt at step '%s' has ended", call, attempt.fields.name))
  end
  workflow_link.check_held(attempt.hold)
end

--- After an unknown outcome, `effects` could see its own writes and abort, so the step's record is read first.
---@param attempt holdfast.StepAttempt
---@param words string[]
---@param effects? fun(tx: holdfast.Transaction)
---@return boolean ok
---@return any message
---@return holdfast.Code? code
local function complete_again(attempt, words, effects)
  local hold = attempt.hold
  local ok, reply, code = job_link.read(hold.conn, "WORKFLOW", "GET", hold.full, "BRIEF", "COUNT", "1")
  if not ok then
    return false, reply, code
  end
  local run = job_link.fields(reply or {})
  if run.state ~= "running" or integers.text(run.token) ~= hold.token then
    return false, "the worker no longer holds the run", "lost"
  elseif job_link.fields(run.step).state == "done" then
    return true, nil, nil
  end
  return send(attempt, "COMPLETE", words, effects)
end

---@param attempt holdfast.StepAttempt
---@param result any
---@param effects? fun(tx: holdfast.Transaction)
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function complete(attempt, result, effects)
  if effects then -- A script cannot send WORKFLOW STEP.
    record_late_step(attempt.hold)
  end
  local late = attempt.hold.late_step
  local verb, words = late and "STEP" or "COMPLETE", late and compat.move(late, 1, #late, 1, { [#late + 1] = "DONE" }) or { attempt.position }
  local fault, stored = workflow_steps.add_result(words, result)
  attempt.fault = fault
  if fault then
    return false, fault, "too_large"
  end
  local ok, message, code = workflow_link.persist(attempt.hold, function()
    if attempt.is_in_doubt then
      return complete_again(attempt, words, effects)
    end
    local is_sent, why, cause = send(attempt, verb, words, effects)
    attempt.is_in_doubt = effects and not is_sent and cause == "unknown"
    return is_sent, why, cause
  end)
  if ok or workflow_link.was_completed(message, code) then
    attempt.ended, attempt.result = "done", stored
    workflow_link.withdraw_late_step(attempt.hold)
    return true, nil, nil
  elseif code == "lost" or job_link.is_temporary(code) then
    workflow_link.exit(attempt.hold, message, code --[[@as holdfast.Code]])
  end
  return false, message, code
end

--- The server refuses a repeated WORKFLOW FAIL. The next WORKFLOW STEP reports the step's state either way.
---@param attempt holdfast.StepAttempt
---@param reason string
---@param options string[]
local function fail(attempt, reason, options)
  local words = compat.move(options, 1, #options, 3, { attempt.position, sub(reason, 1, REASON_BYTES_MAX) })
  local ok, message, code = workflow_link.write(attempt.hold, "FAIL", words)
  attempt.ended = "failed"
  if not ok and code ~= "refused" then
    workflow_link.exit(attempt.hold, message, code --[[@as holdfast.Code]])
  end
end

--- Effects must not be sent twice. After an unknown outcome the worker gives up the run, and reads the checkpoint anew.
---@param attempt holdfast.StepAttempt
---@param bytes string
---@param kind string
---@param effects? fun(tx: holdfast.Transaction)
local function save_checkpoint(attempt, bytes, kind, effects)
  record_late_step(attempt.hold)
  local ok, message, code = workflow_link.persist(attempt.hold, function()
    local is_sent, why, cause = send(attempt, "CHECKPOINT", { attempt.position, bytes, "TYPE", kind }, effects)
    return is_sent, why, not is_sent and effects and (cause == "unknown" or cause == "session_expired") and "lost" or cause
  end)
  if ok then
    attempt.checkpoint = { bytes, kind }
  elseif code == "lost" or job_link.is_temporary(code) then
    workflow_link.exit(attempt.hold, message, code --[[@as holdfast.Code]])
  else
    raising.failure(code --[[@as string]], "cannot save the checkpoint: " .. message)
  end
end

--- A command that was stopped may have done half of its work. A failed attempt would be retried, so the worker gives up
--- the run instead. After a timeout, the cluster ends the run itself a moment later, and records that reason.
---@param attempt holdfast.StepAttempt
---@param command any
---@param options any
---@return any ... the results of child.execute
local function execute(attempt, command, options)
  record_late_step(attempt.hold)
  local cover = child_covers.step(attempt)
  local results = compat.pack(child.execute(cover, command, options))
  attempt.command_code = results[3]
  if results[3] == "timeout" then
    child.await_loss(cover)
  end
  if results[3] == "lost" or results[3] == "timeout" then
    workflow_link.exit(attempt.hold, results[2], "lost")
  end
  return compat.unpack(results, 1, results.n)
end

---@param attempt holdfast.StepAttempt
---@return holdfast.Step
local function step_new(attempt)
  local fields, is_late = attempt.fields, attempt.hold.late_step ~= nil
  ---@class holdfast.Step
  local step = { name = fields.name, key = fields.key ~= "" and fields.key or nil, attempt = fields.attempt,
    token = integers.from_text(attempt.hold.token) --[[@as integer]] }
  if is_late then
    step.attempt = nil -- The metatable below provides it.
  end

  --- Saves how far the step has come, so that a later attempt can continue there. Without arguments, the function only
  --- reads the checkpoint. `effects` is a transaction that commits together with the checkpoint, as in `step.complete`.
  ---
  --- Returns the latest checkpoint, or `nil` if the step has none. The call raises an error if the checkpoint cannot be
  --- saved, so a worker that has lost the run stops here.
  ---
  --- ```lua
  --- state.workflow("copy:users", function(w)
  ---   w.step("copy", function(step)
  ---     for page = (step.checkpoint() or 0) + 1, 2 do
  ---       print("copying page " .. page)
  ---       step.checkpoint(page)
  ---     end
  ---   end)
  --- end)
  --- --> copying page 1
  --- --> copying page 2
  --- ```
  ---@param value? holdfast.Value up to 256 KiB when encoded
  ---@param effects? fun(tx: holdfast.Transaction) writes to commit with the checkpoint
  ---@return any checkpoint
  function step.checkpoint(value, effects)
    if value ~= nil or effects ~= nil then
      local bytes, kind = check.value("checkpoint", value, 1)
      check_open(attempt, "checkpoint", effects)
      save_checkpoint(attempt, bytes, kind, effects)
    end
    return job_link.value(attempt.checkpoint[1], attempt.checkpoint[2])
  end

  --- Records the step's result now. `effects` is the body of a transaction that commits together with the record, so its
  --- writes take effect exactly once. The rules of [`job.complete`](#jobcomplete) apply to it. After this call, the results
  --- of the step's function are ignored.
  ---
  --- Returns `true`. If the transaction fails, the call fails, and so does the attempt. The call raises an error if the
  --- worker has lost the run.
  ---
  --- ```lua
  --- for _ = 1, 2 do
  ---   state.workflow("order:1042", function(w)
  ---     w.step("count", function(step)
  ---       step.complete("counted", function(tx) tx.increment("orders_counted") end)
  ---     end)
  ---   end)
  --- end
  --- print(state.get("orders_counted")) --> 1
  --- ```
  ---@param result? holdfast.Value up to 256 KiB when encoded
  ---@param effects? fun(tx: holdfast.Transaction) writes to commit with the record
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function step.complete(result, effects)
    attempt.failure = "step.complete raised an error" -- Remains if the caller catches that error.
    check_open(attempt, "complete", effects)
    attempt.fault = workflow_steps.add_result({}, result)
    if result ~= nil then
      check.value("complete", result, 1)
    end
    local ok, message, code = complete(attempt, result, effects)
    if not ok then
      attempt.failure = "step.complete failed: " .. message
      return false, message, code
    end
    return true
  end

  --- Ends this attempt as a failure, with options that an error cannot express. After this call, the results of the
  --- step's function are ignored. A `final` failure acts as `w.fail`, unless the step has
  --- `on_failure = "return"`.
  ---
  --- Returns nothing. The call raises an error if the worker has lost the run.
  ---
  --- ```lua
  --- local _, err = pcall(state.workflow, "order:1043", function(w)
  ---   w.step("charge", function(step)
  ---     step.fail("card declined", { final = true })
  ---   end, { attempts = 5 })
  --- end)
  --- print(err.code) --> failed
  --- ```
  ---@param reason any a table is stored with its contents; the first 4,096 bytes are stored
  ---@param options? holdfast.StepFailOptions
  function step.fail(reason, options)
    local words = job_options.add({}, workflow_options.STEP_FAIL, "fail", options, 2)
    check_open(attempt, "fail")
    reason = reasons.of_argument(reason)
    if attempt.undoes and options and options.final then -- One command then fails the step and the run.
      workflow_link.exit(attempt.hold, format("step '%s' failed: %s", fields.name, reason), workflow_link.DECISION)
    end
    fail(attempt, reason, words)
  end

  --- Runs a command, and stops it with all its descendants if the run is canceled or lost, if the step or the run's job
  --- times out, or if this process dies. The command receives `HOLDFAST_WORKFLOW`, `HOLDFAST_WORKFLOW_TOKEN`,
  --- `HOLDFAST_STEP` and `HOLDFAST_STEP_ATTEMPT`.
  ---
  --- Returns the results of [`lock.execute`](#lockexecute), which has the same arguments. The call raises an error if the
  --- command was stopped because of the run. The step then counts as interrupted, so `if_interrupted` applies.
  ---
  --- ```lua
  --- print(state.workflow("build:v3", function(w)
  ---   return w.step("compile", function(step)
  ---     return step.execute('printf "%s" "$HOLDFAST_STEP"', { output = true })
  ---   end).output
  --- end)) --> compile
  --- ```
  ---@param command string|string[] a command for `/bin/sh`, or an array of arguments
  ---@param options? table as in `lock.execute`
  ---@return table? result
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return table? result of a failure
  function step.execute(command, options)
    check_open(attempt, "execute")
    return execute(attempt, command, options)
  end

  local public = api.expose(attempt.hold.conn, "step", step)
  return not is_late and public or setmetatable(public, { __index = function(_, name)
    if name == "attempt" and not attempt.ended then -- The function may rely on a later attempt having a greater number.
      record_late_step(attempt.hold)
    end
    return name == "attempt" and fields.attempt or nil
  end })
end

--- A result that cannot be stored is a bug.
---@param attempt holdfast.StepAttempt
local function check_stored(attempt)
  if attempt.fault and not attempt.ended then
    workflow_link.exit(attempt.hold, format("step '%s': %s", attempt.fields.name, attempt.fault), workflow_link.BUG)
  end
end

--- Calls the step's function and records its outcome.
---@param hold holdfast.WorkflowHold
---@param fields table the reply of WORKFLOW STEP
---@param fn fun(step: holdfast.Step): ...
---@param undoes? boolean
---@return boolean is_done
---@return any result
local function run_attempt(hold, fields, fn, undoes)
  ---@type holdfast.StepAttempt
  local attempt = { hold = hold, fields = fields, position = integers.text(fields.position),
    checkpoint = { fields.checkpoint, fields["checkpoint-type"] }, n_unserved = hold.conn.n_unserved, undoes = undoes }
  local outcome = shutdown.finishing(function(step)
    return fences.within(hold.conn, workflow_locks.held(hold), function()
      return errors.try(fn, step)
    end)
  end, step_new(attempt))
  workflow_link.check_held(hold)
  check_stored(attempt)
  local reason = reasons.of(outcome, fields.kind ~= "undo") or attempt.failure
  if not attempt.ended and reason then
    if outages.excuse(hold.conn, attempt, "WORKFLOW", hold.full, attempt.position) then
      workflow_link.write(hold, "RELEASE", { "REASON", reason }) -- The step counts as interrupted, not as failed.
      workflow_link.exit(hold, reason, "lost")
    end
    fail(attempt, reason, workflow_link.add_trace({}, reasons.traceback(outcome)))
  elseif attempt.ended == "done" and not outcome[1] then
    attempts.report(hold.job, format("step '%s' has failed after step.complete: %s", fields.name, reason))
  elseif not attempt.ended then
    local ok, message = complete(attempt, outcome[2])
    check_stored(attempt)
    if not ok then
      fail(attempt, message --[[@as string]], { "FINAL" })
    end
  end
  hold.n_unserved = hold.conn.n_unserved
  return attempt.ended == "done", attempt.result
end

--- Begins a new step without a request, if nothing depends on its record.
---@param hold holdfast.WorkflowHold
---@param words string[] of WORKFLOW STEP, after the token
---@param key? string
---@param options? table of `w.step`
---@return table? step the fields that the cluster would reply
function workflow_steps.begin_late(hold, words, key, options)
  local replay, handle = hold.replay, hold.allows_late_steps and hold.owner.handle
  if not (handle and handle.send_later and hold.confirmed_ms) or core.now_ms() - hold.confirmed_ms > CONFIRMED_MS_MAX
    or hold.step_stops or options and options.timeout or next(hold.undo) or next(hold.locks)
    or replay.last_unreached > 0 or attempts.is_stopping(hold.job) or shutdown.is_due()
    or hold.conn.event_loop and not threads.PCALL_CAN_YIELD then -- Nor can such a host yield to read `step.attempt`.
    return nil
  end
  replay.n_steps = replay.n_steps + 1
  hold.late_step = compat.move(words, 1, #words, 1, { [#words + 1] = "LATE" })
  handle:send_later("WORKFLOW", "STEP", hold.full, hold.token, hold.late_step)
  return { position = replay.n_steps, name = words[2], key = key, state = "running", attempt = 1 }
end

--- Makes attempts until the step has finished.
---@param hold holdfast.WorkflowHold
---@param words string[] of WORKFLOW STEP, after the token
---@param fn fun(step: holdfast.Step): ...
---@param undoes? boolean a final `step.fail` undoes the run
---@param late? table the result of `begin_late`
---@return any result
---@return table? failed the step, if it has failed
function workflow_steps.run(hold, words, fn, undoes, late)
  local step = late
  while true do
    step = step or workflow_link.reach(hold, "STEP", words)
    if step.state ~= "running" then
      return workflow_steps.outcome(step)
    end
    local fields = step
    local is_done, result = write_guards.call(nil, function()
      return run_attempt(hold, fields, fn, undoes)
    end)
    if is_done then
      return result, nil
    end
    step = nil
  end
end

---@param step table the fields of a finished step
---@return any result
---@return table? failed the step, if it has failed
function workflow_steps.outcome(step)
  return workflow_values.decode(step.result, step["result-type"]), step.state == "failed" and step or nil
end

return workflow_steps
