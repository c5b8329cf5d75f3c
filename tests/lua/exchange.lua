--- exchange.lua NAME write | NAME restore | NAME read WRITER... - the program of tests/cluster/clients/test_lua_exchange.py.
-- `write` stores values and records of `once` in the namespace NAME. `restore` stores the bytes that old releases wrote
-- for them. `read` checks the keys of each writer.
package.path = arg[0]:match("^(.*/)") .. "?.lua;" .. package.path
local check = require "check"
local runtime = require "runtime"

local module = require "holdfast"
local big, smallest = runtime.integer("9007199254740993"), runtime.integer("-9223372036854775808")

local VALUES = {
  "", "12", "\0\r\n\255", true, 0, -7, 9007199254740992, big, smallest,
  0.1, 1 / 3, 1e22, 2 ^ 63, 5e-324, runtime.INFINITY,
  {}, { 1, 2.5, 1e100, big, false, "caf\195\169\0\n" }, { id = smallest, nested = { list = { {} } } },
}

-- Results that `once` must serialize.
local RESULTS = {
  { { 1, nil, 3, name = "\233", [0.1] = big, [false] = runtime.INFINITY } },
  { "first", big, smallest, 9007199254740992, 0.1, -1 / 3, 5e-324, 2 ^ 63, false, { "\255" } },
}

-- The bytes and the type that releases 0.1 to 0.3 stored for each of VALUES, with `set` and with `once`.
local OLD_VALUES = {
  { "", "str" }, { "12", "str" }, { "\0\r\n\255", "str" }, { "true", "bool" }, { "0", "int" }, { "-7", "int" },
  { "9007199254740992", "int" }, { "9007199254740993", "int" }, { "-9223372036854775808", "int" },
  { "0.1", "float" }, { "0.3333333333333333", "float" }, { "1e+22", "float" }, { "9.223372036854776e+18", "float" },
  { "4.94065645841247e-324", "float" }, { "inf", "float" },
  { "{}", "json" }, { '[1,2.5,1e+100,9007199254740993,false,"caf\195\169\\u0000\\n"]', "json" },
  { '{"id":-9223372036854775808,"nested":{"list":[{}]}}', "json" },
}

-- The other keys that release 0.3 stored.
local OLD_KEYS = {
  results1 = { '{"holdfast.result":"{i1;i1;i3;i3;s4;names1;\195\169fd9218868437227405312;d4591870180066957722;'
    .. 'i9007199254740993;}"}', "json" },
  results2 = { "first", "str" },
  ["results2:holdfast.results"] = { "s3;strs5;firsti9007199254740993;i-9223372036854775808;i9007199254740992;"
    .. "d4591870180066957722;d-4623695617433709227;d1;d4890909195324358656;f{i1;s1;\255}", "str" },
  whole = { "5", "float" },
}

local function restore(client)
  local function put(key, stored)
    assert(client.command("VSET", client.key(key), stored[1], "TYPE", stored[2]))
  end
  for i, stored in ipairs(OLD_VALUES) do
    put("value" .. i, stored)
    put("once" .. i, stored)
  end
  for key, stored in pairs(OLD_KEYS) do
    put(key, stored)
  end
end

local function write(client)
  for i, value in ipairs(VALUES) do
    assert(client.set("value" .. i, value))
    assert(client.once("once" .. i, function() return value end))
  end
  for i, results in ipairs(RESULTS) do
    assert(client.once("results" .. i, function() return runtime.unpack(results) end))
  end
  assert(client.set("whole", 5.0))
end

local function read(client, writer)
  for i, value in ipairs(VALUES) do
    check.equal(client.get("value" .. i), value, writer)
    check.equal({ client.once("once" .. i, error) }, { value, false }, writer)
    check.truthy(client.compare_swap("value" .. i, value, value), writer .. ": the same bytes for value " .. i)
  end
  for i, results in ipairs(RESULTS) do
    local got = { client.once("results" .. i, error) }
    check.equal(table.remove(got, 2), false, writer .. ": the step ran again")
    check.equal(got, results, writer)
  end
  local writer_has_integers = writer:find("^lua5%.[34]")
  check.equal(client.get("whole"), writer_has_integers and 5.0 or 5, writer)
end

local store = ({ write = write, restore = restore })[arg[2]]
if store then
  store(module.connect({ namespace = arg[1], timeout = 60 }))
end
for i = 3, #arg do
  local client = module.connect({ namespace = arg[i], timeout = 60 })
  read(client, arg[i])
  client.close()
end
print("ok")
