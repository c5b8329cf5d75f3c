--- state/data/batches.lua - reads or writes several keys in one atomic request.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local link = require "state.session.link"

local ipairs, pairs, type = ipairs, pairs, type
local format, sub = string.format, string.sub
local bad_argument, expected = check.bad_argument, check.expected

local KEYS_MAX = 1000
local SET_MANY_OPTIONS = { ttl = true, lock = true }

-- ARGV: the TTL or "", then the bytes and the type of each key. A script keeps its writes after an error, but no write
-- can fail here: the node checks the size of each argument and the permission for each key before the script runs.
local SET_ALL = [[
local expiry = ARGV[1] ~= '' and { 'PX', ARGV[1] } or {}
for i, key in ipairs(KEYS) do
  redis.call('VSET', key, ARGV[2 * i], 'TYPE', ARGV[2 * i + 1], unpack(expiry))
end]]

---@param name string
---@param count integer
---@return string
local function too_many(name, count)
  return format("%s got %d keys (limit: %d); split them into several calls", name, count, KEYS_MAX)
end

---@param conn table
---@param keys any
---@return string[] keys with the namespace
local function check_keys(conn, keys)
  if type(keys) ~= "table" then
    bad_argument(1, "get_many", expected("array of keys", keys))
  end
  local full = {}
  for i, key in ipairs(keys) do
    full[i] = check.key(conn, "get_many", key)
  end
  for index in pairs(keys) do
    if not full[index] then
      bad_argument(1, "get_many", check.invalid("array of keys without gaps: an index from 1 to " .. #full, index))
    end
  end
  return full
end

---@param conn table
---@param map any
---@return { full: string, bytes: string, kind: string }[] writes
local function check_writes(conn, map)
  if type(map) ~= "table" then
    bad_argument(1, "set_many", expected("table of keys and values", map))
  end
  local writes, seen = {}, {}
  for key, value in pairs(map) do
    local full = check.key(conn, "set_many", key)
    local bytes, kind = core.encode(value)
    if not bytes or seen[full] then
      bad_argument(1, "set_many", format("key '%s': %s", sub(full, #conn.prefix + 1), bytes and "given twice" or kind))
    end
    seen[full], writes[#writes + 1] = true, { full = full, bytes = bytes, kind = kind }
  end
  return writes
end

---@param conn table
---@param options any
---@return table conn with the fence, if there is one
---@return string ttl_ms "" without a TTL
local function check_set_many_options(conn, options)
  options = check.named_ttl("set_many", options, 2)
  check.fields("set_many", options, 2, SET_MANY_OPTIONS)
  local ttl_ms = options.ttl ~= nil and check.ttl("set_many", options.ttl, 2) or ""
  return check.fenced(conn, "set_many", options.lock, 2), ttl_ms
end

---@class holdfast.SetManyOptions
---@field ttl? number seconds until each key expires (default: no TTL)
---@field lock? holdfast.Lock|false write only while this lock is held

---@param state table
---@param conn table
local function bind_batches(state, conn)
  ---@class holdfast.State
  local s = state

  --- Atomically reads up to 1,000 keys, with up to 48 MiB of values. Redis lists, hashes, sets, sorted sets,
  --- streams, rate limits and circuit breakers count as missing.
  ---
  --- Returns a table that maps each existing key to its value. Fails with `too_large` beyond a limit.
  ---
  --- ```lua
  --- state.set_many({ host = "db1", port = 5432 })
  --- local values = state.get_many({ "host", "port", "user" })
  --- print(values.host, values.port, values.user) --> db1 5432 nil
  --- ```
  ---@param keys holdfast.Key[] the keys to read
  ---@return table<holdfast.Key, any>? map
  ---@return string? message
  ---@return holdfast.Code? code
  function s.get_many(keys)
    local full, map = check_keys(conn, keys), {}
    if #full > KEYS_MAX then
      return nil, too_many("get_many", #full), "too_large"
    elseif #full == 0 then
      return map
    end
    local ok, rows, code = link.read(conn, "VMGET", full)
    if not ok then
      return nil, rows, code
    end
    for i, row in ipairs(rows --[[@as table]]) do
      if row then
        local value, message, why = link.decode(row, sub(full[i], #conn.prefix + 1))
        if value == nil then
          return nil, message, why
        end
        map[keys[i]] = value
      end
    end
    return map
  end

  --- Atomically stores up to 1,000 values: either all keys change or none does. Each key loses its previous TTL. The
  --- keys and values together must fit into one [request](limits.md#requests-and-values) (default: 16 MiB). The user
  --- needs permission for `EVAL`.
  ---
  --- Returns `true`. Fails with `too_large` beyond a limit.
  ---
  --- ```lua
  --- state.set_many({ release = "v2", hosts = { "web1", "web2" } }, { ttl = 3600 })
  --- print(state.get("release"), state.get("hosts")[2]) --> v2 web2
  --- ```
  ---@param map table<holdfast.Key, holdfast.Value> the keys and their values
  ---@param options? holdfast.SetManyOptions
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.set_many(map, options)
    local writes = check_writes(conn, map)
    local through, ttl_ms = check_set_many_options(conn, options)
    local count = #writes
    if count > KEYS_MAX then
      return false, too_many("set_many", count), "too_large"
    elseif count == 0 then
      return true
    end
    local words = {}
    for i, write in ipairs(writes) do
      words[i] = write.full
    end
    words[count + 1] = ttl_ms
    for i, write in ipairs(writes) do
      words[count + 2 * i], words[count + 2 * i + 1] = write.bytes, write.kind
    end
    local ok, message, code = link.write(through, "EVAL", SET_ALL, integers.text(count), words)
    if not ok then
      return false, message, code
    end
    return true
  end
end

return { bind = bind_batches }
