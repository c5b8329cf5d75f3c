--- lua_client.lua - the measurements of lua_client.py in one runtime.
-- Each line of the input is "CASE CALL COUNT". The program makes that many calls, and then prints "done". The caller
-- measures the time, because Lua has no precise clock.
local holdfast = require "holdfast"

local LOCKS, VALUE = 300, string.rep("v", 100)

local function client_holding(kind, options, on_lost)
  local client = holdfast.connect({ timeout = 60, session_ttl = 600 })
  for i = 1, kind and LOCKS or 0 do
    local _, lock = assert(client.try_lock(kind .. i, options))
    if on_lost then
      lock.on_lost(on_lost)
    end
  end
  return client
end

-- Each case returns an object with the functions get and set.
local CASES = {
  none = client_holding,
  plain = function() return client_holding("plain") end,
  leased = function() return client_holding("leased", { ttl = 600 }) end,
  on_lost = function() return client_holding("on_lost", nil, error) end,
  redis = function()
    local host, port = os.getenv("HOLDFAST_NODES"):match("^([^:]+):(%d+)")
    local redis = require("redis").connect(host, tonumber(port))
    return {
      get = function(key) return redis:get(key) end,
      set = function(key, value) return redis:set(key, value) end,
    }
  end,
}

local CALLS = {
  get = function(client) return client.get("key") == VALUE end,
  set = function(client) return client.set("key", VALUE) end,
}

assert(holdfast._TRANSPORT == arg[1], "the module uses the transport " .. holdfast._TRANSPORT)
local clients = {}
for line in io.stdin:lines() do
  local case, call, count = line:match("(%S+) (%S+) (%d+)")
  clients[case] = clients[case] or CASES[case]()
  local client, run = clients[case], CALLS[call]
  for _ = 1, tonumber(count) do
    assert(run(client))
  end
  io.stdout:write("done\n")
  io.stdout:flush()
end
