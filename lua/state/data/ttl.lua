--- state/data/ttl.lua - time to live.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local link = require "state.session.link"

local type = type
local check_key, check_ttl = check.key, check.ttl
local read, write = link.read, link.write

local function bind_ttl(state, conn)
  ---@class holdfast.State
  local s = state

  -- PERSIST answers 0 both for a key without TTL and for none at all.
  local function persist(through, full)
    local ok, done, code = write(through, "PERSIST", full)
    if ok and done == 0 then
      ok, done, code = read(conn, "EXISTS", full)
    end
    return ok, done, code
  end

  --- Sets or removes the TTL of an existing key.
  ---
  --- Returns `true`. For a missing key, returns `false` and a message.
  ---
  --- ```lua
  --- state.set("upload:7", "partial")
  --- print(state.set_ttl("upload:7", 600)) --> true
  --- print(state.set_ttl("upload:8", 600)) --> false key not found: upload:8
  --- ```
  ---@param key holdfast.Key
  ---@param ttl number|{ ttl: number, lock: holdfast.Lock? } seconds from now until the key expires; 0 removes the TTL
  ---@param fence? holdfast.Fence
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.set_ttl(key, ttl, fence)
    local full = check_key(conn, "set_ttl", key)
    local seconds, through = check.ttl_and_fence(conn, "set_ttl", ttl, fence, 2)
    local ok, done, code
    if type(seconds) == "number" and seconds < 0 then
      check.bad_argument(2, "set_ttl", check.invalid("0 or more seconds", seconds) .. "; pass 0 to remove the TTL, or call delete")
    elseif seconds == 0 then
      ok, done, code = persist(through, full)
    else
      local ms = check_ttl("set_ttl", seconds, 2)
      ok, done, code = write(through, "PEXPIRE", full, ms)
    end
    if not ok then
      return false, done, code
    elseif done == 0 then
      return false, "key not found: " .. key
    end
    return true
  end

  --- Reads the remaining TTL of a key.
  ---
  --- Returns the seconds left as a float, -1 if the key has no TTL, or -2 if the key is missing.
  ---
  --- ```lua
  --- state.set("upload:7", "partial", { ttl = 600 })
  --- print(state.get_ttl("upload:7") > 0) --> true
  --- print(state.get_ttl("upload:8")) --> -2
  --- ```
  ---@param key holdfast.Key
  ---@return number? seconds
  ---@return string? message
  ---@return holdfast.Code? code
  function s.get_ttl(key)
    local ok, ms, code = read(conn, "PTTL", check_key(conn, "get_ttl", key))
    if not ok then
      return nil, ms, code
    elseif ms < 0 then
      return ms
    end
    return ms / 1000
  end

  --- Alias: use `state.get_ttl`.
  ---
  --- ```lua
  --- print(state.ttl("upload:8")) --> -2
  --- ```
  s.ttl = s.get_ttl
end

return { bind = bind_ttl }
