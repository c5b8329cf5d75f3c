--- state/loops/luv.lua - `event_loop = "luv"`. A waiting coroutine has a timer, and one poll handle listens to the bell.
local _ENV = require "state.runtime.standard"()
local uv = require "luv"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"
local waiters = require "state.loops.waiters"

local SWEEP_MS = 250

local all = waiters.new()
local poll, poll_fd, sweeper
local followed = setmetatable({}, { __mode = "k" }) -- The clients whose coroutines may hold locks.
local is_resumed = setmetatable({}, { __mode = "k" }) -- By coroutine: a callback of this file is running it.

raising.use_scheduler({ runs = function(thread) return is_resumed[thread] == true end })

--- Yields until `sleeper.resume()` is called or the time is over.
---@param sleeper table
---@param seconds number
local function suspend(sleeper, seconds)
  local thread, timer = coroutine.running(), uv.new_timer()
  function sleeper.resume()
    if timer:is_closing() then
      return
    end
    timer:close()
    if coroutine.status(thread) == "suspended" then -- The program may have closed the coroutine.
      is_resumed[thread] = true
      local ok, err = coroutine.resume(thread)
      is_resumed[thread] = nil
      if not ok then
        error(debug.traceback(thread, tostring(err)), 0)
      end
    end
  end
  uv.update_time()
  timer:start(math.ceil(seconds * 1000), 0, sleeper.resume)
  coroutine.yield()
  sleeper.resume = nil
  if not timer:is_closing() then -- The program has resumed the coroutine itself.
    timer:close()
  end
end

---@param waiter holdfast.Waiter
local function wake(waiter)
  if waiter.resume then
    waiter.resume()
  end
end

local function on_ring()
  waiters.deliver(all, wake)
end

--- The timers keep the loop running, so the poll handle need not. The program may have closed the handle.
local function listen()
  local fd = all.bell:fd()
  if poll and not poll:is_closing() and poll_fd ~= fd then
    poll:close()
  end
  if fd >= 0 and (not poll or poll:is_closing()) then
    poll = assert(uv.new_poll(fd))
    poll_fd = fd
    poll:unref()
  end
  if fd >= 0 and not poll:is_active() then
    poll:start("r", on_ring)
  end
end

--- Releases the locks of coroutines that have ended. An idle editor makes no later call that would do so.
local function sweep()
  for _, conn in ipairs(threads.members(followed)) do
    followed[conn] = conn.n_active > 0 or nil
    coroutine.wrap(function() conn.on_wake() end)()
  end
  if not next(followed) then
    sweeper:stop()
  end
end

local loop = {}

--- The timer does not keep the loop running. The program may have closed it.
---@param conn table
function loop.follow(conn)
  followed[conn.main.conn] = true
  if not sweeper or sweeper:is_closing() then
    sweeper = uv.new_timer()
    sweeper:unref()
  end
  if not sweeper:is_active() then
    sweeper:start(SWEEP_MS, SWEEP_MS, sweep)
  end
end

--- The timer does not keep the loop running. Each call has a coroutine of its own, because it may yield.
---@param seconds number
---@param fn fun(): boolean
---@return boolean
function loop.repeat_while(seconds, fn)
  local timer, ms = uv.new_timer(), math.ceil(seconds * 1000)
  local function call()
    if not fn() and not timer:is_closing() then
      timer:close()
    end
  end
  timer:unref()
  timer:start(ms, ms, function()
    coroutine.wrap(call)()
  end)
  return true
end

---@return boolean
function loop.can_yield()
  return true
end

---@param seconds number
function loop.sleep(seconds)
  suspend({}, seconds)
end

---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
function loop.take()
  return waiters.take(all)
end

---@param waiter holdfast.Waiter
---@param seconds number
function loop.wait(waiter, seconds)
  waiters.expect(waiter)
  listen()
  suspend(waiter, seconds)
end

--- The handle stops with the last call, because libuv aborts if the program closes a descriptor that it watches.
---@param waiter holdfast.Waiter
function loop.recycle(waiter)
  waiters.recycle(waiter)
  if all.n_expected == 0 and poll and not poll:is_closing() then
    poll:stop()
  end
end

return loop
