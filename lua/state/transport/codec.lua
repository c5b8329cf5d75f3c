--- state/transport/codec.lua - converts between Lua values and the typed bytes that a cluster stores, as value.c does.
local _ENV = require "state.runtime.standard"()
local integers = require "state.runtime.integers"
local json_reader = require "state.transport.json_reader"
local json_writer = require "state.transport.json_writer"
local marks = require "state.transport.json_marks"
local numbers = require "state.transport.numbers"

local rawequal, setmetatable, type = rawequal, setmetatable, type
local find = string.find

local NUMBER_BYTES_MAX = 31
local BOOLEANS = { ["true"] = true, ["false"] = false }

local codec = { null = marks.NULL }

---@param value any
---@return string? bytes
---@return string kind the type for VSET, or the reason why the value cannot be stored
function codec.encode(value)
  local kind = type(value)
  if kind == "string" then
    return value, "str"
  elseif integers.is_integer(value) then
    return integers.text(value), "int"
  elseif kind == "number" then
    return numbers.write_float(value), "float"
  elseif kind == "boolean" then
    return value and "true" or "false", "bool"
  elseif kind == "nil" then
    return nil, "nil cannot be stored; use delete to remove a key"
  elseif rawequal(value, marks.NULL) then
    return nil, "a userdata cannot be stored"
  elseif kind ~= "table" then
    return nil, "a " .. kind .. " cannot be stored"
  end
  local json, fault = json_writer.write(value)
  return json, json and "json" or fault --[[@as string]]
end

--- Bytes without a type are a number only if `encode` would write that number in the same way.
---@param bytes string
---@return string|number|holdfast.BigInteger
local function decode_raw(bytes)
  if #bytes > NUMBER_BYTES_MAX or not find(bytes, "^%-?%d") then
    return bytes
  end
  local n = integers.from_text(bytes)
  if n and integers.text(n) == bytes then
    return n
  end
  local x = numbers.read_float(bytes)
  return x and numbers.write_float(x) == bytes and x or bytes
end

local INVALID = { int = "an invalid integer", float = "an invalid float", bool = "an invalid boolean" }

---@param bytes string
---@param kind string
---@return any value nil if the bytes are invalid
---@return string? fault
function codec.decode(bytes, kind)
  local value, fault
  if kind == "str" then
    value = bytes
  elseif kind == "raw" then
    value = decode_raw(bytes)
  elseif kind == "int" then
    value = numbers.read_integer(bytes)
  elseif kind == "float" then
    value = numbers.read_float(bytes)
  elseif kind == "bool" then
    value = BOOLEANS[bytes]
  elseif kind == "json" then
    value, fault = json_reader.read(bytes)
  else
    fault = "a value of unknown type '" .. kind .. "'"
  end
  if value == nil then
    return nil, INVALID[kind] or fault
  end
  return value
end

--- Marks a table as an array, which matters when it is empty.
---@param t table
---@return table t
function codec.list(t)
  return setmetatable(t, marks.LIST_META)
end

return codec
