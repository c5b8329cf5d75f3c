--- state/session/lines.lua - lets the coroutines of a client queue in memory for the same lock, key or job queue.
--
-- A wait in the cluster costs a thread and a connection. Only the first coroutines of a line therefore send their
-- requests, and the others follow in their order. The cluster still decides who gets what, so ignoring a line is always
-- safe. A coroutine that is never resumed loses its place after a few seconds.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local errors = require "state.runtime.errors"
local loop = require "state.session.loop"
local shutdown = require "state.loops.shutdown"
local threads = require "state.runtime.threads"

local min = math.min

local WAKE_MS = 1000 -- A coroutine in a line wakes at least this often.
local STALE_MS = 3000
local NEAR_PLACES = 4 -- See `park`.
local MS_PER_PLACE = 4

---@class holdfast.Place
---@field number integer
---@field width integer the coroutine may go ahead while fewer than this many have done so
---@field seen_ms number on the clock of the line
---@field line holdfast.Line
---@field is_admitted? boolean
---@field waiter? holdfast.Waiter
---@field event_loop holdfast.Loop

---@class holdfast.Line
---@field conn table
---@field name string
---@field parked table<integer, holdfast.Place> by number, from `first` to `last`, with gaps
---@field first integer
---@field last integer
---@field admitted table<holdfast.Place, boolean>
---@field n_admitted integer
---@field clock_ms number stands still while the event loop does, so that a stall makes no place stale
---@field real_ms number

local lines = {}

local place_of = setmetatable({}, { __mode = "k" }) -- By coroutine.

---@param place holdfast.Place
local function note_seen(place)
  local line, now = place.line, core.now_ms()
  line.clock_ms = line.clock_ms + min(now - line.real_ms, WAKE_MS)
  line.real_ms = now
  place.seen_ms = line.clock_ms
end

---@param place holdfast.Place
local function remove(place)
  local line = place.line
  line.n_admitted = line.n_admitted - (line.admitted[place] and 1 or 0)
  line.admitted[place] = nil
  line.parked[place.number] = nil
end

---@param line holdfast.Line
local function admit(line)
  for _, place in ipairs(threads.members(line.admitted)) do
    if line.clock_ms - place.seen_ms > STALE_MS then
      remove(place)
    end
  end
  while line.first <= line.last do
    local place = line.parked[line.first]
    if place and line.n_admitted >= place.width then
      return
    elseif place then
      place.is_admitted = true
      line.admitted[place] = true
      line.parked[line.first] = nil
      line.n_admitted = line.n_admitted + 1
      if place.waiter then
        place.waiter.request:ring()
      end
    end
    line.first = line.first + 1
  end
end

--- If each waiter costs a descriptor, only the coroutines near the front have one. The others sleep for a time that
--- grows with their distance from the front.
---@param place holdfast.Place
---@param deadline number
local function park(place, deadline)
  local event_loop = place.event_loop
  while not place.is_admitted and core.now_ms() < deadline and not shutdown.is_due() do
    local ms, distance = min(deadline - core.now_ms(), WAKE_MS), place.number - place.line.first
    if not place.waiter and (distance < NEAR_PLACES or not event_loop.has_descriptor_per_waiter) then
      place.waiter = event_loop.take(true) or nil
    end
    if place.waiter then
      event_loop.wait(place.waiter, ms / 1000)
    else
      event_loop.sleep(min(ms, (distance + 1) * MS_PER_PLACE) / 1000)
    end
    note_seen(place)
    admit(place.line)
  end
end

---@param place holdfast.Place
local function recycle_waiter(place)
  if place.waiter then
    place.waiter.request:cancel()
    place.event_loop.recycle(place.waiter)
    place.waiter = nil
  end
end

---@param conn table
---@param name string
---@param width integer
---@return holdfast.Place
local function join(conn, name, width)
  local line = conn.lines[name] or
    { conn = conn, name = name, parked = {}, first = 1, last = 0, admitted = {}, n_admitted = 0, clock_ms = 0, real_ms = core.now_ms() }
  local place = { number = line.last + 1, width = width, line = line, seen_ms = 0, event_loop = conn.event_loop }
  conn.lines[name] = line
  line.last = place.number
  line.parked[place.number] = place
  note_seen(place)
  admit(line)
  return place
end

---@param place holdfast.Place
local function leave(place)
  local line = place.line
  recycle_waiter(place)
  remove(place)
  admit(line)
  if line.n_admitted == 0 and line.conn.lines[line.name] == line then
    line.conn.lines[line.name] = nil
  end
end

--- Is a coroutine of this client waiting under this name?
---@param conn table
---@param name string
---@return boolean
function lines.exists(conn, name)
  return conn.lines[name] ~= nil
end

--- Calls `body` when it is the caller's turn, or at the deadline. A caller that cannot yield does not queue.
---@param conn table
---@param name string
---@param width integer how many coroutines may be in `body` at once
---@param deadline number in the time of core.now_ms
---@param body fun(left_ms: integer, has_queued: boolean): ... sends the request that waits
---@return any ... the results of body
function lines.wait(conn, name, width, deadline, body)
  if not loop.yields(conn) then
    return body(math.max(deadline - core.now_ms(), 0), false)
  end
  local place, thread = join(conn, name, width), assert(threads.current())
  local cleanups = threads.on_end(place, leave, "wait")
  place_of[thread] = place
  return errors.finally(function()
    local has_queued = not place.is_admitted
    if has_queued then
      loop.while_waiting(park, place, deadline)
      recycle_waiter(place)
    end
    return body(math.max(deadline - core.now_ms(), 0), has_queued)
  end, function()
    place_of[thread] = nil
    cleanups[place] = nil
    leave(place)
  end)
end

--- Call this function while the running coroutine waits for the cluster. Its place does not become stale then.
function lines.keep_place()
  local place = place_of[threads.current() or lines]
  if place then
    note_seen(place)
  end
end

return lines
