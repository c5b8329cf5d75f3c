--- programs.lua - runs Lua programs as separate processes of the same runtime.
local check = require "check"

local programs = { WORKERS = 5 }

-- Starts a shell command. The pipe has its output and its errors; pass the pipe to programs.finish.
-- The exit status comes last in the pipe, because Lua 5.1 does not report it.
function programs.open(command)
  return assert(io.popen("{ " .. command .. '\n} 2>&1; printf "exit status $?"'))
end

-- Starts a worker that runs `source`, in which `state` is a client in the namespace. -> the pipe, the worker's pid
function programs.spawn(context, namespace, source)
  local path = os.tmpname()
  local file = assert(io.open(path, "w"))
  file:write('print(require("runtime").pid()) io.stdout:flush() ',
    'local state = require("state").connect({ timeout = 60, raise = false }) ', source)
  file:close()
  local pipe = programs.open(string.format("HOLDFAST_NAMESPACE='%s' %s %s", namespace, context.lua, path))
  local pid = pipe:read("*l")
  os.remove(path)
  check.truthy(pid:find("^%d+$"), "the worker did not start: " .. pid)
  return pipe, pid
end

-- Starts n such workers. -> a function that waits until all have succeeded
function programs.spawn_many(context, namespace, n, source)
  local pipes = {}
  for i = 1, n do
    pipes[i] = programs.spawn(context, namespace, source)
  end
  return function()
    for _, pipe in ipairs(pipes) do
      programs.finish(pipe)
    end
  end
end

-- -> start(namespace, env, script, arguments...) and parallel(the same). env is "NAME=value ..." before the command.
function programs.of(context, directory)
  local function start(namespace, env, script, ...)
    local command = string.format("HOLDFAST_NAMESPACE='%s' %s %s '%s%s.lua' %s", namespace, env, context.lua,
      directory, script, table.concat({ ... }, " "))
    return programs.open(command)
  end

  -- Runs WORKERS processes at once, and returns their outputs. %d in env or an argument is the worker's number.
  local function parallel(namespace, env, script, ...)
    local pipes, texts = {}, {}
    for i = 1, programs.WORKERS do
      pipes[i] = start(namespace, env:gsub("%%d", tostring(i)), script, (table.concat({ ... }, " "):gsub("%%d", tostring(i))))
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
  local all = pipe:read("*a")
  pipe:close()
  local ending = check.truthy(all:sub(-15):match("exit status %d+$"), "the exit status, after: " .. all)
  local text = all:sub(1, #all - #ending)
  check.equal(ending, "exit status " .. (status or 0), text)
  return text
end

-- -> a list of tests, and add(name, fn, needs), which adds a test that calls fn(client, namespace) in a new namespace
function programs.tests(context, prefix)
  local tests, run = {}, context.unique(prefix)
  return tests, function(name, fn, needs)
    local namespace = run .. "-" .. #tests
    tests[#tests + 1] = { name, function()
      local client = context.connect({ namespace = namespace })
      fn(client, namespace)
      client.clear()
    end, needs = needs }
  end
end

return programs
