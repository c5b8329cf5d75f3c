--- state.lua - `require "state"`: the Lua client of a Holdfast cluster.
--
--     local state = require "state"
--     assert(state.set("last_version", "v1.2.3"))
--     local n = assert(state.increment("workers_completed"))
--
-- Each function is documented where it is defined, in state/. tests/docs/lua_page.py generates docs/reference/lua.md
-- from those annotations and from the sections below.
--
-- ## Conventions
--
-- ### Errors
--
-- Invalid arguments raise an error such as `bad argument #1 to 'get' (...)`, and nothing is written.
--
-- Network and cluster errors are returned as three values: a failure value, a message and an error code. The failure
-- value is `nil` or `false`, so `assert` works, except in `append`, `list_push`, `list_length`, `get_ttl` and `flag`.
-- Some functions also return `nil` or `false` as an ordinary result. Check the code to distinguish the two cases. A
-- missing key, for example, has a message but no code. Decide by the code, because messages can change.
--
-- If your own function raises an error, `transaction`, `atomic_update`, `wait` and `watch` propagate the error.
-- `with_lock`, `once` and `cached` release their lock and return `nil, "Function execution failed: ..."` without a
-- code. Ctrl-C is never turned into a result: these three functions release the lock and raise the interrupt again.
--
-- ### Sessions and retries
--
-- A client opens a session at its first write, and a background thread renews the session. Locks belong to the session.
-- The client closes the session, and so releases its locks, when the program ends or calls `os.exit()`. After a crash,
-- the locks are released when the session expires. A forked child opens its own session.
--
-- The client finds the leader and retries each request until its `timeout` expires. Every write carries a sequence
-- number, so a retried write is applied only once. Reads and writes are linearizable.
--
-- `atomic_update`, `changed`, `list_push` and `list_pop` read a key and write it only if it is unchanged. After a
-- conflict they retry until `timeout` expires.
--
-- ### Keys and durations
--
-- A key is a non-empty string of up to 64 KiB. The name of a lock, a semaphore or an election can have up to 512 bytes.
-- Both limits include the namespace. A number is converted to a string, as by the `..` operator. Lock names are
-- separate from keys, so a lock and a key can have the same name.
--
-- Durations are in seconds. They may have a fraction, and are rounded to milliseconds. A wait can last up to 86,400
-- seconds, and a TTL up to 100 years.
--
-- ### Fenced writes
--
-- A parameter named `fence` accepts the table `{ lock = lock }`, where `lock` is a lock object of the same client.
-- `set` and `compare_swap` accept `lock` among their options. The cluster applies a fenced write only while the lock is
-- held. Otherwise the call fails with the code `lost`, however long the worker was paused.
--
-- ## Value types
--
-- A value keeps its Lua type.
--
-- | Lua type | What other clients read with `GET` |
-- | --- | --- |
-- | string | the same bytes, which need not be UTF-8 |
-- | integer | decimal text |
-- | float | decimal text that converts back to the same float |
-- | boolean | `true` or `false` |
-- | table | JSON: an object with sorted keys, or an array |
--
-- A table must have either string keys or consecutive integer keys from 1, and can be nested 128 levels deep. Its
-- strings must be valid UTF-8. Metatables are not stored. Storing nil, a function, a thread or a userdata raises an
-- error. So does a table that contains a function, a thread, a userdata, NaN, infinity or a cycle. A JSON `null` inside
-- a table is read and written as `state.null`.
--
-- A value that another client wrote with `SET` has no type. It is read as a number if the text is exactly how this
-- client would store that number, and as a string otherwise: `2.1` is a float, but `1.10` and `true` are strings.
-- `wait`, `changed` and `compare_swap` treat such a value as equal to any value with the same text. A string that was
-- stored from Lua always remains a string.

local core = require "state.core"
local check = require "state.check"

local ipairs, next, pairs, setmetatable, type = ipairs, next, pairs, setmetatable, type
local concat = table.concat
local format = string.format
local floor, tointeger = math.floor, math.tointeger
local getenv = os.getenv
local bad_argument, expected, KEY_BYTES_MAX = check.bad_argument, check.expected, check.KEY_BYTES_MAX

local TIMEOUT_DEFAULT = 5 -- Seconds for one call, retries included.
local TIMEOUT_MAX = 24 * 3600
local DATABASES = 16
local SESSION_TTL_DEFAULT, SESSION_TTL_MIN, SESSION_TTL_MAX = 10, 0.1, 24 * 3600 -- Seconds without a sign of life.

-- Each page adds its calls to a client.
local PAGES = {
  "values",
  "changes",
  "counters",
  "lists",
  "ttl",
  "waiting",
  "watching",
  "keys",
  "transaction",
  "locks",
  "semaphores",
  "elections",
  "gates",
  "limits",
  "results",
  "client",
}

local binds = {}
for i, page in ipairs(PAGES) do
  binds[i] = require("state." .. page).bind
end

local function bind(state, conn)
  for _, bind_page in ipairs(binds) do
    bind_page(state, conn)
  end
  state.null = core.null
  return state
end

---@class holdfast.Options
---@field nodes? string|string[] up to 16 `host:port` addresses, comma-separated in a string (default: `HOLDFAST_NODES`)
---@field namespace? string a prefix for all keys and lock names; `""` for none (default: `HOLDFAST_NAMESPACE`)
---@field timeout? number seconds for one request, including retries but not a requested wait (default: 5)
---@field session_ttl? number seconds without a renewal until the session expires, from 0.1 to 86,400 (default: 10)
---@field database? integer the database, from 0 to 15 (default: `HOLDFAST_DATABASE`, or 0)
---@field user? string the user name (default: `HOLDFAST_USER`)
---@field password? string the password (default: `HOLDFAST_PASSWORD`, or the content of `HOLDFAST_PASSWORD_FILE`)
---@field ca? string the path of the CA certificate, which enables TLS (default: `HOLDFAST_CA`)
---@field cert? string the path of the client certificate (default: `HOLDFAST_CERT`)
---@field key? string the path of the client's private key (default: `HOLDFAST_KEY`, or the certificate file)

local CONNECT_OPTIONS = {
  nodes = "string",
  namespace = "string",
  timeout = "number",
  session_ttl = "number",
  user = "string",
  password = "string",
  database = "number",
  ca = "string",
  cert = "string",
  key = "string",
}

local function prefix_of(namespace)
  return (namespace == nil or namespace == "") and "" or namespace .. ":"
end

-- The first fault of connect's options, or nil.
local function options_fault(options)
  for name, value in next, options do
    local kind = CONNECT_OPTIONS[name]
    if not kind then
      return check.unknown_option(name, CONNECT_OPTIONS)
    elseif type(value) ~= kind then
      return format("%s: %s", name, expected(kind, value))
    end
  end
  local timeout = options.timeout or TIMEOUT_DEFAULT
  if not (timeout >= 0.001 and timeout <= TIMEOUT_MAX) then
    return check.invalid("timeout: 0.001 to 86400 seconds", timeout)
  end
  local session_ttl = options.session_ttl or SESSION_TTL_DEFAULT
  if not (session_ttl >= SESSION_TTL_MIN and session_ttl <= SESSION_TTL_MAX) then
    return check.invalid("session_ttl: 0.1 to 86400 seconds", session_ttl)
  elseif #(options.namespace or "") > KEY_BYTES_MAX // 2 then
    return format("namespace: at most %d bytes expected, got %d", KEY_BYTES_MAX // 2, #options.namespace)
  end
  local database = tointeger(options.database or 0)
  if not (database and database >= 0 and database < DATABASES) then
    return check.invalid("database: integer from 0 to 15", options.database)
  end
end

local function conn_new(options)
  local timeout_ms = floor((options.timeout or TIMEOUT_DEFAULT) * 1000)
  return {
    options = {
      nodes = options.nodes,
      user = options.user,
      password = options.password,
      database = options.database and tointeger(options.database),
      ca = options.ca,
      cert = options.cert,
      key = options.key,
      timeout_ms = timeout_ms,
      session_ttl_ms = floor((options.session_ttl or SESSION_TTL_DEFAULT) * 1000),
    },
    prefix = prefix_of(options.namespace or getenv("HOLDFAST_NAMESPACE")),
    timeout_ms = timeout_ms,
  }
end

-- `local s <close> = state.connect{}` works too.
local client_meta = {
  __name = "holdfast.State",
  __close = function(client)
    client.close()
  end,
}

local module_conn = conn_new({})
module_conn.reopens = true

---@class holdfast.State
local module = bind({}, module_conn)

---@type string
module._VERSION = require "state.version"

--- Creates a client with its own options, connection and session. The client has the same functions as the module,
--- except `connect`. It connects at its first call. Close it with `client.close()`, or assign it to a `<close>`
--- variable.
---
--- Returns the client. Invalid options raise an error.
---
--- ```lua
--- local client <close> = state.connect({ namespace = "billing", timeout = 30 })
--- assert(client.set("currency", "EUR")) -- Writes the key billing:currency.
--- print(client.get("currency")) --> EUR
--- ```
---@param options? holdfast.Options
---@return holdfast.State client
function module.connect(options)
  if options ~= nil and type(options) ~= "table" then
    bad_argument(1, "connect", expected("options (table)", options))
  end
  local given = {}
  for name, value in pairs(options or {}) do
    given[name] = value
  end
  if type(given.nodes) == "table" then
    given.nodes = concat(given.nodes, ",")
  end
  local fault = options_fault(given)
  if fault then
    bad_argument(1, "connect", fault)
  end
  local conn = conn_new(given)
  local handle, message = core.open(conn.options)
  if not handle then
    bad_argument(1, "connect", message)
  end
  conn.handle = handle
  return setmetatable(bind({}, conn), client_meta)
end

return module
