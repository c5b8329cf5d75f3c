--- state/data/values.lua - values by their keys: set, get, delete, exists.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local link = require "state.session.link"

local format, unpack = string.format, compat.unpack
local tostring, type = tostring, type
local check_key, check_value, check_ttl, check_set_options = check.key, check.value, check.ttl, check.set_options
local check_fence, fenced = check.fence, check.fenced
local read, write, decode = link.read, link.write, link.decode

---@alias holdfast.Key string|number
---@alias holdfast.Value string|number|boolean|table
---@alias holdfast.Code
---| "unavailable" # No node accepted the request before the timeout. The request was not applied.
---| "unknown" # A write may or may not have been applied. Never retry automatically.
---| "timeout" # A wait timed out, or other clients kept changing a key. Nothing was written.
---| "refused" # A precondition failed: for example, a lock is not free or a number would overflow.
---| "lost" # The lock or job is no longer held: it has expired or was taken away, or its session has ended.
---| "session_expired" # The session has ended. The client normally opens a new session instead.
---| "denied" # Authentication failed, or the user lacks a permission.
---| "wrong_type" # The key contains a value that the function cannot use.
---| "too_large" # A key, a value, a request or a reply exceeds a limit.
---| "not_found" # There is no such job, batch, workflow or schedule.
---| "no_version" # The state of the key at that moment is not kept. The key may or may not have existed.
---| "queue_full" # The queue has `max_jobs` unfinished jobs. Nothing was written.
---| "failed" # Your function has raised an error, or a job, a workflow, a step or a command of `execute` has failed.
---| "stopped" # A step of the workflow was interrupted, and a person must retry or skip it. From a wait in a timer: the nginx worker is exiting.
---| "canceled" # The workflow was canceled.
---| "steps_changed" # The workflow's function does not match the recorded steps. Nothing was lost.
---| "suspended" # The workflow has released its job, and a later attempt of that job resumes it.
---| "command_error" # The server rejected a `state.command`, or its script failed. A script keeps its earlier writes, unless it has changed jobs.
---| "protocol" # A node sent an invalid reply, or an error that has no other code.

---@class holdfast.SetOptions
---@field ttl? number seconds until the key expires (default: no TTL)
---@field if_absent? boolean write only if the key does not exist
---@field if_present? boolean write only if the key exists
---@field if_version? integer write only if the key has this version; 0 means that the key must not exist
---@field ephemeral? boolean delete the key when the client's session ends
---@field lock? holdfast.Lock|false write only while this lock is held

---@class holdfast.Fence
---@field lock? holdfast.Lock|false write only while this lock is held, or fail with `lost`; `false` ignores the locks of enclosing blocks

-- What people write for yes and no, at a prompt or with another client.
local SWITCHES = {
  ["true"] = true,
  yes = true,
  on = true,
  enabled = true,
  ["1"] = true,
  ["false"] = false,
  no = false,
  off = false,
  disabled = false,
  ["0"] = false,
}

-- -> boolean; or default, message, code
local function switch_of(value, default, name)
  local word = type(value) ~= "table" and tostring(value):lower():match("^%s*(.-)%s*$")
  local on = word and SWITCHES[word]
  if on == nil or not word then
    local shown = word and format("%q", tostring(value):sub(1, 40)) or "a table"
    return default, format("flag '%s' contains %s; expected a boolean such as on or off", name, shown), "wrong_type"
  end
  return on
end

-- Why a conditional VSET wrote nothing, by its condition.
local UNMET = {
  NX = "key '%s' already exists (if_absent)",
  XX = "key '%s' does not exist (if_present)",
  IFVER = "key '%s' does not have version %s (if_version)",
}

local function bind_values(state, conn)
  ---@class holdfast.State
  local s = state

  -- -> true; or false, message, "refused" if a condition is not met; or nil, message, code
  local function store(through, key, bytes, kind, words)
    local ok, version, code = write(through, "VSET", key, bytes, "TYPE", kind, unpack(words))
    if not ok then
      return nil, version, code
    elseif version == nil then
      return false, format(UNMET[words[1]], key:sub(#conn.prefix + 1), words[2]), "refused"
    end
    return true
  end

  --- Stores a value under a key. The key loses its previous TTL unless you give a new one.
  ---
  --- An ephemeral key is deleted when the client closes or its session expires, for example after a crash. The client
  --- does not write the key again in a new session.
  ---
  --- Returns `true`, or `false, message, "refused"` if a condition is not met.
  ---
  --- ```lua
  --- state.set("config", { retries = 3 })
  --- state.set("login:ada", "active", { ttl = 3600 })
  ---
  --- local ok, _, code = state.set("config", {}, { if_absent = true })
  --- print(ok, code) --> false refused
  --- ```
  ---@param key holdfast.Key
  ---@param value holdfast.Value
  ---@param options? holdfast.SetOptions
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.set(key, value, options)
    local full = check_key(conn, "set", key)
    local bytes, kind = check_value("set", value, 2)
    local words = check_set_options("set", options, 3)
    local through = conn
    if type(options) == "table" then
      through = fenced(conn, "set", options.lock, 3)
      if options.ephemeral then
        conn.has_session_keys = true
        through = link.through(through, conn.main) -- The key belongs to the client, even in a coroutine.
      end
    end
    return store(through, full, bytes, kind, words)
  end

  --- Alias: use `state.set(key, value, { ttl = seconds })`.
  ---
  --- Returns `true`.
  ---
  --- ```lua
  --- print(state.set_with_ttl("login:ada", "active", 3600)) --> true
  --- ```
  ---@param key holdfast.Key
  ---@param value holdfast.Value
  ---@param ttl number|{ ttl: number, lock: holdfast.Lock? } seconds until the key expires
  ---@param fence? holdfast.Fence
  ---@return boolean ok
  ---@return string? message
  ---@return holdfast.Code? code
  function s.set_with_ttl(key, value, ttl, fence)
    local full = check_key(conn, "set_with_ttl", key)
    local bytes, kind = check_value("set_with_ttl", value, 2)
    local seconds, through = check.ttl_and_fence(conn, "set_with_ttl", ttl, fence, 3)
    return store(through, full, bytes, kind, { "PX", check_ttl("set_with_ttl", seconds, 3) })
  end

  --- Reads the value of a key. A stored `false` is a value, so the default does not replace it.
  ---
  --- Returns the value, or `default` if the key is missing.
  ---
  --- ```lua
  --- state.set("config", { retries = 3 })
  --- print(state.get("config").retries) --> 3
  --- print(state.get("theme", "dark")) --> dark
  --- print(state.get("theme")) --> nil
  --- ```
  ---@param key holdfast.Key
  ---@param default? any the result for a missing key
  ---@return any value
  ---@return string? message
  ---@return holdfast.Code? code
  function s.get(key, default)
    local ok, answer, code = read(conn, "VGET", check_key(conn, "get", key))
    if not ok then
      return nil, answer, code
    elseif answer then
      return decode(answer, key)
    end
    return default
  end

  --- Reads the value of a key and its version. The version increases with every change of the key. Pass it to
  --- `state.set` as `if_version` to write only if the key is unchanged.
  ---
  --- Returns the value and the version, or `nil, 0` for a missing key.
  ---
  --- ```lua
  --- state.set("replicas", 3)
  --- local replicas, version = state.get_with_version("replicas")
  --- print(state.set("replicas", replicas + 1, { if_version = version })) --> true
  --- ```
  ---@param key holdfast.Key
  ---@return any value
  ---@return integer|string|nil version or message
  ---@return holdfast.Code? code
  function s.get_with_version(key)
    local ok, answer, code = read(conn, "VGET", check_key(conn, "get_with_version", key))
    if not ok then
      return nil, answer, code
    elseif not answer then
      return nil, 0
    end
    local value, message, why = decode(answer, key)
    if value == nil then
      return nil, message, why
    end
    return value, answer[3]
  end

  --- Deletes a key. Deleting a missing key is not an error.
  ---
  --- Returns `true` and whether the key existed.
  ---
  --- ```lua
  --- state.set("draft", "text")
  --- print(state.delete("draft")) --> true true
  --- print(state.delete("draft")) --> true false
  --- ```
  ---@param key holdfast.Key
  ---@param fence? holdfast.Fence
  ---@return boolean ok
  ---@return boolean|string existed or message
  ---@return holdfast.Code? code
  function s.delete(key, fence)
    local full = check_key(conn, "delete", key)
    local ok, count, code = write(check_fence(conn, "delete", fence, 2), "DEL", full)
    if not ok then
      return false, count, code
    end
    return true, count > 0
  end

  --- Checks whether a key exists.
  ---
  --- Returns `true` or `false`.
  ---
  --- ```lua
  --- state.set("maintenance", false)
  --- print(state.exists("maintenance")) --> true
  --- ```
  ---@param key holdfast.Key
  ---@return boolean exists
  ---@return string? message
  ---@return holdfast.Code? code
  function s.exists(key)
    local ok, count, code = read(conn, "EXISTS", check_key(conn, "exists", key))
    if not ok then
      return false, count, code
    end
    return count > 0
  end

  --- Alias: use `state.exists`.
  ---
  --- ```lua
  --- print(state.has("maintenance")) --> false
  --- ```
  s.has = s.exists

  --- Reads a feature flag.
  ---
  --- If `default` is a boolean or nil, the stored value is converted to a boolean. `true`, `yes`, `on`, `enabled` and
  --- `1` mean true. `false`, `no`, `off`, `disabled` and `0` mean false. Case and surrounding spaces are ignored. Any
  --- other value is a failure with the code `wrong_type`. With a default of another type, the value is not converted.
  ---
  --- Returns the value, or `default` if the key is missing. With `raise = false`, a failure returns
  --- `default, message, code`.
  ---
  --- ```lua
  --- state.set("flags:new_layout", "on")
  --- print(state.flag("flags:new_layout", false)) --> true
  --- print(state.flag("flags:page_size", 20)) --> 20
  --- ```
  ---@param name holdfast.Key
  ---@param default? any the result if the key is missing
  ---@return any value
  ---@return string? message
  ---@return holdfast.Code? code
  function s.flag(name, default)
    local ok, answer, code = read(conn, "VGET", check_key(conn, "flag", name))
    if not ok then
      return default, answer, code
    elseif not answer then
      return default
    end
    local value, message, why = decode(answer, name)
    if value == nil then
      return default, message, why
    elseif type(value) ~= "boolean" and (default == nil or type(default) == "boolean") then
      return switch_of(value, default, name)
    end
    return value
  end
end

return { bind = bind_values }
