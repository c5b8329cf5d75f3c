-- Reports that the shard SHARD is finished. merge.lua waits for three shards.
local state = require "state"

local rank = state.increment("shards:finished") or 1
state.set("shards:" .. os.getenv("SHARD"), "finished")
print("finished as number " .. rank)
