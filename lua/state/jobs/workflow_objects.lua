--- state/jobs/workflow_objects.lua - the object that a workflow's function gets.
local api = require "state.session.api"
local check = require "state.session.check"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local raising = require "state.runtime.raising"
local workflow_link = require "state.jobs.workflow_link"
local workflow_steps = require "state.jobs.workflow_steps"
local workflow_options = require "state.jobs.workflow_options"

local type = type
local format = string.format

--- Steps are recorded by position, so they must run one after another.
---@param hold holdfast.WorkflowHold
---@param call string
local function enter(hold, call)
  workflow_link.check_held(hold)
  if hold.is_in_step then
    raising.mistake(format("cannot call w.%s while another step of the workflow is under way", call))
  end
  hold.position, hold.is_in_step = hold.position + 1, true
end

--- A workflow must not continue past a failure that its code does not check.
---@param options? { on_failure: string? }
---@param message string
---@param code holdfast.Code
---@return nil
---@return string message
---@return holdfast.Code code
local function report(options, message, code)
  if not options or options.on_failure ~= "return" then
    raising.failure(code, message)
  end
  return nil, message, code
end

---@param hold holdfast.WorkflowHold
---@param words string[]
---@param fn fun(step: holdfast.Step): ...
---@return any result
---@return string? reason why the step has failed
local function run_step(hold, words, fn)
  while true do
    local step = workflow_link.reach(hold, "STEP", words)
    if step.state ~= "running" then
      return job_link.value(step.result, step["result-type"]), step.state == "failed" and (step.error or "") or nil
    end
    local is_done, result = workflow_steps.attempt(hold, step, fn)
    if is_done then
      return result, nil
    end
  end
end

---@param call string
---@param seconds any
---@return string ms
local function duration(call, seconds)
  if seconds == 0 then
    return "0"
  end
  return check.ttl(call, seconds, 2) --[[@as string]]
end

---@param hold holdfast.WorkflowHold
---@return holdfast.Workflow
local function workflow_new(hold)
  ---@class holdfast.Workflow
  local w = {}

  --- Calls `fn` and records its first result, unless the step has finished in an earlier start. An attempt fails if `fn`
  --- raises an error, or returns `nil, message` or `false, message`. `fn` runs **at least once**: it runs again if the worker
  --- dies before the result is recorded.
  ---
  --- Returns the recorded result, which may be `nil`. If the step has failed, the call raises an error, which fails the
  --- workflow. With `on_failure = "return"`, it returns `nil, message, "failed"` instead.
  ---
  --- ```lua
  --- assert(state.workflow("deploy:v1", function(w)
  ---   local image = w.step("build", function(step)
  ---     assert(step.attempt > 1, "the registry is down")
  ---     return "app:v1"
  ---   end, { attempts = 3, backoff = 0.01, timeout = 600 })
  ---   print(image) --> app:v1
  --- end))
  --- ```
  ---@param name holdfast.Key up to 255 bytes; several steps may have the same name
  ---@param fn fun(step: holdfast.Step): ... does the work; its result may have 256 KiB when encoded
  ---@param options? holdfast.StepOptions
  ---@return any result
  ---@return string? message
  ---@return holdfast.Code? code
  function w.step(name, fn, options)
    local words = { job_options.id("step", name, "step name") }
    if type(fn) ~= "function" then
      check.bad_argument(2, "step", check.expected("function", fn))
    end
    job_options.add(words, workflow_options.STEP, "step", options, 3)
    enter(hold, "step")
    local result, reason = run_step(hold, words, fn)
    hold.is_in_step = false
    if reason then
      return report(options, format("step '%s' failed: %s", words[1], reason), "failed")
    end
    return result
  end

  --- Sleeps until a deadline that the first call records, on the cluster's clock. A worker that resumes the run sleeps only
  --- for the rest of that time.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- assert(state.workflow("deploy:v2", function(w)
  ---   w.sleep("soak", 0.02)
  --- end))
  --- ```
  ---@param name holdfast.Key up to 255 bytes
  ---@param seconds number from 0 to 100 years
  function w.sleep(name, seconds)
    local words = { job_options.id("sleep", name, "step name"), duration("sleep", seconds) }
    enter(hold, "sleep")
    workflow_link.reach(hold, "SLEEP", words)
    hold.is_in_step = false
  end

  --- Waits for a signal, and records its payload. Each call consumes the oldest signal of that name. The signal may have
  --- arrived before the call, or before the run started. The first call records the deadline.
  ---
  --- Returns the payload, or `true` if the signal has none or the wait was skipped. At the deadline, the call raises an error,
  --- which fails the workflow. With `on_failure = "return"`, it returns `nil, message, "timeout"` instead.
  ---
  --- ```lua
  --- assert(state.workflow_control("deploy:v3").signal("approved", "alice"))
  --- assert(state.workflow("deploy:v3", function(w)
  ---   print(w.wait("approved", 86400)) --> alice
  --- end))
  --- ```
  ---@param signal holdfast.Key the name of the signal, up to 255 bytes
  ---@param timeout? number seconds to wait, from 0 to 100 years (default: no limit)
  ---@param options? { on_failure: string? } as for `w.step`
  ---@return any payload
  ---@return string? message
  ---@return holdfast.Code? code
  function w.wait(signal, timeout, options)
    local words = { job_options.id("wait", signal, "signal name") }
    if timeout ~= nil then
      words[2], words[3] = "TIMEOUT", duration("wait", timeout)
    end
    job_options.add(words, workflow_options.AWAIT, "wait", options, 3)
    enter(hold, "wait")
    local step = workflow_link.reach(hold, "AWAIT", words)
    hold.is_in_step = false
    if step.state == "expired" then
      return report(options, format("timed out waiting for signal '%s'", words[1]), "timeout")
    end
    return not step.result or job_link.value(step.result, step["result-type"])
  end

  -- With `raise = true`, `on_failure = "return"` must still return.
  return api.expose({ raises = false }, "w", w)
end

return { new = workflow_new }
