--- state/data/keys.lua - many keys at once.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local link = require "state.session.link"
local listing = require "state.data.listing"
local raising = require "state.runtime.raising"

local ipairs = ipairs
local move, sort, unpack = compat.move, table.sort, compat.unpack
local gsub, sub = string.gsub, string.sub
local check_glob, check_fence = check.glob, check.fence
local read, write, decode = link.read, link.write, link.decode

-- What list, get_all and clear name in one request.
local KEYS_PER_PIECE = 512
local KEY_BYTES_PER_PIECE = 4 * 1024 * 1024
local BYTES_PER_PIECE = 32 * 1024 * 1024 -- What list and get_all ask for in one: nodes and client stop at 64 MiB.
local SCAN_COUNT = "512" -- About the most keys that one SCAN returns.
local SCAN_BYTES_MAX = 4 * 1024 * 1024 -- Values that an iterator holds at once, unless a single value is larger.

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
local function read_range(conn, keys, first, last, map, convert)
  local ok, answers, code = read(conn, "VMGET", unpack(keys, first, last))
  if not ok then
    return false, answers, code
  end
  for i, answer in ipairs(answers) do
    if answer then
      local key = sub(keys[first + i - 1], #conn.prefix + 1)
      local value, message, why = convert(answer, key)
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
local function read_piece(conn, piece, map, convert)
  local ok, lengths, code = link.lengths(conn, piece)
  if not ok then
    return false, lengths, code
  end
  local first, bytes = 1, 0
  for i, length in ipairs(lengths) do
    bytes = bytes + length
    if i == #lengths or bytes + lengths[i + 1] > BYTES_PER_PIECE then
      local message
      ok, message, code = read_range(conn, piece, first, i, map, convert)
      if not ok then
        return false, message, code
      end
      first, bytes = i + 1, 0
    end
  end
  return true
end

--- Reads the keys that match a glob pattern, with their values. Needs no permission for VLIST.
---@param conn table
---@param glob string
---@param convert fun(answer: table, key: string): any, string?, holdfast.Code? makes a value from a reply of VGET
---@return table<string, any>? map
---@return string? message
---@return holdfast.Code? code
local function read_matching(conn, glob, convert)
  local keys, message, code = matching(conn, glob)
  if not keys then
    return nil, message, code
  end
  local map = {}
  for piece in pieces(keys) do
    local ok
    ok, message, code = read_piece(conn, piece, map, convert)
    if not ok then
      return nil, message, code
    end
  end
  return map
end

---@param conn table
---@param prefix string
---@return table<string, any>? map
---@return string? message
---@return holdfast.Code? code
local function list_by_pages(conn, prefix)
  local map, failure = {}, {}
  local revision, message, code = listing.each(conn, conn.prefix .. prefix, true, function(listed)
    if listed.bytes then
      map[listed.key], failure.message, failure.code = decode({ listed.bytes, listed.kind }, listed.key)
    end
    return not failure.code
  end)
  if not revision or failure.code then
    return nil, message or failure.message, code or failure.code
  end
  return map
end

---@class holdfast.Scan
---@field glob string
---@field cursor? string nil after the last page
---@field keys string[] the current page
---@field lengths integer[] of the page's values
---@field at integer the number of keys of the page that the iterator has passed
---@field rows table<integer, table|false> replies of VGET, by position in the page; false for a key that is gone

---@param ok boolean
---@param reply any
---@param code? holdfast.Code
---@return any reply
local function reply_or_raise(ok, reply, code)
  if not ok then
    raising.failure(code --[[@as string]], reply)
  end
  return reply
end

--- Leaves the scan unchanged if it raises an error.
---@param conn table
---@param scan holdfast.Scan
local function scan_page(conn, scan)
  local page = reply_or_raise(read(conn, "SCAN", scan.cursor, "MATCH", scan.glob, "COUNT", SCAN_COUNT, "TYPE", "string"))
  scan.lengths = page[2][1] and reply_or_raise(link.lengths(conn, page[2])) or {}
  scan.cursor, scan.keys, scan.at, scan.rows = page[1] ~= "0" and page[1] or nil, page[2], 0, {}
end

--- Reads the values of the page's next keys. Leaves the scan unchanged if it raises an error.
---@param conn table
---@param scan holdfast.Scan
local function scan_rows(conn, scan)
  local first = scan.at + 1
  local last, bytes = first, scan.lengths[first]
  while last < #scan.keys and bytes + scan.lengths[last + 1] <= SCAN_BYTES_MAX do
    last = last + 1
    bytes = bytes + scan.lengths[last]
  end
  local rows = reply_or_raise(read(conn, "VMGET", move(scan.keys, first, last, 1, {})))
  scan.rows = move(rows, 1, last - first + 1, first, {})
end

---@param conn table
---@param scan holdfast.Scan
---@return string? key nil at the end
---@return any value
local function scan_next(conn, scan)
  while scan.at < #scan.keys or scan.cursor do
    local row = scan.rows[scan.at + 1]
    if scan.at == #scan.keys then
      scan_page(conn, scan)
    elseif row == nil then
      scan_rows(conn, scan)
    else
      scan.at = scan.at + 1
    end
    if row then
      local key = sub(scan.keys[scan.at], #conn.prefix + 1)
      local value, message, code = decode(row, key)
      reply_or_raise(value ~= nil, message, code)
      return key, value
    end
  end
  return nil, nil
end

local function bind_keys(state, conn)
  ---@class holdfast.State
  local s = state

  --- Lists the keys that match a glob pattern. `*` matches any bytes, `?` matches one byte, `[a-z]` matches one byte
  --- of a set, and a backslash escapes the next character. Matching is case-sensitive. A pattern without any of these
  --- characters is an invalid argument.
  ---
  --- Returns a sorted array of keys.
  ---
  --- ```lua
  --- state.set("host:web1", "up")
  --- state.set("host:db1", "down")
  --- print(table.concat(state.keys("host:*"), " ")) --> host:db1 host:web1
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

  --- Reads all keys that start with a prefix, with their values. The client reads in batches of up to 10,000 keys
  --- or about 4 MiB. Each batch is atomic, but the call as a whole is not. Redis
  --- lists, hashes, sets, sorted sets, streams, rate limits and circuit breakers are skipped.
  ---
  --- Returns a table that maps each key to its value.
  ---
  --- ```lua
  --- state.set("host:web1", "up")
  --- for key, value in pairs(state.list("host:")) do
  ---   print(key, value) --> host:web1 up
  --- end
  --- ```
  ---@param prefix? string the start of the keys, which is not a pattern (default: all keys)
  ---@return table<string, any>? map
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list(prefix)
    local start = prefix == nil and "" or check.prefix("list", prefix)
    local map, message, code = list_by_pages(conn, start)
    if code == "denied" then
      return read_matching(conn, glob_escape(start) .. "*", decode)
    elseif not map then
      return nil, message, code
    end
    return map
  end

  --- Iterates over the keys that start with a prefix, with their values. The iterator holds about 512 keys and 4 MiB of
  --- values at a time. It skips Redis lists, hashes, sets, sorted sets, streams, rate limits and circuit breakers.
  ---
  --- - Keys come in no useful order. A key that exists during the whole loop appears exactly once, even across a
  ---   failover. A key that is created or deleted meanwhile appears at most once.
  --- - The loop is not a snapshot. Values are read ahead in batches, so a value may predate a write of the loop itself.
  --- - Lua 5.1 cannot yield inside an iterator, so the requests of a `for` loop block an event loop there.
  ---
  --- Returns an iterator. The iterator raises a failure even with `raise = false`, because a `for` loop would take `nil`
  --- for the end. After a failed request, calling the iterator again continues the scan.
  ---
  --- ```lua
  --- state.set_many({ ["load:web1"] = 3, ["load:web2"] = 4, other = 100 })
  --- local total = 0
  --- for _, load in state.scan("load:") do
  ---   total = total + load
  --- end
  --- print(total) --> 7
  --- ```
  ---@param prefix? string the start of the keys, which is not a pattern (default: all keys)
  ---@return fun(): string?, any iterator
  function s.scan(prefix)
    local glob = glob_escape(conn.prefix .. (prefix == nil and "" or check.prefix("scan", prefix))) .. "*"
    local scan = { glob = glob, cursor = "0", keys = {}, lengths = {}, at = 0, rows = {} }
    return function()
      return scan_next(conn, scan)
    end
  end

  --- Alias: use `state.list()`.
  ---
  --- Returns a table that maps each key to its value.
  ---
  --- ```lua
  --- state.set("theme", "dark")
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
  --- Returns `true` and the number of deleted keys. After a failure, some keys may already be deleted. A pattern of `nil`
  --- is an invalid argument.
  ---
  --- ```text
  --- state.clear([pattern [, fence]])
  --- ```
  ---
  --- ```lua
  --- state.set("tmp:1", "a")
  --- state.set("tmp:2", "b")
  --- print(state.clear("tmp:*")) --> true 2
  --- ```
  ---@param ... string|holdfast.Fence a pattern as in `state.keys` (default: all keys of the namespace), then the fence
  ---@return boolean ok
  ---@return integer|string count or message
  ---@return holdfast.Code? code
  function s.clear(...)
    local glob, fence = ...
    if glob == nil and select("#", ...) > 0 then
      check.bad_argument(1, "clear", "pattern expected, got nil; to delete all keys, call clear() or clear(\"*\")")
    end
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

return { bind = bind_keys, read_matching = read_matching }
