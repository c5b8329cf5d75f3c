--- state/jobs/workflow_starts.lua - one start of a run: calls the workflow's function under one token, and records its outcome.
local _ENV = require "state.runtime.standard"()
local errors = require "state.runtime.errors"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local outages = require "state.jobs.outages"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"
local workflow_link = require "state.jobs.workflow_link"
local workflow_objects = require "state.jobs.workflow_objects"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_steps = require "state.jobs.workflow_steps"
local workflow_undo = require "state.jobs.workflow_undo"

local format = string.format

local MAIN_THREAD = {}
local ENDS_HOLD = { failed = true, suspended = true, lost = true }

---@class holdfast.WorkflowEnd
---@field result any
---@field message? string
---@field code? holdfast.Code `lost` if the run may need another start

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

--- Records what the workflow's function has returned or raised.
---@param hold holdfast.WorkflowHold
---@param outcome holdfast.Outcome
---@return holdfast.WorkflowEnd
local function finish(hold, outcome)
  local words, reason, result = { integers.text(workflow_replay.count_reached(hold)) }, reasons.of(outcome), nil
  if not reason then
    reason, result = workflow_steps.add_result(words, outcome[2])
  elseif outages.excuse(hold.conn, hold, "WORKFLOW", hold.full, "") then
    return { message = reason, code = "lost" }
  end
  if reason then
    words = workflow_link.add_trace(hold, { reason }, not hold.has_failed_step and reasons.traceback(outcome) or nil)
  end
  local ok, message, code = workflow_link.write(hold, reason and "ABORT" or "FINISH", words)
  if not ok then
    return { message = message, code = code }
  elseif reason and (next(hold.undo) or hold.replay.undos[1]) then
    return { message = reason, code = "lost" } -- The next start runs the undo steps.
  end
  return reason and workflow_starts.halted(hold.conn, hold.full, "failed", reason) or { result = result }
end

---@param hold holdfast.WorkflowHold
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow): ...
---@return holdfast.WorkflowEnd
local function execute(hold, run, fn)
  local outcome = errors.try(function()
    workflow_replay.load(hold, run["step-count"] or 0)
    if hold.is_ending then
      workflow_undo.await_map(hold, run.step)
    end
    return fn(workflow_objects.new(hold))
  end)
  if hold.is_ending and (not hold.exit or hold.exit.code == workflow_undo.REPLAYED) then
    hold.exit = nil
    errors.try(workflow_undo.run, hold)
    return hold.exit or { message = "the undo steps have finished", code = "lost" }
  elseif not hold.exit then
    errors.try(workflow_replay.check_patches, hold)
  end
  return hold.exit or finish(hold, outcome)
end

--- Executes a run that the worker has just received. `hold` has the fields that describe the worker.
---@param hold table
---@param run table the fields of the reply that has started the run
---@param fn fun(w: holdfast.Workflow): ...
---@return holdfast.WorkflowEnd
function workflow_starts.execute(hold, run, fn)
  local conn, thread, outer = hold.conn, threads.task() or MAIN_THREAD, workflow_starts.current(hold.conn)
  hold.token, hold.n_unserved, hold.outer = integers.text(run.token), conn.n_unserved, outer
  hold.is_level_4, hold.is_defined, hold.is_ending = run.defined ~= nil, run.defined == 1, run.ending ~= nil
  hold.undo, hold.patched, hold.n_skipped = {}, {}, 0
  conn.hold_of = conn.hold_of or setmetatable({}, { __mode = "k" })
  conn.hold_of[thread] = hold
  local ended = errors.finally(function()
    return execute(hold, run, fn)
  end, function()
    conn.hold_of[thread] = outer
  end)
  hold.exit = hold.exit or { message = workflow_starts.label(conn, hold.full) .. " has ended", code = "lost" }
  local was_rejected = ended.code and not ENDS_HOLD[ended.code] and not job_link.is_temporary(ended.code)
  if ended.code == "steps_changed" or hold.is_defined and was_rejected then -- The run then shows the reason.
    workflow_link.write(hold, "RELEASE", { "REASON", ended.message })
  end
  return ended
end

return workflow_starts
