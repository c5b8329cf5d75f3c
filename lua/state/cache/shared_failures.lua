--- state/cache/shared_failures.lua - passes a failure of a `cached` function to the callers that were waiting for its result.
--
-- The holder of the lock stores its failure in a key next to the cached one. Each caller notes that key's version at
-- its first read. A different version at a later read is a failure that happened during the call. No clocks are
-- compared.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local fences = require "state.session.fences"
local link = require "state.session.link"
local serial = require "state.cache.serial"

local TTL_MS = "60000" -- Each waiter must get the lock in this time. A later waiter runs the function itself.
local BYTES_MAX = 16 * 1024

local shared_failures = { SUFFIX = ":holdfast.failure" }

--- Ignores a failed write: the waiters then run the function themselves.
---@param conn table
---@param full string the cached key
---@param lock holdfast.Lock
---@param reason any a message, or whatever the function returned as its reason
---@param code? holdfast.Code
function shared_failures.publish(conn, full, lock, reason, code)
  local text, left_out = serial.encode(compat.pack(reason, code))
  if left_out or #text > BYTES_MAX then
    text = serial.encode(compat.pack(tostring(reason):sub(1, BYTES_MAX), code))
  end
  link.write(check.fenced(fences.without_blocks(conn), "cached", lock), "VSET", full .. shared_failures.SUFFIX, text, "TYPE", "str",
    "PX", TTL_MS)
end

---@param first? table the reply of VGET for the failure's key at the start of the call
---@param latest? table the same, now
---@return any reason nil if the function has not failed in between
---@return holdfast.Code? code
function shared_failures.between(first, latest)
  local is_new = latest and not (first and integers.text(first[3]) == integers.text(latest[3]))
  local values = latest and is_new and serial.decode(latest[1]) or {}
  return values[1], values[1] and (values[2] or "failed") -- A client of 0.6 stores no code for an error.
end

return shared_failures
