--- state/jobs/workflow_link.lua - sends the requests of a worker that holds a workflow's run.
--
-- The token fences each request, so a request can be repeated after an outage. When the worker cannot continue, the
-- reason is stored in `hold.exit`, and an error unwinds the user's function. The user may catch that error, so only
-- `hold.exit` decides what happens next.
local attempts = require "state.jobs.attempts"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"

local sub = string.sub
local WAIT_MS_MAX = job_link.WAIT_MS_MAX

---@class holdfast.WorkflowHold: holdfast.Evidence one start of a run
---@field conn table a view that sends through `owner`
---@field owner holdfast.Owner its session holds the run
---@field full string the run's name with the namespace
---@field token string
---@field job holdfast.Attempt? the attempt that the run is tied to
---@field suspends boolean release the job instead of blocking
---@field position integer of the latest step
---@field is_in_step boolean?
---@field exit { message: string, code: holdfast.Code }? why the worker cannot continue

local workflow_link = {}

--- Unwinds the user's function. The first reason remains.
---@param hold holdfast.WorkflowHold
---@param message string
---@param code holdfast.Code
function workflow_link.exit(hold, message, code)
  hold.exit = hold.exit or { message = message, code = code }
  raising.failure(hold.exit.code, hold.exit.message)
end

---@param hold holdfast.WorkflowHold
function workflow_link.check_held(hold)
  if hold.exit then
    raising.failure(hold.exit.code, hold.exit.message)
  end
end

--- Calls `send` again after each outage, until the client is closed.
---@param hold holdfast.WorkflowHold
---@param send fun(): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function workflow_link.persist(hold, send)
  local ok, reply, code = send()
  local n_failures = 0
  while not ok and job_link.is_temporary(code) and hold.owner.handle do
    n_failures = n_failures + 1
    attempts.back_off(hold.conn, n_failures)
    ok, reply, code = send()
  end
  return ok, reply, code
end

---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the token
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function workflow_link.write(hold, verb, words)
  return workflow_link.persist(hold, function()
    return job_link.write(hold.conn, "WORKFLOW", verb, hold.full, hold.token, words)
  end)
end

--- Did an earlier sending of this WORKFLOW COMPLETE succeed?
---@param message any
---@param code holdfast.Code?
---@return boolean
function workflow_link.was_completed(message, code)
  return code == "refused" and sub(message, 1, 10) == "COMPLETED "
end

---@param hold holdfast.WorkflowHold
local function suspend(hold)
  local ok, message, code = workflow_link.write(hold, "RELEASE", { "SUSPEND" })
  if ok then
    hold.job.is_suspended = true
    attempts.mark_ended(hold.job --[[@as holdfast.Attempt]], "released")
    message, code = "the workflow is suspended until it can continue", "suspended"
  end
  workflow_link.exit(hold, message, code --[[@as holdfast.Code]])
end

--- Sends WORKFLOW STEP, SLEEP or AWAIT until the step no longer blocks.
---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the position
---@return table<string, any> step the fields of the reply
function workflow_link.reach(hold, verb, words)
  local wait_ms = hold.suspends and 0 or WAIT_MS_MAX
  local all = { "WORKFLOW", verb, hold.full, hold.token, integers.text(hold.position) }
  for i = 1, #words do
    all[#all + 1] = words[i]
  end
  all[#all + 1] = "WAIT"
  all[#all + 1] = integers.text(wait_ms)
  while true do
    local ok, reply, code = workflow_link.persist(hold, function()
      return job_link.translate(owners.send(hold.owner, "wait", wait_ms, all))
    end)
    if not ok then
      workflow_link.exit(hold, reply, code --[[@as holdfast.Code]])
    elseif reply then
      return job_link.fields(reply)
    elseif hold.suspends then
      suspend(hold)
    end
  end
end

return workflow_link
