--- state/sloth/ttls.lua - Sloth Runner passes a TTL as a bare number, which the client's own functions reject.
local _ENV = require "state.runtime.standard"()

local ttls = {}

---@param ttl any seconds, or the options of the client's function
---@return any options
function ttls.as_options(ttl)
  return type(ttl) == "number" and { ttl = ttl } or ttl
end

---@param sloth table receives the function
---@param conn table
function ttls.bind_try_lock(sloth, conn)
  function sloth.try_lock(name, ttl)
    return conn.functions.try_lock(name, ttls.as_options(ttl))
  end
end

return ttls
