--- state/session/loop.lua - waits for a reply or for time to pass: by yielding to the client's event loop if there is one and the
--- caller can yield, and by blocking otherwise.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local threads = require "state.runtime.threads"

local remove = table.remove

local WAKE_SECONDS = 0.25 -- A waiting call wakes this often to run `conn.on_wake`.
local POLL_FIRST_SECONDS, POLL_MAX_SECONDS = 0.001, 0.05 -- Between two checks of a request without a descriptor.
local SHORT_DESCRIPTORS_MAX = 64

-- Requests are reused and never closed, because an event loop may remember their descriptors. A burst must not keep all
-- descriptors of the process, so short requests beyond `n_left` have none and are polled.
local short_requests = { n_left = SHORT_DESCRIPTORS_MAX }
local waiting_requests = { n_left = compat.INFINITY }
local POOLS = { wait = waiting_requests, wait_read = waiting_requests }
local NOBODY = {}

local loop = {}

local waiting_since = setmetatable({}, { __mode = "k" }) -- By coroutine.

---@param conn table
---@return boolean
function loop.yields(conn)
  return conn.event_loop ~= nil and threads.can_yield()
end

---@param pool table
---@return table|false request
---@return string? message
---@return holdfast.Code? code
local function take(pool)
  if pool[1] then
    return remove(pool), nil, nil
  end
  local request, message, code = core.request(pool.n_left == 0)
  if request and pool.n_left > 0 then
    pool.n_left = pool.n_left - 1
  end
  return request, message, code
end

---@param pool table
---@param request table
---@param ... any
---@return any ... the further arguments
local function recycle(pool, request, ...)
  if request:fd() >= 0 then
    pool[#pool + 1] = request
  end
  return ...
end

--- Waits for a request without an event loop.
---@param request table
---@return fun(fd: integer?, seconds: number)
local function blocking_wait(request)
  return function(_, seconds)
    request:wait(math.ceil(seconds * 1000))
    errors.raise_pending_interrupt()
  end
end

---@param conn table
---@param pool table
---@param request table
---@param should_end? fun(): boolean
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function await(conn, pool, request, should_end)
  local wait, fd = loop.yields(conn) and conn.event_loop or blocking_wait(request), request:fd() >= 0 and request:fd() or nil
  local waiter = pool == waiting_requests and threads.current() or NOBODY
  local function abandon()
    waiting_since[waiter] = nil
    request:cancel()
    recycle(pool, request)
  end
  waiting_since[waiter] = core.now_ms()
  local is_done = errors.protect(function()
    local seconds = fd and WAKE_SECONDS or POLL_FIRST_SECONDS
    wait(fd, seconds)
    while not request:is_done() do
      if should_end and should_end() then
        return request:is_done()
      end
      conn.on_wake()
      if not fd then
        seconds = math.min(2 * seconds, POLL_MAX_SECONDS)
      end
      wait(fd, seconds)
    end
    return true
  end, abandon)
  if not is_done then
    abandon()
    return false, "the wait was abandoned", "stopped"
  end
  waiting_since[waiter] = nil
  return recycle(pool, request, request:finish())
end

---@param conn table
---@param handle table
---@param should_end? fun(): boolean
---@param method string
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function start_and_await(conn, handle, should_end, method, ...)
  local pool = POOLS[method] or short_requests
  local request, message, code = take(pool)
  if not request then
    return false, message, code
  end
  local is_started
  is_started, message, code = handle:start(request, method, ...)
  if not is_started then
    return recycle(pool, request, false, message, code)
  end
  return await(conn, pool, request, should_end)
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
  return start_and_await(conn, handle, nil, method, ...)
end

--- As `send` with the method "wait", but calls `should_end` about four times a second. If that returns true, the request is
--- abandoned with the code `stopped`. The session remains, and the request may have taken effect.
---@param conn table
---@param handle table
---@param should_end fun(): boolean
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function loop.wait_unless(conn, handle, should_end, ...)
  if not handle.start then
    return handle:wait_unless(should_end, ...)
  end
  return start_and_await(conn, handle, should_end, "wait", ...)
end

---@param thread thread
---@return integer? ms when the coroutine sent the blocking command that it is waiting for
function loop.waiting_since(thread)
  return waiting_since[thread]
end

---@param conn table
---@param ms number
function loop.sleep(conn, ms)
  if not loop.yields(conn) then
    core.sleep(math.ceil(ms))
    errors.raise_pending_interrupt()
    return
  end
  local wait, deadline = conn.event_loop, core.now_ms() + ms
  local left = ms
  repeat
    wait(nil, left / 1000)
    left = deadline - core.now_ms()
  until left <= 0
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
