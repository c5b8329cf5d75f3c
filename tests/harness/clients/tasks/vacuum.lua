-- Enters a section as HOST, unless a key names another host as its owner.
local state = require "state"

local owner, host = state.get("vacuum:owner"), os.getenv("HOST")
if owner and owner ~= host then
  print("busy on " .. owner)
  return
end
state.set("vacuum:owner", host)
state.set("vacuum:begun_at", os.time())
print("vacuuming")
state.delete("vacuum:owner")
