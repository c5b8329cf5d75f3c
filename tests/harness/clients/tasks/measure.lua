-- Counts a build, and adds its SECONDS to a moving average.
local state = require "state"

state.increment("builds")
local seconds = tonumber(os.getenv("SECONDS"))
local mean = ((state.get("builds:mean") or seconds) + seconds) / 2
state.set("builds:mean", mean)
print(("mean: %.2f s"):format(mean))
