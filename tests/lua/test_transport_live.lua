--- test_transport_live.lua - arguments, integers and time in the native transport; against a cluster.
local context = ...
local check, core, runtime = context.check, context.transport, context.runtime

local run = context.unique("transport")
local tests = {}

local function add(name, needs, body)
  tests[#tests + 1] = { name, needs = "native " .. needs, function()
    local handle = assert(core.open({ timeout_ms = 60000 }))
    body(handle)
    handle:close()
  end }
end

add("an array of arguments can exceed Lua's stack", "", function(handle)
  local keys = {}
  for i = 1, 20000 do
    keys[i] = run .. "many"
  end
  assert(handle:write({ "SET", keys[1], "v" }))
  check.returns({ true, 20001 }, handle:read("EXISTS", keys[1], keys))
  check.returns({ true, {} }, handle:lengths({}))
  check.raises("bad argument #3 of the command (string expected, got boolean)", handle.read, handle, "EXISTS", { "a", true })
  check.raises("bad argument #2 of the command (string expected, got table)", handle.read, handle, "EXISTS", {}, "a")
end)

add("integers are exact in arguments, replies, values and JSON", "", function(handle)
  for _, text in ipairs({ "123456789012345678", "9007199254740992", "9007199254740993", "-9007199254740992",
    "-9007199254740993", "9223372036854775807", "-9223372036854775808" }) do
    local n = runtime.integer(text)
    check.returns({ true, text }, handle:read("ECHO", n))
    check.returns({ true, text }, handle:read("ECHO", { n }))
    assert(handle:write("SET", run .. "integer", text))
    check.returns({ true, n }, handle:write("INCRBY", run .. "integer", 0))
    check.equal({ core.decode(text, "int"), core.decode(text, "raw"), core.decode("[" .. text .. "]", "json") }, { n, n, { n } })
    check.returns({ text, "int" }, core.encode(n))
    check.returns({ '{"n":[' .. text .. "]}", "json" }, core.encode({ n = { n } }))
  end
end)

add("without integers, only whole numbers up to 2^53 are stored as integers", "big_integers", function()
  check.returns({ "0", "int" }, core.encode(runtime.NEGATIVE_ZERO))
  check.returns({ "9007199254740994", "float" }, core.encode(2 ^ 53 + 2))
  check.returns({ "[5,0.5,9007199254740994.0]", "json" }, core.encode({ 5, 0.5, 2 ^ 53 + 2 }))
  check.returns({ '{"text":"1"}', "json" }, core.encode({ text = "1" }))
  local broken = runtime.integer("9007199254740993")
  broken.text = "1,2"
  local failure = { nil, "the field 'text' of a big integer must be a decimal integer of 64 bits", n = 2 }
  check.returns(failure, core.encode(broken))
  check.returns(failure, core.encode({ broken }))
end)

add("sleep takes its full time, and rejects other durations", "", function()
  local began = core.now_ms()
  core.sleep(5)
  check.truthy(core.recent_ms() - began >= 5, "the time")
  check.raises("expected 0 to 86400000 ms", core.sleep, -1)
  check.raises("no integer representation", core.sleep, 0.5)
end)

add("random numbers cover the range from 0 to below 1", "", function()
  local quarters = {}
  for _ = 1, 1000 do
    quarters[math.floor(core.random() * 4) + 1] = true
  end
  check.equal(quarters, { true, true, true, true })
end)

return tests
