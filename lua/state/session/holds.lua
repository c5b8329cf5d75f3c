--- state/session/holds.lua - what the client knows about the locks of one session: which it holds, may hold, and has lost.
--
-- `owner.doubts` lists the names under which the session may hold more than `owner.held` shows: a request has an unknown
-- outcome, a release failed, or a lock expired by our clock first. The value is the shortest lease of those holds.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local owners = require "state.session.owners"

local ipairs, next = ipairs, next
local min, remove = math.min, table.remove
local INFINITY = compat.INFINITY

---@class holdfast.Hold
---@field owner holdfast.Owner
---@field lock holdfast.Lock the object that the program has
---@field full string the name with the namespace
---@field token integer
---@field session integer
---@field ask table the request
---@field lease_ms? number
---@field until_ms? number the end of the lease by our clock
---@field on_lost function[]
---@field pinned? boolean a function is running under the lock
---@field releasing? boolean
---@field over? boolean the lock is no longer alive
---@field dropped? boolean the lock is no longer in `owner.held`

local holds = { NOT_HELD = "lock not held by this session" }

---@param owner holdfast.Owner
---@param full string
---@param lease_ms? number
function holds.add_doubt(owner, full, lease_ms)
  owner.doubts[full] = min(owner.doubts[full] or INFINITY, lease_ms or INFINITY)
end

--- Releases the holds in doubt, but only while `owner.held` has no lock of this name: the release names no token. For the
--- same reason it bypasses link.lua, where an on_lost callback could take the lock just before the request is sent, and
--- another coroutine must not call it for the owner.
---@param owner holdfast.Owner
---@param full string
---@return boolean ok true if the session had such a hold
---@return string? message
---@return holdfast.Code? code
function holds.give_back(owner, full)
  local given = false
  while owner.handle and owner.doubts[full] and not owner.held[full] do
    local ok, released, code = owners.send(owner, "write", "LOCK", "RELEASE", full, "-")
    if not ok then
      return false, released, code
    elseif released > 0 then
      given = true
    else
      owner.doubts[full] = nil
    end
  end
  if not given then
    return false, holds.NOT_HELD, "lost"
  end
  return true
end

--- Runs before each acquisition, and after each reply. Stops at the first failure, because the others would fail too.
---@param owner holdfast.Owner
function holds.settle_doubts(owner)
  local names = {}
  for full in next, owner.doubts, nil do
    names[#names + 1] = full
  end
  for _, full in ipairs(names) do
    local _, _, code = holds.give_back(owner, full)
    if code and code ~= "lost" then
      return
    end
  end
end

--- `owner.watch` summarizes the holds, so that a request need not check each of them: their `session`, the earliest end
--- of a lease (`until_ms`), and whether any has an on_lost callback. Call this function after a change to a hold.
---@param hold holdfast.Hold
function holds.watch(hold)
  local watch = hold.owner.watch
  if watch.session == nil then
    watch.session = hold.session
  elseif watch.session ~= hold.session then
    watch.session = false -- No session matches, so the next request checks each hold.
  end
  watch.until_ms = min(watch.until_ms or INFINITY, hold.until_ms or INFINITY)
  watch.has_callbacks = watch.has_callbacks or hold.on_lost[1] ~= nil
end

---@param hold holdfast.Hold
function holds.add(hold)
  local owner = hold.owner
  local held = owner.held[hold.full] or {}
  held[#held + 1] = hold
  owner.held[hold.full], owner.n_held = held, owner.n_held + 1
  holds.watch(hold)
end

--- Forgets a hold.
---@param hold holdfast.Hold
function holds.drop(hold)
  local owner = hold.owner
  local held = owner.held[hold.full] or {}
  hold.over, hold.dropped = true, true
  for i = #held, 1, -1 do
    if held[i] == hold then
      remove(held, i)
      owner.n_held = owner.n_held - 1
    end
  end
  if #held == 0 then
    owner.held[hold.full] = nil
  end
  if owner.n_held == 0 then
    owner.watch = {}
  end
end

--- A session that could not be renewed in time may still exist: a renewal may have arrived although its reply did not.
---@param hold holdfast.Hold
---@return boolean
local function session_may_exist(hold)
  local handle = hold.owner.handle
  return handle ~= nil and handle:session() == hold.session
end

--- Forgets a hold that the cluster may still have. It is given back later.
---@param hold holdfast.Hold
function holds.abandon(hold)
  if session_may_exist(hold) then
    holds.add_doubt(hold.owner, hold.full, hold.lease_ms)
  end
  holds.drop(hold)
end

---@param hold holdfast.Hold
function holds.call_on_lost(hold)
  for _, fn in ipairs(hold.on_lost) do
    fn(hold.lock)
  end
end

--- From here on the lock is not alive. A pinned lock stays in `owner.held` until it is released, because its function is
--- still running: giving it back would let in another worker that the cluster might have kept out.
---@param hold holdfast.Hold
function holds.lose(hold)
  if hold.over then
    return
  end
  hold.over = true
  if not hold.pinned then
    holds.abandon(hold)
  end
  holds.call_on_lost(hold)
end

---@param hold holdfast.Hold
---@return boolean
local function lease_has_expired(hold)
  return hold.until_ms ~= nil and core.now_ms() >= hold.until_ms
end

---@param hold holdfast.Hold
---@return boolean
function holds.is_alive(hold)
  local handle = hold.owner.handle
  return not hold.over and handle ~= nil and handle:alive(hold.session) and not lease_has_expired(hold)
end

--- Could a hold have been lost? The cost does not depend on the number of holds.
---@param owner holdfast.Owner
---@return boolean
local function may_have_losses(owner)
  local watch, handle = owner.watch, owner.handle
  if watch.session == nil then
    return false
  end
  return not handle or handle:session() ~= watch.session or watch.has_callbacks and not handle:alive(watch.session)
    or core.recent_ms() >= watch.until_ms
end

--- A lock whose session may still exist is given up only if the program learns of it through on_lost. Otherwise the
--- program would carry on without the lock.
---@param hold holdfast.Hold
---@param session integer? the owner's current session
---@param is_alive boolean of that session
---@param now number
---@return boolean
local function is_lost(hold, session, is_alive, now)
  return hold.session ~= session or now >= (hold.until_ms or INFINITY) or not is_alive and hold.on_lost[1] ~= nil
end

--- The keepalive thread cannot run Lua, so each request checks for lost locks.
---@param owner holdfast.Owner
function holds.notice_losses(owner)
  if not may_have_losses(owner) then
    return
  end
  local handle, lost = owner.handle, {}
  local is_alive = handle ~= nil and handle:alive(handle:session())
  local session, now = handle and handle:session(), core.now_ms()
  owner.watch = {}
  for _, held in next, owner.held, nil do
    for _, hold in ipairs(held) do
      if not hold.over then
        holds.watch(hold) -- Lost holds count too, in case a callback raises an error before their turn.
        lost[#lost + 1] = is_lost(hold, session, is_alive, now) and hold or nil
      end
    end
  end
  for _, hold in ipairs(lost) do
    holds.lose(hold)
  end
end

return holds
