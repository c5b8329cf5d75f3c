--- state/sync/acquisition.lua - acquires a lock for the caller, and finds out who holds one. Locks, semaphores, elections,
--- `once` and `cached` are built on it.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local grants = require "state.sync.grants"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local link = require "state.session.link"
local lock_objects = require "state.sync.lock_objects"
local owners = require "state.session.owners"
local self_wait = require "state.sync.self_wait"
local threads = require "state.runtime.threads"

local getmetatable, type = getmetatable, type
local format, sub = string.format, string.sub
local fenced = check.fenced
local read, read_version, write = link.read, link.read_version, link.write
local holder_key, release, leave_and_report = lock_objects.holder_key, lock_objects.release, lock_objects.leave_and_report

local GRANTS_MAX = 4 -- For one call. Only a lease that is shorter than a commit or two expires that often before its use.
local EXPIRED = "the lease or the session expired before the lock could be used: "

-- For people: without it they are told of the session.
local function write_holder(conn, full, lock, ask)
  local bytes, kind = core.encode({ id = ask.holder, token = lock.token })
  write(fenced(fences.without_blocks(conn), "lock", lock), "VSET", holder_key(full), bytes, "TYPE", kind, "PX", ask.ttl_ms)
end

-- -> holder's fields or false, waiters; or nil, message, code
local function lock_state(conn, full)
  local ok, info, code = read(conn, "LOCK", "INFO", full)
  if not ok then
    return nil, info, code
  elseif not info then
    return false, {}
  end
  local fields = job_link.fields(info --[[@as table]])
  local first = fields.holders[1]
  return first and job_link.fields(first) or false, fields.waiters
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

--- The results for a lock that was not free in time.
---@param attempt holdfast.LockAttempt
---@return boolean ok
---@return string message
---@return holdfast.Code code
local function not_granted(attempt)
  local owner, full, ask = assert(attempt.owner), attempt.full, attempt.ask
  local ours = owner.held[full] and not ask.permits and " (this client already holds the lock)" or ""
  if ask.wait_ms > 0 then
    return false, describe_timeout(owner.conn, full) .. ours, "timeout"
  end
  return false, format("lock '%s' is not free%s", sub(full, #owner.conn.prefix + 1), ours), "refused"
end

--- Makes a new lock ready for use, unless it has expired.
---@param attempt holdfast.LockAttempt
---@return string? message of an outage that has lasted until the deadline
---@return holdfast.Code? code
local function prepare(attempt)
  local owner, lock = assert(attempt.owner), assert(attempt.lock)
  local _, message, code = lock_objects.renew_if_late(lock, owner)
  while code == "unavailable" or code == "unknown" do
    if not grants.await_node(attempt) then
      return message, code
    end
    _, message, code = lock_objects.renew_if_late(lock, owner)
  end
  if attempt.ask.holder then
    write_holder(owner.conn, attempt.full, lock, attempt.ask)
  end
  return nil, nil
end

--- Sets `attempt.lock` as soon as there is a lock, so that the caller can release it after an error.
---@param attempt holdfast.LockAttempt
---@return boolean? ok nil if the session has too many locks
---@return holdfast.Lock|string|nil lock or message
---@return holdfast.Code? code
local function request_lock(attempt)
  local owner = assert(attempt.owner)
  for _ = 1, GRANTS_MAX do
    local grant, message, code = grants.obtain(attempt)
    if code == "timeout" then
      return not_granted(attempt)
    elseif code == "refused" and sub(message --[[@as string]], 1, 10) == "LOCKLIMIT " then -- The lock may be free.
      return nil, message, code
    elseif not grant then
      return false, message, code
    end
    local lock = lock_objects.new(owner, attempt.full, grant, attempt.ask)
    attempt.lock = lock
    message, code = prepare(attempt)
    if lock.alive() and not (code and lock.owner) then -- An owner relies on its whole lease.
      return true, lock
    end
    release(lock)
    attempt.lock = nil
    if code then
      return false, message, code
    end
  end
  return false, EXPIRED .. sub(attempt.full, #owner.conn.prefix + 1), "lost"
end

--- Takes back whatever the attempt has, after an error or because the host has abandoned the call.
---@param attempt holdfast.LockAttempt
---@param err? any
local function abandon(attempt, err)
  local owner = attempt.owner
  if attempt.lock then
    leave_and_report(attempt.lock, err)
  elseif owner then
    grants.add_doubt(attempt)
    attempt.owner = nil
    if owner.thread and not errors.is_interrupt(err) then -- After Ctrl-C, the transport has withdrawn a request that blocks.
      holds.settle_doubts(owner)
    end
  end
end

--- Without an event loop, all coroutines share a session, so the cluster would let a second one into the lock.
---@param owner holdfast.Owner
---@param full string
local function check_reentry(owner, full)
  for _, hold in ipairs(owner.held[full] or {}) do
    if holds.is_of_suspended_task(hold) then
      check.raise(format("another coroutine holds the lock '%s', so this one cannot enter it as reentrant; configure event_loop, "
        .. "so that coroutines take turns", hold.lock.name))
    end
  end
end

---@param conn table
---@param attempt holdfast.LockAttempt
---@return boolean ok
---@return holdfast.Lock|string lock or message
---@return holdfast.Code? code
local function run_attempt(conn, attempt)
  self_wait.check_runs(conn, attempt.full)
  owners.sweep(conn)
  return link.with_own_session(conn, function(own)
    holds.settle_doubts(own.owner)
    if attempt.ask.reentrant then
      check_reentry(own.owner, attempt.full)
    end
    local deadlock = self_wait.explain(own.owner, attempt.full, attempt.ask)
    if deadlock then
      return false, deadlock, "timeout" -- The result that the wait would have had.
    end
    attempt.owner, attempt.deadline = own.owner, core.now_ms() + attempt.ask.wait_ms
    local ok, lock, code = errors.protect(function()
      return request_lock(attempt)
    end, function(err)
      abandon(attempt, err)
    end)
    attempt.owner = nil
    return ok, lock, code
  end)
end

-- Never returns a lock that is known to be dead. -> true, lock; or false, message, code
local function acquire(conn, full, ask)
  local attempt = { full = full, ask = ask }
  local cleanups = threads.on_end(attempt, abandon, "call")
  local ok, lock, code = run_attempt(conn, attempt)
  cleanups[attempt] = nil
  return ok, lock, code
end

-- Acquires a lock and calls body(lock) as a block (fences.lua). The body must call lock_objects.release(lock) before it
-- returns. The lock is also released if body raises an error, which goes on, or if the call is abandoned.
-- -> what body returns; or nil, message, code
local function while_held(conn, full, ask, body)
  local attempt = { full = full, ask = ask }
  local cleanups = threads.on_end(attempt, abandon, "call")
  local results = compat.pack(errors.protect(function()
    local ok, lock, code = run_attempt(conn, attempt)
    if not ok then
      return nil, lock, code
    end
    local hold = getmetatable(lock).hold
    hold.pinned = true
    if hold.named and not ask.held then -- The block releases an owner's lock too.
      holds.note_task(hold, true)
    end
    return fences.within(conn, { hold }, function()
      return body(lock)
    end)
  end, function(err)
    if attempt.lock then
      leave_and_report(attempt.lock, err)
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
