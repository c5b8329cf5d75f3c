--- state/jobs/workflow_locks.lua - the locks that a run owns.
--
-- `hold.locks` has the locks that the run holds in the cluster now. `hold.sections` has those that the function has locked
-- and not yet unlocked. The two differ during a replay.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local raising = require "state.runtime.raising"
local workflow_link = require "state.jobs.workflow_link"
local workflow_replay = require "state.jobs.workflow_replay"

local format = string.format

---@class holdfast.RunLock
---@field name string the lock's name, without the namespace
---@field token integer the fencing token
---@field release fun(): boolean the same as `w.unlock(name)`

---@class holdfast.Section
---@field key? string of the lock step, and of the unlock step
---@field has_ended boolean the unlock step is recorded

local workflow_locks = {}

---@param hold holdfast.WorkflowHold
---@param full string
---@return string
local function short(hold, full)
  return full:sub(#hold.conn.prefix + 1)
end

--- Blocks or suspends until the lock step has finished.
---@param hold holdfast.WorkflowHold
---@param full string
---@param words string[] the options
---@return table step
function workflow_locks.acquire(hold, full, words)
  local step = workflow_link.reach(hold, "LOCK", compat.move(words, 1, #words, 2, { full }))
  hold.locks[full], hold.grants[full] = step.state ~= "expired" or nil, step
  return step
end

--- A retried run that is ending gets its locks again before its undo steps, even if the replay does not reach them.
---@param hold holdfast.WorkflowHold
function workflow_locks.regain(hold)
  for _, record in ipairs(hold.replay.records) do
    if record.state == "locking" then
      local step = workflow_locks.acquire(hold, record.name, record.key ~= "" and { "KEY", record.key } or {})
      record.state, record.result, record["result-type"] = step.state, step.result, step["result-type"]
    end
  end
end

---@param hold holdfast.WorkflowHold
---@param full string
---@param section holdfast.Section?
---@return boolean
function workflow_locks.release(hold, full, section)
  workflow_link.check_between_steps(hold, "unlock")
  if not section or hold.sections[full] ~= section then
    raising.mistake(format("cannot unlock '%s': the workflow does not hold that lock", short(hold, full)))
  end
  hold.sections[full] = nil
  local key = section and section.key
  if not workflow_replay.find_named(hold, "unlock", full, key) and not hold.is_ending then
    workflow_replay.check_new(hold, { kind = "unlock", name = full, key = key })
    local step = hold.is_check and {} or workflow_link.record(hold, "UNLOCK", { full, key and "KEY", key })
    hold.locks[full] = step.state == "skipped" or nil -- The run keeps the lock for its undo steps.
  end
  return true
end

--- Begins a section, and creates the object that `check.fenced` accepts.
---@param hold holdfast.WorkflowHold
---@param full string
---@param key? string
---@param step table the lock step; empty if an ending run has passed over it
---@return holdfast.RunLock
function workflow_locks.enter(hold, full, key, step)
  local section = { key = key, has_ended = workflow_replay.peek(hold, "unlock", full, key) ~= nil }
  local token = job_link.value(step.result, step["result-type"]) or 0
  hold.sections[full] = section
  local lock = { name = short(hold, full), token = token, release = function()
    return workflow_locks.release(hold, full, section)
  end }
  setmetatable(lock, { __name = "holdfast.Lock", hold = { owner = hold.owner, full = full, token = token } })
  return lock
end

--- The latest grant of a lock that the run had before this start.
---@param hold holdfast.WorkflowHold
---@param full string
---@return table? step
local function recorded_grant(hold, full)
  local records = hold.replay.records
  for i = #records, 1, -1 do
    if records[i].kind == "lock" and records[i].name == full and records[i].result then
      return records[i]
    end
  end
  return nil
end

--- The locks that fence the writes of a step or an undo step, in the order of their grants.
---@param hold holdfast.WorkflowHold
---@return holdfast.Fenced[]
function workflow_locks.held(hold)
  local locks = {}
  for full in pairs(hold.locks) do
    local step = assert(hold.grants[full] or recorded_grant(hold, full))
    hold.grants[full] = step
    locks[#locks + 1] = { full = full, token = job_link.value(step.result, step["result-type"]) }
  end
  table.sort(locks, function(a, b)
    return integers.less(a.token, b.token)
  end)
  return locks
end

--- Call it before the worker executes a step. New code must not run in a section whose lock the run has given up.
---@param hold holdfast.WorkflowHold
---@param name string of the step
function workflow_locks.check_sections(hold, name)
  for full, section in pairs(hold.sections) do
    if section.has_ended then
      workflow_replay.mismatch(hold, format("has already unlocked '%s', so the step '%s' would run without that lock; put the "
        .. "step under w.patched", short(hold, full), name))
    end
  end
end

return workflow_locks
