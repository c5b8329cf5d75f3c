--- state/transport/pipes.lua - this Lua state's pair of pipes to the bridge process.
--
-- docs/internals/client.md describes the protocol. Two rules keep a dead bridge from harming the host. The request
-- pipe is open for reading too, so a write never raises SIGPIPE. No write exceeds `capacity`, so a write never blocks.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local host = require(compat.IS_GOPHER_LUA and "state.transport.go_hosts" or "state.transport.c_hosts")

local tonumber = tonumber
local format, min, sub = string.format, math.min, string.sub

local PROTOCOL = 2
local EINTR = 4
local PART_OVERHEAD = 32 -- The bytes that a "part" request adds to its data.
local PIECE_BYTES = 3584 -- The bridge writes a reply's body in atomic pieces of this size.
local JOIN, FAILURE = "*1\r\n$4\r\njoin\r\n", "!"

---@class holdfast.Pipes
---@field requests holdfast.Descriptor
---@field replies holdfast.Descriptor
---@field paths table<"requests"|"replies", string>
---@field capacity integer
---@field nonce string
---@field n_resyncs integer
---@field is_busy boolean a reply is outstanding; at the start of an exchange, that reply has been abandoned
---@field is_lost boolean
---@field is_inherited? boolean the pipes and their sessions belong to the parent of this process
---@field dropped string[] requests that close collected handles
---@field process? string this field and the next two belong to c_hosts.lua
---@field thread? thread
---@field guard? any

--- `pause` lets other Lua code run, which may send requests. It returns true if the caller has stopped waiting.
---@alias holdfast.PipesBody fun(p: holdfast.Pipes, pause: (fun(): boolean?), request: any): string?, string?

local pipes = { notice_fork = host.notice_fork }

--- The bridge's clock at the last reply, in milliseconds.
pipes.clock = { recent_ms = 0 }

---@param text string
---@return string
function pipes.bulk(text)
  return "$" .. #text .. "\r\n" .. text .. "\r\n"
end

---@param file file*
---@param what string|integer a format of file:read
---@return string? text
local function read_despite_signals(file, what)
  while true do
    local text, _, errno = file:read(what)
    if errno ~= EINTR then
      return text
    end
  end
end

---@param file file*
---@return fun(): string? iterator
local function lines(file)
  return function()
    return read_despite_signals(file, "*l")
  end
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
  local output = ""
  for line in lines(process) do
    output = output .. line .. "\n"
  end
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
  local replies, message = host.open(reply_path, "r")
  local requests
  if replies and replies.file:read("*l") == greeting then
    requests, message = host.open(request_path, "r+")
  end
  if replies and requests then
    requests.file:setvbuf("no")
    local p = { requests = requests, replies = replies, paths = { requests = request_path, replies = reply_path },
      capacity = tonumber(capacity), nonce = nonce, n_resyncs = 0, is_busy = false, is_lost = false, dropped = {} }
    local first_request = host.prepare(p)
    if not first_request or pipes.exchange(p, first_request) then
      return p, nil
    end
  elseif replies then
    host.close(replies)
  end
  return nil, message or "the bridge exited at once"
end

local current ---@type holdfast.Pipes?

--- Returns the pipes of this Lua state. Starts a bridge, or joins the host's bridge, if the state has none.
---@param only_if_open? boolean do not start or join a bridge
---@return holdfast.Pipes? pipes
---@return string? message
function pipes.get(only_if_open)
  if current then
    host.notice_fork(current)
  end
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

--- Interrupts the request whose reply is outstanding, if there is one, and discards that reply.
---@param p holdfast.Pipes
local function resync(p)
  if not p.is_busy or not host.verify(p) then
    return
  end
  p.n_resyncs = p.n_resyncs + 1
  local marker = p.nonce .. "-" .. p.n_resyncs
  p.requests.file:write("*2\r\n$6\r\nresync\r\n" .. pipes.bulk(marker))
  for line in lines(p.replies.file) do
    if line == marker then
      p.is_busy = false
      return
    end
  end
  p.is_lost = true
  host.close(p.requests)
  host.close(p.replies)
end

--- Skips heartbeats, which are empty lines. A request that other code sends during a pause discards the outstanding reply.
---@param p holdfast.Pipes
---@param pause fun(): boolean?
---@return string? line nil once the bridge is gone, or the request is abandoned
local function read_line(p, pause)
  local n_resyncs = p.n_resyncs
  repeat
    local line = read_despite_signals(p.replies.file, "*l")
    if line ~= "" then
      return line
    end
  until pause() or p.n_resyncs ~= n_resyncs or not host.verify(p)
  return nil
end

--- stdio drops what it has read if a signal interrupts it, so no read may wait for more than one piece.
---@param file file*
---@param size integer
---@return string? body
local function read_body(file, size)
  if size <= PIECE_BYTES or not host.READS_IN_PIECES then
    local body = file:read(size)
    return body
  end
  local pieces = {}
  for at = 0, size - 1, PIECE_BYTES do
    pieces[#pieces + 1] = read_despite_signals(file, min(PIECE_BYTES, size - at))
  end
  return table.concat(pieces)
end

---@type holdfast.PipesBody
local function round_trip(p, pause, request)
  local line = p.requests.file:write(request) and read_line(p, pause)
  local size = line and tonumber(line) --[[@as integer?]]
  if not size then
    return nil, nil
  end
  local clock, status = p.replies.file:read("*l", "*l")
  local body = clock and status and read_body(p.replies.file, size)
  if not body or #body ~= size then
    return nil, nil
  end
  pipes.clock.recent_ms = tonumber(clock)
  return body, status
end

---@type holdfast.PipesBody
local function round_trips(p, pause, request)
  local step = p.capacity - PART_OVERHEAD
  for first = 1, #request, step do
    local part = "*2\r\n$4\r\npart\r\n" .. pipes.bulk(sub(request, first, first + step - 1))
    local body, status = round_trip(p, pause, part)
    if not body or sub(body, 1, 1) == FAILURE then
      return body, status
    end
  end
  return round_trip(p, pause, JOIN)
end

---@type holdfast.PipesBody
local function exchange(p, pause, request)
  resync(p)
  if p.is_busy then
    return nil, nil
  end
  p.is_busy = true
  local body, status = (#request <= p.capacity and round_trip or round_trips)(p, pause, request)
  if body then
    p.is_busy = false
  else
    resync(p)
  end
  return body, status
end

--- Would a request from a finalizer disturb another request?
---@param p holdfast.Pipes
---@return boolean
function pipes.are_in_use(p)
  return p.is_busy or host.is_inside(p)
end

local function notice_interrupt()
  errors.raise_pending_interrupt()
end

--- Sends a request and reads its reply.
---@param p holdfast.Pipes
---@param request string
---@return string? body nil if the bridge is gone, or if a signal handler has sent another request meanwhile
---@return string? status
function pipes.exchange(p, request)
  return host.atomically(p, exchange, notice_interrupt, request)
end

--- As `exchange`, for a request that waits on purpose. An error, such as Ctrl-C, ends the wait in the bridge too.
---@param p holdfast.Pipes
---@param request string
---@param should_end? fun(): boolean abandons the request if it returns true at a heartbeat
---@return string? body
---@return string? status
function pipes.wait(p, request, should_end)
  local function on_pause()
    errors.raise_pending_interrupt()
    return should_end and should_end()
  end
  return errors.protect(function()
    return host.atomically(p, exchange, on_pause, request)
  end, function()
    host.atomically(p, resync, on_pause)
  end)
end

return pipes
