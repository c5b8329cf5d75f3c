--- state/loops/nginx_cleanup.lua - runs the cleanups of `threads.on_end` for a task whose coroutine nginx has abandoned.
--- The cleanups that yield run in a timer.
local _ENV = require "state.runtime.standard"()
local ngx = require "ngx"

local remove = table.remove

local CALL_STAGES = { "wait", "command", "call" }

local cleanup = {}

local queued = {} ---@type holdfast.NginxTask[]

---@class holdfast.NginxTask: holdfast.HostTask
---@field is_ending? boolean the request has ended, so the stage "task" is due too
---@field is_cleaning? boolean the task is queued, or its cleanups are running

---@param task holdfast.NginxTask
---@param stage holdfast.Stage
---@return boolean
local function has_cleanups(task, stage)
  return task.cleanups[stage] ~= nil and next(task.cleanups[stage]) ~= nil
end

---@param task holdfast.NginxTask
---@param stage holdfast.Stage
local function run(task, stage)
  while has_cleanups(task, stage) do
    local subject, fn = next(task.cleanups[stage])
    task.cleanups[stage][subject --[[@as table]]] = nil
    local ok, err = pcall(fn --[[@as function]], subject)
    if not ok then
      ngx.log(ngx.ERR, "holdfast: cannot clean up after a request: ", tostring(err))
    end
  end
end

--- Until the task counts as ended, no other call closes its session.
---@param task holdfast.NginxTask
local function run_late_stages(task)
  run(task, "command")
  run(task, "call")
  if task.is_ending then
    run(task, "task")
  end
  task.is_cleaning, task.has_ended = false, task.is_ending
end

local function run_queued()
  while queued[1] do
    ngx.thread.spawn(run_late_stages, remove(queued))
  end
end

--- Is the task in the middle of a call that needs cleaning up?
---@param task holdfast.NginxTask
---@return boolean
function cleanup.has_calls(task)
  for _, stage in ipairs(CALL_STAGES) do
    if has_cleanups(task, stage) then
      return true
    end
  end
  return false
end

--- Cleans up the calls in progress, and the task too if `is_ending`. If nginx has no timer to spare, the next call of
--- this function tries again.
---@param task holdfast.NginxTask
---@param is_ending boolean
function cleanup.start(task, is_ending)
  task.is_ending = is_ending
  run(task, "wait")
  if not task.is_cleaning and (cleanup.has_calls(task) or is_ending and has_cleanups(task, "task")) then
    task.is_cleaning = true
    queued[#queued + 1] = task
  end
  task.has_ended = is_ending and not task.is_cleaning
  if queued[1] then
    ngx.timer.at(0, run_queued)
  end
end

return cleanup
