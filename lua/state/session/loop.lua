--- state/session/loop.lua - waits for a reply or for time to pass: by yielding to the client's event loop if there is one and the
--- caller can yield, and by blocking otherwise.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local custom = require "state.loops.custom"
local errors = require "state.runtime.errors"
local shutdown = require "state.loops.shutdown"
local threads = require "state.runtime.threads"

local WAKE_SECONDS = 0.25 -- A waiting call wakes this often to run `conn.on_wake`.
local WAKE_SECONDS_MAX = 2 -- Less than the time after which lines.lua gives up a place.
local WAKES_PER_SECOND = 2000 -- Of all coroutines together. Beyond that, each wakes less often.
local IDLE_WAKE_MS = 50
local IS_LONG = { wait = true, wait_read = true, watch_lock = true }
local NOBODY = {}

local loop = {}

local waiting_since = setmetatable({}, { __mode = "k" }) -- By task.

-- Waits for a request without an event loop.
local BLOCKING = {
  take = custom.take,
  recycle = custom.recycle,
  ---@param waiter holdfast.Waiter
  ---@param seconds number
  wait = function(waiter, seconds)
    waiter.request:wait(math.ceil(seconds * 1000))
    errors.raise_pending_interrupt()
  end,
}

---@param conn table
---@return boolean
function loop.yields(conn)
  return conn.event_loop ~= nil and threads.can_yield() and conn.event_loop.can_yield()
end

--- Calls `fn`, which waits on purpose. See `loop.waiting_since`.
---@param fn function
---@param ... any
---@return any result the first result of fn
function loop.while_waiting(fn, ...)
  local task = threads.task() or NOBODY
  waiting_since[task] = core.now_ms()
  local result = fn(...)
  waiting_since[task] = nil
  return result
end

---@param conn table
---@param event_loop holdfast.Loop
---@param waiter holdfast.Waiter
---@param should_end? fun(): boolean
---@return boolean is_done
local function await(conn, event_loop, waiter, should_end)
  local request = waiter.request
  event_loop.wait(waiter, WAKE_SECONDS)
  while not request:is_done() do
    if should_end and should_end() then
      return request:is_done()
    end
    conn.on_wake()
    if not request:is_done() then -- on_wake may have yielded.
      local seconds = should_end and 0 or math.min(conn.n_active / WAKES_PER_SECOND, WAKE_SECONDS_MAX)
      event_loop.wait(waiter, math.max(seconds, WAKE_SECONDS))
    end
  end
  return true
end

---@param call { event_loop: holdfast.Loop, waiter: holdfast.Waiter, task: table }
local function abandon(call)
  waiting_since[call.task] = nil
  call.waiter.request:cancel()
  call.event_loop.recycle(call.waiter)
end

--- As `await`, but the request is abandoned unless it is done: after an error, or if the task ends.
---@param conn table
---@param event_loop holdfast.Loop
---@param waiter holdfast.Waiter
---@param is_long boolean
---@param should_end? fun(): boolean
---@return boolean is_done
local function await_or_abandon(conn, event_loop, waiter, is_long, should_end)
  local call = { event_loop = event_loop, waiter = waiter, task = is_long and threads.task() or NOBODY }
  local cleanups = threads.on_end(call, abandon, "wait")
  local is_done = errors.protect(function()
    if is_long then
      return loop.while_waiting(await, conn, event_loop, waiter, should_end)
    end
    return await(conn, event_loop, waiter)
  end, function()
    cleanups[call] = nil
    abandon(call)
  end)
  cleanups[call] = nil
  if not is_done then
    abandon(call)
  end
  return is_done
end

---@param event_loop holdfast.Loop
---@param waiter holdfast.Waiter
---@param ... any
---@return any ... the further arguments
local function recycle(event_loop, waiter, ...)
  event_loop.recycle(waiter)
  return ...
end

--- The name of the lock that a call requests or awaits. Thousands of coroutines may make such calls at once.
---@param method string
---@param first any
---@param second any
---@param third any
---@return string? name
---@return number? token of the request that is awaited
local function lock_of(method, first, second, third)
  if method == "watch_lock" then
    return second, tonumber(third)
  end
  return first == "LOCK" and second == "REQUEST" and third or nil, nil
end

--- Runs the on_lost callbacks that are due: see loss_callbacks.lua.
---@param conn table
local function report_losses(conn)
  if conn.report_losses then
    conn.report_losses(conn)
  end
end

--- Does the client have on_lost callbacks, and a transport that can run them during a wait?
---@param conn table
---@return boolean
function loop.can_report_losses(conn)
  return conn.report_losses ~= nil and conn.main.handle ~= nil and conn.main.handle.start ~= nil
end

---@param conn table
---@param should_end? fun(): boolean
---@return fun(): boolean should_end which reports losses first
local function reporting(conn, should_end)
  return function()
    report_losses(conn)
    return should_end ~= nil and should_end()
  end
end

---@param conn table
---@param event_loop holdfast.Loop
---@param handle table
---@param how { should_end: (fun(): boolean)?, reports_losses: boolean? }
---@param method string
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function start_and_await(conn, event_loop, handle, how, method, ...)
  local should_end = how.should_end
  local is_long = IS_LONG[method] == true and (should_end ~= nil or (...) > 0)
  if is_long and shutdown.is_due() then
    return false, shutdown.interrupt()
  end
  should_end = should_end or is_long and shutdown.signal() and shutdown.is_due or nil
  local waiter, message, code = event_loop.take(is_long, lock_of(method, ...))
  if not waiter then
    return false, message, code
  end
  if event_loop.follow then
    event_loop.follow(conn)
  end
  local is_started
  is_started, message, code = handle:start(waiter.request, method, ...)
  if not is_started then
    return recycle(event_loop, waiter, false, message, code)
  elseif event_loop.never_raises and not is_long then
    await(conn, event_loop, waiter)
  elseif not await_or_abandon(conn, event_loop, waiter, is_long, how.reports_losses and reporting(conn, should_end) or should_end) then
    if should_end == shutdown.is_due then
      return false, shutdown.interrupt()
    end
    return false, "the wait was abandoned", "stopped"
  end
  return recycle(event_loop, waiter, waiter.request:finish())
end

--- Calls a method of a transport's handle that sends a request.
---@param conn table
---@param handle table
---@param method string
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function loop.send(conn, handle, method, ...)
  if not loop.yields(conn) then
    return handle[method](handle, ...)
  end
  return start_and_await(conn, conn.event_loop, handle, NOBODY, method, ...)
end

--- As `send` for a request that waits, but calls `should_end` about four times a second. If that returns true, the request is
--- abandoned with the code `stopped`. The session remains, and the request may have taken effect. The callbacks of lost locks
--- run meanwhile, so the handle must be one that they do not use.
---@param conn table
---@param handle table
---@param should_end? fun(): boolean
---@param method "wait"|"wait_read" the bridge has only the first
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function loop.wait_unless(conn, handle, should_end, method, ...)
  if not handle.start then
    return handle:wait_unless(should_end, ...)
  end
  local event_loop = loop.yields(conn) and conn.event_loop or BLOCKING
  return start_and_await(conn, event_loop, handle, { should_end = should_end, reports_losses = true }, method, ...)
end

---@param task holdfast.Task
---@return integer? ms when the task began the wait that it is in
function loop.waiting_since(task)
  return waiting_since[task]
end

---@param conn table
---@param ms number
---@param should_end? fun(): boolean ends the sleep early, but only in an event loop
function loop.sleep(conn, ms, should_end)
  if not loop.yields(conn) then
    core.sleep(math.ceil(ms))
    errors.raise_pending_interrupt()
    return
  end
  local sleep, deadline = conn.event_loop.sleep, core.now_ms() + ms
  local left = ms
  repeat
    sleep(left / 1000)
    left = deadline - core.now_ms()
  until left <= 0 or should_end and should_end()
end

--- As `sleep`, for the program's own pauses: they run the callbacks of lost locks, and end when the host shuts down.
---@param conn table
---@param ms number
---@param is_over? fun(): boolean ends the sleep early
function loop.idle(conn, ms, is_over)
  local deadline = core.now_ms() + ms
  local left_ms = ms
  repeat
    local must_wake = conn.report_losses or is_over
    loop.sleep(conn, must_wake and math.min(left_ms, IDLE_WAKE_MS) or left_ms, shutdown.is_due)
    report_losses(conn)
    left_ms = must_wake and deadline - core.now_ms() or 0
  until left_ms <= 0 or shutdown.is_due() or is_over and is_over()
end

--- Sleeps for a random part of `ms`, so that clients that failed together do not retry together.
---@param conn table
---@param ms integer
function loop.pause(conn, ms)
  if loop.yields(conn) then
    loop.sleep(conn, ms * core.random())
  else
    errors.raise_pending_interrupt()
    core.pause(ms)
  end
end

return loop
