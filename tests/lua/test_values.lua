--- test_values.lua - Lua values to typed bytes and back; needs no cluster.
local context = ...
local check, runtime = context.check, context.runtime
local core, has = context.transport, runtime.has

local function round_trip(value)
  local bytes, kind = core.encode(value)
  check.truthy(bytes, "encoding of " .. check.show(value) .. " (" .. tostring(kind) .. ")")
  return core.decode(bytes, kind), bytes, kind
end

local function stored_as(value, bytes, kind)
  local back, got_bytes, got_kind = round_trip(value)
  check.equal(got_bytes, bytes)
  check.equal(got_kind, kind)
  check.equal(back, value)
end

local function refused(value, why)
  check.returns({ nil, why, n = 2 }, core.encode(value))
end

local function nested(depth)
  local value = {}
  for _ = 2, depth do
    value = { value }
  end
  return value
end

local random = math.random -- Always with two arguments: with one, gopher-lua never returns the upper bound.

-- An integer with up to 19 digits, so that all 64 bits vary.
local function random_integer()
  local digits = string.format("%d%09d%09d", random(0, 8), random(0, 999999999), random(0, 999999999))
  return runtime.integer((random(1, 2) == 1 and "-" or "") .. digits:sub(random(1, 2) == 1 and 1 or random(1, 19)))
end

-- Any finite float.
local function random_float()
  local mantissa = random(0, 0x3FFFFFF) * 2 ^ 27 + random(0, 0x7FFFFFF)
  return (random(1, 2) == 1 and -1 or 1) * mantissa * 2 ^ random(-1074, 971)
end

local function utf8_char(point)
  local floor = math.floor
  if point < 0x80 then
    return string.char(point)
  elseif point < 0x800 then
    return string.char(0xC0 + floor(point / 64), 0x80 + point % 64)
  end
  return string.char(0xE0 + floor(point / 4096), 0x80 + floor(point / 64) % 64, 0x80 + point % 64)
end

local function random_value(depth)
  local kind = random(1, depth > 0 and 6 or 4)
  if kind == 1 then
    return random_integer()
  elseif kind == 2 then
    return random_float()
  elseif kind == 3 then
    return random(1, 2) == 1
  elseif kind == 4 then
    local points = {}
    for i = 1, random(0, 6) do
      points[i] = utf8_char(random(0, 0xD7FF))
    end
    return table.concat(points)
  end
  local value = {}
  for i = 1, random(0, 4) do
    local key = kind == 5 and i or "k" .. random(1, 1000)
    value[key] = random_value(depth - 1)
  end
  return value
end

return {
  { "a list stays one when it is emptied", function()
    local list = core.decode('{"a":[1],"b":{}}', "json")
    table.remove(list.a)
    check.equal({ core.encode(list) }, { '{"a":[],"b":{}}', "json" })
    check.equal({ core.encode(core.list({})) }, { "[]", "json" })
    check.equal({ core.encode({}) }, { "{}", "json" })
  end },
  { "whole numbers past 64 bits leave the rest readable", function()
    local read = core.decode('{"id":12345678901234567890,"s":"\\"12345678901234567890, ","n":[9223372036854775807,-1e3]}', "json")
    check.equal(read, { id = 12345678901234567890.0, s = '"12345678901234567890, ', n = { context.MAX_INTEGER, -1000.0 } })
    check.equal(core.decode("-9223372036854775809", "json"), -9223372036854775808.0)
    check.returns({ nil, "invalid JSON: real number overflow near '1e999'", n = 2 }, core.decode("[1e999]", "json"))
  end },
  { "strings of any bytes", function()
    stored_as("", "", "str")
    stored_as("caf\195\169", "caf\195\169", "str")
    stored_as("\0\r\n\255", "\0\r\n\255", "str")
    stored_as("12", "12", "str")
    stored_as(string.rep("x", 1024 * 1024), string.rep("x", 1024 * 1024), "str")
  end },
  { "integers stay integers", function()
    stored_as(0, "0", "int")
    stored_as(-7, "-7", "int")
    stored_as(context.MAX_INTEGER, "9223372036854775807", "int")
    stored_as(context.MIN_INTEGER, "-9223372036854775808", "int")
  end },
  { "floats stay floats, in the shortest text", function()
    stored_as(0.1, "0.1", "float")
    stored_as(3.0, "3", has.integers and "float" or "int")
    check.returns(has.integers and { "-0", "float" } or { "0", "int" }, core.encode(runtime.NEGATIVE_ZERO))
    check.equal(core.decode("-0", "float"), runtime.NEGATIVE_ZERO)
    stored_as(1e22, "1e+22", "float")
    stored_as(1 / 3, "0.3333333333333333", "float")
    stored_as(0.1 + 0.2, "0.30000000000000004", "float")
    stored_as(runtime.INFINITY, "inf", "float")
    local nan, bytes = round_trip(0 / 0)
    check.truthy(nan ~= nan and bytes == "nan")
    stored_as(5e-324, "4.94065645841247e-324", "float")
    stored_as(1.7976931348623157e308, "1.7976931348623157e+308", "float")
  end },
  { "booleans", function()
    stored_as(true, "true", "bool")
    stored_as(false, "false", "bool")
  end },
  { "tables as JSON with sorted keys", function()
    stored_as({}, "{}", "json")
    stored_as({ 1, 2.5, "x", true, false }, "[1,2.5,\"x\",true,false]", "json")
    stored_as({ 2.0 }, has.integers and "[2.0]" or "[2]", "json")
    stored_as({ b = 1, a = { c = {} }, ["a\001"] = 2 }, "{\"a\":{\"c\":{}},\"a\\u0001\":2,\"b\":1}", "json")
    stored_as({ [""] = 1, ["1"] = 2 }, "{\"\":1,\"1\":2}", "json")
    stored_as({ { { 1e100 } } }, "[[[1e+100]]]", "json")
    stored_as({ runtime.STORED_ZERO, context.MIN_INTEGER }, (has.integers and "[-0.0" or "[0") .. ",-9223372036854775808]", "json")
    stored_as({ "a\0b\"\\/\226\128\168\240\159\152\128" }, "[\"a\\u0000b\\\"\\\\/\226\128\168\240\159\152\128\"]", "json")
  end },
  { "equal tables encode alike, however they were made", function()
    local left, right = {}, {}
    for i = 1, 200 do
      left["k" .. i] = i
      right["k" .. 201 - i] = 201 - i
    end
    check.equal((core.encode(left)), (core.encode(right)))
    check.equal((core.encode({ 1, 2, 3, nil })), "[1,2,3]")
  end },
  { "a table that is met twice is no cycle", function()
    local part = { 1 }
    check.equal((round_trip({ a = part, b = part })), { a = { 1 }, b = { 1 } })
  end },
  { "JSON's null comes back as null inside tables and goes out again", function()
    local value = core.decode("{\"a\":null,\"b\":[null,1]}", "json")
    check.equal(value.a, core.null)
    check.equal(value.b[1], core.null)
    check.equal((core.encode(value)), "{\"a\":null,\"b\":[null,1]}")
    check.returns({ nil, "a userdata cannot be stored", n = 2 }, core.encode(core.null))
  end },
  { "what cannot be stored is refused with the reason", function()
    refused(nil, "nil cannot be stored; use delete to remove a key")
    refused(print, "a function cannot be stored")
    refused(runtime.new_thread(), "a thread cannot be stored")
    refused(io.stdout, "a userdata cannot be stored")
    refused({ print }, "the table contains a function, which cannot be stored")
    refused({ a = { runtime.new_thread() } }, "the table contains a thread, which cannot be stored")
    refused({ io.stdout }, "the table contains a userdata, which cannot be stored")
    refused({ 0 / 0 }, "the table contains NaN, which cannot be stored")
    refused({ x = -runtime.INFINITY }, "the table contains infinity, which cannot be stored")
    refused({ "\255" }, "the table contains a string that is not valid UTF-8")
    refused({ "\237\160\128" }, "the table contains a string that is not valid UTF-8")
    refused({ ["\192\128"] = 1 }, "the table contains a string that is not valid UTF-8")
    refused({ ["a\0b"] = 1 }, "a table key contains a NUL byte")
    refused({ 1, a = 2 }, "the table mixes string keys and integer keys; use only one kind")
    refused({ 1, nil, 3 }, "the array has holes; its keys must be consecutive integers from 1")
    refused({ [2] = 1 }, "the array has holes; its keys must be consecutive integers from 1")
    local keys = "table keys must be strings or consecutive integers from 1"
    refused({ [0] = 1 }, keys)
    refused({ [1.5] = 1 }, keys)
    refused({ [true] = 1 }, keys)
    refused({ [{}] = 1 }, keys)
    refused({ [context.MIN_INTEGER] = 1 }, keys)
  end },
  { "cycles are found, near and far", function()
    local near = {}
    near.me = near
    refused(near, "the table contains a cycle, which cannot be stored")
    local far = { {} }
    far[1][1] = { back = far }
    refused(far, "the table contains a cycle, which cannot be stored")
  end },
  { "depth is limited", function()
    check.equal((round_trip(nested(128))), nested(128))
    refused(nested(129), "tables are nested too deeply (limit: 128 levels)")
    refused(nested(100000), "tables are nested too deeply (limit: 128 levels)")
  end },
  { "a table that repeats itself cannot eat all memory", function()
    local value = { string.rep("x", 1000) }
    for _ = 1, 60 do
      value = { value, value }
    end
    refused(value, "the table is too large as JSON (limit: 64 MiB)")
  end, needs = "slow" },
  { "metamethods are not called", function()
    local value = setmetatable({ a = 1 }, {
      __index = function() error("called") end,
      __pairs = function() error("called") end,
      __len = function() error("called") end,
    })
    check.equal((core.encode(value)), "{\"a\":1}")
  end },
  { "text without a type: canonical numbers are numbers", function()
    local function reads(text, value)
      check.equal(core.decode(text, "raw"), value, "raw " .. text)
    end
    for text, value in pairs({ ["0"] = 0, ["42"] = 42, ["-1"] = -1, ["0.5"] = 0.5, ["-2.25"] = -2.25,
      ["1e+22"] = 1e22, ["-0"] = runtime.NEGATIVE_ZERO, ["9223372036854775807"] = context.MAX_INTEGER, ["10.6"] = 10.6 }) do
      reads(text, value)
    end
    for _, text in ipairs({ "", " 1", "1 ", "+5", "007", "1.50", "1.", ".5", "0x10", "inf", "nan", "-inf",
      "infinity", "1e5", "9223372036854775808", "1\0", "v1.2", "true", "1,5", string.rep("1", 400) }) do
      reads(text, text)
    end
  end },
  { "stored bytes that are none of ours are refused", function()
    check.returns({ nil, "an invalid integer", n = 2 }, core.decode("x", "int"))
    check.returns({ nil, "an invalid integer", n = 2 }, core.decode("", "int"))
    check.returns({ nil, "an invalid float", n = 2 }, core.decode("1.5x", "float"))
    check.returns({ nil, "an invalid boolean", n = 2 }, core.decode("yes", "bool"))
    check.returns({ nil, "a value of unknown type 'list'", n = 2 }, core.decode("yes", "list"))
    for _, text in ipairs({ "", "{", "[1,]", "{\"a\":1}x", "[\"\255\"]", "[1e999]",
      string.rep("[", 5000) }) do
      local value, why = core.decode(text, "json")
      check.equal(value, nil)
      check.truthy(why:find("invalid JSON", 1, true), why)
    end
  end },
  { "JSON scalars and deep JSON of other clients are read", function()
    check.equal(core.decode("5", "json"), 5)
    check.equal(core.decode(" \"a\" ", "json"), "a")
    check.equal(core.decode("null", "json"), core.null)
    local deep = core.decode(string.rep("[", 1000) .. string.rep("]", 1000), "json")
    check.equal(type(deep[1][1][1]), "table")
  end },
  { "thousands of random values come back equal", function()
    local seed = tonumber(os.getenv("HOLDFAST_SEED")) or os.getenv("CI") and 1 or os.time()
    print("     HOLDFAST_SEED=" .. seed)
    math.randomseed(seed)
    for _ = 1, 5000 do
      local value = random_value(4)
      check.equal((round_trip(value)), value)
    end
  end },
  { "the same under an aggressive collector", function()
    runtime.tune_collector(1, 1000)
    math.randomseed(7)
    for _ = 1, 300 do
      local value = random_value(4)
      check.equal((round_trip(value)), value)
    end
    runtime.tune_collector(200, 100)
  end, needs = "collector slow" },
  { "a locale with a decimal comma changes nothing", needs = "locale", function()
    runtime.in_each_locale(function()
      stored_as(0.5, "0.5", "float")
      stored_as({ 0.5 }, "[0.5]", "json")
      check.equal(core.decode("0.5", "raw"), 0.5)
    end)
  end },
}
