--- state/jobs/workers.lua - the loop of `queue.work` and `state.work`, and `queue.take`.
local TAKE_WIDTH = 3 -- How many coroutines of a client wait in the cluster for `queue.take`.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local isolation = require "state.jobs.isolation"
local job_link = require "state.session.job_link"
local job_objects = require "state.jobs.job_objects"
local job_options = require "state.session.job_options"
local lines = require "state.session.lines"
local link = require "state.session.link"
local loop = require "state.session.loop"
local mismatches = require "state.jobs.mismatches"
local outages = require "state.jobs.outages"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local shutdown = require "state.loops.shutdown"
local stopping = require "state.jobs.stopping"
local threads = require "state.runtime.threads"

local ipairs, next, tostring, type = ipairs, next, tostring, type
local format, max, min = string.format, math.max, math.min
local INFINITY, WAIT_MS_MAX = compat.INFINITY, job_link.WAIT_MS_MAX

local SESSION_JOBS_MAX = 1000 -- The server allows 1,024.
local CLAIMED_WAIT_MS = 1000 -- For a job that must run alone, while the other workers of the process are parked.
local SHARED_DELAY_MS = "1000" -- Of a released job, so that an idle worker of this process does not take it again.
local WORK_OPTIONS = check.set_of "until_empty limit idle on_error drain signals stop_when"
local CLOSED = "the client was closed"

---@class holdfast.WorkOptions
---@field until_empty? boolean return when no queue has a waiting, delayed or active job, except jobs that [wait for other code](../guides/workflow-operations.md#change-the-code)
---@field limit? integer return after this many attempts
---@field idle? number return after this many seconds without a job that matches the code
---@field on_error? fun(message: string, job: holdfast.Job?) called after a failed or lost attempt, and without a job for other failures, such as an outage (default: a line on standard error)
---@field drain? number seconds that a job may continue after SIGTERM or a stop (default: 25 in `state.work`; in `queue.work`, no limit and no signal handler)
---@field signals? boolean `false` installs no handler for SIGTERM, even with `drain`
---@field stop_when? fun(): any drain once this returns true; it is polled, so it must be quick and must not call the client

---@class holdfast.WorkCounts
---@field done integer jobs that this worker completed
---@field failed integer attempts that failed
---@field released integer jobs that your function released, or that returned because the cluster had failed
---@field lost integer attempts that were canceled, timed out or lost their session, or whose outcome is unknown
---@field mismatched? holdfast.Mismatch[] with `until_empty`: the `queue`, `id` and `message` of each job that was left to other code, if there is one
---@field stopped? boolean `true` if the worker has returned because of SIGTERM, `stop_when`, `state.stop_workers` or a reload of nginx

---@class holdfast.Source
---@field queue holdfast.QueueState
---@field handler fun(job: holdfast.Job): ...
---@field is_workflow boolean?
---@field on_start? fun(conn: table, queue: string): boolean, string?, holdfast.Code? is called until it has succeeded

---@class holdfast.Worker
---@field client table
---@field sources table<string, holdfast.Source> by the full name of the queue
---@field queues holdfast.QueueState[] in the order of their next turns
---@field taker holdfast.Taker
---@field stop holdfast.Stop
---@field seat holdfast.Seat? only in an event loop
---@field should_pause? fun(): boolean interrupts a wait for a job; nil if nothing can
---@field options holdfast.WorkOptions
---@field on_error fun(message: string, job: holdfast.Job?) the option, or its default
---@field counts holdfast.WorkCounts
---@field thread holdfast.Task?
---@field outer holdfast.Attempt? the attempt whose handler has called `queue.work`
---@field owner holdfast.Owner?
---@field conn table? a view that sends through `owner`
---@field attempt holdfast.Attempt?
---@field next holdfast.Attempt? the attempt that the last completion has begun
---@field n_left number attempts that may still begin
---@field left holdfast.Mismatches always empty without `until_empty`
---@field idle_end_ms number? when `idle` ends; a job that does not match the code keeps this time

local workers = {}

local running = setmetatable({}, { __mode = "k" }) -- The set of workers, except those that a handler has started.

---@param options table
---@param name string
local function check_seconds(options, name)
  local ms, why = check.wait_milliseconds(options[name] or 0)
  if not ms then
    check.bad_argument(2, "work", name .. ": " .. why)
  end
end

---@param options table
---@param name string
---@param kind string
local function check_type(options, name, kind)
  if options[name] ~= nil and type(options[name]) ~= kind then
    check.bad_argument(2, "work", name .. ": " .. check.expected(kind, options[name]))
  end
end

---@param options any
---@return holdfast.WorkOptions
function workers.check_options(options)
  if options == nil then
    return {}
  elseif type(options) ~= "table" then
    check.bad_argument(2, "work", check.expected("options (table)", options))
  end
  check.fields("work", options, 2, WORK_OPTIONS)
  if options.limit ~= nil then
    check.integer("work", options.limit, 2, 0, 1000000000, "limit: ")
  end
  check_seconds(options, "idle")
  check_seconds(options, "drain")
  check_type(options, "on_error", "function")
  check_type(options, "stop_when", "function")
  check_type(options, "until_empty", "boolean")
  check_type(options, "signals", "boolean")
  return options
end

---@param worker holdfast.Worker
local function leave_owner(worker)
  local owner = worker.owner
  worker.owner = nil
  if owner then
    owners.leave(owner)
  end
end

--- Gives the worker a session. A session that may hold an unknown job is replaced.
---@param worker holdfast.Worker
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function prepare_owner(worker)
  if worker.owner and worker.owner.has_take_in_doubt then
    local _, message, code = attempts.release_unknown(worker.conn, worker.queues[#worker.queues].full)
    if code == "unavailable" then
      return false, message, code
    end
  end
  if worker.owner and worker.owner.was_aborted then
    leave_owner(worker)
  end
  if not worker.owner then
    local owner, message, code = attempts.open_owner(worker.queues[1])
    if not owner then
      return false, message, code
    end
    owners.tie_to_task(owner, "call")
    worker.owner, worker.conn = owner, link.through(worker.client, owner)
  end
  return true, nil, nil
end

--- Moves the queue that has supplied a job to the end of the order.
---@param worker holdfast.Worker
---@param name string
local function rotate(worker, name)
  local queues = worker.queues
  while queues[#queues].full ~= name do
    local first = table.remove(queues, 1)
    queues[#queues + 1] = first
  end
end

--- One request for a job. The code `stopped` means that the request has ended before `wait_ms`, and has not failed.
---@param worker holdfast.Worker
---@param queues holdfast.QueueState[]
---@param wait_ms integer
---@return holdfast.Attempt|"EMPTY"|nil attempt
---@return string? message
---@return holdfast.Code? code
local function take_once(worker, queues, wait_ms)
  local ok, message, code = prepare_owner(worker)
  for i = 1, #queues do
    if ok then
      ok, message, code = job_link.configure(queues[i])
    end
    local source = worker.sources[queues[i].full]
    if ok and source.on_start then
      ok, message, code = source.on_start(worker.conn, queues[i].full)
      source.on_start = not ok and source.on_start or nil
    end
  end
  if not ok then
    return nil, message, code
  end
  local owner = worker.owner --[[@as holdfast.Owner]]
  -- The guard must know the session before a job is taken, because another coroutine may block the event loop meanwhile.
  if worker.seat and worker.stop.guard and owner.handle and owner.handle:session() == 0 then
    job_link.write(worker.conn, "QUEUE", "RELEASE", queues[1].full, "auto-0", "1") -- Opens the session, and changes nothing.
  end
  stopping.watch(worker.stop, owner, queues[1].full)
  local attempt, why, cause = attempts.take(queues, owner, wait_ms, worker.options.until_empty, worker.should_pause)
  if type(attempt) == "table" then
    rotate(worker, attempt.queue)
  elseif cause == "stopped" then
    leave_owner(worker)
    return nil, nil, "stopped"
  end
  return attempt, why, cause
end

--- Takes a job for a worker that has claimed the process. Only a job ends such a request, not a failure or a timeout.
---@param worker holdfast.Worker
---@param name string of the queue
---@return holdfast.Attempt?
local function take_claimed(worker, name)
  local attempt = take_once(worker, { worker.sources[name].queue }, CLAIMED_WAIT_MS)
  return type(attempt) == "table" and attempt or nil
end

--- Waits for a job, through any outage.
---@param worker holdfast.Worker
---@return holdfast.Attempt? attempt nil without a code if the worker has finished
---@return string? message
---@return holdfast.Code? code
local function next_attempt(worker)
  local options, n_failures = worker.options, 0
  local left_ms = worker.idle_end_ms and max(worker.idle_end_ms - core.now_ms(), 0)
    or options.idle and check.wait_milliseconds(options.idle) or INFINITY
  local deadline = options.idle and core.now_ms() + left_ms
  worker.idle_end_ms = deadline
  while not worker.owner or worker.owner.handle do
    local claimed = worker.seat and isolation.await_turn(worker.seat)
    if stopping.has_begun(worker.stop) then
      return nil, nil, nil
    end
    local is_stuck, message, code = mismatches.is_stuck(worker.left, worker.queues)
    if is_stuck or code then
      return nil, message, code
    end
    local wait_ms = next(worker.left.jobs) and mismatches.CHECK_MS or WAIT_MS_MAX
    local attempt
    if claimed then
      attempt = take_claimed(worker, claimed)
      code = "stopped"
    else
      attempt, message, code = take_once(worker, worker.queues, min(left_ms, wait_ms))
    end
    local has_timed_out = not code and left_ms <= wait_ms and (not worker.queues[2] or core.now_ms() >= deadline)
    if attempt == "EMPTY" then
      worker.left.jobs = {} -- Other workers have finished them.
      return nil, nil, nil
    elseif attempt or has_timed_out then
      return attempt --[[@as holdfast.Attempt?]], nil, nil
    end
    local has_failed = code and code ~= "stopped"
    if has_failed and (deadline and core.now_ms() >= deadline or not job_link.is_temporary(code)) then
      return nil, message, code == "unknown" and "unavailable" or code
    elseif has_failed and (not worker.owner or worker.owner.handle) then
      n_failures = n_failures + 1
      worker.on_error(message --[[@as string]])
      attempts.back_off(worker.client, n_failures)
    end
    left_ms = deadline and max(deadline - core.now_ms(), 0) or INFINITY
  end
  return nil, CLOSED, "unavailable"
end

---@param worker holdfast.Worker
---@return holdfast.Taker
local function taker_new(worker)
  local taker, queues = {}, worker.queues
  function taker.words()
    if worker.n_left <= 0 or stopping.has_begun(worker.stop) or worker.seat and not isolation.allows_next()
      or queues[2] and not job_link.COMBINES_WRITES then
      return nil
    end
    local words = { queues[2] and "QUEUES" or "NEXT" }
    for i = 1, queues[2] and #queues or 0 do
      words[i + 1] = queues[i].full
    end
    return words
  end
  function taker.accept(reply)
    worker.next = attempts.new(queues[1], worker.owner --[[@as holdfast.Owner]], reply)
    rotate(worker, worker.next.queue)
  end
  return taker
end

--- Completes the job with the result of a handler that has succeeded.
---@param attempt holdfast.Attempt
---@param result any
---@return string? reason why the attempt has failed
local function complete_with(attempt, result)
  if attempt.failure or attempt.ended then -- A job must not complete without the effects of job.complete.
    return attempt.failure
  elseif not result and attempt.unconfirmed then
    return "the function may have stopped early: " .. attempt.unconfirmed
  elseif result == nil and attempt.has_seen_stop then -- The same is likely after `job.stopping`.
    attempts.give_back(attempt)
    if attempt.ended == "failed" then
      return "the function returned no result after job.stopping, and the job has only one attempt"
    end
    return not attempt.ended and "cannot release the job" or nil
  end
  local bytes, kind
  if result ~= nil then
    bytes, kind = core.encode(result)
    local fault = bytes and job_options.size_fault("result", bytes) or not bytes and "cannot encode the result: " .. kind
    if fault then
      return "BADRESULT " .. fault -- For an item of a map, this code stops the run instead of undoing it.
    end
  end
  local ok, message = attempts.complete(attempt, bytes, kind, nil, true)
  return not ok and "cannot complete the job: " .. message or nil
end

--- A failure of the cluster costs no attempt. A job with a single attempt must not run twice, so it fails anyway.
---@param attempt holdfast.Attempt
---@param reason string
---@param traceback string?
local function fail_or_release(attempt, reason, traceback)
  local id = attempt.id .. " " .. tostring(attempt.fields.attempt)
  if attempt.fields.attempts == 1 or not outages.excuse(attempt.conn, attempt, "QUEUE", attempt.queue, id) then
    attempts.fail(attempt, reason, {}, traceback)
  else
    attempts.release(attempt, outages.await_end(attempt) and {} or { "DELAY", tostring(outages.WAIT_MS_MAX) })
  end
end

--- Ends an attempt that has not succeeded.
---@param attempt holdfast.Attempt
---@param reason string
---@param traceback string?
local function end_failed(attempt, reason, traceback)
  if attempt.on_failure then
    attempt.on_failure(reason)
  elseif stopping.is_overdue(attempt.stop) then -- The deadline may have caused the failure.
    attempts.give_back(attempt)
  else
    fail_or_release(attempt, reason, traceback)
  end
  if not attempt.ended then
    attempts.mark_ended(attempt, "unknown") -- Closing the session is the last way to return the job.
  end
end

---@param worker holdfast.Worker
---@param attempt holdfast.Attempt
local function run_attempt(worker, attempt)
  local conn = worker.client
  worker.attempt = attempt
  worker.next = nil
  worker.n_left = worker.n_left - 1
  attempt.n_unserved = conn.n_unserved
  attempt.stop, attempt.taker, attempt.on_error = worker.stop, worker.taker, worker.on_error
  stopping.watch(worker.stop, attempt.owner, attempt.queue, attempt)
  local job, reason, traceback = job_objects.new(attempt), attempt.failure, nil
  if not reason then
    attempts.set_current(conn, worker.thread, attempt)
    local outcome = errors.try(worker.sources[attempt.queue].handler, job)
    attempts.set_current(conn, worker.thread, worker.outer)
    local is_decided = attempt.ended or attempt.failure or attempt.unconfirmed -- As by `return job.alive()`.
    reason = reasons.of(outcome, is_decided ~= nil) or complete_with(attempt, outcome[2])
    traceback = reason and reasons.traceback(outcome)
  end
  if not attempt.ended then
    end_failed(attempt, reason --[[@as string]], traceback)
  end
  stopping.watch(worker.stop, attempt.owner, attempt.queue)
  local how = attempt.ended == "unknown" and "lost" or attempt.ended --[[@as string]]
  worker.attempt, worker.counts[how] = nil, worker.counts[how] + 1
  if (reason or how == "lost") and not attempt.is_suspended then
    worker.on_error(reason or "the worker has lost the job", job)
  end
end

---@param attempt holdfast.Attempt
local function release(attempt)
  attempts.release(attempt, {})
  if not attempt.ended then
    attempts.mark_ended(attempt, "unknown")
  end
end

--- Returns a job that only the function of a defined workflow can execute.
---@param attempt holdfast.Attempt
---@return nil
---@return string message
---@return holdfast.Code code
local function refuse_run(attempt)
  release(attempt)
  local name = attempt.queue:sub(#attempt.conn.prefix + 1)
  return nil, string.format("queue '%s' belongs to a defined workflow; pass that workflow to state.work", name), "refused"
end

--- Runs the job that the worker has taken, or releases it if the worker must stop or wait.
---@param worker holdfast.Worker
---@param attempt holdfast.Attempt
local function run_or_release(worker, attempt)
  local seat = worker.seat
  attempt.conn, attempt.is_worker = worker.conn, true
  if (not seat or isolation.admit(seat, attempt)) and not stopping.has_begun(worker.stop) then
    run_attempt(worker, attempt)
    if seat then
      isolation.finish(seat)
    end
    return
  end
  release(attempt)
  worker.next = nil
end

---@param worker holdfast.Worker
---@return holdfast.WorkCounts? counts
---@return string? message
---@return holdfast.Code? code
local function run(worker)
  while worker.n_left > 0 do
    if not worker.next then
      local attempt, message, code = next_attempt(worker)
      if code then
        return nil, message, code
      elseif not attempt then
        break
      end
      worker.next = attempt
    end
    local attempt = worker.next --[[@as holdfast.Attempt]]
    if attempt.fields.defined and not worker.sources[attempt.queue].is_workflow then
      attempt.conn = worker.conn
      return refuse_run(attempt)
    end
    run_or_release(worker, attempt)
    worker.idle_end_ms = attempt.mismatch and worker.idle_end_ms
    if worker.options.until_empty then
      mismatches.note(worker.left, attempt)
    end
  end
  if worker.owner and worker.owner.has_take_in_doubt then
    attempts.release_unknown(worker.conn, worker.queues[#worker.queues].full)
  end
  worker.counts.stopped = stopping.has_begun(worker.stop) or nil
  worker.counts.mismatched = mismatches.list(worker.left)
  return worker.counts, nil, nil
end

--- After an error, such as an interrupt.
---@param worker holdfast.Worker
local function abandon(worker)
  attempts.set_current(worker.client, worker.thread, worker.outer)
  if worker.owner then
    worker.owner.was_aborted = true
  end
  local attempt = worker.next or worker.attempt
  if attempt then
    attempts.abandon(attempt)
  end
end

---@param worker holdfast.Worker
local function close(worker)
  running[worker] = nil
  if worker.seat then
    isolation.leave(worker.seat)
  end
  errors.finally(function()
    leave_owner(worker)
  end, function()
    stopping.close(worker.stop)
  end)
end

--- The default of the option `on_error`.
---@param worker holdfast.Worker
---@return fun(message: string, job: holdfast.Job?)
local function error_printer(worker)
  local names = {}
  for i, queue in ipairs(worker.queues) do
    names[i] = "'" .. queue.full:sub(#worker.client.prefix + 1) .. "'"
  end
  local label = format("worker of queue%s %s", names[2] and "s" or "", table.concat(names, ", "))
  return function(message, job)
    raising.warn(format("%s: %s", job and format("%s, attempt %d", tostring(job), job.attempt) or label, message))
  end
end

---@param sources holdfast.Source[]
---@param options holdfast.WorkOptions
---@param stop holdfast.Stop
---@return holdfast.Worker
local function worker_new(sources, options, stop)
  local conn = sources[1].queue.conn
  local worker = { client = conn, sources = {}, queues = {}, options = options, stop = stop,
    thread = threads.task(), outer = attempts.current(conn), n_left = options.limit or INFINITY, left = mismatches.new(),
    counts = { done = 0, failed = 0, released = 0, lost = 0 } }
  for i, source in ipairs(sources) do
    worker.queues[i], worker.sources[source.queue.full] = source.queue, source
  end
  worker.taker, worker.on_error = taker_new(worker), options.on_error or error_printer(worker)
  if not worker.outer then
    running[worker] = true
    worker.seat = loop.yields(conn) and isolation.join(conn, worker.thread, stop) or nil
  end
  if stop.guard or stop.when or worker.seat then
    function worker.should_pause()
      return stopping.has_begun(stop) or isolation.excludes(worker.seat)
    end
  end
  return worker
end

--- A worker that a handler starts is a part of that handler's job, so it drains only if its options say so.
---@param sources holdfast.Source[] of one client
---@param options holdfast.WorkOptions
---@param default_drain_ms? integer
---@return holdfast.WorkCounts? counts
---@return string? message
---@return holdfast.Code? code
function workers.serve(sources, options, default_drain_ms)
  local conn, is_exiting = sources[1].queue.conn, shutdown.signal()
  if is_exiting and is_exiting() then -- The worker returns at once, so a caller that starts it again would spin.
    loop.sleep(conn, WAIT_MS_MAX, shutdown.is_due)
    shutdown.interrupt()
  end
  local drain_ms = options.drain and check.wait_milliseconds(options.drain) or not attempts.current(conn) and default_drain_ms
  local stop, why = stopping.open(conn, drain_ms or nil, options)
  if not stop then
    return nil, why, "unavailable"
  end
  local worker = worker_new(sources, options, stop)
  local counts, message, code = errors.protect(function()
    return shutdown.finishing(run, worker)
  end, function()
    errors.finally(function()
      abandon(worker)
    end, function()
      close(worker)
    end)
  end)
  close(worker)
  if not counts then
    return nil, message, code
  end
  return counts
end

---@param queue holdfast.QueueState
---@param handler fun(job: holdfast.Job): ...
---@param options holdfast.WorkOptions
---@return holdfast.WorkCounts? counts
---@return string? message
---@return holdfast.Code? code
function workers.work(queue, handler, options)
  return workers.serve({ { queue = queue, handler = handler } }, options)
end

--- Makes the client's workers drain.
---@param conn table
---@param releases boolean also return their running jobs
---@return integer n_workers
function workers.stop(conn, releases)
  local stopped = {}
  for _, worker in ipairs(threads.members(running)) do
    if worker.client.main == conn.main then
      stopped[#stopped + 1] = worker
      stopping.begin(worker.stop)
    end
  end
  for _, worker in ipairs(stopped) do
    if releases and worker.attempt and not worker.attempt.ended then
      attempts.give_back(worker.attempt, stopped[2] and { "DELAY", SHARED_DELAY_MS } or nil)
    end
  end
  return #stopped
end

--- Jobs that are taken by hand share a session, unless another coroutine is waiting in it.
---@param queue holdfast.QueueState
---@return holdfast.Owner? owner
---@return string? message
---@return holdfast.Code? code
local function owner_for_take(queue)
  local owner = queue.conn.last_taker
  queue.conn.last_taker = nil
  if owner and owner.handle and not owner.was_aborted and owner.n_users < SESSION_JOBS_MAX then
    owner.n_users = owner.n_users + 1
    return owner, nil, nil
  end
  return attempts.open_owner(queue)
end

---@param call { owner: holdfast.Owner }
local function abandon_take(call)
  call.owner.was_aborted = true
  owners.leave(call.owner)
end

---@param queue holdfast.QueueState
---@param wait_ms integer
---@return holdfast.Attempt? attempt
---@return string? message
---@return holdfast.Code? code
local function take_by_hand(queue, wait_ms)
  local owner, message, code = owner_for_take(queue)
  if not owner then
    return nil, message, code
  end
  local call = { owner = owner }
  local cleanups = threads.on_end(call, abandon_take, "call")
  local attempt, why, cause = errors.protect(function()
    return attempts.take({ queue }, owner, wait_ms)
  end, function()
    cleanups[call] = nil
    abandon_take(call)
  end)
  cleanups[call] = nil
  local is_closed = not owner.handle
  queue.conn.last_taker = owner
  owners.leave(owner)
  return attempt, why, is_closed and cause and "closed" or cause
end

--- A coroutine first asks without waiting, and then queues behind the other coroutines: see lines.lua.
---@param queue holdfast.QueueState
---@param ms integer
---@return holdfast.Attempt? attempt
---@return string? message
---@return string? code
local function take_in_line(queue, ms)
  local line, deadline = "queue " .. queue.full, core.now_ms() + ms
  if ms > 0 and loop.yields(queue.conn) and not lines.exists(queue.conn, line) then
    local attempt, message, code = take_by_hand(queue, 0)
    if attempt or code then
      return attempt, message, code
    end
  end
  return lines.wait(queue.conn, line, TAKE_WIDTH, deadline, function(left_ms)
    return take_by_hand(queue, left_ms)
  end)
end

---@param queue holdfast.QueueState
---@param ms integer
---@return holdfast.Job? job
---@return string? message
---@return holdfast.Code? code
function workers.take(queue, ms)
  local deadline, n_failures = core.now_ms() + ms, 0
  local ok, why, cause = link.patiently(queue.conn, deadline, function()
    return job_link.configure(queue)
  end)
  if not ok then
    return nil, why, cause
  end
  ms = max(deadline - core.now_ms(), 0)
  while true do
    local attempt, message, code = take_in_line(queue, min(ms, WAIT_MS_MAX))
    if attempt and attempt.fields.defined then
      return refuse_run(attempt)
    elseif attempt and not attempt.failure then
      return job_objects.new(attempt)
    elseif attempt then
      attempts.fail(attempt, attempt.failure, {})
      attempts.mark_ended(attempt, attempt.ended or "unknown")
    elseif not code and ms <= WAIT_MS_MAX then
      return nil, string.format("timeout waiting for a job in queue '%s'", queue.full:sub(#queue.conn.prefix + 1)), "timeout"
    elseif code == "closed" then
      return nil, CLOSED, "unavailable"
    elseif code and (core.now_ms() >= deadline or not job_link.is_temporary(code)) then
      return nil, message, code == "unknown" and "unavailable" or code
    elseif code and shutdown.is_due() then -- The request that does not wait has failed, so no wait was interrupted.
      return nil, shutdown.interrupt()
    elseif code then
      n_failures = n_failures + 1
      attempts.back_off(queue.conn, n_failures)
    end
    ms = max(deadline - core.now_ms(), 0)
  end
end

return workers
