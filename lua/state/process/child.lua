--- state/process/child.lua - `execute`: runs a command that must not outlive a lock, a job or a workflow's run.
--
-- A separate process supervises the command, and kills it before a deadline. This file keeps moving that deadline to the
-- time for which the hold is certain to last. So the command also ends in time if this process stalls.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local child_covers = require "state.process.child_covers"
local child_fences = require "state.process.child_fences"
local child_options = require "state.process.child_options"
local child_process = require "state.process.child_process"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"

local ipairs, next = ipairs, next
local floor, max, min, format = math.floor, math.max, math.min, string.format

local GRACE_MS_DEFAULT_MAX = 2000
local POLL_MS_MAX = 50
local UPDATE_MS_MAX = 250 -- Between two updates of the deadline.
local ASK_MS_MAX = 1000 -- Between two requests for whether the hold stands, and the timeout of each.
local START_MS_MAX = 60000 -- Until the shell writes the supervisor's process ID.
local RESULT_MS_MAX = 200 -- If the supervisor's guard is killed, the result follows a moment later.
local BISECTIONS = 5

---@class holdfast.Cover the hold that a command runs under
---@field label string such as "lock 'deploy'"
---@field owner holdfast.Owner
---@field session? integer nil if the hold does not end with a session
---@field lock? holdfast.Fenced if the hold is a lock
---@field variables table<string, string|false>
---@field is_over fun(): boolean has the client given up the hold? It must not send a request.
---@field limit fun(): number?, number?, string? the end and the length in ms of a "lease" or a "timeout", if there is one
---@field question string[] a read command, whose reply goes to `is_held`
---@field is_held fun(reply: any, sent_ms: number): boolean
---@field on_start? fun(linger_ms: integer) receives the time by which the command may outlive the hold
---@field within? holdfast.Cover another hold that the command needs: the job of a workflow's run

---@class holdfast.Execution
---@field covers holdfast.Cover[] the innermost first
---@field conn table
---@field ttl_ms integer
---@field process holdfast.ChildProcess
---@field asker? table a handle without a session
---@field revoked? holdfast.Cover the hold whose end has stopped the command

---@class holdfast.ExecuteResult
---@field status integer the exit status, or 128 plus the number of the signal that ended the command
---@field output? string with the option `output`: the last 16 MiB of standard output
---@field truncated? boolean with the option `output`: whether there was more

local child = {}

--- A lower bound for the end of the session. The transports only say whether it lasts longer than a given time.
---@param cover holdfast.Cover
---@param ttl_ms integer
---@return number
local function session_end_ms(cover, ttl_ms)
  local handle, now_ms, left_ms, step_ms = cover.owner.handle, core.now_ms(), 0, ttl_ms
  for _ = 1, BISECTIONS do
    step_ms = floor(step_ms / 2)
    if handle and handle:alive(cover.session, left_ms + step_ms) then
      left_ms = left_ms + step_ms
    end
  end
  return now_ms + left_ms
end

--- The mailbox has room for only a few deadlines, so the supervisor gets the earliest of each kind.
---@param run holdfast.Execution
---@return boolean ok
---@return string? message
local function update_deadlines(run)
  local earliest, lines = {}, ""
  local function note(end_ms, span_ms, kind)
    if end_ms and span_ms and not (earliest[kind] and earliest[kind].end_ms <= end_ms) then
      earliest[kind] = { end_ms = end_ms, span_ms = span_ms }
    end
  end
  for _, cover in ipairs(run.covers) do
    note(cover.session and session_end_ms(cover, run.ttl_ms), run.ttl_ms, "session")
    note(cover.limit())
  end
  for kind, deadline in next, earliest, nil do
    lines = lines .. format("%s %.0f %.0f\n", kind, deadline.end_ms, max(deadline.span_ms, 1))
  end
  return child_process.set_deadlines(run.process, lines)
end

--- Uses a handle of its own. The client's timeout could outlast the deadline, and link.lua could give a lock back while
--- the command still runs.
---@param run holdfast.Execution
---@param cover holdfast.Cover
---@return boolean is_gone true only if the cluster has said so
local function ask_gone(run, cover)
  if not run.asker then
    local options = {}
    for name, value in next, run.conn.options, nil do
      options[name] = value
    end
    options.timeout_ms = min(floor(run.ttl_ms / 8), ASK_MS_MAX)
    run.asker = core.open(options, true) or nil
  end
  if not run.asker then
    return false
  end
  local sent_ms = core.now_ms()
  local ok, reply = loop.send(run.conn, run.asker, "read", cover.question)
  return ok and not cover.is_held(reply, sent_ms)
end

--- The cluster reports the end of an enclosing block's lock by itself, unless a run owns that lock.
---@param run holdfast.Execution
---@param may_ask boolean
---@return holdfast.Cover?
local function find_ended(run, may_ask)
  for i, cover in ipairs(run.covers) do
    local lock = cover.lock --[[@as holdfast.Hold?]]
    local needs_question = i == 1 or lock and not lock.owner
    if (i == 1 or lock) and (cover.is_over() or may_ask and needs_question and ask_gone(run, cover)) then
      return cover
    end
  end
  return nil
end

--- Serves the supervisor until it has exited.
---@param run holdfast.Execution
local function attend(run)
  local started_ms, pause_ms = core.now_ms(), 1
  local update_every_ms, ask_every_ms = min(run.ttl_ms / 16, UPDATE_MS_MAX), min(run.ttl_ms / 3, ASK_MS_MAX)
  local updated_ms, asked_ms = started_ms, started_ms
  repeat
    loop.sleep(run.conn, pause_ms)
    pause_ms = min(pause_ms * 1.5, POLL_MS_MAX, update_every_ms)
    local now_ms, is_running = core.now_ms(), child_process.is_running(run.process)
    if is_running ~= false and now_ms >= updated_ms + update_every_ms then
      updated_ms = now_ms
      update_deadlines(run)
      local is_time_to_ask = now_ms >= asked_ms + ask_every_ms
      local ended = not run.revoked and find_ended(run, is_time_to_ask)
      if ended and child_process.stop(run.process) then
        run.revoked = ended
      end
      if is_time_to_ask then
        asked_ms = core.now_ms()
      end
    end
  until is_running == false or is_running == nil and now_ms > started_ms + START_MS_MAX
end

---@param run holdfast.Execution
---@return holdfast.ChildOutcome?
local function await_outcome(run)
  local until_ms, outcome = core.now_ms() + RESULT_MS_MAX, child_process.outcome(run.process)
  while not outcome and core.now_ms() < until_ms do
    loop.sleep(run.conn, 10)
    outcome = child_process.outcome(run.process)
  end
  return outcome
end

--- A Go host may close the Lua state without running any cleanup, so the bridge must know of the command.
---@param run holdfast.Execution
---@param mailbox string
local function register_with_bridge(run, mailbox)
  local handle = run.covers[1].owner.handle
  if handle and handle.set_command then
    handle:set_command(mailbox)
  end
end

--- After an error, such as Ctrl-C, the caller goes on to release the hold. So this function blocks until the command
--- has ended.
---@param run holdfast.Execution
local function clean_up(run)
  child_process.stop(run.process)
  while not run.process.pipe and child_process.is_running(run.process) do
    core.sleep(10)
  end
  child_process.close(run.process)
  register_with_bridge(run, "")
  if run.asker then
    run.asker:close()
  end
end

--- The host has ended the task. As `clean_up`, but yields while the command ends.
---@param run holdfast.Execution
local function abandon(run)
  child_process.stop(run.process)
  while child_process.is_running(run.process) do
    loop.sleep(run.conn, 10)
  end
  clean_up(run)
end

---@param run holdfast.Execution
---@param request holdfast.ChildRequest
---@return holdfast.ChildOutcome? outcome
---@return string? message
local function supervise(run, request)
  local ok, message = update_deadlines(run)
  if ok then
    ok, message = child_process.start(run.process, request)
  end
  if not ok then
    return nil, message
  end
  attend(run)
  return await_outcome(run), "its supervisor ended without a result; it was killed, or has printed the reason"
end

---@param outcome holdfast.ChildOutcome
---@param reason string
---@return string
local function describe_stop(outcome, reason)
  if outcome.survivors ~= "" then
    return format("the command had to end because %s, but %s", reason, outcome.survivors)
  end
  return "the command was stopped because " .. reason
end

---@param run holdfast.Execution
---@return holdfast.Cover? cover whose lease or timeout is more than half over
local function find_expiring(run)
  for _, cover in ipairs(run.covers) do
    local end_ms, span_ms = cover.limit()
    if end_ms and span_ms and end_ms - core.now_ms() <= span_ms / 2 then
      return cover
    end
  end
  return nil
end

---@param run holdfast.Execution
---@param outcome holdfast.ChildOutcome
---@param options holdfast.ExecuteOptions
---@return holdfast.ExecuteResult? result
---@return string? message
---@return holdfast.Code? code
---@return holdfast.ExecuteResult? result of a failure
local function results_of(run, outcome, options)
  local result, label = { status = outcome.status }, run.covers[1].label
  if options.output then
    result.output, result.truncated = outcome.output, outcome.is_truncated
  end
  if outcome.cause == "timeout" then
    return nil, describe_stop(outcome, label .. " ran out of time"), "timeout", result
  elseif outcome.cause == "expiring" then
    local expiring = find_expiring(run)
    if not expiring then -- No lease is to blame, but the session.
      owners.count_unserved(run.conn, false, nil, "unavailable") -- A job or step around a lock then loses no attempt.
    end
    return nil, describe_stop(outcome, (expiring and expiring.label or label) .. " was about to expire"), "lost", result
  elseif outcome.cause == "revoked" then
    return nil, describe_stop(outcome, (run.revoked and run.revoked.label or label) .. " is no longer held"), "lost", result
  elseif outcome.cause ~= "none" then
    return nil, describe_stop(outcome, "its supervisor received a signal"), "failed", result
  elseif outcome.status ~= 0 and options.check ~= false then
    return nil, outcome.failure, "failed", result
  elseif outcome.status ~= 0 then
    reasons.note_failed_command(result)
  end
  return result
end

--- No command starts under a hold that is gone already. The reply also says when a timeout ends.
---@param cover holdfast.Cover
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function confirm(cover)
  if not cover.is_over() then
    local sent_ms = core.now_ms()
    local ok, reply, code = link.read(cover.owner.conn, cover.question)
    if not ok then
      return false, reply, code
    elseif cover.is_held(reply, sent_ms) then
      return true
    end
  end
  return false, format("the command was not started because %s is no longer held", cover.label), "lost"
end

--- Waits until the cluster has ended the hold, or does not reply.
---@param cover holdfast.Cover
function child.await_loss(cover)
  while confirm(cover) do
    loop.sleep(cover.owner.conn, POLL_MS_MAX)
  end
end

---@param cover holdfast.Cover
---@param command any
---@param given any
---@return holdfast.ExecuteResult? result
---@return string? message
---@return holdfast.Code? code
---@return holdfast.ExecuteResult? result of a failure
function child.execute(cover, command, given)
  local argv, options, conn = child_options.argv(command), child_options.check(given), cover.owner.conn
  local ttl_ms = conn.options.session_ttl_ms
  local grace_ms = options.grace and check.ttl("execute", options.grace, 2)
    or integers.text(max(min(floor(ttl_ms / 4), GRACE_MS_DEFAULT_MAX), 1))
  local is_fenced, problem, cause = child_fences.add(conn, cover.variables, cover.lock)
  if not is_fenced then
    return nil, problem, cause
  end
  local request = { argv = argv, grace_ms = grace_ms, environment = child_options.environment(cover.variables, options.env),
    input = options.input or "", keeps_output = options.output }
  local covers = { cover, cover.within }
  for _, lock in ipairs(fences.current(conn)) do
    covers[#covers + 1] = not (cover.lock and cover.lock.token == lock.token) and child_covers.lock(conn, lock) or nil
  end
  for _, each in ipairs(covers) do
    local ok, why, code = confirm(each)
    if not ok then
      return nil, why, code
    elseif each.on_start then
      each.on_start(floor(tonumber(grace_ms) + ASK_MS_MAX + UPDATE_MS_MAX))
    end
  end
  local process, message = child_process.new()
  local run, outcome = { covers = covers, conn = conn, ttl_ms = ttl_ms, process = process }, nil
  if process then
    local cleanups = threads.on_end(run, abandon, "command")
    register_with_bridge(run, process.path)
    outcome, message = errors.finally(function()
      return supervise(run, request)
    end, function()
      cleanups[run] = nil
      clean_up(run)
    end)
  end
  if not outcome then
    return nil, "cannot supervise the command: " .. message, "failed"
  end
  return results_of(run, outcome, options)
end

return child
