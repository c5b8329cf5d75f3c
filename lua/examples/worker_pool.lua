-- A pool of workers that share a set of jobs. Start this program several times. The first worker
-- submits the batch, and all workers process jobs until none is left.
--
-- A worker holds a job's lock while it works. If the worker dies, its lock is released and another
-- worker repeats the job. The result of each job is recorded exactly once.
--
-- Usage: lua worker_pool.lua [BATCH [JOBS]]

local state = require("holdfast").connect({ timeout = 30 })
local batch = arg[1] or "batch-1"
local job_count = tonumber((assert((arg[2] or "20"):match("^%d+$"), "JOBS must be an integer")))

local PENDING = "jobs:pending" -- A table that maps job IDs to their input.

local function submit_batch(tx)
  if tx.exists("jobs:submitted:" .. batch) then
    return
  end
  local pending = tx.get(PENDING, {})
  for i = 1, job_count do
    pending[batch .. "/" .. i] = i
  end
  tx.set(PENDING, pending)
  tx.set("jobs:submitted:" .. batch, true, 3600)
end

-- Replace this function with your work. It can run twice for a job, so it must be idempotent.
local function process(input)
  return input * input
end

-- Returns true if this worker completed the job.
local function run_job(id, lock)
  local input = assert(state.get(PENDING, {}))[id]
  if not input then
    return false -- Another worker has completed the job.
  end
  local result = process(input)

  -- Remove the job and record its result atomically, and only while the lock is held.
  assert(state.transaction(function(tx)
    local pending = tx.get(PENDING, {})
    pending[id] = nil
    tx.set(PENDING, pending)
    tx.increment("jobs:sum", result)
    tx.increment("jobs:done")
  end, { lock = lock }))
  return true
end

-- Runs the job under its lock. Waits up to `wait` seconds for the lock.
local function try_job(id, wait)
  local lock, message, code = state.hold("jobs:" .. id, { wait = wait })
  if code == "refused" or code == "timeout" then
    return false -- Another worker is processing the job.
  end
  assert(lock, message)
  local is_completed = run_job(id, lock) -- An error ends the program, which releases the lock.
  assert(lock.release())
  return is_completed
end

assert(state.transaction(submit_batch))
local completed, wait = 0, 0
repeat
  local pending, before = assert(state.get(PENDING, {})), completed
  for id in pairs(pending) do
    if try_job(id, wait) then
      completed = completed + 1
    end
  end
  wait = completed == before and 30 or 0 -- If all jobs were taken, wait for their workers.
until next(pending) == nil
print(string.format("no jobs are left; this worker completed %d", completed))
