--- state/sync/semaphores.lua - locks that several may hold.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local acquisition = require "state.sync.acquisition"
local api = require "state.session.api"
local check = require "state.session.check"
local loop = require "state.session.loop"

local format = string.format
local check_lock_name = check.lock_name

local acquire = acquisition.acquire

local PERMITS_MAX = 1000000
local ACQUIRE_OPTIONS = { wait = true, ttl = true }
local OTHER_PERMITS_MS = 200 -- Longest pause before a lock with another number is asked for again.

local function check_permits(name, permits, n, max)
  return check.integer(name, permits, n, 1, max, "permits: ")
end

local function bind_semaphores(state, conn)
  ---@class holdfast.State
  local s = state

  --- Creates a handle for a semaphore, which is a lock with several permits.
  ---
  --- All clients must give the same number of permits for a name. While the semaphore is in use with a different
  --- number, `semaphore.acquire` waits for it to become unused, and fails with `refused` if that takes too long.
  ---
  --- Returns a semaphore object. The call sends no request.
  ---
  --- ```lua
  --- local downloads = state.semaphore("downloads", 3)
  --- downloads.acquire()
  --- print("downloading") --> downloading
  --- downloads.release()
  --- ```
  ---@param name holdfast.Key
  ---@param permits integer the total number of permits, from 1 to 1,000,000
  ---@return holdfast.Semaphore
  function s.semaphore(name, permits)
    local full = check_lock_name(conn, "semaphore", name)
    permits = check_permits("semaphore", permits, 2, PERMITS_MAX)
    ---@class holdfast.Semaphore
    local semaphore = {}

    -- The server does not queue a request while the lock has a different number of permits, so the client polls.
    local function take(wait_ms, n, ttl_ms)
      local words = { "PERMITS", format("%d", n), "OF", format("%d", permits) }
      local deadline = core.now_ms() + wait_ms
      local ok, lock, code
      repeat
        local left = deadline - core.now_ms()
        local ask = { wait_ms = left > 0 and left or 0, words = words, permits = permits, count = n, ttl_ms = ttl_ms }
        ok, lock, code = acquire(conn, full, ask)
        local other = ok == false and code == "refused" and left > 0
        if other then
          loop.pause(conn, left < OTHER_PERMITS_MS and left or OTHER_PERMITS_MS)
        end
      until not other
      return ok, lock, code
    end

    --- Waits for permits and acquires them.
    ---
    --- Returns `true` and a lock object for the permits. Fails with `timeout` if the wait timed out.
    ---
    --- ```lua
    --- local _, permits = state.semaphore("cpus", 8).acquire(10, 4)
    --- print(permits.release()) --> true
    --- ```
    ---@param timeout? number|{ wait: number?, ttl: number? } seconds to wait (default: 30); `ttl` makes the permits a lease
    ---@param n? integer the number of permits (default: 1)
    ---@return boolean ok
    ---@return holdfast.Lock|string lock or message
    ---@return holdfast.Code? code
    function semaphore.acquire(timeout, n)
      local options = type(timeout) == "table" and timeout or { wait = timeout }
      check.fields("acquire", options, 1, ACQUIRE_OPTIONS)
      return take(check.wait("acquire", options.wait, 1, check.lock_wait_milliseconds),
        check_permits("acquire", n or 1, 2, permits), options.ttl and check.ttl("acquire", options.ttl, 1))
    end

    --- Acquires permits if they are free, without waiting.
    ---
    --- Returns `true` and a lock object for the permits, or `false, message, "refused"` if the permits are not free.
    ---
    --- ```lua
    --- local cpus = state.semaphore("cpus", 8)
    --- cpus.try_acquire(6)
    --- local ok, _, code = cpus.try_acquire(6)
    --- print(ok, code) --> false refused
    --- ```
    ---@param n? integer the number of permits (default: 1)
    ---@return boolean ok
    ---@return holdfast.Lock|string lock or message
    ---@return holdfast.Code? code
    function semaphore.try_acquire(n)
      return take(0, check_permits("try_acquire", n or 1, 1, permits))
    end

    --- Releases the permits of this client's most recent acquisition.
    ---
    --- Returns the same results as `state.unlock`.
    ---
    --- ```lua
    --- local cpus = state.semaphore("cpus", 8)
    --- cpus.acquire(10, 4)
    --- print(cpus.release()) --> true
    --- ```
    ---@return boolean ok
    ---@return string? message
    ---@return holdfast.Code? code
    function semaphore.release()
      return s.unlock(name)
    end

    return api.expose(conn, "semaphore", semaphore)
  end
end

return { bind = bind_semaphores }
