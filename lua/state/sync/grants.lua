--- state/sync/grants.lua - requests a lock from the cluster, and waits for the grant.
--
-- A caller that blocks sends LOCK REQUEST with BLOCK. A coroutine that yields only queues its request, and then watches it,
-- which needs no thread or connection of its own.
--
-- Requests go straight to the owner. Through link.lua they could run on_lost callbacks, or give back the very grant
-- that is arriving, because it is not in owner.held yet.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local shutdown = require "state.loops.shutdown"

local insert = table.insert
local max, min = math.max, math.min

local REQUEUE_PAUSE_MS = 100 -- Upper bound of the random pause before a request with a new session.
local REQUEST_WAIT_MS_MAX = 24 * 3600 * 1000 -- A longer wait joins the queue anew.
local FIRST_LEASE_MS_MAX = 10000 -- Of an owner's request that has waited.

---@class holdfast.LockAttempt
---@field full string the name with the namespace
---@field ask table the options
---@field deadline integer the end of the wait, in the time of core.now_ms
---@field owner? holdfast.Owner while a request is in progress
---@field queued? integer the token of that request, while it is known to be queued
---@field entry? string[] the entry that the request makes for its owner: see `holds.add_stray`
---@field lock? holdfast.Lock

---@class holdfast.Grant
---@field token integer
---@field session integer
---@field entry? string[]
---@field began_ms number the hold and its lease began no earlier than this

local grants = {}

---@param attempt holdfast.LockAttempt
---@return integer
local function left_ms(attempt)
  return max(attempt.deadline - core.now_ms(), 0)
end

---@param owner holdfast.Owner
---@return integer
local function session_of(owner)
  return owner.handle and owner.handle:session() or 0
end

--- An owner's hold outlives the session. If this process is frozen at the grant, the lock must not wait any longer for it.
---@param owner holdfast.Owner
---@return integer
local function first_lease_ms(owner)
  return min(owner.conn.options.session_ttl_ms, FIRST_LEASE_MS_MAX)
end

---@param attempt holdfast.LockAttempt
---@param wait_ms integer
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(attempt, wait_ms)
  local owner, full, ask = assert(attempt.owner), attempt.full, attempt.ask
  local words = { compat.unpack(ask.words) }
  if ask.owner_name then
    local id = string.format("%.0f", 1 + math.floor(core.random() * 2 ^ 52))
    attempt.entry = { full, "OWNER", ask.owner_name, "ENTRY", id }
    insert(words, "ENTRY")
    insert(words, id)
  end
  if ask.owner_name and wait_ms > 0 and tonumber(ask.ttl_ms) > first_lease_ms(owner) then
    insert(words, "FIRSTLEASE")
    insert(words, integers.text(first_lease_ms(owner)))
  end
  if ask.ttl_ms then
    insert(words, "TTL")
    insert(words, ask.ttl_ms)
  end
  if wait_ms > 0 then
    insert(words, "WAIT")
    insert(words, integers.text(wait_ms))
  end
  if wait_ms == 0 or loop.yields(owner.conn) then
    return owners.send(owner, "write", "LOCK", "REQUEST", full, "-", words)
  end
  insert(words, "BLOCK")
  if owner.handle and not owner.held[full] then
    owner.handle:on_interrupt("LOCK", "RELEASE", full, "-")
  end
  return owners.send(owner, "wait", wait_ms, "LOCK", "REQUEST", full, "-", words)
end

--- Notes that the cluster may have the attempt's request, or a hold from it. `holds.settle_doubts` takes either back.
---@param attempt holdfast.LockAttempt
function grants.add_doubt(attempt)
  local owner, full = assert(attempt.owner), attempt.full
  if attempt.queued or owner.held[full] or attempt.entry then
    holds.add_stray(owner, full, attempt.queued, attempt.entry)
  end
  if not attempt.queued then
    holds.add_doubt(owner, full, tonumber(attempt.ask.ttl_ms or ""))
  end
  attempt.queued = nil
end

--- Waits until the cluster has decided a queued request.
---@param attempt holdfast.LockAttempt
---@param token integer
---@return integer? granted the time of the grant on the cluster's clock
---@return string? message
---@return holdfast.Code? code
local function await_grant(attempt, token)
  local owner = assert(attempt.owner)
  attempt.queued = token
  local ok, notice, code = owners.send(owner, "watch_lock", min(left_ms(attempt), REQUEST_WAIT_MS_MAX),
    attempt.full, integers.text(token))
  if ok and notice then
    attempt.queued = nil
    if notice[4] == "held" then
      return notice[5]
    end
    return nil, "the lock was not granted", notice[4] -- "timeout" or "canceled"
  end
  grants.add_doubt(attempt)
  local is_settled, message, cause = holds.settle_doubts(owner)
  if not ok then
    return nil, notice, code
  end
  return nil, message, is_settled and "timeout" or cause
end

--- Sends LOCK REQUEST. The code is `timeout` for a lock that was not free in time.
---@param attempt holdfast.LockAttempt
---@param wait_ms integer
---@return holdfast.Grant? grant
---@return string? message
---@return holdfast.Code? code
local function request(attempt, wait_ms)
  local sent_ms = core.now_ms()
  local ok, reply, code = send(attempt, wait_ms)
  if not ok then
    return nil, reply, code
  end
  local session, granted, message = session_of(assert(attempt.owner)), reply[4], nil
  if reply[1] == "queued" then
    granted, message, code = await_grant(attempt, reply[2])
  end
  if not granted then
    return nil, message, code
  end
  local began_ms = min(sent_ms + max(granted - reply[3], 0), core.now_ms())
  local has_waited = reply[1] == "queued" or granted ~= reply[3]
  if has_waited and attempt.entry then -- The short first lease counts as a late grant, so it is renewed.
    began_ms = began_ms - max(tonumber(attempt.ask.ttl_ms) - first_lease_ms(assert(attempt.owner)), 0)
  end
  return { token = reply[2], session = session, entry = attempt.entry, began_ms = began_ms }
end

--- Waits for the end of an outage. That needs a thread, so one coroutine does it for all.
---@param attempt holdfast.LockAttempt
---@return boolean should_retry
function grants.await_node(attempt)
  local owner = assert(attempt.owner)
  return lines.wait(owner.conn, "node", 1, attempt.deadline, function(wait_ms, has_queued)
    local may_wait = wait_ms > 0 and owner.handle ~= nil and not shutdown.is_due()
    return may_wait and (has_queued or owners.await_node(owner, attempt.deadline))
  end)
end

--- An outage does not end a wait. The transport retries a request that blocks for the whole wait, but any other request
--- only for the client's timeout. If the outcome of that one is unknown, it is taken back before it is repeated.
---@param attempt holdfast.LockAttempt
---@param code holdfast.Code
---@param sessions_lost integer when the request was sent
---@return boolean should_retry
local function recover(attempt, code, sessions_lost)
  local owner, full = assert(attempt.owner), attempt.full
  if left_ms(attempt) > 0 and owner.handle and session_of(owner) == 0 and owner.handle:sessions_lost() > sessions_lost then
    loop.pause(owner.conn, REQUEUE_PAUSE_MS) -- A session that has ended holds nothing, and has left the queue.
    return true
  elseif code == "unavailable" then
    return grants.await_node(attempt)
  end
  grants.add_doubt(attempt)
  while loop.yields(owner.conn) and not owner.held[full] and grants.await_node(attempt) do
    if holds.settle_doubts(owner) then
      return true
    end
  end
  return false
end

--- Requests the lock until the attempt's deadline. The grant may have expired by the time it is returned.
---@param attempt holdfast.LockAttempt
---@return holdfast.Grant? grant
---@return string? message
---@return holdfast.Code? code `timeout` if the lock was not free in time
function grants.obtain(attempt)
  local owner = assert(attempt.owner)
  while true do
    local sessions_lost = owner.handle and owner.handle:sessions_lost() or 0
    local wait_ms = min(left_ms(attempt), REQUEST_WAIT_MS_MAX)
    local grant, message, code = request(attempt, wait_ms)
    local is_repeated = code == "canceled" or code == "timeout" and wait_ms == REQUEST_WAIT_MS_MAX and left_ms(attempt) > 0
    local is_outage = code == "unavailable" or code == "unknown"
    if not is_repeated and not (is_outage and recover(attempt, code --[[@as holdfast.Code]], sessions_lost)) then
      return grant, message, code
    end
  end
end

return grants
