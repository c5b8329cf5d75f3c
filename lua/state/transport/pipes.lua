--- state/transport/pipes.lua - this Lua state's pair of pipes to the bridge process.
--
-- docs/internals/lua-bridge.md describes the protocol. Two rules keep a dead bridge from harming the host. The request
-- pipe is open for reading too, so a write never raises SIGPIPE. No write exceeds `capacity`, so a write never blocks.
local _ENV = require "state.runtime.standard"()
local errors = require "state.runtime.errors"

local tonumber = tonumber
local format, sub = string.format, string.sub

local PROTOCOL = 1
local EINTR = 4
local PART_OVERHEAD = 32 -- The bytes that a "part" request adds to its data.
local JOIN, FAILURE = "*1\r\n$4\r\njoin\r\n", "!"

---@class holdfast.Pipes
---@field requests file*
---@field replies file*
---@field capacity integer
---@field nonce string
---@field n_resyncs integer
---@field is_busy boolean a reply is outstanding; at the start of an exchange, an error has abandoned that reply
---@field is_lost boolean
---@field should_end? fun(): boolean called at each heartbeat; true interrupts the request
---@field dropped string[] requests that close collected handles

local pipes = {}

--- The bridge's clock at the last reply, in milliseconds.
pipes.clock = { recent_ms = 0 }

---@param text string
---@return string
function pipes.bulk(text)
  return "$" .. #text .. "\r\n" .. text .. "\r\n"
end

--- Runs `holdfast bridge`, which prints one line and exits. Closing its pipe reaps it.
---@param program string
---@return string output
local function launch(program)
  if not (io and io.popen) then
    return "this host has no io.popen"
  end
  local quoted = "'" .. program:gsub("'", "'\\''") .. "'"
  local process, message = io.popen(format("exec %s bridge %d $PPID 2>&1", quoted, PROTOCOL))
  if not process then
    return tostring(message)
  end
  local output = process:read("*a") or ""
  process:close()
  return output
end

---@param output string
---@return holdfast.Pipes? pipes
---@return string? message
local function connect(output)
  local greeting, nonce, capacity, request_path, reply_path = output:match("(bridge (%x+) (%d+) (/%S+) (/%S+))")
  if not greeting then
    return nil, output:match("[^\n]+") or "the program printed nothing"
  end
  local replies, message = io.open(reply_path, "r")
  local requests
  if replies and replies:read("*l") == greeting then
    requests, message = io.open(request_path, "r+")
  end
  if replies and requests then
    requests:setvbuf("no")
    return { requests = requests, replies = replies, capacity = tonumber(capacity), nonce = nonce, n_resyncs = 0,
      is_busy = false, is_lost = false, dropped = {} }
  elseif replies then
    replies:close()
  end
  return nil, message or "the bridge exited at once"
end

local current ---@type holdfast.Pipes?

--- Returns the pipes of this Lua state. Starts a bridge, or joins the host's bridge, if the state has none.
---@param only_if_open? boolean do not start or join a bridge
---@return holdfast.Pipes? pipes
---@return string? message
function pipes.get(only_if_open)
  if current and not current.is_lost then
    return current
  elseif only_if_open then
    return nil
  end
  local program = os.getenv("HOLDFAST_PROGRAM") or ""
  program = program ~= "" and program or "holdfast"
  local message
  current, message = connect(launch(program))
  if not current then
    return nil, format("cannot start '%s bridge' (%s); without its C module, the Lua client needs the holdfast program "
      .. "of the same release in PATH or in HOLDFAST_PROGRAM", program, message)
  end
  return current
end

---@param p holdfast.Pipes
local function lose(p)
  p.is_lost = true
  p.requests:close()
  p.replies:close()
end

--- A request that `should_end` sends discards the outstanding reply.
---@param p holdfast.Pipes
---@return boolean
local function is_abandoned(p)
  local should_end, n_resyncs = p.should_end, p.n_resyncs
  if not should_end then
    return false
  end
  p.should_end = nil
  local is_over = should_end() or p.n_resyncs ~= n_resyncs
  p.should_end = should_end
  return is_over
end

--- Skips heartbeats, which are empty lines.
---@param p holdfast.Pipes
---@return string? line nil once the bridge is gone, or the request is abandoned
local function read_line(p)
  while true do
    local line, _, errno = p.replies:read("*l")
    if line ~= "" and errno ~= EINTR then
      return line
    end
    errors.raise_pending_interrupt()
    if is_abandoned(p) then
      return nil
    end
  end
end

--- Interrupts the request whose reply is outstanding, if there is one, and discards that reply.
---@param p holdfast.Pipes
function pipes.resync(p)
  if not p.is_busy or p.is_lost then
    return
  end
  p.n_resyncs = p.n_resyncs + 1
  local marker = p.nonce .. "-" .. p.n_resyncs
  p.requests:write("*2\r\n$6\r\nresync\r\n" .. pipes.bulk(marker))
  repeat
    local line, _, errno = p.replies:read("*l")
    if not line and errno ~= EINTR then
      lose(p)
      return
    end
  until line == marker
  p.is_busy = false
end

---@param p holdfast.Pipes
---@param request string
---@return string? body
---@return string? status
local function round_trip(p, request)
  local line = p.requests:write(request) and read_line(p)
  local size = line and tonumber(line)
  if not size then
    return nil
  end
  local clock, status, body = p.replies:read("*l", "*l", size)
  if clock and type(body) == "string" and #body == size then
    pipes.clock.recent_ms = tonumber(clock)
    return body, status
  end
end

---@param p holdfast.Pipes
---@param request string
---@return string? body
---@return string? status
local function round_trips(p, request)
  local step = p.capacity - PART_OVERHEAD
  for first = 1, #request, step do
    local body, status = round_trip(p, "*2\r\n$4\r\npart\r\n" .. pipes.bulk(sub(request, first, first + step - 1)))
    if not body or sub(body, 1, 1) == FAILURE then
      return body, status
    end
  end
  return round_trip(p, JOIN)
end

--- Sends a request and reads its reply.
---@param p holdfast.Pipes
---@param request string
---@return string? body nil if the bridge is gone, or if a signal has cut the reply short
---@return string? status
function pipes.exchange(p, request)
  if p.is_busy then
    pipes.resync(p)
  end
  if p.is_lost then
    return nil
  end
  p.is_busy = true
  local body, status = (#request <= p.capacity and round_trip or round_trips)(p, request)
  if body then
    p.is_busy = false
  else
    pipes.resync(p)
  end
  return body, status
end

--- As `exchange`, for a request that waits on purpose. An error, such as Ctrl-C, ends the wait in the bridge too.
---@param p holdfast.Pipes
---@param request string
---@param should_end? fun(): boolean abandons the request if it returns true at a heartbeat
---@return string? body
---@return string? status
function pipes.wait(p, request, should_end)
  p.should_end = should_end
  return errors.finally(function()
    return pipes.exchange(p, request)
  end, function()
    p.should_end = nil
    pipes.resync(p)
  end)
end

return pipes
