--- state/runtime/raising.lua - raises errors at the caller's line, and makes error objects.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local hosts = require "state.runtime.hosts"
local threads = require "state.runtime.threads"

local error, getmetatable, pcall, setmetatable, tostring, type, xpcall = error, getmetatable, pcall, setmetatable, tostring, type, xpcall
local find, format, gsub, sub = string.find, string.format, string.gsub, string.sub
local getinfo, traceback = debug.getinfo, debug.traceback

local TOP = gsub(getinfo(1, "S").source, "state/runtime/raising%.lua$", "")

local CODES = compat.set_of [[unavailable unknown timeout refused lost session_expired denied wrong_type too_large protocol
  command_error not_found no_version queue_full failed stopped canceled steps_changed suspended]]

local raising = {}

local seen = {} ---@type table<string, true>

---@param value any
---@return boolean
function raising.is_code(value)
  return CODES[value] == true
end

---@param source string
---@return boolean
local function is_library(source)
  return source == TOP .. "holdfast.lua" or sub(source, 1, #TOP + 6) == TOP .. "state/"
end

--- The innermost Lua function on the call stack that is not part of this library.
---@return debuginfo? frame
function raising.caller()
  local level = 2
  local frame = getinfo(level, "Slf")
  while frame do
    local outer = getinfo(level + 1, "Slf")
    -- For a frame that a tail call has replaced, gopher-lua reports the outermost frame.
    local is_replaced = not frame.short_src and frame.what == "main" and outer
    if frame.currentline > 0 and not is_replaced and not is_library(frame.source) then
      return frame
    end
    level = level + 1
    frame = outer
  end
  return nil
end

---@return string position "file:line: " of that function, or ""
local function caller_position()
  local frame = raising.caller()
  return frame and format("%s:%d: ", frame.short_src or frame.source, frame.currentline) or ""
end

--- Writes a line to the host's log, or to standard error.
---@param message string
function raising.warn(message)
  hosts.log("holdfast: " .. gsub(caller_position() .. message, "%c", " "))
end

--- Limits a warning to once per line of the program.
---@param topic string
---@return boolean is_new this is the first call for the topic from the caller's line
function raising.is_new_place(topic)
  local key = caller_position() .. topic
  local is_new = not seen[key]
  seen[key] = true
  return is_new
end

---@class holdfast.Error
---@field code holdfast.Code the error code, or `"failed"` if your function raised an error
---@field message string the message that the call would have returned
---@field traceback string the call stack at the failed call, or at the error in your function
---@field cause? any the value that your function raised
---@field resume_version? integer from `state.watch`: the version to resume from

local error_meta = { __name = "holdfast.Error" }

---@param err holdfast.Error|table
---@return string
function error_meta.__tostring(err)
  local text = format("%s%s (%s)", err.position, err.message, err.code)
  return err.code == "failed" and text .. "\n" .. err.traceback or text
end

---@param a any
---@param b any
---@return string
function error_meta.__concat(a, b)
  return tostring(a) .. tostring(b)
end

---@param value any
---@return boolean
function raising.is_error(value)
  return type(value) == "table" and getmetatable(value) == error_meta
end

--- The frames of this library, and of its protected calls, would bury those of the user's code. A long path loses its start.
---@param line string
---@return string?
local function drop_library_frame(line)
  local is_ours = find(line, "state/%a+/[%w_]+%.lua:%d+:") or find(line, "[C]: in function 'xpcall'", 1, true)
    or find(line, "(...tail calls...)", 1, true)
  return is_ours and "" or nil
end

---@param stack string a traceback
---@return string frames those of the user's code
function raising.own_frames(stack)
  local frames = gsub(gsub(stack, "^%s+", ""), "\n[^\n]*", drop_library_frame)
  return frames
end

---@param code string
---@param message any
---@param stack? string a traceback (default: the current one)
---@return holdfast.Error
function raising.new(code, message, stack)
  local frames = raising.own_frames(stack or traceback("", 2))
  local fields = { code = code, message = tostring(message), traceback = frames, position = caller_position() }
  return setmetatable(fields, error_meta)
end

--- A task that runs in another gopher-lua state than its workflow calls the workflow's pcall, so names count too.
---@param frame table
---@return boolean
local function is_protected_call(frame)
  return frame.func == pcall or frame.func == xpcall or frame.what == "G" and (frame.name == "pcall" or frame.name == "xpcall")
end

-- Any other C function may catch the errors of its callbacks, as luv.run does.
local PASSES_ERRORS = {}
for _, fn in pairs({ rawget(_G, "require"), rawget(_G, "dofile"), string.gsub, table.sort }) do
  PASSES_ERRORS[fn] = true
end

---@class holdfast.Scheduler a host or an event loop that resumes coroutines, and reports their errors
---@field runs fun(thread: thread): boolean has it resumed this coroutine, which is running?
---@field on_uncaught? fun(err: any) may end the coroutine without an error

local scheduler ---@type holdfast.Scheduler?

---@param new_scheduler holdfast.Scheduler
function raising.use_scheduler(new_scheduler)
  scheduler = new_scheduler
end

--- Which code receives an error that is raised now? Lua does not show whether `coroutine.resume` or `coroutine.wrap` has
--- resumed a coroutine.
---@return "program"|"host"|"either"
local function receiver()
  local level, is_in_callback = 2, false
  local frame = getinfo(level, "fnS")
  while frame and not is_protected_call(frame) do
    is_in_callback = is_in_callback or frame.what == "C" and not PASSES_ERRORS[frame.func]
    level = level + 1
    frame = getinfo(level, "fnS")
  end
  if frame or threads.is_nested() then
    return is_in_callback and "either" or "program"
  end
  local thread = threads.current()
  return (not thread or scheduler and scheduler.runs(thread)) and "host" or "either"
end

--- Raises any value as it is, except that most hosts can print only strings. A host therefore gets the text of an error
--- object. If either the host or the program may get the object, its text is logged.
---@param err any
function raising.throw(err)
  local to = receiver()
  if to == "host" and scheduler and scheduler.on_uncaught then
    scheduler.on_uncaught(err)
  end
  if not raising.is_error(err) then
    error(err, 0)
  elseif to == "host" or to == "either" and hosts.crashes_on_object() then
    error(tostring(err), 0)
  elseif to == "either" then
    hosts.log("holdfast: error in a coroutine or callback: " .. tostring(err))
  end
  error(err, 0)
end

--- Raises a message about a caller's mistake.
---@param message string
function raising.mistake(message)
  raising.throw(caller_position() .. message)
end

--- Raises a failure as an error object.
---@param code string
---@param message any
function raising.failure(code, message)
  raising.throw(raising.new(code, message))
end

return raising
