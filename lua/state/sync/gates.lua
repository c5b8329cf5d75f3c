--- state/sync/gates.lua - waiting for each other: latches and barriers.
-- What opens is a list with elements in it, and who waits, waits for an element: the cluster wakes waiters of a list in
-- the order of arrival, at whatever node. A latch's list keeps its one element, which goes round; a barrier's has one
-- for each who waits.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local check = require "state.session.check"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local link = require "state.session.link"

local floor, format = math.floor, string.format
local check_key = check.key
local check_fence = check.fence
local read, write, wait = link.read, link.write, link.wait

local LATCH_MAX = 1000000
local BARRIER_MAX = 1000
local GATE_TTL_S = "90000" -- What is left of a barrier's round is gone a little after the longest wait.

-- KEYS: the count, the gate. ARGV: how many there are at first, how many are done now.
local COUNT_DOWN = [[
local left = tonumber(redis.call('GET', KEYS[1]) or ARGV[1]) - tonumber(ARGV[2])
left = left > 0 and left or 0
redis.call('VSET', KEYS[1], string.format('%d', left), 'TYPE', 'int')
if left == 0 and redis.call('EXISTS', KEYS[2]) == 0 then
  redis.call('RPUSH', KEYS[2], 'open')
end
return left]]

-- KEYS: the barrier, a hash. ARGV: how many must come, the time to live of what is left over, the session that comes.
-- Answers the round, and whether it is full now. The gate's name is made here, as only the script knows the round. A
-- place belongs to a session, and is free when that is over.
local ARRIVE = [[
local places = redis.call('HKEYS', KEYS[1])
for _, place in ipairs(places) do
  local session = string.match(place, '^s:(%d+)$')
  if session and (session == ARGV[3] or redis.pcall('SESSION', 'INFO', session).err) then
    redis.call('HDEL', KEYS[1], place)
    redis.call('HINCRBY', KEYS[1], 'n', -1)
  end
end
local round = redis.call('HINCRBY', KEYS[1], 'round', 0)
local n = redis.call('HINCRBY', KEYS[1], 'n', 1)
if n < tonumber(ARGV[1]) then
  redis.call('HSET', KEYS[1], 's:' .. ARGV[3], 1)
  return {round, 0}
end
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'n', 0, 'round', round + 1)
local gate = KEYS[1] .. ':' .. string.format('%d', round)
for i = 2, n do
  redis.call('RPUSH', gate, 'open')
end
if n > 1 then
  redis.call('EXPIRE', gate, ARGV[2])
end
return {round, 1}]]

-- Somebody has waited long enough. KEYS: the barrier. ARGV: its round, the session. Answers whether that has gone off
-- meanwhile.
local WITHDRAW = [[
if redis.call('HGET', KEYS[1], 'round') ~= ARGV[1] then
  return 1
end
if redis.call('HDEL', KEYS[1], 's:' .. ARGV[2]) == 1 then
  redis.call('HINCRBY', KEYS[1], 'n', -1)
end
return 0]]

local function check_count(name, count, n, max)
  return check.integer(name, count, n, 1, max)
end

-- Seconds, as blocking commands take them, in whatever locale: 0 would be for ever.
local function seconds(ms)
  return format("%d.%03d", floor(ms / 1000), ms % 1000)
end

---@param deadline integer
---@return integer ms at least 1
local function time_left(deadline)
  return math.max(deadline - core.now_ms(), 1)
end

-- -> true; or false, message, code
local function pass(label, ok, answer, code)
  if not ok then
    return false, answer, code
  elseif not answer then
    return false, "timeout waiting for " .. label, "timeout"
  end
  return true
end

-- The round's gate has an element for each of them.
local function pass_gate(conn, full, round, ms)
  return pass(format("barrier '%s'", full:sub(#conn.prefix + 1)), wait(conn, ms, "BLPOP", full .. ":" .. format("%d", round), seconds(ms)))
end

--- A place at a barrier belongs to a session, so all requests must use the same one.
---@param conn table a view from link.with_own_session
---@param full string
---@param n integer
---@param ms integer
---@return boolean ok
---@return boolean|string|nil was_last or message
---@return holdfast.Code? code
local function arrive_and_wait(conn, full, n, ms)
  local session = integers.text(conn.owner.handle and conn.owner.handle:session() or 0)
  local ok, arrived, code = write(conn, "EVAL", ARRIVE, "1", full, format("%d", n), GATE_TTL_S, session)
  if not ok then
    return false, arrived, code
  elseif arrived[2] == 1 then
    return true, true
  end
  local message
  ok, message, code = pass_gate(conn, full, arrived[1], ms)
  if ok then
    return true, false
  end
  local sent, gone = write(fences.without_blocks(conn), "EVAL", WITHDRAW, "1", full, format("%d", arrived[1]), session)
  if sent and gone == 1 then -- It went off between the two.
    ok, message, code = pass_gate(conn, full, arrived[1], conn.timeout_ms)
  end
  if ok then
    return true, false
  end
  return false, message, code
end

local function bind_gates(state, conn)
  ---@class holdfast.State
  local s = state

  --- Creates a handle for a countdown latch. The latch opens when its count reaches zero, and stays open until it is
  --- reset. It uses the keys `NAME` and `NAME:gate`.
  ---
  --- Returns a latch object. The call sends no request.
  ---
  --- ```lua
  --- local shards = state.latch("shards_done", 2)
  --- shards.count_down() -- Each worker counts down once.
  --- shards.count_down()
  --- print(shards.await(60)) --> true
  --- ```
  ---@param name holdfast.Key
  ---@param n integer the initial count, from 1 to 1,000,000; all clients must give the same number
  ---@return holdfast.Latch
  function s.latch(name, n)
    local full = check_key(conn, "latch", name)
    n = check_count("latch", n, 2, LATCH_MAX)
    local gate, first = full .. ":gate", format("%d", n)
    ---@class holdfast.Latch
    local latch = {}
    local label = format("latch '%s'", full:sub(#conn.prefix + 1))

    local function is_open()
      local ok, length, code = read(conn, "LLEN", gate)
      if not ok then
        return false, length, code
      end
      return true, length > 0
    end

    --- Atomically lowers the count. The count never drops below zero.
    ---
    --- Returns the remaining count.
    ---
    --- ```lua
    --- print(state.latch("shards_done", 5).count_down(2)) --> 3
    --- ```
    ---@param by? integer the amount to subtract (default: 1)
    ---@param fence? holdfast.Fence
    ---@return integer? remaining
    ---@return string? message
    ---@return holdfast.Code? code
    function latch.count_down(by, fence)
      local done = check_count("count_down", by or 1, 1, LATCH_MAX)
      local through = check_fence(conn, "count_down", fence, 2)
      local ok, left, code = write(through, "EVAL", COUNT_DOWN, "2", full, gate, first, format("%d", done))
      if not ok then
        return nil, left, code
      end
      return left
    end

    --- Waits until the latch is open.
    ---
    --- Returns `true`. Fails with `timeout` if the wait timed out.
    ---
    --- ```lua
    --- local _, err = pcall(state.latch("shards_done", 5).await, { wait = 0.1 })
    --- print(err.code) --> timeout
    --- ```
    ---@param timeout? number|{ wait: number? } seconds to wait; 0 checks once (default: 30)
    ---@return boolean ok
    ---@return string? message
    ---@return holdfast.Code? code
    function latch.await(timeout)
      local ms = check.wait("await", timeout, 1)
      if ms == 0 then
        return pass(label, is_open())
      end
      local deadline = core.now_ms() + ms
      local function request()
        local left = time_left(deadline)
        return wait(conn, left, "BLMOVE", gate, gate, "LEFT", "RIGHT", seconds(left))
      end
      return pass(label, lines.wait(conn, "latch " .. full, 1, deadline, function(left)
        if left == 0 then
          return is_open()
        end
        return link.patiently(conn, deadline, request)
      end))
    end

    --- Reads the count.
    ---
    --- Returns the remaining count.
    ---
    --- ```lua
    --- print(state.latch("shards_done", 5).count()) --> 5
    --- ```
    ---@return integer? remaining
    ---@return string? message
    ---@return holdfast.Code? code
    function latch.count()
      local ok, left, code = read(conn, "GET", full)
      if not ok then
        return nil, left, code
      end
      return left and floor(tonumber(left)) or n
    end

    --- Deletes the keys of the latch, which restores the initial count. Clients that are waiting continue to wait.
    ---
    --- Returns `true`.
    ---
    --- ```lua
    --- local shards = state.latch("shards_done", 5)
    --- shards.count_down()
    --- shards.reset()
    --- print(shards.count()) --> 5
    --- ```
    ---@return boolean ok
    ---@return string? message
    ---@return holdfast.Code? code
    function latch.reset()
      local ok, message, code = write(conn, "DEL", full, gate)
      if not ok then
        return false, message, code
      end
      return true
    end

    return api.expose(conn, "latch", latch)
  end

  --- Creates a handle for a reusable barrier. The barrier blocks clients until `n` of them are waiting, releases them
  --- together, and starts a new round. It uses the key `NAME`, and a temporary key `NAME:ROUND` for each round.
  ---
  --- Returns a barrier object. The call sends no request.
  ---
  --- ```lua
  --- local phase = state.barrier("phase", 3)
  --- local _, err = pcall(phase.await, 0.1)
  --- print(err.code) --> timeout
  --- -- The other two workers did not arrive.
  --- ```
  ---@param name holdfast.Key
  ---@param n integer the number of clients, from 1 to 1,000; all clients must give the same number
  ---@return holdfast.Barrier
  function s.barrier(name, n)
    local full = check_key(conn, "barrier", name)
    n = check_count("barrier", n, 2, BARRIER_MAX)
    ---@class holdfast.Barrier
    local barrier = {}

    --- Waits until `n` clients are waiting. A client that times out no longer counts. A client that dies while it waits
    --- counts until its session expires.
    ---
    --- Returns `true` and whether this client arrived last. Fails with `timeout` if the wait timed out.
    ---
    --- ```lua
    --- local ok, was_last = state.barrier("phase", 1).await(60)
    --- print(ok, was_last) --> true true
    --- ```
    ---@param timeout? number|{ wait: number? } seconds to wait (default: 30)
    ---@return boolean ok
    ---@return boolean|string|nil was_last or message
    ---@return holdfast.Code? code
    function barrier.await(timeout)
      local ms = check.wait("await", timeout, 1)
      local deadline = core.now_ms() + ms
      return link.with_own_session(conn, function(own)
        local ok, message, code = link.patiently(own, deadline, function()
          return write(own, "HINCRBY", full, "n", "0") -- There is a session then.
        end)
        if not ok then
          return false, message, code
        end
        return arrive_and_wait(own, full, n, time_left(deadline))
      end)
    end

    return api.expose(conn, "barrier", barrier)
  end
end

return { bind = bind_gates }
