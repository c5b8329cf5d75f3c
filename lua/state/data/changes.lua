--- state/data/changes.lua - changes that depend on what is there.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local reasons = require "state.runtime.reasons"
local restrictions = require "state.session.restrictions"

local select, type = select, type
local unpack = compat.unpack
local bad_argument, expected, check_key = check.bad_argument, check.expected, check.key
local check_value, milliseconds, check_fields = check.value, check.milliseconds, check.fields
local check_fence, fenced = check.fence, check.fenced
local read, write, change, holds = link.read, link.write, link.change, link.holds

local SWAP_OPTIONS = { ttl = true, lock = true }
local NO_WRITES = "the function of atomic_update may run several times, so it must not write; use state.transaction"
local EMPTY = { ["{}"] = "[]", ["[]"] = "{}" } -- An empty table is a list as well as an object.

-- The fourth argument of compare_swap -> the words of CAS that follow the types.
local function check_swap_options(name, options, n)
  if options == nil then
    return {}
  elseif type(options) ~= "table" then
    bad_argument(n, name, expected("options (table)", options))
  end
  check_fields(name, options, n, SWAP_OPTIONS)
  if options.ttl == nil then
    return {}
  end
  local ms, why = milliseconds(options.ttl)
  if not ms then
    bad_argument(n, name, why)
  end
  return { "PX", ms }
end

-- CAS spells "absent" as an empty value of type nil. -> bytes, type; or nil and the reason
local function encode_or_absent(value)
  if value == nil then
    return "", "nil"
  end
  return core.encode(value)
end

--- Does this reply of VGET count as the expected value, although CAS found a difference?
---@param answer table
---@param bytes string
---@param kind string
---@return boolean
local function counts_as_equal(answer, bytes, kind)
  local value = core.decode(answer[1], answer[2])
  return value ~= nil and holds(value, answer, bytes, kind)
end

-- CAS compares bytes and types, but another program may have written the value without a type or in another spelling.
-- -> true, 1 or 0; or false, message, code
local function swap_untyped(conn, full, old_bytes, old_kind, new_bytes, new_kind, words)
  local ok, answer, code = read(conn, "VGET", full)
  if not ok then
    return false, answer, code
  elseif not answer or not counts_as_equal(answer, old_bytes, old_kind) then
    return true, 0
  elseif new_kind == "nil" then
    return write(conn, "CAS", full, answer[1], "", "TYPES", answer[2], "nil")
  end
  local version
  ok, version, code = write(conn, "VSET", full, new_bytes, "TYPE", new_kind, "IFVER", integers.text(answer[3]),
    unpack(words[1] and words or { "KEEPTTL" }))
  return ok, ok and (version and 1 or 0) or version, code
end

--- Encodes what the function of `atomic_update` has returned. `return n > 0 and n - 1` must not replace a number with false.
---@param old any
---@param new any
---@return string bytes
---@return string kind
local function encode_update(old, new)
  local bytes, kind = core.encode(new)
  if not bytes then
    bad_argument(2, "atomic_update", "invalid result of the function: " .. kind)
  elseif new == false and old ~= nil and type(old) ~= "boolean" then
    bad_argument(2, "atomic_update", "the function would replace a " .. type(old) .. " with false; return nil for no change")
  end
  return bytes --[[@as string]], kind
end

local function bind_changes(state, conn)
  ---@class holdfast.State
  local s = state

  --- Atomically replaces the value of a key if the key contains the expected value. Both the type and the value must
  --- match, and tables are compared by content. The key keeps its TTL unless you give a new one.
  ---
  --- If `old` is nil, the key must be missing. If `new` is nil, the key is deleted. If both are nil, the call only
  --- checks that the key is missing. You must pass `new` even when it is nil, so that a forgotten argument cannot
  --- delete a key. `options` accepts `ttl` and `lock`, as in `state.set`.
  ---
  --- Returns `true` if the value matched, and `false` if it did not.
  ---
  --- ```text
  --- state.compare_swap(key, old, new [, options])
  --- ```
  ---
  --- ```lua
  --- print(state.compare_swap("job:7", nil, "queued")) --> true
  --- print(state.compare_swap("job:7", "queued", "running")) --> true
  --- print(state.compare_swap("job:7", "queued", "running")) --> false
  --- ```
  ---@param key holdfast.Key
  ---@param old? holdfast.Value
  ---@param ... holdfast.Value|{ ttl: number?, lock: holdfast.Lock? }|nil the new value, then the options
  ---@return boolean swapped
  ---@return string? message
  ---@return holdfast.Code? code
  function s.compare_swap(key, old, ...)
    local full = check_key(conn, "compare_swap", key)
    if select("#", ...) == 0 then
      bad_argument(3, "compare_swap", "value expected, got no value; pass nil to delete the key")
    end
    local new, options = ...
    local old_bytes, old_kind = encode_or_absent(old)
    if not old_bytes then
      bad_argument(2, "compare_swap", old_kind)
    end
    local new_bytes, new_kind = encode_or_absent(new)
    if not new_bytes then
      bad_argument(3, "compare_swap", new_kind)
    end
    local words = check_swap_options("compare_swap", options, 4)
    local through = fenced(conn, "compare_swap", options and options.lock, 4)
    if old == nil and new == nil then
      local ok, count, code = read(conn, "EXISTS", full)
      if not ok then
        return false, count, code
      end
      return count == 0
    end
    local ok, swapped, code = write(through, "CAS", full, old_bytes, new_bytes, "TYPES", old_kind, new_kind,
      unpack(words))
    if ok and swapped == 0 and EMPTY[old_bytes] and old_kind == "json" then
      ok, swapped, code = write(through, "CAS", full, EMPTY[old_bytes], new_bytes, "TYPES", old_kind, new_kind,
        unpack(words))
    end
    if ok and swapped == 0 and old ~= nil then
      ok, swapped, code = swap_untyped(through, full, old_bytes, old_kind, new_bytes, new_kind, words)
    end
    if not ok then
      return false, swapped, code
    end
    return swapped == 1
  end

  --- Alias: use `state.compare_swap`.
  ---
  --- ```lua
  --- print(state.compare_and_swap("job:7", nil, "queued")) --> true
  --- ```
  s.compare_and_swap = s.compare_swap

  --- Stores a value if it differs from the stored value or the key is missing. The key keeps its TTL.
  ---
  --- Returns `true` if the value was stored, and `false` if it was already there.
  ---
  --- ```lua
  --- print(state.changed("checksum:nginx.conf", "9f2c")) --> true
  --- print(state.changed("checksum:nginx.conf", "9f2c")) --> false
  --- ```
  ---@param key holdfast.Key
  ---@param new holdfast.Value
  ---@param fence? holdfast.Fence
  ---@return boolean changed
  ---@return string? message
  ---@return holdfast.Code? code
  function s.changed(key, new, fence)
    local full = check_key(conn, "changed", key)
    local bytes, kind = check_value("changed", new, 2)
    local through = check_fence(conn, "changed", fence, 3)
    local differs
    local ok, message, code = change(through, full, function(value, answer)
      differs = value == nil or not holds(value, answer, bytes, kind)
      if differs then
        return bytes, kind
      end
    end)
    if not ok then
      return false, message, code
    end
    return differs
  end

  --- Atomically replaces the value of a key with a value that you compute from it. If another client changes the key
  --- in between, `fn` runs again, so `fn` must have no side effects. The key keeps its TTL.
  ---
  --- Returns the new value, or the current value if `fn` returned nil. If `fn` returns `nil, reason` or `false, reason`,
  --- nothing is written and the call fails with `refused`.
  ---
  --- ```lua
  --- local function add_host(hosts)
  ---   hosts = hosts or {}
  ---   table.insert(hosts, "web1")
  ---   return hosts
  --- end
  --- local hosts = state.atomic_update("hosts", add_host)
  --- print(#hosts, hosts[1]) --> 1 web1
  --- ```
  ---@param key holdfast.Key
  ---@param fn fun(value: any): any receives the value (nil if missing); returns the new value, or nil for no change
  ---@param fence? holdfast.Fence
  ---@return any value
  ---@return string? message
  ---@return holdfast.Code? code
  function s.atomic_update(key, fn, fence)
    local full = check_key(conn, "atomic_update", key)
    if type(fn) ~= "function" then
      bad_argument(2, "atomic_update", expected("function", fn))
    end
    local through = check_fence(conn, "atomic_update", fence, 3)
    local last = {} -- In gopher-lua, an error that fn catches would detach a shared local variable.
    local ok, message, code = change(through, full, function(value, answer)
      local results = compat.pack(restrictions.restrict(conn, { refusal = NO_WRITES }, function()
        return fn(value)
      end))
      last.reason, last.value = reasons.of_results(unpack(results, 1, 3)), results[1]
      if last.reason then
        return nil
      elseif results[1] ~= nil then
        return encode_update(value, results[1])
      end
      last.value = answer and core.decode(answer[1], answer[2]) -- `fn` may have changed its table.
      if results.n == 0 and type(value) == "table" and core.encode(value) ~= core.encode(last.value) then
        bad_argument(2, "atomic_update", "the function has changed its table, but returns nothing; return the table")
      end
    end)
    if not ok then
      return nil, message, code
    elseif last.reason then
      return nil, last.reason, "refused"
    end
    return last.value
  end
end

return { bind = bind_changes }
