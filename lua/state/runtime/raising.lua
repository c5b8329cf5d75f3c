--- state/runtime/raising.lua - raises errors at the caller's line, and makes the error objects of `raise = true`.
local _ENV = require "state.runtime.standard"()
local bugs = require "state.runtime.bugs"
local compat = require "state.runtime.compat"
local threads = require "state.runtime.threads"

local error, getmetatable, pcall, setmetatable, tostring, type, xpcall = error, getmetatable, pcall, setmetatable, tostring, type, xpcall
local format, gsub, sub = string.format, string.gsub, string.sub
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

--- Writes a line to standard error, if the host has one.
---@param message string
function raising.warn(message)
  if io and io.stderr then
    io.stderr:write("holdfast: " .. gsub(caller_position() .. message, "%c", " ") .. "\n")
  end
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

--- Raises a message about a caller's mistake.
---@param message string
function raising.mistake(message)
  local text = caller_position() .. message
  bugs.note(text)
  error(text, 0)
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

---@param code string
---@param message any
---@param stack? string a traceback (default: the current one)
---@return holdfast.Error
function raising.new(code, message, stack)
  local trimmed = gsub(stack or traceback("", 2), "^%s+", "")
  local fields = { code = code, message = tostring(message), traceback = trimmed, position = caller_position() }
  return setmetatable(fields, error_meta)
end

--- A task that runs in another gopher-lua state than its workflow calls the workflow's pcall, so names count too.
---@param frame table
---@return boolean
local function is_protected_call(frame)
  return frame.func == pcall or frame.func == xpcall or frame.what == "G" and (frame.name == "pcall" or frame.name == "xpcall")
end

---@return boolean
local function can_be_caught()
  local level = 2
  local frame = getinfo(level, "fnS")
  while frame and not is_protected_call(frame) do
    level = level + 1
    frame = getinfo(level, "fnS")
  end
  return frame ~= nil or threads.current() ~= nil
end

--- Raises any value as it is. Lua 5.1 and gopher-lua cannot print an error object, so an object that no Lua code will
--- catch is raised as text there.
---@param err any
function raising.throw(err)
  if not threads.PCALL_CAN_YIELD and raising.is_error(err) and not can_be_caught() then
    error(tostring(err), 0)
  end
  error(err, 0)
end

--- Raises a failure as an error object.
---@param code string
---@param message any
function raising.failure(code, message)
  raising.throw(raising.new(code, message))
end

return raising
