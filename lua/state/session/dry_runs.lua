--- state/session/dry_runs.lua - keeps the code that `workflow.check` replays from writing, through any client.
local _ENV = require "state.runtime.standard"()
local errors = require "state.runtime.errors"
local threads = require "state.runtime.threads"

local next = next

local dry_runs = { REFUSAL = "workflow.check does not send writes" }

local under_way = {} ---@type table<{ task: holdfast.Task?, has_refused: boolean? }, true>

--- Must the caller withhold its request? A coroutine that the replayed code has resumed is a part of that code.
---@param method string of the transport
---@return boolean
function dry_runs.refuse(method)
  if next(under_way) == nil or method ~= "write" and method ~= "wait" then
    return false
  end
  for _, run in ipairs(threads.members(under_way)) do
    local task = run.task
    if not task or task == threads.task(true) or type(task) == "thread" and coroutine.status(task) == "normal" then
      run.has_refused = true
      return true
    end
  end
  return false
end

--- Calls `body`, whose writes fail with the code `refused`.
---@param body fun(): any
---@return any result of body
---@return boolean? has_refused
function dry_runs.call(body)
  local run = { task = threads.task() }
  under_way[run] = true
  local result = errors.finally(body, function()
    under_way[run] = nil
  end)
  return result, run.has_refused
end

return dry_runs
