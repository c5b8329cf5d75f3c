--- state/loops/shutdown.lua - ends the waits of background tasks when the host wants to exit. An old nginx worker would
--- otherwise stay for as long as one of its timers waits. Requests are not affected.
--
-- A task may wait for GRACE_MS. Then its wait fails with `stopped`, and another GRACE_MS begins, so that the task can
-- clean up and a retry loop does not spin. A loop that ignores the failures is ended after LIMIT_MS. That limit applies
-- to the process, because a timer can retry by starting another timer.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local errors = require "state.runtime.errors"
local threads = require "state.runtime.threads"

local GRACE_MS, LIMIT_MS = 1000, 4500

---@class holdfast.ExitingHost
---@field is_background fun(): boolean is the caller a background task that can yield?
---@field is_exiting fun(): boolean
---@field end_task fun() never returns

local shutdown = {}

local host ---@type holdfast.ExitingHost
local limit_ms ---@type number?
local due_ms, is_finishing = setmetatable({}, { __mode = "k" }), setmetatable({}, { __mode = "k" }) -- By task.

---@param exiting_host holdfast.ExitingHost
function shutdown.use_host(exiting_host)
  host = exiting_host
end

--- Returns the host's test for its exit, if that exit would end the caller's waits.
---@return (fun(): boolean)? is_exiting
function shutdown.signal()
  return host and host.is_background() and not is_finishing[threads.task(true)] and host.is_exiting or nil
end

--- Must the caller stop waiting? If so, it returns the results of `shutdown.interrupt`.
---@return boolean
function shutdown.is_due()
  if not (host and host.is_exiting() and shutdown.signal()) then
    return false
  end
  local task, now = assert(threads.task()), core.now_ms()
  limit_ms = limit_ms or now + LIMIT_MS
  due_ms[task] = due_ms[task] or now + GRACE_MS
  return now >= due_ms[task]
end

---@return string message
---@return holdfast.Code code
function shutdown.interrupt()
  if core.now_ms() >= limit_ms then
    host.end_task()
  end
  due_ms[assert(threads.task())] = nil
  return "the wait was interrupted, because the process is exiting", "stopped"
end

--- Calls `fn(subject)`, whose waits are not interrupted.
---@param fn function
---@param subject any
---@return any ... the results of fn
function shutdown.finishing(fn, subject)
  if not shutdown.signal() then
    return fn(subject)
  end
  local task = assert(threads.task())
  is_finishing[task] = true
  return errors.finally(function()
    return fn(subject)
  end, function()
    is_finishing[task] = nil
  end)
end

return shutdown
