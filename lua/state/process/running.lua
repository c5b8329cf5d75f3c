--- state/process/running.lua - the commands of `execute` that have not ended. A worker asks here, and need not load more.
local _ENV = require "state.runtime.standard"()

local next = next

local running = {}

local checks = setmetatable({}, { __mode = "k" })

---@param process holdfast.ChildProcess
---@param is_killing fun(process: holdfast.ChildProcess): boolean
function running.add(process, is_killing)
  checks[process] = is_killing
end

---@param process holdfast.ChildProcess
function running.remove(process)
  checks[process] = nil
end

--- Does a process of some command still run after SIGKILL? No job may start then, because it could be the retry.
---@return boolean
function running.has_survivors()
  if not next(checks) then
    return false
  end
  local has_any = false
  string.gsub("x", "x", function() -- HAProxy may switch tasks at any instruction, except inside a C function.
    for process, is_killing in next, checks, nil do
      has_any = has_any or is_killing(process)
    end
  end)
  return has_any
end

return running
