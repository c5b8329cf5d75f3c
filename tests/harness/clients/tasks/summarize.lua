-- Computes a summary, and keeps it for a day.
local state = require "state"

local summary = state.get("summary")
if not summary then
  print("computing")
  summary = "12 rows"
  state.set_with_ttl("summary", summary, 24 * 3600)
end
print(summary)
