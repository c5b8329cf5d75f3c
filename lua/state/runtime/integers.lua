--- state/runtime/integers.lua - 64-bit integers on every Lua version.
--
-- Lua 5.1, LuaJIT and gopher-lua have only floats, which hold whole numbers exactly up to 2^53. An integer beyond that
-- range is a big integer there: a table that keeps the decimal text. Lua 5.3 and 5.4 never see a big integer.
local _ENV = require "state.runtime.standard"()
local error, getmetatable, setmetatable, tonumber, tostring, type = error, getmetatable, setmetatable, tonumber, tostring, type
local format, match, sub = string.format, string.match, string.sub
local abs, floor = math.abs, math.floor
local math_type, tointeger = rawget(math, "type"), rawget(math, "tointeger")

local EXACT_MAX = 2 ^ 53
local EXACT_MAX_DIGITS = "9007199254740992"
local DIGITS_MAX = { [""] = "9223372036854775807", ["-"] = "9223372036854775808" } -- By sign.
local BASE = 1e9 -- Arithmetic splits an integer into two parts: high * BASE + low.

---@class holdfast.BigInteger
---@field text string the decimal digits, after a minus sign if the integer is negative
---@operator add(holdfast.Integer): holdfast.Integer
---@operator sub(holdfast.Integer): holdfast.Integer
---@operator unm: holdfast.Integer

---@alias holdfast.Integer integer|holdfast.BigInteger

local meta = { __name = "holdfast.BigInteger" }

local integers = { meta = meta, ARE_NATIVE = math_type ~= nil, EXACT_MAX = EXACT_MAX }

---@param value any
---@return boolean
function integers.is_big(value)
  return type(value) == "table" and getmetatable(value) == meta
end

--- Is the value stored as an integer?
---@param value any
---@return boolean
function integers.is_integer(value)
  if type(value) ~= "number" then
    return integers.is_big(value)
  elseif math_type then
    return math_type(value) == "integer"
  end
  return value == floor(value) and abs(value) <= EXACT_MAX
end

--- Converts a number without a fraction, such as 600 / 60, to an integer.
---@param value any
---@return integer? n nil for any other value, including a big integer
function integers.whole(value)
  if type(value) ~= "number" then
    return nil
  elseif tointeger then
    return tointeger(value)
  end
  return integers.is_integer(value) and value or nil --[[@as integer?]]
end

---@param n holdfast.Integer|number
---@return string decimal
function integers.text(n)
  if type(n) == "table" then
    return n.text
  elseif math_type then
    return format("%d", n)
  end
  return n == 0 and "0" or format("%.0f", n)
end

---@param digits string without leading zeros
---@param limit string
---@return boolean
local function exceeds(digits, limit)
  return #digits > #limit or #digits == #limit and digits > limit
end

---@param text string
---@return holdfast.Integer? n nil unless the text is a decimal integer of 64 bits
function integers.from_text(text)
  local sign, digits = match(text, "^(%-?)0*(%d+)$")
  if not digits or exceeds(digits, DIGITS_MAX[sign]) then
    return nil
  elseif not math_type and exceeds(digits, EXACT_MAX_DIGITS) then
    return setmetatable({ text = sign .. digits }, meta)
  end
  return digits == "0" and 0 or tonumber(sign .. digits) --[[@as integer]]
end

---@param n holdfast.Integer
---@return number high
---@return number low both have the sign of n
local function split(n)
  if not integers.is_integer(n) then
    error(format("a big integer can only be combined with an integer, not with %s", tostring(n)), 3)
  end
  local sign, digits = match(integers.text(n), "^(%-?)(%d+)$")
  local factor = sign == "-" and -1 or 1
  local high = #digits > 9 and tonumber(sub(digits, 1, #digits - 9)) or 0
  return factor * high, factor * tonumber(#digits > 9 and sub(digits, #digits - 8) or digits)
end

---@param high number
---@param low number
---@return holdfast.Integer? n nil if the integer does not fit in 64 bits
local function join(high, low)
  local factor = high * BASE + low < 0 and -1 or 1
  local carry = floor(factor * low / BASE)
  local digits = format("%.0f%09.0f", abs(factor * high + carry), abs(factor * low - carry * BASE))
  return integers.from_text((factor < 0 and "-" or "") .. digits)
end

--- Adds exactly.
---@param a holdfast.Integer
---@param b holdfast.Integer
---@return holdfast.Integer? sum nil if the sum does not fit in 64 bits
function integers.add(a, b)
  local a_high, a_low = split(a)
  local b_high, b_low = split(b)
  return join(a_high + b_high, a_low + b_low)
end

--- Compares integers of either kind. The operator `<` cannot compare a big integer with a number.
---@param a holdfast.Integer
---@param b holdfast.Integer
---@return boolean
function integers.less(a, b)
  if type(a) == "number" and type(b) == "number" then
    return a < b
  end
  local a_high, a_low = split(a)
  local b_high, b_low = split(b)
  return a_high < b_high or a_high == b_high and a_low < b_low
end

---@param n holdfast.Integer?
---@return holdfast.Integer
local function in_range(n)
  return n or error("the result does not fit in 64 bits", 3)
end

meta.__tostring = integers.text
meta.__lt = integers.less

---@param a holdfast.BigInteger
---@param b holdfast.BigInteger
---@return boolean
function meta.__eq(a, b)
  return a.text == b.text
end

---@param a holdfast.Integer
---@param b holdfast.Integer
---@return boolean
function meta.__le(a, b)
  return not integers.less(b, a)
end

---@param a any
---@param b any
---@return string
function meta.__concat(a, b)
  return (integers.is_big(a) and a.text or a) .. (integers.is_big(b) and b.text or b)
end

---@param a holdfast.Integer
---@param b holdfast.Integer
---@return holdfast.Integer
function meta.__add(a, b)
  local sum = in_range(integers.add(a, b))
  return sum
end

---@param a holdfast.Integer
---@param b holdfast.Integer
---@return holdfast.Integer
function meta.__sub(a, b)
  local a_high, a_low = split(a)
  local b_high, b_low = split(b)
  local difference = in_range(join(a_high - b_high, a_low - b_low))
  return difference
end

---@param a holdfast.BigInteger
---@return holdfast.Integer
function meta.__unm(a)
  return meta.__sub(0, a)
end

return integers
