--- state/jobs/workflow_link.lua - sends the requests of a worker that holds a workflow's run.
--
-- The token fences each request, so a request can be repeated after an outage. When the worker cannot continue, the
-- reason is stored in `hold.exit`, and an error unwinds the user's function. The user may catch that error, so only
-- `hold.exit` decides what happens next.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local compat = require "state.runtime.compat"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local write_guards = require "state.session.write_guards"

local format, sub = string.format, string.sub
local WAIT_MS_MAX = job_link.WAIT_MS_MAX

---@class holdfast.WorkflowHold: holdfast.Evidence one start of a run
---@field conn table a view that sends through `owner`
---@field owner holdfast.Owner its session holds the run
---@field full string the run's name with the namespace
---@field token string
---@field job holdfast.Attempt? the attempt that the run is tied to
---@field suspends boolean release the job instead of blocking
---@field may_drain boolean release the job when its worker drains
---@field is_older boolean see workflow_older_runs.lua
---@field raised? { position: integer, message: string } the latest recorded failure that such a run has raised
---@field allows_late_steps boolean a step may begin before the cluster has recorded it: see workflow_steps.lua
---@field late_step? string[] WORKFLOW STEP after the token, for the running step that the cluster may not have recorded
---@field confirmed_ms? number when the latest request succeeded
---@field is_check boolean? `workflow.check` replays the run, and does not hold it
---@field is_defined boolean every step is named
---@field is_ending boolean the run has failed or was canceled, so the function is replayed only to find its undo steps
---@field kept holdfast.KeptRun
---@field replay holdfast.Replay
---@field undo table<integer, holdfast.UndoStep> by position
---@field registrations table<string, holdfast.Registration?> by name: the latest one
---@field locks table<string, true> see workflow_locks.lua
---@field grants table<string, table> by lock: the step that has its token
---@field sections table<string, holdfast.Section>
---@field patched table<string, boolean> the answers of `w.patched`
---@field waits table<string, table> by signal: the step of the latest `w.wait`
---@field n_holds integer `holds.n_added` at the start
---@field n_skipped integer calls that an ending run has passed over
---@field outer? holdfast.WorkflowHold the run whose function has started this one
---@field is_in_step boolean?
---@field step_stops boolean? the running step must not be interrupted
---@field exit holdfast.WorkflowExit? why the worker cannot continue

---@class holdfast.WorkflowExit: holdfast.WorkflowEnd
---@field message string
---@field code string
---@field position? integer of the step whose failure is the reason

-- The codes of exits. A bug or the failure of a step stops the run, and a decision fails it.
local workflow_link = { BUG = "bug", STEP_FAILED = "step_failed", DECISION = "decision" }

--- Unwinds the user's function. The first reason remains.
---@param hold holdfast.WorkflowHold
---@param message string
---@param code string
---@param position? integer
function workflow_link.exit(hold, message, code, position)
  hold.exit = hold.exit or { message = message, code = code, position = position }
  raising.failure(hold.exit.code, hold.exit.message)
end

---@param hold holdfast.WorkflowHold
function workflow_link.check_held(hold)
  if hold.exit then
    raising.failure(hold.exit.code, hold.exit.message)
  end
end

--- Steps run one after another.
---@param hold holdfast.WorkflowHold
---@param call string
function workflow_link.check_between_steps(hold, call)
  workflow_link.check_held(hold)
  if hold.is_in_step then
    raising.mistake(format("cannot call w.%s while another step of the workflow is under way", call))
  end
end

--- A suspension unwinds the job's function, which would end a session's lock that it has acquired.
---@param hold holdfast.WorkflowHold
---@return holdfast.Hold?
local function find_session_lock(hold)
  return holds.find_newer(hold.job and hold.job.n_holds or hold.n_holds)
end

--- Call it before a sleep, a wait, a map or a lock is sent.
---@param hold holdfast.WorkflowHold
---@param call string
function workflow_link.check_suspension(hold, call)
  local held = hold.suspends and find_session_lock(hold)
  if held then
    workflow_link.exit(hold, format("cannot call w.%s while holding the session's lock '%s', which would end when the run is "
      .. "suspended; use w.lock instead", call, held.lock.name), workflow_link.BUG)
  end
end

---@param hold holdfast.WorkflowHold
---@param send fun(): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function persist(hold, send)
  local ok, reply, code = send()
  local n_failures = 0
  attempts.report_quota(hold.job, not ok and reply)
  while not ok and job_link.is_temporary(code) and hold.owner.handle do
    n_failures = n_failures + 1
    attempts.back_off(hold.conn, n_failures)
    ok, reply, code = send()
  end
  hold.confirmed_ms = ok and core.now_ms() or nil
  return ok, reply, code
end

--- Calls `send`, and calls it again after each outage, until the client is closed. `send` may write between steps.
---@param hold holdfast.WorkflowHold
---@param send fun(): boolean, any, holdfast.Code?
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function workflow_link.persist(hold, send)
  return write_guards.call(nil, function()
    return persist(hold, send)
  end)
end

--- The heartbeat no longer records the running step.
---@param hold holdfast.WorkflowHold
---@return string[]? words `hold.late_step`
function workflow_link.withdraw_late_step(hold)
  local words = hold.late_step
  hold.late_step = nil
  if words and hold.owner.handle then
    hold.owner.handle:send_later()
  end
  return words
end

--- Records the running step first, if the cluster may lack it.
---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the token
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function workflow_link.write(hold, verb, words)
  local late = workflow_link.withdraw_late_step(hold)
  if late then
    local ok, message, code = workflow_link.write(hold, "STEP", late)
    if not ok then
      return false, message, code
    end
  end
  return workflow_link.persist(hold, function()
    return job_link.write(hold.conn, "WORKFLOW", verb, hold.full, hold.token, words)
  end)
end

--- Sends a command that needs no token, and unwinds if it fails.
---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the run's name
---@return any reply
function workflow_link.read(hold, verb, words)
  local ok, reply, code = workflow_link.persist(hold, function()
    return job_link.read(hold.conn, "WORKFLOW", verb, hold.full, words)
  end)
  if not ok then
    workflow_link.exit(hold, reply, code == "not_found" and "lost" or code --[[@as holdfast.Code]])
  end
  return reply
end

--- Sends a command that records a step and does not block, and unwinds if it fails.
---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the token
---@return table<string, any> step the fields of the reply
function workflow_link.record(hold, verb, words)
  local ok, reply, code = workflow_link.write(hold, verb, words)
  if not ok then
    workflow_link.exit(hold, reply, code --[[@as holdfast.Code]])
  end
  local step = job_link.fields(reply)
  hold.replay.n_steps = math.max(hold.replay.n_steps, step.position)
  return step
end

--- Appends TRACE if there is a traceback.
---@param words string[]
---@param traceback string?
---@return string[] words
function workflow_link.add_trace(words, traceback)
  if traceback then
    compat.move({ "TRACE", traceback }, 1, 2, #words + 1, words)
  end
  return words
end

--- Did an earlier sending of this WORKFLOW COMPLETE succeed?
---@param message any
---@param code holdfast.Code?
---@return boolean
function workflow_link.was_completed(message, code)
  return code == "refused" and sub(message, 1, 10) == "COMPLETED "
end

---@param hold holdfast.WorkflowHold
local function leave_suspended(hold)
  hold.job.is_suspended = true
  attempts.mark_ended(hold.job --[[@as holdfast.Attempt]], "released")
  workflow_link.exit(hold, "the workflow is suspended until it can continue", "suspended")
end

---@param hold holdfast.WorkflowHold
local function suspend(hold)
  local ok, message, code = workflow_link.write(hold, "RELEASE", { "SUSPEND" })
  if ok then
    leave_suspended(hold)
  end
  workflow_link.exit(hold, message, code --[[@as holdfast.Code]])
end

--- Sends a command that begins a step, until the step no longer blocks. A worker that drains leaves the run to another.
--- A worker that holds a session's lock blocks instead.
---@param hold holdfast.WorkflowHold
---@param verb string
---@param words string[] those after the token
---@param last? string[] those that must end the command
---@return table<string, any> step the fields of the reply
function workflow_link.reach(hold, verb, words, last)
  local may_leave = not find_session_lock(hold)
  local suspends = hold.suspends and may_leave
  local wait_ms = suspends and 0 or WAIT_MS_MAX
  local all = compat.move(words, 1, #words, 5, { "WORKFLOW", verb, hold.full, hold.token })
  compat.move({ "WAIT", integers.text(wait_ms) }, 1, 2, #all + 1, all)
  all[#all + 1] = suspends and "SUSPEND" or nil
  compat.move(last or {}, 1, last and #last or 0, #all + 1, all)
  while true do
    if may_leave and hold.may_drain and attempts.is_stopping(hold.job) then
      suspend(hold)
    end
    local ok, reply, code = workflow_link.persist(hold, function()
      return job_link.translate(owners.send(hold.owner, "wait", wait_ms, all))
    end)
    if not ok then -- To the caller, `stopped` would mean that the run needs a person.
      workflow_link.exit(hold, reply, code == "stopped" and "unavailable" or code --[[@as holdfast.Code]])
    elseif reply == "SUSPENDED" then
      leave_suspended(hold)
    elseif reply then
      local step = job_link.fields(reply)
      hold.replay.n_steps = math.max(hold.replay.n_steps, step.position)
      return step
    end
  end
end

return workflow_link
