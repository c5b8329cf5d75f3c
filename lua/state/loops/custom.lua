--- state/loops/custom.lua - `event_loop = function(fd, seconds)`. Such a loop cannot wake a coroutine, so each waiter
--- needs a descriptor of its own, or else checks its request on a timer.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"

local min, remove = math.min, table.remove

local POLL_FIRST_SECONDS, POLL_MAX_SECONDS = 0.001, 0.05
local SHORT_DESCRIPTORS_MAX = 64

-- Waiters are reused and never closed, because an event loop may remember their descriptors. A burst must not keep all
-- descriptors of the process, so short calls beyond `n_left` have none.
local short_waiters, long_waiters = { n_left = SHORT_DESCRIPTORS_MAX }, { n_left = compat.INFINITY }

local custom = {}

---@param is_long boolean
---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
local function take(is_long)
  local pool = is_long and long_waiters or short_waiters
  local idle = pool[1] and remove(pool)
  if idle then
    return idle
  elseif pool.n_left == 0 then
    return { request = core.request(false), poll_seconds = POLL_FIRST_SECONDS }
  end
  local request, message, code = core.request()
  pool.n_left = pool.n_left - (request and 1 or 0)
  return request and { request = request, pool = pool }, message, code
end

---@param waiter holdfast.Waiter
local function recycle(waiter)
  if waiter.pool then
    table.insert(waiter.pool, waiter)
  end
end

---@param wait fun(fd: integer?, seconds: number)
---@return holdfast.Loop
function custom.new(wait)
  return {
    has_descriptor_per_waiter = true,
    take = take,
    recycle = recycle,
    can_yield = function()
      return true
    end,
    sleep = function(seconds)
      wait(nil, seconds)
    end,
    wait = function(waiter, seconds)
      local fd = waiter.request:fd()
      if fd >= 0 then
        return wait(fd, seconds)
      end
      seconds = min(seconds, waiter.poll_seconds or POLL_MAX_SECONDS)
      waiter.poll_seconds = min(2 * seconds, POLL_MAX_SECONDS)
      wait(nil, seconds)
    end,
  }
end

custom.take, custom.recycle = take, recycle

return custom
