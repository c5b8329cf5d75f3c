--- state/session/api.lua - wraps the functions that programs call. The library's own functions return a failure as a false value,
--- a message and a code. The wrapper raises that failure, or with `raise = false` returns it as `nil, message, code`. It also
--- reports a colon that should be a dot. The library itself calls the unwrapped functions.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local modules = require "state.runtime.modules"
local raising = require "state.runtime.raising"
local sharing = require "state.runtime.sharing"

local next, rawequal, select, type = next, rawequal, select, type
local format, set_of = string.format, compat.set_of

-- For these functions, `false, message, "refused"` answers the caller's question and is not a failure. The last two pass
-- such an answer on from the user's function.
local MAY_BE_REFUSED = set_of "state.set state.try_lock semaphore.try_acquire state.with_lock circuit.call"

-- With `raise = false`, a flag still has its default, and a wait for a rate limit that times out is still a denial.
local KEEPS_RESULT = set_of "state.flag state.rate_limit"

-- The field of the error that has the fourth result of a failure.
local DETAIL_FIELDS = { ["state.watch"] = "resume_version", ["queue.put_many"] = "ids", ["state.rate_limit"] = "retry_after",
  ["circuit.call"] = "retry_after", ["lock.execute"] = "result", ["job.execute"] = "result", ["step.execute"] = "result" }

-- By the position of their last table of options. A further table, such as `{ lock = lock }`, must not be ignored.
local OPTIONS_AT = {}
for n, labels in ipairs({
  [[state.configure state.stop_workers queue.take queue.retry_many queue.delete job.release batch.wait lock.extend control.wait
    control.retry control.cancel control.delete election.campaign semaphore.acquire latch.await barrier.await circuit.allow
    circuit.success circuit.failure circuit.state circuit.reset]],
  [[state.delete state.clear state.set_many state.get_at state.revert state.revert_prefix state.keep_versions state.transaction
    state.try_lock state.hold state.unlock state.circuit state.queue state.work queue.put queue.put_many queue.wait queue.work
    job.fail job.execute step.fail step.execute lock.execute latch.count_down tx.revert w.lock w.patched control.skip]],
  [[state.set state.set_ttl state.increment state.atomic_increment state.decrement state.average state.list_push state.list_pop
    state.changed state.atomic_update state.wait state.watch state.lock state.with_lock state.due state.schedule state.workflow
    state.define_workflow tx.set tx.increment tx.put job.complete workflow.start control.signal w.step w.sleep w.wait w.on_undo]],
  "state.set_with_ttl state.append state.compare_swap state.compare_and_swap state.rate_limit state.once state.cached tx.start w.map",
}) do
  for label in labels:gmatch("%S+") do
    OPTIONS_AT[label] = n
  end
end

-- These functions work with a colon, because they ignore their first argument or accept anything.
local COLON_WORKS = set_of [[state.close state.stats state.get_all state.version_rules state.array lock.alive lock.release tx.abort
  semaphore.release election.resign election.leader election.is_leader election.epoch latch.count latch.reset]]

--- Raises or returns the failure of an unwrapped function, and returns any other results as they are.
---@param conn table
---@param label string
---@param ... any the results of the function
---@return any value
---@return any ...
local function results(conn, label, ...)
  local value, message, code = ...
  local has_failed = code and raising.is_code(code) and (not value or KEEPS_RESULT[label])
  if not has_failed or value == false and code == "refused" and MAY_BE_REFUSED[label] then
    return ...
  elseif conn.raises then
    local err = raising.new(code, message)
    if DETAIL_FIELDS[label] then
      err[DETAIL_FIELDS[label]] = select(4, ...)
    end
    raising.throw(err)
  elseif KEEPS_RESULT[label] then
    return ...
  end
  return nil, select(2, ...)
end

---@param conn table
---@param public table
---@param kind string
---@param name string
---@param fn function
---@return function
local function wrap(conn, public, kind, name, fn)
  local label = kind .. "." .. name
  local needs_dot, options_at = not COLON_WORKS[label], OPTIONS_AT[label]
  return function(...)
    if needs_dot and rawequal((...), public) then
      raising.mistake(format("use a dot, not a colon: %s(...) instead of %s:%s(...)", label, kind, name))
    elseif options_at and select("#", ...) > options_at and type(select(options_at + 1, ...)) == "table" then
      raising.mistake(format("bad argument #%d to '%s' (put all options into one table, as argument #%d)", options_at + 1, name,
        options_at))
    end
    return results(conn, label, fn(...))
  end
end

--- Returns a copy of `object` for programs, in which each function is wrapped.
---@generic T
---@param conn table
---@param kind string the object's name in the manual, such as "circuit"
---@param object T
---@param into? table receives the copy (default: a new table)
---@return T
local function expose(conn, kind, object, into)
  local public = into or {}
  for name, value in next, object, nil do
    public[name] = type(value) == "function" and wrap(conn, public, kind, name, value) or value
  end
  if modules.ARE_PER_STATE then
    sharing.protect(conn, kind, public)
  end
  return public
end

--- Reports a failure at the end of the block of a `<close>` variable, which has no results. The failure must not replace an
--- error that is leaving the block.
---@param conn table
---@param err any that error
---@param code holdfast.Code
---@param message string
local function fail_at_block_end(conn, err, code, message)
  if err == nil and conn.raises then
    raising.failure(code, message)
  end
  raising.warn(message)
end

return { expose = expose, results = results, fail_at_block_end = fail_at_block_end }
