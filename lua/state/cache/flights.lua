--- state/cache/flights.lua - lets the coroutines of one client take turns with a key of `once` or `cached`.
--
-- Otherwise each coroutine would acquire and release the lock in turn, only to read the result. One coroutine at a time
-- therefore asks the cluster for the lock of a key. That attempt is a flight, and the other coroutines line up in memory
-- for its end. The lock still provides the mutual exclusion, so ignoring a flight is always safe.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local errors = require "state.runtime.errors"
local lines = require "state.session.lines"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local shutdown = require "state.loops.shutdown"
local threads = require "state.runtime.threads"

local max, min = math.max, math.min

local POLL_MS_MIN, POLL_MS_MAX = 4, 200 -- Between these bounds, a waiter sleeps for up to a quarter of its wait so far.
local WEAK_VALUES = { __mode = "v" }

---@class holdfast.Flight
---@field thread holdfast.Task[] a weak reference to the coroutine
---@field all table<string, holdfast.Flight> the flights of its client
---@field full string
---@field has_ended? boolean
---@field function_failed? boolean set by the coroutine: the user's function failed, so there is no new value

local flights = {}

---@param flight holdfast.Flight
---@return boolean
local function is_active(flight)
  local thread = flight.thread[1]
  return not flight.has_ended and thread ~= nil and not threads.has_ended(thread)
end

--- The flight that the caller should wait for. A caller that holds the key's lock would wait for itself.
---@param conn table
---@param full string
---@return holdfast.Flight?
function flights.ahead(conn, full)
  local flight = conn.flights[full]
  if not flight or not is_active(flight) or flight.thread[1] == threads.task() or not loop.yields(conn) then
    return nil
  end
  local owner = owners.find(conn)
  return not (owner and owner.held[full]) and flight or nil
end

--- The callers return in the order in which they came.
---@param conn table
---@param flight holdfast.Flight
---@param started_ms number when the caller began to wait
---@param deadline_ms number
---@return boolean has_ended false at the deadline, or on failure
---@return string? message
---@return holdfast.Code? code
function flights.await(conn, flight, started_ms, deadline_ms)
  return lines.wait(conn, "flight " .. flight.full, 1, deadline_ms, function()
    while is_active(flight) and core.now_ms() < deadline_ms do
      if shutdown.is_due() then
        return false, shutdown.interrupt()
      end
      local now = core.now_ms()
      local ms = min(max((now - started_ms) / 4, POLL_MS_MIN), POLL_MS_MAX)
      loop.sleep(conn, min(ms * (1 + core.random()) / 2, deadline_ms - now))
      lines.keep_place()
    end
    return not is_active(flight)
  end)
end

---@param flight holdfast.Flight
local function land(flight)
  flight.has_ended = true
  if flight.all[flight.full] == flight then
    flight.all[flight.full] = nil
  end
end

--- Calls `body` as the flight of this key, unless the key has one.
---@param conn table
---@param full string
---@param body fun(flight: holdfast.Flight): ...
---@return any ... the results of body
function flights.lead(conn, full, body)
  local flight = { thread = setmetatable({ threads.task() }, WEAK_VALUES), all = conn.flights, full = full }
  local current = conn.flights[full]
  if not loop.yields(conn) or current and is_active(current) then
    return body(flight)
  end
  conn.flights[full] = flight
  local cleanups = threads.on_end(flight, land, "wait")
  return errors.finally(function()
    return body(flight)
  end, function()
    cleanups[flight] = nil
    land(flight)
  end)
end

return flights
