-- Caches an expensive report for an hour. If several workers need the report at once, one computes
-- it and the others wait for the result.
--
-- Usage: lua cached_report.lua

local state = require("holdfast").connect({ timeout = 30 })

-- Replace this function with your computation. If it fails, nothing is stored.
local function build_report()
  print("computing the report")
  return { rows = 3, columns = { "name", "size" } }
end

local report = state.cached("report:sizes", 3600, build_report, { wait = 60 })
print(string.format("the report has %d rows and %d columns", report.rows, #report.columns))
