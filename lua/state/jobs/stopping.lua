--- state/jobs/stopping.lua - decides when a worker drains, and when the time for its running job is over.
--
-- A worker begins to drain at SIGTERM, at `state.stop_workers`, when its `stop_when` function returns true, or when its
-- host exits (shutdown.lua). A handler may hang, so the C module enforces the deadline from a thread of its own: see
-- lua/native/drain.h. The bridge transport has no such guard, so it receives no signals, and its deadline takes effect
-- only when the handler calls this library.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local shutdown = require "state.loops.shutdown"

local INFINITY = compat.INFINITY

---@class holdfast.Stop
---@field drain_ms number how long a running job may continue
---@field when? fun(): any the option `stop_when`
---@field is_exiting? fun(): boolean see `shutdown.signal`
---@field guard? table
---@field deadline_ms? number set once the worker drains

local stopping = {}

---@param conn table an open client
---@param drain_ms? integer without it, there is no deadline and no signal handler
---@param options holdfast.WorkOptions
---@return holdfast.Stop? stop
---@return string? message
function stopping.open(conn, drain_ms, options)
  local stop = { drain_ms = drain_ms or INFINITY, when = options.stop_when, is_exiting = shutdown.signal() }
  if drain_ms and core.drain_guard then
    local guard, message = core.drain_guard(conn.options, drain_ms, options.signals ~= false)
    if not guard then
      return nil, message
    end
    stop.guard = guard
  end
  return stop, nil
end

--- The last worker that closes restores the action of SIGTERM.
---@param stop holdfast.Stop
function stopping.close(stop)
  local guard = stop.guard
  stop.guard, stop.when = nil, nil
  if guard then
    guard:close()
  end
end

---@param stop holdfast.Stop
function stopping.begin(stop)
  if not stop.deadline_ms then
    stop.deadline_ms = stop.guard and stop.guard:begin() or core.now_ms() + stop.drain_ms
  end
end

---@param stop holdfast.Stop?
---@return boolean
function stopping.has_begun(stop)
  if not stop then
    return false
  elseif not stop.deadline_ms and (stop.guard and stop.guard:has_begun() or stop.when and stop.when()
    or stop.is_exiting and stop.is_exiting()) then
    stopping.begin(stop)
  end
  return stop.deadline_ms ~= nil
end

---@param stop holdfast.Stop?
---@return boolean
function stopping.is_overdue(stop)
  return stop ~= nil and stopping.has_begun(stop) and core.now_ms() >= stop.deadline_ms
end

--- Names what the guard returns at the deadline: the running job, and any job that the owner's session has taken since.
---@param stop holdfast.Stop
---@param owner holdfast.Owner
---@param queue string of the job, or of the next request for one
---@param attempt? holdfast.Attempt the running job
function stopping.watch(stop, owner, queue, attempt)
  if not stop.guard then
    return
  end
  local session = owner.handle and owner.handle:session() or 0
  if attempt then
    stop.guard:watch(session, queue, attempt.id, attempt.token, attempt.fields.attempts == 1)
  else
    stop.guard:watch(session, queue)
  end
end

--- A command of `execute` outlives its job by its grace period, so no other worker may take the job in that time.
---@param stop holdfast.Stop?
---@param ms integer
function stopping.delay_release(stop, ms)
  if stop and stop.guard then
    stop.guard:delay(ms)
  end
end

return stopping
