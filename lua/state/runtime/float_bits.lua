--- state/runtime/float_bits.lua - converts between a float and the signed integer that has the same 64 bits (IEEE 754).
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"

local floor, format, sub = math.floor, string.format, string.sub
local frexp, ldexp = rawget(math, "frexp"), rawget(math, "ldexp")
local pack, unpack = rawget(string, "pack"), rawget(string, "unpack")

local WORD = 2 ^ 32
local HIDDEN_BIT = 2 ^ 52
local HIGH_FRACTION = 2 ^ 20 -- The high word has 20 bits of the fraction.
local EXPONENT_SPECIAL = 2047 -- Infinity and NaN.
local BIAS = 1075 -- A normal float is (HIDDEN_BIT + fraction) * 2 ^ (exponent - BIAS).
local SIGN_BIT = assert(integers.from_text("-9223372036854775808"))

---@param x number not negative
---@return number exponent
---@return number fraction
local function fields_of(x)
  if x ~= x or x == compat.INFINITY then
    return EXPONENT_SPECIAL, x ~= x and HIDDEN_BIT / 2 or 0
  elseif x < ldexp(HIDDEN_BIT, 1 - BIAS) then
    return 0, ldexp(x, BIAS - 1)
  end
  local mantissa, exponent = frexp(x)
  return exponent + BIAS - 53, ldexp(mantissa, 53) - HIDDEN_BIT
end

-- Both conversions work on six decimal digits at a time, so that no intermediate result exceeds 2^53.

---@param x number
---@return holdfast.Integer
local function to_integer(x)
  if integers.ARE_NATIVE then
    local bits = unpack("<i8", pack("<d", x))
    return bits
  end
  local exponent, fraction = fields_of(math.abs(x))
  local high = exponent * HIGH_FRACTION + floor(fraction / WORD)
  local rest = high % 1e6 * WORD + fraction % WORD
  local millions = floor(high / 1e6) * WORD + floor(rest / 1e6)
  local bits = assert(integers.from_text(format("%.0f%06.0f", millions, math.abs(rest % 1e6))))
  return (x < 0 or 1 / x < 0) and SIGN_BIT + bits or bits
end

---@param bits holdfast.Integer
---@return number
local function to_float(bits)
  if integers.ARE_NATIVE then
    local x = unpack("<d", pack("<i8", bits))
    return x
  end
  local is_negative = integers.less(bits, 0)
  local digits = "0000000" .. integers.text(is_negative and bits - SIGN_BIT or bits)
  local millions = tonumber(sub(digits, 1, #digits - 6))
  local rest = millions % WORD * 1e6 + tonumber(sub(digits, #digits - 5))
  local high = floor(millions / WORD) * 1e6 + floor(rest / WORD)
  local exponent, fraction = floor(high / HIGH_FRACTION), high % HIGH_FRACTION * WORD + rest % WORD
  local x = exponent == 0 and ldexp(fraction, 1 - BIAS) or ldexp(HIDDEN_BIT + fraction, exponent - BIAS)
  if exponent == EXPONENT_SPECIAL and fraction > 0 then
    return x - x -- NaN, because x is infinite.
  end
  return is_negative and -x or x
end

return { to_integer = to_integer, to_float = to_float }
