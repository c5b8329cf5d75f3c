--- test_reference_live.lua - runs every example of docs/reference/lua.md and docs/reference/lua/; against a cluster.
-- The examples are written for Lua 5.4. The pages are generated from the annotations in lua/. `--> text` in an example is a line that it must print.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local run = context.unique("reference")

-- A stand-in for the module, whose clients all stay inside the namespace. -> the module, all its clients
local function module_in(namespace)
  local clients = {}
  local function connect(options)
    options = options or {}
    options.namespace = namespace .. (options.namespace and ":" .. options.namespace or "")
    clients[#clients + 1] = context.connect_plain(options)
    return clients[#clients]
  end
  return setmetatable({ connect = connect }, { __index = connect() }), clients
end

-- `adopt` and `as_state` change globals and the default client, so their examples get a process of their own.
local function run_in_new_process(code, namespace)
  local output = programs.finish(programs.open(string.format("HOLDFAST_NAMESPACE='%s' %s -e '%s'", namespace, context.lua, code)))
  check.equal((output:gsub("\t", " ")), code:match("%-%-> ([^\n]*)") .. "\n")
end

local function run_example(name, code, namespace)
  if name == "state.adopt" or name == "state.as_state" then
    return run_in_new_process(code, namespace)
  end
  local state, clients = module_in(namespace)
  local printed, wanted = {}, {}
  local globals = setmetatable({ state = state }, { __index = _G })
  function globals.require(module)
    return (module == "state" or module == "holdfast") and state or require(module)
  end
  function globals.print(...)
    local words = runtime.pack(...)
    for i = 1, words.n do
      words[i] = tostring(words[i])
    end
    printed[#printed + 1] = table.concat(words, " ")
  end
  for line in code:gmatch("%-%-> ([^\n]*)") do
    wanted[#wanted + 1] = line
  end
  runtime.load(code, "=" .. name, globals)()
  check.equal(printed, wanted)
  check.truthy(state.clear())
  for _, client in ipairs(clients) do
    client.close()
  end
end

local tests, heading, lines = {}, nil, nil
local pages = assert(io.popen("cd '" .. context.here .. "../../docs/reference' && cat lua.md lua/*.md"))
for line in pages:lines() do
  if line == "```lua" then
    lines = {}
  elseif lines and line == "```" then
    local name, code, namespace = heading, table.concat(lines, "\n"), run .. "-" .. #tests
    tests[#tests + 1] = { name, function() run_example(name, code, namespace) end, needs = "reference real_clock" }
    lines = nil
  elseif lines then
    lines[#lines + 1] = line
  else
    heading = line:match("^#+ (.*)") or heading
  end
end
pages:close()
assert(#tests > 100, "the examples of docs/reference/lua/ were not found")
return tests
