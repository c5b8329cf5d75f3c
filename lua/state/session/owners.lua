--- state/session/owners.lua - which session sends a request and owns a lock.
--
-- An owner is a transport handle, which has one session, and the locks of that session. Without an
-- event loop a client has only `conn.main`. With an event loop:
--
--   - A coroutine has its own owner while it holds a lock or waits. The cluster therefore treats coroutines as separate
--     clients, and closing one session releases everything that a coroutine held.
--   - Other requests of coroutines go through a few shared owners, which hold no locks.
--   - All these handles share the threads and connections of `conn.main`: see node/client/client_queue.h.
--
-- In nginx, read "task" for "coroutine": see threads.lua.
--
-- Jobs have separate owners, with or without an event loop: see attempts.lua.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local lines = require "state.session.lines"
local loop = require "state.session.loop"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"
local write_guards = require "state.session.write_guards"

local ipairs, next, setmetatable = ipairs, next, setmetatable
local remove = table.remove

local SLOW_MS = 20
local IDLE_MAX = 64 -- Handles that are kept for the next coroutine.
local SWEEP_EVERY_MS = 100
local SWEPT_PER_MS = 20 -- With thousands of owners, sweeps are rarer.
local FEW_OWNERS = 256
local CLOSED = "the client was closed, or the coroutine that owned the session has ended"
local AWAIT_MS_MAX = 10000 -- Of one request, so that a node that has frozen is given up.
local AWAIT_PAUSE_MS = 100 -- Upper bound of the random pause before that request.
local WEAK_KEYS, WEAK_VALUES = { __mode = "k" }, { __mode = "v" }

---@class holdfast.Owner
---@field conn table
---@field handle table? nil before the first request, and once the owner has ended
---@field held table<string, holdfast.Hold[]> by the full name of the lock
---@field doubts table<string, number> see holds.lua
---@field n_held integer
---@field n_users integer calls that are using the owner
---@field has_take_in_doubt? boolean the latest request for a job had an unknown outcome
---@field is_stopping? fun(): boolean is the worker draining, in whose job this owner runs a workflow?
---@field was_aborted boolean? an error or coroutine.close has ended a call, so the session must not be reused
---@field is_extended_by_others? boolean another coroutine has extended one of the leases
---@field watch table see holds.lua
---@field thread holdfast.Task[]? a weak reference to the coroutine
---@field cleanups table? see `threads.on_end`

local owners = {}

local loop_clients = setmetatable({}, WEAK_KEYS) -- The clients that have an event loop.

---@param conn table
---@param handle? table
---@return holdfast.Owner
local function owner_new(conn, handle)
  return { conn = conn, handle = handle, held = {}, doubts = {}, n_held = 0, n_users = 0, watch = {} }
end

---@param conn table
function owners.init(conn)
  conn.main = owner_new(conn)
  conn.shared, conn.idle, conn.active = {}, {}, {} -- `active` is the set of the coroutines' owners.
  conn.takers = {} -- The set of the handles that have asked for a job.
  conn.owner_of = setmetatable({}, WEAK_KEYS)
  conn.past = { failures = 0, replacements = 0 } -- The counters of closed handles.
  conn.n_active, conn.sweep_ms, conn.lines = 0, 0, {}
  function conn.on_wake()
    lines.keep_place()
    owners.sweep_if_due(conn)
  end
end

---@param conn table
---@return table|false handle
---@return string? message
local function open(conn)
  if conn.closed then
    raising.mistake("the client is closed; create a new client with state.connect")
  end
  return core.open(conn.options, conn.main.handle)
end

--- Gives `conn.main` a handle. The handle connects at its first request.
---@param conn table
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
function owners.open_main(conn)
  local handle, message = open(conn)
  if not handle then
    return false, message, "unavailable"
  end
  conn.main.handle = handle
  return true
end

---@param conn table
---@param handle table
local function close_handle(conn, handle)
  for name, count in next, conn.past, nil do
    conn.past[name] = count + handle[name](handle)
  end
  conn.takers[handle] = nil
  handle:close()
end

--- Passes the results of a request on, and counts the requests that the cluster has not served.
---@param conn table
---@param ok boolean
---@param ... any
---@return boolean ok
---@return any ...
function owners.count_unserved(conn, ok, ...)
  local _, code = ...
  if not ok and (code == "unavailable" or code == "unknown") then
    conn.n_unserved = (conn.n_unserved or 0) + 1
  end
  return ok, ...
end

--- Sends a blocking write through the owner's session, and abandons it as `loop.wait_unless` does. The cluster keeps an
--- abandoned request in its wait queue, so the session is not reused.
---@param owner holdfast.Owner
---@param should_end? fun(): boolean
---@param ... any the time to wait, and the command
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function owners.wait_unless(owner, should_end, ...)
  if not owner.handle then
    return false, CLOSED, "unavailable"
  end
  write_guards.check("wait", ...)
  local ok, reply, code = owners.count_unserved(owner.conn, loop.wait_unless(owner.conn, owner.handle, should_end, "wait", ...))
  owner.was_aborted = owner.was_aborted or code == "stopped"
  return ok, reply, code
end

--- Sends a read that waits, and runs the on_lost callbacks meanwhile. Those need the client's other handles to be idle.
---@param conn table
---@param ... any the time to wait, and the command
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function owners.read_beside_callbacks(conn, ...)
  local owner, message, code = owners.open_separate(conn)
  if not owner then
    return false, message, code
  end
  local arguments = compat.pack(...)
  owners.tie_to_task(owner, "call")
  return errors.finally(function()
    return owners.count_unserved(conn, loop.wait_unless(conn, owner.handle, nil, "wait_read", compat.unpack(arguments, 1, arguments.n)))
  end, function()
    owners.leave(owner)
  end)
end

--- Is this a request that waits for a step of a workflow? Such a request can be repeated, so it is safe to abandon.
---@param ms any
---@param words any
---@return boolean
local function awaits_step(ms, words)
  return ms > 0 and type(words) == "table" and words[1] == "WORKFLOW" and words[2] ~= "START"
end

--- The wait times out when the worker begins to drain. That happens once, so a caller that waits again does not spin.
---@param owner holdfast.Owner
---@param ... any the time to wait, and the command
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function await_step(owner, ...)
  local ok, reply, code = owners.wait_unless(owner, owner.is_stopping, ...)
  if code ~= "stopped" then
    return ok, reply, code
  end
  owner.is_stopping = nil
  return true, nil, nil
end

--- Sends a request through the owner's session.
---@param owner holdfast.Owner
---@param method string
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
function owners.send(owner, method, ...)
  local conn, handle = owner.conn, owner.handle
  if not handle then
    return false, CLOSED, "unavailable"
  end
  write_guards.check(method, ...)
  if owner.is_stopping and method == "wait" and awaits_step(...) then
    return await_step(owner, ...)
  elseif not conn.event_loop then
    return owners.count_unserved(conn, handle[method](handle, ...))
  end
  local ok, reply, code = owners.count_unserved(conn, loop.send(conn, handle, method, ...))
  owner.was_aborted = owner.was_aborted or code == "stopped" -- As in `wait_unless`.
  return ok, reply, code
end

--- For a call that waits, after a request has failed as `unavailable`: waits until a node replies to anything.
--- The transport retries a request for its whole wait, unless waiting cannot help, as with a wrong CA.
---@param owner holdfast.Owner
---@param deadline integer in the time of core.now_ms
---@return boolean should_retry
function owners.await_node(owner, deadline)
  while owner.handle and core.now_ms() < deadline do
    loop.pause(owner.conn, AWAIT_PAUSE_MS)
    local began = core.now_ms()
    local ms = math.min(math.max(deadline - began, 1), AWAIT_MS_MAX)
    local _, _, code = owners.send(owner, "wait_read", ms, "PING")
    if code ~= "unavailable" then
      return code ~= "stopped"
    elseif core.now_ms() - began < ms then
      return false
    end
  end
  return false
end

--- Separates an owner from its coroutine. Its locks are not alive from now on.
---@param owner holdfast.Owner
---@return table? handle
local function detach(owner)
  local conn, handle, thread = owner.conn, owner.handle, owner.thread and owner.thread[1]
  conn.n_active = conn.n_active - (conn.active[owner] and 1 or 0)
  owner.handle, conn.active[owner] = nil, nil
  if owner.cleanups then
    owner.cleanups[owner] = nil
  end
  if thread and conn.owner_of[thread] == owner then
    conn.owner_of[thread] = nil
  end
  return handle
end

--- Closes an owner's session, which releases its locks.
---@param owner holdfast.Owner
---@param may_yield boolean
local function retire(owner, may_yield)
  local conn, handle = owner.conn, detach(owner)
  if not handle then
    return
  elseif may_yield and owner.n_users == 0 then -- Otherwise the request would queue behind an abandoned wait.
    errors.protect(function()
      loop.send(conn, handle, "end_session")
    end, function()
      close_handle(conn, handle)
    end)
  end
  close_handle(conn, handle)
end

--- The host has ended the owner's task, and has canceled its wait.
---@param owner holdfast.Owner
local function retire_abandoned(owner)
  owner.n_users = 0
  retire(owner, true)
end

--- Makes the owner end with the running task, unless that is the main thread.
---@param owner holdfast.Owner
---@param stage "call"|"task" does the owner serve only the call in progress?
function owners.tie_to_task(owner, stage)
  local task = threads.task()
  owner.thread = task and setmetatable({ task }, WEAK_VALUES)
  owner.cleanups = threads.on_end(owner, retire_abandoned, stage)
end

--- Has the owner's coroutine ended, or was it collected?
---@param owner holdfast.Owner
---@return boolean
local function has_ended(owner)
  local thread = owner.thread and owner.thread[1]
  return owner.thread ~= nil and (not thread or threads.has_ended(thread))
end

--- Retires the owners whose coroutine has ended or was collected.
---@param conn table
local function sweep(conn)
  for _, owner in ipairs(threads.members(conn.active)) do
    if conn.active[owner] and has_ended(owner) then
      retire(owner, true)
    end
  end
end

---@param conn table
function owners.sweep_if_due(conn)
  local now = core.recent_ms()
  if now >= conn.sweep_ms then
    conn.sweep_ms = now + math.max(SWEEP_EVERY_MS, conn.n_active / SWEPT_PER_MS)
    sweep(conn)
  end
end

--- Sweeps now, unless the owners are so many that each call would be slow.
---@param conn table
function owners.sweep(conn)
  if conn.n_active <= FEW_OWNERS then
    sweep(conn)
  else
    owners.sweep_if_due(conn)
  end
end

--- The owner of the caller's locks.
---@param conn table
---@return holdfast.Owner? owner nil in a coroutine that has none
function owners.find(conn)
  local thread = conn.event_loop and threads.task(true)
  if thread then
    return conn.owner_of[thread]
  end
  return conn.main
end

--- Takes the handle from a coroutine that no longer needs it.
---@param owner holdfast.Owner
local function tidy(owner)
  local conn = owner.conn
  if not conn.active[owner] or owner.n_held > 0 or owner.n_users > 0 then
    return
  elseif owner.was_aborted or next(owner.doubts) or #conn.idle >= IDLE_MAX then
    retire(owner, true)
  else
    table.insert(conn.idle, (detach(owner)))
  end
end

--- In gopher-lua, table.remove fails on a table that has become empty.
---@param conn table
---@return table|false handle
---@return string? message
local function reuse_or_open(conn)
  local handle = conn.idle[1] and remove(conn.idle)
  if handle then
    return handle, nil
  end
  return open(conn)
end

---@param conn table
---@return holdfast.Owner? owner
---@return string? message
local function attach(conn)
  local handle, message = reuse_or_open(conn)
  if not handle then
    return nil, message
  end
  local owner, thread = owner_new(conn.main.conn, handle), assert(threads.task())
  owners.tie_to_task(owner, "task")
  conn.active[owner], conn.owner_of[thread], conn.n_active = true, owner, conn.n_active + 1
  return owner
end

--- An owner that belongs to no coroutine and holds no locks. The caller counts as its first user.
---@param conn table
---@return holdfast.Owner? owner
---@return string? message
---@return holdfast.Code? code
function owners.open_separate(conn)
  local handle, message = reuse_or_open(conn)
  if not handle then
    return nil, message, "unavailable"
  end
  local owner = owner_new(conn.main.conn, handle)
  owner.n_users, conn.active[owner], conn.n_active = 1, true, conn.n_active + 1
  return owner, nil, nil
end

--- Ends one use of such an owner. After the last one, its session is closed if `was_aborted` is set, and reused otherwise.
---@param owner holdfast.Owner
function owners.leave(owner)
  owner.n_users = owner.n_users - 1
  if owner.n_users <= 0 then
    tidy(owner)
  end
end

--- Closes the idle sessions that have asked for a job, because a queue counts such a session as a worker.
---@param conn table
function owners.close_idle_takers(conn)
  for i = #conn.idle, 1, -1 do -- Other coroutines may change the list while a session closes.
    if conn.idle[i] and conn.takers[conn.idle[i]] then
      retire(owner_new(conn.main.conn, remove(conn.idle, i)), true)
    end
  end
end

--- Calls `body(owner)`, and keeps the owner for that long.
---@param owner holdfast.Owner
---@param body fun(owner: holdfast.Owner): ...
---@return any ... the results of body
function owners.using(owner, body)
  if owner == owner.conn.main then
    return body(owner)
  end
  local call = {}
  owner.n_users = owner.n_users + 1
  return errors.finally(function()
    local results = compat.pack(body(owner))
    call.has_returned = true
    return compat.unpack(results, 1, results.n)
  end, function()
    owner.n_users = owner.n_users - 1
    owner.was_aborted = owner.was_aborted or not call.has_returned -- The session may have a place at a barrier.
    tidy(owner)
  end)
end

--- As `using`, with the caller's own owner.
---@param conn table
---@param body fun(owner: holdfast.Owner): ...
---@return any result the first result of body, or false
---@return any result or message
---@return any ... further results, or code
function owners.using_own(conn, body)
  local owner, message = owners.find(conn), nil
  if not owner then
    owner, message = attach(conn)
  end
  if not owner then
    return false, message, "unavailable"
  end
  return owners.using(owner, body)
end

--- The owner for a short request. Each one has one pipeline in progress at a time. Reads do not queue behind writes.
--- Writes that travel together share a commit, so they take the second owner only while the first is slow.
---@param conn table
---@param is_write boolean
---@return holdfast.Owner
function owners.shared(conn, is_write)
  local shared = conn.shared
  while #shared < 3 do
    local handle = open(conn)
    if not handle then
      return conn.main
    end
    shared[#shared + 1] = owner_new(conn.main.conn, handle)
  end
  if not is_write then
    return shared[1]
  end
  local busy_ms = shared[2].handle:busy_ms()
  return shared[busy_ms >= SLOW_MS and shared[3].handle:busy_ms() < busy_ms and 3 or 2]
end

---@param conn table
---@return holdfast.Owner[]
function owners.all(conn)
  local all = compat.move(conn.shared, 1, #conn.shared, 2, { conn.main })
  for _, owner in ipairs(threads.members(conn.active)) do
    all[#all + 1] = owner
  end
  return all
end

---@param conn table
---@return table[] handles all that are open
function owners.handles(conn)
  local handles = compat.move(conn.idle, 1, #conn.idle, 1, {})
  for _, owner in ipairs(owners.all(conn)) do
    handles[#handles + 1] = owner.handle
  end
  return handles
end

--- Sums a counter over all handles that the client has had.
---@param conn table
---@param name "failures"|"replacements"
---@return integer
function owners.count(conn, name)
  local count = conn.past[name]
  for _, handle in ipairs(owners.handles(conn)) do
    count = count + handle[name](handle)
  end
  return count
end

---@param owner holdfast.Owner
---@return boolean
local function has_locks(owner)
  local session = owner.handle and owner.handle:session()
  for _, held in next, owner.held, nil do
    if held[#held].session == session then
      return true
    end
  end
  return false
end

--- Would closing the client end a lock, an ephemeral key or a call?
---@param conn table
---@return boolean
function owners.is_in_use(conn)
  for _, owner in ipairs(owners.all(conn)) do
    local is_sending = owner.handle and owner.handle.pending and owner.handle:pending() > 0
    if not has_ended(owner) and (owner.n_users > 0 or is_sending or has_locks(owner)) then
      return true
    end
  end
  return conn.has_session_keys == true
end

--- Closes the sessions of idle handles in pipelines. Otherwise each would need a connection and a commit of its own.
---@param handles table[]
local function end_sessions(handles)
  local requests = {}
  for _, handle in ipairs(handles) do
    if handle.start and handle:pending() == 0 then
      local request = core.request(false)
      requests[#requests + 1] = handle:start(request, "end_session") and request or nil
    end
  end
  for _, request in ipairs(requests) do
    request:finish()
  end
end

--- Closes all sessions and connections of the client.
---@param conn table
function owners.close(conn)
  local handles = owners.handles(conn)
  for _, owner in ipairs(owners.all(conn)) do
    detach(owner)
  end
  conn.shared, conn.idle, conn.watched, conn.has_session_keys = {}, {}, {}, false
  if #handles > FEW_OWNERS then
    end_sessions(handles)
  end
  for _, handle in ipairs(handles) do
    close_handle(conn, handle)
  end
end

local original_close ---@type function?

--- Replaces coroutine.close. Lua has no other way to notice at once that a coroutine was closed.
---@param thread thread
---@return any ... the results of coroutine.close
local function close_and_release(thread)
  local results = compat.pack(assert(original_close)(thread))
  for conn in next, loop_clients, nil do
    if conn.owner_of[thread] then
      retire(conn.owner_of[thread], false)
    end
  end
  return compat.unpack(results, 1, results.n)
end

--- Call this function when a client gets an event loop.
---@param conn table
function owners.follow_coroutines(conn)
  loop_clients[conn] = true
  threads.hide_nested()
  if not original_close and rawget(coroutine, "close") then
    original_close = rawget(coroutine, "close")
    rawset(coroutine, "close", close_and_release)
  end
end

return owners
