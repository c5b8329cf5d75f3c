--- state/jobs/workflow_checks.lua - `workflow.check`: replays a function against the recorded steps of runs that others hold.
--
-- At the first step that a worker would execute, the replay continues as that of an ending run. It thus executes nothing,
-- and finds out whether a cancellation would find every undo step.
local _ENV = require "state.runtime.standard"()
local errors = require "state.runtime.errors"
local job_link = require "state.session.job_link"
local kept_runs = require "state.jobs.kept_runs"
local key_order = require "state.runtime.key_order"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local workflow_controls = require "state.jobs.workflow_controls"
local workflow_link = require "state.jobs.workflow_link"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_starts = require "state.jobs.workflow_starts"
local workflow_steps = require "state.jobs.workflow_steps"
local workflow_undo = require "state.jobs.workflow_undo"

local format = string.format

local STATES = { "running", "idle", "running", "stopped" } -- Workers move runs between the first two meanwhile.
local ENDS_REPLAY = { [workflow_undo.REPLAYED] = true, [workflow_link.DECISION] = true, [workflow_link.STEP_FAILED] = true }
local PROBLEMS = { steps_changed = "mismatch" }

---@class holdfast.Finding
---@field name string the run's name, without the namespace
---@field problem string `"bug"`, `"mismatch"`, `"missing_undo"`, `"new_step"` (it would execute before a recorded step) or `"write"`
---@field message string a description of the problem

local workflow_checks = {}

--- Judges a function that has ended without reaching an unfinished step.
---@param hold holdfast.WorkflowHold
---@param outcome holdfast.Outcome
---@return string? problem
---@return string? message
local function judge_end(hold, outcome)
  local reason = reasons.of(outcome)
  local fault = not reason and workflow_steps.add_result({}, outcome[2])
  if fault or reason and not hold.exit then
    return "bug", fault or reason
  end
  for _, record in ipairs(hold.replay.records) do
    local is_needed = reason or (record.key or "") == "" or record.kind == "patch" or not workflow_replay.is_finished(record)
    if hold.replay.unreached[record.position] and record.kind ~= "undo" and is_needed then
      return "mismatch", format("the code ends without reaching step %d, %s '%s'%s", record.position, record.kind, record.name,
        reason and ": " .. reason or "")
    end
  end
  return nil, nil
end

---@param hold holdfast.WorkflowHold
---@param run table
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd ended its code is the problem, if there is one
local function replay(hold, run, fn)
  errors.try(workflow_replay.load, hold, run)
  if hold.exit or run.state == "failed" then
    return hold.exit or {}
  end
  local outcome, problem, message = workflow_starts.call(hold, run, fn), nil, nil
  if hold.exit and not ENDS_REPLAY[hold.exit.code] then
    return { code = PROBLEMS[hold.exit.code] or hold.exit.code, message = hold.exit.message }
  elseif not hold.is_ending then
    problem, message = judge_end(hold, outcome)
  end
  local missing = workflow_undo.find_missing(hold)
  if missing and not problem then
    problem, message = "missing_undo", format("the code does not register the undo step '%s'", missing.name)
  end
  local unreached = not problem and workflow_undo.find_unreached(hold)
  if unreached then
    problem, message = "mismatch", format("the code does not reach the %s '%s', so it cannot undo the run", unreached.kind, unreached.name)
  end
  return { code = problem, message = message }
end

---@param queue holdfast.QueueState
---@param full string
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.WorkflowEnd
local function check_run(queue, full, fn)
  local ok, reply, code = job_link.read(queue.conn, "WORKFLOW", "GET", full, "COUNT", "1")
  local run = job_link.fields(ok and reply or {})
  if run.defined ~= 1 or run.queue ~= queue.full then -- The name of another workflow may have the same prefix.
    return { code = code, message = not ok and reply or nil }
  end
  local hold = { conn = queue.conn, owner = { conn = queue.conn }, full = full, is_check = true, suspends = true,
    kept = kept_runs.new(full) }
  return workflow_starts.with_hold(hold, run, function()
    return replay(hold, run, fn)
  end)
end

---@param queue holdfast.QueueState
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@return holdfast.Finding[]? findings
---@return string? message
---@return holdfast.Code? code
function workflow_checks.run(queue, fn)
  local names, findings = {}, {}
  for _, state in ipairs(STATES) do
    local runs, message, code = workflow_controls.list(queue.conn, { "PREFIX", queue.full .. ":", "STATE", state }, job_link.fields)
    if not runs then
      return nil, message, code
    end
    for _, run in ipairs(runs) do
      names[run.name] = true
    end
  end
  for _, full in ipairs(key_order.sorted(names)) do
    local ended = check_run(queue, full, fn)
    if raising.is_code(ended.code) and ended.code ~= "lost" then
      return nil, ended.message, ended.code
    elseif ended.code and ended.code ~= "lost" then -- A run that was deleted meanwhile is `lost`.
      findings[#findings + 1] = { name = full:sub(#queue.conn.prefix + 1), problem = ended.code, message = ended.message }
    end
  end
  return findings, nil, nil
end

return workflow_checks
