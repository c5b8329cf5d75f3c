--- state/runtime/commands.lua - detects Ctrl-C and failed commands of os.execute() in a function that the library runs.
--
-- system() ignores SIGINT in the calling process, so only the command's result shows the interrupt. While a watched
-- function runs, os.execute is therefore a wrapper that checks each result, whatever the caller does with it.
--
-- In Lua 5.1, LuaJIT and gopher-lua, os.execute() returns a number, which is true even if the command has failed.
-- Elsewhere its first result is nil. The wrapper notes the results, so that the library recognizes a function that returns them.
local _ENV = require "state.runtime.standard"()
local modules = require "state.runtime.modules"

local error, next, rawget, rawset, setmetatable, type = error, next, rawget, rawset, setmetatable, type
local coroutine, os = coroutine, os -- A host may lack either.

local SIGINT = 2
local EXIT_INTERRUPTED = 128 + SIGINT -- The status of a shell, or of a command that handles SIGINT and exits.

local watches = setmetatable({}, { __mode = "k" }) -- Weak, because a suspended coroutine may be abandoned.
local original, wrapper

-- Is this the wait status of such a command? Lua 5.1 and LuaJIT return only that number.
---@param status any
---@return boolean
local function is_interrupt_status(status)
  return status == SIGINT or status == EXIT_INTERRUPTED * 256
end

-- Are these the results of a command that Ctrl-C has ended?
local function was_interrupted(ok, how, number)
  return ok == nil and (how == "signal" and number == SIGINT or how == "exit" and number == EXIT_INTERRUPTED)
end

--- Sets a field in the watched functions that are on the call stack. A suspended coroutine is left alone.
---@param field string
---@param value any
---@return boolean is_watched there is such a function
local function mark(field, value)
  local is_watched = false
  for watch in next, watches, nil do
    -- gopher-lua reports a coroutine as suspended while a protected call of threads.lua is nested deeply in it.
    local state = watch.thread and watch.thread ~= coroutine.running() and coroutine.status(watch.thread) or "running"
    if state == "running" or state == "normal" then
      watch[field] = value
      is_watched = true
    end
  end
  return is_watched
end

local function mark_interrupted()
  return mark("interrupted", true)
end

local function check_results(...)
  local status = ...
  if (was_interrupted(...) or is_interrupt_status(status)) and mark_interrupted() then
    error("interrupted!", 0)
  end
  mark("failure", status ~= true and status ~= 0 and { ... } or nil)
  return ...
end

local function install()
  local execute = type(os) == "table" and rawget(os, "execute")
  if wrapper and execute == original then
    rawset(os, "execute", wrapper)
  elseif type(execute) == "function" and execute ~= wrapper then
    original, wrapper = execute, function(...)
      if (...) == nil then -- This call asks whether there is a shell.
        return execute(...)
      end
      return check_results(execute(...))
    end
    rawset(os, "execute", wrapper)
  end
end

---@param watch table
local function unwatch(watch)
  watches[watch] = nil
  if wrapper and next(watches) == nil and rawget(os, "execute") == wrapper then -- The program may have replaced it.
    rawset(os, "execute", original)
  end
end

-- Until `unwatch(watch)`, an interrupted command raises "interrupted!" and sets watch.interrupted.
-- watch.failure has the results of the latest command, if it has failed. watch.thread is nil in the main thread.
local function watch_new()
  local thread, is_main
  if coroutine then
    thread, is_main = coroutine.running()
  end
  local watch = {}
  if not is_main then
    watch.thread = thread
  end
  watches[watch] = true
  if not modules.ARE_PER_STATE then -- Goroutines share the table `os`, so task_states.lua has wrapped it for good.
    install()
  end
  return watch
end

return { watch = watch_new, unwatch = unwatch, was_interrupted = was_interrupted, mark_interrupted = mark_interrupted,
  check_results = check_results }
