--- state/loop.lua - waits for a reply or for time to pass: by yielding to the client's event loop if there is one and the
--- caller can yield, and by blocking otherwise.
local core = require "state.transport"
local errors = require "state.errors"
local threads = require "state.threads"

local remove = table.remove

local WAKE_SECONDS = 0.25 -- A waiting call wakes this often to run `conn.on_wake`.

-- Requests are reused and never closed, because an event loop may remember their descriptors.
local idle_requests = {}

local loop = {}

---@param conn table
---@return boolean
function loop.yields(conn)
  return conn.event_loop ~= nil and threads.can_yield()
end

---@param request table
---@param ... any
---@return any ... the further arguments
local function recycle(request, ...)
  idle_requests[#idle_requests + 1] = request
  return ...
end

---@param conn table
---@param request table
---@return any ... the results of the request
local function await(conn, request)
  local wait = conn.event_loop
  errors.protect(function()
    wait(request:fd(), WAKE_SECONDS)
    while not request:is_done() do
      conn.on_wake()
      wait(request:fd(), WAKE_SECONDS)
    end
  end, function()
    request:cancel()
    recycle(request)
  end)
  return recycle(request, request:finish())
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
  local request, message, code = remove(idle_requests), nil, nil
  if not request then
    request, message, code = core.request()
  end
  if not request then
    return false, message, code
  end
  local is_started
  is_started, message, code = handle:start(request, method, ...)
  if not is_started then
    return recycle(request, false, message, code)
  end
  return await(conn, request)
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
