--- state/serial.lua - a serialization of Lua values that keeps what JSON cannot: binary strings, any table keys, NaN,
-- shared tables and cycles. Metatables are not kept. Stored records use this format, so it must not change:
---
---     n  t  f  z           nil, true, false, state.null
---     iN;                  the integer N, in decimal
---     dN;                  the float whose 64 bits are those of the integer N
---     sN;BYTES             a string of N bytes
---     { KEY VALUE ... }    a table; it opens with [ if it is marked as a JSON array
---     rN;                  the Nth table of this text again
local core = require "state.transport"
local float_bits = require "state.float_bits"
local integers = require "state.integers"

local getmetatable, next, type = getmetatable, next, type
local concat = table.concat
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

-- `out` collects the pieces of text. `out.ids` numbers the tables written so far, from 1.
local function put(out, value, depth)
  if not is_storable(value, depth) then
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
    for key, item in next, value, nil do
      put(out, key, depth + 1)
      put(out, item, depth + 1)
    end
    out[#out + 1] = "}"
  end
end

-- Serializes values[1] to values[values.n]. Functions, threads and userdata become nil.
-- -> text, and a phrase for the first thing that was left out, if any
local function encode(values)
  local out = { ids = {}, n_tables = 0 }
  for i = 1, values.n do
    put(out, values[i], 0)
  end
  return concat(out), out.left_out
end

local take

local function take_table(input, at, into, depth)
  input.tables[#input.tables + 1] = into
  while sub(input.text, at, at) ~= "}" do
    local key, item
    at, key = take(input, at, depth + 1)
    if at then
      at, item = take(input, at, depth + 1)
    end
    if not at then
      return nil
    elseif key ~= nil and key == key then
      into[key] = item
    end
  end
  return at + 1, into
end

-- -> the position after the value at `at`, the value; nil if the text is malformed
function take(input, at, depth)
  local tag = sub(input.text, at, at)
  if tag == "n" or CONSTANTS[tag] ~= nil then
    return at + 1, CONSTANTS[tag]
  elseif (tag == "{" or tag == "[") and depth < DEPTH_MAX then
    return take_table(input, at + 1, tag == "[" and core.list({}) or {}, depth)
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

-- -> the values, with their count in `n`; nil if the text is malformed
local function decode(text)
  local input, values, at = { text = text, tables = {} }, { n = 0 }, 1
  while at and at <= #text do
    local after, value = take(input, at, 0)
    values.n = values.n + 1
    values[values.n] = value
    at = after
  end
  return at and values
end

return { encode = encode, decode = decode }
