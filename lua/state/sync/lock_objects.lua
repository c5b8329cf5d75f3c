--- state/sync/lock_objects.lua - the object that a program gets for a lock, and the requests that release and extend a lock.
--
-- The object's own functions raise their failures, so the library uses `release(lock)` of this file.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local check = require "state.session.check"
local child = require "state.process.child"
local child_covers = require "state.process.child_covers"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local hold_news = require "state.session.hold_news"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local loop = require "state.session.loop"
local loss_callbacks = require "state.sync.loss_callbacks"
local named_locks = require "state.sync.named_locks"
local owners = require "state.session.owners"
local raising = require "state.runtime.raising"
local shutdown = require "state.loops.shutdown"

local getmetatable, ipairs, setmetatable, tonumber, type = getmetatable, ipairs, setmetatable, tonumber, type
local format, sub = string.format, string.sub
local floor, max, min = math.floor, math.max, math.min
local INFINITY, NOT_HELD = compat.INFINITY, holds.NOT_HELD

local SLACK_MS = 1000 -- A lease is renewed if more than this, or a tenth of it, may have passed before its use.

local lock_objects = {}

--- The key that has the holder's name of the form `lock(name, holder, secs)`.
---@param full string
---@return string
function lock_objects.holder_key(full)
  return full .. ":holder"
end

--- Is the lock in the session of another coroutine? That session may be busy with a long wait.
---@param hold holdfast.Hold
---@return boolean
local function is_foreign(hold)
  return hold.owner.thread ~= nil and hold.owner ~= owners.find(hold.owner.conn)
end

--- The words of `LOCK verb ...` for this hold.
---@param hold holdfast.Hold
---@param ... string further words
---@return string[]
local function words_of(hold, ...)
  local token = integers.text(hold.token)
  if hold.named then
    return { hold.full, "OWNER", hold.ask.owner_name, "TOKEN", token, ... }
  end
  return { hold.full, is_foreign(hold) and integers.text(hold.session) or "-", "TOKEN", token, ... }
end

---@param hold holdfast.Hold
---@param verb string
---@param ... string
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(hold, verb, ...)
  local conn = hold.owner.conn
  local through = (hold.named or is_foreign(hold)) and conn or link.through(conn, hold.owner)
  local ok, reply, code = link.write(through, "LOCK", verb, words_of(hold, ...))
  if code == "session_expired" then
    return true, 0, nil -- The other coroutine's session has ended, and the lock with it.
  end
  return ok, reply, code
end

---@param hold holdfast.Hold
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function give_back(hold)
  if is_foreign(hold) then
    return false, NOT_HELD, "lost"
  end
  return holds.give_back(hold.owner, hold.full)
end

---@param hold holdfast.Hold
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function send_release(hold)
  hold.releasing, hold.pinned = true, true
  if hold.ask.holder then
    link.write(check.fenced(fences.without_blocks(hold.owner.conn), "unlock", hold.lock), "DEL", lock_objects.holder_key(hold.full))
  end
  local ok, released, code = send(hold, "RELEASE")
  if not ok then
    holds.abandon(hold)
    return false, released, code
  end
  local was_over = hold.over
  holds.drop(hold)
  give_back(hold)
  if released > 0 then
    hold.is_released = true
    return true
  elseif not was_over then
    holds.call_on_lost(hold)
  end
  return false, NOT_HELD, "lost"
end

--- Frees a lock that belongs to a name, or leaves one entry. Only the latter is repeated after a failure, because the owner
--- may have entered the lock again by then.
---@param hold holdfast.Hold
---@param entry? string[]
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function release_named(hold, entry)
  holds.note_task(hold, false)
  local was_over = hold.over
  hold.over, hold.releasing = true, true
  if not entry then
    named_locks.give_up(hold.named)
  end
  local ok, released, code = send(hold, "RELEASE", compat.unpack(entry or {}, 4))
  hold.entry = nil
  if not ok and entry then
    holds.add_stray(hold.owner, hold.full, false, entry)
  end
  if not ok then
    return false, released, code
  elseif released > 0 then
    (entry and hold or hold.named).is_released = true
    return true
  elseif not was_over then
    holds.call_on_lost(hold)
  end
  return false, named_locks.NOT_HELD, "lost"
end

--- Ends a hold: every release of a lock object goes through this function. Whatever the result, the object is no longer alive.
---@param lock holdfast.Lock
---@param frees_all? boolean free a lock that belongs to a name, instead of leaving only this entry
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function lock_objects.release(lock, frees_all)
  local hold = getmetatable(lock).hold
  hold.has_ended = true
  hold_news.unwatch(hold)
  loss_callbacks.remove(hold)
  if hold.named and not frees_all and (hold.named.releasing or not hold.entry) then
    return false, named_locks.NOT_HELD, "lost"
  elseif hold.named then
    return release_named(hold, not frees_all and hold.entry or nil)
  elseif not hold.owner.handle then -- The session was closed.
    holds.lose(hold)
    holds.drop(hold)
  end
  return owners.using(hold.owner, function()
    if hold.dropped or hold.releasing then
      return give_back(hold)
    end
    return errors.protect(function()
      return send_release(hold)
    end, function()
      holds.abandon(hold)
    end)
  end)
end

--- Releases a lock at the end of a block. A lock that looks expired counts as lost, unless the cluster still had it.
---@param lock holdfast.Lock
---@return boolean is_lost
function lock_objects.leave(lock)
  local hold = getmetatable(lock).hold
  if hold.is_released then
    return false
  end
  local may_be_lost = not hold.has_ended and not holds.is_alive(hold)
  local released, _, code = lock_objects.release(lock)
  return code == "lost" or may_be_lost and not released
end

--- As `leave`, for a block that has no result for a loss. After Ctrl-C the release gets little time. If it fails, the
--- next request or the end of the session frees the lock.
---@param lock holdfast.Lock
---@param err any the error that is being raised, if any
---@param may_raise? boolean raise a loss, instead of writing a warning
function lock_objects.leave_and_report(lock, err, may_raise)
  local hold = getmetatable(lock).hold
  local handle, had_ended = errors.is_interrupt(err) and hold.owner.handle, hold.has_ended
  local is_lost
  if handle then
    is_lost = errors.finally(function()
      handle:set_cleanup(true)
      return lock_objects.leave(lock)
    end, function()
      handle:set_cleanup(false)
    end)
  else
    is_lost = lock_objects.leave(lock)
  end
  local is_being_raised = hold.is_revoked and raising.is_error(err) and err.code == "lost"
  if not is_lost or had_ended or is_being_raised or holds.is_inherited(hold) then
    return
  elseif may_raise then
    raising.failure("lost", format(holds.LOST, lock.name))
  end
  raising.warn(format(holds.LOST, lock.name))
end

--- A renewal or an extension applies to every entry of a reentrant hold.
---@param hold holdfast.Hold
---@param update fun(entry: holdfast.Hold, lease_ms: number)
local function update_leases(hold, update)
  if hold.named then
    update(hold.named --[[@as holdfast.Hold]], hold.lease_ms)
    return
  end
  for _, entry in ipairs(hold.owner.held[hold.full] or {}) do
    if entry.token == hold.token and entry.lease_ms then
      update(entry, entry.lease_ms)
      holds.watch(entry)
    end
  end
end

--- Re-entering a hold restarts its lease, but never shortens it.
---@param hold holdfast.Hold
---@param began_ms number
local function restart_leases(hold, began_ms)
  local latest = { until_ms = 0 }
  update_leases(hold, function(entry)
    latest.until_ms = max(latest.until_ms, entry.until_ms or 0)
  end)
  update_leases(hold, function(entry, lease_ms)
    entry.until_ms = max(latest.until_ms, began_ms + lease_ms)
  end)
end

---@param hold holdfast.Hold
---@param lease_ms number
---@param request fun(): boolean, any, holdfast.Code? sends LOCK EXTEND with that TTL
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function extend_by(hold, lease_ms, request)
  local sent_ms = core.now_ms()
  update_leases(hold, function(entry, old_ms) -- If the outcome is unknown, a later reentry may get either length.
    entry.lease_ms = min(old_ms, lease_ms)
  end)
  local ok, extended, code = request()
  if not ok then
    return false, extended, code
  elseif extended == 0 then
    holds.lose(hold)
  end
  update_leases(hold, function(entry)
    entry.until_ms = extended == 0 and 0 or max(entry.until_ms, sent_ms + lease_ms)
    if not hold.owner.is_extended_by_others then -- Otherwise the client cannot know which extension was applied last.
      entry.lease_ms = lease_ms
    end
  end)
  return true
end

---@param hold holdfast.Hold
---@param ms string
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function extend(hold, ms)
  local owner = hold.owner
  if hold.named and not hold.releasing or hold.lock.alive() then -- Another process may have kept an owner's lease going.
    if not hold.named and owner ~= owners.find(owner.conn) then
      owner.is_extended_by_others = true
    end
    local ok, message, code = extend_by(hold, tonumber(ms) --[[@as number]], function()
      return send(hold, "EXTEND", "TTL", ms)
    end)
    if not ok then
      return false, message, code
    elseif hold.named and not hold.releasing and hold.until_ms > core.now_ms() then
      hold.over, hold.dropped = nil, nil
    end
  end
  if not hold.lock.alive() then
    return false, format("lock '%s' is no longer held, so it cannot be extended", hold.lock.name), "lost"
  end
  return true
end

--- A failover or a pause can delay the news of a grant until little is certain to be left of its lease or its session.
--- One LOCK EXTEND then renews both. It bypasses link.lua, which would give up a hold that looks expired.
---@param lock holdfast.Lock
---@param owner holdfast.Owner whose session has requested the lock
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function lock_objects.renew_if_late(lock, owner)
  local hold = getmetatable(lock).hold
  local lease_ms, half_ttl_ms = hold.lease_ms, floor(owner.conn.options.session_ttl_ms / 2)
  local has_session = hold.named or owner.handle and owner.handle:alive(hold.session, half_ttl_ms)
  if has_session and (not lease_ms or hold.until_ms - core.now_ms() >= lease_ms - min(lease_ms / 10, SLACK_MS)) then
    return true
  end
  local ttl_ms = lease_ms or 1 -- A hold without a lease does not get one.
  return extend_by(hold, ttl_ms, function()
    local ttl = integers.text(ttl_ms)
    local ok, reply, code = owners.send(owner, "write", "LOCK", "EXTEND", words_of(hold, "TTL", ttl))
    if code == "denied" and hold.entry then -- Entering again needs no further permission, and restarts the lease too.
      local words = { "HELD", "ENTRY", hold.entry[5], "TTL", ttl, compat.unpack(hold.ask.words) }
      ok, reply, code = owners.send(owner, "write", "LOCK", "REQUEST", hold.full, "-", words)
      if ok or code == "lost" then
        return true, ok and reply[2] == hold.token and 1 or 0, nil
      end
    end
    return ok, reply, code
  end)
end

--- The lock is pinned meanwhile, so that the client does not give it back while the command is being stopped.
---@param hold holdfast.Hold
---@param command any
---@param options any
---@return any ... the results of child.execute
local function execute(hold, command, options)
  local was_pinned = hold.pinned
  local cover = child_covers.lock(hold.owner.conn, hold)
  cover.variables = { HOLDFAST_LOCK = hold.full, HOLDFAST_LOCK_PREFIX = hold.owner.conn.prefix, HOLDFAST_TOKEN = integers.text(hold.token) }
  hold.pinned = true
  return errors.finally(function()
    return child.execute(cover, command, options)
  end, function()
    hold.pinned = was_pinned or hold.releasing
    if hold.over and not hold.dropped and not hold.pinned then
      holds.abandon(hold)
    end
  end)
end

---@param hold holdfast.Hold
---@return holdfast.Lock
local function functions_of(hold)
  ---@class holdfast.Lock
  ---@field name string the name of the lock, without the namespace
  ---@field token integer the fencing token, which is higher than that of every earlier grant of this lock
  ---@field owner? string the option `owner`, if the lock belongs to a name
  local lock = { name = sub(hold.full, #hold.owner.conn.prefix + 1), token = hold.token, owner = hold.ask.owner_name }

  --- Checks whether the lock is still held. The call sends no request. It returns false no later than the server's
  --- deadline, and within about a second of any other loss, such as `LOCK BREAK`. For a lock with an `owner`, the call
  --- follows only the lease that this client knows of: it does not detect an extension by another client, but `lock.extend` does.
  ---
  --- Returns `true` or `false`.
  ---
  --- ```lua
  --- local lock = state.hold("deploy")
  --- print(lock.alive()) --> true
  --- lock.release()
  --- print(lock.alive()) --> false
  --- ```
  ---@return boolean alive
  function lock.alive()
    if hold.releasing then -- Another coroutine may have the lock before the reply to the release is read.
      return false
    end
    local alive = holds.is_alive(hold)
    if not alive then
      hold.is_reported = true
      holds.lose(hold)
    end
    return alive
  end

  --- Releases the lock. Treat the lock as released even if the call fails: the client repeats the release after a later
  --- request, and the lock ends with the session at the latest.
  ---
  --- A lock with an `owner` is freed no matter how often the owner has entered it. If that release fails, call the
  --- function again, or the lock lasts until its lease expires.
  ---
  --- Returns `true`. Fails with `lost` if the lock was no longer held.
  ---
  --- ```lua
  --- local lock = state.hold("deploy")
  --- print(lock.release()) --> true
  --- local _, err = pcall(lock.release)
  --- print(err.code) --> lost
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function lock.release()
    return lock_objects.release(hold.lock, true)
  end

  --- Extends the lease, so that it lasts at least `seconds` from now. The fencing token stays the same. The call never
  --- shortens a lease. For a lock without a lease, it only asks the cluster whether the lock is still held.
  ---
  --- Returns `true`. Fails with `lost` if the lock was no longer held. After any other failure, the old lease still
  --- applies.
  ---
  --- ```lua
  --- local lock = state.hold("deploy", { ttl = 60 })
  --- print(lock.extend(600)) --> true
  --- print(state.lock_info("deploy").ttl > 60) --> true
  --- ```
  ---@param seconds number|{ ttl: number } the new length of the lease
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function lock.extend(seconds)
    return extend(hold, check.ttl("extend", check.option_or_value("extend", seconds, 1, "ttl"), 1) --[[@as string]])
  end

  --- Runs a command, and stops it with all its descendants if this process dies, or if this lock or that of an
  --- enclosing block is lost. A string runs in `/bin/sh`, and an array of arguments runs without a shell. The command receives the same variables as under
  --- `holdfast lock`, so its `holdfast` commands are fenced by this lock and by the enclosing blocks.
  --- Processes that it leaves behind are stopped. The function needs the `holdfast` program. The
  --- section [Stopping a command](#stopping-a-command) lists the guarantees.
  ---
  --- Returns a table. Fails with `lost` if the lock was lost or about to expire. Fails with `failed` if the command could
  --- not be run or its status is not 0; the message then ends with the last 2 KiB of its standard error. If there is an
  --- exit status, the error has the table in `result`.
  ---
  --- ```lua
  --- local lock = state.hold("deploy")
  --- local result = lock.execute({ "printf", "%s", "v2" }, { output = true })
  --- print(result.status, result.output) --> 0 v2
  --- local _, err = pcall(lock.execute, "exit 3")
  --- print(err.code, err.result.status) --> failed 3
  --- ```
  ---@param command string|string[] up to 100,000 bytes
  ---@param options? holdfast.ExecuteOptions
  ---@return holdfast.ExecuteResult? result
  ---@return string? message
  ---@return holdfast.Code? code
  ---@return holdfast.ExecuteResult? result of a failure
  function lock.execute(command, options)
    return execute(hold, command, options)
  end

  --- Registers a function to call once if the lock is lost. With luv, cqueues, nginx or HAProxy, a task in the background
  --- calls it within about a second. Otherwise Lua cannot interrupt your code, so the function runs in the holder's next
  --- request, in a function of the lock, or during `state.sleep`. Except through the bridge, it also runs while the client
  --- waits for a key or a job. No block fences the function's writes.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- local lock = state.hold("deploy", { ttl = 600 })
  --- lock.on_lost(function(lost)
  ---   io.stderr:write("lost the lock ", lost.name, "\n")
  --- end)
  --- lock.release() -- A successful release does not call the function.
  --- ```
  ---@param fn fun(lock: holdfast.Lock) receives the lock
  function lock.on_lost(fn)
    if type(fn) ~= "function" then
      check.bad_argument(1, "on_lost", check.expected("function", fn))
    end
    loss_callbacks.add(hold, fn)
  end

  --- Waits until the lock is no longer held, as `lock.alive` reports it. Use the function as the pause in a leader's loop.
  --- The call sends no request.
  ---
  --- Returns `true` if the lock is lost or released, and `false` if it is still held after `seconds`.
  ---
  --- ```lua
  --- local lock = state.hold("scheduler")
  --- print(lock.wait_lost(0.1)) --> false
  --- ```
  ---@param seconds? number the longest wait (default: no limit)
  ---@return boolean? is_lost
  ---@return string? message
  ---@return holdfast.Code? code
  function lock.wait_lost(seconds)
    local function is_lost()
      return not lock.alive()
    end
    local ms = check.wait("wait_lost", seconds or INFINITY, 1, check.lock_wait_milliseconds)
    if not is_lost() then
      loop.idle(hold.owner.conn, ms, is_lost)
    end
    if shutdown.is_due() then
      return nil, shutdown.interrupt()
    end
    return is_lost()
  end

  return lock
end

--- The length of a new hold's lease. A reentrant hold keeps the lease of its first entry, and that entry may be in doubt.
---@param owner holdfast.Owner
---@param full string
---@param token integer
---@param ask table
---@return number? ms nil without a lease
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

--- Records a grant, and returns its object.
---@param owner holdfast.Owner
---@param full string
---@param grant holdfast.Grant
---@param ask table
---@return holdfast.Lock
function lock_objects.new(owner, full, grant, ask)
  ---@type table
  local hold = {
    owner = ask.owner_name and owner.conn.main or owner,
    full = full,
    token = grant.token,
    session = grant.session,
    sessions_lost = owner.handle and owner.handle:sessions_lost(),
    entry = grant.entry,
    lease_ms = lease_of(owner, full, grant.token, ask),
    ask = ask,
    on_lost = {},
  }
  local meta = { __name = "holdfast.Lock", hold = hold }
  function meta.__close(lock, err) -- A loss must not replace the error that is leaving the block.
    lock_objects.leave_and_report(lock, err, err == nil and owner.conn.raises)
  end
  hold.lock = setmetatable(api.expose(owner.conn, "lock", functions_of(hold)), meta)
  if ask.owner_name then
    named_locks.add(hold)
  else
    holds.add(hold)
  end
  restart_leases(hold, grant.began_ms)
  return hold.lock
end

return lock_objects
