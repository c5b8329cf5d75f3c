--- state/loops/nginx_requests.lua - the tasks of nginx: requests and timers, which own locks and can end at any yield.
--
-- A request runs each phase in another coroutine, and nginx reuses coroutines, so a coroutine does not identify a request.
-- The coroutines of successive phases are one task. A light thread that runs alongside is a task of its own, so that two
-- such threads exclude each other. All tasks of a request end with it.
--
-- nginx never resumes a coroutine after ngx.exit, ngx.exec, ngx.redirect or ngx.thread.kill, although the request may go on
-- for long. Those functions are therefore wrapped, so that the calls in progress end at once.
local _ENV = require "state.runtime.standard"()
local cleanup = require "state.loops.nginx_cleanup"
local cleanups = require "state.loops.cleanups"
local core = require "state.transport"
local get_request = require("resty.core.base").get_request
local ffi = require "ffi"
local ngx = require "ngx"
local raising = require "state.runtime.raising"
local waiters = require "state.loops.waiters"

local YIELDS = { server_rewrite = true, rewrite = true, access = true, content = true, timer = true,
  ssl_client_hello = true, ssl_cert = true, ssl_session_fetch = true }
local BELONGS_TO_WORKER = { init_worker = true, exit_worker = true }
local NO_TASK = {} -- Stands for the task of a request that has needed none so far.
local WEAK_KEYS = { __mode = "k" }

---@class holdfast.NginxRequest
---@field address number
---@field id integer
---@field all holdfast.Waiters
---@field watch table? nil if the request was already in its log phase
---@field runner thread? the coroutine of `tasks[1]`
---@field is_leaving? boolean a function such as ngx.exit has abandoned all coroutines
---@field tasks holdfast.NginxTask[]
---@field task_of table<thread, holdfast.NginxTask> of the light threads

local requests = {}

local by_address = {} ---@type table<number, holdfast.NginxRequest>

---@return boolean
function requests.can_yield()
  return get_request() ~= nil and YIELDS[ngx.get_phase()] == true
end

--- ngx_lua keeps the coroutines that it runs in a table of Lua's registry, under a key that is a userdata.
---@param thread thread
---@return boolean
local function is_anchored(thread)
  for key, anchors in next, debug.getregistry(), nil do
    for _, anchored in next, type(key) == "userdata" and type(anchors) == "table" and anchors or {}, nil do
      if rawequal(anchored, thread) then
        return true
      end
    end
  end
  return false
end

--- Does this coroutine run the handler of a phase, or a timer? nginx has no function for that question. A light thread is
--- anchored too, but ngx.thread.wait returns its error. No thread can kill itself, and only the reason differs.
---@param thread thread the running coroutine
---@return boolean
function requests.is_entry_thread(thread)
  return requests.can_yield() and is_anchored(thread) and select(3, pcall(ngx.thread.kill, thread)) == "not user thread"
end

---@param request holdfast.NginxRequest
---@return holdfast.NginxTask
local function add_task(request)
  request.tasks[#request.tasks + 1] = { cleanups = {} }
  return request.tasks[#request.tasks]
end

--- The task keeps its other locks until the request ends. Later phases get a new task, which can wait for its locks.
---@param request holdfast.NginxRequest
---@param task holdfast.NginxTask?
local function abandon_calls(request, task)
  if not task or not cleanups.has_calls(task) then
    return
  elseif task == request.tasks[1] then
    request.tasks[1] = add_task(request)
    request.tasks[#request.tasks] = task
    request.runner = nil
  end
  cleanup.start(task, false)
end

---@param request holdfast.NginxRequest
local function finish_leaving(request)
  request.is_leaving = false
  for i = #request.tasks, 1, -1 do
    abandon_calls(request, request.tasks[i])
  end
end

--- Call this function when the bell has rung for the request.
---@param request holdfast.NginxRequest
function requests.on_ring(request)
  if request.watch and not request.watch:has_ended() then
    waiters.expect(request)
    if request.is_leaving then
      finish_leaving(request)
    end
    return
  elseif by_address[request.address] == request then
    by_address[request.address] = nil
  end
  for _, task in ipairs(request.tasks) do
    cleanup.start(task, true)
  end
end

---@return number? address nil outside a request
local function running_address()
  local pointer = get_request()
  return pointer and tonumber(ffi.cast("uintptr_t", pointer))
end

---@return holdfast.NginxRequest? request nil if it has needed no task so far
local function running_request()
  local request = by_address[running_address()]
  return request and request.watch and not request.watch:has_ended() and request or nil
end

--- The function has not left after all.
---@param request holdfast.NginxRequest
---@param ok boolean
---@param ... any
---@return any ...
local function stay(request, ok, ...)
  request.is_leaving = false
  if not ok then
    error((...), 0)
  end
  return ...
end

--- The listener runs only after the function has yielded, so a function that fails abandons nothing.
---@param leave function
---@return function
local function wrap_leaving(leave)
  return function(...)
    local request = running_request()
    if not request then
      return leave(...)
    end
    request.is_leaving = true
    request.all.bell:ring(request.id)
    return stay(request, pcall(leave, ...))
  end
end

---@param kill fun(thread: thread): any, string?
---@return function
local function wrap_kill(kill)
  return function(thread)
    local ok, message = kill(thread)
    local request = running_request()
    if not ok then
      return ok, message
    elseif request then
      abandon_calls(request, thread == request.runner and request.tasks[1] or request.task_of[thread])
    end
    return ok
  end
end

--- A phase that cannot yield may run in the middle of another, as a filter does. It has no light threads.
---@param request holdfast.NginxRequest
---@param phase string
---@return holdfast.HostTask
local function task_in(request, phase)
  if request.is_leaving then
    finish_leaving(request)
  end
  local thread = YIELDS[phase] and coroutine.running()
  if not thread or thread == request.runner then
    return request.tasks[1]
  elseif not request.task_of[thread] and (not request.runner or coroutine.status(request.runner) == "dead") then
    request.runner = thread
    return request.tasks[1]
  end
  request.task_of[thread] = request.task_of[thread] or add_task(request)
  return request.task_of[thread]
end

---@param all holdfast.Waiters
---@param expect fun(request: holdfast.NginxRequest) makes the listener call `requests.on_ring` when the bell rings
---@return holdfast.Host
function requests.host(all, expect)
  for _, name in ipairs({ "exit", "exec", "redirect" }) do
    ngx[name] = wrap_leaving(ngx[name])
  end
  ngx.thread.kill = wrap_kill(ngx.thread.kill)

  --- nginx runs the cleanup handlers of a request before its log phase, which cannot yield. A request that is first
  --- seen in that phase has therefore ended by the time the listener runs.
  ---@param address number
  ---@param phase string
  ---@return holdfast.NginxRequest
  local function request_new(address, phase)
    local id, message, code = waiters.new_id(all)
    if not id then
      raising.failure(code --[[@as string]], message)
    end
    local request = { address = address, id = id, all = all, tasks = {}, task_of = setmetatable({}, WEAK_KEYS) }
    add_task(request)
    if phase == "log" then
      all.bell:ring(id)
    else
      request.watch = core.nginx_watch(address, all.bell, id)
    end
    expect(request)
    by_address[address] = request
    return request
  end

  return function(may_create)
    local address = running_address()
    local phase = address and ngx.get_phase() or "init"
    if not address or BELONGS_TO_WORKER[phase] then
      return nil
    end
    local request = by_address[address]
    if not request or phase ~= "log" and (not request.watch or request.watch:has_ended()) then
      if not may_create then
        return NO_TASK
      end
      request = request_new(address, phase)
    end
    return task_in(request, phase)
  end
end

return requests
