--- state/session/restrictions.lua - lets a call restrict what the user's function does with the same client. The function of a
--- transaction must not write past `tx`, for example. A restriction applies only to the task that runs the function.
local _ENV = require "state.runtime.standard"()
local errors = require "state.runtime.errors"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"

local MAIN_THREAD = {}

---@class holdfast.Restriction
---@field refusal string the message for a forbidden write
---@field key? string only writes of this key are forbidden (default: all writes)
---@field reads? table<string, true> receives the keys that the client reads
---@field outer? holdfast.Restriction of the call around this one

local restrictions = {}

--- Calls `body` under a restriction.
---@param conn table
---@param restriction holdfast.Restriction
---@param body fun(): ...
---@return any ... the results of body
function restrictions.restrict(conn, restriction, body)
  local of_task, task = conn.restrictions, threads.task() or MAIN_THREAD
  restriction.outer = of_task[task]
  of_task[task] = restriction
  return errors.finally(body, function()
    of_task[task] = restriction.outer
  end)
end

--- Raises an error if the running task must not send this write.
---@param conn table
---@param keys string[] that the write stores a value in
function restrictions.check_write(conn, keys)
  local restriction = conn.restrictions[threads.task(true) or MAIN_THREAD]
  while restriction do
    local is_forbidden = not restriction.key
    for _, key in ipairs(keys) do
      is_forbidden = is_forbidden or key == restriction.key
    end
    if is_forbidden then
      raising.mistake(restriction.refusal)
    end
    restriction = restriction.outer
  end
end

---@param conn table
---@param keys string[]
function restrictions.note_reads(conn, keys)
  local restriction = conn.restrictions[threads.task(true) or MAIN_THREAD]
  local reads = restriction and restriction.reads
  for _, key in ipairs(reads and keys or {}) do
    reads[key] = true
  end
end

return restrictions
