--- state/sync/named_locks.lua - what the client knows about locks that belong to a name, which the option `owner` gives.
--
-- Such a lock is in no session, so its holds are in no `owner.held`. All holds of a client with the same token inherit the
-- fields of one lease. The client forgets the lease when neither the program nor `holds.remember` has those holds.
local _ENV = require "state.runtime.standard"()
local hold_news = require "state.session.hold_news"
local holds = require "state.session.holds"
local link = require "state.session.link"
local write_guards = require "state.session.write_guards"

---@class holdfast.NamedLease
---@field token integer
---@field lease_ms number
---@field until_ms number
---@field over? boolean the client has begun to free the lock
---@field releasing? boolean the same
---@field has_ended? boolean the same
---@field is_released? boolean the client has freed the lock

local named_locks = { NOT_HELD = "lock not held by this owner" }

---@param full string
---@param name string
---@return string
local function key_of(full, name)
  return #full .. " " .. full .. name
end

--- Makes a new hold an entry of its owner's lease.
---@param hold holdfast.Hold
function named_locks.add(hold)
  local leases, key = hold.owner.conn.named_leases, key_of(hold.full, hold.ask.owner_name)
  local lease = leases[key]
  if not lease or lease.token ~= hold.token or lease.over then
    lease = { token = hold.token, until_ms = 0 }
    leases[key] = lease
  end
  lease.lease_ms = hold.lease_ms
  hold.named, hold.lease_ms, hold.session = lease, nil, nil
  holds.remember(setmetatable(hold, { __index = lease }))
  hold_news.watch(hold)
end

--- Call this function before a request that frees the lock. Its objects are not alive from now on.
---@param lease? holdfast.NamedLease
function named_locks.give_up(lease)
  if lease then
    lease.over, lease.releasing, lease.has_ended = true, true, true
  end
end

--- Frees the lock if this owner holds it, whoever has acquired it. The call fails if a lock that this client has
--- acquired is gone, because the program may have relied on it until now.
---@param conn table
---@param full string
---@param name string
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function named_locks.unlock(conn, full, name)
  write_guards.check("write", "unlock with an owner") -- A replay could free a later hold of that owner.
  local unreleased, lease = holds.unreleased(conn, full, name), conn.named_leases[key_of(full, name)]
  named_locks.give_up(lease)
  local ok, released, code = link.write(conn, "LOCK", "RELEASE", full, "OWNER", name)
  if not ok then
    return false, released, code
  end
  local gone
  for _, hold in ipairs(unreleased) do
    gone = (released == 0 or hold.named ~= lease) and hold or gone -- The owner may have acquired the lock anew.
    named_locks.give_up(hold.named)
  end
  if gone then
    return false, ("lock '%s' was lost, or another client has released it"):format(gone.lock.name), "lost"
  elseif released == 0 then
    return false, named_locks.NOT_HELD
  elseif lease then
    lease.is_released = unreleased[1] ~= nil
  end
  return true
end

return named_locks
