--- state/jobs/workflow_starts.lua - one start of a run: calls the workflow's function under one token, and records its outcome.
local _ENV = require "state.runtime.standard"()
local bugs = require "state.runtime.bugs"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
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

local format = string.format

local MAIN_THREAD = {}
local ENDS_REPLAY = { [workflow_undo.REPLAYED] = true, [workflow_link.DECISION] = true }
local ENDS_HOLD = { failed = true, stopped = true, suspended = true, lost = true }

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
---@param is_bug boolean false for a deliberate error in an ending run
---@return holdfast.WorkflowEnd
local function stop(hold, reason, outcome, is_bug)
  local words = hold.exit and hold.exit.code == workflow_link.STEP_FAILED and { reason, "POSITION", integers.text(hold.failed_position) }
    or workflow_link.add_trace({ reason, is_bug and "BUG" or nil }, reasons.traceback(outcome))
  local ok, message, code = workflow_link.write(hold, "ABORT", words)
  return ok and workflow_starts.halted(hold.conn, hold.full, "stopped", reason) or { message = message, code = code }
end

--- Fails the run.
---@param hold holdfast.WorkflowHold
---@param reason string
---@param outcome holdfast.Outcome
---@return holdfast.WorkflowEnd
local function fail(hold, reason, outcome)
  local trace = not hold.has_failed_step and reasons.traceback(outcome) or nil
  local words = workflow_link.add_trace({ reason, hold.is_strict and "UNDO" or nil }, trace)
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
  elseif fault or reason and (hold.is_strict or bugs.explain(reason)) then
    return stop(hold, fault or reason --[[@as string]], outcome, true)
  elseif reason then
    return fail(hold, reason, outcome)
  end
  local ok, message, code = workflow_link.write(hold, "FINISH", words)
  return ok and { result = result } or { message = message, code = code }
end

--- An error in the replay of an ending run may have left an undo step without the values that it needs. Under the older rules,
--- a deliberate error after all steps is the reason why the run is ending. A step that was passed over can break correct code.
---@param hold holdfast.WorkflowHold
---@param outcome holdfast.Outcome
---@return string? reason
local function find_replay_error(hold, outcome)
  local has_returned = hold.is_strict and outcome[1] -- workflow_undo.run checks that it has reached every step.
  local reason = not hold.exit and hold.n_skipped == 0 and not has_returned and reasons.of(outcome, true)
  local is_early = not hold.has_failed_step and workflow_undo.find_unreached(hold)
  return reason and (hold.is_strict or is_early or bugs.explain(reason)) and reason or nil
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
    return errors.try(threads.call_for_closures, fn, arguments, bugs.examine)
  end
  return errors.try(fn, compat.unpack(arguments, 1, arguments.n))
end

---@param hold holdfast.WorkflowHold
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd
local function execute(hold, run, fn)
  local outcome = errors.try(function()
    workflow_replay.load(hold, run["step-count"] or 0, run.steps)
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
      return stop(hold, fault, outcome, true)
    end
    hold.exit = nil
    outcome = errors.try(workflow_undo.run, hold)
    local reason = not hold.exit and reasons.of(outcome) -- Of a map's undo function.
    if not hold.exit then
      return reason and stop(hold, reason, outcome, hold.is_strict or bugs.explain(reason))
        or { message = "the undo steps have finished", code = "lost" }
    end
  elseif not hold.exit then
    errors.try(workflow_replay.check_patches, hold)
  end
  local exit = hold.exit
  if exit and (exit.code == workflow_link.BUG or exit.code == workflow_link.STEP_FAILED) then
    return stop(hold, exit.message, outcome, true)
  elseif exit and exit.code == workflow_link.DECISION then
    return fail(hold, exit.message, outcome)
  end
  return exit or finish(hold, outcome)
end

--- Adds the run's fields to `hold`, and makes it the current one while `body` runs.
---@param hold table has the fields that describe the worker
---@param run table the fields of the run
---@param body fun(): holdfast.WorkflowEnd
---@return holdfast.WorkflowEnd
function workflow_starts.with_hold(hold, run, body)
  local conn, thread, outer = hold.conn, threads.task() or MAIN_THREAD, workflow_starts.current(hold.conn)
  hold.n_unserved, hold.n_holds, hold.outer = conn.n_unserved, holds.n_added, outer
  hold.is_defined, hold.is_strict, hold.is_ending = run.defined == 1, run.strict == 1, run.ending ~= nil
  hold.undo, hold.patched, hold.n_skipped, hold.locks, hold.sections, hold.waits = {}, {}, 0, {}, {}, {}
  hold.grants = {}
  for _, name in ipairs(run.locks or {}) do
    hold.locks[name] = true
  end
  conn.hold_of, conn.current_run = conn.hold_of or setmetatable({}, { __mode = "k" }), workflow_starts.current
  conn.hold_of[thread] = hold
  bugs.note(nil)
  return errors.finally(body, function()
    conn.hold_of[thread] = outer
    bugs.note(nil)
  end)
end

--- Executes a run that the worker has just received. `hold` has the fields that describe the worker.
---@param hold table
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd
function workflow_starts.execute(hold, run, fn)
  local conn = hold.conn
  hold.token = integers.text(run.token)
  hold.allows_late_steps = run["late-steps"] == 1 and hold.job.fields.attempt == 1 and job_link.COMBINES_WRITES
  local ended = workflow_starts.with_hold(hold, run, function()
    return execute(hold, run, fn)
  end)
  workflow_link.withdraw_late_step(hold)
  hold.exit = hold.exit or { message = workflow_starts.label(conn, hold.full) .. " has ended", code = "lost" }
  local was_rejected = ended.code and not ENDS_HOLD[ended.code] and not job_link.is_temporary(ended.code)
  if ended.code == "steps_changed" or hold.is_defined and was_rejected then -- The run then shows the reason.
    workflow_link.write(hold, "RELEASE", { "REASON", ended.message })
  end
  return ended
end

return workflow_starts
