--- state/process/child_process.lua - starts `holdfast supervise`, and talks to it through the files of a private directory.
--
-- docs/internals/client.md describes the files.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"

local ipairs, tonumber, tostring = ipairs, tonumber, tostring
local format = string.format

local PROTOCOL = 1
local FILES = { "deadline", "deadline.new", "stop", "input", "environment", "output", "failure", "result", "pid" }

---@class holdfast.ChildProcess
---@field directory string
---@field pipe? file* the supervisor's stdin; closing it waits for the supervisor
---@field pid? string

---@class holdfast.ChildOutcome
---@field cause string why the supervisor stopped the command, or "none"
---@field status integer
---@field is_truncated boolean
---@field output string
---@field failure string

local child_process = {}

---@return string
function child_process.program()
  local program = os.getenv("HOLDFAST_PROGRAM") or ""
  return program ~= "" and program or "holdfast"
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

--- Creates the directory. os.tmpname would not do, because other users can read its files in gopher-lua.
---@return holdfast.ChildProcess? process
---@return string? message
function child_process.new()
  if not (io and io.popen and os and os.execute) then
    return nil, "this host has no io.popen or no os.execute"
  end
  local pipe, message = io.popen('exec mktemp -d "${TMPDIR:-/tmp}/holdfast-XXXXXXXXXX" 2>&1')
  if not pipe then
    return nil, tostring(message)
  end
  local line = pipe:read("*l") or "mktemp printed nothing"
  pipe:close()
  if not line:find("/holdfast%-%w+$") then
    return nil, line
  end
  return { directory = line }, nil
end

---@param process holdfast.ChildProcess
---@param name string
---@param bytes string
---@return boolean ok
---@return string? message
function child_process.write(process, name, bytes)
  local file, message = io.open(process.directory .. "/" .. name, "wb")
  if not file then
    return false, message
  end
  local is_written, why = file:write(bytes)
  local is_closed, why_not = file:close()
  return (is_written and is_closed) ~= nil, why or why_not
end

--- Replaces the deadlines atomically. If that fails, the old ones stand.
---@param process holdfast.ChildProcess
---@param lines string
---@return boolean ok
---@return string? message
function child_process.set_deadlines(process, lines)
  local ok, message = child_process.write(process, "deadline.new", lines)
  if not ok then
    return false, message
  end
  local is_renamed, why = os.rename(process.directory .. "/deadline.new", process.directory .. "/deadline")
  return is_renamed ~= nil, why
end

--- gopher-lua's io.popen discards the output of a command, so there the supervisor runs in the shell's background.
---@param process holdfast.ChildProcess
---@param argv string[]
---@param grace_ms string
---@return boolean ok
---@return string? message
function child_process.start(process, argv, grace_ms)
  local line = format("exec %s supervise %d $PPID --grace %sms %s --", quote(child_process.program()), PROTOCOL, grace_ms,
    quote(process.directory))
  for _, word in ipairs(argv) do
    line = line .. " " .. quote(word)
  end
  local pid_file = quote(process.directory .. "/pid")
  if compat.IS_GOPHER_LUA then
    return os.execute(line .. " & echo $! >" .. pid_file) == 0, "the shell failed"
  end
  io.stdout:flush() -- Keeps the program's output ahead of the command's.
  local pipe, message = io.popen("echo $$ >" .. pid_file .. " && " .. line, "w")
  process.pipe = pipe
  return pipe ~= nil, message
end

--- The supervisor's main thread never exits alone, so the state Z means that the whole process has ended.
---@param process holdfast.ChildProcess
---@return boolean? is_running nil until the shell has written the process ID
function child_process.is_running(process)
  process.pid = process.pid or (read_file(process.directory .. "/pid") or ""):match("^(%d+)\n")
  if not process.pid then
    return nil
  end
  local state = (read_file("/proc/" .. process.pid .. "/stat") or ""):match("^.*%) (%a)")
  return state ~= nil and state ~= "Z" and state ~= "X"
end

---@param process holdfast.ChildProcess
---@return holdfast.ChildOutcome? outcome nil until the command and its descendants have ended
function child_process.outcome(process)
  local cause, status, truncated = (read_file(process.directory .. "/result") or ""):match("^(%a+) (%d+) (%d)\n")
  if not cause then
    return nil
  end
  return { cause = cause, status = tonumber(status), is_truncated = truncated == "1",
    output = read_file(process.directory .. "/output") or "", failure = read_file(process.directory .. "/failure") or "" }
end

--- Reaps the supervisor, and removes the directory. A command that still runs is stopped.
---@param process holdfast.ChildProcess
function child_process.close(process)
  local pipe = process.pipe
  process.pipe = nil
  if pipe then
    pipe:close()
  end
  for _, name in ipairs(FILES) do
    os.remove(process.directory .. "/" .. name)
  end
  os.remove(process.directory)
end

return child_process
