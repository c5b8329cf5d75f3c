--- state/jobs/workflow_objects.lua - the object that a workflow's function gets.
local _ENV = require "state.runtime.standard"()
local api = require "state.session.api"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_options = require "state.session.job_options"
local older_runs = require "state.jobs.workflow_older_runs"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local workflow_controls = require "state.jobs.workflow_controls"
local workflow_link = require "state.jobs.workflow_link"
local workflow_locks = require "state.jobs.workflow_locks"
local workflow_maps = require "state.jobs.workflow_maps"
local workflow_options = require "state.jobs.workflow_options"
local workflow_replay = require "state.jobs.workflow_replay"
local workflow_steps = require "state.jobs.workflow_steps"
local workflow_undo = require "state.jobs.workflow_undo"
local workflow_values = require "state.jobs.workflow_values"

local type = type
local format = string.format
local OPTIONAL = workflow_replay.OPTIONAL
local LOCK_BYTES_MAX = 255
local check_between_steps = workflow_link.check_between_steps

---@param options? table checked options
---@return string?
local function key_of(options)
  return options and options.key ~= nil and check.string("", options.key, 0) or nil
end

--- Unwinds the function unless the worker may send this step.
---@param hold holdfast.WorkflowHold
---@param step { kind: string, name: string, key: string? }
---@param is_new boolean the step has no record
local function check_execution(hold, step, is_new)
  workflow_replay.check_patches(hold)
  workflow_locks.check_sections(hold, step.name)
  if is_new then
    workflow_replay.check_new(hold, step)
  end
  if step.kind ~= "step" then
    workflow_link.check_suspension(hold, step.kind)
  end
end

--- Finds the record of a step, and decides whether to execute it.
---@param hold holdfast.WorkflowHold
---@param kind "step"|"sleep"|"wait"|"map"|"lock"
---@param name string
---@param options? table
---@return table? record
---@return string? position with which to send the step; nil if it has finished, or if an ending run passes over it
local function locate(hold, kind, name, options)
  check_between_steps(hold, kind)
  local key = key_of(options)
  local is_named = hold.is_defined or key or kind == "map" or kind == "lock"
  local record
  if is_named then
    record = workflow_replay.find_named(hold, kind, name, key)
  else
    record = workflow_replay.find_next(hold)
  end
  local is_finished = record and workflow_replay.is_finished(record) and record.kind == kind and record.name == name
  if not is_finished and not hold.is_ending then
    check_execution(hold, { kind = kind, name = name, key = key }, not record)
    hold.is_ending = hold.is_check == true -- See workflow_checks.lua.
  end
  if hold.is_ending and kind == "lock" and not record then
    workflow_undo.report_missed_lock(hold, name, key)
  end
  if hold.is_ending then
    return workflow_undo.admit(hold, is_finished and record or nil, options) and record or nil, nil
  elseif is_finished then
    return record, nil
  end
  return record, is_named and "*" or integers.text(record and record.position or hold.replay.n_steps + 1)
end

--- Returns a finished sleep or wait.
---@param hold holdfast.WorkflowHold
---@param kind "sleep"|"wait"
---@param words string[] those after the position
---@param options? table
---@return table step
local function block(hold, kind, words, options)
  local record, position = locate(hold, kind, words[1], options)
  if not position then
    return record or {}
  end
  hold.is_in_step = true
  local step = workflow_link.reach(hold, kind == "sleep" and "SLEEP" or "AWAIT", compat.move(words, 1, #words, 2, { position }))
  hold.is_in_step = false
  return step
end

--- A workflow must not continue past a failure that its code does not check.
---@param hold holdfast.WorkflowHold
---@param options? { on_failure: string? }
---@param step table the failed step
---@param message string
---@param code holdfast.Code
---@return nil
---@return string message
---@return holdfast.Code code
local function report(hold, options, step, message, code)
  local on_failure = options and options.on_failure
  if older_runs.was_caught(hold, step, options) then
    older_runs.raise(hold, step, message, code)
  elseif on_failure ~= "return" then
    workflow_link.exit(hold, message, on_failure == "undo" and workflow_link.DECISION or workflow_link.STEP_FAILED, step.position)
  end
  return nil, message, code
end

---@param call string
---@param fn any
local function check_function(call, fn)
  if type(fn) ~= "function" then
    check.bad_argument(2, call, check.expected("function", fn))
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
---@param object table
local function add_steps(hold, object)
  ---@class holdfast.Workflow
  local w = object

  --- Calls `fn` and records its first result, unless the step has finished in an earlier start. An attempt fails if `fn`
  --- [fails](#failures-of-your-functions). `fn` runs **at least once**: it runs again if the worker dies before the result is recorded.
  ---
  --- A short step needs one commit instead of two, because it is recorded together with its result. It
  --- appears as running only after about a second, or when `fn` reads `step.attempt` or calls a function of `step`. An
  --- interruption before that is not counted, and a cancel leaves only a note in the run's history. These steps are always recorded first:
  ---
  --- - A step with `timeout` or `if_interrupted = "stop"`.
  --- - The steps of a run that has undo steps, locks or a parent, that is in an ordered group, or that has just lost a worker.
  --- - All steps in gopher-lua and other hosts of the bridge, and in an event loop of Lua 5.1.
  ---
  --- Returns the recorded result, which may be `nil`. If the step has failed, the run stops, and `pcall` cannot prevent that.
  --- With `on_failure = "undo"`, the run fails instead. With `on_failure = "return"`, the call returns `nil, message, "failed"`.
  ---
  --- ```lua
  --- state.workflow("deploy:v1", function(w)
  ---   local image = w.step("build", function(step)
  ---     assert(step.attempt > 1, "the registry is down")
  ---     return "app:v1"
  ---   end, { attempts = 3, backoff = 0.01, timeout = 600 })
  ---   print(image) --> app:v1
  --- end)
  --- ```
  ---@param name holdfast.Key up to 255 bytes; in a defined workflow, steps of the same name need the option `key`
  ---@param fn fun(step: holdfast.Step): ... does the work; its result may have 256 KiB when encoded
  ---@param options? holdfast.StepOptions
  ---@return any result
  ---@return string? message
  ---@return holdfast.Code? code
  function w.step(name, fn, options)
    local text = job_options.id("step", name, "step name")
    check_function("step", fn)
    local words = job_options.add({ text }, workflow_options.STEP, "step", options, 3)
    local record, position = locate(hold, "step", text, options)
    local result, failed
    if position then
      hold.is_in_step, hold.step_stops = true, options and options.if_interrupted == "stop"
      words = compat.move(words, 1, #words, 2, { position })
      local undoes = not (options and options.on_failure == "return")
      local late = not record and workflow_steps.begin_late(hold, words, key_of(options), options) or nil
      result, failed = workflow_steps.run(hold, words, fn, undoes, late)
      hold.is_in_step, hold.step_stops = false, false
    elseif record then
      result, failed = workflow_steps.outcome(record)
    end
    if failed then
      return report(hold, options, failed, format("step '%s' failed: %s", text, failed.error or ""), "failed")
    end
    return result
  end

  --- Sleeps until a deadline that the first call records, on the cluster's clock. A worker that resumes the run sleeps only
  --- for the rest of that time.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- state.workflow("deploy:v2", function(w)
  ---   w.sleep("soak", 0.02)
  --- end)
  --- ```
  ---@param name holdfast.Key up to 255 bytes
  ---@param seconds number from 0 to 100 years
  ---@param options? { key: holdfast.Key? } as for `w.step`
  function w.sleep(name, seconds, options)
    local words = { job_options.id("sleep", name, "step name"), duration("sleep", seconds) }
    block(hold, "sleep", job_options.add(words, workflow_options.SLEEP, "sleep", options, 3), options)
  end

  --- Waits for a signal, and records its payload. Each call consumes the oldest signal of that name. The signal may have
  --- arrived before the call, or before the run started. The first call records the deadline.
  ---
  --- Returns the payload, or `nil` if the signal has none or the wait was skipped. A timeout counts as the failure of a step. With
  --- `on_failure = "return"`, the call then returns `nil, message, "timeout"`, so test the message.
  ---
  --- ```lua
  --- state.workflow_control("deploy:v3").signal("approved", "alice")
  --- state.workflow("deploy:v3", function(w)
  ---   print(w.wait("approved", 86400)) --> alice
  --- end)
  --- ```
  ---@param signal holdfast.Key the name of the signal, up to 255 bytes
  ---@param timeout? number|{ wait: number? } seconds to wait, from 0 to 100 years; a table may also have the `options` (default: no limit)
  ---@param options? { on_failure: string?, key: holdfast.Key? } as for `w.step`
  ---@return any payload
  ---@return string? message
  ---@return holdfast.Code? code
  function w.wait(signal, timeout, options)
    local words = { job_options.id("wait", signal, "signal name") }
    if type(timeout) == "table" and options == nil then
      options = {}
      for name, value in next, timeout, nil do
        options[name] = value
      end
      timeout = timeout.wait
      rawset(options, "wait", nil)
    end
    if timeout ~= nil then
      words[2], words[3] = "TIMEOUT", duration("wait", timeout)
    end
    local step = block(hold, "wait", job_options.add(words, workflow_options.AWAIT, "wait", options, 3), options)
    hold.waits[words[1]] = step
    if step.state == "expired" then
      return report(hold, options, step, format("timed out waiting for signal '%s'", words[1]), "timeout")
    end
    return workflow_values.outcome(hold, step)
  end

  --- Identifies the sender of the signal that the latest `w.wait(signal)` has consumed, or the person who has skipped that
  --- wait. The sender is recorded with the wait, so every start of the run gets the same result.
  ---
  --- Returns a table, or `nil` if the wait has timed out or the cluster has not recorded the signal's sender.
  ---
  --- ```lua
  --- state.workflow_control("deploy:v4").signal("approved")
  --- state.workflow("deploy:v4", function(w)
  ---   w.wait("approved")
  ---   print(w.sender("approved").user) --> default
  --- end)
  --- ```
  ---@param signal holdfast.Key the name of the signal
  ---@return holdfast.RunEvent? sender
  function w.sender(signal)
    local name = job_options.id("sender", signal, "signal name")
    if not hold.waits[name] then
      raising.mistake(format("cannot call w.sender before w.wait has waited for the signal '%s'", name))
    end
    return hold.waits[name].sender and workflow_controls.describe_event(hold.waits[name].sender)
  end
end

---@param hold holdfast.WorkflowHold
---@param object table
local function add_structure(hold, object)
  ---@class holdfast.Workflow
  local w = object

  --- Puts one job for each item of a list, exactly once, and waits for all of them. Given a defined workflow instead of a
  --- queue, it starts one child run for each item. The run owns these jobs: it keeps their results, and cancels them when it
  --- is canceled. The list must have the same items at every start, in any order.
  ---
  --- When more than `max_failures` items have failed, no further item begins, and the map fails as soon as the running ones
  --- have ended. A retry of the run repeats only the items that are not done.
  ---
  --- With `undo`, a run that fails or is canceled reverses each item that has begun. `undo(item, result)` does no work itself: it
  --- returns the payload of the job that reverses the item, or `false` for none. `result` is `false` if the item is not done;
  --- such a child run has already executed its own undo steps. The undo jobs get the item's group, and the map's
  --- `parallel`, `priority`, `attempts` and `timeout`. If one fails, the run stops.
  ---
  --- Returns an array of the results in the order of the list, and a table of errors by index. A result is `nil` if the job
  --- has none, and `false` if the item has failed. A map that has failed is reported as by `w.step`.
  ---
  --- ```lua
  --- local doublings = state.queue("doublings")
  --- local sum = state.define_workflow("sum", function(w, numbers)
  ---   local doubled = w.map("double", doublings, numbers, { parallel = 2 })
  ---   return doubled[1] + doubled[2] + doubled[3]
  --- end)
  --- local run = sum.start("small", { 1, 2, 3 })
  --- local function double(job) return 2 * job.payload end
  --- state.work({ sum, { doublings, double } }, { until_empty = true })
  --- print(run.get().result) --> 12
  --- ```
  ---@param name holdfast.Key up to 255 bytes; maps of the same name need the option `key`
  ---@param target table a queue or a defined workflow
  ---@param items holdfast.Value[] the payloads or inputs, up to 1,000,000
  ---@param options? holdfast.MapOptions
  ---@return any[]? results
  ---@return table|string errors or message
  ---@return holdfast.Code? code
  function w.map(name, target, items, options)
    local text = job_options.id("map", name, "step name")
    local map = workflow_maps.new(hold.conn, text, target, items, options)
    if map.options.undo then
      check_between_steps(hold, "map")
      if not hold.is_ending and not workflow_replay.peek(hold, "undo", text, key_of(options)) then
        local kind = workflow_replay.peek(hold, "map", text, key_of(options)) and "undo" or "map"
        check_execution(hold, { kind = kind, name = text, key = key_of(options) }, true)
      end
      workflow_undo.register(hold, { name = text, key = key_of(options), map = map })
    end
    local recorded = hold.is_check and workflow_replay.peek(hold, "map", text, key_of(options))
    if recorded and recorded.state == "mapping" then
      workflow_maps.results(hold, map, recorded) -- Compares the items.
    end
    local step, position = locate(hold, "map", text, options)
    if position then
      hold.is_in_step = true
      step = workflow_maps.run(hold, map, step)
      hold.is_in_step = false
    end
    if not step then
      return {}, {}
    elseif step.state == "failed" then
      return report(hold, options, step, format("map '%s' failed: %s", text, step.error or ""), "failed")
    elseif step.result then
      return workflow_values.decode(step.result, step["result-type"]), {}
    end
    return workflow_maps.results(hold, map, step)
  end

  --- Registers a step that runs only if the run fails or is canceled. Such steps run in reverse order, after the running step
  --- and the running jobs of a map have ended. Register one before the work that it undoes, because that work can fail when
  --- it is half done. If an undo step fails, the run stops until you retry or skip that step.
  ---
  --- An undo step belongs to the locks that the run holds at this call, and to those that it acquires before its next step or map.
  --- The run keeps these locks until it ends.
  ---
  --- `fn` reads its variables when it runs. In a loop, let it read `step.key` or variables that are local to the loop. Where Lua can
  --- show that undo steps share the variable that holds their key, the run stops as a bug.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- local _, err = pcall(state.workflow, "order:1044", function(w)
  ---   w.on_undo("unreserve", function() print("unreserved") end)
  ---   w.step("reserve", function() end)
  ---   w.fail("card declined")
  --- end)
  --- print(err.code)
  --- --> unreserved
  --- --> failed
  --- ```
  ---@param name holdfast.Key up to 255 bytes; undo steps of the same name need the option `key`
  ---@param fn fun(step: holdfast.Step): ... as for `w.step`, except that a bare `false` is a failure
  ---@param options? table those of `w.step` except `on_failure`
  function w.on_undo(name, fn, options)
    local text = job_options.id("on_undo", name, "step name")
    check_function("on_undo", fn)
    local words = job_options.add({}, workflow_options.UNDO, "on_undo", options, 3)
    check_between_steps(hold, "on_undo")
    workflow_undo.register(hold, { name = text, key = key_of(options), words = words, fn = fn })
  end

  --- Fails the run, which then executes its undo steps. You may call it inside a step, and `pcall` cannot prevent it.
  ---
  --- Returns nothing, because the call ends the workflow's function.
  ---
  --- ```lua
  --- local refund = state.define_workflow("refund", function(w)
  ---   w.fail("too late")
  --- end)
  --- local run = refund.start(1)
  --- state.work({ refund }, { until_empty = true })
  --- print(run.get().state, run.get().error) --> failed too late
  --- ```
  ---@param reason any as for `step.fail`
  function w.fail(reason)
    workflow_replay.check_patches(hold)
    workflow_link.exit(hold, reasons.of_argument(reason), workflow_link.DECISION)
  end

  --- Decides between old and new code, so that you can change a workflow while its runs are under way. Each run always gets
  --- the same answer. A worker that would begin a step without having made the call leaves a run that has taken the new path
  --- to other workers.
  ---
  --- Returns `false` if the run passed this point under code without the call, and otherwise `true`.
  ---
  --- ```lua
  --- state.workflow("deploy:v5", function(w)
  ---   if w.patched("smoke-test") then
  ---     w.step("smoke", function() print("smoke test") end) --> smoke test
  ---   end
  --- end)
  --- ```
  ---@param name holdfast.Key names the change; up to 255 bytes
  ---@param options? { optional: boolean? } `optional` lets code without the call continue the runs that take the new path from now on
  ---@return boolean
  function w.patched(name, options)
    local text = job_options.id("patched", name, "patch name")
    job_options.add({}, workflow_options.PATCH, "patched", options, 2)
    check_between_steps(hold, "patched")
    if hold.patched[text] == nil then
      local is_recorded = (workflow_replay.find_named(hold, "patch", text)
        or workflow_replay.find_named(hold, "patch", text, OPTIONAL)) ~= nil
      local is_new = not is_recorded and not hold.is_ending and hold.replay.last_unreached == 0
      if is_new and not hold.is_check then
        workflow_link.record(hold, "PATCH", options and options.optional and { text, "KEY", OPTIONAL } or { text })
      end
      hold.patched[text] = is_recorded or is_new
    end
    return hold.patched[text]
  end
end

---@param hold holdfast.WorkflowHold
---@param object table
local function add_locks(hold, object)
  ---@class holdfast.Workflow
  local w = object

  --- Acquires an exclusive lock for the run, which keeps it through sleeps, crashes, stops and undo steps, until it unlocks or
  --- ends. The lock excludes other runs, `state.with_lock` and `holdfast lock`. Waiting for it frees the worker, as `w.wait`
  --- does.
  ---
  --- While the run holds the lock, it [fences](#fences) the writes of each step and undo step.
  ---
  --- Returns a table with the lock's `name`, its `token` and the function `release`. A timeout is reported as by `w.wait`.
  ---
  --- ```lua
  --- state.workflow("deploy:v6", function(w)
  ---   w.lock("production")
  ---   w.step("switch", function() return state.set("live", "v6") end)
  --- end)
  --- print(state.get("live"), (state.is_locked("production"))) --> v6 false
  --- ```
  ---@param name holdfast.Key up to 255 bytes with the namespace; locking a name for the second time needs the option `key`
  ---@param options? holdfast.RunLockOptions
  ---@return holdfast.RunLock? lock
  ---@return string? message
  ---@return holdfast.Code? code
  function w.lock(name, options)
    local full = job_options.name(hold.conn, "lock", name, 1, LOCK_BYTES_MAX)
    local words = job_options.add({}, workflow_options.LOCK, "lock", options, 2)
    if hold.sections[full] then
      raising.mistake(format("the workflow already holds the lock '%s'", check.string("lock", name, 1)))
    end
    local step, position = locate(hold, "lock", full, options)
    if position then
      hold.is_in_step = true
      step = workflow_locks.acquire(hold, full, words)
      hold.is_in_step = false
    end
    if step and step.state == "expired" then
      return report(hold, options, step, format("timed out waiting for lock '%s'", check.string("lock", name, 1)), "timeout")
    end
    return workflow_locks.enter(hold, full, key_of(options), step or {})
  end

  --- Releases a lock of `w.lock` before the run ends. The run keeps the lock if an [undo step](#won_undo) belongs to it.
  ---
  --- Returns `true`. The call raises an error if the run does not hold the lock.
  ---
  --- ```lua
  --- state.workflow("deploy:v7", function(w)
  ---   w.lock("staging")
  ---   print(w.unlock("staging")) --> true
  --- end)
  --- ```
  ---@param name holdfast.Key
  ---@return boolean ok
  function w.unlock(name)
    local full = job_options.name(hold.conn, "unlock", name, 1, LOCK_BYTES_MAX)
    return workflow_locks.release(hold, full, hold.sections[full])
  end
end

---@param hold holdfast.WorkflowHold
---@return holdfast.Workflow
local function workflow_new(hold)
  local w = { name = hold.full:sub(#hold.conn.prefix + 1) }
  add_steps(hold, w)
  add_structure(hold, w)
  add_locks(hold, w)
  -- `on_failure = "return"` must return, whatever the client's option is.
  return api.expose({ raises = false }, "w", w)
end

return { new = workflow_new }
