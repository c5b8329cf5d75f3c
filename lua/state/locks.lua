--- state/locks.lua - locks: taken, held, lost and released.
local core = require "state.core"
local check = require "state.check"
local errors = require "state.errors"
local grants = require "state.grants"
local link = require "state.link"

local ipairs, next, setmetatable, tonumber, tostring, type = ipairs, next, setmetatable, tonumber, tostring, type
local insert, remove, unpack = table.insert, table.remove, table.unpack
local huge, min = math.huge, math.min
local format, sub = string.format, string.sub
local bad_argument, expected, milliseconds = check.bad_argument, check.expected, check.milliseconds
local check_ttl, check_fields = check.ttl, check.fields
local check_lock_name, wait_milliseconds = check.lock_name, check.wait_milliseconds
local fenced = check.fenced
local on_error = errors.on_error
local read, read_version, write = link.read, link.read_version, link.write

local LOCK_TIMEOUT_DEFAULT = 30 -- Seconds.
local LOCK_OPTIONS = { ttl = true, timeout = true, wait = true, reentrant = true, shared = true }
local NOT_HELD = "lock not held by this session"
local EXPIRED = "the lease or the session expired before the lock could be used: "

-- The second argument of lock and try_lock -> what to ask for: { wait_ms =, ttl_ms =, words = }. A number alone means
-- the field `alone`. `wait` and `timeout` are one.
local function check_lock_options(name, options, n, alone, wait_default)
  if options == nil then
    options = {}
  elseif type(options) == "number" then
    options = { [alone] = options }
  elseif type(options) ~= "table" then
    bad_argument(n, name, expected(alone .. " (number) or options (table)", options))
  end
  check_fields(name, options, n, LOCK_OPTIONS)
  local ask = { words = {}, reentrant = options.reentrant }
  local why
  ask.wait_ms, why = wait_milliseconds(options.wait or options.timeout or wait_default)
  if ask.wait_ms and options.ttl ~= nil then
    ask.ttl_ms, why = milliseconds(options.ttl)
  end
  if why then
    bad_argument(n, name, why)
  end
  for _, word in ipairs({ "reentrant", "shared" }) do
    if options[word] then
      ask.words[#ask.words + 1] = word:upper()
    end
  end
  return ask
end

-- conn.doubts lists the names under which the session may hold more than conn.held shows: a request has an unknown
-- outcome, a release failed, or a lock expired by our clock first. The value is the shortest lease of those holds.
local function add_doubt(conn, full, lease_ms)
  conn.doubts[full] = min(conn.doubts[full] or huge, lease_ms or huge)
end

-- Releases the holds in doubt, but only while conn.held has no lock of this name: the release names no token. For the
-- same reason it bypasses link.lua, where an on_lost callback could take the lock just before the request is sent.
-- -> true when there was something; or false, message, code
local function give_back(conn, full)
  local given = false
  while conn.handle and conn.doubts[full] and not conn.held[full] do
    local ok, released, code = conn.handle:write("LOCK", "RELEASE", full, "-")
    if not ok then
      return false, released, code
    elseif released > 0 then
      given = true
    else
      conn.doubts[full] = nil
    end
  end
  if not given then
    return false, NOT_HELD, "lost"
  end
  return true
end

-- Before each lock that is taken, and after each request that the cluster has answered. What one name cannot be rid of,
-- the others need not try.
local function settle_doubts(conn)
  for full in next, conn.doubts do
    local _, _, code = give_back(conn, full)
    if code and code ~= "lost" then
      return
    end
  end
end

-- Forget a lock of this client.
local function drop_lock(conn, lock, entry)
  entry.over, entry.dropped = true, true
  local held = conn.held[entry.full]
  for i = #(held or {}), 1, -1 do
    if held[i] == lock then
      remove(held, i)
    end
  end
  if held and #held == 0 then
    conn.held[entry.full] = nil
  end
end

-- A session that could not be renewed in time may still exist: a renewal may have arrived although its reply did not.
local function session_may_exist(conn, entry)
  return conn.handle ~= nil and conn.handle:session() == entry.session
end

-- Forgets a lock that the cluster may still hold for us. It is given back later.
local function abandon_lock(conn, lock, entry)
  if session_may_exist(conn, entry) then
    add_doubt(conn, entry.full, entry.lease_ms)
  end
  drop_lock(conn, lock, entry)
end

local function call_on_lost(lock, entry)
  for _, fn in ipairs(entry.on_lost) do
    fn(lock)
  end
end

-- From here on the lock is not alive. A pinned lock stays in conn.held until it is released, because its function is
-- still running: giving it back would let in another worker that the cluster might have kept out.
local function lose_lock(conn, lock, entry)
  if entry.over then
    return
  end
  entry.over = true
  if not entry.pinned then
    abandon_lock(conn, lock, entry)
  end
  call_on_lost(lock, entry)
end

local function lease_has_expired(entry)
  return entry.until_ms ~= nil and core.now_ms() >= entry.until_ms
end

local function lock_is_alive(conn, entry)
  return not entry.over and conn.handle ~= nil and conn.handle:alive(entry.session) and not lease_has_expired(entry)
end

-- The keepalive thread cannot run Lua, so each request checks for lost locks. A lock whose session may still exist is
-- given up only if the program learns of it through on_lost. Otherwise the program would carry on without the lock.
local function notice_losses(conn)
  local lost = {}
  for _, held in next, conn.held do
    for _, lock in ipairs(held) do
      local entry = conn.entries[lock]
      if not lock_is_alive(conn, entry)
        and (entry.on_lost[1] or lease_has_expired(entry) or not session_may_exist(conn, entry)) then
        insert(lost, lock)
      end
    end
  end
  for _, lock in ipairs(lost) do
    lose_lock(conn, lock, conn.entries[lock])
  end
end

-- Where the name stands that a holder was given (the tool's dialect), as long as it may hold the lock.
local function holder_key(full)
  return full .. ":holder"
end

-- For people: without it they are told of the session.
local function write_holder(conn, full, lock, ask)
  local bytes, kind = core.encode({ id = ask.holder, token = lock.token })
  write(fenced(conn, "lock", lock), "VSET", holder_key(full), bytes, "TYPE", kind, "PX", ask.ttl_ms)
end

-- Whatever comes of it, the lock is not alive any more. -> true; or false, message, code
local function release_lock(conn, lock, entry)
  if not conn.handle then -- The client was closed, and its session with it.
    lose_lock(conn, lock, entry)
    drop_lock(conn, lock, entry)
  end
  if entry.dropped or entry.releasing then
    return give_back(conn, entry.full)
  end
  local _ <close> = on_error(function()
    abandon_lock(conn, lock, entry)
  end)
  entry.releasing, entry.pinned = true, true
  if entry.holder then
    write(fenced(conn, "unlock", lock), "DEL", holder_key(entry.full))
  end
  local ok, released, code = write(conn, "LOCK", "RELEASE", entry.full, "-", "TOKEN", format("%d", lock.token))
  if not ok then
    abandon_lock(conn, lock, entry)
    return false, released, code
  end
  local was_over = entry.over
  drop_lock(conn, lock, entry)
  give_back(conn, entry.full)
  if released > 0 then
    return true
  elseif not was_over then
    call_on_lost(lock, entry)
  end
  return false, NOT_HELD, "lost"
end

-- The lease of the hold that has this token. A re-entered hold keeps the lease of its first entry, and that entry may be
-- one in doubt. -> ms; nil without a lease
local function lease_of(conn, full, token, ask)
  local ms, is_known = tonumber(ask.ttl_ms) or huge, false
  for _, lock in ipairs(conn.held[full] or {}) do
    if lock.token == token then
      ms, is_known = min(ms, conn.entries[lock].lease_ms or huge), true
    end
  end
  if ask.reentrant and not is_known then
    ms = min(ms, conn.doubts[full] or huge)
  end
  return ms ~= huge and ms or nil
end

-- Re-entering a hold restarts its lease, for the earlier entries too.
local function restart_leases(conn, full, grant)
  for _, lock in ipairs(conn.held[full]) do
    local entry = conn.entries[lock]
    if lock.token == grant.token and entry.lease_ms then
      entry.until_ms = grant.sent_ms + entry.lease_ms
    end
  end
end

-- After Ctrl-C the release gets little time. If it fails, the next request or the end of the session frees the lock.
local function release_after_error(conn, lock, err)
  local handle = conn.handle
  if not handle or not errors.is_interrupt(err) then
    lock.release()
    return
  end
  local _ <close> = on_error(function()
    handle:set_cleanup(false)
  end)
  handle:set_cleanup(true)
  lock.release()
  handle:set_cleanup(false)
end

local conn_of = setmetatable({}, { __mode = "k" }) -- By lock.

-- `local lock <close> = state.hold(...)`: it ends with its block, whatever ends that.
local lock_meta = {
  __name = "holdfast.Lock",
  __close = function(lock, err)
    release_after_error(conn_of[lock], lock, err)
  end,
}

---@class holdfast.LockOptions
---@field wait? number seconds to wait for the lock (default: 30, or 0 in `try_lock`)
---@field timeout? number another name for `wait`
---@field ttl? number makes the lock a lease that expires this many seconds after the grant (default: no lease)
---@field shared? boolean acquire a shared (read) lock, which excludes only holders that are not shared
---@field reentrant? boolean succeed if this client already holds the lock, and restart its lease; release once per call

---@class holdfast.LockInfo
---@field holder string the holder's name, as in `state.is_locked`
---@field token integer the holder's fencing token
---@field held_for number seconds since the grant
---@field ttl number seconds until the lease expires, or -1 without a lease
---@field waiters integer the number of queued requests

local function lock_new(conn, full, grant, ask)
  local entry = { full = full, session = grant.session, lease_ms = grant.lease_ms, on_lost = {}, holder = ask.holder }
  ---@class holdfast.Lock
  ---@field name string the name of the lock, without the namespace
  ---@field token integer the fencing token, which is higher than that of every earlier grant of this lock
  local lock = setmetatable({ name = sub(full, #conn.prefix + 1), token = grant.token }, lock_meta)

  --- Checks whether the lock is certainly still held. The call sends no request, and returns false no later than the
  --- server's deadline. It does not detect `LOCK BREAK`, and detects `SESSION CLOSE` only at the next renewal of the
  --- session. Your process can be paused just after the check, so protect writes with `{ lock = lock }` as well.
  ---
  --- Returns `true` or `false`.
  ---
  --- ```lua
  --- local lock = assert(state.hold("deploy"))
  --- print(lock.alive()) --> true
  --- assert(lock.release())
  --- print(lock.alive()) --> false
  --- ```
  ---@return boolean alive
  function lock.alive()
    local alive = lock_is_alive(conn, entry)
    if not alive then
      lose_lock(conn, lock, entry)
    end
    return alive
  end

  --- Releases the lock. Treat the lock as released even if the call fails: the client repeats the release after a later
  --- request, and the lock ends with the session at the latest.
  ---
  --- Returns `true`. On failure, returns `false, message, code`. The code is `lost` if the lock was no longer held.
  ---
  --- ```lua
  --- local lock = assert(state.hold("deploy"))
  --- print(lock.release()) --> true
  --- print(lock.release()) --> false lock not held by this session lost
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function lock.release()
    return release_lock(conn, lock, entry)
  end

  --- Registers a function to call once if the lock is lost. The function does not interrupt your code. It runs inside
  --- the first request, `lock.alive()` or `lock.release()` of this client that notices the loss.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- local lock = assert(state.hold("deploy", { ttl = 600 }))
  --- lock.on_lost(function(lost)
  ---   io.stderr:write("lost the lock ", lost.name, "\n")
  --- end)
  --- assert(lock.release()) -- A successful release does not call the function.
  --- ```
  ---@param fn fun(lock: holdfast.Lock) receives the lock
  function lock.on_lost(fn)
    if type(fn) ~= "function" then
      bad_argument(1, "on_lost", expected("function", fn))
    end
    entry.on_lost[#entry.on_lost + 1] = fn
  end

  conn.entries[lock], conn_of[lock] = entry, conn
  conn.held[full] = conn.held[full] or {}
  insert(conn.held[full], lock)
  restart_leases(conn, full, grant)
  return lock
end

-- -> false, message, code
local function not_granted(conn, full, ask, outcome)
  local ours = conn.held[full] and ask.words[1] ~= "PERMITS" and " (this client already holds the lock)" or ""
  if outcome.code then
    return false, outcome.message, outcome.code
  elseif ask.wait_ms > 0 then
    return false, "timeout" .. ours, "timeout"
  end
  return false, format("lock '%s' is not free%s", sub(full, #conn.prefix + 1), ours), "refused"
end

-- Never returns a lock that is known to be dead. -> true, lock; or false, message, code
local function acquire(conn, full, ask)
  local ok, message, code = link.ready(conn)
  if not ok then
    return false, message, code
  end
  settle_doubts(conn)
  local lock
  local _ <close> = on_error(function(err)
    add_doubt(conn, full, tonumber(ask.ttl_ms))
    if lock then
      release_after_error(conn, lock, err)
    end
  end)
  local outcome = grants.obtain(conn, full, ask, function(token)
    return lease_of(conn, full, token, ask)
  end)
  lock = outcome.grant and lock_new(conn, full, outcome.grant, ask)
  if outcome.in_doubt then
    add_doubt(conn, full, tonumber(ask.ttl_ms))
  end
  if not lock then
    return not_granted(conn, full, ask, outcome)
  elseif ask.holder then
    write_holder(conn, full, lock, ask)
  end
  if not lock.alive() then
    lock.release()
    return false, EXPIRED .. lock.name, "lost"
  end
  return true, lock
end

local function acquire_and_call(conn, full, ask, body)
  local ok, lock, code
  local _ <close> = on_error(function(err)
    if ok then
      release_after_error(conn, lock, err)
    end
  end)
  ok, lock, code = acquire(conn, full, ask)
  if not ok then
    return nil, lock, code
  end
  conn.entries[lock].pinned = true
  return body(lock)
end

-- Acquires a lock and calls body(lock), which must release it before it returns. If body raises an error, the lock is
-- released and the error goes on. -> what body returns; or nil, message, code
local function while_held(conn, full, ask, body)
  return errors.unwinding(acquire_and_call, conn, full, ask, body)
end

-- What `fn` returns when called with a lock that is released afterwards; or nil, message, code.
local function run_locked(conn, lock, fn)
  local results = errors.try(fn, lock)
  local entry = conn.entries[lock]
  local may_be_lost = not entry.dropped and not lock_is_alive(conn, entry)
  local released, _, code = lock.release()
  if not results[1] then
    return nil, "Function execution failed: " .. tostring(results[2])
  elseif code == "lost" or may_be_lost and not released then
    return nil, format("lock '%s' was lost before the function returned", lock.name), "lost"
  end
  return unpack(results, 2, results.n)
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
  return holder.name ~= "" and holder.name or format("session %d", holder.session)
end

-- The name it was given, else that of its session.
local function told_name(conn, full, holder)
  local ok, told = read_version(conn, holder_key(full))
  if ok and type(told) == "table" and told.token == holder.token then
    return told.id
  end
  return holder_name(holder)
end

-- with_lock(name, fn, timeout) or with_lock(name, holder, secs, fn) -> fn, what to ask for
local function check_with_lock(second, third, fourth)
  local fn, ask = second
  if type(second) == "string" then
    fn = fourth
    ask = { words = {}, wait_ms = 0, ttl_ms = check_ttl("with_lock", third, 3), holder = second }
  else
    ask = check_lock_options("with_lock", third, 3, "timeout", LOCK_TIMEOUT_DEFAULT)
  end
  if type(fn) ~= "function" then
    bad_argument(type(second) == "string" and 4 or 2, "with_lock", expected("function", fn))
  end
  return fn, ask
end

local function bind_locks(state, conn)
  ---@class holdfast.State
  local s = state
  conn.held, conn.doubts = {}, {}
  conn.entries = setmetatable({}, { __mode = "k" })
  conn.notice_losses = function()
    if next(conn.held) then
      notice_losses(conn)
    end
  end
  conn.settle_doubts = function()
    settle_doubts(conn)
  end

  --- Acquires a lock if it is free. The call does not wait unless you pass the option `wait`.
  ---
  --- Returns `true` and a lock object. On failure, returns `false, message, code`. The code is `refused` if the lock
  --- is not free.
  ---
  --- ```lua
  --- local ok, lock, code = state.try_lock("backup")
  --- if ok then
  ---   print("backing up") --> backing up
  ---   assert(lock.release())
  --- elseif code ~= "refused" then
  ---   error(lock) -- On failure, the second result is the message.
  --- end
  --- ```
  ---@param name holdfast.Key
  ---@param options? number|holdfast.LockOptions a table of options, or just `ttl`
  ---@return boolean ok
  ---@return holdfast.Lock|string lock or message
  ---@return holdfast.Code? code
  function s.try_lock(name, options)
    local full = check_lock_name(conn, "try_lock", name)
    local ask = check_lock_options("try_lock", options, 2, "ttl", 0)
    return acquire(conn, full, ask)
  end

  --- Waits for a lock and acquires it. Waiters receive the lock in the order in which they requested it.
  ---
  --- Returns `true` and a lock object. On failure, returns `false, message, code`. The code is `timeout` if the wait
  --- timed out, and `refused` if `wait` is 0 and the lock is not free.
  ---
  --- ```text
  --- state.lock(name [, options])
  --- ```
  ---
  --- ```lua
  --- local _, lock = assert(state.lock("deploy", { wait = 10 }))
  --- print(state.set("deployed", "v2", { lock = lock })) --> true
  --- assert(lock.release())
  --- ```
  ---@param name holdfast.Key
  ---@param options? number|holdfast.LockOptions a table of options, or just `wait`
  ---@param secs? number only in the older form `lock(name, holder, secs)`: the lease, in seconds
  ---@return boolean ok
  ---@return holdfast.Lock|string lock or message
  ---@return holdfast.Code? code
  ---@overload fun(name: holdfast.Key, holder: string, secs: number): boolean, holdfast.Lock|string, holdfast.Code?
  function s.lock(name, options, secs)
    local full = check_lock_name(conn, "lock", name)
    local ask
    if type(options) == "string" then
      ask = { words = {}, wait_ms = 0, ttl_ms = check_ttl("lock", secs, 3), holder = options }
    else
      ask = check_lock_options("lock", options, 2, "timeout", LOCK_TIMEOUT_DEFAULT)
    end
    return acquire(conn, full, ask)
  end

  --- Acquires a lock like `state.lock`, but returns the lock object first. Assign the object to a `<close>` variable
  --- to release the lock at the end of the block, even after an error.
  ---
  --- Returns a lock object. On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- do
  ---   local lock <close> = assert(state.hold("deploy", { wait = 10 }))
  ---   assert(state.set("deployed", "v2", { lock = lock }))
  --- end
  --- print(state.is_locked("deploy")) --> false
  --- ```
  ---@param name holdfast.Key
  ---@param options? number|holdfast.LockOptions a table of options, or just `wait`
  ---@return holdfast.Lock? lock
  ---@return string? message
  ---@return holdfast.Code? code
  function s.hold(name, options)
    local full = check_lock_name(conn, "hold", name)
    local ask = check_lock_options("hold", options, 2, "timeout", LOCK_TIMEOUT_DEFAULT)
    local ok, lock, code = acquire(conn, full, ask)
    if not ok then
      return nil, lock, code
    end
    return lock
  end

  --- Releases the lock that this client most recently acquired under a name.
  ---
  --- Returns `true`. If the client holds no such lock, returns `false, "lock not held by this session"` without a
  --- code. On failure, returns `false, message, code`, as `lock.release` does.
  ---
  --- ```text
  --- state.unlock(name)
  --- ```
  ---
  --- ```lua
  --- assert(state.lock("deploy"))
  --- print(state.unlock("deploy")) --> true
  --- ```
  ---@param name holdfast.Key
  ---@param holder? string only in the older form: the holder that was given to `lock`
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.unlock(name, holder)
    local full = check_lock_name(conn, "unlock", name)
    if holder ~= nil and type(holder) ~= "string" then
      bad_argument(2, "unlock", expected("holder (string)", holder))
    end
    local held = conn.held[full]
    local lock = held and held[#held]
    if not lock and conn.doubts[full] then
      return give_back(conn, full)
    elseif not lock or holder and conn.entries[lock].holder ~= holder then
      return false, NOT_HELD
    end
    return lock.release()
  end

  --- Waits for a lock, calls a function, and releases the lock. The lock provides mutual exclusion among all clients
  --- of the cluster. Pass `{ lock = lock }` to the writes in `fn`, so that the cluster rejects them if the lock has
  --- been lost.
  ---
  --- Returns the results of `fn`. On failure, returns `nil, message, code`. The code is `timeout` if the wait timed
  --- out, and `lost` if the lock was lost before `fn` returned. If `fn` raises an error, returns
  --- `nil, "Function execution failed: ..."` without a code, even if the lock was lost.
  ---
  --- ```text
  --- state.with_lock(name, fn [, options])
  --- ```
  ---
  --- ```lua
  --- local version = assert(state.with_lock("deploy", function(lock)
  ---   assert(state.set("deployed", "v2", { lock = lock }))
  ---   return "v2"
  --- end, { wait = 60 }))
  --- print(version) --> v2
  --- ```
  ---@param name holdfast.Key
  ---@param fn fun(lock: holdfast.Lock): ... receives the lock object
  ---@param options? number|holdfast.LockOptions a table of options, or just `wait`
  ---@param holder_fn? function only in the older form `with_lock(name, holder, secs, fn)`: the function
  ---@return any ... the results of fn; or nil, message, code
  ---@overload fun(name: holdfast.Key, holder: string, secs: number, fn: function): ...
  function s.with_lock(name, fn, options, holder_fn)
    local full = check_lock_name(conn, "with_lock", name)
    local body, ask = check_with_lock(fn, options, holder_fn)
    return while_held(conn, full, ask, function(lock)
      return run_locked(conn, lock, body)
    end)
  end

  --- Checks whether any client holds a lock. If the lock has several holders, the call reports the first.
  ---
  --- Returns `true`, the holder's name and the fencing token, or `false` if the lock is free. The holder's name is
  --- that of its session, which consists of the host name and the process ID. On failure, returns
  --- `false, message, code`.
  ---
  --- ```lua
  --- print(state.is_locked("deploy")) --> false
  --- local lock <close> = assert(state.hold("deploy"))
  --- local locked, _, token = state.is_locked("deploy")
  --- print(locked, token == lock.token) --> true true
  --- ```
  ---@param name holdfast.Key
  ---@return boolean locked
  ---@return string? holder or message
  ---@return integer|holdfast.Code|nil token or code
  function s.is_locked(name)
    local full = check_lock_name(conn, "is_locked", name)
    local holder, message, code = lock_state(conn, full)
    if holder == nil then
      return false, message, code
    elseif not holder then
      return false
    end
    return true, told_name(conn, full, holder), holder.token
  end

  --- Describes a lock and its first holder.
  ---
  --- Returns a table. If the lock is free, returns `nil, "lock not found: NAME"` without a code. On failure, returns
  --- `nil, message, code`.
  ---
  --- ```lua
  --- local lock <close> = assert(state.hold("deploy"))
  --- local info = assert(state.lock_info("deploy"))
  --- print(info.token == lock.token, info.ttl, info.waiters) --> true -1 0
  --- ```
  ---@param name holdfast.Key
  ---@return holdfast.LockInfo? info
  ---@return string? message
  ---@return holdfast.Code? code
  function s.lock_info(name)
    local full = check_lock_name(conn, "lock_info", name)
    local holder, waiters, code = lock_state(conn, full)
    if holder == nil then
      return nil, waiters, code
    elseif not holder then
      return nil, "lock not found: " .. name
    end
    return {
      holder = told_name(conn, full, holder),
      token = holder.token,
      held_for = holder.held / 1000,
      ttl = holder.left < 0 and holder.left or holder.left / 1000,
      waiters = #waiters,
    }
  end
end

-- What is built on locks takes them by `acquire`.
return {
  LOCK_TIMEOUT_DEFAULT = LOCK_TIMEOUT_DEFAULT,
  NOT_HELD = NOT_HELD,
  EXPIRED = EXPIRED,
  acquire = acquire,
  while_held = while_held,
  lock_state = lock_state,
  holder_name = holder_name,
  bind = bind_locks,
}
