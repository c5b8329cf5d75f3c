--- state/transport/json_tokens.lua - splits JSON into tokens. Errors have the wording of jansson, which table.c uses.
local _ENV = require "state.runtime.standard"()
local integers = require "state.runtime.integers"
local marks = require "state.transport.json_marks"
local numbers = require "state.transport.numbers"
local pieces = require "state.transport.pieces"
local unicode = require "state.transport.unicode"

local tonumber = tonumber
local byte, find, format, match, sub = string.byte, string.find, string.format, string.match, string.sub

local INFINITY = 1 / 0
local NOT_PLAIN = "[^ !#-Z^-\127%[%]]"
local QUOTE, BACKSLASH, NEWLINE = 34, 92, 10
local IS_SPACE = { [" "] = true, ["\t"] = true, ["\n"] = true, ["\r"] = true }
local IS_PUNCTUATION = { ["{"] = true, ["}"] = true, ["["] = true, ["]"] = true, [":"] = true, [","] = true }
local ESCAPES = { b = "\b", f = "\f", n = "\n", r = "\r", t = "\t", ["/"] = "/", ['"'] = '"', ["\\"] = "\\" }
local WORDS = { ["true"] = true, ["false"] = false, null = marks.NULL }

--- The kinds of token are the punctuation marks, and:
---   "string", "scalar"  with a value
---   "invalid"           the reader chooses the message
---   "error"             the value is the message
---   "end"
---@alias holdfast.JsonKind string

---@param text string
---@param at integer the position of a backslash that "u" follows
---@return string? character
---@return integer after
---@return string? fault
local function unicode_escape(text, at)
  local digits = match(sub(text, at + 2, at + 5), "^%x*")
  if #digits < 4 then
    return nil, at + 3 + #digits, "invalid escape"
  end
  local code = tonumber(digits, 16)
  if code < 0xD800 or code > 0xDFFF then
    return unicode.char(code), at + 6, nil
  end
  local low_digits = code < 0xDC00 and match(sub(text, at + 6, at + 11), "^\\u(%x%x%x%x)$")
  local low = low_digits and tonumber(low_digits, 16)
  if not low then
    return "", at + 6, format("invalid Unicode '\\u%04X'", code)
  elseif low < 0xDC00 or low > 0xDFFF then
    return "", at + 12, format("invalid Unicode '\\u%04X\\u%04X'", code, low)
  end
  return unicode.char(0x10000 + (code - 0xD800) * 0x400 + low - 0xDC00), at + 12, nil
end

--- Reads an escape, or a character beyond ASCII. A fault that comes with a character is reported at the string's end.
---@param text string
---@param at integer
---@return string? character
---@return integer after
---@return string? fault
local function special(text, at)
  local code = byte(text, at)
  if code == BACKSLASH then
    local letter = sub(text, at + 1, at + 1)
    if letter == "u" then
      return unicode_escape(text, at)
    end
    return ESCAPES[letter], at + 2, not ESCAPES[letter] and "invalid escape" or nil
  elseif code < 0x80 then
    return nil, at, code == NEWLINE and "unexpected newline" or format("control character 0x%x", code)
  end
  local after = unicode.skip(text, at)
  if not after then
    return nil, at, format("unable to decode byte 0x%x", code)
  end
  return sub(text, at, after - 1), after, nil
end

---@param text string
---@param from integer the position after the opening quote
---@return holdfast.JsonKind kind
---@return integer after
---@return string value
local function string_token(text, from)
  local at = find(text, NOT_PLAIN, from)
  if at and byte(text, at) == QUOTE then
    return "string", at + 1, sub(text, from, at - 1)
  end
  local parts, n, first_fault = {}, 0, nil
  while at and byte(text, at) ~= QUOTE do
    local character, after, fault = special(text, at)
    if not character then
      return "error", after, fault --[[@as string]]
    end
    n, first_fault = n + 1, first_fault or fault
    parts[n] = sub(text, from, at - 1) .. character
    from, at = after, find(text, NOT_PLAIN, after)
  end
  if not at then
    return "error", #text + 1, "premature end of input"
  end
  parts[n + 1] = sub(text, from, at - 1)
  return first_fault and "error" or "string", at + 1, first_fault or pieces.join(parts, n + 1)
end

--- A whole number that does not fit in 64 bits becomes the nearest float.
---@param text string
---@param first integer
---@return holdfast.JsonKind kind
---@return integer after
---@return any value
local function number_token(text, first)
  local sign, whole = match(text, "^(%-?)(%d*)", first)
  local after = first + #sign + #whole
  if whole == "" or #whole > 1 and sub(whole, 1, 1) == "0" then
    return "invalid", first + #sign + (whole == "" and 0 or 1), nil
  end
  local following = sub(text, after, after)
  local fraction = following == "." and match(text, "^%.%d*", after) or ""
  if fraction == "." then
    return "invalid", after + 1, nil
  end
  local exponent = (following == "." or following == "e" or following == "E")
    and match(text, "^[eE][+%-]?%d*", after + #fraction) or ""
  after = after + #fraction + #exponent
  if exponent ~= "" and not find(exponent, "%d$") then
    return "invalid", after, nil
  end
  local literal = sub(text, first, after - 1)
  local value = fraction == "" and exponent == "" and integers.from_text(literal) or numbers.read_float(literal)
  if value == INFINITY or value == -INFINITY then
    return "error", after, "real number overflow"
  end
  return "scalar", after, value
end

---@param text string
---@param first integer
---@return holdfast.JsonKind kind
---@return integer after
---@return any value
local function other_token(text, first)
  local word, code = match(text, "^[A-Za-z]+", first), byte(text, first)
  if word then
    return WORDS[word] == nil and "invalid" or "scalar", first + #word, WORDS[word]
  elseif code < 0x80 then
    return "invalid", first + 1, nil
  end
  local character, after, fault = special(text, first)
  return character and "invalid" or "error", after, fault
end

---@class holdfast.JsonTokens
---@field text string
---@field first integer where the current token starts
---@field after integer where the current token has ended
---@field kind holdfast.JsonKind
---@field value any

--- Moves to the next token.
---@param tokens holdfast.JsonTokens
---@return holdfast.JsonKind
local function advance(tokens)
  local text, first = tokens.text, tokens.after
  local c = sub(text, first, first)
  while IS_SPACE[c] do
    first = first + 1
    c = sub(text, first, first)
  end
  local kind, after, value
  if IS_PUNCTUATION[c] then
    kind, after = c, first + 1
  elseif c == '"' then
    kind, after, value = string_token(text, first + 1)
  elseif c == "" then
    kind, after = "end", first
  elseif find("-0123456789", c, 1, true) then
    kind, after, value = number_token(text, first)
  else
    kind, after, value = other_token(text, first)
  end
  tokens.first, tokens.after, tokens.kind, tokens.value = first, after, kind, value
  return kind
end

return { advance = advance }
