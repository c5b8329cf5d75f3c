--- state/link.lua - the connection under a client: one request and its answer, and writes that depend on a version.
local core = require "state.core"
local raise = require("state.check").raise

local next, tonumber = next, tonumber
local format, sub = string.format, string.sub

local PAUSE_FIRST_MS, PAUSE_MAX_MS = 2, 128 -- Upper bounds of the random pauses between two tries.

-- A conn: `options` for core.open, `prefix` before every key, `handle` once open; `closed` for good, if ever.
local function conn_open(conn)
  if conn.closed then
    raise("the client is closed; create a new client with state.connect")
  end
  local handle, message = core.open(conn.options)
  if not handle then
    return false, message, "unavailable"
  end
  conn.handle = handle
  return true
end

-- Before each request: open the connection, and see whether locks were lost since the last one (locks.lua).
-- -> true; or false, message, code
local function ready(conn)
  if not conn.handle then
    local ok, message, code = conn_open(conn)
    if not ok then
      return false, message, code
    end
  end
  conn.notice_losses()
  return true
end

-- What an answer shows: the cluster can be told now what it could not be before (locks.lua).
local function answered(conn, ok, ...)
  if ok then
    conn.settle_doubts()
  end
  return ok, ...
end

-- -> true, reply; or false, message, code
local function read(conn, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  return answered(conn, conn.handle:read(...))
end

-- Who lost a lock is told by its name: the node's words are about tokens.
local function fence_words(conn, ok, message, code)
  if not ok and code == "lost" then
    message = format("lock '%s' is no longer held, so the write was rejected", sub(conn.fence.name, #conn.prefix + 1))
  end
  return ok, message, code
end

-- Which arguments of a write are keys? -> the first and the last position, after the command's name
local function key_positions(command, args)
  if command == "LOCK" then
    return 1, 0
  elseif command == "GUARD" then
    return 4, 4
  elseif command == "EVAL" then
    return 3, 2 + tonumber(args[2])
  end
  return 1, command == "DEL" and #args or 1
end

-- conn.running maps the key of each running `once` step to its job. Notes in the job when that key is written.
local function note_own_writes(running, command, ...)
  local args = { ... }
  local first, last = key_positions(command, args)
  for i = first, last do
    if running[args[i]] then
      running[args[i]].wrote_own_key = true
    end
  end
end

-- As read, done once however often it has to be sent; and under a lock (check.fenced) only while that is held.
local function write(conn, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  if next(conn.running) then
    note_own_writes(conn.running, ...)
  end
  local fence = conn.fence
  if fence then
    return fence_words(conn, answered(conn, conn.handle:write("GUARD", fence.name, fence.token, ...)))
  end
  return answered(conn, conn.handle:write(...))
end

-- As write, for what the cluster may answer only after `ms` milliseconds.
local function wait(conn, ms, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  return conn.handle:wait(ms, ...)
end

-- As wait, for what changes nothing.
local function wait_read(conn, ms, ...)
  local ok, message, code = ready(conn)
  if not ok then
    return false, message, code
  end
  return conn.handle:wait_read(ms, ...)
end

-- An answer of VGET -> value; or nil, message, code
local function decode(answer, key)
  local value, why = core.decode(answer[1], answer[2])
  if value == nil then
    return nil, format("key '%s' contains %s", key, why), "wrong_type"
  end
  return value
end

local function not_found(key)
  return nil, "key not found: " .. key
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
    ok, written, code = write(conn, "VSET", key, bytes, "TYPE", kind, "IFVER", format("%d", version), "KEEPTTL")
  end
  if not ok then
    return false, written, code
  end
  return true, written ~= nil
end

-- Read the key, let `step(value, answer)` decide, write what it returns if nobody wrote in between; until the deadline.
-- step gets nil for a missing key and returns bytes and type, or nothing to leave the key alone. It may run often.
-- -> true; or false, message, code
local function change(conn, key, step)
  local deadline, pause = core.now_ms() + conn.timeout_ms, PAUSE_FIRST_MS
  repeat
    local ok, value, version, answer = read_version(conn, key)
    if not ok then
      return false, value, version
    end
    local bytes, kind = step(value, answer)
    if not bytes then
      return true
    end
    local written, code
    ok, written, code = write_version(conn, key, version, bytes, kind)
    if not ok then
      return false, written, code
    elseif written then
      return true
    end
    core.pause(pause)
    pause = pause * 2 < PAUSE_MAX_MS and pause * 2 or PAUSE_MAX_MS
  until core.now_ms() >= deadline
  return false, format("update of key '%s' timed out after %d ms: other clients kept changing the key",
    sub(key, #conn.prefix + 1), conn.timeout_ms), "timeout"
end

return {
  ready = ready,
  read = read,
  write = write,
  wait = wait,
  wait_read = wait_read,
  decode = decode,
  not_found = not_found,
  read_version = read_version,
  holds = holds,
  change = change,
}
