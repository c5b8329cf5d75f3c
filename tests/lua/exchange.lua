--- exchange.lua NAME write | NAME read WRITER... - the program of tests/cluster/clients/test_lua_exchange.py.
-- `write` stores values and records of `once` in the namespace NAME. `read` checks those of each writer. The name
-- "lua5.4/0.2" marks the 0.2 client, whose `once` records only one result, and only one that `set` can store.
package.path = arg[0]:match("^(.*/)") .. "?.lua;" .. package.path
local check = require "check"
local runtime = require "runtime"

local RELEASED = "lua5.4/0.2"
local module = require(arg[1] == RELEASED and "state" or "holdfast")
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

local function write(client)
  for i, value in ipairs(VALUES) do
    assert(client.set("value" .. i, value))
    assert(client.once("once" .. i, function() return value end))
  end
  for i, results in ipairs(arg[1] == RELEASED and {} or RESULTS) do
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
  for i, results in ipairs(writer == RELEASED and {} or RESULTS) do
    local got = { client.once("results" .. i, error) }
    check.equal(table.remove(got, 2), false, writer .. ": the step ran again")
    if arg[1] ~= RELEASED then
      check.equal(got, results, writer)
    end
  end
  local writer_has_integers = writer:find("^lua5%.[34]")
  check.equal(client.get("whole"), writer_has_integers and 5.0 or 5, writer)
end

if arg[2] == "write" then
  write(module.connect({ namespace = arg[1], timeout = 60 }))
end
for i = 3, #arg do
  local client = module.connect({ namespace = arg[i], timeout = 60 })
  read(client, arg[i])
  client.close()
end
print("ok")
