-- Rolls out the version RELEASE, unless it is live already.
local state = require "state"

local live, wanted = state.get("shop:release") or "none", os.getenv("RELEASE")
if live == wanted then
  print(live .. " is live")
  return
end
print("rolling out " .. wanted .. " over " .. live)
state.set("shop:release", wanted)
state.set("shop:released_at", os.date())
