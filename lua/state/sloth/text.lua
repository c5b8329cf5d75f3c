--- state/sloth/text.lua - the text that Sloth Runner stores for a value, and the patterns of its function `keys`.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"

local format, rep = string.format, string.rep

local DIGITS_MAX = 17 -- Enough for any float.
local EXPONENT_MIN, EXPONENT_MAX = -4, 5 -- Go writes numbers outside this range with an exponent.
local SPECIAL = "^$*+?.()[]-\\" -- In a glob or in a Lua pattern.

local text = {}

--- As Go's %g: the fewest digits that convert back to the same float.
---@param x number
---@return string
local function number_text(x)
  if x ~= x then
    return "NaN"
  elseif x == compat.INFINITY or x == -compat.INFINITY then
    return x > 0 and "+Inf" or "-Inf"
  end
  local n_digits = 0
  local scientific ---@type string
  repeat
    n_digits = n_digits + 1
    scientific = format("%." .. n_digits - 1 .. "e", x):gsub("^(%-?%d)[^%de]+", "%1.") -- In any locale.
  until n_digits == DIGITS_MAX or compat.number(scientific) == x + 0.0
  local sign, first, rest, exponent = scientific:match("^(%-?)(%d)%.?(%d*)e%+?(.*)$")
  local digits, point = first .. rest, tonumber(exponent, 10) + 1
  if point <= EXPONENT_MIN or point > EXPONENT_MAX + 1 then
    return scientific
  elseif point <= 0 then
    return sign .. "0." .. rep("0", -point) .. digits
  elseif point >= #digits then
    return sign .. digits .. rep("0", point - #digits)
  end
  return sign .. digits:sub(1, point) .. "." .. digits:sub(point + 1)
end

--- The text of `set`. For a table, that is its address.
---@param value any
---@return string
function text.of_set(value)
  if type(value) == "number" then
    return number_text(value)
  end
  return value == nil and "" or tostring(value)
end

--- The text of `set_with_ttl`, which is Go's notation of a map for a table. Only string keys are kept.
---@param value any
---@return string
function text.of_set_with_ttl(value)
  if type(value) ~= "table" or integers.is_big(value) then
    return value == nil and "<nil>" or text.of_set(value)
  end
  local items = {}
  for key in pairs(value) do
    if type(key) == "string" then
      items[#items + 1] = key
    end
  end
  table.sort(items)
  for i, key in ipairs(items) do
    items[i] = key .. ":" .. text.of_set_with_ttl(value[key])
  end
  return "map[" .. table.concat(items, " ") .. "]"
end

--- Translates a prefix with the rules of SQLite's LIKE: `_` is any character, `%` is any text, and the case of ASCII
--- letters is ignored.
---@param prefix string
---@return string glob matches at least those keys
---@return string pattern a Lua pattern that matches exactly those keys
function text.like(prefix)
  local glob, pattern = "", "^"
  for i = 1, #prefix do
    local c = prefix:sub(i, i)
    local in_glob, in_pattern = c, c
    if c == "_" then
      in_glob, in_pattern = "?*", "[^\128-\191][\128-\191]*"
    elseif c == "%" then
      in_glob, in_pattern = "*", ".-"
    elseif c:find("[A-Za-z]") then
      in_glob = "[" .. c:lower() .. c:upper() .. "]"
      in_pattern = in_glob
    elseif SPECIAL:find(c, 1, true) then
      in_glob, in_pattern = "\\" .. c, "%" .. c
    end
    glob = glob .. in_glob
    pattern = pattern .. in_pattern
  end
  return glob .. "*", pattern
end

return text
