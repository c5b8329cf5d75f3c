--- state/session/client.lua - the client itself: what the cluster says of itself, and the end.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local client_options = require "state.session.options"
local owners = require "state.session.owners"

local gmatch = string.gmatch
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
  return integers.from_text(info[name] or "") or 0
end

local function bind_client(state, conn)
  ---@class holdfast.State
  local s = state

  --- Reads statistics about the cluster.
  ---
  --- Returns a table.
  ---
  --- ```lua
  --- local stats = state.stats()
  --- print(stats.backend, type(stats.revision)) --> holdfast number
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
      nodes = conn.main.handle and conn.main.handle:nodes() or {},
      revision = info_integer(info, "revision"),
    }
  end

  --- Changes the options of the client. Options that you omit keep their values. `raise` and `timeout` can change at any
  --- time. A change of another option closes the client's session, so it raises an error while the client has locks or
  --- ephemeral keys. Call this function at the start of a program.
  ---
  --- Returns nothing. Invalid options raise an error.
  ---
  --- ```lua
  --- state.configure({ timeout = 30, name = "deploy-web1" })
  --- state.with_lock("deploy", function()
  ---   print(state.lock_info("deploy").holder) --> deploy-web1
  --- end)
  --- ```
  ---@param options holdfast.Options
  function s.configure(options)
    client_options.change(conn, client_options.check("configure", options))
  end

  --- Converts decimal text to an integer without rounding. Use this function for integers beyond 2^53 in a Lua that has
  --- [no integer type](#integers).
  ---
  --- Returns a number or a big integer. Text that is not an integer of 64 bits raises an error.
  ---
  --- ```lua
  --- state.set("id", state.integer("9007199254740993"))
  --- print(tostring(state.increment("id"))) --> 9007199254740994
  --- ```
  ---@param text string decimal digits, with an optional minus sign
  ---@return integer
  function s.integer(text)
    local n = type(text) == "string" and integers.from_text(text)
    if not n then
      check.bad_argument(1, "integer", check.invalid("decimal text of a 64-bit integer", text))
    end
    return n
  end

  --- Closes the connection and the session, which releases all locks of the client and deletes its ephemeral keys. A
  --- client from `state.connect` raises an error if you use it afterwards. The default client reconnects at its next call.
  ---
  --- Returns `true`. After closing, the call fails with `lost` if the calling coroutine has lost a lock that it has not
  --- released, unless `lock.alive` or `lock.on_lost` has reported that. A lock with an `owner`
  --- is neither released nor checked. The end of a program or a coroutine reports no loss, so release your locks first.
  ---
  --- ```lua
  --- local client = state.connect()
  --- client.lock("deploy")
  --- client.close()
  --- print(state.is_locked("deploy")) --> false
  --- ```
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.close()
    local losses = holds.end_all(conn)
    owners.close(conn)
    conn.closed = conn.closed or not conn.reopens
    if losses then
      return false, losses, "lost"
    end
    return true
  end
end

return { bind = bind_client }
