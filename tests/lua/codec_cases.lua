--- codec_cases.lua - seeded inputs for a value codec. `run(codec)` describes each input and its results in one line.
-- The lines are the same in Lua 5.1 and in gopher-lua, so that one can check the other.
local integers = require "state.runtime.integers"

local SEED, ROUNDS = 20240611, 250
local INFINITY = 1 / 0

local random_state
local function random(n)
  random_state = random_state * 48271 % 2147483647
  return random_state % n + 1
end

local function one_of(list)
  return list[random(#list)]
end

local function describe(codec, value, depth)
  if type(value) == "string" then
    return "'" .. value:sub(1, 600):gsub("[^ -~]", function(c) return "<" .. c:byte() .. ">" end) .. "'" .. #value
  elseif value ~= value or value == INFINITY or value == -INFINITY then
    return value ~= value and "NaN" or value > 0 and "+infinity" or "-infinity"
  elseif integers.is_integer(value) then
    return type(value) .. " " .. integers.text(value) .. (value == 0 and 1 / value < 0 and " negative" or "")
  elseif type(value) == "number" then
    return string.format("float %.17g", value)
  elseif value == codec.null then
    return "null"
  elseif type(value) ~= "table" or depth == 6 then
    return type(value) == "boolean" and tostring(value) or type(value)
  end
  local parts = {}
  for k, v in pairs(value) do
    parts[#parts + 1] = describe(codec, k, depth + 1) .. "=" .. describe(codec, v, depth + 1)
  end
  table.sort(parts)
  return (getmetatable(value) == getmetatable(codec.list({})) and "list{" or "{") .. table.concat(parts, ",") .. "}"
end

local INTEGERS = { "0", "-1", "7", "2147483648", "9007199254740992", "9007199254740993", "-9007199254740993",
  "9223372036854775807", "-9223372036854775808" }
local FLOATS = { 0.1, -2.5, 1 / 3, 1e15, 1e16, 1e21, 1e300, 1e-5, 1e-4, 5e-324, 1.7976931348623157e308, 2 ^ 63, 2 ^ 53 + 2,
  2 ^ 50 + 0.25, 2 ^ 50 + 0.75, 2 ^ 49 + 0.25, 2 ^ -25, INFINITY, -INFINITY, INFINITY - INFINITY }
local TEXTS = { "a", "B", "key", "", " ", '"', "\\", "/", "\n", "\t\r\b\f", "\1", "\31", "\127", "[]^", "é", "€", "😀", "\244\143\191\191" }
local BAD_TEXTS = { "\0", "\128", "\192\128", "\237\160\128", "\244\144\128\128", "\226\130", "\224\159\191", "\255" }
local NUMBER_PIECES = { "0", "1", "5", "007", "-", "+", ".", "e", "E", "e+", "e-", " ", "25", "308", "999", "inf", "nan", "x",
  "9223372036854775807", "9223372036854775808", "9007199254740993" }
local JSON_PIECES = { "{", "}", "[", "]", ",", ":", '"', "\\", " ", "\n", "\1", "-", "0", "1", ".", "e", "true", "nul", "null", "x",
  "\\u", "\\u0000", "\\u00e9", "\\ud83d", "\\ude00", "\\/", "1e999" }
local JSON_TEXTS = { "", " 1 ", "-0", "-0.0", "1E2", "1e-999", "[1,]", '{"a":1,}', '{"a":1,"a":2}', '"\\ud83d\\ude00\\u20ac"', '"\\ud83d\\u0041"',
  "[99999999999999999999,-9223372036854775809,9223372036854775807]", '{"\\u0000":1}', '"\255"', "[é]", "[false]", "false", "null" }

local function random_text()
  local text = ""
  for _ = 1, random(4) do
    text = text .. one_of(random(40) == 1 and BAD_TEXTS or TEXTS)
  end
  return text
end

local function random_float()
  local x = random(2 ^ 26 - 1) * 2 ^ 26 + random(2 ^ 26 - 1) + 0.0
  for _ = 1, random(3) == 1 and random(40) or 0 do
    x = random(2) == 1 and x * 2 ^ 20 or x / 2 ^ 40
  end
  return one_of({ x / 2 ^ random(8), x / 2 ^ random(70), -x, random(100000) / 100 })
end

local function random_value(codec, depth)
  local kind = random(depth < 3 and 9 or 6)
  if kind <= 6 then
    return one_of({ random_text(), integers.from_text(one_of(INTEGERS)), random_float(), random(5) == 1 and one_of(FLOATS), true, codec.null })
  end
  local t = random(4) == 1 and codec.list({}) or {}
  for i = 1, random(5) - 1 do
    t[kind == 7 and i or random_text()] = random_value(codec, depth + 1)
  end
  return t
end

local function nested(depth)
  local t = {}
  for _ = 2, depth do
    t = { t }
  end
  return t
end

local function special_values()
  local cycle, shared, long = {}, {}, {}
  cycle.inner = { cycle }
  for i = 1, 5000 do
    long[i] = i
  end
  return { cycle, { shared, shared }, long, { ("\n"):rep(3000) }, nested(128), nested(129), { 1, nil, 3 }, { 1, a = 2 }, { [0] = 1 },
    { [1.5] = 1 }, { [true] = 1 }, { print }, { coroutine.create(nested) }, { io.stdout }, print, io.stdout,
    setmetatable({}, { __index = { 1 } }) }
end

local function run(codec)
  local lines = {}
  local function record(what, input, first, second)
    lines[#lines + 1] = what .. " " .. describe(codec, input, 0) .. " -> " .. describe(codec, first, 0) .. ", " .. describe(codec, second, 0)
    return first, second
  end
  local function decode(bytes, kind)
    record("decode " .. kind, bytes, codec.decode(bytes, kind))
  end
  local function round_trip(value, label)
    local bytes, kind = record("encode", label or value, codec.encode(value))
    if bytes and not label then
      decode(bytes, kind)
      decode(bytes, "raw")
    end
    return kind == "json" and bytes
  end

  random_state = SEED
  round_trip(nil)
  for i, value in ipairs(special_values()) do
    round_trip(value, "special value " .. i)
  end
  for _, x in ipairs(FLOATS) do
    round_trip(x)
    round_trip({ x })
  end
  for _, text in ipairs(JSON_TEXTS) do
    decode(text, "json")
  end
  for depth = 2048, 2049 do
    decode(("["):rep(depth) .. ("]"):rep(depth), "json")
  end
  for _, text in ipairs({ "true", "false", "TRUE", "", "0x10", "0x1.8p1", "-Infinity", "1e99999999999999999999" }) do
    for _, kind in ipairs({ "bool", "int", "float", "raw", "str", "other" }) do
      decode(text, kind)
    end
  end
  for _ = 1, ROUNDS do
    round_trip(random_float())
    local number = one_of(NUMBER_PIECES) .. one_of(NUMBER_PIECES) .. (random(2) == 1 and one_of(NUMBER_PIECES) or "")
    decode(number, one_of({ "int", "float", "raw" }))
    round_trip(random_value(codec, 0))
    local json = round_trip({ random_value(codec, 1), { k = random_value(codec, 1) } })
    if json and not json:find("[\128-\255]") then -- With two errors in one text, jansson may report the other one.
      local at = random(#json)
      decode(json:sub(1, at - 1) .. one_of(JSON_PIECES) .. json:sub(at + random(2) - 1), "json")
      decode(json:sub(1, at), "json")
    end
  end
  return lines
end

return { run = run }
