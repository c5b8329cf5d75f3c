--- state/runtime/task_states.lua - makes a workflow's globals work in the Lua states that run its tasks and goroutines.
--
-- Sloth Runner loads a workflow in one gopher-lua state, and calls its functions in new states. Such a function keeps the
-- workflow's globals. But `require` consults the modules of the running state, and a file that is loaded there gets that
-- state's globals. Both would find the host's own `state`.
--
-- Other goroutines may be reading a table of globals, so each function in it is wrapped once, and never restored.
local _ENV = require "state.runtime.standard"()
local modules = require "state.runtime.modules"
local sharing = require "state.runtime.sharing"

local getfenv = modules.getfenv

local LOADERS = { "require", "dofile", "loadfile", "load", "loadstring", "import" } -- The last one is Sloth Runner's.
local SOURCE = debug.getinfo(1, "S").source
local PACKAGE = modules.package()
local ENTERED = "state.entered" -- A key of package.loaded.

local task_states = {}

---@param ... any
---@return any ...
local function all(...) -- See sharing.lua.
  return ...
end

--- The globals of the running state, and those of the functions on its call stack.
---@return table[]
local function globals_in_use()
  local list = { modules.running_state() }
  local level, frame = 1, debug.getinfo(1, "f")
  while frame do
    local globals = getfenv(frame.func)
    if rawget(globals, "_G") == globals and globals ~= list[1] and globals ~= list[#list] then
      list[#list + 1] = globals
    end
    level = level + 1
    frame = debug.getinfo(level, "f")
  end
  return list
end

--- True if this instance's state runs the functions of another state, as a task or a goroutine does.
task_states.IS_TASK = modules.running_state() ~= _G or #globals_in_use() > 1

---@param library any
---@param name string
---@param wrap fun(original: function): function
local function wrap_once(library, name, wrap)
  local original = type(library) == "table" and rawget(library, name)
  if type(original) == "function" and debug.getinfo(original, "S").source ~= SOURCE then
    rawset(library, name, wrap(original))
  end
end

--- Reports each result to the running state's instance of commands.lua.
---@param execute function
---@return function
local function watched(execute)
  return function(...)
    local commands = modules.package().loaded["state.runtime.commands"]
    if type(commands) == "table" and (...) ~= nil then
      return all(commands.check_results(execute(...)))
    end
    return all(execute(...))
  end
end

--- Call this function when the module is loaded.
function task_states.watch_commands()
  for _, globals in ipairs(globals_in_use()) do
    wrap_once(rawget(globals, "os"), "execute", watched)
  end
end

---@param value any
---@return boolean
local function is_adopted(value)
  local meta = type(value) == "table" and getmetatable(value)
  return type(meta) == "table" and rawget(meta, "is_adopted") == true
end

local adopt_in ---@type fun(globals: table, module: holdfast.State, state: table)

--- Gives the running state the workflow's search path, and the modules that replace the host's.
---@param globals table of the workflow
---@param module holdfast.State the workflow's default client
---@param name any the first argument of the loader
local function enter(globals, module, name)
  local running = modules.package()
  if running == PACKAGE or running.loaded[ENTERED] then
    return
  end
  -- A program may also assign the module itself to package.loaded.state.
  local state = is_adopted(rawget(globals, "state")) and rawget(globals, "state") or PACKAGE.loaded.state
  local is_ours = type(state) == "table" and rawget(state, "_TRANSPORT") ~= nil
  if not is_ours and name ~= "holdfast" then
    return
  end
  running.loaded[ENTERED] = true
  running.path = PACKAGE.path .. ";" .. running.path
  local own = sharing.own(module)
  if is_adopted(state) then
    running.loaded.state = state
    adopt_in(modules.running_state(), own, state)
  elseif is_ours then
    running.loaded.state = own
  end
end

---@param globals table
---@param name string
---@param module holdfast.State
local function wrap_loader(globals, name, module)
  wrap_once(globals, name, function(loader)
    return function(...)
      enter(globals, module, (...))
      return all(loader(...))
    end
  end)
end

function adopt_in(globals, module, state)
  if rawget(globals, "state") ~= state then
    rawset(globals, "state", state)
  end
  for _, name in ipairs(LOADERS) do
    wrap_loader(globals, name, module)
  end
end

--- Makes `require` in other states return a client with the options of this one.
---@param module holdfast.State the running state's default client
function task_states.follow(module)
  wrap_loader(modules.running_state(), "require", module)
end

--- Sets the global `state` for the caller, and for all states that will run the caller's functions.
---@param module holdfast.State the running state's default client
---@param state table
function task_states.adopt(module, state)
  for _, globals in ipairs(globals_in_use()) do
    adopt_in(globals, module, state)
  end
end

return task_states
