--- state/loops/cqueues.lua - `event_loop = "cqueues"`. While calls wait, a coroutine of their controller listens to the bell.
local _ENV = require "state.runtime.standard"()
local cqueues = require "cqueues"
local condition = require "cqueues.condition"
local threads = require "state.runtime.threads"
local waiters = require "state.loops.waiters"

local LISTEN_SECONDS = 0.25 -- The descriptor can change, for example in a forked child.

local waiters_of = setmetatable({}, { __mode = "k" }) -- By controller.

---@param waiter holdfast.Waiter
local function wake(waiter)
  waiter.condition:signal()
end

---@param all holdfast.Waiters
local function listen(all)
  while all.n_expected > 0 do
    local fd = all.bell:fd()
    cqueues.poll(fd >= 0 and { pollfd = fd, events = "r" } or nil, LISTEN_SECONDS)
    waiters.deliver(all, wake)
  end
  all.is_listening = false
end

local loop = { sleep = cqueues.sleep, recycle = waiters.recycle }

--- A generator of the program would get the yield instead of the controller, so a call blocks there.
---@return boolean
function loop.can_yield()
  local controller, is_resumed_by_controller = cqueues.running()
  return controller ~= nil and (is_resumed_by_controller or threads.is_nested())
end

---@param seconds number
---@param fn fun(): boolean
---@return boolean
function loop.repeat_while(seconds, fn)
  local controller = cqueues.running()
  return controller ~= nil and controller:wrap(function()
    repeat
      cqueues.sleep(seconds)
    until not fn()
  end) ~= nil
end

---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
function loop.take()
  local controller = cqueues.running()
  waiters_of[controller] = waiters_of[controller] or waiters.new()
  return waiters.take(waiters_of[controller])
end

---@param waiter holdfast.Waiter
---@param seconds number
function loop.wait(waiter, seconds)
  waiter.condition = waiter.condition or condition.new()
  waiters.expect(waiter)
  if not waiter.all.is_listening then
    waiter.all.is_listening = true
    cqueues.running():wrap(listen, waiter.all)
  end
  cqueues.poll(waiter.condition, seconds)
end

return loop
