--- state/jobs/workflow_older_runs.lua - what the recorded steps mean in a run that began under the rules of 0.6 or earlier.
--
-- Under those rules, a failed step raised an error that the code could catch, and an uncaught error undid the run.
local _ENV = require "state.runtime.standard"()
local raising = require "state.runtime.raising"

local older_runs = {}

--- The value of a signal without a payload, and of an item without a result.
---@param hold holdfast.WorkflowHold
---@return true?
function older_runs.missing_value(hold)
  return hold.is_older or nil
end

--- Other records follow the failure, so the code has caught it.
---@param hold holdfast.WorkflowHold
---@param step table a step that has failed or expired
---@param options? { on_failure: string? }
---@return boolean
function older_runs.was_caught(hold, step, options)
  local records = hold.replay.records
  return hold.is_older and not (options and options.on_failure) and records[step.position] == step and step.position < #records
end

--- Raises such a failure again.
---@param hold holdfast.WorkflowHold
---@param step table
---@param message string
---@param code holdfast.Code
function older_runs.raise(hold, step, message, code)
  hold.raised = { position = step.position, message = message }
  raising.failure(code, message)
end

---@param hold holdfast.WorkflowHold
---@param reason string why the function has failed
---@return integer? position of the step, if the code has not caught its failure this time
function older_runs.find_uncaught(hold, reason)
  return hold.raised and hold.raised.message:sub(1, #reason) == reason and hold.raised.position or nil
end

--- The code of such a run may end with an error that was meant to undo it.
---@param hold holdfast.WorkflowHold
---@return boolean
function older_runs.may_end_with_error(hold)
  return hold.is_older
end

return older_runs
