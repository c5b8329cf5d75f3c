--- state/loops/haproxy_tasks.lua - the tasks of HAProxy, which own locks and can end at any yield: a service, a background
--- task, or all actions of one request.
--
-- HAProxy keeps the coroutine of each in Lua's registry, and drops it there without notice, for example after a timeout.
-- A background task of the client, the janitor, looks for dropped coroutines and runs their cleanups. There is only one
-- janitor, because HAProxy 2.6 never frees the function of a task.
--
-- HAProxy can switch coroutines between any two instructions, but not inside a C function such as table.insert.
local _ENV = require "state.runtime.standard"()
local actions = require "state.loops.haproxy_actions"
local cleanups = require "state.loops.cleanups"
local errors = require "state.runtime.errors"
local exits = require "state.loops.haproxy_exits"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"

local haproxy, registry, status = rawget(_G, "core"), debug.getregistry(), coroutine.status
local main_thread = registry[1]

local CHECK_MS = 50
local NO_TASK = {} -- Stands for the task of a coroutine that has needed none so far.
local CANNOT_YIELD = "a sample fetch or converter of HAProxy cannot wait for the cluster; make the call in an action, and "
  .. "pass its result on with txn:set_var"
local IN_OWN_COROUTINE = "a coroutine of your own cannot yield to HAProxy, so it cannot wait for the cluster; make the call "
  .. "outside the coroutine, or use core.register_task"

---@class holdfast.HaproxyTask: holdfast.HostTask
---@field thread thread
---@field root thread the coroutine of HAProxy, which differs from `thread` in a coroutine of the program
---@field index integer of `root` in the registry

local tasks = {} ---@type holdfast.HaproxyTask[]
local task_of, is_in_fetch = setmetatable({}, { __mode = "k" }), setmetatable({}, { __mode = "k" }) -- By coroutine.
local is_root = setmetatable({}, { __mode = "k" })
local janitor ---@type holdfast.HaproxyTask?
local is_starting = false

---@param task holdfast.HaproxyTask
---@return boolean
local function is_over(task)
  return registry[task.index] ~= task.root or task.thread ~= task.root and status(task.thread) == "dead"
end

---@param thread thread the running coroutine
---@return holdfast.HaproxyTask
local function task_new(thread)
  local index = 0
  local root
  repeat
    index = index + 1
    root = registry[index]
    assert(root ~= nil or registry[index + 1] ~= nil, "HAProxy does not run this coroutine") -- A free list leaves one gap.
  until root == thread or type(root) == "thread" and status(root) == "normal"
  return { cleanups = {}, thread = thread, root = root, index = index }
end

local function clean_up_forever()
  janitor = task_new(coroutine.running())
  is_starting = false
  while true do
    haproxy.msleep(CHECK_MS)
    local ended = {}
    for i = #tasks, 1, -1 do
      if is_over(tasks[i]) then
        local task = table.remove(tasks, i)
        task_of[task.thread] = nil
        task.has_ended = not cleanups.has_calls(task) -- Other calls can then help to close the sessions.
        cleanups.run(task, "wait", haproxy.Warning)
        ended[#ended + 1] = task
      end
    end
    for _, task in ipairs(ended) do
      for _, stage in ipairs({ "command", "call", "task" }) do
        cleanups.run(task, stage, haproxy.Warning)
      end
      task.has_ended = true
    end
  end
end

---@type holdfast.Host
local function running_task(may_create)
  local thread = threads.current()
  if not thread or task_of[thread] or not may_create then
    return thread and (task_of[thread] or NO_TASK)
  end
  local task = task_new(thread)
  task_of[thread] = task
  table.insert(tasks, task)
  if not is_starting and (not janitor or is_over(janitor)) then -- tune.lua.task-timeout can end the janitor.
    is_starting = true
    haproxy.register_task(clean_up_forever)
  end
  return task
end

--- The client asks before it sends a request. HAProxy would abort the fetch after that.
---@return boolean
local function is_yieldable()
  if is_in_fetch[coroutine.running()] then
    raising.mistake(CANNOT_YIELD)
  end
  exits.pass_on(nil)
  return rawget(coroutine, "isyieldable")()
end

--- The actions of the request run in the same coroutine. After an error, HAProxy replaces the coroutine.
---@param ... any
---@return any ... the arguments
local function leave_fetch(...)
  is_in_fetch[coroutine.running()] = nil
  return ...
end

for _, name in ipairs({ "register_fetches", "register_converters" }) do
  local register = haproxy[name]
  haproxy[name] = function(keyword, fn)
    return register(keyword, type(fn) ~= "function" and fn or function(...)
      is_in_fetch[coroutine.running()] = true
      return leave_fetch(fn(...))
    end)
  end
end

---@param thread thread the running coroutine
---@return thread root the coroutine of HAProxy that runs it, or the main thread while HAProxy starts
local function root_of(thread)
  local root = is_root[thread] and thread or task_new(thread).root
  is_root[root] = true
  return root
end

--- A call blocks while HAProxy starts. Later, that would stall all requests, and could trigger the watchdog.
---@return boolean
local function can_yield()
  local thread = coroutine.running()
  local root = root_of(thread)
  if root ~= thread and root ~= main_thread then
    raising.mistake(IN_OWN_COROUTINE)
  end
  return root == thread
end

threads.use_host(running_task, is_yieldable)
errors.use_host(exits.pass_on)
raising.use_scheduler({ runs = function(thread) return root_of(thread) == thread end, on_uncaught = actions.fail_request })

return { can_yield = can_yield }
