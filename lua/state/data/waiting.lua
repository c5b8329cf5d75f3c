--- state/data/waiting.lua - waiting for what a key holds.
-- A look reads the key, with its type; when that is not what is waited for, WAITFOR answers as soon as the key has a
-- newer version, and the next look follows. A node that is cut off from the others hears of no change: so one WAITFOR
-- lasts WAITFOR_MS_MAX at most, and the look behind it finds a node that hears.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local link = require "state.session.link"
local loop = require "state.session.loop"
local shutdown = require "state.loops.shutdown"

local type = type
local format = string.format
local bad_argument, check_key, wait_milliseconds = check.bad_argument, check.key, check.wait_milliseconds
local read_version, wait_read, holds = link.read_version, link.wait_read, link.holds

local WAITFOR_MS_MAX = 10000

-- The second argument of wait -> a function that says whether a value is the one; or nil and the reason
local function wanted(value)
  if type(value) == "function" then
    return function(found)
      return value(found)
    end
  end
  local bytes, kind = core.encode(value)
  if not bytes then
    return nil, value == nil and "value or function expected, got nil" or kind
  end
  return function(found, answer)
    return type(value) == "number" and found == value or holds(found, answer, bytes, kind)
  end
end

-- -> true when it is time for another look; or false, message, code
local function sleep_until_newer(conn, full, version, ms)
  local since = integers.text(version)
  local ok, message, code = lines.wait(conn, "key " .. since .. " " .. full, 1, core.now_ms() + ms, function(left)
    if left == 0 then
      return true
    end
    left = left < WAITFOR_MS_MAX and left or WAITFOR_MS_MAX
    return wait_read(conn, left, "WAITFOR", full, "VERSION", since, "TIMEOUT", format("%d", left))
  end)
  if not ok and code ~= "unavailable" then -- Whether the cluster is there at all, the look finds out.
    return false, message, code
  end
  return true
end

local function bind_waiting(state, conn)
  ---@class holdfast.State
  local s = state

  --- Waits until a key contains a given value, or a value that a predicate accepts. The cluster wakes the client when
  --- the key changes. If the key changes twice in quick succession, the client may see only the second value. Use
  --- `state.watch` to receive every change.
  ---
  --- Values are compared as in `state.compare_swap`, except that the integer 5 equals the float 5.0. A predicate
  --- runs in your process, once for each version that the
  --- client reads. It is never called for a missing key.
  ---
  --- Returns the value. Fails with `timeout` if the wait timed out.
  ---
  --- ```lua
  --- state.set("workers_ready", 5)
  --- print(state.wait("workers_ready", function(n) return n >= 3 end, 60)) --> 5
  --- local _, err = pcall(state.wait, "release", "done", { wait = 0.1 })
  --- print(err.code) --> timeout
  --- ```
  ---@param key holdfast.Key
  ---@param value_or_predicate holdfast.Value|fun(value: any): any the value to wait for, or a predicate
  ---@param timeout? number|{ wait: number? } seconds to wait; 0 checks once (default: 30)
  ---@return any value
  ---@return string? message
  ---@return holdfast.Code? code
  function s.wait(key, value_or_predicate, timeout)
    local full = check_key(conn, "wait", key)
    local is_it, reason = wanted(value_or_predicate)
    if not is_it then
      bad_argument(2, "wait", reason)
    end
    local ms = check.wait("wait", timeout, 3)
    local deadline, seen = core.now_ms() + ms, 0
    local function look()
      return read_version(conn, full)
    end
    while true do
      local ok, value, version, answer = link.patiently(conn, deadline, look)
      if not ok then
        return nil, value, version
      elseif value ~= nil and version ~= seen and is_it(value, answer) then
        return value
      end
      local left = deadline - core.now_ms()
      if left <= 0 then
        return nil, format("timeout waiting for the value of key '%s'", full:sub(#conn.prefix + 1)), "timeout"
      end
      seen = version
      local message, code
      ok, message, code = sleep_until_newer(conn, full, version, left)
      if not ok then
        return nil, message, code
      end
    end
  end

  --- Pauses the caller. With an event loop, other coroutines run meanwhile.
  ---
  --- Returns nothing. Fails with `stopped` in a [timer of an nginx worker that is exiting](../guides/nginx.md#reloads).
  --- The call sends no request.
  ---
  --- ```lua
  --- state.sleep(0.01)
  --- ```
  ---@param seconds number from 0 to 86,400
  ---@return nil
  ---@return string? message
  ---@return holdfast.Code? code
  function s.sleep(seconds)
    local ms, why = wait_milliseconds(seconds)
    if not ms then
      bad_argument(1, "sleep", why)
    end
    loop.idle(conn, ms)
    if shutdown.is_due() then
      return nil, shutdown.interrupt()
    end
  end
end

return { bind = bind_waiting }
