--- state/sync/locks.lua - the functions for locks, and their options.
local _ENV = require "state.runtime.standard"()
local acquisition = require "state.sync.acquisition"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local lock_objects = require "state.sync.lock_objects"
local named_locks = require "state.sync.named_locks"
local owners = require "state.session.owners"

local ipairs, type = ipairs, type
local unpack = compat.unpack
local format = string.format
local bad_argument, expected, milliseconds = check.bad_argument, check.expected, check.milliseconds
local check_ttl, check_fields = check.ttl, check.fields
local check_lock_name, wait_milliseconds = check.lock_name, check.lock_wait_milliseconds
local acquire, while_held, lock_state, told_name = acquisition.acquire, acquisition.while_held, acquisition.lock_state, acquisition.told_name

local LOCK_OPTIONS = { ttl = true, timeout = true, wait = true, reentrant = "flag", shared = "flag", owner = true, held = "flag" }
local UNLOCK_OPTIONS = { owner = true }
local OWNER_BYTES_MAX = 255

---@param name string the function
---@param owner any
---@param n integer the position of the options
---@return string
local function check_owner(name, owner, n)
  local integer = integers.is_big(owner) and owner or integers.whole(owner)
  local text = integer and integers.text(integer) or owner
  if type(text) ~= "string" or #text == 0 or #text > OWNER_BYTES_MAX then
    bad_argument(n, name, check.invalid(format("owner: integer or string of 1 to %d bytes", OWNER_BYTES_MAX), owner))
  end
  return text
end

--- Adds the options `owner` and `held` to a request.
---@param name string the function
---@param options holdfast.LockOptions
---@param n integer the position of the options
---@param ask table
local function add_owner(name, options, n, ask)
  ask.owner_name, ask.held = check_owner(name, options.owner, n), options.held
  if not ask.ttl_ms then
    bad_argument(n, name, "a lock with an owner outlives its process, so it needs the option ttl")
  elseif ask.reentrant then
    bad_argument(n, name, "an owner always enters a lock that it holds; omit the option reentrant")
  end
  ask.words = { "OWNER", ask.owner_name, ask.held and "HELD" or nil }
end

-- The second argument of lock and try_lock -> what to ask for: { wait_ms =, ttl_ms =, words = }. A number alone means
-- `wait`. `wait` and `timeout` are one.
local function check_lock_options(name, options, n, wait_default)
  if options == nil then
    options = {}
  elseif type(options) == "number" then
    options = { wait = options }
  elseif type(options) ~= "table" then
    bad_argument(n, name, expected("wait (number) or options (table)", options))
  end
  check_fields(name, options, n, LOCK_OPTIONS)
  local ask = { words = {}, reentrant = options.reentrant, shared = options.shared }
  local why
  ask.wait_ms, why = wait_milliseconds(options.wait or options.timeout or wait_default)
  if ask.wait_ms and options.ttl ~= nil then
    ask.ttl_ms, why = milliseconds(options.ttl)
  end
  if why then
    bad_argument(n, name, why)
  end
  if options.owner ~= nil or options.held then
    add_owner(name, options, n, ask)
  end
  for _, word in ipairs({ "reentrant", "shared" }) do
    if options[word] then
      ask.words[#ask.words + 1] = word:upper()
    end
  end
  return ask
end

---@class holdfast.LockOptions
---@field wait? number seconds to wait for the lock, or `math.huge` for no deadline (default: 30, or 0 in `try_lock`)
---@field timeout? number another name for `wait`
---@field ttl? number makes the lock a lease that expires this many seconds after the grant (default: no lease)
---@field shared? boolean acquire a shared (read) lock, which excludes only holders that are not shared
---@field reentrant? boolean succeed if this client already holds the lock, and restart its lease; release once per call
---@field owner? string|integer the lock belongs to this name (up to 255 bytes) and outlives the process; needs `ttl`
---@field held? boolean only enter a lock that `owner` holds already, and fail with `lost` otherwise

---@class holdfast.LockInfo
---@field holder string the holder's name, as in `state.is_locked`
---@field owner? string the holder's `owner`, if the lock belongs to a name
---@field token integer the holder's fencing token
---@field held_for number seconds since the grant
---@field ttl number seconds until the lease expires, or -1 without a lease
---@field waiters integer the number of queued requests

-- What `fn` returns when called with a lock that is released afterwards; or nil, message, code.
local function run_locked(conn, lock, fn)
  local results = errors.try(fn, lock)
  if not results[1] then
    lock_objects.leave_and_report(lock, results[2])
    return errors.failure(conn, results)
  elseif lock_objects.leave(lock) then
    return nil, format("lock '%s' was lost before the function returned", lock.name), "lost"
  end
  return unpack(results, 2, results.n)
end

-- with_lock(name, fn, timeout) or with_lock(name, holder, secs, fn) -> fn, what to ask for
local function check_with_lock(second, third, fourth)
  local fn, ask = second
  if type(second) == "string" then
    fn = fourth
    ask = { words = {}, wait_ms = 0, ttl_ms = check_ttl("with_lock", check.option_or_value("with_lock", third, 3, "ttl"), 3), holder = second }
  else
    ask = check_lock_options("with_lock", third, 3, check.WAIT_DEFAULT)
  end
  if type(fn) ~= "function" then
    bad_argument(type(second) == "string" and 4 or 2, "with_lock", expected("function", fn))
  end
  return fn, ask
end

local function bind_locks(state, conn)
  ---@class holdfast.State
  local s = state

  --- Acquires a lock if it is free. The call does not wait unless you pass the option `wait`.
  ---
  --- Returns `true` and a lock object, or `false, message, "refused"` if the lock is not free.
  ---
  --- ```lua
  --- local is_acquired, lock = state.try_lock("backup")
  --- if is_acquired then
  ---   print("backing up") --> backing up
  ---   lock.release()
  --- end
  --- ```
  ---@param name holdfast.Key
  ---@param options? holdfast.LockOptions
  ---@return boolean ok
  ---@return holdfast.Lock|string lock or message
  ---@return holdfast.Code? code
  function s.try_lock(name, options)
    local full = check_lock_name(conn, "try_lock", name)
    local ask = check_lock_options("try_lock", check.named_ttl("try_lock", options, 2), 2, 0)
    return acquire(conn, full, ask)
  end

  --- Waits for a lock and acquires it. Waiters receive the lock in the order in which they requested it.
  ---
  --- With the option `owner`, the lock belongs to that name instead of a session. It lasts until it is released or its
  --- lease expires, even if the process exits. Any client that gives the same owner enters the lock at once: it gets the
  --- same token, and the lease restarts with its `ttl`, but never becomes shorter.
  ---
  --- The call begins no block, so pass `{ lock = lock }` to [fence](#fences) a write. A wait of more than a day joins the end
  --- of the queue once a day.
  ---
  --- A waiter leaves the queue about 2 s after its process has ended. A frozen or unreachable
  --- waiter delays the next one by at most its `session_ttl`. So an owner that has waited must notice its grant within
  --- that time, and within 10 s, or it queues again.
  ---
  --- Returns `true` and a lock object. Fails with `timeout` if the wait timed out, and `refused` if `wait` is 0 and the
  --- lock is not free. A wait for a lock that the caller itself holds fails at once with `timeout`.
  ---
  --- ```text
  --- state.lock(name [, options])
  --- ```
  ---
  --- ```lua
  --- local _, lock = state.lock("deploy", { wait = 10 })
  --- print(state.set("deployed", "v2", { lock = lock })) --> true
  --- lock.release()
  --- ```
  ---@param name holdfast.Key
  ---@param options? number|holdfast.LockOptions a table of options, or just `wait`
  ---@param secs? number only in the form `lock(name, holder, secs)`: the lease, in seconds
  ---@return boolean ok
  ---@return holdfast.Lock|string lock or message
  ---@return holdfast.Code? code
  ---@overload fun(name: holdfast.Key, holder: string, secs: number): boolean, holdfast.Lock|string, holdfast.Code?
  function s.lock(name, options, secs)
    local full = check_lock_name(conn, "lock", name)
    local ask
    if type(options) == "string" then
      ask = { words = {}, wait_ms = 0, ttl_ms = check_ttl("lock", check.option_or_value("lock", secs, 3, "ttl"), 3), holder = options }
    elseif secs ~= nil then
      bad_argument(2, "lock", check.expected("holder (string)", options) .. "; without a holder, pass { wait = seconds, ttl = seconds }")
    else
      ask = check_lock_options("lock", options, 2, check.WAIT_DEFAULT)
    end
    return acquire(conn, full, ask)
  end

  --- Acquires a lock like `state.lock`, but returns the lock object first. From Lua 5.4 on, assign the object to a `<close>`
  --- variable to release the lock at the end of the block, even after an error. With the option `owner`, the end of
  --- the block leaves only this entry, as in `state.with_lock`.
  ---
  --- The client cannot see a `<close>` variable, so it [fences](#fences) only the writes that have `{ lock = lock }`.
  ---
  --- If the lock was lost, the end of the block raises `lost`. If another error is leaving the block, or with
  --- `raise = false`, it writes the loss to standard error instead. A lock that you have already released is not reported.
  ---
  --- Returns a lock object.
  ---
  --- ```lua
  --- do
  ---   local lock <close> = state.hold("deploy", { wait = 10 })
  ---   state.set("deployed", "v2", { lock = lock })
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
    local ask = check_lock_options("hold", options, 2, check.WAIT_DEFAULT)
    local ok, lock, code = acquire(conn, full, ask)
    if not ok then
      return nil, lock, code
    end
    return lock
  end

  --- Releases the lock that this client most recently acquired under a name. With an event loop, the call considers only
  --- the locks of the calling coroutine. A lock that has an owner is released only with the option `owner`. Any client
  --- can do that, and the lock is freed no matter how often the owner has entered it.
  ---
  --- Returns `true`, or `false` and a message if the client or the owner holds no such lock. Fails as `lock.release` does.
  ---
  --- The code is `lost` if this client had acquired the lock and no longer has it, even if another client has released it
  --- for the same owner. The client remembers its latest 1,000 unreleased locks that are lost or have an owner.
  ---
  --- ```text
  --- state.unlock(name [, options])
  --- ```
  ---
  --- ```lua
  --- state.lock("deploy")
  --- print(state.unlock("deploy")) --> true
  --- state.lock("deploy", { owner = "run-42", ttl = 600 })
  --- print(state.unlock("deploy", { owner = "run-42" })) --> true
  --- ```
  ---@param name holdfast.Key
  ---@param options? { owner: string|integer }|string a string is the holder that was given to `lock`
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.unlock(name, options)
    local full = check_lock_name(conn, "unlock", name)
    if type(options) == "table" then
      check_fields("unlock", options, 2, UNLOCK_OPTIONS)
      return named_locks.unlock(conn, full, check_owner("unlock", options.owner, 2))
    elseif options ~= nil and type(options) ~= "string" then
      bad_argument(2, "unlock", expected("holder (string) or options (table)", options))
    end
    local owner, hold = owners.find(conn), holds.find_latest(conn, full, options)
    if hold then
      return lock_objects.release(hold.lock)
    elseif owner and not owner.held[full] and owner.doubts[full] then
      return owners.using(owner, function()
        return holds.give_back(owner, full)
      end)
    end
    return false, holds.NOT_HELD
  end

  --- Waits for a lock, calls a function, and releases the lock. The lock provides mutual exclusion among all clients
  --- of the cluster. The cluster rejects the writes of `fn` with `lost` once the lock is lost: see [Fences](#fences).
  --- With the option `owner`, the call leaves only its own entry: it frees a lock that it has acquired, and
  --- keeps a lock that the owner held before.
  ---
  --- Returns the results of `fn`. Fails with `timeout` if the wait timed out, with `lost` if the lock was lost before `fn`
  --- returned, and with `failed` if `fn` raises an error.
  ---
  --- ```text
  --- state.with_lock(name, fn [, options])
  --- ```
  ---
  --- ```lua
  --- state.with_lock("deploy", function()
  ---   state.set("deployed", "v2")
  --- end, { wait = 60 })
  --- print(state.get("deployed")) --> v2
  --- ```
  ---@param name holdfast.Key
  ---@param fn fun(lock: holdfast.Lock): ... receives the lock object
  ---@param options? number|holdfast.LockOptions a table of options, or just `wait`
  ---@param holder_fn? function only in the form `with_lock(name, holder, secs, fn)`: the function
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
  --- Returns `true`, the holder's name and the fencing token, or `false` if the lock is free. The holder's name is the
  --- option `name` of its client, or the host name and the process ID.
  ---
  --- ```lua
  --- print(state.is_locked("deploy")) --> false
  --- local lock = state.hold("deploy")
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
  --- Returns a table. If the lock is free, returns `nil`.
  ---
  --- ```lua
  --- local lock = state.hold("deploy")
  --- local info = state.lock_info("deploy")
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
      return nil
    end
    return {
      holder = told_name(conn, full, holder),
      owner = holder.session == 0 and holder.owner or nil,
      token = holder.token,
      held_for = holder.held / 1000,
      ttl = holder.left < 0 and holder.left or holder.left / 1000,
      waiters = #waiters,
    }
  end
end

return { bind = bind_locks }
