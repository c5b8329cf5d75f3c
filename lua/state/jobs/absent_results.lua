--- state/jobs/absent_results.lua - keeps the result of a job or run that has not succeeded from being read as nil, which is the
--- result of one that has succeeded and returned nothing.
local _ENV = require "state.runtime.standard"()
local raising = require "state.runtime.raising"

local format = string.format

local CODE_OF_STATE = { dead = "failed", failed = "failed", stopped = "stopped", canceled = "canceled" }

local absent_results = {}

--- Makes reading some missing fields of a table raise a failure. With `raise = false`, they remain nil.
---@param conn table
---@param fields table
---@param explain fun(name: any): holdfast.Code?, string? the failure for a missing field; nothing if it is just nil
function absent_results.guard(conn, fields, explain)
  local function index(_, name)
    local code, message = explain(name)
    if code then
      raising.failure(code, message)
    end
    return nil
  end
  if conn.raises then
    setmetatable(fields, { __index = index })
  end
end

--- The failure for reading the result of a job or run that is not done.
---@param label string such as "job '7'"
---@param info { state: string, error: string? }
---@return holdfast.Code code
---@return string message
function absent_results.explain(label, info)
  local reason = rawget(info, "error")
  return CODE_OF_STATE[info.state] or "refused",
    format("%s has no result, because its state is '%s'%s", label, info.state, reason and ": " .. reason or "")
end

--- Guards the field `result` of a job or run, unless it is done.
---@param conn table
---@param label string
---@param info table
function absent_results.guard_result(conn, label, info)
  if info.state ~= "done" then
    absent_results.guard(conn, info, function(name)
      if name == "result" then
        return absent_results.explain(label, info)
      end
    end)
  end
end

return absent_results
