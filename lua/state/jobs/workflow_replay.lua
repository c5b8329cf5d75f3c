--- state/jobs/workflow_replay.lua - matches the calls of a workflow's function with the steps that earlier starts have recorded.
--
-- A start reads all records at once, so a finished step costs no request. A named step is found by its kind, name and key.
-- Any other step is matched with the next record that has no name of its own.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local kept_runs = require "state.jobs.kept_runs"
local raising = require "state.runtime.raising"
local workflow_link = require "state.jobs.workflow_link"

local ipairs = ipairs
local format = string.format

local STEPS_MAX = 10000
local FINISHED = check.set_of "done failed skipped expired"

---@class holdfast.Replay
---@field n_steps integer the run's steps, with those of this start
---@field records table[] by position
---@field named table<string, table> the records of named steps
---@field is_used table<string, true> the named steps that the function has called
---@field positional table[] the other records, in order
---@field n_positional integer how many of those the function has reached
---@field unreached table<integer, table> by position
---@field n_unreached_of table<string, integer> by the result of `key_of`
---@field last_unreached integer a position; 0 if every record has been reached
---@field overtaker? string describes the first step that this start has added before it had reached all records
---@field new_tokens table<string, true> of the locks that were granted more than once
---@field patches table[] except the optional ones
---@field undos table[] the undo steps that have not succeeded, in order

local workflow_replay = { OPTIONAL = "optional" } -- The key of a patch that the code may lack.

---@param kind string
---@param name string
---@param key? string
---@return string
local function id_of(kind, name, key)
  return kind .. " " .. #name .. " " .. name .. (key or "")
end

--- Steps whose keys differ may be reached in any order. A lock's name serves as its key.
---@param hold holdfast.WorkflowHold
---@param step { kind: string, name: string, key: string? }
---@return string key empty if the step has none
local function key_of(hold, step)
  if step.key and step.key ~= "" then
    return step.key
  end
  return (step.kind == "lock" or step.kind == "unlock") and step.name:sub(#hold.conn.prefix + 1) or ""
end

---@param hold holdfast.WorkflowHold
---@param record table
local function add(hold, record)
  local replay, key = hold.replay, key_of(hold, record)
  replay.n_steps, replay.records[record.position] = record.position, record
  if record.key then
    replay.named[id_of(record.kind, record.name, record.key)] = record
  else
    replay.positional[#replay.positional + 1] = record
  end
  if record.kind == "patch" and record.key == workflow_replay.OPTIONAL then
    return
  end
  replay.last_unreached, replay.unreached[record.position] = record.position, record
  replay.n_unreached_of[key] = (replay.n_unreached_of[key] or 0) + 1
  if record.kind == "patch" then
    replay.patches[#replay.patches + 1] = record
  elseif record.kind == "lock" and record.attempt > 1 and record.result then
    replay.new_tokens[record.result] = true
  elseif record.kind == "undo" and record.state ~= "done" and record.state ~= "skipped" then
    replay.undos[#replay.undos + 1] = record
  end
end

--- Sets `hold.replay`, and brings `hold.kept` up to date.
---@param hold holdfast.WorkflowHold
---@param run table the fields of the run
function workflow_replay.load(hold, run)
  local kept = hold.kept
  hold.replay = { n_steps = 0, records = {}, named = {}, is_used = {}, positional = {}, n_positional = 0, unreached = {},
    n_unreached_of = {}, last_unreached = 0, new_tokens = {}, patches = {}, undos = {} }
  kept_runs.truncate(kept, run["known-steps"] or 0)
  kept_runs.add_steps(kept, run.steps or {})
  while #kept.steps < (run["step-count"] or 0) do
    local page = job_link.fields(workflow_link.read(hold, "GET", { "FROMSTEP", integers.text(#kept.steps + 1) }) or {})
    if not (page.steps and page.steps[1]) or not hold.is_check and integers.text(page.token or 0) ~= hold.token then
      workflow_link.exit(hold, "the worker no longer holds the run", "lost")
    end
    kept_runs.add_steps(kept, page.steps)
  end
  kept.mark = run.mark
  for _, reply in ipairs(kept.steps) do
    add(hold, job_link.fields(reply))
  end
end

---@param hold holdfast.WorkflowHold
---@param record table
local function mark_reached(hold, record)
  local replay, key = hold.replay, key_of(hold, record)
  if replay.unreached[record.position] then
    replay.n_unreached_of[key] = replay.n_unreached_of[key] - 1
  end
  replay.unreached[record.position] = nil
  while replay.last_unreached > 0 and not replay.unreached[replay.last_unreached] do
    replay.last_unreached = replay.last_unreached - 1
  end
end

--- Returns the record of a named step, without reaching it.
---@param hold holdfast.WorkflowHold
---@param kind string
---@param name string
---@param key? string
---@return table? record
function workflow_replay.peek(hold, kind, name, key)
  return hold.replay.named[id_of(kind, name, key)]
end

--- Finds the record of a named step. Raises an error if the function has already used that name and key.
---@param hold holdfast.WorkflowHold
---@param kind string
---@param name string
---@param key? string
---@return table? record
function workflow_replay.find_named(hold, kind, name, key)
  local replay, id = hold.replay, id_of(kind, name, key)
  local record = replay.named[id]
  if replay.is_used[id] then
    raising.mistake(key and format("the workflow has two steps '%s' with the key '%s'; each needs a key of its own", name, key)
      or format("the workflow has two steps '%s'; give each a key of its own, as in { key = host }", name))
  end
  replay.is_used[id] = true
  if record then
    mark_reached(hold, record)
  end
  return record
end

--- Finds the record of a step that is matched by its position.
---@param hold holdfast.WorkflowHold
---@return table? record it may be that of another step, which the server then reports
function workflow_replay.find_next(hold)
  local replay = hold.replay
  local record = replay.positional[replay.n_positional + 1]
  if record then
    replay.n_positional = replay.n_positional + 1
    mark_reached(hold, record)
  end
  return record
end

---@param record table?
---@return boolean
function workflow_replay.is_finished(record)
  return record ~= nil and FINISHED[record.state] == true
end

---@param hold holdfast.WorkflowHold
---@param text string
---@param code? string (default: "steps_changed")
function workflow_replay.mismatch(hold, text, code)
  local message = format("STEPMISMATCH workflow '%s' %s", hold.full, text)
  if hold.replay.overtaker and not hold.is_check then -- Every further start could execute another such step.
    workflow_link.exit(hold, format("%s; this start has added the %s, so check that its key is the same at every start", message,
      hold.replay.overtaker), workflow_link.BUG)
  end
  workflow_link.exit(hold, message, code or "steps_changed")
end

---@param step { kind: string, name: string, key: string? }
---@return string
local function label(step)
  return format("%s '%s'%s", step.kind, step.name, step.key and step.key ~= "" and format(" with the key '%s'", step.key) or "")
end

--- Call it before the worker executes or records anything. Older code must not continue a run that has taken a patch.
---@param hold holdfast.WorkflowHold
---@param before? integer ignore the patches after this position
function workflow_replay.check_patches(hold, before)
  local replay = hold.replay
  for _, patch in ipairs(replay.patches) do
    if replay.unreached[patch.position] and patch.position <= (before or replay.n_steps) then
      workflow_replay.mismatch(hold, format("follows the patch '%s', which the worker's code has not reached; run code that calls "
        .. "w.patched there", patch.name))
    end
  end
end

--- The first record that the function has not reached, and that a new step with this key might repeat.
---@param hold holdfast.WorkflowHold
---@param key string
---@return table? record
local function find_overtaken(hold, key)
  local replay, n_of = hold.replay, hold.replay.n_unreached_of
  if key ~= "" and (n_of[key] or 0) + (n_of[""] or 0) == 0 then
    return nil
  end
  for position = 1, replay.last_unreached do
    local record = replay.unreached[position]
    local other = record and key_of(hold, record)
    if record and (key == "" or other == "" or other == key) then
      return record
    end
  end
  return nil
end

--- Call it before the worker adds a record other than a patch. A step that was renamed must not be executed again.
---@param hold holdfast.WorkflowHold
---@param step { kind: string, name: string, key: string? }
function workflow_replay.check_new(hold, step)
  workflow_replay.check_patches(hold)
  local record = find_overtaken(hold, key_of(hold, step))
  if record then
    workflow_replay.mismatch(hold, format("would get the new %s before the recorded %s (step %d); keep the recorded name and key, "
      .. "or guard the change with w.patched", label(step), label(record), record.position), hold.is_check and "new_step" or nil)
  elseif hold.replay.n_steps >= STEPS_MAX then
    workflow_link.exit(hold, format("the run has too many steps (limit: %d); use a map or child runs", STEPS_MAX), workflow_link.BUG)
  elseif hold.replay.last_unreached > 0 then
    hold.replay.overtaker = hold.replay.overtaker or label(step)
  end
end

--- Call it when the function has returned. If it has left out a recorded step, it has taken another path than an earlier start,
--- and may have left out the remaining work too. A loop over a hash table can end before it reaches every key.
---@param hold holdfast.WorkflowHold
function workflow_replay.check_end(hold)
  local replay = hold.replay
  workflow_replay.check_patches(hold)
  for position = 1, replay.last_unreached do
    local record = replay.unreached[position]
    if record and record.key == "" and record.kind ~= "undo" and key_of(hold, record) == "" then
      workflow_replay.mismatch(hold, format("would finish without the recorded %s (step %d); let only the input and the results of "
        .. "steps decide the path, or guard the change with w.patched", label(record), position))
    end
  end
end

--- The number of steps that WORKFLOW FINISH confirms.
---@param hold holdfast.WorkflowHold
---@return integer
function workflow_replay.count_reached(hold)
  local record = hold.replay.positional[hold.replay.n_positional + 1]
  return record and record.position - 1 or hold.replay.n_steps
end

return workflow_replay
