--- state/session/link.lua - the connection under a client: one request and its answer, and writes that depend on a version.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local fences = require "state.session.fences"
local hold_news = require "state.session.hold_news"
local lock_holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local lines = require "state.session.lines"
local loop = require "state.session.loop"
local owners = require "state.session.owners"
local restrictions = require "state.session.restrictions"
local write_guards = require "state.session.write_guards"

local next, setmetatable, tonumber, type = next, setmetatable, tonumber, type
local format, sub = string.format, string.sub

local READS_KEYS = compat.set_of "VGET VMGET EXISTS"
local PAUSE_FIRST_MS, PAUSE_MAX_MS = 2, 128 -- Upper bounds of the random pauses between two tries.

-- A conn is the state of a client: see options.lua and owners.lua. `prefix` comes before every key. A conn can also be a
-- view of a client that adds a `fence` (check.fenced) or an `owner` (through).
-- In every request, the last argument can be an array of further arguments.

--- A view whose requests use this owner's session.
---@param conn table
---@param owner holdfast.Owner
---@return table conn
local function through(conn, owner)
  return setmetatable({ owner = owner }, { __index = conn, __newindex = conn })
end

-- Before each request: open the connection, and see whether locks were lost since the last one.
-- -> true; or false, message, code
local function ready(conn)
  if not conn.main.handle then
    local ok, message, code = owners.open_main(conn)
    if not ok then
      return false, message, code
    end
  end
  hold_news.collect(conn)
  local own = conn.main
  if conn.event_loop then
    owners.sweep_if_due(conn)
    own = owners.find(conn)
  end
  if own and own.n_held > 0 then
    lock_holds.notice_losses(own)
  end
  if next(conn.named_watch) then
    lock_holds.notice_named_losses(conn)
  end
  return true
end

-- A reply shows that the cluster is reachable, so the locks in doubt can be released now.
local function answered(conn, ok, ...)
  if ok and next(conn.main.doubts) then
    lock_holds.settle_doubts(conn.main)
  end
  local own = ok and conn.event_loop and owners.find(conn)
  if own and own ~= conn.main and next(own.doubts) then
    owners.using(own, lock_holds.settle_doubts)
  end
  return ok, ...
end

--- Sends a request that does not wait on purpose.
---@param conn table
---@param method string
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(conn, method, ...)
  local handle = (conn.owner or conn.main).handle
  if handle and not conn.event_loop then
    write_guards.check(method, ...)
    return owners.count_unserved(conn, handle[method](handle, ...))
  end
  if not conn.owner then
    return owners.send(handle and loop.yields(conn) and owners.shared(conn, method == "write") or conn.main, method, ...)
  end
  local arguments, owner = compat.pack(...), conn.owner
  return owners.using(owner, function()
    return owners.send(owner, method, compat.unpack(arguments, 1, arguments.n))
  end)
end

--- The arguments of a request, as one array.
---@param ... any
---@return any[]
local function flatten(...)
  local args = { ... }
  local more = type(args[#args]) == "table" and table.remove(args)
  return more and compat.move(more, 1, #more, #args + 1, args) or args
end

-- -> true, reply; or false, message, code
local function read(conn, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  elseif next(conn.restrictions) and READS_KEYS[(...)] then
    restrictions.note_reads(conn, flatten(select(2, ...)))
  end
  return answered(conn, send(conn, "read", ...))
end

--- Reads the lengths of values in one round trip.
---@param conn table
---@param keys string[]
---@return boolean ok
---@return integer[]|string lengths or message
---@return holdfast.Code? code
local function lengths(conn, keys)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  return send(conn, "lengths", keys)
end

-- In which keys does a write store a value? -> the first and the last position, after the command's name
local function key_positions(command, args)
  if command == "DEL" or command == "QUEUE" or command == "WORKFLOW" or command == "SCHEDULE" then
    return 1, 0
  elseif command == "VERSIONS" then
    return 2, args[1] == "REVERT" and 2 or 0
  elseif command == "EVAL" then
    return 3, 2 + tonumber(args[2])
  end
  return 1, command == command:upper() and 1 or 0 -- state.command sends lower case, and has checked the keys itself.
end

-- The release of a lock, and the settings of a queue, which `tx.put` sends, are never restricted.
local function check_restrictions(conn, command, ...)
  local args = flatten(...)
  if command == "LOCK" or command == "QUEUE" and args[1] == "CONFIG" then
    return
  end
  local first, last = key_positions(command, args)
  restrictions.check_write(conn, compat.move(args, first, last, 1, {}))
end

-- As read, done once however often it has to be sent; and only while its locks are held (fences.lua).
local function write(conn, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  if next(conn.restrictions) then
    check_restrictions(conn, ...)
  end
  if fences.may_apply(conn) then
    return answered(conn, fences.send(conn, flatten(...), function(words)
      return send(conn, "write", words)
    end))
  end
  return answered(conn, send(conn, "write", ...))
end

--- Calls `body` with a view whose requests use the caller's own session and connection, which no other coroutine needs.
---@param conn table
---@param body fun(conn: table): ...
---@return any ... the results of body; or false, message, code
local function with_own_session(conn, body)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  return owners.using_own(conn, function(owner)
    return body(through(conn, owner))
  end)
end

---@param method "wait"|"wait_read"
---@return fun(conn: table, ms: integer, ...: any): boolean, any, holdfast.Code?
local function waiting(method)
  return function(conn, ms, ...)
    local arguments = compat.pack(...)
    return with_own_session(conn, function(own)
      return owners.send(own.owner, method, ms, compat.unpack(arguments, 1, arguments.n))
    end)
  end
end

-- As write and read, for a request that the cluster may answer only after `ms` milliseconds.
local wait, wait_read_in_session = waiting("wait"), waiting("wait_read")

---@param conn table
---@param ms integer
---@param ... any
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function wait_read(conn, ms, ...)
  if loop.can_report_losses(conn) and ready(conn) then
    return owners.read_beside_callbacks(conn, ms, ...)
  end
  return wait_read_in_session(conn, ms, ...)
end

--- Calls `request` again while it fails as `unavailable`, so that an outage does not end a wait before its deadline.
---@param conn table
---@param deadline integer in the time of core.now_ms
---@param request fun(): boolean, any, any, any
---@return boolean ok
---@return any ... the other results of the last request
local function patiently(conn, deadline, request)
  local function await_node(own)
    return owners.await_node(own.owner, deadline)
  end
  while true do
    local ok, reply, code, more = request()
    if ok or code ~= "unavailable" or core.now_ms() >= deadline or not with_own_session(conn, await_node) then
      return ok, reply, code, more
    end
  end
end

-- An answer of VGET -> value; or nil, message, code
local function decode(answer, key)
  local value, why = core.decode(answer[1], answer[2])
  if value == nil then
    return nil, format("key '%s' contains %s", key, why), "wrong_type"
  end
  return value
end

-- -> true, value, version, VGET's answer; version 0 and no value for a missing key; or false, message, code
local function read_version(conn, key)
  local ok, answer, code = read(conn, "VGET", key)
  if not ok then
    return false, answer, code
  elseif not answer then
    return true, nil, 0
  end
  local value, message, why = decode(answer, sub(key, #conn.prefix + 1))
  if value == nil then
    return false, message, why
  end
  return true, value, answer[3], answer
end

-- Does the key hold what encodes to these bytes and this type? What another program has written has no type, and is
-- whatever value has the same characters. An empty table is a list as well as an object.
local function holds(value, answer, bytes, kind)
  if answer and answer[2] == "raw" then
    return answer[1] == bytes
  end
  local found_bytes, found_kind = core.encode(value)
  if found_kind == "json" and found_bytes == "[]" then
    found_bytes = "{}"
  end
  return found_kind == kind and found_bytes == (kind == "json" and bytes == "[]" and "{}" or bytes)
end

-- -> true, and whether it was written; or false, message, code
local function write_version(conn, key, version, bytes, kind)
  local ok, written, code
  if version == 0 then
    ok, written, code = write(conn, "VSET", key, bytes, "TYPE", kind, "NX")
  else
    ok, written, code = write(conn, "VSET", key, bytes, "TYPE", kind, "IFVER", integers.text(version), "KEEPTTL")
  end
  if not ok then
    return false, written, code
  end
  return true, written ~= nil
end

--- Repeats `try` after a random pause until it returns something, or the client's timeout is over. Coroutines that
--- conflict take turns, because otherwise most of them would lose every round.
---@param conn table
---@param key? string the key that the first try will use, if that is known
---@param try fun(): table?, string? packed results; or nil and a key of the conflict
---@return table? results nil after the timeout
local function retry_conflicts(conn, key, try)
  local deadline, pause = core.now_ms() + conn.timeout_ms, PAUSE_FIRST_MS
  local results, contended = nil, key
  if not (key and conn.event_loop and lines.exists(conn, "change " .. key)) then
    results, contended = try()
  end
  return results or lines.wait(conn, "change " .. (contended or ""), 1, deadline, function(_, has_queued)
    local found = has_queued and try() or nil
    while not found and core.now_ms() < deadline do
      loop.pause(conn, pause)
      pause = pause * 2 < PAUSE_MAX_MS and pause * 2 or PAUSE_MAX_MS
      found = try()
    end
    return found
  end)
end

-- Read the key, let `step(value, answer)` decide, write what it returns if nobody wrote in between; until the deadline.
-- step gets nil for a missing key and returns bytes and type, or nothing to leave the key alone. It may run often.
-- -> true; or false, message, code
local function change(conn, key, step)
  local results = retry_conflicts(conn, key, function()
    local ok, value, version, answer = read_version(conn, key)
    if not ok then
      return { false, value, version }
    end
    local bytes, kind = step(value, answer)
    if not bytes then
      return { true }
    end
    local written, code
    ok, written, code = write_version(conn, key, version, bytes, kind)
    if not ok then
      return { false, written, code }
    end
    return written and { true } or nil, key
  end)
  if results then
    return results[1], results[2], results[3]
  end
  return false, format("update of key '%s' timed out after %d ms: other clients kept changing the key",
    sub(key, #conn.prefix + 1), conn.timeout_ms), "timeout"
end

return {
  ready = ready,
  through = through,
  with_own_session = with_own_session,
  read = read,
  lengths = lengths,
  write = write,
  wait = wait,
  wait_read = wait_read,
  patiently = patiently,
  decode = decode,
  read_version = read_version,
  holds = holds,
  retry_conflicts = retry_conflicts,
  change = change,
}
