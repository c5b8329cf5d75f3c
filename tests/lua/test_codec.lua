--- test_codec.lua - the bridge's codec, which is written in Lua, has the results and the messages of the C module's.
local context = ...
local check, runtime = context.check, context.runtime
local cases = require "codec_cases"
local codec = require "state.transport.codec"

-- In an error message, Jansson quotes a number with the decimal separator of the locale.
local function with_point(result)
  return result and (result:gsub("(near '%-?%d+),", "%1."))
end

local function compare(wanted)
  local got = cases.run(codec)
  for i = 1, math.max(#got, #wanted) do
    if got[i] ~= with_point(wanted[i]) then
      error(string.format("case %d differs\n  Lua: %s\n  C:   %s", i, tostring(got[i]), tostring(wanted[i])))
    end
  end
end

local function from_lua_5_1()
  local source = string.format([[package.path, package.cpath = "%s", "%s"
    print(table.concat(require("codec_cases").run(require "state.transport"), "\n"))]], package.path, package.cpath)
  local output, lines = assert(io.popen("HOLDFAST_TRANSPORT=native lua5.1 -e '" .. source .. "'")), {}
  for line in output:read("*a"):gmatch("[^\n]+") do
    lines[#lines + 1] = line
  end
  output:close()
  return lines
end

return {
  { "seeded inputs give the results of the C module, in each locale", needs = "native", function()
    runtime.in_each_locale(function()
      compare(cases.run(context.transport))
    end)
  end },
  { "a table of more than 64 MiB is refused", needs = "reference native full", function()
    local large = { ("x"):rep(2 ^ 16) }
    for _ = 1, 10 do
      large = { large, large }
    end
    check.returns({ nil, select(2, context.transport.encode(large)), n = 2 }, codec.encode(large))
  end },
  { "seeded inputs give the results of the C module in Lua 5.1", needs = "gopher", function()
    compare(from_lua_5_1())
  end },
}
