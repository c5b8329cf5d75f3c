-- Counts a build and records its duration. Any number of workers can run this program at once
-- without losing an update.
--
-- Usage: lua counters.lua [SECONDS]

-- The client retries for up to 30 seconds during a failover, and applies each write only once.
local state = require("holdfast").connect({ timeout = 30 })
local seconds = assert(tonumber(arg[1] or 42), "SECONDS must be a number")

local total = assert(state.increment("builds:total"))

-- A daily counter that expires after a week. The transaction sets the value and the TTL together.
local daily_key = "builds:" .. os.date("!%Y-%m-%d")
local _, today = assert(state.transaction(function(tx)
  local count = tx.get(daily_key, 0) + 1
  tx.set(daily_key, count, 7 * 86400)
  return count
end))

local mean = assert(state.average("builds:seconds", seconds))
print(string.format("build %d (%d today); mean duration: %.1f s", total, today, mean))
