--- state/sync/elections.lua - one of many leads, until it resigns or its session ends.
-- An election is a lock; who campaigns waits for it, in the order of arrival. Its token is the epoch. Who has won
-- writes its id beside the name, guarded by the token, so that an id is never that of an older leader.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local acquisition = require "state.sync.acquisition"
local api = require "state.session.api"
local check = require "state.session.check"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local holds = require "state.session.holds"
local link = require "state.session.link"
local lock_objects = require "state.sync.lock_objects"

local type = type
local check_lock_name, check_string = check.lock_name, check.string
local read_version, write = link.read_version, link.write
local acquire, lock_state, holder_name = acquisition.acquire, acquisition.lock_state, acquisition.holder_name

-- Where the leader's id stands. It is a key of the namespace like any other.
local function id_key(full)
  return full .. ":leader"
end

-- -> true; or false, message, code
local function write_id(conn, full, lock, id)
  local bytes, kind = core.encode({ id = id, epoch = lock.token })
  return write(check.fenced(fences.without_blocks(conn), "campaign", lock), "VSET", id_key(full), bytes, "TYPE", kind)
end

local function bind_elections(state, conn)
  ---@class holdfast.State
  local s = state

  --- Creates a candidate for a leader election. The election is a lock of the same name, and its fencing token is
  --- called the epoch. A leader remains the leader until it resigns or loses the lock. The leader's `id` is stored
  --- in the key `NAME:leader`.
  ---
  --- Returns an election object. The call sends no request.
  ---
  --- ```lua
  --- local election = state.election("scheduler", "worker-1")
  --- election.campaign(60)
  --- print((election.leader())) --> worker-1
  --- election.resign()
  --- ```
  ---@param name holdfast.Key
  ---@param id? string the name that others see for this candidate (default: host name and process ID)
  ---@return holdfast.Election
  function s.election(name, id)
    local full = check_lock_name(conn, "election", name)
    id = id ~= nil and check_string("election", id, 2) or nil
    ---@class holdfast.Election
    local election = {}
    local mine

    --- Waits until this candidate is the leader. Candidates win in the order in which they campaigned. If this
    --- candidate is already the leader, the call returns immediately.
    ---
    --- Returns `true` and a lock object, whose `wait_lost` and `on_lost` report the end of the leadership. Pass the object
    --- as the option `lock` to fence the leader's writes. Fails with `timeout` if the wait timed out.
    ---
    --- ```lua
    --- local _, leadership = state.election("scheduler").campaign(60)
    --- print(state.set("schedule", { "backup" }, { lock = leadership })) --> true
    --- ```
    ---@param timeout? number|{ wait: number? } seconds to wait, or `math.huge` for no deadline (default: 30)
    ---@return boolean ok
    ---@return holdfast.Lock|string lock or message
    ---@return holdfast.Code? code
    function election.campaign(timeout)
      local ms = check.wait("campaign", timeout, 1, check.lock_wait_milliseconds)
      if mine and mine.alive() then
        return true, mine
      end
      local ok, lock, code = acquire(conn, full, { wait_ms = ms, words = {} })
      if not ok then
        return false, lock, code
      end
      local message
      if id then
        ok, message, code = errors.protect(function()
          return write_id(conn, full, lock, id)
        end, function()
          lock_objects.release(lock)
        end)
      end
      if ok and not lock.alive() then
        ok, message, code = false, acquisition.EXPIRED .. lock.name, "lost"
      end
      if not ok then
        lock_objects.release(lock)
        return false, message, code
      end
      mine = lock
      return true, lock
    end

    --- Gives up the leadership, so that the next candidate becomes the leader.
    ---
    --- Returns the same results as `state.unlock`.
    ---
    --- ```lua
    --- local election = state.election("scheduler")
    --- election.campaign()
    --- print(election.resign()) --> true
    --- ```
    ---@return boolean ok
    ---@return string? message
    ---@return holdfast.Code? code
    function election.resign()
      if not mine then
        return false, holds.NOT_HELD
      end
      local lock = mine
      mine = nil
      return lock_objects.release(lock)
    end

    --- Reads the current leader from the cluster. A client can call this function without campaigning. Until a new
    --- leader has stored its `id`, the call reports the name of the leader's session instead.
    ---
    --- Returns the leader's `id` and epoch. If there is no leader, returns `nil`.
    ---
    --- ```lua
    --- print(state.election("scheduler").leader()) --> nil
    --- ```
    ---@return string? id
    ---@return integer|string|nil epoch or message
    ---@return holdfast.Code? code
    function election.leader()
      local holder, message, code = lock_state(conn, full)
      if holder == nil then
        return nil, message, code
      elseif not holder then
        return nil
      end
      local ok, told, why = read_version(conn, id_key(full))
      if not ok then
        return nil, told, why
      elseif type(told) == "table" and told.epoch == holder.token then
        return told.id, holder.token
      end
      return holder_name(holder), holder.token -- It has not said its id, or not yet.
    end

    --- Checks whether this candidate is certainly still the leader. Like `lock.alive`, the call sends no request.
    ---
    --- Returns `true` or `false`.
    ---
    --- ```lua
    --- local election = state.election("scheduler")
    --- election.campaign()
    --- print(election.is_leader()) --> true
    --- ```
    ---@return boolean is_leader
    function election.is_leader()
      return mine ~= nil and mine.alive()
    end

    --- Reports the epoch of this candidate's leadership. Each leader has a higher epoch than all earlier leaders. The
    --- call sends no request.
    ---
    --- Returns the epoch, or nil if `election.is_leader()` is false.
    ---
    --- ```lua
    --- local election = state.election("scheduler")
    --- local _, leadership = election.campaign()
    --- print(election.epoch() == leadership.token) --> true
    --- ```
    ---@return integer? epoch
    function election.epoch()
      return election.is_leader() and mine.token or nil
    end

    return api.expose(conn, "election", election)
  end
end

return { bind = bind_elections }
