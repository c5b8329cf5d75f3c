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

---@return holdfast.Waiter
function loop.take()
  return { request = core.request(false) }
end

return loop
