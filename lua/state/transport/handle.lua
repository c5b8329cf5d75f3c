--- state/transport/handle.lua - a client that lives in the bridge process, with the methods of core.c's client.
--
-- Each reply carries the client's session and counters, so reading those costs no request. If the bridge dies or
-- the host forks, the session counts as lost, and the next request opens the client again in a new bridge.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local pieces = require "state.transport.pieces"
local pipes = require "state.transport.pipes"
local replies = require "state.transport.replies"

local error, select, tonumber, type = error, select, tonumber, type
local bulk, exchange, read_reply = pipes.bulk, pipes.exchange, replies.read
local format, match, remove = string.format, string.match, table.remove

local WAIT_MS_MAX = 24 * 3600 * 1000
local NO_WAIT = "$1\r\n0\r\n"
local GONE = "the 'holdfast bridge' process exited, or a signal handler sent another request during this one"
local COUNTERS = { "sessions_lost", "replacements", "failures" }

---@class holdfast.BridgeStatus
---@field line string? as the bridge sent it
---@field session holdfast.Integer
---@field node string
---@field sessions_lost integer
---@field replacements integer
---@field failures integer

---@class holdfast.BridgeHandle
---@field settings table<string, string|number> for the request "open"
---@field pipes holdfast.Pipes? nil while no bridge has this client
---@field number string of the client in the bridge, as a RESP string
---@field node_list string[]
---@field status holdfast.BridgeStatus
---@field past table<string, integer> the counters of earlier bridges
---@field is_closed boolean
---@field guard any finalizes the handle
local Handle = {}
local meta = { __index = Handle, __name = "holdfast.client" }

---@return holdfast.BridgeStatus
local function status_new()
  return { session = 0, node = "", sessions_lost = 0, replacements = 0, failures = 0 }
end

---@param line string
---@return holdfast.BridgeStatus
local function status_from(line)
  local session, sessions_lost, replacements, failures, node = match(line, "^(%d+) (%d+) (%d+) (%d+) (.*)$")
  return { line = line, session = integers.from_text(session), node = node, sessions_lost = tonumber(sessions_lost),
    replacements = tonumber(replacements), failures = tonumber(failures) }
end

--- Takes note of a fork or of a bridge that has died, and raises an error for a closed client.
---@param self holdfast.BridgeHandle
---@return holdfast.BridgeStatus
local function status_of(self)
  if self.is_closed then
    error("the client is closed", 3)
  elseif self.pipes then
    pipes.notice_fork(self.pipes)
  end
  if self.pipes and self.pipes.is_lost then
    local past = self.past
    for _, name in ipairs(COUNTERS) do
      past[name] = past[name] + self.status[name]
    end
    past.failures = past.failures + 1
    past.sessions_lost = past.sessions_lost + (self.status.session ~= 0 and not self.pipes.is_inherited and 1 or 0)
    self.pipes, self.status = nil, status_new()
  end
  return self.status
end

--- The last argument may be an array of further arguments.
---@param ... string|number|(string|number)[]
---@return integer n
---@return string strings in RESP
local function encode(...)
  local n, list = select("#", ...), { ... }
  local more = list[n]
  if type(more) == "table" then
    for i = 1, #more do
      list[n + i - 1] = more[i]
    end
    n = n + #more - 1
  end
  for i = 1, n do
    local word = list[i]
    if type(word) == "number" then
      word = word .. ""
    elseif type(word) ~= "string" then
      error(format("bad argument #%d to a request (string expected, got %s)", i, type(word)), 3)
    end
    list[i] = "$" .. #word .. "\r\n" .. word .. "\r\n"
  end
  return n, pieces.join(list, n)
end

--- Opens the client in the bridge.
---@param self holdfast.BridgeHandle
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function attach(self)
  local p, message = pipes.get()
  if not p then
    return false, message, "unavailable"
  end
  local words = {}
  for name, value in pairs(self.settings) do
    words[#words + 1] = name
    words[#words + 1] = value
  end
  local n, strings = encode("open", words)
  local body = exchange(p, "*" .. n .. "\r\n" .. strings)
  if not body then
    return false, GONE, "unavailable"
  end
  local ok, reply, code = read_reply(body)
  if ok then
    self.number, self.node_list = bulk(reply[1] .. ""), reply[2]
    self.pipes = p
    return true
  end
  return false, reply, code
end

--- Sends a request about this client.
---@param self holdfast.BridgeHandle
---@param send fun(p: holdfast.Pipes, request: string): string?, string?
---@param name string of the request
---@param n integer
---@param strings string its n arguments in RESP
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function ask(self, send, name, n, strings)
  local status = status_of(self)
  if not self.pipes then
    local ok, message = attach(self)
    if not ok then
      self.past.failures = self.past.failures + 1
      return false, message, "unavailable"
    end
  end
  local p = self.pipes --[[@as holdfast.Pipes]]
  while p.dropped[1] do
    exchange(p, remove(p.dropped))
  end
  local body, line = send(p, "*" .. n + 2 .. "\r\n$" .. #name .. "\r\n" .. name .. "\r\n" .. self.number .. strings)
  if not body and name == "write" then
    return false, "the outcome is unknown: " .. GONE, "unknown"
  elseif not body then
    return false, GONE, "unavailable"
  elseif line ~= status.line and line ~= "" then
    self.status = status_from(line --[[@as string]])
  end
  return read_reply(body)
end

--- As `ask`, for a request that means nothing to a client that no bridge has.
---@param self holdfast.BridgeHandle
---@param name string
---@param ... string|number
---@return any reply false if there is none
local function ask_if_attached(self, name, ...)
  if self.is_closed or not (status_of(self) and self.pipes) then
    return false
  end
  local ok, reply = ask(self, exchange, name, encode(...))
  return ok and reply
end

---@param self holdfast.BridgeHandle
---@param name "read"|"write"
---@param ms integer?
---@param n integer
---@param strings string
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function command(self, name, ms, n, strings)
  if n == 0 then
    error("bad argument #1 to a request (a command expected)", 3)
  elseif not ms then
    return ask(self, exchange, name, n + 1, NO_WAIT .. strings)
  elseif not (ms >= 0 and ms <= WAIT_MS_MAX) then
    error("bad argument #1 to 'wait' (out of range)", 3)
  end
  return ask(self, pipes.wait, name, n + 1, bulk(format("%d", ms)) .. strings)
end

---@param ... string|string[]
---@return boolean ok, any reply, holdfast.Code? code
function Handle:read(...)
  return command(self, "read", nil, encode(...))
end

---@param ... string|string[]
---@return boolean ok, any reply, holdfast.Code? code
function Handle:write(...)
  return command(self, "write", nil, encode(...))
end

---@param ms integer
---@param ... string|string[]
---@return boolean ok, any reply, holdfast.Code? code
function Handle:wait(ms, ...)
  return command(self, "write", ms, encode(...))
end

--- See loop.wait_unless.
---@param should_end fun(): boolean
---@param ms integer
---@param ... string|string[]
---@return boolean ok, any reply, holdfast.Code? code
function Handle:wait_unless(should_end, ms, ...)
  local wait = {}
  local function send(p, request)
    local body, status = pipes.wait(p, request, should_end)
    wait.was_abandoned = not body and not p.is_lost
    return body, status
  end
  local n, strings = encode(...)
  local ok, reply, code = ask(self, send, "write", n + 1, bulk(format("%d", ms)) .. strings)
  if wait.was_abandoned then
    return false, "the wait was abandoned", "stopped"
  end
  return ok, reply, code
end

---@param ms integer
---@param ... string|string[]
---@return boolean ok, any reply, holdfast.Code? code
function Handle:wait_read(ms, ...)
  return command(self, "read", ms, encode(...))
end

---@param ... string|string[]
---@return boolean ok, any lengths, holdfast.Code? code
function Handle:lengths(...)
  return ask(self, exchange, "lengths", encode(...))
end

---@param ... string the command to send if the next request is interrupted
function Handle:on_interrupt(...)
  ask(self, exchange, "on_interrupt", encode(...))
end

---@param on boolean
function Handle:set_cleanup(on)
  ask_if_attached(self, "set_cleanup", on and "1" or "0")
end

--- The bridge stops this command of `execute` before it closes the sessions of a Lua state that has gone.
---@param mailbox string the path of its mailbox, or "" for none
function Handle:set_command(mailbox)
  ask_if_attached(self, "set_command", mailbox)
end

---@param ms integer
function Handle:set_timeout(ms)
  self.settings.timeout_ms = format("%d", ms)
  ask_if_attached(self, "set_timeout", self.settings.timeout_ms)
end

---@return true
function Handle:end_session()
  ask_if_attached(self, "end_session")
  return true
end

---@param session holdfast.Integer
---@param ms? integer
---@return boolean is_alive whether the session is this client's, and certain to live for more than `ms`
function Handle:alive(session, ms)
  return ask_if_attached(self, "alive", integers.text(session), format("%d", ms or 0))
end

---@param name string
---@param token holdfast.Integer
function Handle:watch_hold(name, token)
  ask(self, exchange, "watch_hold", encode(name, integers.text(token)))
end

---@param token holdfast.Integer
function Handle:unwatch_hold(token)
  ask_if_attached(self, "unwatch_hold", integers.text(token))
end

---@return holdfast.Integer[]|false|nil tokens
function Handle:ended_holds()
  return ask_if_attached(self, "ended_holds")
end

---@return holdfast.Integer session 0 if there is none
function Handle:session()
  return status_of(self).session
end

---@return string
function Handle:node()
  return status_of(self).node
end

---@return string[]
function Handle:nodes()
  local copy = {}
  for i, node in ipairs(status_of(self) and self.node_list) do
    copy[i] = node
  end
  return copy
end

for _, name in ipairs(COUNTERS) do
  ---@param self holdfast.BridgeHandle
  ---@return integer
  Handle[name] = function(self)
    return status_of(self)[name] + self.past[name]
  end
end

--- A finalizer can run in the middle of another request, and must then leave the closing to a later request.
---@param self holdfast.BridgeHandle
---@param is_finalizer boolean
local function close(self, is_finalizer)
  local p = self.pipes
  self.pipes, self.is_closed = nil, true
  if not p then
    return
  end
  local request = "*2\r\n$5\r\nclose\r\n" .. self.number
  if is_finalizer and pipes.are_in_use(p) then
    p.dropped[#p.dropped + 1] = request
  else
    exchange(p, request)
  end
end

--- Closing twice is harmless.
function Handle:close()
  close(self, false)
end

meta.__close = Handle.close

---@param settings table<string, string|number>
---@return holdfast.BridgeHandle|false handle
---@return string? message
---@return holdfast.Code? code
local function open(settings)
  local self = { settings = settings, status = status_new(), past = status_new(), is_closed = false }
  local ok, message, code = attach(self)
  if not ok then
    return false, message, code
  end
  self.guard = compat.finalizer(function() -- Finalizers run in reverse order, so this one runs before that of the pipes.
    close(self, true)
  end)
  setmetatable(self, meta)
  return self
end

return { open = open }
