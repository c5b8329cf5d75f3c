-- Applies each database migration once, however many workers start at the same time. No worker
-- continues past a migration until that migration has finished.
--
-- Usage: lua migrate_once.lua

local state = require("holdfast").connect({ timeout = 30 })

-- Replace this function with your migration. It runs again if its worker dies before the result is
-- recorded, so it should be idempotent.
local function apply(name)
  print("applying " .. name)
  return os.date("!%Y-%m-%dT%H:%M:%SZ")
end

for _, name in ipairs({ "001-create-users", "002-add-email" }) do
  local applied_at, ran = state.once("migration:" .. name, function()
    return apply(name)
  end)
  local worker = ran and "this worker" or "an earlier worker"
  print(string.format("%s was applied by %s at %s", name, worker, applied_at))
end
