--- prelude.lua - the globals with which tasks.lua runs in any Lua. A task runs as soon as it gets its command, if the
-- command line names it or names no task. Its outcome is printed as "NAME: true, message" or "NAME: raised, message".
local is_wanted = {}
for _, name in ipairs(arg) do
  is_wanted[name] = true
end

local function run(name, fn)
  local has_returned, result, message = pcall(fn)
  if has_returned then
    print(name .. ": " .. tostring(result) .. ", " .. message)
  else
    print(name .. ": raised, " .. tostring(result))
  end
end

-- The Go host runs a task in a new Lua state, as Sloth Runner does.
local run_task = rawget(_G, "run_task") or function(fn) fn() end

function task(name)
  local builder = {}
  function builder.command(_, fn)
    if #arg == 0 or is_wanted[name] then
      run_task(function() run(name, fn) end)
    end
  end
  return builder
end

--- Stands for an effect outside the cluster.
function perform(what)
  print("performed: " .. what)
end
