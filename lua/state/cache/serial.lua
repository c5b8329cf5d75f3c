--- state/cache/serial.lua - a serialization of Lua values that keeps what JSON cannot: binary strings, any table keys, NaN,
-- shared tables and cycles. Metatables are not kept. Stored records use this format, so it must not change:
---
---     n  t  f  z           nil, true, false, state.null
---     iN;                  the integer N, in decimal
---     dN;                  the float whose 64 bits are those of the integer N
---     sN;BYTES             a string of N bytes
---     { KEY VALUE ... }    a table; it opens with [ if it is marked as a JSON array
---     rN;                  the Nth table of this text again
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local float_bits = require "state.runtime.float_bits"
local integers = require "state.runtime.integers"
local pieces = require "state.transport.pieces"

local getmetatable, next, type = getmetatable, next, type
local remove = table.remove
local format, match, sub = string.format, string.match, string.sub

local DEPTH_MAX = 1000 -- Tables inside tables.
local TOO_DEEP = format("tables nested more than %d levels deep", DEPTH_MAX)
local LIST_META = getmetatable(core.list({}))
local CONSTANTS = { t = true, f = false, z = core.null }

local function is_storable(value, depth)
  local kind = type(value)
  return kind == "nil" or kind == "boolean" or kind == "number" or kind == "string" or value == core.null
    or kind == "table" and depth < DEPTH_MAX
end

local function scalar_text(value)
  if type(value) == "string" then
    return format("s%d;", #value) .. value
  elseif integers.is_integer(value) then
    return "i" .. integers.text(value) .. ";"
  elseif type(value) == "number" then
    return "d" .. integers.text(float_bits.to_integer(value)) .. ";"
  end
  return value == nil and "n" or value == true and "t" or value == false and "f" or "z"
end

--- Writes a value. Of a new table it writes only the opening, and adds the table's keys and values to `out.open`.
---@param out table the pieces of text; `out.ids` numbers the tables written so far, from 1
---@param value any
local function put(out, value)
  if not is_storable(value, #out.open) then
    out.left_out = out.left_out or type(value) == "table" and TOO_DEEP or "a " .. type(value)
    out[#out + 1] = "n"
  elseif type(value) ~= "table" or value == core.null or integers.is_big(value) then
    out[#out + 1] = scalar_text(value)
  elseif out.ids[value] then
    out[#out + 1] = format("r%d;", out.ids[value])
  else
    out.n_tables = out.n_tables + 1
    out.ids[value] = out.n_tables
    out[#out + 1] = getmetatable(value) == LIST_META and "[" or "{"
    local contents = { n_written = 0 }
    for key, item in next, value, nil do
      contents[#contents + 1] = key
      contents[#contents + 1] = item
    end
    out.open[#out.open + 1] = contents
  end
end

--- Writes the rest of the open tables. Nothing here recurses, because gopher-lua allows only 256 nested calls.
---@param out table
local function finish_tables(out)
  while out.open[1] do
    local contents = out.open[#out.open]
    if contents.n_written < #contents then
      contents.n_written = contents.n_written + 1
      put(out, contents[contents.n_written])
    else
      out[#out + 1] = "}"
      remove(out.open)
    end
  end
end

-- Serializes values[1] to values[values.n]. Functions, threads and userdata become nil.
-- -> text, and a phrase for the first thing that was left out, if any
local function encode(values)
  local out = { ids = {}, n_tables = 0, open = {} }
  for i = 1, values.n do
    put(out, values[i])
    finish_tables(out)
  end
  return pieces.join(out, #out), out.left_out
end

--- Reads the value at `at`. Of a new table it reads only the opening, and adds the table to `input.open`.
---@param input table
---@param at integer
---@return integer? after the position after what was read; nil if the text is malformed
---@return any value
local function take(input, at)
  local tag = sub(input.text, at, at)
  if tag == "n" or CONSTANTS[tag] ~= nil then
    return at + 1, CONSTANTS[tag]
  elseif (tag == "{" or tag == "[") and #input.open < DEPTH_MAX then
    local into = tag == "[" and core.list({}) or {}
    input.tables[#input.tables + 1] = into
    input.open[#input.open + 1] = { into = into, has_key = false }
    return at + 1, into
  end
  local digits, after = match(input.text, "^(%-?%d+);()", at + 1)
  local n = digits and integers.from_text(digits)
  if not n then
    return nil
  elseif tag == "i" then
    return after, n
  elseif tag == "d" then
    return after, float_bits.to_float(n)
  elseif tag == "s" and type(n) == "number" and n >= 0 and n <= #input.text - after + 1 then
    return after + n, sub(input.text, after, after + n - 1)
  elseif tag == "r" and input.tables[n] then
    return after, input.tables[n]
  end
  return nil
end

--- Adds the next key or value to an open table.
---@param parent table an item of `input.open`
---@param value any
local function add_to(parent, value)
  if not parent.has_key then
    parent.key = value
  elseif parent.key ~= nil and parent.key == parent.key then
    parent.into[parent.key] = value
  end
  parent.has_key = not parent.has_key
end

-- -> the values, with their count in `n`; nil if the text is malformed
local function decode(text)
  local input, values, at = { text = text, tables = {}, open = {} }, { n = 0 }, 1
  while at <= #text do
    local parent = input.open[#input.open]
    if parent and not parent.has_key and sub(text, at, at) == "}" then
      remove(input.open)
      at = at + 1
    else
      local after, value = take(input, at)
      if not after then
        return nil
      elseif parent then
        add_to(parent, value)
      else
        values.n = values.n + 1
        values[values.n] = value
      end
      at = after
    end
  end
  return not input.open[1] and values or nil
end

return { encode = encode, decode = decode }
