--- state/loops/haproxy_tasks.lua - the tasks of HAProxy, which own locks and can end at any yield: a service, a background
--- task, or all actions of one request.
--
-- HAProxy keeps the coroutine of each in Lua's registry, and drops it there without notice, for example after a timeout.
-- A background task of the client, the janitor, looks for dropped coroutines and runs their cleanups. There is only one
-- janitor, because HAProxy 2.6 never frees the function of a task.
--
-- HAProxy can switch coroutines between any two instructions, but not inside a C function such as table.insert.
local _ENV = require "state.runtime.standard"()
local cleanups = require "state.loops.cleanups"
local errors = require "state.runtime.errors"
local exits = require "state.loops.haproxy_exits"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"

local haproxy, registry, status = rawget(_G, "core"), debug.getregistry(), coroutine.status

local CHECK_MS = 50
local NO_TASK = {} -- Stands for the task of a coroutine that has needed none so far.
local CANNOT_YIELD = "a sample fetch or converter of HAProxy cannot wait for the cluster; make the call in an action, and "
  .. "pass its result on with txn:set_var"
local NEEDS_LOOP = "set the option event_loop to 'haproxy'; otherwise a lock can outlive its request, and HAProxy's "
  .. "watchdog ends the process when a call blocks"

---@class holdfast.HaproxyTask: holdfast.HostTask
---@field thread thread
---@field root thread the coroutine of HAProxy, which differs from `thread` in a coroutine of the program
---@field index integer of `root` in the registry

local tasks = {} ---@type holdfast.HaproxyTask[]
local task_of, is_in_fetch = setmetatable({}, { __mode = "k" }), setmetatable({}, { __mode = "k" }) -- By coroutine.
local janitor ---@type holdfast.HaproxyTask?
local is_starting, has_event_loop, has_warned = false, false, false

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

--- Threads that share a Lua state spin while one of them blocks. The janitor alone would then trigger the watchdog.
---@return boolean
local function allows_janitor()
  if janitor or has_event_loop or haproxy.thread ~= 0 or not has_warned and haproxy.get_info().Nbthread == 1 then
    return true
  elseif not has_warned then
    has_warned = true
    raising.warn(NEEDS_LOOP)
  end
  return false
end

---@type holdfast.Host
local function running_task(may_create)
  local thread = threads.current()
  if not thread or task_of[thread] or not may_create then
    return thread and (task_of[thread] or NO_TASK)
  end
  local task = task_new(thread)
  task_of[thread] = task
  if not allows_janitor() then
    return task
  end
  table.insert(tasks, task)
  if not is_starting and (not janitor or is_over(janitor)) then -- tune.lua.task-timeout can end the janitor.
    is_starting = true
    haproxy.register_task(clean_up_forever)
  end
  return task
end

--- Only a client with an event loop asks, before it sends a request. HAProxy would abort the fetch after that.
---@return boolean
local function is_yieldable()
  if is_in_fetch[coroutine.running()] then
    raising.mistake(CANNOT_YIELD)
  end
  exits.pass_on(nil, true)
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

threads.use_host(running_task, is_yieldable)

-- With an event loop, cleanups would yield, so the janitor runs them. Without one, there may be no janitor.
errors.use_host(function(err)
  exits.pass_on(err, has_event_loop)
end)

---@param conn table a client that is new, or has new options
local function add_client(conn)
  has_event_loop = has_event_loop or conn.event_loop ~= nil
end

return { add_client = add_client }
