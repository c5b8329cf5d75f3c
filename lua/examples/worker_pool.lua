-- A pool of workers. Start it several times, and kill any of them: each job still counts exactly once.
-- Usage: lua worker_pool.lua [BATCH [JOBS]]
local state = require("holdfast").connect({ timeout = 30 })
local squares, batch = state.queue("squares"), arg[1] or "batch-1"

for i = 1, tonumber(arg[2] or 20) do
  squares.put(i, { id = batch .. "/" .. i }) -- The ID makes this idempotent, so every worker may submit the batch.
end
local counts = squares.work(function(job)
  local square = job.payload * job.payload -- Replace this line with your work. It can run twice for a job.
  job.complete(square, function(tx)
    tx.increment("jobs:sum", square)
    tx.increment("jobs:done")
  end)
end, { until_empty = true })
print("no jobs are left; this worker completed " .. counts.done)
