--- holdfast.lua - `require "holdfast"`, or `require "state"`: the Lua client of a Holdfast cluster.
--
--     local state = require "state"
--     assert(state.set("last_version", "v1.2.3"))
--     local n = assert(state.increment("workers_completed"))
--
-- Each function is documented where it is defined, in state/. tests/docs/lua_page.py generates the Lua reference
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
-- code. If the error is not a string, it is also the fourth result. Ctrl-C is never turned into a result: these three functions release the lock and raise the interrupt again.
-- Lua's limit on nested protected calls lets them nest about 60 levels deep.
--
-- ### Failures of your functions
--
-- A strict workflow or its step fails only by raising an error. Jobs, other steps and workflows, `once`, `cached` and circuit
-- breakers use one rule, in every Lua. Your function has failed if it:
--
-- - raises an error;
-- - returns `nil, message` or `false, message`, or the results of a failed call of this module;
-- - returns the results of a failed `os.execute`;
-- - returns a table with `success = false` and an `exit_code` or `stderr`, as Sloth Runner's `exec.run` does for a failed command.
--
-- In gopher-lua, every failed command has the status 1, which is also an ordinary result. It is a failure only in
-- `return os.execute(...)`. For a status in a variable, write `return status == 0, "the command failed"`.
--
-- A `nil` or `false` without a message completes a job, a step or a workflow. So does `return state.get(key)` for a missing
-- key, and likewise any call that finds nothing and returns no code. `once`, `cached` and circuit breakers need a true result,
-- so always give a message when you mean a failure.
--
-- A job or a workflow that returns a bare `false` writes a warning to standard error, once per line of your program. A step
-- does not, because it may answer a question. All three warn if they return any other table with `success = false`, or with
-- an `exit_code` or `status` that is not 0 and is below 200.
--
-- ### Raising failures
--
-- With `state.configure({ raise = true })` or `HOLDFAST_RAISE=1`, a call raises every failure that it would have
-- returned with a code. A script that checks no results then stops at its first failure. Results without a code, such
-- as a missing key, are still returned. So is `refused` from `try_lock`, `try_acquire` and a conditional `set`, unless your
-- function returns all three results to `with_lock`, which then raises them.
--
-- The error is an object with the fields `code`, `message` and `traceback`, and `tostring` describes it. If your function
-- raises an error in `with_lock`, `once`, `cached` or `transaction`, the code is `failed`, `cause` is the value that
-- you raised, and `traceback` shows where. An error object passes through these functions unchanged. An error from
-- `watch` has the field `resume_version`. Invalid arguments still raise a string.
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
--- assert(client.set("currency", "EUR")) -- Writes the key billing:currency.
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
--- and defaults and TTLs take effect. Failures [are raised](#raising-failures), because the call sets `raise = true` for
--- the default client, which is also that of `require "holdfast"`.
---
--- The functions are those of this module, with three differences. `get` returns only `nil` for a missing key. `lock`
--- returns `false` and a message if another client keeps the lock, except in the form with a holder name. It then also
--- writes a warning to standard error, once per line of your program. `get` and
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
--- those of this module. A failure is returned, and is also reported on standard error. A task that does not check for
--- failures therefore continues with a wrong result, so prefer `as_state`. `require "holdfast"` is not changed.
---
--- Returns the table that both names now refer to.
---
--- ```lua
--- local adopted = require("holdfast").adopt()
--- assert(adopted.set("w_1", true))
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
