--- state/transport/numbers.lua - numbers as text, and back. The results are those of number.c, in any locale.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"

local tonumber = tonumber
local find, format, gsub, lower, match, rep = string.find, string.format, string.gsub, string.lower, string.match, string.rep
local max, min = math.max, math.min

local INFINITY = 1 / 0
local DIGITS_MIN, DIGITS_MAX = 15, 17
local EXPONENT_MAX = 1e6 -- LuaJIT rejects exponents that are much larger.
local WORDS = { inf = INFINITY, infinity = INFINITY, nan = INFINITY - INFINITY }
local ROUNDS_TIES_UP = format("%.1g", 2.5) == "3" -- LuaJIT does. The C library and Go round them to an even digit.

local numbers = {}

--- Stock Lua 5.1 reads a point only if the locale has one. gopher-lua needs the point, and rejects an overflow.
---@param digits string
---@param exponent number
---@return number
local function scaled(digits, exponent)
  local suffix = format("e%d", max(-EXPONENT_MAX, min(exponent, EXPONENT_MAX)))
  return tonumber(digits .. suffix) or tonumber(digits .. ".0" .. suffix) or INFINITY
end

---@param text string in lower case, without a sign
---@return number?
local function read_magnitude(text)
  local whole, fraction, rest = match(text, "^(%d*)%.?(%d*)(.*)$")
  local exponent = rest == "" and "0" or match(rest, "^e([+%-]?%d+)$")
  if exponent and whole .. fraction ~= "" then
    return scaled(whole .. fraction, (tonumber(exponent) or tonumber(exponent .. ".0")) - #fraction)
  elseif find(text, "^0x%x*%.?%x*p?[+%-]?%d*$") then
    local mantissa, power = match(text, "^([^p]*)(.*)$")
    local point = (find(mantissa, ".", 1, true) or mantissa == "0x") and "" or "."
    return compat.number_with_point(mantissa .. point .. (power == "" and "p0" or power))
  end
  return WORDS[text]
end

---@param text string
---@return number? x nil unless the whole text is a number
function numbers.read_float(text)
  local sign, rest = match(lower(text), "^[ \t\n\v\f\r]*([+%-]?)(.*)$")
  local x = read_magnitude(rest)
  if x == 0 and sign == "-" then
    return tonumber("-0.0") or -x -- In gopher-lua, arithmetic never yields a negative zero.
  end
  return x and sign == "-" and -x or x
end

---@param text string
---@return holdfast.Integer? n nil unless the whole text is an integer of 64 bits
function numbers.read_integer(text)
  local sign, digits = match(text, "^[ \t\n\v\f\r]*([+%-]?)(%d+)$")
  return digits and integers.from_text(sign == "-" and sign .. digits or digits) or nil
end

---@param x number finite
---@param digits integer
---@return string
local function rounded(x, digits)
  if ROUNDS_TIES_UP and match(format("%.60e", x), "^%-?%d%." .. rep("%d", digits - 2) .. "[02468]50*e") then
    local even = gsub(format("%." .. digits + 1 .. "g", x), "5%f[e%z]", "")
    return even
  end
  local text = format("%." .. digits .. "g", x)
  return find(text, "^[%d.e+%-]*$") and text or (gsub(text, "[^%de+%-]+", "."))
end

---@param x number
---@return string text the shortest that reads back as the same float
function numbers.write_float(x)
  if x ~= x then
    return "nan"
  elseif x == INFINITY or x == -INFINITY then
    return x > 0 and "inf" or "-inf"
  end
  for digits = DIGITS_MIN, DIGITS_MAX - 1 do
    local text = rounded(x, digits)
    if numbers.read_float(text) == x then
      return text
    end
  end
  return rounded(x, DIGITS_MAX)
end

return numbers
