--- programs.lua - runs the Lua programs of a directory as separate processes, for the tests of examples and seed/.
local check = require "check"

local programs = { WORKERS = 5 }

-- -> start(namespace, env, script, arguments...) and parallel(the same). env is "NAME=value ..." before the command.
function programs.of(context, directory)
  local function start(namespace, env, script, ...)
    local command = string.format("HOLDFAST_NAMESPACE='%s' %s %s %s%s.lua %s 2>&1", namespace, env, context.lua,
      directory, script, table.concat({ ... }, " "))
    return assert(io.popen(command))
  end

  -- Runs WORKERS processes at once, and returns their outputs. %d in env or an argument is the worker's number.
  local function parallel(namespace, env, script, ...)
    local pipes, texts = {}, {}
    for i = 1, programs.WORKERS do
      pipes[i] = start(namespace, env:gsub("%%d", i), script, (table.concat({ ... }, " "):gsub("%%d", i)))
    end
    for i, pipe in ipairs(pipes) do
      texts[i] = programs.finish(pipe)
    end
    return texts
  end

  return start, parallel
end

-- Returns the output of a program, which must exit with `status` (default: 0).
function programs.finish(pipe, status)
  local text = pipe:read("a")
  check.equal({ select(2, pipe:close()) }, { "exit", status or 0 }, "the exit status, after: " .. text)
  return text
end

function programs.says(text, what)
  if not text:find(what, 1, true) then
    error(string.format("%q is not in:\n%s", what, text), 2)
  end
end

-- -> a list of tests, and add(name, fn), which adds a test that calls fn(client, namespace) in a new namespace
function programs.tests(context, prefix)
  local tests, run = {}, string.format("%s%d-%p", prefix, os.time(), {})
  return tests, function(name, fn)
    local namespace = run .. "-" .. #tests
    tests[#tests + 1] = { name, function()
      local client <close> = context.connect({ namespace = namespace })
      fn(client, namespace)
      client.clear()
    end }
  end
end

return programs
