--- state/cache/records.lua - how the results of `once` and `cached` are stored in keys.
--
-- The key holds the first result as `set` would store it, so that `get` and other clients read it. A first result that
-- JSON cannot express is wrapped: { ["holdfast.result"] = its serialization }. Further results are in a second key,
-- together with a copy of the first key's bytes. They count only while that copy matches, because any client may
-- overwrite or delete the first key without knowing of the second.
--
-- A step of `once` whose results cannot be stored whole is recorded as { ["holdfast.unstored"] = the reason }, as in Python.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local link = require "state.session.link"
local serial = require "state.cache.serial"

local next, rawget, type = next, rawget, type
local char, format, gsub, sub = string.char, string.format, string.gsub, string.sub
local move, pack, unpack = compat.move, compat.pack, compat.unpack
local read, write = link.read, link.write

local WRAPPER, UNSTORED = "holdfast.result", "holdfast.unstored"
local REST_SUFFIX = ":holdfast.results"

-- JSON strings are UTF-8, so the wrapper holds each byte as the code point of the same number.
local TO_UTF8, FROM_UTF8 = {}, {}
for byte = 128, 255 do
  local encoded = char(192 + math.floor(byte / 64), 128 + byte % 64)
  TO_UTF8[char(byte)], FROM_UTF8[encoded] = encoded, char(byte)
end

-- KEYS: the key, the second key. ARGV: the second key's bytes or "", "NX" or "", then the arguments of the key's VSET.
-- The second key is written first: it is the larger one, so a value that is too large leaves both keys unchanged.
local STORE_BOTH = [[
if ARGV[2] == 'NX' and redis.call('EXISTS', KEYS[1]) == 1 then
  return false
elseif ARGV[1] == '' then
  redis.call('DEL', KEYS[2])
else
  redis.call('VSET', KEYS[2], ARGV[1], 'TYPE', 'str', unpack(ARGV, 6))
end
return redis.call('VSET', KEYS[1], unpack(ARGV, 3))]]

--- Is the value a table whose only field is this one, with a string?
---@param value any
---@param mark string
---@return boolean
local function is_marked(value, mark)
  return type(value) == "table" and type(rawget(value, mark)) == "string" and next(value, (next(value))) == nil
end

-- -> bytes, type, and what was left out, if anything
local function encode_first(value)
  local bytes, kind = core.encode(value)
  if bytes and not is_marked(value, WRAPPER) and not is_marked(value, UNSTORED) then
    return bytes, kind, nil
  end
  local text, left_out = serial.encode(pack(value))
  bytes, kind = core.encode({ [WRAPPER] = gsub(text, "[\128-\255]", TO_UTF8) })
  return bytes or "", kind, left_out or not bytes and "a value that is too large" or nil
end

---@class holdfast.Record
---@field bytes string of the key
---@field kind string the key's type
---@field rest string? bytes of the second key
---@field left_out string? the first thing that could not be stored, such as "a function"; the record must not be written then
---@field is_unstored boolean? the record only says that the step has run

-- `results` are packed, and the first is neither nil nor false. -> holdfast.Record
local function encode(results)
  local bytes, kind, left_out = encode_first(results[1])
  local record = { bytes = bytes, kind = kind, left_out = left_out }
  for i = 2, results.n do
    if results[i] ~= nil then
      record.rest, left_out = serial.encode(pack(kind, bytes, unpack(results, 2, results.n)))
      record.left_out = record.left_out or left_out
      break
    end
  end
  return record
end

---@param reason string
---@return holdfast.Record
local function unstored(reason)
  local bytes, kind = core.encode({ [UNSTORED] = reason })
  return { bytes = bytes, kind = kind, is_unstored = true }
end

-- `first` and `rest` are replies of VGET. -> true, packed results; or false, message, code
local function decode(key, first, rest)
  local value, message, code = link.decode(first, key)
  if value == nil then
    return false, message, code
  elseif is_marked(value, UNSTORED) then
    return false, format("the function of key '%s' has run, but its result was not stored (%s); make it return a value that can "
      .. "be stored, and delete the key to run it again", key, value[UNSTORED]), "wrong_type"
  end
  local results = pack(value)
  local unwrapped = is_marked(value, WRAPPER) and serial.decode((gsub(value[WRAPPER], "[\194\195].", FROM_UTF8)))
  if unwrapped and unwrapped[1] then
    results[1] = unwrapped[1]
  end
  local more = rest and serial.decode(rest[1])
  if more and more[1] == first[2] and more[2] == first[1] then
    move(more, 3, more.n, 2, results)
    results.n = more.n - 1
  end
  return true, results
end

--- Reads keys atomically. The user's permissions may cover the first key only, so denied keys at the end count as
--- missing.
---@param conn table
---@param keys string[]
---@return boolean ok
---@return any rows the replies of VGET; or message
---@return holdfast.Code? code
local function read_permitted(conn, keys)
  for last = #keys, 2, -1 do
    local ok, rows, code = read(conn, "VMGET", unpack(keys, 1, last))
    if ok or code ~= "denied" then
      return ok, rows, code
    end
  end
  local ok, row, code = read(conn, "VGET", keys[1])
  return ok, ok and { row } or row, code
end

---@class holdfast.Entry
---@field results? table packed; nil if the key is missing
---@field ttl_ms? integer the time that the key has left, or -1 without a TTL
---@field has_rest boolean the second key exists
---@field extra? table the reply of VGET for the extra key

--- Reads a record atomically. VMGET reports a list or a hash as missing.
---@param conn table
---@param full string
---@param extra_key? string another key to read in the same request
---@return holdfast.Entry? entry
---@return string? message
---@return holdfast.Code? code
local function load(conn, full, extra_key)
  local ok, rows, code = read_permitted(conn, { full, full .. REST_SUFFIX, extra_key })
  if not ok then
    return nil, rows, code
  end
  local entry = { has_rest = rows[2] and true or false, extra = rows[3] or nil }
  if rows[1] then
    local is_valid, results, why = decode(sub(full, #conn.prefix + 1), rows[1], rows[2])
    if not is_valid then
      return nil, results, why
    end
    entry.results, entry.ttl_ms = results, rows[1][4]
  end
  return entry
end

-- Writes the record atomically. `ttl_ms` is text or nil. `how.if_absent`: only if the key does not exist.
-- `how.replaces_rest`: a second key exists. -> true, whether it was written; or false, message, code
local function store(conn, full, record, ttl_ms, how)
  local words = { record.bytes, "TYPE", record.kind }
  if ttl_ms then
    words[4], words[5] = "PX", ttl_ms
  end
  local ok, version, code
  if record.rest or how.replaces_rest then
    ok, version, code = write(conn, "EVAL", STORE_BOTH, "2", full, full .. REST_SUFFIX, record.rest or "",
      how.if_absent and "NX" or "", unpack(words))
  else
    words[#words + 1] = how.if_absent and "NX" or nil
    ok, version, code = write(conn, "VSET", full, unpack(words))
  end
  if not ok then
    return false, version, code
  end
  return true, version ~= nil
end

-- Does the key hold the first result of this record? -> true, boolean; or false, message, code
local function matches(conn, full, record)
  local ok, row, code = read(conn, "VGET", full)
  if not ok then
    return false, row, code
  end
  return true, row and row[1] == record.bytes and row[2] == record.kind
end

return { encode = encode, unstored = unstored, load = load, store = store, matches = matches }
