--- state/semaphores.lua - locks that several may hold.
local core = require "state.core"
local check = require "state.check"
local locks = require "state.locks"

local format = string.format
local math_type = math.type
local bad_argument, check_lock_name, wait_milliseconds = check.bad_argument, check.lock_name, check.wait_milliseconds

local acquire, LOCK_TIMEOUT_DEFAULT = locks.acquire, locks.LOCK_TIMEOUT_DEFAULT

local PERMITS_MAX = 1000000
local OTHER_PERMITS_MS = 200 -- Longest pause before a lock with another number is asked for again.

local function check_permits(name, permits, n, max)
  if math_type(permits) ~= "integer" or permits < 1 or permits > max then
    bad_argument(n, name, format("1 to %d permits (integer) expected", max))
  end
  return permits
end

local function bind_semaphores(state, conn)
  ---@class holdfast.State
  local s = state

  ---@class holdfast.Semaphore
  ---@field acquire fun(timeout: number?, n: integer?): boolean, holdfast.Lock|string, holdfast.Code?
  ---@field try_acquire fun(n: integer?): boolean, holdfast.Lock|string, holdfast.Code?
  ---@field release fun(): boolean, string?, holdfast.Code?

  --- A lock that up to `permits` may hold at once. acquire waits up to timeout (30 seconds) for n permits (1) and gives
  --- a lock, try_acquire does not wait; release gives back what this client acquired last.
  ---@param name holdfast.Key
  ---@param permits integer the same for all who use this name; another number has to wait until the old one is out of use
  ---@return holdfast.Semaphore
  function s.semaphore(name, permits)
    local full = check_lock_name(conn, "semaphore", name)
    check_permits("semaphore", permits, 2, PERMITS_MAX)
    local semaphore = {}

    -- The server does not queue a request while the lock has a different number of permits, so the client polls.
    -- A request that may wait is "refused" for no other reason.
    local function take(wait_ms, n)
      local words = { "PERMITS", format("%d", n), "OF", format("%d", permits) }
      local deadline = core.now_ms() + wait_ms
      local ok, lock, code
      repeat
        local left = deadline - core.now_ms()
        ok, lock, code = acquire(conn, full, { wait_ms = left > 0 and left or 0, words = words, permits = permits })
        local other = code == "refused" and left > 0
        if other then
          core.pause(left < OTHER_PERMITS_MS and left or OTHER_PERMITS_MS)
        end
      until not other
      return ok, lock, code
    end

    function semaphore.acquire(timeout, n)
      local ms, why = wait_milliseconds(timeout or LOCK_TIMEOUT_DEFAULT)
      if not ms then
        bad_argument(1, "acquire", why)
      end
      return take(ms, check_permits("acquire", n or 1, 2, permits))
    end

    function semaphore.try_acquire(n)
      return take(0, check_permits("try_acquire", n or 1, 1, permits))
    end

    function semaphore.release()
      return s.unlock(name)
    end

    return semaphore
  end
end

return { bind = bind_semaphores }
