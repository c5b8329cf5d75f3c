-- Elects one scheduler among several workers. Each worker waits until it is the leader, schedules
-- one round of work and resigns. If a leader dies, the next candidate takes over.
--
-- Usage: lua leader_election.lua [NAME]

local state = require("holdfast").connect({ timeout = 30 })
local name = arg[1] or "worker-1"

local election = state.election("scheduler", name)
local _, leadership = election.campaign(60)
leadership.on_lost(function()
  io.stderr:write(name, " is no longer the leader\n")
end)

local leader, epoch = election.leader()
print(leader .. " is the leader in epoch " .. epoch)

-- A real scheduler would loop while election.is_leader() is true. The fence makes the cluster
-- reject the writes of a former leader that has not yet noticed its loss.
local round = state.increment("scheduler:rounds", 1, { lock = leadership })
print(string.format("%s scheduled round %d", name, round))

election.resign()
