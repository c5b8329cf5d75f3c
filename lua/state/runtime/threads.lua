--- state/runtime/threads.lua - coroutines and protected calls that behave alike on every Lua version.
--
-- Lua 5.1 and gopher-lua cannot yield across pcall. Inside a coroutine, a protected call therefore runs in a nested
-- coroutine there, and passes each yield on. `current` hides the nested coroutine.
--
-- A task is what owns locks and jobs under an event loop. It is a coroutine, unless the host has tasks of its own.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"

local next, setmetatable, xpcall = next, setmetatable, xpcall
local pack, unpack = compat.pack, compat.unpack
local getinfo, traceback = debug.getinfo, debug.traceback
local coroutine = coroutine or {} -- A host may lack this library.
local running, isyieldable = coroutine.running, rawget(coroutine, "isyieldable")

local ONE_ITEM, NO_CLEANUPS = { true }, {}

-- nginx runs LuaJIT with a `coroutine` of its own, which lacks isyieldable.
local threads = { PCALL_CAN_YIELD = isyieldable ~= nil or package ~= nil and package.loaded.jit ~= nil }

local outer_of = setmetatable({}, { __mode = "kv" }) -- Maps a nested coroutine to the program's own, or to false for the main thread.

---@return thread? coroutine nil in the main thread
function threads.current()
  if not running then
    return nil
  end
  local thread, is_main = running()
  return not is_main and thread and outer_of[thread] ~= false and (outer_of[thread] or thread) or nil
end

--- Is the running coroutine a nested one? This library catches its errors.
---@return boolean
function threads.is_nested()
  local thread = running and running()
  return thread ~= nil and outer_of[thread] ~= nil
end

---@class holdfast.HostTask
---@field cleanups table<holdfast.Stage, table<table, fun(subject: table)>> see `threads.on_end`
---@field has_ended? boolean

---@alias holdfast.Task thread|holdfast.HostTask

--- Returns the running task. If `may_create` is false, it may return a placeholder that owns nothing.
---@alias holdfast.Host fun(may_create: boolean): holdfast.HostTask?

local host ---@type holdfast.Host?

---@param task_of_host holdfast.Host
---@param is_yieldable fun(): boolean as coroutine.isyieldable
function threads.use_host(task_of_host, is_yieldable)
  host = task_of_host
  isyieldable = is_yieldable
end

---@param is_lookup? boolean the caller only looks up what the task owns
---@return holdfast.Task? task nil in the main thread
function threads.task(is_lookup)
  if host then
    return host(not is_lookup)
  end
  return threads.current()
end

---@param task holdfast.Task
---@return boolean
function threads.has_ended(task)
  if type(task) == "table" then
    return task.has_ended == true
  end
  return coroutine.status(task --[[@as thread]]) == "dead"
end

--- Cleanups run in this order. "wait" must not yield, and "command" stops a child process before its hold ends. All stages
--- but "task" also run if the host abandons only the calls in progress.
---@alias holdfast.Stage "wait"|"command"|"call"|"task"

--- Asks for the call `cleanup(subject)` if the host ends the running task. `cleanup` must not be a closure over a call in
--- progress, because nginx reuses the stack of an abandoned coroutine.
---@generic T: table
---@param subject T
---@param cleanup fun(subject: T)
---@param stage holdfast.Stage
---@return table<table, function> cleanups set `cleanups[subject]` to nil to withdraw the request
function threads.on_end(subject, cleanup, stage)
  local task = host and host(true)
  if not task then
    return NO_CLEANUPS
  end
  task.cleanups[stage] = task.cleanups[stage] or {}
  task.cleanups[stage][subject] = cleanup
  return task.cleanups[stage]
end

--- The members of a set that coroutines share. HAProxy can switch coroutines between any two instructions, which would
--- break a traversal, but it cannot switch inside a callback from C.
---@generic T
---@param set table<T, any>
---@return T[]
function threads.members(set)
  local members = {}
  local function collect()
    for member in next, set, nil do
      members[#members + 1] = member
    end
  end
  if host then
    string.gsub("x", "x", collect)
  else
    collect()
  end
  return members
end

--- Makes `coroutine.running` hide the nested coroutines too, because a scheduler resumes what that function returns.
function threads.hide_nested()
  if not threads.PCALL_CAN_YIELD then
    rawset(coroutine, "running", threads.current)
  end
end

---@return boolean
function threads.can_yield()
  if not threads.current() then
    return false
  elseif isyieldable then
    return isyieldable()
  end
  for level = 2, compat.INFINITY do
    local frame = getinfo(level, "fSn")
    if not frame then
      break
    end
    local is_passable = threads.PCALL_CAN_YIELD and (frame.func == pcall or frame.func == xpcall)
    if not is_passable and (frame.what == "C" or frame.what == "G" or frame.name == "(for generator)") then
      return false
    end
  end
  return true
end

---@class holdfast.Outcome what pcall returns, packed
---@field n integer
---@field traceback? string the call stack at the error
---@field watch? table what commands.lua has noted about the function's calls of os.execute
---@field [integer] any

---@param fn function
---@return holdfast.Outcome
local function call_nested(fn)
  threads.hide_nested()
  local nested = coroutine.create(fn)
  outer_of[nested] = threads.current()
  local outcome = pack(coroutine.resume(nested))
  while coroutine.status(nested) == "suspended" do
    local values = pack(coroutine.yield(unpack(outcome, 2, outcome.n)))
    outcome = pack(coroutine.resume(nested, unpack(values, 1, values.n)))
  end
  outer_of[nested] = nil
  if not outcome[1] and getinfo(1, "S").short_src then -- gopher-lua has no traceback of another coroutine.
    outcome.traceback = traceback(nested)
  end
  return outcome
end

---@param fn function
---@param ... any
---@return holdfast.Outcome
local function call_directly(fn, ...)
  local failure = {}
  local outcome = pack(xpcall(fn, function(err)
    failure.traceback = traceback("", 2)
    return err
  end, ...))
  outcome.traceback = failure.traceback
  return outcome
end

local guard_meta = {
  ---@param guard { on_close: function? }
  __close = function(guard)
    if guard.on_close then
      guard.on_close()
    end
  end,
}

--- In Lua 5.1 and gopher-lua, xpcall passes no arguments to its function, and coroutine.create needs a Lua function.
---@param fn function
---@param arguments table packed
---@return function
local function bind(fn, arguments)
  return function()
    return fn(unpack(arguments, 1, arguments.n))
  end
end

--- Calls a function whose closures are used after it has raised an error. gopher-lua would reuse the stack slots of their
--- variables, unless the function has a coroutine of its own.
---@param fn function
---@param arguments table packed
---@return any ... the results of fn
function threads.call_for_closures(fn, arguments)
  if not compat.IS_GOPHER_LUA or not running or threads.can_yield() then
    return fn(unpack(arguments, 1, arguments.n))
  end
  local nested = coroutine.create(bind(fn, arguments))
  outer_of[nested] = threads.current() or false
  local outcome = pack(coroutine.resume(nested))
  if not outcome[1] then
    error(outcome[2], 0)
  end
  return unpack(outcome, 2, outcome.n)
end

--- Calls `fn(...)` in protected mode. `fn` may yield. If `coroutine.close` ends the coroutine meanwhile, calls `on_close`.
---@param fn function
---@param on_close? fun()
---@param ... any
---@return holdfast.Outcome
function threads.call(fn, on_close, ...)
  if not threads.PCALL_CAN_YIELD then
    local bound = bind(fn, pack(...))
    return threads.can_yield() and call_nested(bound) or call_directly(bound)
  elseif not on_close or not threads.current() then
    return call_directly(fn, ...)
  end
  local guard, outcome = setmetatable({ on_close = on_close }, guard_meta), nil
  -- Lua 5.4 treats the fourth value as a `<close>` variable. Older versions ignore it, and have no coroutine.close.
  for _ in next, ONE_ITEM, nil, guard do
    outcome = call_directly(fn, ...)
    guard.on_close = nil
  end
  return outcome --[[@as holdfast.Outcome]]
end

return threads
