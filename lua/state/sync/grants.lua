--- state/sync/grants.lua - requests a lock, and renews a grant whose reply came late.
--
-- The server counts a lease from the grant. The client only knows that the grant came after its request was sent, so it
-- counts from the request: its deadline is never later than the server's. After a wait, a failover or a pause, that
-- deadline may be far too early, or the grant may really have expired. The client then repeats the request with
-- REENTRANT, which restarts the lease and renews the session, and releases the extra entry. If the grant has expired,
-- the same request joins the queue again for the rest of the wait.
--
-- Requests go straight to the owner. Through link.lua they could run on_lost callbacks, or give back the very grant
-- that is being renewed, because it is not in owner.held yet.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local loop = require "state.session.loop"
local owners = require "state.session.owners"

local format, sub = string.format, string.sub
local insert, unpack = table.insert, compat.unpack
local floor, max, min = math.floor, math.max, math.min

local ROUNDS_MAX = 6 -- Requests for one lock. Only a lease shorter than a few commits needs them all.
local LATE_MS = 50 -- A grant is renewed when this much of its lease, or a tenth, may have passed.
local REQUEUE_PAUSE_MS = 100 -- Upper bound of the random pause before a request with a new session.
local REJECTIONS_MAX = 10 -- Requests that end in an unexplained ERR before that error is returned.
local REJECTION_PAUSE_MS = 10 -- Upper bound of the random pause after such a request.

-- -> true, token or nil; or false, message, code
local function request(owner, full, ask, wait_ms, is_renewal)
  local words = { unpack(ask.words) }
  if is_renewal and not ask.reentrant then
    insert(words, "REENTRANT")
  end
  if ask.ttl_ms then
    insert(words, "TTL")
    insert(words, ask.ttl_ms)
  end
  if wait_ms > 0 then
    insert(words, "WAIT")
    insert(words, format("%d", wait_ms))
    if owner.handle and not owner.held[full] and not loop.yields(owner.conn) then
      owner.handle:on_interrupt("LOCK", "RELEASE", full, "-")
    end
  end
  return owners.send(owner, "wait", wait_ms, "LOCK", "ACQUIRE", full, "-", unpack(words))
end

-- As request, until `deadline`. A session that has ended holds nothing and has left the queue, so the request is
-- repeated with a new session. An outage does not end the wait. -> when the last request was sent, and its results
local function request_until(owner, full, ask, deadline, is_renewal)
  local sessions_lost = owner.handle and owner.handle:sessions_lost()
  while true do
    local sent_ms = core.now_ms()
    local wait_ms = max(deadline - sent_ms, 0)
    local ok, token, code = request(owner, full, ask, wait_ms, is_renewal)
    local has_ended = owner.handle and owner.handle:session() == 0 and owner.handle:sessions_lost() > sessions_lost
    if wait_ms > 0 and has_ended and (code == "unknown" or code == "unavailable") then
      loop.pause(owner.conn, REQUEUE_PAUSE_MS)
    elseif code ~= "unavailable" or not owners.await_node(owner, deadline) then
      return sent_ms, ok, token, code
    end
  end
end

-- LOCK ACQUIRE reports a different number of permits with the generic code ERR. This function asks LOCK INFO whether
-- that was the cause of `reply`. A plain lock has 0 permits.
---@param owner holdfast.Owner
---@param full string
---@param ask table
---@param reply string
---@return string? message nil if the lock is now free or has the requested number of permits
---@return holdfast.Code? code
local function explain_rejection(owner, full, ask, reply)
  local ok, info, code = owners.send(owner, "read", "LOCK", "INFO", full)
  if code == "denied" then
    return reply, "refused" -- This user cannot check, so assume the usual cause.
  elseif not ok then
    return code == "protocol" and reply or info, code
  end
  local wanted = ask.permits or 0
  for i = 1, info and #info or 0, 2 do
    if info[i] == "permits" and info[i + 1] ~= wanted then
      return format("lock '%s' is in use with another number of permits: %d (requested: %d; a plain lock has 0)",
        sub(full, #owner.conn.prefix + 1), info[i + 1], wanted), "refused"
    end
  end
end

-- As request_until, but a different number of permits is "refused". The lock may be freed between the ERR and LOCK
-- INFO, so an unexplained ERR is retried. The random pause keeps the retries out of step with the other holder.
---@param owner holdfast.Owner
---@param full string
---@param ask table
---@param deadline integer
---@param is_renewal boolean
---@return integer sent_ms
---@return boolean ok
---@return integer|string|nil token or message
---@return holdfast.Code? code
local function request_explained(owner, full, ask, deadline, is_renewal)
  local rejections = 0
  while true do
    local sent_ms, ok, reply, code = request_until(owner, full, ask, deadline, is_renewal)
    if code ~= "protocol" or sub(reply, 1, 4) ~= "ERR " then
      return sent_ms, ok, reply, code
    end
    local message, cause = explain_rejection(owner, full, ask, reply)
    rejections = rejections + 1
    if message or rejections == REJECTIONS_MAX then
      return sent_ms, false, message or reply, cause or code
    end
    loop.pause(owner.conn, REJECTION_PAUSE_MS)
  end
end

-- Releases one entry of a hold. -> false if the cluster reports that the hold is gone
local function leave(owner, full, token, outcome)
  local ok, released = owners.send(owner, "write", "LOCK", "RELEASE", full, "-", "TOKEN", integers.text(token))
  outcome.in_doubt = outcome.in_doubt or not ok
  return not ok or released > 0
end

-- A renewal takes two commits itself, so it may use more of the lease than a first grant.
local function is_late(owner, grant)
  if not owner.handle or not owner.handle:alive(grant.session, floor(owner.conn.options.session_ttl_ms / 2)) then
    return true
  elseif not grant.lease_ms then
    return false
  end
  local allowed_ms = grant.is_renewed and floor(grant.lease_ms / 4) or min(floor(grant.lease_ms / 10), LATE_MS)
  return core.now_ms() - grant.sent_ms > allowed_ms
end

-- `new` is the reply to the renewal of `old`. -> the grant that the session now has, or nil
local function after_renewal(owner, full, old, new, outcome)
  if new.session ~= old.session or integers.less(old.token, new.token) then
    return new -- The old grant had expired.
  end
  local is_held = leave(owner, full, new.token, outcome)
  if new.token == old.token then
    new.is_renewed = true
    return is_held and new or nil
  elseif not old.lease_ms then
    return old -- The request entered an older shared hold or permit, but it renewed the session all the same.
  end
  leave(owner, full, old.token, outcome) -- REENTRANT cannot reach a second shared hold, so request a new one.
  return nil
end

---@class holdfast.Grant
---@field token integer
---@field session integer
---@field sent_ms integer the server's lease began no earlier than this
---@field lease_ms integer? nil: no lease

-- `lease_of(token)` returns the lease of a hold in milliseconds, or nil. The outcome has
--   grant          the holdfast.Grant; it may have expired already if the lease is very short
--   message, code  instead of a grant if a request failed; neither if the lock was not free in time
--   in_doubt       true if the session may have a hold or a place in the queue besides the grant
local function obtain(owner, full, ask, wait_ms, lease_of)
  local deadline = core.now_ms() + wait_ms
  local outcome, grant = {}, nil
  for _ = 1, ROUNDS_MAX do
    local sent_ms, ok, token, code = request_explained(owner, full, ask, deadline, grant ~= nil)
    if not ok then
      outcome.message, outcome.code = token, code
      outcome.in_doubt = outcome.in_doubt or grant ~= nil or code == "unknown"
      return outcome
    elseif not token then
      return outcome
    end
    local session = owner.handle and owner.handle:session() or 0
    local new = { token = token, session = session, sent_ms = sent_ms, lease_ms = lease_of(token) }
    if grant then
      new = after_renewal(owner, full, grant, new, outcome)
    end
    grant = new
    if grant and not is_late(owner, grant) then
      break
    end
  end
  outcome.grant = grant
  return outcome
end

return { obtain = obtain }
