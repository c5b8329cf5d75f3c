-- Merges the shards if all three are finished.
local state = require "state"

local n_finished = state.get("shards:finished") or 0
if n_finished < 3 then
  print("waiting for " .. 3 - n_finished)
  return
end
state.set("merge", "begun")
print("merging")
