--- state/client.lua - the client itself: what the cluster says of itself, and the end.
local link = require "state.link"

local tonumber = tonumber
local gmatch = string.gmatch
local floor = math.floor
local read = link.read

---@class holdfast.Stats
---@field total_keys integer the number of keys in the client's database, in all namespaces
---@field expired_keys integer the number of expired keys that the replying node has counted
---@field active_locks integer the number of locks in use
---@field db_size_bytes integer the size of the replying node's state file
---@field total_size integer the same as `db_size_bytes`
---@field backend string always `"holdfast"`
---@field leader string the leader's `host:port`, or `""` if it is unknown
---@field nodes string[] the addresses that this client was configured with
---@field revision integer the version of the most recent change, for use as `from` in `state.watch`

-- INFO's "name:value" lines.
local function parse_info(text)
  local info = {}
  for name, value in gmatch(text, "([%w_]+):([^\r\n]*)") do
    info[name] = value
  end
  return info
end

local function info_integer(info, name)
  return floor(tonumber(info[name]) or 0)
end

local function bind_client(state, conn)
  ---@class holdfast.State
  local s = state

  --- Reads statistics about the cluster.
  ---
  --- Returns a table. On failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- local stats = assert(state.stats())
  --- print(stats.backend, math.type(stats.revision)) --> holdfast integer
  --- ```
  ---@return holdfast.Stats? stats
  ---@return string? message
  ---@return holdfast.Code? code
  function s.stats()
    local ok, total, code = read(conn, "DBSIZE")
    if not ok then
      return nil, total, code
    end
    local text
    ok, text, code = read(conn, "INFO")
    if not ok then
      return nil, text, code
    end
    local info = parse_info(text)
    local size = info_integer(info, "file_bytes")
    return {
      total_keys = total,
      expired_keys = info_integer(info, "expired_keys"),
      active_locks = info_integer(info, "active_locks"),
      db_size_bytes = size,
      total_size = size,
      backend = "holdfast",
      leader = info.leader_client_address or "",
      nodes = conn.handle:nodes(),
      revision = info_integer(info, "revision"),
    }
  end

  --- Closes the connection and the session, which releases all locks of the client. A client from `state.connect`
  --- raises an error if you use it afterwards. The default client reconnects at its next call.
  ---
  --- Returns nothing.
  ---
  --- ```lua
  --- local client = state.connect()
  --- assert(client.lock("deploy"))
  --- client.close()
  --- print(state.is_locked("deploy")) --> false
  --- ```
  function s.close()
    if conn.handle then
      conn.handle:close()
      conn.handle = nil
    end
    conn.closed = conn.closed or not conn.reopens
  end
end

return { bind = bind_client }
