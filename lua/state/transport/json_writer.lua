--- state/transport/json_writer.lua - writes a table as JSON, with the bytes and the error messages of table.c.
--
-- The writer keeps its own stack of tables, because gopher-lua allows only 256 nested calls.
local _ENV = require "state.runtime.standard"()
local integers = require "state.runtime.integers"
local marks = require "state.transport.json_marks"
local numbers = require "state.transport.numbers"
local pieces = require "state.transport.pieces"
local unicode = require "state.transport.unicode"

local getmetatable, next, rawequal, rawget, type = getmetatable, next, rawequal, rawget, type
local byte, find, format, sub, sort = string.byte, string.find, string.format, string.sub, table.sort

local DEPTH_MAX, BYTES_MAX = 128, 64 * 1024 * 1024
local PARTS_MAX = 4096 -- Small strings take much memory, so this many are joined at a time.
local INFINITY = 1 / 0
local NOT_PLAIN, NEEDS_ESCAPE = "[^ !#-Z^-~%[%]]", "[^ !#-Z^-\255%[%]]"

local ESCAPES = { [8] = "\\b", [9] = "\\t", [10] = "\\n", [12] = "\\f", [13] = "\\r", [34] = '\\"', [92] = "\\\\" }

--- gopher-lua's gsub takes quadratic time, so this function does without it.
---@param text string
---@return string? json
---@return string? fault
local function string_text(text)
  if not find(text, NOT_PLAIN) then
    return '"' .. text .. '"'
  elseif not unicode.is_valid(text) then
    return nil, "the table contains a string that is not valid UTF-8"
  end
  local parts, n, from, at = { '"' }, 1, 1, find(text, NEEDS_ESCAPE)
  while at do
    local code = byte(text, at)
    n = n + 1
    parts[n] = sub(text, from, at - 1) .. (ESCAPES[code] or format("\\u%04X", code))
    from = at + 1
    at = find(text, NEEDS_ESCAPE, from)
  end
  parts[n + 1] = sub(text, from) .. '"'
  return pieces.join(parts, n + 1)
end

---@param x number
---@return string? json
---@return string? fault
local function float_text(x)
  if x ~= x then
    return nil, "the table contains NaN, which cannot be stored"
  elseif x == INFINITY or x == -INFINITY then
    return nil, "the table contains infinity, which cannot be stored"
  end
  local text = numbers.write_float(x)
  return find(text, "[.e]") and text or text .. ".0"
end

---@param value any
---@return string? json
---@return string? fault both results are nil for a table that has to be entered
local function scalar_text(value)
  local kind = type(value)
  if kind == "string" then
    return string_text(value)
  elseif integers.is_integer(value) then
    return integers.text(value)
  elseif kind == "number" then
    return float_text(value)
  elseif kind == "boolean" then
    return value and "true" or "false"
  elseif rawequal(value, marks.NULL) then
    return "null"
  elseif kind ~= "table" then
    return nil, format("the table contains a %s, which cannot be stored", kind == "cdata" and "userdata" or kind)
  end
end

--- The order of strings in locales whose `<` does not compare bytes.
---@param a string
---@param b string
---@return boolean
local function bytes_less(a, b)
  local at = 1
  while at <= #a and byte(a, at) == byte(b, at) do
    at = at + 1
  end
  return (byte(a, at) or -1) < (byte(b, at) or -1)
end

---@class holdfast.JsonFrame
---@field table table
---@field names string[]? the sorted keys of an object; nil for an array
---@field n integer
---@field done integer how many of the n elements have been started

---@param t table
---@return holdfast.JsonFrame? frame
---@return string? fault
local function frame_new(t)
  local names, n_names, n_items, last = {}, 0, 0, 0
  for key in next, t, nil do
    if type(key) == "string" then
      n_names = n_names + 1
      names[n_names] = key
    elseif type(key) == "number" and key >= 1 and integers.is_integer(key) then
      n_items, last = n_items + 1, key > last and key or last
    else
      return nil, "table keys must be strings or consecutive integers from 1"
    end
  end
  if n_names > 0 and n_items > 0 then
    return nil, "the table mixes string keys and integer keys; use only one kind"
  elseif last ~= n_items then
    return nil, "the array has holes; its keys must be consecutive integers from 1"
  elseif n_items > 0 or n_names == 0 and rawequal(getmetatable(t), marks.LIST_META) then
    return { table = t, n = n_items, done = 0 }
  elseif "a" < "B" then
    sort(names, bytes_less)
  else
    sort(names)
  end
  return { table = t, names = names, n = n_names, done = 0 }
end

---@param stack holdfast.JsonFrame[]
---@param t table
---@return string? bracket
---@return string? fault
local function enter(stack, t)
  for i = 1, #stack do
    if rawequal(stack[i].table, t) then
      return nil, "the table contains a cycle, which cannot be stored"
    end
  end
  if #stack == DEPTH_MAX then
    return nil, "tables are nested too deeply (limit: 128 levels)"
  end
  local frame, fault = frame_new(t)
  if not frame then
    return nil, fault
  end
  stack[#stack + 1] = frame
  return frame.names and "{" or "["
end

--- The next piece of the innermost table: an element with its comma and name, or the closing bracket.
---@param stack holdfast.JsonFrame[]
---@return string? json
---@return string? fault
local function step(stack)
  local frame = stack[#stack]
  if frame.done == frame.n then
    stack[#stack] = nil
    return frame.names and "}" or "]"
  end
  frame.done = frame.done + 1
  local before, name = frame.done > 1 and "," or "", frame.names and frame.names[frame.done]
  if name then
    local quoted, fault = string_text(name)
    if find(name, "\0", 1, true) then
      return nil, "a table key contains a NUL byte"
    elseif not quoted then
      return nil, fault
    end
    before = before .. quoted .. ":"
  end
  local value = rawget(frame.table, name or frame.done)
  local text, fault = scalar_text(value)
  if not text and not fault then
    text, fault = enter(stack, value)
  end
  return text and before .. text, fault
end

--- Calls no metamethods.
---@param t table
---@return string? json
---@return string? fault
local function write(t)
  local stack, chunks, parts, n, size = {}, {}, {}, 0, 0
  local text, fault = enter(stack, t)
  while text do
    n, size = n + 1, size + #text
    parts[n] = text
    if size > BYTES_MAX then
      return nil, "the table is too large as JSON (limit: 64 MiB)"
    elseif n == PARTS_MAX or not stack[1] then
      chunks[#chunks + 1], n = pieces.join(parts, n), 0
    end
    if not stack[1] then
      return pieces.join(chunks, #chunks)
    end
    text, fault = step(stack)
  end
  return nil, fault
end

return { write = write }
