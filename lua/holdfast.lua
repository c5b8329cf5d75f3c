--- holdfast.lua - `require "holdfast"`, or `require "state"`: the Lua client of a Holdfast cluster.
--
--     local state = require "state"
--     state.set("last_version", "v1.2.3")
--     local n = state.increment("workers_completed")
--
-- Each function is documented where it is defined, in state/. tests/docs/lua_page.py generates the Lua reference
-- from those annotations and from the sections below.
--
-- ## Conventions
--
-- ### Errors
--
-- A failure raises an error, and an answer is returned. A missing key, a failed comparison, an unmet condition of `set`, a
-- busy `try_lock` and a denied rate limit are answers. An outage, a lost lock and a wait that times out are failures.
--
-- The error is an object with the fields `code`, `message` and `traceback`, and `tostring` describes it. Catch it with
-- `pcall`, and decide by its [code](#error-codes), because messages can change. Some functions add a field, such as
-- `retry_after`. Invalid arguments raise a string such as `bad argument #1 to 'get' (...)`, and nothing is written.
--
-- If your own function raises an error in `with_lock`, `once`, `cached`, `transaction` or `circuit.call`, the call cleans up and
-- raises an object with the code `failed`. Its `cause` is the value that you raised, and its `traceback` shows where. An error
-- object and Ctrl-C pass through these functions unchanged. Lua lets them nest about 60 levels deep.
--
-- An error that no Lua code catches reaches the host as text, with its message and code. An error that ends a coroutine of your
-- own is also logged. Many hosts print only strings, so pass a caught error on to the host with `error(tostring(err))`.
--
-- A failure that has no caller, such as that of a job, goes to your handler, or else to standard error or the host's log.
--
-- ### Returning failures
--
-- A server that continues in an outage can set the option `raise = false`, or `HOLDFAST_RAISE=0`. Every failure is then
-- returned as `nil, message, code`. Test the code, because `nil` is also a missing key. The fourth result is the field
-- that the function would have added to the error, or the `cause`.
--
-- `state.flag` returns its default in place of that `nil`, and a `rate_limit` whose wait times out returns `false`. Invalid
-- arguments, the iterator of `scan`, and errors of your functions in calls such as `transaction` and `watch` still raise.
--
-- ### Failures of your functions
--
-- One rule applies to jobs, workflows, steps, undo steps, `once`, `cached`, transactions and circuit breakers, in every Lua. Your
-- function has failed if it:
--
-- - raises an error;
-- - returns `nil, reason` or `false, reason`, where the counts in `nil, 0` and `false, 3` are no reasons;
-- - returns the results of a command that has failed in `os.execute`, `execute` or Sloth Runner's `exec.run`;
-- - returns a bare `false`. Only in a step, in `cached` and in a transaction is that an answer for the caller.
--
-- Any other result is a success, including `nil` and a table with a field such as `success` or `status`.
--
-- The result of a failed `os.execute` is `nil`, or a number in Lua 5.1, LuaJIT and gopher-lua. A function has failed if it
-- returns that value after its last command has failed.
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
-- `atomic_update` and `changed` read a key and write it only if it is unchanged. After a conflict they retry until
-- `timeout` expires.
--
-- ### Keys and durations
--
-- A key is a non-empty string of up to 64 KiB. The name of a lock, a semaphore or an election can have up to 512 bytes.
-- Both limits include the namespace. A number is converted to a string, as by the `..` operator. Lock names are
-- separate from keys, so a lock and a key can have the same name.
--
-- Durations are in seconds. They may have a fraction, and are rounded to milliseconds. A wait can last up to 86,400
-- seconds, and a TTL up to 100 years. Every function that waits accepts `{ wait = seconds }`, and every function with a
-- TTL accepts `{ ttl = seconds }`.
--
-- ### Fenced writes
--
-- A block such as `state.with_lock` [fences](#fences) its writes. Outside a block, a parameter named `fence` accepts the
-- table `{ lock = lock }`, where `lock` is a lock object of the same client. `set` and `compare_swap` accept `lock` among their
-- options. The cluster applies a fenced write only while the lock is held. Otherwise the call fails with the code `lost`,
-- however long the worker was paused.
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
-- a table is read and written as `state.null`, which is true in a condition.
--
-- A value that another client wrote with `SET` has no type. It is read as a number if the text is exactly how this
-- client would store that number, and as a string otherwise: `2.1` is a float, but `1.10` and `true` are strings.
-- `wait`, `changed` and `compare_swap` treat such a value as equal to any value with the same text. A string that was
-- stored from Lua always remains a string.
--
-- ### Integers
--
-- Lua 5.3 and later have 64-bit integers, as the cluster does. Lua 5.1, LuaJIT and gopher-lua have only floats. There:
--
-- - A whole number from -2^53 to 2^53 is stored as an integer, and any other number as a float. The float `5.0` that
--   Lua 5.4 stored is read as `5`, and is stored back as an integer. `-0.0` is stored as 0.
-- - In Lua 5.1 and LuaJIT, `tostring` and `..` show only 14 digits of a plain number. Use `string.format("%.0f", n)` for
--   a longer one. Pass a big integer to `string.format` only through `tostring`.
-- - An integer beyond that range is never rounded. A value, a counter, a version or a fencing token is then a **big
--   integer**: an object that supports `tostring`, `..`, `+`, `-`, and comparison with another big integer. Other
--   arithmetic raises an error. You can store a big integer, also inside a table, and pass it as a key, a version or an
--   increment. `state.integer` makes one from text.
-- - `increment` and `decrement` raise an error for a plain number beyond that range.

local _ENV = require "state.runtime.standard"()
local modules = require "state.runtime.modules" -- First, because it replaces `require` in gopher-lua.
local core = require "state.transport"
local api = require "state.session.api"
local client_options = require "state.session.options"
local pages = require "state.session.pages"
local sharing = require "state.runtime.sharing"

local task_states = modules.ARE_PER_STATE and require "state.runtime.task_states"

-- A Go host may load a workflow that makes no call, and Sloth Runner loads each one twice. The transport and the state of
-- the default client therefore wait for the first call there.
local is_deferred = task_states and not os.getenv("HOLDFAST_TRANSPORT")
local transport = is_deferred and { name = "bridge", null = require("state.transport.json_marks").NULL } or core

---@class holdfast.State
local module = {}

---@type string
module._VERSION = require "state.version"

---@type "native"|"bridge"
module._TRANSPORT = transport.name

--- Creates a client with its own options, connection and session. The client has the same functions as the module,
--- except `connect`, `as_state` and `adopt`. It connects at its first call. Close it with `client.close()`, or from Lua 5.4 on assign it to a
--- `<close>` variable. The client does not inherit options from `state.configure`.
---
--- Returns the client. Invalid options raise an error.
---
--- ```lua
--- local client = state.connect({ namespace = "billing", timeout = 30 })
--- client.set("currency", "EUR") -- Writes the key billing:currency.
--- print(client.get("currency")) --> EUR
--- client.close()
--- ```
---@param options? holdfast.Options
---@return holdfast.State client
function module.connect(options)
  local conn = client_options.conn_new(client_options.check("connect", options))
  conn.main.handle = client_options.open("connect", conn.settings)
  local function close_client(_, err) -- For `local client <close> = state.connect()`.
    local ok, message, code = conn.functions.close()
    if not ok then
      api.fail_at_block_end(conn, err, code, message)
    end
  end
  local client = setmetatable(api.expose(conn, "state", pages.bind(conn)), { __name = "holdfast.State", __close = close_client })
  client.null = transport.null
  if task_states then
    sharing.share_client(client, conn, function(settings)
      local copy = require("holdfast").connect(settings)
      return copy
    end)
  end
  return client
end

local module_conn = setmetatable({ reopens = true }, {
  __index = function(conn, field)
    return client_options.conn_new({}, conn)[field]
  end,
})
if not is_deferred then
  client_options.conn_new({}, module_conn)
end
local functions = pages.bind(module_conn)

local sloth_tables = {} ---@type table<string, table>

--- The default client, with the functions of a file in state/sloth/ in place of its own.
---@param page string
---@return table
local function sloth_table(page)
  if sloth_tables[page] then
    return sloth_tables[page]
  end
  local sloth = api.expose(module_conn, "state", pages.bind_sloth(module_conn, functions, page))
  for name, value in pairs(module) do
    sloth[name] = name ~= "configure" and sloth[name] or value -- Other Lua states follow only the module's `configure`.
  end
  if task_states then
    sharing.set_recipe(setmetatable(sloth, { is_adopted = true }), function()
      return getmetatable(sharing.own(module)).sloth_table(page)
    end)
  end
  sloth_tables[page] = sloth
  return sloth
end

---@param state table becomes the global `state` and the result of `require "state"`
---@return holdfast.State state
local function take_over(state)
  if task_states then
    task_states.adopt(module, state)
  else
    rawset(_G, "state", state)
  end
  local loaded = task_states and modules.package().loaded or package.loaded
  loaded.state = state
  return state
end

--- Takes over the global `state` and `require "state"` from a host that has a module of that name, such as Sloth Runner.
--- Tasks and goroutines then use the cluster too. The functions follow Sloth Runner's manual: values keep their types,
--- and defaults and TTLs take effect. The call sets `raise = true` for the default client, which is also that of
--- `require "holdfast"`.
---
--- The functions are those of this module, with two differences. `set` and `try_lock` accept a bare number as the TTL. `get` and
--- `compare_swap` read Sloth Runner's text for a large number, such as `1e+06`, as that number.
---
--- Returns the table that both names now refer to.
---
--- ```lua
--- local state = require("holdfast").as_state()
--- state.set("config", { debug = true }, 3600)
--- print(state.get("config").debug, state.get("workers", 0) < 5) --> true true
--- ```
---@return holdfast.State state
function module.as_state()
  module.configure({ raise = true })
  return take_over(sloth_table("state.sloth.manual"))
end

--- Takes over both names as [`state.as_state`](#stateas_state) does, but for tasks that depend on the text that Sloth
--- Runner's own module returns. Its nine functions have [these results](#results-after-adopt), and all other functions are
--- those of this module. Failures raise errors, as usual. `require "holdfast"` is not changed.
---
--- Returns the table that both names now refer to.
---
--- ```lua
--- local adopted = require("holdfast").adopt()
--- adopted.set("w_1", true)
--- print(adopted.get("w_1") == "true", adopted.keys("w_").w_1) --> true true
--- ```
---@return holdfast.State adopted
function module.adopt()
  return take_over(sloth_table("state.sloth.calls"))
end

module.null = transport.null
api.expose(module_conn, "state", functions, module)
if task_states then
  sharing.share_client(module, module_conn, function(settings)
    local copy = require "holdfast"
    if next(settings) then
      copy.configure(settings)
    end
    return copy
  end)
  getmetatable(module).sloth_table = sloth_table
  task_states.follow(module)
  task_states.watch_commands()
end

return module
