--- state/runtime/task_states.lua - carries `package.loaded.state = require "holdfast"` into the Lua states that run tasks.
--
-- Sloth Runner loads a workflow in one gopher-lua state, and calls each task's function in a new state. The function
-- keeps the workflow's globals, but `require` consults the modules of the running state, and would return the host's
-- own `state`. Tasks may run in parallel, so each state gets its own copy of the module rather than the workflow's.
local _ENV = require "state.runtime.standard"()
local task_states = {}

--- Loads the module in the running state, with the workflow's search path and options.
---@param host_require function
---@param task_package table the running state's `package`
---@param settings table
local function load_copy(host_require, task_package, settings)
  task_package.path = package.path .. ";" .. task_package.path
  host_require("holdfast").configure(settings)
end

--- Replaces the global `require`. The replacement differs only when it runs in another state.
---@param conn table the state of the default client
function task_states.follow(conn)
  -- The entry `_G` identifies the running state. A sandbox with a `require` of its own is left alone.
  if package.loaded._G == nil or rawget(_G, "require") ~= require then
    return
  end
  local host_require = require
  ---@param name string
  ---@return any
  local function require_in_any_state(name)
    local task_package = host_require("_G").package
    local is_adopted = type(package.loaded.state) == "table" and rawget(package.loaded.state, "_TRANSPORT") ~= nil
    if task_package ~= package and (is_adopted or name == "holdfast") and not task_package.loaded.holdfast then
      load_copy(host_require, task_package, conn.settings)
      if is_adopted then
        task_package.loaded.state = task_package.loaded.holdfast
      end
    end
    local module = host_require(name)
    return module
  end
  rawset(_G, "require", require_in_any_state)
end

return task_states
