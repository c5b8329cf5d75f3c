--- state/jobs/workflows.lua - `state.workflow`: starts a run, calls its function, and starts again if the worker loses the run.
--
-- Each start has a session of its own, as jobs do. Closing that session gives up the run in any state of doubt.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local kept_runs = require "state.jobs.kept_runs"
local lines = require "state.session.lines"
local link = require "state.session.link"
local mismatches = require "state.jobs.mismatches"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local workflow_starts = require "state.jobs.workflow_starts"
local workflow_options = require "state.jobs.workflow_options"
local write_guards = require "state.session.write_guards"

local getmetatable, type = getmetatable, type
local max, min = math.max, math.min
local WAIT_MS_MAX = job_link.WAIT_MS_MAX

local NEEDS_A_PERSON = check.set_of "failed stopped canceled"
local CONCERNS_OUTER_RUN = check.set_of "suspended steps_changed"

---@class holdfast.WorkflowCall one call of state.workflow
---@field conn table
---@field full string the run's name with the namespace
---@field fn fun(w: holdfast.Workflow): ...
---@field words string[] the options of WORKFLOW START
---@field wait_ms number how long to wait for another worker
---@field job holdfast.Attempt?
---@field outer holdfast.WorkflowHold? the run whose function makes this call
---@field suspends boolean
---@field may_drain boolean
---@field owner holdfast.Owner?
---@field kept holdfast.KeptRun?
---@field has_started boolean? the cluster has replied, so outages no longer end the call

---@param call holdfast.WorkflowCall
---@return string
local function label(call)
  return workflow_starts.label(call.conn, call.full)
end

---@param call holdfast.WorkflowCall
---@param may_hold_run boolean
local function leave_owner(call, may_hold_run)
  local owner = call.owner
  call.owner = nil
  if owner then
    owner.was_aborted = owner.was_aborted or may_hold_run
    owners.leave(owner)
  end
end

--- One WORKFLOW START.
---@param call holdfast.WorkflowCall
---@param wait_ms integer
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function start_once(call, wait_ms)
  if not call.owner then
    local owner, message, code = attempts.open_owner(call --[[@as holdfast.QueueState]])
    if not owner then
      return false, message, code
    end
    owners.tie_to_task(owner, "call")
    call.owner = owner
  end
  local command = compat.move(call.words, 1, #call.words, 7, { "WORKFLOW", "START", call.full, "-", "WAIT", integers.text(wait_ms) })
  return job_link.translate(fences.send(call.conn, kept_runs.add_since(call.kept, command), function(words)
    return owners.send(call.owner, "wait", wait_ms, words)
  end))
end

---@param call holdfast.WorkflowCall
---@return string suffix the name of the worker that holds the run, if the cluster reports one
local function name_worker(call)
  local ok, run = link.read(call.conn, "WORKFLOW", "GET", call.full, "BRIEF", "COUNT", "1")
  local worker = ok and run and job_link.fields(run --[[@as table]]).worker
  return worker and ": " .. worker or ""
end

--- Waits until this worker holds the run, or the run has an outcome.
---@param call holdfast.WorkflowCall
---@return table? run the fields of the reply
---@return string? message
---@return holdfast.Code? code
local function start(call)
  local left_ms, deadline, n_failures = call.wait_ms, core.now_ms() + call.wait_ms, 0
  local function request(wait_ms)
    return start_once(call, wait_ms)
  end
  while true do
    local ok, reply, code = lines.wait(call.conn, "workflow " .. call.full, 1, core.now_ms() + min(left_ms, WAIT_MS_MAX), request)
    call.has_started = call.has_started or ok
    if ok and reply then
      return job_link.fields(reply), nil, nil
    elseif ok and left_ms <= WAIT_MS_MAX then
      return nil, "another worker is running " .. label(call) .. name_worker(call), "timeout"
    end
    left_ms = max(deadline - core.now_ms(), 0)
    if not ok then
      local is_closed = not call.owner or not call.owner.handle
      leave_owner(call, code == "unknown")
      local waits = call.has_started or call.job and call.job.is_worker
      if is_closed or not waits or left_ms == 0 or not job_link.is_temporary(code) then
        return nil, reply, (code == "unknown" or code == "stopped") and "unavailable" or code
      end
      n_failures = n_failures + 1
      attempts.back_off(call.conn, n_failures)
    end
  end
end

---@param call holdfast.WorkflowCall
---@param fields table the reply of WORKFLOW START
---@return holdfast.WorkflowEnd
local function run_held(call, fields)
  local owner = call.owner --[[@as holdfast.Owner]]
  local ended = workflow_starts.execute({ conn = link.through(call.conn, owner), owner = owner, full = call.full, job = call.job,
    suspends = call.suspends, may_drain = call.may_drain, confirmed_ms = core.now_ms(), kept = call.kept }, fields, call.fn)
  leave_owner(call, ended.code ~= nil and ended.code ~= "failed" and ended.code ~= "suspended")
  return ended
end

---@param call holdfast.WorkflowCall
---@return holdfast.WorkflowEnd
local function run(call)
  while true do
    call.kept = kept_runs.take(call.conn, call.full)
    local fields, message, code = start(call)
    if not fields then
      return { message = message, code = code }
    elseif fields.state == "done" then
      return { result = job_link.value(fields.result, fields["result-type"]) }
    elseif fields.state ~= "running" then
      return workflow_starts.halted(call.conn, call.full, fields.state, fields.error)
    end
    local ended = run_held(call, fields)
    if ended.code ~= "lost" then
      return ended
    end
  end
end

--- Further attempts of the job would only get the same outcome, so the job becomes dead. WORKFLOW RETRY revives a dead
--- job, but misses one that is still active; hence the second look.
---@param call holdfast.WorkflowCall
---@param job holdfast.Attempt
---@param reason string
local function bury(call, job, reason)
  if attempts.fail(job, reason, { "DEAD" }) then
    local ok, reply = job_link.read(call.conn, "WORKFLOW", "GET", call.full, "BRIEF", "COUNT", "1")
    if ok and reply and job_link.fields(reply).state == "idle" then
      job_link.write(call.conn, "QUEUE", "RETRY", job.queue, job.id)
    end
  end
end

--- A job must not complete just because its handler ignores the results of state.workflow. Inside a step, the step's function
--- decides what a failure means.
---@param call holdfast.WorkflowCall
---@param ended holdfast.WorkflowEnd
local function report_failure(call, ended)
  local job, outer = call.job, call.outer
  if outer and job and outer.job == job and CONCERNS_OUTER_RUN[ended.code] then
    outer.exit = outer.exit or { message = ended.message, code = ended.code }
  elseif job and not job.ended and not (outer and outer.is_in_step) then
    job.failure = ended.message
    job.on_failure = NEEDS_A_PERSON[ended.code] and function(reason)
      bury(call, job, reason)
    end or ended.code == "steps_changed" and function()
      mismatches.pass_on(job, call.full, ended.message)
    end or nil
  end
end

--- Suspending the job ends the steps in which the call is nested.
---@param hold holdfast.WorkflowHold?
---@return boolean
local function may_interrupt(hold)
  return not hold or not hold.step_stops and may_interrupt(hold.outer)
end

---@param conn table
---@param options holdfast.WorkflowOptions
---@return holdfast.Attempt?
local function job_of(conn, options)
  if options.job == nil then
    local current = attempts.current(conn)
    return current and not current.ended and current or nil
  end
  local meta = getmetatable(options.job)
  if options.job and not (type(meta) == "table" and meta.__name == "holdfast.Job") then
    check.bad_argument(3, "workflow", "job: " .. check.expected("a job object or false", options.job))
  end
  return options.job and meta.attempt or nil
end

---@param conn table
---@param name any
---@param fn any
---@param options any
---@return holdfast.WorkflowCall
local function call_new(conn, name, fn, options)
  local full = job_options.name(conn, "workflow", name, 1)
  if type(fn) ~= "function" then
    check.bad_argument(2, "workflow", check.expected("function", fn))
  end
  local words = job_options.add({}, workflow_options.WORKFLOW, "workflow", options, 3)
  options = options or {}
  local job = job_of(conn, options)
  if job then
    compat.move({ "QUEUE", job.queue, "ID", job.id, "TOKEN", job.token }, 1, 6, #words + 1, words)
  end
  local outer = workflow_starts.current(conn)
  if outer and outer.is_defined then
    raising.mistake("cannot call state.workflow inside a defined workflow, which could not cancel it; start a child run "
      .. "with w.map")
  end
  local may_suspend = job ~= nil and may_interrupt(outer)
  return { conn = conn, full = full, fn = fn, words = words, job = job, outer = outer,
    suspends = may_suspend and options.suspend == true,
    may_drain = may_suspend and (options.suspend == true or job ~= nil and job.fields.attempts ~= 1),
    wait_ms = options.wait and check.wait("workflow", options.wait, 3) or compat.INFINITY }
end

--- A workflow that started itself would wait forever.
---@param call holdfast.WorkflowCall
---@return holdfast.WorkflowEnd
local function run_unless_recursive(call)
  local outer, returned = call.outer, {}
  while outer do
    if outer.full == call.full then
      raising.mistake(label(call) .. " cannot start itself")
    end
    outer = outer.outer
  end
  return errors.finally(function()
    returned.ended = run(call)
    return returned.ended
  end, function()
    leave_owner(call, not returned.ended)
  end)
end

--- A nested run has records of its own, so the outer run may repeat the call at every start.
---@param call holdfast.WorkflowCall
---@return holdfast.WorkflowEnd
local function run_and_report(call)
  local function body()
    local ended = run_unless_recursive(call)
    if ended.code then
      report_failure(call, ended)
    end
    return ended
  end
  return call.outer and write_guards.call(nil, body) or body()
end

---@param state table
---@param conn table
local function bind_workflows(state, conn)
  ---@class holdfast.State
  local s = state

  --- Runs `fn` as a workflow, whose steps are recorded under `name`. Calling it again with the same name, on any host, skips
  --- the finished steps and gives `fn` their recorded results. If the run is done, `fn` is not called. One worker runs a
  --- workflow at a time; others wait, and then take over or return the outcome.
  ---
  --- `fn` runs from its beginning at each start, so it must call its steps without a `key` in the same order. Put everything
  --- that has an effect or may vary into a step. If the worker loses the run, as after a step's timeout, the call starts it again. Once
  --- the run has started, the call continues through outages.
  ---
  --- The run follows [the three rules](../guides/workflows.md#the-three-rules). After a decision, the same call executes the undo
  --- steps. A failed step stops the run until you [retry](#controlretry) it. A [bug](#statedefine_workflow) stops the run too, and
  --- the next call continues it. Nothing else resumes the run, and its sleeps, waits and maps block the caller.
  ---
  --- Inside `queue.work`, the run is tied to the job. If the workflow does not succeed, the attempt fails even if the
  --- handler ignores the results. After `stopped`, the job is dead until you retry the run. After `failed` and `canceled`, it is canceled.
  --- Call `job.complete` to complete the job anyway. After `steps_changed`, the job waits for a worker with matching code.
  ---
  --- Returns the recorded first result of `fn`, or `true` if that is `nil`. Fails with `failed`, `stopped` or `canceled`
  --- for a run in that state, `steps_changed` if `fn` does not match the recorded steps, `timeout` after `wait`, `lost` if
  --- the worker has lost the run's job, and `suspended` with the option `suspend`.
  ---
  --- ```lua
  --- local function deploy(w)
  ---   local image = w.step("build", function()
  ---     print("building")
  ---     return "app:v4"
  ---   end)
  ---   return "deployed " .. image
  --- end
  --- print(state.workflow("deploy:v4", deploy, { keep = 7 * 86400 }))
  --- print(state.workflow("deploy:v4", deploy))
  --- --> building
  --- --> deployed app:v4
  --- --> deployed app:v4
  --- ```
  ---@param name holdfast.Key names the run; up to 512 bytes
  ---@param fn fun(w: holdfast.Workflow): ... calls the functions of `w`
  ---@param options? holdfast.WorkflowOptions
  ---@return any result
  ---@return string? message
  ---@return holdfast.Code? code
  function s.workflow(name, fn, options)
    local call = call_new(conn, name, fn, options)
    local ended = run_and_report(call)
    if ended.code then
      return nil, ended.message, ended.code
    end
    return ended.result == nil or ended.result
  end
end

return { bind = bind_workflows }
