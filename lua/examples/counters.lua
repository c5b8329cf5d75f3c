-- Counts a build and records its duration. Any number of workers can run this program at once
-- without losing an update.
--
-- Usage: lua counters.lua [SECONDS]

-- The client retries for up to 30 seconds during a failover, and applies each write only once.
local state = require("holdfast").connect({ timeout = 30 })
local seconds = assert(tonumber(arg[1] or 42), "SECONDS must be a number")

local total = state.increment("builds:total")

-- A daily counter that expires a week after its first build.
local today = state.increment("builds:" .. os.date("!%Y-%m-%d"), 1, { ttl = 7 * 86400 })

local mean = state.average("builds:seconds", seconds)
print(string.format("build %d (%d today); mean duration: %.1f s", total, today, mean))
