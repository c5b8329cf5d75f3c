--- state/jobs/workflow_controls.lua - inspects, signals and manages the runs of workflows from outside.
local _ENV = require "state.runtime.standard"()
local absent_results = require "state.jobs.absent_results"
local api = require "state.session.api"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local job_listing = require "state.jobs.job_listing"
local job_options = require "state.session.job_options"
local workflow_options = require "state.jobs.workflow_options"

local ipairs = ipairs
local seconds, value = job_link.seconds, job_link.value

local PAGE_MAX = 1000
local STATES = check.set_of "pending running idle stopped done failed canceled"

---@class holdfast.RunEvent
---@field action string `"started"`, `"signaled"`, `"retried"`, `"canceled"`, `"skipped"` or `"expired"`
---@field detail? string the name of the signal or step
---@field via string how it was done, as in [`WORKFLOW GET`](commands/managing-workflows.md#workflow-get)
---@field user? string the user, as the server has verified it
---@field address? string the address of the connection
---@field client? string the name that the connection gave itself
---@field time number in seconds since the Unix epoch

---@param reply any[]
---@return holdfast.RunEvent
local function describe_event(reply)
  local event = job_link.fields(reply)
  return { action = event.action, detail = event.detail, via = event.via, user = event.user, address = event.address,
    client = event.client, time = seconds(event["recorded-at"]) or 0 }
end

---@class holdfast.StepInfo
---@field position integer counted from 1
---@field name string the name of the step or signal
---@field kind string `"step"`, `"sleep"`, `"wait"`, `"map"`, `"lock"`, `"unlock"`, `"undo"` or `"patch"`
---@field key? string the option `key`
---@field state string one of the [states of a step](commands/workflows.md)
---@field attempt integer the number of attempts that have begun
---@field result any the recorded result, or the payload of a signal
---@field checkpoint any the latest checkpoint of a step that is not done
---@field error? string the reason of the latest failure or interruption
---@field due_in? number seconds until its timeout, or the end of its backoff, sleep or wait
---@field started_at number when the first attempt began, in seconds since the Unix epoch
---@field finished_at? number when the step finished
---@field items? table of a map and of its undo step: the counts `size`, `pending`, `open`, `done`, `failed` and `canceled`
---@field history? table[] from `control.get`: the latest failed attempts, as in [`queue.get`](#queueget)

---@param reply any[]
---@return holdfast.StepInfo
local function describe_step(reply)
  local step = job_link.fields(reply)
  return { position = step.position, name = step.name, kind = step.kind, state = step.state, attempt = step.attempt,
    result = value(step.result, step["result-type"]), checkpoint = value(step.checkpoint, step["checkpoint-type"]),
    error = step.error, due_in = seconds(step["due-in"]), started_at = seconds(step["started-at"]) or 0,
    finished_at = seconds(step["finished-at"]), key = step.key ~= "" and step.key or nil,
    items = step.map and job_link.fields(step.map), history = step.history and job_listing.history(step.history) }
end

---@class holdfast.RunInfo
---@field name string the run's name, without the namespace
---@field state string `"pending"`, `"running"`, `"idle"`, `"stopped"`, `"done"`, `"failed"` or `"canceled"`
---@field result any the result of a run that is done; reading it in any other state raises an error
---@field error? string why the run has failed, stopped or lost its worker
---@field worker? string the name of the session that holds the run
---@field starts integer how often a worker has received the run
---@field input any the input of a defined workflow
---@field parent? string the run whose map has started this one
---@field ending? string `"failed"` or `"canceled"` while the run waits for its jobs or executes its undo steps
---@field bug boolean whether a bug has stopped the run
---@field deadline_in? number seconds until the run's deadline
---@field locks string[] the locks that the run holds
---@field awaited_lock? string the lock that the run waits for
---@field history? table[] from `control.get`: the errors that the function has raised outside its steps
---@field events? holdfast.RunEvent[] from `control.get`: who has started and changed the run, oldest first
---@field step? table the current step, without its result and checkpoint
---@field steps? table[] from `control.get`: all steps
---@field signals? string[] from `control.get`: the names of the signals that no step has consumed
---@field created_at number when the run was created, in seconds since the Unix epoch
---@field changed_at number when the run last changed
---@field finished_at? number when the run finished
---@field user? string the user who created the run, if the cluster has recorded one

---@param conn table
---@param run table<string, any>
---@return holdfast.RunInfo
local function describe(conn, run)
  local locks, awaited = {}, run["awaited-lock"]
  for i, name in ipairs(run.locks or {}) do
    locks[i] = name:sub(#conn.prefix + 1)
  end
  local info = { name = run.name:sub(#conn.prefix + 1), state = run.state, result = value(run.result, run["result-type"]),
    error = run.error, worker = run.worker, user = run.user, starts = run.starts, step = run.step and describe_step(run.step),
    signals = run.signals, created_at = seconds(run["created-at"]) or 0, changed_at = seconds(run["changed-at"]) or 0,
    finished_at = seconds(run["finished-at"]), input = value(run.input, run["input-type"]), ending = run.ending,
    bug = run.bug == 1, deadline_in = seconds(run["deadline-in"]), locks = locks,
    awaited_lock = awaited and awaited:sub(#conn.prefix + 1),
    parent = run.parent and run.parent:sub(#conn.prefix + 1), history = run.history and job_listing.history(run.history) }
  absent_results.guard_result(conn, "workflow '" .. info.name .. "'", info)
  return info
end

--- A listing has no results, not even of the runs that are done.
---@param conn table
---@param reply any[]
---@return holdfast.RunInfo
local function describe_listed(conn, reply)
  local info = describe(conn, job_link.fields(reply))
  if info.state == "done" then
    absent_results.guard(conn, info, function(name)
      if name == "result" then
        return "refused", "a listing has no results; read the result of workflow '" .. info.name .. "' with control.get"
      end
    end)
  end
  return info
end

---@param conn table
---@param full string
---@return holdfast.RunInfo? run
---@return string? message
---@return holdfast.Code? code
local function get(conn, full)
  local steps = {}
  while true do
    local ok, reply, code = job_link.read(conn, "WORKFLOW", "GET", full, "FROMSTEP", integers.text(#steps + 1), "HISTORY")
    if not ok then
      return nil, reply, code
    elseif not reply then
      return nil
    end
    local fields = job_link.fields(reply)
    for _, step in ipairs(fields.steps) do
      steps[#steps + 1] = describe_step(step)
    end
    if #steps >= fields["step-count"] then
      local run = describe(conn, fields)
      run.steps, run.events = steps, {}
      for i, event in ipairs(fields.events) do
        run.events[i] = describe_event(event)
      end
      return run
    end
  end
end

---@param conn table
---@param verb string
---@param full string
---@param words string[]
---@return boolean has_changed
---@return string? message
---@return holdfast.Code? code
local function change(conn, verb, full, words)
  local ok, reply, code = job_link.write(conn, "WORKFLOW", verb, full, words)
  if not ok then
    return false, reply, code
  end
  return reply ~= 0 or verb == "SIGNAL" or verb == "DELETE"
end

---@param words string[]
---@param word string
---@param call string
---@param given any
---@param n integer the argument's position
---@return string[] words
local function add_value(words, word, call, given, n)
  if given == nil then
    return words
  end
  local bytes, kind = check.value(call, given, n)
  return compat.move({ word, bytes, "TYPE", kind }, 1, 4, #words + 1, words)
end

---@param object table
---@param conn table
---@param full string
local function add_observing(object, conn, full)
  ---@class holdfast.WorkflowControl
  local control = object

  --- Sends a signal to the run. The run keeps the signal until a `w.wait` consumes it. A signal for a run that does not
  --- exist yet is kept for a day. A signal whose `id` the run has received before is ignored, so a sender can safely
  --- repeat it.
  ---
  --- Returns `true`. Fails with `refused` if the run is done or canceled, or has 1,000 unconsumed signals.
  ---
  --- ```lua
  --- print(state.workflow_control("release:1").signal("approved", { by = "alice" })) --> true
  --- ```
  ---@param signal holdfast.Key the name of the signal
  ---@param payload? holdfast.Value up to 256 KiB when encoded
  ---@param options? { id: holdfast.Key?, keep: number? } `keep` is the seconds to keep a signal for a run that does not exist
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function control.signal(signal, payload, options)
    local words = add_value({ job_options.id("signal", signal, "signal name") }, "PAYLOAD", "signal", payload, 2)
    return change(conn, "SIGNAL", full, job_options.add(words, workflow_options.SIGNAL, "signal", options, 3))
  end

  --- Reads the run with its steps. A run of more than 1,000 steps or 4 MiB is read in several requests.
  ---
  --- Returns a table. For a missing run, returns `nil`.
  ---
  --- ```lua
  --- state.workflow("release:2", function(w) w.step("count", function() return 42 end) end)
  --- local run = state.workflow_control("release:2").get()
  --- print(run.state, run.steps[1].result) --> done 42
  --- ```
  ---@return holdfast.RunInfo? run
  ---@return string? message
  ---@return holdfast.Code? code
  function control.get()
    return get(conn, full)
  end

  --- Waits until the run is done, failed, canceled or stopped.
  ---
  --- Returns the run without its steps, whatever its `state` is. Fails with `timeout` if the wait timed out, and `not_found` if
  --- there is no such run.
  ---
  --- ```lua
  --- state.workflow("release:3", function() return "shipped" end)
  --- print(state.workflow_control("release:3").wait(60).result) --> shipped
  --- ```
  ---@param timeout? number|{ wait: number? } seconds to wait; 0 checks once (default: 30)
  ---@return table? run
  ---@return string? message
  ---@return holdfast.Code? code
  function control.wait(timeout)
    local reply, message, code = job_link.wait(conn, check.wait("wait", timeout, 1), { "WORKFLOW", "WAIT", full },
      "workflow '" .. full:sub(#conn.prefix + 1) .. "'")
    if not reply then
      return nil, message, code == "stopped" and "unavailable" or code -- The run has not stopped.
    end
    return describe(conn, job_link.fields(reply))
  end
end

---@param object table
---@param conn table
---@param full string
local function add_managing(object, conn, full)
  ---@class holdfast.WorkflowControl
  local control = object

  --- Lets a stopped run continue, by trying its failed step again. The run's job returns to its queue.
  ---
  --- Returns `true`, or `false` if there is nothing to retry. Fails with `not_found` if there is no such run or step, and
  --- `refused` if the run has failed, was canceled or has lost a lock.
  ---
  --- ```lua
  --- pcall(state.workflow, "release:4", function() error("disk full") end)
  --- print(state.workflow_control("release:4").retry()) --> true
  --- ```
  ---@param options? { step: integer? } retry only if the run has stopped at this position; an undo step that lacks its lock needs it
  ---@return boolean is_retried
  ---@return string? message
  ---@return holdfast.Code? code
  function control.retry(options)
    return change(conn, "RETRY", full, job_options.add({}, workflow_options.WORKFLOW_RETRY, "retry", options, 1))
  end

  --- Lets the run continue without its last step, which has failed, was interrupted, or is a sleep or a wait. Use this
  --- function when you have finished the step by hand. The run must have stopped. With `step`, the call can also skip
  --- any undo step that has not begun, in a run that is ending and has no worker.
  ---
  --- Returns `true`, or `false` if there is no such step. Fails as `control.retry` does, and with `refused` while a worker is
  --- executing the step.
  ---
  --- ```lua
  --- local function release(w)
  ---   return w.step("build", function() error("no compiler") end)
  --- end
  --- pcall(state.workflow, "release:5", release)
  --- state.workflow_control("release:5").skip("built by hand")
  --- print(state.workflow("release:5", release)) --> built by hand
  --- ```
  ---@param result? holdfast.Value the workflow receives it as the step's result
  ---@param options? { step: integer? } the position of the step to skip
  ---@return boolean is_skipped
  ---@return string? message
  ---@return holdfast.Code? code
  function control.skip(result, options)
    local words = add_value({}, "RESULT", "skip", result, 1)
    return change(conn, "SKIP", full, job_options.add(words, workflow_options.WORKFLOW_SKIP, "skip", options, 2))
  end

  --- Cancels the run. A sleep or a wait ends at once. A step's function keeps running until it returns or saves a
  --- checkpoint, but its result is not recorded. The jobs of a map are canceled too. A run with undo steps first lets its
  --- running step and jobs finish, and is canceled when a worker has executed the undo steps.
  ---
  --- Returns `true`, or `false` if the run had finished. Fails as `control.retry` does.
  ---
  --- ```lua
  --- local control = state.workflow_control("release:6")
  --- control.signal("approved")
  --- print(control.cancel()) --> true
  --- ```
  ---@param options? { force: boolean? } with `force = true`, nothing is awaited and no undo step runs
  ---@return boolean is_canceled
  ---@return string? message
  ---@return holdfast.Code? code
  function control.cancel(options)
    return change(conn, "CANCEL", full, job_options.add({}, job_options.DELETE, "cancel", options, 1))
  end

  --- Deletes the run. Afterward, the same name starts a new run, which repeats all steps. Deleting an
  --- unfinished run also cancels its job.
  ---
  --- Returns `true`, also if the run did not exist. Fails with `refused` if the run has started and not finished, unless
  --- `force` is set.
  ---
  --- ```lua
  --- state.workflow("release:7", function() end)
  --- print(state.workflow_control("release:7").delete()) --> true
  --- ```
  ---@param options? { force: boolean? } with `force = true`, an unfinished run is deleted too
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function control.delete(options)
    return change(conn, "DELETE", full, job_options.add({}, job_options.DELETE, "delete", options, 1))
  end
end

---@param conn table
---@param full string
---@return holdfast.WorkflowControl
local function control_new(conn, full)
  local control = { name = full:sub(#conn.prefix + 1) }
  add_observing(control, conn, full)
  add_managing(control, conn, full)
  return api.expose(conn, "control", control)
end

---@param conn table
---@param filter string[]
---@param convert fun(reply: any[]): table
---@return table[]? runs
---@return string? message
---@return holdfast.Code? code
local function list(conn, filter, convert)
  local runs, from = {}, ""
  repeat
    local ok, page, code = job_link.read(conn, "WORKFLOW", "LIST", "FROM", from, "COUNT", integers.text(PAGE_MAX), filter)
    if not ok then
      return nil, page, code
    end
    for _, reply in ipairs(page[2]) do
      runs[#runs + 1] = convert(reply)
    end
    from = page[1]
  until not from
  return runs
end

---@param state table
---@param conn table
local function bind_controls(state, conn)
  ---@class holdfast.State
  local s = state

  --- Creates a handle with which any client can signal, inspect and manage the run of a workflow.
  ---
  --- Returns a control object, whose field `name` is the name of the run. The call sends no request.
  ---
  --- ```lua
  --- local control = state.workflow_control("release:8")
  --- print(control.get()) --> nil
  --- ```
  ---@param name holdfast.Key the name of the run
  ---@return holdfast.WorkflowControl
  function s.workflow_control(name)
    return control_new(conn, job_options.name(conn, "workflow_control", name, 1))
  end

  --- Lists runs in the order of their names. The client reads up to 1,000 runs at a time, so a longer list is not a snapshot.
  ---
  --- Returns an array of runs as `control.get` returns them, without results and steps.
  ---
  --- ```lua
  --- pcall(state.workflow, "backup:db1", function() error("disk full", 0) end)
  --- for _, run in ipairs(state.workflows("backup:", "stopped")) do
  ---   print(run.name, run.error) --> backup:db1 disk full
  --- end
  --- ```
  ---@param prefix? string list only the names that begin with it
  ---@param run_state? string list only the runs in this state
  ---@return table[]? runs
  ---@return string? message
  ---@return holdfast.Code? code
  function s.workflows(prefix, run_state)
    if run_state ~= nil and not STATES[run_state] then
      check.bad_argument(2, "workflows", check.invalid("pending, running, idle, stopped, done, failed or canceled", run_state))
    end
    local start = conn.prefix .. check.prefix("workflows", prefix or "")
    return list(conn, { "PREFIX", start, run_state and "STATE", run_state }, function(reply)
      return describe_listed(conn, reply)
    end)
  end
end

return { bind = bind_controls, new = control_new, list = list, describe_event = describe_event }
