--- state/transport/unicode.lua - checks and writes UTF-8, for JSON. Source: RFC 3629.
local _ENV = require "state.runtime.standard"()
local byte, char, find, floor = string.byte, string.char, string.find, math.floor

local unicode = {}

--- The second byte has a narrower range after these first bytes, which excludes overlong forms, surrogates and code
--- points beyond U+10FFFF.
local SECOND_MIN, SECOND_MAX = { [0xE0] = 0xA0, [0xF0] = 0x90 }, { [0xED] = 0x9F, [0xF4] = 0x8F }

---@param text string
---@param at integer the position of a byte of 128 or more
---@return integer? after the position after the character; nil if the character is invalid
function unicode.skip(text, at)
  local first = byte(text, at)
  if first < 0xC2 or first > 0xF4 then
    return nil
  end
  local after = at + (first < 0xE0 and 2 or first < 0xF0 and 3 or 4)
  local low, high = SECOND_MIN[first] or 0x80, SECOND_MAX[first] or 0xBF
  for i = at + 1, after - 1 do
    local following = byte(text, i)
    if not following or following < low or following > high then
      return nil
    end
    low, high = 0x80, 0xBF
  end
  return after
end

---@param text string
---@return boolean
function unicode.is_valid(text)
  local at = find(text, "[\128-\255]")
  while at do
    local after = unicode.skip(text, at)
    if not after then
      return false
    end
    at = find(text, "[\128-\255]", after)
  end
  return true
end

---@param code integer a code point
---@return string
function unicode.char(code)
  if code < 0x80 then
    return char(code)
  end
  local tail, room = "", 0x40 -- `room` counts the values that fit in the first byte.
  repeat
    tail = char(0x80 + code % 0x40) .. tail
    code = floor(code / 0x40)
    room = floor(room / 2)
  until code < room
  return char(0x100 - 2 * room + code) .. tail
end

return unicode
