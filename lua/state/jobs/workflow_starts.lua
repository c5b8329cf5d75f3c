--- state/jobs/workflow_starts.lua - one start of a run: calls the workflow's function under one token, and records its outcome.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local kept_runs = require "state.jobs.kept_runs"
local older_runs = require "state.jobs.workflow_older_runs"
local outages = require "state.jobs.outages"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"
local workflow_link = require "state.jobs.workflow_link"
local workflow_locks = require "state.jobs.workflow_locks"
local workflow_objects = require "state.jobs.workflow_objects"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_steps = require "state.jobs.workflow_steps"
local workflow_undo = require "state.jobs.workflow_undo"
local workflow_values = require "state.jobs.workflow_values"
local write_guards = require "state.session.write_guards"

local format = string.format

local MAIN_THREAD = {}
local ENDS_REPLAY = { [workflow_undo.REPLAYED] = true, [workflow_link.DECISION] = true }
local MAY_START_SOON = compat.set_of "suspended lost steps_changed"
local IS_NO_REJECTION = compat.set_of "failed stopped suspended lost steps_changed"
local MAY_BE_REPLAYED = compat.set_of "ACQUIRE REQUEST CANCEL EXTEND RELEASE" -- Subcommands of LOCK.

---@class holdfast.WorkflowEnd
---@field result any
---@field message? string
---@field code? string `lost` if the run may need another start

local workflow_starts = {}

---@param conn table
---@param full string
---@return string
function workflow_starts.label(conn, full)
  return format("workflow '%s'", full:sub(#conn.prefix + 1))
end

--- The end of a call whose run has failed, has stopped or was canceled.
---@param conn table
---@param full string
---@param state string
---@param reason string?
---@return holdfast.WorkflowEnd
function workflow_starts.halted(conn, full, state, reason)
  local verb = state == "canceled" and "was canceled" or "has " .. state
  return { message = format("%s %s%s", workflow_starts.label(conn, full), verb, reason and ": " .. reason or ""), code = state }
end

--- The innermost run that the calling coroutine is executing.
---@param conn table
---@return holdfast.WorkflowHold?
function workflow_starts.current(conn)
  return conn.hold_of and conn.hold_of[threads.task(true) or MAIN_THREAD]
end

--- Stops the run without undoing it.
---@param hold holdfast.WorkflowHold
---@param reason string
---@param outcome holdfast.Outcome
---@param position? integer of the step that has failed; without it, the reason is a bug
---@return holdfast.WorkflowEnd
local function stop(hold, reason, outcome, position)
  -- Without BUG, a cluster below feature level 7 would undo an older run.
  local words = position and { reason, "POSITION", integers.text(position), hold.is_older and "BUG" or nil }
    or workflow_link.add_trace({ reason, "BUG" }, reasons.traceback(outcome))
  local ok, message, code = workflow_link.write(hold, "ABORT", words)
  return ok and workflow_starts.halted(hold.conn, hold.full, "stopped", reason) or { message = message, code = code }
end

--- Fails the run.
---@param hold holdfast.WorkflowHold
---@param reason string
---@param outcome holdfast.Outcome
---@return holdfast.WorkflowEnd
local function fail(hold, reason, outcome)
  local trace = not hold.exit.position and reasons.traceback(outcome) or nil -- A failed step has the traceback that matters.
  local words = workflow_link.add_trace({ reason, "UNDO" }, trace)
  local ok, message, code = workflow_link.write(hold, "ABORT", words)
  if not ok then
    return { message = message, code = code }
  elseif next(hold.undo) or hold.replay.undos[1] then
    return { message = reason, code = "lost" } -- The next start runs the undo steps.
  end
  return workflow_starts.halted(hold.conn, hold.full, "failed", reason)
end

--- Records what the workflow's function has returned or raised.
---@param hold holdfast.WorkflowHold
---@param outcome holdfast.Outcome
---@return holdfast.WorkflowEnd
local function finish(hold, outcome)
  local words, reason = { integers.text(workflow_replay.count_reached(hold)) }, reasons.of(outcome)
  local fault, result
  if not reason then
    fault, result = workflow_steps.add_result(words, outcome[2])
  end
  if reason and outages.excuse(hold.conn, hold, "WORKFLOW", hold.full, "") then
    return { message = reason, code = "lost" }
  elseif fault or reason then
    return stop(hold, fault or reason --[[@as string]], outcome, reason and older_runs.find_uncaught(hold, reason))
  end
  local ok, message, code = workflow_link.write(hold, "FINISH", words)
  return ok and { result = result } or { message = message, code = code }
end

--- An error in the replay of an ending run may have left an undo step without the values that it needs. But a step that was
--- passed over can break correct code, and workflow_undo.run checks a function that has returned.
---@param hold holdfast.WorkflowHold
---@param outcome holdfast.Outcome
---@return string? reason
local function find_replay_error(hold, outcome)
  local reason = not hold.exit and hold.n_skipped == 0 and not outcome[1] and reasons.of(outcome)
  local undo = hold.replay.undos[#hold.replay.undos]
  if not reason or older_runs.may_end_with_error(hold) and not workflow_undo.find_unreached(hold) then
    return nil
  end
  return undo and format("%s; the undo steps wait until you correct the code, or skip the undo step '%s' by its position, %d", reason,
    undo.name, undo.position) or reason
end

--- Calls the workflow's function, once the records are loaded.
---@param hold holdfast.WorkflowHold
---@param run table the fields of the run
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.Outcome
function workflow_starts.call(hold, run, fn)
  local arguments = { workflow_objects.new(hold), n = hold.is_defined and 2 or 1 }
  arguments[2] = hold.is_defined and workflow_values.decode(run.input, run["input-type"])
  if hold.is_ending then
    return errors.try(threads.call_for_closures, fn, arguments)
  end
  return errors.try(fn, compat.unpack(arguments, 1, arguments.n))
end

---@param hold holdfast.WorkflowHold
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd
local function execute(hold, run, fn)
  local outcome = errors.try(function()
    workflow_replay.load(hold, run)
    if hold.is_ending then
      workflow_locks.regain(hold)
      workflow_undo.await_map(hold, run.step)
    end
  end)
  if outcome[1] then
    outcome = workflow_starts.call(hold, run, fn)
  end
  if hold.is_ending and (not hold.exit or ENDS_REPLAY[hold.exit.code]) then
    local fault = find_replay_error(hold, outcome)
    if fault then
      return stop(hold, fault, outcome)
    end
    hold.exit = nil
    outcome = errors.try(workflow_undo.run, hold)
    local reason = not hold.exit and reasons.of(outcome) -- Of a map's undo function.
    if not hold.exit then
      return reason and stop(hold, reason, outcome) or { message = "the undo steps have finished", code = "lost" }
    end
  elseif not hold.exit then
    errors.try(reasons.of(outcome) and workflow_replay.check_patches or workflow_replay.check_end, hold)
  end
  local exit = hold.exit
  if exit and (exit.code == workflow_link.BUG or exit.code == workflow_link.STEP_FAILED) then
    return stop(hold, exit.message, outcome, exit.position)
  elseif exit and exit.code == workflow_link.DECISION then
    return fail(hold, exit.message, outcome)
  end
  return exit or finish(hold, outcome)
end

--- A write between steps would be repeated at every start. `workflow.check` does not even take a lock.
---@param hold holdfast.WorkflowHold
---@param command string
local function refuse_write(hold, command)
  local is_lock = MAY_BE_REPLAYED[command:match("^LOCK (.*)")]
  if not is_lock then
    workflow_link.exit(hold, format("the workflow writes outside its steps (%s), which every start of the run would repeat; put the "
      .. "write into w.step", command), hold.is_check and "write" or workflow_link.BUG)
  elseif hold.is_check then
    workflow_link.exit(hold, "the workflow takes a session's lock outside its steps, so the check is incomplete", "write")
  end
end

--- Adds the run's fields to `hold`, and makes it the current one while `body` runs.
---@param hold table has the fields that describe the worker
---@param run table the fields of the run
---@param body fun(): holdfast.WorkflowEnd
---@return holdfast.WorkflowEnd
function workflow_starts.with_hold(hold, run, body)
  local conn, thread, outer = hold.conn, threads.task() or MAIN_THREAD, workflow_starts.current(hold.conn)
  hold.n_unserved, hold.n_holds, hold.outer = conn.n_unserved, holds.n_added, outer
  hold.is_defined, hold.is_older, hold.is_ending = run.defined == 1, run.strict ~= 1, run.ending ~= nil
  hold.undo, hold.patched, hold.n_skipped, hold.locks, hold.sections, hold.waits = {}, {}, 0, {}, {}, {}
  hold.grants, hold.registrations = {}, {}
  for _, name in ipairs(run.locks or {}) do
    hold.locks[name] = true
  end
  conn.hold_of, conn.current_run = conn.hold_of or setmetatable({}, { __mode = "k" }), workflow_starts.current
  conn.hold_of[thread] = hold
  return errors.finally(function()
    return write_guards.call(function(command)
      refuse_write(hold, command)
    end, body)
  end, function()
    conn.hold_of[thread] = outer
  end)
end

--- A step that kills its worker must be counted, and the next run of an ordered group must wait for a canceled step.
---@param hold holdfast.WorkflowHold
---@param run table
---@return boolean
local function allows_late_steps(hold, run)
  local job = hold.job and hold.job.fields or {}
  if run.defined == 1 then
    return run["late-steps"] == 1 and job.attempt == 1
  end
  return run.mark ~= nil and not job.group and (run.starts == 1 or job.attempt == 1)
end

--- Executes a run that the worker has just received. `hold` has the fields that describe the worker.
---@param hold table
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd
function workflow_starts.execute(hold, run, fn)
  local conn = hold.conn
  hold.token = integers.text(run.token)
  hold.allows_late_steps = allows_late_steps(hold, run) and job_link.COMBINES_WRITES
  local ended = workflow_starts.with_hold(hold, run, function()
    return execute(hold, run, fn)
  end)
  workflow_link.withdraw_late_step(hold)
  hold.exit = hold.exit or { message = workflow_starts.label(conn, hold.full) .. " has ended", code = "lost" }
  if MAY_START_SOON[ended.code] then
    kept_runs.put(conn, hold.kept)
  end
  if ended.code == "steps_changed" then -- The run then shows the reason.
    workflow_link.write(hold, "RELEASE", { "REASON", ended.message })
  elseif ended.code and not IS_NO_REJECTION[ended.code] and not job_link.is_temporary(ended.code) then
    return stop(hold, ended.message, { true, n = 1 }) -- The cluster would reject the same request at every start.
  end
  return ended
end

return workflow_starts
