--- state/loops/cleanups.lua - the cleanups that `threads.on_end` has registered for a task of the host.
local _ENV = require "state.runtime.standard"()

local cleanups = {}

---@param task holdfast.HostTask
---@param stage holdfast.Stage
---@return boolean
function cleanups.exist(task, stage)
  return task.cleanups[stage] ~= nil and next(task.cleanups[stage]) ~= nil
end

--- Is the task in the middle of a call that needs cleaning up?
---@param task holdfast.HostTask
---@return boolean
function cleanups.has_calls(task)
  return cleanups.exist(task, "wait") or cleanups.exist(task, "command") or cleanups.exist(task, "call")
end

---@param task holdfast.HostTask
---@param stage holdfast.Stage
---@param log fun(message: string)
function cleanups.run(task, stage, log)
  while cleanups.exist(task, stage) do
    local subject, fn = next(task.cleanups[stage])
    task.cleanups[stage][subject --[[@as table]]] = nil
    local ok, err = pcall(fn --[[@as function]], subject)
    if not ok then
      log("holdfast: cannot clean up after a request: " .. tostring(err))
    end
  end
end

return cleanups
