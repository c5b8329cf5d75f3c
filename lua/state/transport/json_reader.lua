--- state/transport/json_reader.lua - reads JSON into the values that table.c returns.
--
-- The reader keeps its own stack of tables, because gopher-lua allows only 256 nested calls. Its functions
-- return every result, even a nil, because Debian's gopher-lua fills missing results with stale values.
local _ENV = require "state.runtime.standard"()
local marks = require "state.transport.json_marks"
local advance = require("state.transport.json_tokens").advance

local setmetatable = setmetatable
local find, sub = string.find, string.sub

local DEPTH_MAX = 2048
local NEAR_BYTES_MAX = 20 -- A longer token is not quoted in a message.

--- The message for an error at the current token. An error inside the token overrides `expectation`.
---@param tokens holdfast.JsonTokens
---@param expectation string
---@return string
local function fault_at(tokens, expectation)
  local near = sub(tokens.text, tokens.first, tokens.after - 1)
  local message = "invalid JSON: " .. (tokens.kind == "error" and tokens.value or expectation)
  if tokens.kind == "end" then
    return message .. " near end of file"
  end
  return (near == "" or #near > NEAR_BYTES_MAX) and message or message .. " near '" .. near .. "'"
end

---@class holdfast.JsonContainer
---@field table table
---@field closer "]"|"}"
---@field key string|integer of the element that is being read

--- Moves from the first token of an element to the first token of its value.
---@param tokens holdfast.JsonTokens
---@param container holdfast.JsonContainer
---@return string? fault
local function start_element(tokens, container)
  if container.closer == "]" then
    container.key = container.key + 1
    return tokens.kind == "end" and fault_at(tokens, "']' expected") or nil
  elseif tokens.kind ~= "string" then
    return fault_at(tokens, "string or '}' expected")
  elseif find(tokens.value, "\0", 1, true) then
    return fault_at(tokens, "NUL byte in object key not supported")
  end
  container.key = tokens.value
  if advance(tokens) ~= ":" then
    return fault_at(tokens, "':' expected")
  end
  advance(tokens)
end

--- Reads a scalar or an empty table, or pushes a container and returns nil.
---@param tokens holdfast.JsonTokens
---@param stack holdfast.JsonContainer[]
---@return any value
---@return string? fault
local function start_value(tokens, stack)
  local kind = tokens.kind
  if #stack == DEPTH_MAX then
    return nil, fault_at(tokens, "maximum parsing depth reached")
  elseif kind == "string" or kind == "scalar" then
    return tokens.value, nil
  elseif kind ~= "[" and kind ~= "{" then
    return nil, fault_at(tokens, kind == "invalid" and "invalid token" or "unexpected token")
  end
  local t, closer = kind == "[" and setmetatable({}, marks.LIST_META) or {}, kind == "[" and "]" or "}"
  if advance(tokens) == closer then
    return t, nil
  end
  stack[#stack + 1] = { table = t, closer = closer, key = 0 }
  return nil, start_element(tokens, stack[#stack])
end

--- Stores a value in the innermost container. Pops the container and returns its table if that was the last element.
---@param tokens holdfast.JsonTokens
---@param stack holdfast.JsonContainer[]
---@param value any
---@return table? finished
---@return string? fault
local function end_element(tokens, stack, value)
  local container, kind = stack[#stack], advance(tokens)
  container.table[container.key] = value
  if kind == "," then
    advance(tokens)
    return nil, start_element(tokens, container)
  elseif kind ~= container.closer then
    return nil, fault_at(tokens, "'" .. container.closer .. "' expected")
  end
  stack[#stack] = nil
  return container.table, nil
end

---@param text string
---@return any value never nil for valid JSON
---@return string? fault
local function read(text)
  local tokens, stack = { text = text, first = 1, after = 1, kind = "end" }, {}
  advance(tokens)
  local value, fault = start_value(tokens, stack)
  while not fault and stack[1] do
    if value == nil then
      value, fault = start_value(tokens, stack)
    else
      value, fault = end_element(tokens, stack, value)
    end
  end
  if fault then
    return nil, fault
  elseif advance(tokens) ~= "end" then
    return nil, fault_at(tokens, "end of file expected")
  end
  return value
end

return { read = read }
