--- workflow.lua - Sloth Runner's `workflow.define` and `delegate_to`, for the Go host with -sloth. Load it with -e.
--
-- Tasks run in their order, even after a failure. A delegated task runs in another process, which gets only a copy of the
-- workflow's directory, with the workflow as task.lua, and the name of the task.
local PRELUDE = debug.getinfo(1, "S").source

fs = {}

function fs.mkdir(path)
  return os.execute("mkdir -p " .. path) == 0
end

function fs.read(path)
  local file, message = io.open(path)
  return file and file:read("*a"), message
end

function fs.write(path, text)
  local file = assert(io.open(path, "w"))
  file:write(text)
  file:close()
  return true
end

crypto = {}

function crypto.uuid()
  local uuid = fs.read("/proc/sys/kernel/random/uuid"):match("%S+")
  return uuid
end

local function delegate(definition, name)
  local copy = os.getenv("PWD") .. "/agent-" .. crypto.uuid()
  local command = string.format([[cp -r %s %s && cp %s %s/task.lua && %s -sloth -e 'dofile "%s"' %s/task.lua %s]],
    definition.workdir, copy, arg[0], copy, arg[-1], PRELUDE, copy, name)
  assert(os.execute(command) == 0)
end

workflow = {}

function workflow.define(_, definition)
  local only = arg[1]
  for _, entry in ipairs(definition.tasks) do
    if entry.delegate_to and not only then
      task(function() delegate(definition, entry.name) end)
    elseif not only or entry.name == only then
      task(function() assert(entry.command()) end)
    end
  end
end
