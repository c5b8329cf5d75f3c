--- state/loops/haproxy.lua - the event loop inside HAProxy. HAProxy can neither watch a descriptor for Lua nor wake a
--- coroutine, so a call checks its request on a timer. haproxy_tasks.lua ends the locks of a request.
local _ENV = require "state.runtime.standard"()
local actions = require "state.loops.haproxy_actions"
local core = require "state.transport"
local custom = require "state.loops.custom"
local tasks = require "state.loops.haproxy_tasks"

local SLEEP_MS_MAX = 10

local haproxy = rawget(_G, "core")

-- A TCP rule never wakes an action whose sleep has ended before the action yields. A sleep counts from the time when HAProxy
-- resumed the action, so it must directly follow a yield, and must not be short.
local loop = custom.new(function(_, seconds)
  if actions.is_in_tcp_rule() then
    haproxy.yield()
    haproxy.msleep(SLEEP_MS_MAX)
  else
    haproxy.msleep(math.min(math.ceil(seconds * 1000), SLEEP_MS_MAX))
  end
end)

loop.has_descriptor_per_waiter, loop.never_raises = false, true
loop.can_yield = tasks.can_yield

local repeated ---@type (fun(): boolean)|false|nil nil before the first call of `repeat_while`

--- One task serves all calls and never ends, because HAProxy 2.6 never frees the function of a task.
---@param seconds number
---@param fn fun(): boolean
---@return boolean
function loop.repeat_while(seconds, fn)
  if repeated == nil then
    haproxy.register_task(function()
      while true do
        haproxy.msleep(math.ceil(seconds * 1000))
        local running = repeated
        if running and not running() and repeated == running then
          repeated = false
        end
      end
    end)
  end
  repeated = fn
  return true
end

---@return holdfast.Waiter
function loop.take()
  return { request = core.request(false) }
end

return loop
