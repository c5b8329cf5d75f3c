-- Elects one scheduler among several workers. Each worker waits until it is the leader, schedules
-- a round of work every second, and resigns after ROUNDS rounds. If a leader dies, the next
-- candidate takes over. A leader that loses its lock exits with an error.
--
-- Usage: lua leader_election.lua [NAME [ROUNDS]]

local state = require("holdfast").connect({ timeout = 30 })
local name = arg[1] or "worker-1"
local rounds_left = tonumber(arg[2]) or 1

state.with_lock("scheduler", function(lock)
  print(name .. " is the leader in epoch " .. lock.token)
  repeat
    -- The cluster rejects this write if another worker has become the leader.
    local round = state.increment("scheduler:rounds")
    print(string.format("%s scheduled round %d", name, round))
    rounds_left = rounds_left - 1
  until rounds_left <= 0 or lock.wait_lost(1)
end, { wait = math.huge })
