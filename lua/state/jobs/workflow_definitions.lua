--- state/jobs/workflow_definitions.lua - `state.define_workflow`: starts the runs of a defined workflow, and executes their jobs.
--
-- The server ends the job's attempt together with the run's hold, so the handler only records how the attempt has ended.
local _ENV = require "state.runtime.standard"()
local api = require "state.session.api"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local job_link = require "state.session.job_link"
local job_options = require "state.session.job_options"
local kept_runs = require "state.jobs.kept_runs"
local mismatches = require "state.jobs.mismatches"
local raising = require "state.runtime.raising"
local workflow_checks = require "state.jobs.workflow_checks"
local workflow_controls = require "state.jobs.workflow_controls"
local workflow_link = require "state.jobs.workflow_link"
local workflow_options = require "state.jobs.workflow_options"
local workflow_starts = require "state.jobs.workflow_starts"

local getmetatable, next, type = getmetatable, next, type

local RULES = "STRICT" -- A cluster below feature level 7 needs this option.
local NEEDS_A_PERSON = check.set_of "failed stopped canceled"

--- Finds out why the worker no longer holds the run.
---@param hold holdfast.WorkflowHold
---@param ended holdfast.WorkflowEnd
---@return holdfast.WorkflowEnd
local function explain_loss(hold, ended)
  local ok, reply = job_link.read(hold.conn, "WORKFLOW", "GET", hold.full, "BRIEF", "COUNT", "1")
  local run = job_link.fields(ok and reply or {})
  if NEEDS_A_PERSON[run.state] then
    return workflow_starts.halted(hold.conn, hold.full, run.state, run.error)
  elseif run.ending and not hold.is_ending then
    return { code = "suspended" }
  end
  return ended
end

---@param attempt holdfast.Attempt
---@param hold holdfast.WorkflowHold
---@param ended holdfast.WorkflowEnd
local function end_attempt(attempt, hold, ended)
  attempt.failure = ended.code ~= "suspended" and ended.message or nil
  if not ended.code or NEEDS_A_PERSON[ended.code] then
    attempts.mark_ended(attempt, not ended.code and "done" or ended.code == "canceled" and "lost" or "failed")
  elseif ended.code == "suspended" then
    attempts.mark_ended(attempt, "released")
  elseif ended.code == "steps_changed" then
    mismatches.pass_on(attempt, hold.full, ended.message)
  elseif ended.code == "lost" or job_link.is_temporary(ended.code) then
    attempts.release(attempt, {})
  end
end

---@param attempt holdfast.Attempt
---@param fn fun(w: holdfast.Workflow, input: any): ...
---@param defaults { keep: number?, deadline: number? }
local function execute(attempt, fn, defaults)
  local words = job_options.add({ RULES }, workflow_options.RESUME, "define_workflow", defaults, 3)
  local hold = { conn = attempt.conn, owner = attempt.owner, job = attempt, suspends = true, may_drain = true,
    kept = kept_runs.take(attempt.conn, attempt.queue .. ":" .. attempt.id) }
  kept_runs.add_since(hold.kept, words)
  local ok, reply, code = workflow_link.persist(hold, function()
    return job_link.write(attempt.conn, "WORKFLOW", "RESUME", attempt.queue, attempt.id, attempt.token, words)
  end)
  if not ok then
    end_attempt(attempt, hold, { message = reply, code = code })
    return
  end
  local run = job_link.fields(reply)
  hold.full = run.name
  if run.state ~= "running" then
    end_attempt(attempt, hold, run.state == "done" and {} or workflow_starts.halted(hold.conn, run.name, run.state, run.error))
    return
  end
  local ended = workflow_starts.execute(hold, run, fn)
  end_attempt(attempt, hold, ended.code == "lost" and explain_loss(hold, ended) or ended)
end

--- Retries the runs that a bug has stopped, because this worker may have corrected code. Only an outage is a failure.
---@param conn table
---@param full string the workflow's name
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function retry_bugs(conn, full)
  local runs, message, code = workflow_controls.list(conn, { "PREFIX", full .. ":", "STATE", "stopped" }, job_link.fields)
  for _, run in ipairs(runs or {}) do
    if run.bug == 1 and run.defined == 1 and run.queue == full and not job_link.is_temporary(code) then
      message, code = select(2, job_link.write(conn, "WORKFLOW", "RETRY", run.name, "IFBUG"))
    end
  end
  return not job_link.is_temporary(code), message, code
end

--- Checks the arguments of a start, which begin at position `n` of the call.
---@param definition table the metatable of a defined workflow
---@param n integer
---@param id any
---@param input any
---@param options any
---@return string[] words WORKFLOW CREATE
---@return string? fault why the input is too large
local function create_command(definition, n, id, input, options)
  local words, fault = { "WORKFLOW", "CREATE", definition.queue.full, RULES }, nil
  local defaults, has_deadline = definition.defaults, type(options) == "table" and options.deadline
  job_options.add(words, workflow_options.RESUME, "start", has_deadline and { keep = defaults.keep } or defaults, n + 2)
  job_options.add(words, job_options.PUT, "start", { id = id }, n)
  if input ~= nil then
    local bytes, kind = check.value("start", input, n + 1)
    words[#words + 1], words[#words + 2], words[#words + 3], words[#words + 4] = "INPUT", bytes, "TYPE", kind
    fault = job_options.size_fault("payload", bytes)
  end
  return job_options.add(words, workflow_options.START, "start", options, n + 2), fault
end

---@param conn table
---@param meta table
---@param queue holdfast.Queue
---@return holdfast.Definition
local function definition_new(conn, meta, queue)
  ---@class holdfast.Definition
  local workflow = { queue = queue }

  --- Creates the run `NAME:ID` with its input, and leaves it to a worker. The call is idempotent by ID: while that run is
  --- kept, the call changes nothing, whatever the input is.
  ---
  --- Returns the [control object](#managing-workflows) of the run, and whether the run is new. Fails with `refused` if the
  --- run with that ID has failed or was canceled.
  ---
  --- ```lua
  --- local export = state.define_workflow("export")
  --- local run, is_new = export.start("2026-12", { format = "csv" })
  --- print(run.name, is_new, run.get().input.format) --> export:2026-12 true csv
  --- ```
  ---@param id? holdfast.Key up to 255 bytes; `nil` generates one
  ---@param input? holdfast.Value up to 512 KiB when encoded
  ---@param options? holdfast.StartOptions
  ---@return holdfast.WorkflowControl? run
  ---@return boolean|string is_new or message
  ---@return holdfast.Code? code
  function workflow.start(id, input, options)
    local words, fault = create_command(meta, 1, id, input, options)
    local through = check.fenced(conn, "start", options and options.lock, 3)
    if fault then
      return nil, fault, "too_large"
    end
    local ok, reply, code = job_link.configure(meta.queue)
    if ok then
      ok, reply, code = job_link.write(through, words)
    end
    if not ok then
      return nil, reply, code
    end
    local created = job_link.fields(reply --[[@as table]])
    return workflow_controls.new(conn, created.name), created.new == 1
  end

  --- Creates a handle for the run with this ID.
  ---
  --- Returns a control object. The call sends no request.
  ---
  --- ```lua
  --- print(state.define_workflow("export").run("2027-01").name) --> export:2027-01
  --- ```
  ---@param id holdfast.Key
  ---@return holdfast.WorkflowControl
  function workflow.run(id)
    return workflow_controls.new(conn, meta.queue.full .. ":" .. job_options.id("run", id, "ID"))
  end

  --- Replays the function against every unfinished run. Call it before you deploy new code. It executes no step and writes
  --- nothing. The replay ends at the first unfinished step, so later code is not checked.
  ---
  --- Returns an array of findings, which is empty if all is well.
  ---
  --- ```lua
  --- local invoice = state.define_workflow("invoice", function(_, order) return order.cutsomer.name end)
  --- invoice.start(7, { customer = { name = "Ada" } })
  --- for _, finding in ipairs(invoice.check()) do
  ---   print(finding.name, finding.problem) --> invoice:7 bug
  --- end
  --- ```
  ---@return holdfast.Finding[]? findings
  ---@return string? message
  ---@return holdfast.Code? code
  function workflow.check()
    if not meta.fn then
      raising.mistake("the workflow has no function to check; pass one to state.define_workflow")
    end
    return workflow_checks.run(meta.queue, meta.fn)
  end

  return setmetatable(api.expose(conn, "workflow", workflow), meta)
end

---@param state table
---@param conn table
local function bind_definitions(state, conn)
  ---@class holdfast.State
  local s = state

  --- Defines a workflow, whose runs any client can start and any worker of [`state.work`](#statework) executes. `fn` receives
  --- the run's input. It is called from its beginning at each start, and its steps are found by their name and `key`.
  --- A sleep, a wait, a backoff or a map frees the worker. Every run follows [the three rules](../guides/workflows.md#the-three-rules).
  ---
  --- A *bug* stops the run and undoes nothing. A bug is any failure of `fn` outside its steps, a write to Holdfast outside its steps, a
  --- result that cannot be stored, or a step that the cluster rejects. Each worker retries such runs when it starts.
  ---
  --- Each run is a job of the queue `name`, which the field `queue` gives you. A job that `queue.put` or a schedule adds to
  --- that queue becomes a run too, with its payload as the input.
  ---
  --- Returns a defined workflow, which has the functions `start`, `run` and `check`. The call sends no request.
  ---
  --- ```lua
  --- local greet = state.define_workflow("greet", function(w, input)
  ---   return w.step("compose", function() return "hello " .. input.name end)
  --- end)
  --- local run = greet.start("ada", { name = "Ada" })
  --- state.work({ greet }, { until_empty = true })
  --- print(run.wait().result) --> hello Ada
  --- ```
  ---@param name holdfast.Key up to 480 bytes
  ---@param fn? fun(w: holdfast.Workflow, input: any): ... omit it in a program that only starts runs
  ---@param options? holdfast.DefinitionOptions
  ---@return holdfast.Definition
  function s.define_workflow(name, fn, options)
    local full = job_options.name(conn, "define_workflow", name, 1, 480)
    if fn ~= nil and type(fn) ~= "function" then
      check.bad_argument(2, "define_workflow", check.expected("function", fn))
    end
    job_options.add({}, workflow_options.DEFINITION, "define_workflow", options, 3)
    local settings = {}
    for option, value in next, options or {}, nil do
      settings[option] = value
    end
    local defaults = { keep = settings.keep, deadline = settings.deadline }
    job_options.add({}, workflow_options.RESUME, "define_workflow", defaults, 3)
    settings.keep, settings.deadline, settings.strict = nil, nil, nil
    job_options.add({}, job_options.QUEUE, "define_workflow", settings, 3)
    local queue = s.queue(full:sub(#conn.prefix + 1), settings)
    return definition_new(conn, { __name = "holdfast.Definition", queue = getmetatable(queue).queue, defaults = defaults, fn = fn,
      create_command = create_command, retry_bugs = retry_bugs, handler = fn and function(job)
        execute(getmetatable(job).attempt, fn, defaults)
      end }, queue)
  end
end

return { bind = bind_definitions }
