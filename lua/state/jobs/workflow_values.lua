--- state/jobs/workflow_values.lua - decodes the recorded values that a workflow's function receives.
--
-- Lua iterates over a table in an order that differs between processes. A loop over a recorded table should call its steps in
-- the same order at every start, so `pairs` visits such a table in the order of its keys. Lua 5.1 ignores `__pairs`.
local _ENV = require "state.runtime.standard"()
local job_link = require "state.session.job_link"
local key_order = require "state.runtime.key_order"
local older_runs = require "state.jobs.workflow_older_runs"

local getmetatable, next, rawget, setmetatable, type = getmetatable, next, rawget, setmetatable, type

local workflow_values = {}

local SORTED = {}

---@param t table
---@return function iterator
---@return table t
function SORTED.__pairs(t)
  local keys, i = key_order.sorted(t), 0
  return function()
    repeat
      i = i + 1
    until keys[i] == nil or rawget(t, keys[i]) ~= nil
    if keys[i] ~= nil then
      return keys[i], rawget(t, keys[i])
    end
  end, t
end

---@param t table
local function sort_pairs(t)
  for _, value in next, t, nil do
    if type(value) == "table" then
      sort_pairs(value)
    end
  end
  if t[1] == nil and getmetatable(t) == nil then
    setmetatable(t, SORTED)
  end
end

---@param bytes? string
---@param kind string
---@return any
function workflow_values.decode(bytes, kind)
  local value = job_link.value(bytes, kind)
  if type(value) == "table" then
    sort_pairs(value)
  end
  return value
end

--- The payload of a wait, or the result of an item.
---@param hold holdfast.WorkflowHold
---@param fields table
---@return any
function workflow_values.outcome(hold, fields)
  if not fields.result then
    return older_runs.missing_value(hold)
  end
  return workflow_values.decode(fields.result, fields["result-type"])
end

return workflow_values
