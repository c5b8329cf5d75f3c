--- state/process/child_process.lua - starts `holdfast supervise`, and talks to it through a mailbox.
--
-- The mailbox is a file in memory, which has no name once the command runs. docs/internals/client.md has its layout.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local descriptors = require "state.transport.descriptors"
local running = require "state.process.running"

local ipairs, tonumber, tostring = ipairs, tonumber, tostring
local format = string.format

local PROTOCOL = 2
local PID_AT, STOP_AT, STATE_AT, DEADLINES_AT, BODY_AT = 0, 16, 17, 32, 512
local DEADLINES_BYTES = 240
local KILLING, DONE = "k", "d"
local EINTR = 4

---@class holdfast.ChildProcess
---@field mailbox file*
---@field path string of the mailbox, until the supervisor has opened it
---@field lender? file* the output of the process whose descriptor that path names
---@field pipe? file* the supervisor's stdin; closing it waits for the supervisor
---@field is_started? boolean
---@field pid? string

---@class holdfast.ChildRequest
---@field argv string[]
---@field grace_ms string
---@field environment string
---@field input string
---@field keeps_output? boolean

---@class holdfast.ChildOutcome
---@field cause string why the supervisor stopped the command, or "none"
---@field status integer
---@field is_truncated boolean
---@field survivors string "", or a clause about the processes that could not be stopped
---@field output string
---@field failure string

local child_process = {}

---@return string
local function program()
  local path = os.getenv("HOLDFAST_PROGRAM") or ""
  return path ~= "" and path or "holdfast"
end

---@param word string
---@return string
local function quote(word)
  return "'" .. word:gsub("'", "'\\''") .. "'"
end

---@param path string
---@return string?
local function read_file(path)
  local file = io.open(path, "rb")
  if not file then
    return nil
  end
  local text = file:read("*a")
  file:close()
  return text
end

---@param process holdfast.ChildProcess
---@param at integer
---@param what integer|string a format of file:read
---@return string
local function read_at(process, at, what)
  return process.mailbox:seek("set", at) and process.mailbox:read(what) or ""
end

---@param process holdfast.ChildProcess
---@param at integer
---@param ... string
---@return boolean ok
---@return string? message
local function write_at(process, at, ...)
  process.mailbox:seek("set", at)
  local ok, message = process.mailbox:write(...)
  if not ok then
    return false, "cannot write to a file in memory: " .. tostring(message)
  end
  return true, nil
end

--- Reading one byte would be served from stdio's buffer, which may be out of date.
---@param process holdfast.ChildProcess
---@return string
local function state_of(process)
  return read_at(process, 0, DEADLINES_AT):sub(STATE_AT + 1, STATE_AT + 1)
end

--- Runs in another task, which may have interrupted `read_at` or `write_at`.
---@param process holdfast.ChildProcess
---@return boolean
local function is_killing(process)
  local position = process.mailbox:seek("cur")
  local state = state_of(process)
  process.mailbox:seek("set", position)
  return state == KILLING
end

---@param lender file*
---@return string? path
---@return string? message
local function read_offer(lender)
  local first
  repeat
    local line, _, errno = lender:read("*l")
    local kind, text = (line or ""):match("^(%a+) (.+)")
    if kind == "mailbox" then
      return text, nil
    elseif kind == "error" then
      return nil, text
    end
    first = first or line
  until not line and errno ~= EINTR
  return nil, format("cannot start '%s supervise' (%s); execute needs the holdfast program of the same release in PATH or "
    .. "in HOLDFAST_PROGRAM", program(), first or "the program printed nothing")
end

--- Creates the mailbox. Plain Lua cannot do that, so it borrows one from another process.
---@return holdfast.ChildProcess? process
---@return string? message
function child_process.new()
  if not (io and io.popen and os and os.execute) then
    return nil, "this host has no io.popen or no os.execute"
  end
  local lender, why = io.popen(format("exec %s supervise %d $PPID 2>&1", quote(program()), PROTOCOL))
  if not lender then
    return nil, tostring(why)
  end
  local path, message = read_offer(lender)
  local mailbox
  if path then
    mailbox, message = descriptors.open_above_streams(path, "r+")
  end
  if not mailbox then
    lender:close()
    return nil, message
  end
  mailbox:setvbuf("no")
  local process = { mailbox = mailbox, path = path, lender = lender }
  running.add(process, is_killing)
  return process, nil
end

--- If this fails, the old deadlines stand.
---@param process holdfast.ChildProcess
---@param lines string
---@return boolean ok
---@return string? message
function child_process.set_deadlines(process, lines)
  local padded = lines .. ("\0"):rep(DEADLINES_BYTES - #lines)
  return write_at(process, DEADLINES_AT, padded .. padded)
end

--- Asks for the end of the command.
---@param process holdfast.ChildProcess
---@return boolean ok
function child_process.stop(process)
  local ok = write_at(process, STOP_AT, "s")
  return ok
end

--- Closing a pipe of io.popen waits for its process.
---@param process holdfast.ChildProcess
---@param name "lender"|"pipe"
local function reap(process, name)
  local pipe = process[name]
  process[name] = nil
  if pipe then
    pipe:close()
  end
end

--- gopher-lua's io.popen discards the output of a command, so there the supervisor runs in the shell's background.
---@param process holdfast.ChildProcess
---@param request holdfast.ChildRequest
---@return boolean ok
---@return string? message
function child_process.start(process, request)
  local ok, message = write_at(process, BODY_AT, request.keeps_output and "1" or "0", request.environment, "\0", request.input)
  if not ok then
    return false, message
  end
  local path = quote(process.path)
  local line = format("exec %s supervise %d $PPID --grace %sms %s --", quote(program()), PROTOCOL, request.grace_ms, path)
  for _, word in ipairs(request.argv) do
    line = line .. " " .. quote(word)
  end
  if compat.IS_GOPHER_LUA then
    process.is_started = os.execute(line .. " & echo $! 1<>" .. path) == 0
    if process.is_started then
      reap(process, "lender") -- A Go host may close this state at any time, and the lender would then stay a zombie.
    end
    return process.is_started, "the shell failed"
  end
  io.stdout:flush() -- Keeps the program's output ahead of the command's.
  process.pipe, message = io.popen("echo $$ 1<>" .. path .. " && " .. line, "w")
  process.is_started = process.pipe ~= nil
  return process.is_started, message
end

--- The supervisor's main thread never exits alone, so the state Z means that the whole process has ended.
---@param process holdfast.ChildProcess
---@return boolean? is_running nil until the shell has written the process ID
function child_process.is_running(process)
  process.pid = process.pid or read_at(process, PID_AT, STOP_AT):match("^(%d+)\n")
  if not process.pid then
    return nil
  end
  local state = (read_file("/proc/" .. process.pid .. "/stat") or ""):match("^.*%) (%a)")
  return state ~= nil and state ~= "Z" and state ~= "X"
end

---@param process holdfast.ChildProcess
---@return holdfast.ChildOutcome? outcome nil until the command and its descendants have ended
function child_process.outcome(process)
  if state_of(process) ~= DONE then
    return nil
  end
  local body = read_at(process, BODY_AT, "*a")
  local cause, status, truncated, failure_len, survivors, failure_at = body:match("^(%a+) (%d+) (%d) (%d+)\n([^\n]*)\n()")
  local output_at = failure_at + tonumber(failure_len)
  return { cause = cause, status = tonumber(status), is_truncated = truncated == "1", survivors = survivors,
    failure = body:sub(failure_at, output_at - 1), output = body:sub(output_at) }
end

--- Reaps the processes, and frees the mailbox. A command that still runs is stopped.
---@param process holdfast.ChildProcess
function child_process.close(process)
  if not process.is_started then
    write_at(process, PID_AT, "0\n") -- Ends the wait of the lender.
  end
  reap(process, "pipe")
  reap(process, "lender")
  running.remove(process)
  process.mailbox:close()
end

return child_process
