--- state/loops/waiters.lua - the waiters of an event loop that can wake a coroutine. All their requests ring one bell, so
--- the loop watches a single descriptor.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"

local remove = table.remove

local IDLE_MAX = 1024

---@class holdfast.Waiter a reusable request, and what the loop needs to wake the coroutine that waits for it
---@field request table
---@field [string] any

---@class holdfast.Loop what the client needs from an event loop
---@field can_yield fun(): boolean can the running coroutine yield to the loop, provided that Lua lets it?
---@field sleep fun(seconds: number) may return early
---@field take fun(is_long: boolean, lock?: string, token?: number): holdfast.Waiter|false, string?, holdfast.Code?
---@field wait fun(waiter: holdfast.Waiter, seconds: number) until the request rings; may return early
---@field recycle fun(waiter: holdfast.Waiter) the request is idle again
---@field follow? fun(conn: table) the client is about to yield to the loop
---@field repeat_while? fun(seconds: number, fn: fun(): boolean): boolean starts a task that pauses and calls `fn`, until that
---returns false; returns whether it has started
---@field has_descriptor_per_waiter? boolean
---@field never_raises? boolean `wait` returns or never does, so a short call needs no cleanup

---@class holdfast.Waiters
---@field bell table?
---@field idle holdfast.Waiter[]
---@field expected table<integer, table> by ID: those whom the bell wakes
---@field n_expected integer
---@field last_id integer
---@field is_listening? boolean the loop is waiting for the bell

local waiters = {}

---@return holdfast.Waiters
function waiters.new()
  return { idle = {}, expected = {}, n_expected = 0, last_id = 0 }
end

--- Opens the bell if necessary, and returns an ID that is not in use.
---@param all holdfast.Waiters
---@return integer|false id
---@return string? message
---@return holdfast.Code? code
function waiters.new_id(all)
  if not all.bell then
    local bell, message, code = core.bell()
    if not bell then
      return false, message, code
    end
    all.bell = bell
  end
  all.last_id = all.last_id % 2147483647 + 1
  return all.last_id
end

---@param all holdfast.Waiters
---@return holdfast.Waiter|false waiter
---@return string? message
---@return holdfast.Code? code
function waiters.take(all)
  if all.idle[1] then
    return remove(all.idle)
  end
  local id, message, code = waiters.new_id(all)
  return id and { request = core.request(all.bell, id), id = id, all = all }, message, code
end

--- From now on, `deliver` wakes this waiter when the bell rings with its ID.
---@param waiter table
function waiters.expect(waiter)
  local all = waiter.all
  all.n_expected = all.n_expected + (all.expected[waiter.id] and 0 or 1)
  all.expected[waiter.id] = waiter
end

--- The listener ends with the last waiter, so the bell rings once more for it.
---@param waiter table
function waiters.forget(waiter)
  local all = waiter.all
  if all.expected[waiter.id] == waiter then
    all.expected[waiter.id] = nil
    all.n_expected = all.n_expected - 1
    if all.n_expected == 0 and all.is_listening then
      all.bell:ring(0)
    end
  end
end

---@param waiter holdfast.Waiter
function waiters.recycle(waiter)
  local idle = waiter.all.idle
  waiters.forget(waiter)
  idle[#idle + 1] = #idle < IDLE_MAX and waiter or nil
end

--- Calls `wake` for each expected waiter whose ID has rung.
---@param all holdfast.Waiters
---@param wake fun(waiter: table)
function waiters.deliver(all, wake)
  local ids = all.bell:take()
  for i = 1, #ids do
    local waiter = all.expected[ids[i]]
    if waiter then
      all.expected[ids[i]] = nil
      all.n_expected = all.n_expected - 1
      wake(waiter)
    end
  end
end

return waiters
