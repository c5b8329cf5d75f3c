--- state/session/holds.lua - what the client knows about the locks of one session: which it holds, may hold, and has lost.
--
-- `owner.doubts` lists the names under which the session may hold more than `owner.held` shows: a request has an unknown
-- outcome, a release failed, or a lock expired by our clock first. The value is the shortest lease of those holds.
-- A key can also be a table, which describes a request that nobody waits for any more: see `add_stray`.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local hold_news = require "state.session.hold_news"
local integers = require "state.runtime.integers"
local owners = require "state.session.owners"
local threads = require "state.runtime.threads"

local ipairs, next = ipairs, next
local insert, min, remove = table.insert, math.min, table.remove
local INFINITY = compat.INFINITY

---@class holdfast.Hold
---@field owner holdfast.Owner
---@field lock holdfast.Lock the object that the program has
---@field full string the name with the namespace
---@field token integer
---@field session? integer nil if the lock belongs to a name
---@field sessions_lost? integer the handle's count at the grant
---@field named? holdfast.NamedLease of a lock that belongs to a name; `owner` is then the client's main one
---@field entry? string[] of a lock that belongs to a name, until the entry has been left: see `add_stray`
---@field ask table the request
---@field lease_ms? number
---@field until_ms? number the end of the lease by our clock
---@field on_lost function[]
---@field number? integer `holds.n_added` after this hold was added
---@field pinned? boolean a function is running under the lock
---@field releasing? boolean
---@field has_ended? boolean the program has ended the hold, so a later loss is not reported
---@field over? boolean the lock is no longer alive
---@field is_revoked? boolean the cluster has reported the end of the hold
---@field is_released? boolean the program has released the lock while it was held
---@field is_reported? boolean `lock.alive`, `lock.extend` or an on_lost callback has reported the loss to the program
---@field dropped? boolean the lock is no longer in `owner.held`

local holds = { NOT_HELD = "lock not held by this session", LOST = "lock '%s' was lost before it was released", n_added = 0 }

local UNRELEASED_MAX = 1000 -- A program may let any number of leases expire, and never release them.
local SESSION_INFO_LOCKS = 18 -- The reply is an array of names and values.
local MAIN_THREAD = {}
local task_of = setmetatable({}, { __mode = "kv" }) -- The task that has acquired a hold, for all clients.

---@param owner holdfast.Owner
---@param full string
---@param lease_ms? number
function holds.add_doubt(owner, full, lease_ms)
  owner.doubts[full] = min(owner.doubts[full] or INFINITY, lease_ms or INFINITY)
end

--- Notes a request that the cluster may still have, queued or granted. Unlike a hold in doubt, it can be canceled while the
--- session has other holds of the lock.
---@param owner holdfast.Owner
---@param full string
---@param token? integer|false nil if no reply has arrived; false if only the entry remains
---@param entry? string[] for a lock that belongs to a name: the arguments of LOCK RELEASE that leave the request's entry
function holds.add_stray(owner, full, token, entry)
  owner.doubts[{ full = full, token = token, entry = entry }] = INFINITY
end

--- Asks the cluster for this session's requests and holds of a lock that are unknown to the program.
---@param owner holdfast.Owner
---@param full string
---@return boolean ok
---@return any tokens or message
---@return holdfast.Code? code
local function find_strays(owner, full)
  local ok, info, code = owners.send(owner, "read", "LOCK", "INFO", full)
  if not ok then
    return false, info, code
  end
  local is_known, tokens = {}, {}
  for _, hold in ipairs(owner.held[full] or {}) do
    is_known[integers.text(hold.token)] = true
  end
  local handle = owner.handle
  for _, parties in ipairs(info and handle and { info[6], info[8] } or {}) do
    for _, party in ipairs(parties) do
      local session, token = party[2], party[6]
      local is_stray = session ~= 0 and session == assert(handle):session() and not is_known[integers.text(token)]
      tokens[#tokens + 1] = is_stray and token or nil
    end
  end
  return true, tokens
end

--- Only an outage keeps the doubt. A user may lack the permission for LOCK CANCEL.
---@param owner holdfast.Owner
---@param stray { full: string, token: integer|false|nil, entry: string[]? }
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function cancel(owner, stray)
  local ok, reply, code = true, { stray.token or nil }, nil
  if stray.token == nil then
    ok, reply, code = find_strays(owner, stray.full)
  end
  for _, token in ipairs(ok and reply or {}) do
    if ok then
      ok, reply, code = owners.send(owner, "write", "LOCK", "CANCEL", stray.full, "-", "TOKEN", integers.text(token))
    end
  end
  if stray.entry and code ~= "unavailable" and code ~= "unknown" then
    reply, code = select(2, owners.send(owner, "write", "LOCK", "RELEASE", stray.entry))
  end
  if code == "unavailable" or code == "unknown" then
    return false, reply --[[@as string]], code
  end
  owner.doubts[stray] = nil
  return true
end

--- Releases the holds in doubt, but only while `owner.held` has no lock of this name: the release names no token. For the
--- same reason it bypasses link.lua, where an on_lost callback could take the lock just before the request is sent, and
--- another coroutine must not call it for the owner.
---@param owner holdfast.Owner
---@param full string
---@return boolean ok true if the session had such a hold
---@return string? message
---@return holdfast.Code? code
function holds.give_back(owner, full)
  local given = false
  while owner.handle and owner.doubts[full] and not owner.held[full] do
    local ok, released, code = owners.send(owner, "write", "LOCK", "RELEASE", full, "-")
    if not ok then
      return false, released, code
    elseif released > 0 then
      given = true
    else
      owner.doubts[full] = nil
    end
  end
  if not given then
    return false, holds.NOT_HELD, "lost"
  end
  return true
end

--- Runs before each acquisition, and after each reply. Stops at the first failure, because the others would fail too.
---@param owner holdfast.Owner
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function holds.settle_doubts(owner)
  local doubts = {}
  for _, doubt in ipairs(threads.members(owner.doubts)) do
    insert(doubts, type(doubt) == "table" and #doubts + 1 or 1, doubt) -- After a write, no older request can arrive.
  end
  for _, doubt in ipairs(doubts) do
    local _, message, code = (type(doubt) == "table" and cancel or holds.give_back)(owner, doubt)
    if code and code ~= "lost" then
      return false, message, code
    end
  end
  return true
end

--- `owner.watch` summarizes the holds, so that a request need not check each of them: their `session`, the earliest end
--- of a lease (`until_ms`), and whether any has an on_lost callback. Call this function after a change to a hold.
---@param hold holdfast.Hold
function holds.watch(hold)
  if hold.named then
    hold.owner.conn.named_watch[hold] = hold.on_lost[1] and true
    return
  end
  local watch = hold.owner.watch
  if watch.session == nil then
    watch.session = hold.session
  elseif watch.session ~= hold.session then
    watch.session = false -- No session matches, so the next request checks each hold.
  end
  watch.until_ms = min(watch.until_ms or INFINITY, hold.is_revoked and 0 or hold.until_ms or INFINITY)
  watch.has_callbacks = watch.has_callbacks or hold.on_lost[1] ~= nil
end

--- Records whether the running task relies on the hold, for `holds.find_newer`.
---@param hold holdfast.Hold
---@param relies boolean
function holds.note_task(hold, relies)
  holds.n_added = holds.n_added + 1
  hold.number, task_of[hold] = holds.n_added, relies and (threads.task(true) or MAIN_THREAD) or nil
end

--- Has another coroutine acquired this hold, and yielded since?
---@param hold holdfast.Hold
---@return boolean
function holds.is_of_suspended_task(hold)
  local task = task_of[hold]
  return type(task) == "thread" and task ~= threads.current() and coroutine.status(task) == "suspended"
end

---@param hold holdfast.Hold
function holds.add(hold)
  local owner = hold.owner
  local held = owner.held[hold.full] or {}
  held[#held + 1] = hold
  owner.held[hold.full], owner.n_held = held, owner.n_held + 1
  holds.note_task(hold, true)
  holds.watch(hold)
  hold_news.watch(hold)
end

--- Forgets a hold.
---@param hold holdfast.Hold
function holds.drop(hold)
  local owner = hold.owner
  local held = owner.held[hold.full] or {}
  hold.over, hold.dropped, task_of[hold] = true, true, nil
  hold_news.unwatch(hold)
  for i = #held, 1, -1 do
    if held[i] == hold then
      remove(held, i)
      owner.n_held = owner.n_held - 1
    end
  end
  if #held == 0 then
    owner.held[hold.full] = nil
  end
  if owner.n_held == 0 then
    owner.watch = {}
  end
end

--- A session that could not be renewed in time may still exist: a renewal may have arrived although its reply did not.
---@param hold holdfast.Hold
---@return boolean
local function session_may_exist(hold)
  local handle = hold.owner.handle
  return handle ~= nil and handle:session() == hold.session
end

--- Forgets a hold that the cluster may still have. It is given back later.
---@param hold holdfast.Hold
function holds.abandon(hold)
  if session_may_exist(hold) and not hold.is_revoked then
    holds.add_doubt(hold.owner, hold.full, hold.lease_ms)
  end
  holds.drop(hold)
end

--- A callback can run inside any call, so the blocks around that call do not fence its writes.
---@param hold holdfast.Hold
function holds.call_on_lost(hold)
  for _, fn in ipairs(hold.on_lost) do
    hold.is_reported = true
    fences.outside(hold.owner.conn, function()
      fn(hold.lock)
    end)
  end
end

--- Keeps a hold that is lost, or that belongs to a name, for a release that does not have the lock's object.
---@param hold holdfast.Hold
function holds.remember(hold)
  local conn, kept = hold.owner.conn, { hold }
  for _, older in ipairs(conn.unreleased) do
    if #kept < UNRELEASED_MAX then
      kept[#kept + 1] = not older.has_ended and older ~= hold and older or nil
    elseif not older.pinned then
      hold_news.unwatch(older)
    end
  end
  conn.unreleased = kept
end

--- The remembered holds that the program has not ended.
---@param conn table
---@param full? string only those of this lock
---@param owner_name? string those that belong to this name (default: those of the caller's sessions)
---@return holdfast.Hold[]
function holds.unreleased(conn, full, owner_name)
  local found, task = {}, not owner_name and conn.event_loop and threads.task(true) or nil
  for _, hold in ipairs(conn.unreleased) do
    local thread = hold.owner.thread -- The task may have a new owner by now.
    local is_callers = hold.ask.owner_name == owner_name and (not thread and not task or task and thread and thread[1] == task)
    found[#found + 1] = is_callers and not hold.has_ended and hold.full == (full or hold.full) and hold or nil
  end
  return found
end

--- Finds the caller's latest hold of a lock, held or lost. A program that knows of a loss means that hold only if it
--- has no other.
---@param conn table
---@param full string
---@param holder? string the holder's name in `lock(name, holder, secs)`
---@return holdfast.Hold?
function holds.find_latest(conn, full, holder)
  local owner = owners.find(conn)
  local held = owner and owner.held[full]
  local latest, reported = held and (not holder or held[#held].ask.holder == holder) and held[#held] or nil, nil
  for _, lost in ipairs(holds.unreleased(conn, full)) do
    local is_meant = not holder or lost.ask.holder == holder
    if is_meant and lost.is_reported then
      reported = reported or lost
    elseif is_meant and (not latest or lost.number > latest.number) then
      latest = lost
    end
  end
  return latest or reported
end

--- A forked child has dropped its parent's session without losing it.
---@param hold holdfast.Hold
---@return boolean
function holds.is_inherited(hold)
  local handle = not hold.named and hold.owner.handle or nil
  return handle ~= nil and handle:session() ~= hold.session and handle:sessions_lost() == hold.sessions_lost
end

--- From here on the lock is not alive. A pinned lock stays in `owner.held` until it is released, because its function is
--- still running: giving it back would let in another worker that the cluster might have kept out.
---@param hold holdfast.Hold
function holds.lose(hold)
  if hold.over then
    return
  end
  hold.over = true
  if not holds.is_inherited(hold) then
    holds.remember(hold)
  end
  if not hold.pinned then
    holds.abandon(hold)
  end
  holds.call_on_lost(hold)
end

---@param hold holdfast.Hold
---@return boolean
local function lease_has_expired(hold)
  return hold.until_ms ~= nil and core.now_ms() >= hold.until_ms
end

---@param hold holdfast.Hold
---@return boolean
function holds.is_alive(hold)
  local handle = hold.owner.handle
  if hold.over or not (hold.named or handle and handle:alive(hold.session)) or lease_has_expired(hold) then
    return false
  end
  hold_news.collect(hold.owner.conn) -- The bridge's clock is current only after the calls above.
  return not hold.is_revoked
end

--- The news of LOCK BREAK may not have arrived yet. The client is closing, so the request gets little time, and may fail.
---@param owner? holdfast.Owner
---@return table<string, true> names the session's locks that the cluster no longer has; none if it does not reply
local function find_broken(owner)
  local handle, broken = owner and owner.handle, {}
  if not (owner and handle and owner.n_held > 0 and handle:alive(handle:session())) then
    return broken
  end
  handle:set_cleanup(true)
  local results = errors.try(handle.read, handle, "SESSION", "INFO", integers.text(handle:session()))
  handle:set_cleanup(false)
  local ok, info, code = results[1] and results[2], results[3], results[4]
  for full in next, (ok or code == "session_expired") and owner.held or {}, nil do
    broken[full] = true
  end
  for _, full in ipairs(ok and info[SESSION_INFO_LOCKS] or {}) do
    broken[full] = nil
  end
  return broken
end

--- Ends the holds of the caller's session, before the client closes.
---@param conn table
---@return string? message names the locks that were lost without the program's knowledge
function holds.end_all(conn)
  local owner, all, losses = owners.find(conn), holds.unreleased(conn), {}
  local broken = find_broken(owner)
  for _, held in next, owner and owner.held or {}, nil do
    compat.move(held, 1, #held, #all + 1, all)
  end
  for _, hold in ipairs(all) do
    local is_held = holds.is_alive(hold) and not broken[hold.full]
    if not (hold.has_ended or hold.is_reported or is_held or holds.is_inherited(hold)) then
      losses[#losses + 1] = holds.LOST:format(hold.lock.name)
    end
    hold.has_ended = true
  end
  return losses[1] and table.concat(losses, "; ")
end

--- Finds a lock that the running task has acquired, and still relies on.
---@param n_before integer ignore the holds that `holds.n_added` had counted at this value
---@return holdfast.Hold?
function holds.find_newer(n_before)
  local task = threads.task(true) or MAIN_THREAD
  for _, hold in ipairs(holds.n_added > n_before and threads.members(task_of) or {}) do
    if task_of[hold] == task and hold.number > n_before and (hold.pinned or holds.is_alive(hold)) then
      return hold
    end
  end
  return nil
end

--- Could a hold have been lost? The cost does not depend on the number of holds.
---@param owner holdfast.Owner
---@return boolean
local function may_have_losses(owner)
  local watch, handle = owner.watch, owner.handle
  if watch.session == nil then
    return false
  end
  return not handle or handle:session() ~= watch.session or watch.has_callbacks and not handle:alive(watch.session)
    or core.recent_ms() >= watch.until_ms
end

--- A lock whose session may still exist is given up only if the program learns of it through on_lost. Otherwise the
--- program would carry on without the lock.
---@param hold holdfast.Hold
---@param session integer? the owner's current session
---@param is_alive boolean of that session
---@param now number
---@return boolean
local function is_lost(hold, session, is_alive, now)
  return hold.is_revoked or hold.session ~= session or now >= (hold.until_ms or INFINITY)
    or not is_alive and hold.on_lost[1] ~= nil
end

--- The keepalive thread cannot run Lua, so each request checks for lost locks.
---@param owner holdfast.Owner
function holds.notice_losses(owner)
  if not may_have_losses(owner) then
    return
  end
  local handle, lost = owner.handle, {}
  local is_alive = handle ~= nil and handle:alive(handle:session())
  local session, now = handle and handle:session(), core.now_ms()
  owner.watch = {}
  for _, held in next, owner.held, nil do
    for _, hold in ipairs(held) do
      if not hold.over then
        holds.watch(hold) -- Lost holds count too, in case a callback raises an error before their turn.
        lost[#lost + 1] = is_lost(hold, session, is_alive, now) and hold or nil
      end
    end
  end
  for _, hold in ipairs(lost) do
    holds.lose(hold)
  end
end

--- The same for `conn.named_watch`: the locks that belong to a name and have an on_lost callback.
---@param conn table
function holds.notice_named_losses(conn)
  local ended = {}
  for _, hold in ipairs(threads.members(conn.named_watch)) do
    ended[#ended + 1] = not holds.is_alive(hold) and hold or nil
  end
  for _, hold in ipairs(ended) do
    conn.named_watch[hold] = nil
    holds.lose(hold)
  end
end

return holds
