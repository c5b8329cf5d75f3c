--- state/jobs/outages.lua - decides whether an attempt has failed because of the cluster.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local job_link = require "state.session.job_link"
local loop = require "state.session.loop"
local stopping = require "state.jobs.stopping"

local POLL_MS = 500
local WAIT_MS_MAX = 30000 -- Then the worker turns to other jobs, which may need no space.
local UNCONFIRMED_MAX = 3 -- For one attempt. A job whose own requests always time out must become dead eventually.
local REMEMBERED_MAX = 1000

local outages = { WAIT_MS_MAX = WAIT_MS_MAX }

--- Sends a write that needs space, but changes nothing: no job has the ID auto-0, and no run has such a token.
---@param conn table
---@param kind "QUEUE"|"WORKFLOW"
---@param name string of a queue or run that the user may write
---@return boolean
function outages.rejects_writes(conn, kind, name)
  local words = kind == "QUEUE" and { "RETRY", name, "auto-0" } or { "CHECKPOINT", name, "1", "1", "" }
  local _, _, code = job_link.read(conn, kind, words)
  return job_link.is_temporary(code)
end

---@param conn table
---@param key string
---@return boolean
local function may_excuse_unconfirmed(conn, key)
  if not conn.excuses or conn.excuses.n >= REMEMBERED_MAX then
    conn.excuses = { n = 0, of = {} }
  end
  local excuses = conn.excuses
  excuses.n, excuses.of[key] = excuses.n + 1, (excuses.of[key] or 0) + 1
  return excuses.of[key] <= UNCONFIRMED_MAX
end

---@class holdfast.Evidence what has happened during an attempt
---@field n_unserved integer? `conn.n_unserved` when the attempt began
---@field command_code holdfast.Code? why the latest call of `execute` has failed

--- Is the cluster to blame for a failed attempt? It is if a request of the attempt was not served, or if a command has
--- failed or timed out while the cluster rejects writes.
---@param conn table
---@param evidence holdfast.Evidence
---@param kind "QUEUE"|"WORKFLOW"
---@param name string
---@param attempt_id string distinguishes the attempts of one queue or run
---@return boolean
function outages.excuse(conn, evidence, kind, name, attempt_id)
  local was_unserved = conn.n_unserved ~= evidence.n_unserved or evidence.command_code == "lost"
  if not was_unserved and evidence.command_code ~= "failed" and evidence.command_code ~= "timeout" then
    return false
  end
  return outages.rejects_writes(conn, kind, name) or was_unserved and may_excuse_unconfirmed(conn, name .. " " .. attempt_id)
end

--- Waits until the cluster accepts writes, so that the worker does not run job after job in vain.
---@param attempt holdfast.Attempt
---@return boolean has_ended false after WAIT_MS_MAX
function outages.await_end(attempt)
  local deadline = core.now_ms() + WAIT_MS_MAX
  while outages.rejects_writes(attempt.conn, "QUEUE", attempt.queue) do
    if core.now_ms() >= deadline or not attempt.owner.handle then
      return false
    elseif stopping.has_begun(attempt.stop) then -- The worker runs no further job.
      return true
    end
    loop.pause(attempt.conn, POLL_MS)
  end
  return true
end

return outages
