--- state/transport/replies.lua - turns the RESP3 body of a bridge's reply into the Lua values that core.c returns.
local _ENV = require "state.runtime.standard"()
local integers = require "state.runtime.integers"
local numbers = require "state.transport.numbers"

local tonumber = tonumber
local byte, find, sub = string.byte, string.find, string.sub

local BULK, INTEGER, ARRAY, MAP, NIL, BOOLEAN, FAILURE = byte("$:*%_#!", 1, 7)
local EXACT_DIGITS_MAX = 15

--- Nil is false here, as it is inside an array. The bridge limits the depth to 32.
---@param body string
---@param at integer
---@return any value
---@return integer after
local function value_at(body, at)
  local kind, line_end = byte(body, at), find(body, "\r", at, true)
  local line, after = sub(body, at + 1, line_end - 1), line_end + 2
  if kind == BULK then
    local stop = after + tonumber(line)
    return sub(body, after, stop - 1), stop + 2
  elseif kind == INTEGER then
    return #line <= EXACT_DIGITS_MAX and tonumber(line) or integers.from_text(line), after
  elseif kind == ARRAY or kind == MAP then
    local t = {}
    for i = 1, tonumber(line) do
      local key = i
      if kind == MAP then
        key, after = value_at(body, after)
      end
      local element
      element, after = value_at(body, after)
      t[key] = element
    end
    return t, after
  elseif kind == NIL or kind == BOOLEAN then
    return line == "t", after
  end
  return numbers.read_float(line), after
end

---@param body string
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function read(body)
  local kind = byte(body, 1)
  if kind == NIL then
    return true, nil
  elseif kind == FAILURE then
    local failure = value_at(body, 2)
    return false, failure[1], failure[2]
  end
  return true, (value_at(body, 1))
end

return { read = read }
