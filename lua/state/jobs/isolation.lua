--- state/jobs/isolation.lua - runs a job alone in its process if its previous attempt was lost with its worker.
--
-- Such a job is a suspect: it may have crashed the process, or may only have run alongside the job that did. Each worker in
-- an event loop has a seat. The worker that takes a suspect claims the process, and the other workers finish their jobs and
-- park. A worker holds no job while it waits, so waiting costs no attempt even if the process crashes meanwhile.
--
-- A job may depend on another job that only this process serves. To avoid a deadlock, a job is exempt from isolation once it
-- has blocked on the cluster for BLOCKED_MS, and a claim lasts for CLAIM_MS at most.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local attempts = require "state.jobs.attempts"
local job_link = require "state.session.job_link"
local loop = require "state.session.loop"
local running = require "state.process.running"
local stopping = require "state.jobs.stopping"

local next = next

local BLOCKED_MS = 5000
local CLAIM_MS = 300000 -- Of waiting for the running jobs, and then again of each job that runs alone.
local HOLD_MS_MAX = 1000 -- A worker keeps its suspect for this long while idle workers park.
local POLL_MS, ASK_MS = 20, 1000
local TAKES_MAX = 16 -- Under one claim, because other jobs may precede the released suspect.

---@class holdfast.Seat
---@field conn table
---@field thread holdfast.Task
---@field stop holdfast.Stop
---@field state "parked"|"taking"|"running"|"exempt"

---@class holdfast.Claim
---@field seat holdfast.Seat
---@field queue string of the suspect
---@field id string
---@field deadline_ms number
---@field n_takes integer
---@field ends_with_job? boolean the running job is a suspect

local isolation = {}

local seats = setmetatable({}, { __mode = "k" })
local process = {} ---@type { claim: holdfast.Claim? }

---@param conn table
---@param thread holdfast.Task
---@param stop holdfast.Stop
---@return holdfast.Seat
function isolation.join(conn, thread, stop)
  local seat = { conn = conn, thread = thread, stop = stop, state = "parked" }
  seats[seat] = true
  return seat
end

---@param seat holdfast.Seat
---@return holdfast.Claim?
local function own_claim(seat)
  local claim = process.claim
  return claim and claim.seat == seat and claim or nil
end

---@param seat holdfast.Seat
function isolation.leave(seat)
  seats[seat] = nil
  if own_claim(seat) then
    process.claim = nil
  end
end

--- Exempts the jobs that have blocked or run for too long, and ends a claim that they would make useless.
---@param claim holdfast.Claim
local function review(claim)
  local now_ms = core.now_ms()
  local has_expired = now_ms >= claim.deadline_ms
  for seat in next, seats, nil do
    if seat.state == "running" and (has_expired or now_ms - (loop.waiting_since(seat.thread) or now_ms) >= BLOCKED_MS)
      or seat.state == "taking" and has_expired then
      seat.state = "exempt"
    end
  end
  if has_expired or claim.seat.state == "exempt" then
    process.claim = nil
  end
end

--- Must this worker refrain from taking and starting jobs?
---@param seat holdfast.Seat?
---@return boolean
function isolation.excludes(seat)
  if seat and running.has_survivors() then
    return true
  elseif not seat or not process.claim then
    return false
  end
  review(process.claim)
  return process.claim ~= nil and process.claim.seat ~= seat
end

--- May a worker that has a seat take its next job in the commit that completes a job?
---@return boolean
function isolation.allows_next()
  return not process.claim
end

---@param seat holdfast.Seat
---@param state string
---@return boolean
local function has_neighbor(seat, state)
  for other in next, seats, nil do
    if other ~= seat and other.state == state then
      return true
    end
  end
  return false
end

---@param seat holdfast.Seat
---@return boolean
local function is_alone(seat)
  return not has_neighbor(seat, "running") and not has_neighbor(seat, "taking")
end

--- Ends the claim if its suspect no longer waits, as when another process runs it.
---@param claim holdfast.Claim
local function confirm(claim)
  local ok, reply = job_link.read(claim.seat.conn, "QUEUE", "GET", claim.queue, claim.id, "BRIEF")
  if process.claim == claim and (not ok or job_link.fields(reply or {}).state ~= "waiting") then
    process.claim = nil
  end
end

--- Parks a worker that holds no job, until it may take one or must stop.
---@param seat holdfast.Seat
---@return string? queue the only queue that the worker may take from, because it has a claim
function isolation.await_turn(seat)
  seat.state = "parked"
  local ask_ms = process.claim and core.now_ms() + ASK_MS
  while not stopping.has_begun(seat.stop) and (isolation.excludes(seat) or own_claim(seat) and not is_alone(seat)) do
    loop.sleep(seat.conn, POLL_MS)
    if own_claim(seat) and core.now_ms() >= ask_ms then
      confirm(process.claim)
      ask_ms = core.now_ms() + ASK_MS
    end
  end
  seat.state = "taking"
  local claim = own_claim(seat)
  if claim and claim.n_takes == TAKES_MAX then
    process.claim = nil
  elseif claim then
    claim.n_takes = claim.n_takes + 1
    confirm(claim)
  end
  return claim and own_claim(seat) and claim.queue or nil
end

--- The wait uses up the attempt's timeout, so it is short.
---@param seat holdfast.Seat
---@param attempt holdfast.Attempt
local function await_idle_neighbors(seat, attempt)
  local until_ms = attempt.taken_ms + math.min(HOLD_MS_MAX, (attempt.fields.timeout or math.huge) / 20)
  while not has_neighbor(seat, "running") and has_neighbor(seat, "taking") and core.now_ms() < until_ms do
    loop.sleep(seat.conn, POLL_MS)
  end
end

--- May the worker start this job now? If not, the worker must release the job and call `await_turn`.
---@param seat holdfast.Seat
---@param attempt holdfast.Attempt
---@return boolean
function isolation.admit(seat, attempt)
  seat.state = "taking"
  local is_suspect = not isolation.excludes(seat) and attempts.follows_loss(attempt)
  if isolation.excludes(seat) then
    return false
  elseif is_suspect and not process.claim then
    process.claim = { seat = seat, queue = attempt.queue, id = attempt.id, deadline_ms = core.now_ms() + CLAIM_MS, n_takes = 0 }
  end
  local claim = process.claim
  if claim then
    await_idle_neighbors(seat, attempt)
    if not is_alone(seat) then
      return false
    end
    claim.deadline_ms, claim.ends_with_job = core.now_ms() + CLAIM_MS, is_suspect
  end
  seat.state = "running"
  return true
end

--- Call this function when an admitted job has ended.
---@param seat holdfast.Seat
function isolation.finish(seat)
  local claim = own_claim(seat)
  if claim and claim.ends_with_job then
    process.claim = nil
  end
end

return isolation
