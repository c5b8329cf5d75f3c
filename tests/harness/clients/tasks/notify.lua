-- Calls a gateway at most twice per PERIOD, and not for an hour after two failures in a row. GATEWAY is "up" or "down".
local state = require "state"

local n_errors, failed_at = state.get("gateway:errors") or 0, state.get("gateway:failed_at")
if n_errors >= 2 and failed_at and os.time() - tonumber(failed_at) < 3600 then
  print("backing off")
  return
end
local quota = "gateway:sent:" .. os.getenv("PERIOD")
if (state.get(quota) or 0) >= 2 then
  print("over quota")
  return
end
print("calling the gateway")
if os.getenv("GATEWAY") == "up" then
  state.set("gateway:errors", 0)
  state.increment(quota)
else
  state.increment("gateway:errors")
  state.set("gateway:failed_at", os.time())
end
