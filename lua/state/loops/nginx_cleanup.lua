--- state/loops/nginx_cleanup.lua - runs the cleanups of `threads.on_end` for a task whose coroutine nginx has abandoned.
--- The cleanups that yield run in a timer.
local _ENV = require "state.runtime.standard"()
local cleanups = require "state.loops.cleanups"
local ngx = require "ngx"

local remove = table.remove

local cleanup = {}

local queued = {} ---@type holdfast.NginxTask[]

---@class holdfast.NginxTask: holdfast.HostTask
---@field is_ending? boolean the request has ended, so the stage "task" is due too
---@field is_cleaning? boolean the task is queued, or its cleanups are running

---@param message string
local function log(message)
  ngx.log(ngx.ERR, message)
end

--- Until the task counts as ended, no other call closes its session.
---@param task holdfast.NginxTask
local function run_late_stages(task)
  cleanups.run(task, "command", log)
  cleanups.run(task, "call", log)
  if task.is_ending then
    cleanups.run(task, "task", log)
  end
  task.is_cleaning, task.has_ended = false, task.is_ending
end

local function run_queued()
  while queued[1] do
    ngx.thread.spawn(run_late_stages, remove(queued))
  end
end

--- Cleans up the calls in progress, and the task too if `is_ending`. If nginx has no timer to spare, the next call of
--- this function tries again.
---@param task holdfast.NginxTask
---@param is_ending boolean
function cleanup.start(task, is_ending)
  task.is_ending = is_ending
  cleanups.run(task, "wait", log)
  if not task.is_cleaning and (cleanups.has_calls(task) or is_ending and cleanups.exist(task, "task")) then
    task.is_cleaning = true
    queued[#queued + 1] = task
  end
  task.has_ended = is_ending and not task.is_cleaning
  if queued[1] then
    ngx.timer.at(0, run_queued)
  end
end

return cleanup
