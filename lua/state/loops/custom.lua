--- state/loops/custom.lua - `event_loop = function(fd, seconds)`. Such a loop cannot wake a coroutine, so each waiter
--- needs a descriptor of its own, or else checks its request on a timer.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"

local max, min, remove = math.max, math.min, table.remove

local POLL_FIRST_SECONDS, POLL_MAX_SECONDS = 0.001, 0.05
local SHORT_DESCRIPTORS_MAX, LOCK_DESCRIPTORS_MAX = 64, 8

-- Waiters are reused and never closed, because an event loop may remember their descriptors. A burst must not keep all
-- descriptors of the process, so short calls beyond `n_left` have none.
local short_waiters, long_waiters = { n_left = SHORT_DESCRIPTORS_MAX }, { n_left = compat.INFINITY }
local lock_waiters = { n_left = LOCK_DESCRIPTORS_MAX }

-- By the name of a lock: the tokens of its waiters, in order. A waiter polls more often as it nears the front.
local crowds = {} ---@type table<string, number[]>

local custom = {}

---@param pool table
---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
local function take_from(pool)
  local idle = pool[1] and remove(pool)
  if idle then
    return idle
  elseif pool.n_left == 0 then
    return { request = core.request(false) }
  end
  local request, message, code = core.request()
  pool.n_left = pool.n_left - (request and 1 or 0)
  return request and { request = request, pool = pool }, message, code
end

--- Where the token is, or would be, among the tokens of a crowd.
---@param crowd number[]
---@param token number
---@return integer
local function place_in(crowd, token)
  local low, high = 1, #crowd + 1
  while low < high do
    local middle = math.floor((low + high) / 2)
    if crowd[middle] < token then
      low = middle + 1
    else
      high = middle
    end
  end
  return low
end

---@param is_long boolean
---@param lock? string
---@param token? number
---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
local function take(is_long, lock, token)
  local waiter, message, code = take_from(lock and lock_waiters or is_long and long_waiters or short_waiters)
  if waiter and lock and token then
    crowds[lock] = crowds[lock] or {}
    table.insert(crowds[lock], place_in(crowds[lock], token), token)
    waiter.lock, waiter.token = lock, token
  end
  return waiter, message, code
end

--- How long a waiter without a descriptor sleeps before its next check.
---@param waiter holdfast.Waiter
---@return number seconds
local function next_poll(waiter)
  local place = waiter.lock and place_in(crowds[waiter.lock], waiter.token) or 1
  local seconds = place * POLL_FIRST_SECONDS
  if place == waiter.place then
    seconds = min(2 * waiter.poll_seconds, max(seconds, POLL_MAX_SECONDS))
  end
  waiter.place, waiter.poll_seconds = place, seconds
  return seconds
end

---@param waiter holdfast.Waiter
local function recycle(waiter)
  local crowd = crowds[waiter.lock]
  if crowd then
    remove(crowd, place_in(crowd, waiter.token))
    crowds[waiter.lock] = crowd[1] and crowd
    waiter.lock = nil
  end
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
      wait(nil, min(seconds, next_poll(waiter)))
    end,
  }
end

custom.take, custom.recycle = take, recycle

return custom
