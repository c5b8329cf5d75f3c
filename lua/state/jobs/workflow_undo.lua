--- state/jobs/workflow_undo.lua - registers the undo steps of a run, and executes them when the run is ending.
--
-- An undo step is a closure, so the worker first replays the workflow's function to get it. That replay executes nothing, and
-- ends at the first step that has not succeeded. In a loop over a hash table, that step may come before some registrations,
-- or before a result that a closure needs. The replay then passes over such steps until it has every closure and result.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local loop_variables = require "state.jobs.loop_variables"
local older_runs = require "state.jobs.workflow_older_runs"
local workflow_link = require "state.jobs.workflow_link"
local workflow_maps = require "state.jobs.workflow_maps"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_steps = require "state.jobs.workflow_steps"

local format = string.format

local HAS_RESULT = { step = true, map = true, wait = true }
local SKIPPED_MAX = 10000 -- A loop may wait for a result that no skipped step returns.

---@class holdfast.UndoStep
---@field name string
---@field key? string
---@field words? string[] its options
---@field fn? fun(step: holdfast.Step): ...
---@field map? holdfast.Map instead of those two: the map whose items the step reverses

local workflow_undo = { REPLAYED = "ending" }

---@param hold holdfast.WorkflowHold
---@param undo holdfast.UndoStep
local function check_variables(hold, undo)
  local earlier, later = hold.registrations[undo.name], undo.fn and loop_variables.capture(undo.fn, undo.key)
  local variable = earlier and later and loop_variables.find_shared(earlier, later)
  hold.registrations[undo.name] = later
  if variable then
    workflow_link.exit(hold, format("the undo steps '%s' share the variable '%s', so each would read its last value; copy it into a "
      .. "local variable inside the loop, or read step.key", undo.name, variable), workflow_link.BUG)
  end
end

---@param hold holdfast.WorkflowHold
---@param undo holdfast.UndoStep
function workflow_undo.register(hold, undo)
  local record = workflow_replay.find_named(hold, "undo", undo.name, undo.key)
  if not (record and (record.state == "done" or record.state == "skipped")) then
    check_variables(hold, undo)
  end
  if record then
    hold.undo[record.position] = undo
  elseif not hold.is_ending then
    workflow_replay.check_new(hold, { kind = "undo", name = undo.name, key = undo.key })
    if not hold.is_check then
      hold.undo[workflow_link.record(hold, "ONUNDO", { undo.name, undo.key and "KEY", undo.key }).position] = undo
    end
  end
end

---@param hold holdfast.WorkflowHold
---@return table? record of an undo step that the function has not registered
function workflow_undo.find_missing(hold)
  local undos = hold.replay.undos
  for i = #undos, 1, -1 do
    if not hold.undo[undos[i].position] then
      return undos[i]
    end
  end
  return nil
end

---@param hold holdfast.WorkflowHold
---@return table? record of a step that has succeeded after an undo step was registered, and that the function has not reached
function workflow_undo.find_unreached(hold)
  local first = hold.replay.undos[1]
  for position, record in pairs(first and hold.replay.unreached or {}) do
    if position > first.position and HAS_RESULT[record.kind] and (record.state == "done" or record.state == "skipped") then
      return record
    end
  end
  return nil
end

--- For a lock that an ending run has not recorded. If no work has followed the latest undo step, that step belongs to the lock.
--- The cluster then takes the run from the worker, and holds the undo step back.
---@param hold holdfast.WorkflowHold
---@param full string
---@param key? string
function workflow_undo.report_missed_lock(hold, full, key)
  local records, undo = hold.replay.records, hold.replay.undos[#hold.replay.undos]
  if not undo or undo.state ~= "registered" or hold.n_skipped > 0 or not hold.kept.mark then -- Level 6 returns no mark.
    return
  end
  for position = undo.position + 1, #records do
    if records[position].kind == "step" or records[position].kind == "map" then
      return
    end
  end
  workflow_link.record(hold, "LOCK", { full, key and "KEY", key })
  workflow_link.exit(hold, "the run has ended before it got a lock", "lost")
end

--- For a step of an ending run. Unwinds the function if the replay is complete.
---@param hold holdfast.WorkflowHold
---@param record table? if the step has finished
---@param options? table
---@return boolean is_replayed false if the call is to be passed over
function workflow_undo.admit(hold, record, options)
  local has_failed = record and (record.state == "failed" or record.state == "expired")
  if record and (not has_failed or options and options.on_failure == "return" or older_runs.was_caught(hold, record, options)) then
    return true
  end
  local missing, unreached = workflow_undo.find_missing(hold), workflow_undo.find_unreached(hold)
  hold.n_skipped = hold.n_skipped + 1
  if hold.n_skipped > SKIPPED_MAX or not (missing or unreached) then
    workflow_link.exit(hold, "the workflow is ending", workflow_undo.REPLAYED --[[@as holdfast.Code]])
  end
  return false
end

---@param hold holdfast.WorkflowHold
---@param step table a map or an undo step that is `mapping`
local function await_jobs(hold, step)
  local words = { step.name, hold.full, "0", step.kind == "undo" and "UNDO" or nil }
  workflow_link.reach(hold, "MAP", step.key ~= "" and compat.move({ "KEY", step.key }, 1, 2, #words + 1, words) or words)
end

--- The undo steps wait for the jobs of a map. The worker loses the run when those have ended.
---@param hold holdfast.WorkflowHold
---@param current any[]? the run's current step
function workflow_undo.await_map(hold, current)
  local step = job_link.fields(current or {})
  if step.state == "mapping" and step.kind == "map" then
    await_jobs(hold, step)
  end
end

--- Executes the undo steps. The server ends the run with the last one, or stops it if one fails.
---@param hold holdfast.WorkflowHold
function workflow_undo.run(hold)
  local missing, undos = workflow_undo.find_missing(hold), hold.replay.undos
  workflow_replay.check_patches(hold, undos[1] and undos[#undos].position or 0)
  if missing then
    workflow_replay.mismatch(hold, format("has an undo step '%s' that the worker's code does not register; run the earlier code, "
      .. "or skip that step by its position, %d", missing.name, missing.position))
  end
  local unreached = workflow_undo.find_unreached(hold)
  if unreached then
    workflow_replay.mismatch(hold, format("has a %s '%s' that the worker's code does not reach, and whose result an undo step may "
      .. "need; run the earlier code, or skip the undo step '%s' by its position, %d", unreached.kind, unreached.name, undos[1].name,
      undos[1].position))
  end
  hold.is_in_step = true
  for i = #undos, 1, -1 do
    local undo = hold.undo[undos[i].position]
    if undos[i].state == "mapping" then
      await_jobs(hold, undos[i])
    elseif undo.map then
      workflow_maps.run(hold, workflow_maps.reverse(hold, undo.map, workflow_replay.peek(hold, "map", undo.name, undo.key)))
    else
      workflow_steps.run(hold, compat.move(undo.words, 1, #undo.words, 3, { integers.text(undos[i].position), undo.name }), undo.fn)
    end
  end
end

return workflow_undo
