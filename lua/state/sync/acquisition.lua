--- state/sync/acquisition.lua - acquires a lock for the caller, and finds out who holds one. Locks, semaphores, elections,
--- `once` and `cached` are built on it.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local grants = require "state.sync.grants"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local link = require "state.session.link"
local lock_objects = require "state.sync.lock_objects"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local self_wait = require "state.sync.self_wait"
local threads = require "state.runtime.threads"

local getmetatable, ipairs, tonumber, type = getmetatable, ipairs, tonumber, type
local INFINITY = compat.INFINITY
local min = math.min
local format, sub = string.format, string.sub
local fenced = check.fenced
local read, read_version, write = link.read, link.read_version, link.write
local holder_key, release, release_after_error = lock_objects.holder_key, lock_objects.release, lock_objects.release_after_error

local SHARED_WIDTH = 3 -- How many coroutines of a client request a shared lock or permits at once.
local IS_WORTH_WAITING = { unavailable = true, unknown = true, lost = true }
local EXPIRED = "the lease or the session expired before the lock could be used: "

-- For people: without it they are told of the session.
local function write_holder(conn, full, lock, ask)
  local bytes, kind = core.encode({ id = ask.holder, token = lock.token })
  write(fenced(conn, "lock", lock), "VSET", holder_key(full), bytes, "TYPE", kind, "PX", ask.ttl_ms)
end

-- The lease of the hold that has this token. A re-entered hold keeps the lease of its first entry, and that entry may be
-- one in doubt. -> ms; nil without a lease
local function lease_of(owner, full, token, ask)
  local ms, is_known = tonumber(ask.ttl_ms or "") or INFINITY, false
  for _, hold in ipairs(owner.held[full] or {}) do
    if hold.token == token then
      ms = min(ms, hold.lease_ms or INFINITY)
      is_known = true
    end
  end
  if ask.reentrant and not is_known then
    ms = min(ms, owner.doubts[full] or INFINITY)
  end
  return ms ~= INFINITY and ms or nil
end

-- RESP2 has no maps: names and values by turns.
local function fields_of(flat)
  local fields = {}
  for i = 1, #flat, 2 do
    fields[flat[i]] = flat[i + 1]
  end
  return fields
end

-- -> holder's fields or false, waiters; or nil, message, code
local function lock_state(conn, full)
  local ok, info, code = read(conn, "LOCK", "INFO", full)
  if not ok then
    return nil, info, code
  elseif not info then
    return false, {}
  end
  local fields = fields_of(info)
  local first = fields.holders[1]
  return first and fields_of(first) or false, fields.waiters
end

local function holder_name(holder)
  return holder.name ~= "" and holder.name or "session " .. integers.text(holder.session)
end

-- The name it was given, else that of its session.
local function told_name(conn, full, holder)
  local ok, told = read_version(conn, holder_key(full))
  if ok and type(told) == "table" and told.token == holder.token then
    return told.id
  end
  return holder_name(holder)
end

--- The message for a wait that has timed out. It asks the cluster who holds the lock now.
---@param conn table
---@param full string
---@return string
local function describe_timeout(conn, full)
  local holder, name = lock_state(conn, full), sub(full, #conn.prefix + 1)
  if not holder then
    return format("timeout waiting for lock '%s'", name)
  end
  return format("timeout waiting for lock '%s', which %s has held for %.1f s", name, told_name(conn, full, holder), holder.held / 1000)
end

-- -> false, message, code
local function not_granted(owner, full, ask, outcome)
  local ours = owner.held[full] and not ask.permits and " (this client already holds the lock)" or ""
  if outcome.code then
    return false, outcome.message, outcome.code
  elseif ask.wait_ms > 0 then
    return false, describe_timeout(owner.conn, full) .. ours, "timeout"
  end
  return false, format("lock '%s' is not free%s", sub(full, #owner.conn.prefix + 1), ours), "refused"
end

---@class holdfast.LockAttempt
---@field full string
---@field owner? holdfast.Owner while a request is in progress
---@field lock? holdfast.Lock
---@field wait_ms? integer of the current request
---@field is_probe? boolean the current request only checks whether a wait is needed, and fails without a code if so

--- Sets `attempt.lock` as soon as there is a lock, so that the caller can release it after an error.
---@param owner holdfast.Owner
---@param full string
---@param ask table
---@param attempt holdfast.LockAttempt
---@return boolean ok
---@return holdfast.Lock|string lock or message
---@return holdfast.Code? code
local function request_lock(owner, full, ask, attempt)
  local outcome = grants.obtain(owner, full, ask, attempt.wait_ms, function(token)
    return lease_of(owner, full, token, ask)
  end)
  attempt.lock = outcome.grant and lock_objects.new(owner, full, outcome.grant, ask)
  local lock = attempt.lock
  if outcome.in_doubt then
    holds.add_doubt(owner, full, tonumber(ask.ttl_ms or ""))
  end
  if not lock and attempt.is_probe and not outcome.code then
    return false, "the lock is not free"
  elseif not lock then
    return not_granted(owner, full, ask, outcome)
  elseif ask.holder then
    write_holder(owner.conn, full, lock, ask)
  end
  if not lock.alive() then
    release(lock)
    return false, EXPIRED .. lock.name, "lost"
  end
  return true, lock
end

---@param owner holdfast.Owner
---@param full string
---@param ask table
---@param attempt holdfast.LockAttempt
---@return boolean ok
---@return holdfast.Lock|string lock or message
---@return holdfast.Code? code
local function acquire_for(owner, full, ask, attempt)
  holds.settle_doubts(owner)
  local deadlock = self_wait.explain(owner, full, ask)
  if deadlock then
    return false, deadlock, "timeout" -- The result that the wait would have had.
  end
  return errors.protect(function()
    return request_lock(owner, full, ask, attempt)
  end, function(err)
    holds.add_doubt(owner, full, tonumber(ask.ttl_ms or ""))
    if attempt.lock then
      release_after_error(attempt.lock, err)
    elseif owner.thread and not errors.is_interrupt(err) then -- The event loop has canceled the wait.
      holds.give_back(owner, full)
    end
  end)
end

--- A request that waits needs a thread and a connection, so a coroutine first asks without waiting, and then queues
--- behind the other coroutines. It queues before it asks for an exclusive lock, which keeps their order.
---@param conn table
---@param full string
---@param ask table
---@param request fun(wait_ms: integer, is_probe: boolean?): boolean, any, any
---@return boolean ok
---@return holdfast.Lock|string lock or message
---@return holdfast.Code? code
local function acquire_in_line(conn, full, ask, request)
  local line, deadline, is_exclusive = "lock " .. full, core.now_ms() + ask.wait_ms, not (ask.shared or ask.permits)
  local function probe_then(wait)
    local ok, lock, code = request(0, true)
    if ok or code and not (IS_WORTH_WAITING[code] and core.now_ms() < deadline) then
      return ok, lock, code
    end
    return wait()
  end
  local function wait_in_cluster()
    return request(math.max(deadline - core.now_ms(), 0))
  end
  local function wait_in_line()
    return lines.wait(conn, line, is_exclusive and 1 or SHARED_WIDTH, deadline, function(_, has_queued)
      if is_exclusive and not has_queued then
        return probe_then(wait_in_cluster)
      end
      return wait_in_cluster()
    end)
  end
  if is_exclusive or lines.exists(conn, line) then
    return wait_in_line()
  end
  return probe_then(wait_in_line)
end

---@param conn table
---@param ask table
---@param attempt holdfast.LockAttempt
---@return boolean ok
---@return holdfast.Lock|string lock or message
---@return holdfast.Code? code
local function run_attempt(conn, ask, attempt)
  local full = attempt.full
  local function request(wait_ms, is_probe)
    attempt.wait_ms, attempt.is_probe = wait_ms, is_probe
    return link.with_own_session(conn, function(own)
      attempt.owner = own.owner
      local ok, lock, code = acquire_for(own.owner, full, ask, attempt)
      attempt.owner = nil
      return ok, lock, code
    end)
  end
  owners.sweep(conn)
  local owner = owners.find(conn)
  if ask.wait_ms == 0 or not loop.yields(conn) or owner and owner.held[full] then
    return request(ask.wait_ms)
  end
  return acquire_in_line(conn, full, ask, request)
end

--- The host has abandoned the call.
---@param attempt holdfast.LockAttempt
local function abandon(attempt)
  if attempt.lock then
    release(attempt.lock)
  end
  if attempt.owner then
    holds.add_doubt(attempt.owner, attempt.full)
    holds.give_back(attempt.owner, attempt.full)
  end
end

-- Never returns a lock that is known to be dead. -> true, lock; or false, message, code
local function acquire(conn, full, ask)
  local attempt = { full = full }
  local cleanups = threads.on_end(attempt, abandon, "call")
  local ok, lock, code = run_attempt(conn, ask, attempt)
  cleanups[attempt] = nil
  return ok, lock, code
end

-- Acquires a lock and calls body(lock), which must call lock_objects.release(lock) before it returns. The lock is also
-- released if body raises an error, which goes on, or if the call is abandoned. -> what body returns; or nil, message, code
local function while_held(conn, full, ask, body)
  local attempt = { full = full }
  local cleanups = threads.on_end(attempt, abandon, "call")
  local results = compat.pack(errors.protect(function()
    local ok, lock, code = run_attempt(conn, ask, attempt)
    if not ok then
      return nil, lock, code
    end
    getmetatable(lock).hold.pinned = true
    return body(lock)
  end, function(err)
    if attempt.lock then
      release_after_error(attempt.lock, err)
    end
    cleanups[attempt] = nil
  end))
  cleanups[attempt] = nil
  return compat.unpack(results, 1, results.n)
end

return {
  EXPIRED = EXPIRED,
  acquire = acquire,
  while_held = while_held,
  lock_state = lock_state,
  holder_name = holder_name,
  told_name = told_name,
  describe_timeout = describe_timeout,
}
