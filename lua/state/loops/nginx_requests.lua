--- state/loops/nginx_requests.lua - the tasks of nginx: requests and timers, which own locks and can end at any yield.
--
-- A request runs each phase in another coroutine, and nginx reuses coroutines, so a coroutine does not identify a request.
-- The coroutines of successive phases are one task. A light thread that runs alongside is a task of its own, so that two
-- such threads exclude each other. All tasks of a request end with it. After ngx.exit, or if the client has left, their
-- coroutines are never resumed, so this module runs the cleanups of `threads.on_end`.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local get_request = require("resty.core.base").get_request
local ffi = require "ffi"
local ngx = require "ngx"
local raising = require "state.runtime.raising"
local waiters = require "state.loops.waiters"

local remove = table.remove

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
---@field tasks holdfast.HostTask[]
---@field task_of table<thread, holdfast.HostTask> of the light threads

local requests = {}

local by_address = {} ---@type table<number, holdfast.NginxRequest>
local ended = {} ---@type holdfast.HostTask[] the tasks that have late cleanups

---@return boolean
function requests.can_yield()
  return get_request() ~= nil and YIELDS[ngx.get_phase()] == true
end

---@param cleanups table<table, function>
local function run(cleanups)
  while true do
    local subject, cleanup = next(cleanups)
    if not subject or not cleanup then
      return
    end
    cleanups[subject] = nil
    local ok, err = pcall(cleanup, subject)
    if not ok then
      ngx.log(ngx.ERR, "holdfast: cannot clean up after a request: ", tostring(err))
    end
  end
end

--- Until the task counts as ended, no other call closes its session, which would block.
---@param task holdfast.HostTask
local function clean_up(task)
  run(task.late_cleanups)
  task.has_ended = true
end

local function clean_up_ended()
  while ended[1] do
    ngx.thread.spawn(clean_up, remove(ended))
  end
end

--- Call this function when the request has ended. If nginx has no timer to spare, the next end of a request tries again.
---@param request holdfast.NginxRequest
function requests.finish(request)
  if by_address[request.address] == request then
    by_address[request.address] = nil
  end
  for _, task in ipairs(request.tasks) do
    run(task.cleanups)
    task.has_ended = next(task.late_cleanups) == nil
    ended[#ended + 1] = not task.has_ended and task or nil
  end
  if ended[1] then
    ngx.timer.at(0, clean_up_ended)
  end
end

---@param request holdfast.NginxRequest
---@return holdfast.HostTask
local function add_task(request)
  request.tasks[#request.tasks + 1] = { cleanups = {}, late_cleanups = {} }
  return request.tasks[#request.tasks]
end

--- A phase that cannot yield may run in the middle of another, as a filter does. It has no light threads.
---@param request holdfast.NginxRequest
---@param phase string
---@return holdfast.HostTask
local function task_in(request, phase)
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
---@param expect fun(request: holdfast.NginxRequest) makes the listener call `requests.finish` when the bell rings
---@return holdfast.Host
function requests.host(all, expect)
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
    local pointer = get_request()
    local phase = pointer and ngx.get_phase()
    if not pointer or BELONGS_TO_WORKER[phase] then
      return nil
    end
    local address = tonumber(ffi.cast("uintptr_t", pointer)) --[[@as number]]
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
