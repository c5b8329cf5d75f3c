--- state/keys.lua - many keys at once.
local check = require "state.check"
local compat = require "state.compat"
local link = require "state.link"

local ipairs = ipairs
local move, sort, unpack = compat.move, table.sort, compat.unpack
local gsub, sub = string.gsub, string.sub
local check_string, check_glob, check_fence = check.string, check.glob, check.fence
local read, write, decode = link.read, link.write, link.decode

-- What list, get_all and clear name in one request.
local KEYS_PER_PIECE = 512
local KEY_BYTES_PER_PIECE = 4 * 1024 * 1024
local BYTES_PER_PIECE = 32 * 1024 * 1024 -- What list and get_all ask for in one: nodes and client stop at 64 MiB.

local function glob_escape(text)
  local escaped = gsub(text, "[*?%[%]\\]", "\\%0")
  return escaped
end

-- The keys that match, as the cluster knows them. -> array; or nil, message, code
local function matching(conn, glob)
  local ok, keys, code = read(conn, "KEYS", glob_escape(conn.prefix) .. glob)
  if not ok then
    return nil, keys, code
  end
  sort(keys)
  return keys
end

-- `for piece in pieces(keys)`
local function pieces(keys)
  local last = 0
  return function()
    local first, bytes = last + 1, 0
    while last < #keys and last - first + 1 < KEYS_PER_PIECE and bytes + #keys[last + 1] <= KEY_BYTES_PER_PIECE do
      last = last + 1
      bytes = bytes + #keys[last]
    end
    return last >= first and move(keys, first, last, 1, {}) or nil
  end
end

-- Read the keys first to last into `map`. A key that is gone by now, or of another kind, is left out.
-- -> true; or false, message, code
local function read_range(conn, keys, first, last, map)
  local ok, answers, code = read(conn, "VMGET", unpack(keys, first, last))
  if not ok then
    return false, answers, code
  end
  for i, answer in ipairs(answers) do
    if answer then
      local key = sub(keys[first + i - 1], #conn.prefix + 1)
      local value, message, why = decode(answer, key)
      if value == nil then
        return false, message, why
      end
      map[key] = value
    end
  end
  return true
end

-- Read the keys of one piece into `map`, in as many requests as their values need.
-- -> true; or false, message, code
local function read_piece(conn, piece, map)
  local ok, lengths, code = link.lengths(conn, piece)
  if not ok then
    return false, lengths, code
  end
  local first, bytes = 1, 0
  for i, length in ipairs(lengths) do
    bytes = bytes + length
    if i == #lengths or bytes + lengths[i + 1] > BYTES_PER_PIECE then
      local message
      ok, message, code = read_range(conn, piece, first, i, map)
      if not ok then
        return false, message, code
      end
      first, bytes = i + 1, 0
    end
  end
  return true
end

local function bind_keys(state, conn)
  ---@class holdfast.State
  local s = state

  --- Lists the keys that match a glob pattern. `*` matches any bytes, `?` matches one byte, `[a-z]` matches one byte
  --- of a set, and a backslash escapes the next character. Matching is case-sensitive.
  ---
  --- Returns a sorted array of keys. On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- assert(state.set("host:web1", "up"))
  --- assert(state.set("host:db1", "down"))
  --- print(table.concat(assert(state.keys("host:*")), " ")) --> host:db1 host:web1
  --- ```
  ---@param glob? string the pattern (default: all keys)
  ---@return string[]? keys
  ---@return string? message
  ---@return holdfast.Code? code
  function s.keys(glob)
    local keys, message, code = matching(conn, check_glob("keys", glob, 1))
    if not keys then
      return nil, message, code
    end
    for i, key in ipairs(keys) do
      keys[i] = sub(key, #conn.prefix + 1)
    end
    return keys
  end

  --- Reads all keys that start with a prefix, with their values. The client reads in batches of up to 512 keys. Each
  --- batch is atomic, but the call as a whole is not. Redis lists, hashes, rate limits and circuit breakers are
  --- skipped.
  ---
  --- Returns a table that maps each key to its value. On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- assert(state.set("host:web1", "up"))
  --- for key, value in pairs(assert(state.list("host:"))) do
  ---   print(key, value) --> host:web1 up
  --- end
  --- ```
  ---@param prefix? string the start of the keys, which is not a pattern (default: all keys)
  ---@return table<string, any>? map
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list(prefix)
    local glob = glob_escape(prefix == nil and "" or check_string("list", prefix, 1)) .. "*"
    local keys, message, code = matching(conn, glob)
    if not keys then
      return nil, message, code
    end
    local map = {}
    for piece in pieces(keys) do
      local ok
      ok, message, code = read_piece(conn, piece, map)
      if not ok then
        return nil, message, code
      end
    end
    return map
  end

  --- Older name: use `state.list()`.
  ---
  --- Returns a table that maps each key to its value. On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- assert(state.set("theme", "dark"))
  --- print(state.get_all().theme) --> dark
  --- ```
  ---@return table<string, any>? map
  ---@return string? message
  ---@return holdfast.Code? code
  function s.get_all()
    return s.list()
  end

  --- Deletes the keys that match a glob pattern. The client deletes in batches of up to 512 keys. Each batch is atomic,
  --- but the call as a whole is not. A key that is created during the call may remain.
  ---
  --- Returns `true` and the number of deleted keys. On failure, returns `false, message, code`, and some keys may
  --- already be deleted.
  ---
  --- ```lua
  --- assert(state.set("tmp:1", "a"))
  --- assert(state.set("tmp:2", "b"))
  --- print(state.clear("tmp:*")) --> true 2
  --- ```
  ---@param glob? string a pattern as in `state.keys` (default: all keys of the namespace)
  ---@param fence? holdfast.Fence
  ---@return boolean ok
  ---@return integer|string count or message
  ---@return holdfast.Code? code
  function s.clear(glob, fence)
    local pattern = check_glob("clear", glob, 1)
    local through = check_fence(conn, "clear", fence, 2)
    local keys, message, code = matching(conn, pattern)
    if not keys then
      return false, message, code
    end
    local count = 0
    for piece in pieces(keys) do
      local ok, deleted, why = write(through, "DEL", unpack(piece))
      if not ok then
        return false, deleted, why
      end
      count = count + deleted
    end
    return true, count
  end
end

return { bind = bind_keys }
