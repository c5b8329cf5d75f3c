--- state/sloth/calls.lua - the nine functions of Sloth Runner's module `state`, which return text, for `adopt`.
--
-- These functions store a string, a number or a boolean without a type, as `SET` and `holdfast import` do, so the other
-- functions of the client read "5" as a number. docs/reference/lua/sloth-runner.md lists the results.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local raising = require "state.runtime.raising"
local ttls = require "state.sloth.ttls"

local COUNT_MAX = 59 -- A TTL up to this number may be the second result of gsub.
local SPECIAL = "^$*+?.()[]-\\" -- In a glob or in a Lua pattern.

--- Sloth Runner allows the empty key.
---@param conn table
---@param name string
---@param key any
---@return string full
local function full_key(conn, name, key)
  return key == "" and conn.prefix or check.key(conn, name, key)
end

--- Sloth Runner ignores further arguments. A table can only be meant for this client, so it keeps its meaning.
---@param options any
---@return table?
local function own_options(options)
  return type(options) == "table" and options or nil
end

--- Sloth Runner has one type of number, so 5.0 is 5. An object with `__tostring` is its text.
---@param value any
---@return string? bytes
---@return string kind the type for VSET, or the reason why the value cannot be stored
local function encode(value)
  local meta = not integers.is_big(value) and getmetatable(value)
  local has_text = type(meta) == "table" and rawget(meta, "__tostring")
  return core.encode(has_text and tostring(value) or integers.whole(value) or value)
end

--- Sloth Runner accepts any TTL, so a value that is no duration, such as 0, means none.
---@param ttl any
---@return number? seconds
local function seconds_of(ttl)
  local seconds = type(ttl) == "string" and compat.number(ttl) or ttl
  return check.milliseconds(seconds) and seconds or nil
end

--- Translates a prefix with the rules of SQLite's LIKE: `_` is any character, `%` is any text, and the case of ASCII
--- letters is ignored.
---@param prefix string
---@return string glob matches at least those keys
---@return string pattern a Lua pattern that matches exactly those keys
local function like(prefix)
  local glob, pattern = "", "^"
  for i = 1, #prefix do
    local c = prefix:sub(i, i)
    local in_glob, in_pattern = c, c
    if c == "_" then
      in_glob, in_pattern = "?*", "[^\128-\191][\128-\191]*"
    elseif c == "%" then
      in_glob, in_pattern = "*", ".-"
    elseif c:find("[A-Za-z]") then
      in_glob = "[" .. c:lower() .. c:upper() .. "]"
      in_pattern = in_glob
    elseif SPECIAL:find(c, 1, true) then
      in_glob, in_pattern = "\\" .. c, "%" .. c
    end
    glob = glob .. in_glob
    pattern = pattern .. in_pattern
  end
  return glob .. "*", pattern
end

---@param sloth table receives the functions
---@param state holdfast.State the unwrapped functions of the client
---@param conn table
local function bind_writes(sloth, state, conn)
  local function store(name, key, value, ttl, fence)
    local full = full_key(conn, name, key)
    local bytes, kind = encode(value)
    local options = { ttl = seconds_of(ttl) }
    if not bytes then
      return false, kind, "wrong_type"
    elseif own_options(ttl) or own_options(fence) then
      for _, given in ipairs({ own_options(ttl) or {}, own_options(fence) }) do
        for field, option in pairs(given) do
          options[field] = option
        end
      end
      return state.set(key, kind == "json" and value or bytes, options)
    end
    local ok, message, code = link.write(conn, "VSET", full, bytes, "TYPE", kind == "json" and kind or "raw",
      check.set_options(name, options, 3))
    if not ok then
      return false, message, code
    end
    return true
  end

  --- Sloth Runner ignores the count in `set(key, text:gsub(...))`. As a TTL, that count would delete the key.
  function sloth.set(key, value, ttl)
    local may_be_count = type(value) == "string" and integers.whole(ttl) and ttl > 0 and ttl <= COUNT_MAX
    if may_be_count and raising.is_new_place("ignored count") then
      raising.warn("state.set: the third argument, " .. ttl .. ", is ignored, because it may be the count of gsub; "
        .. "if it is a TTL, call set_with_ttl")
    end
    return store("set", key, value == nil and "" or value, not may_be_count and ttl or nil)
  end

  function sloth.set_with_ttl(key, value, ttl, fence)
    return store("set_with_ttl", key, value == nil and "<nil>" or value, ttl, fence)
  end

  function sloth.delete(key, fence)
    local full = full_key(conn, "delete", key)
    local ok, message, code = link.write(check.fence(conn, "delete", own_options(fence), 2), "DEL", full)
    if not ok then
      return false, message, code
    end
    return true
  end

  function sloth.increment(key, delta, options)
    if own_options(options) then
      return state.increment(key, delta, options)
    end
    local full, n = full_key(conn, "increment", key), check.delta("increment", delta, 2)
    local bytes, kind = encode(n)
    local ok, answer, code = link.write(conn, "VINCR", full, bytes, "TYPE", kind)
    if code == "wrong_type" then -- `set(key, nil)` stores an empty string, which counts as 0.
      link.write(conn, "CAS", full, "", "0", "TYPES", "str", "int")
      ok, answer, code = link.write(conn, "VINCR", full, bytes, "TYPE", kind)
    end
    if not ok then
      return nil, code == "wrong_type" and "key '" .. key .. "' does not contain a number" or answer, code
    end
    local sum = link.decode(answer, key)
    return integers.whole(sum) or sum
  end

  function sloth.clear(...)
    if select("#", ...) > 0 then
      check.bad_argument(1, "clear", "Sloth Runner ignores this argument and deletes all keys; call state.clear() for "
        .. "that, or require(\"holdfast\").clear(pattern) to delete only some")
    end
    local ok, message, code = state.clear()
    if not ok then
      return false, message, code
    end
    return true
  end
end

---@param sloth table receives the functions
---@param state holdfast.State the unwrapped functions of the client
---@param conn table
local function bind_reads(sloth, state, conn)
  function sloth.get(key)
    local ok, answer, code = link.read(conn, "VGET", full_key(conn, "get", key))
    if not ok then
      return nil, answer, code
    elseif not answer then
      return nil, "key not found: " .. key
    end
    return answer[1]
  end

  function sloth.exists(key)
    local ok, count, code = link.read(conn, "EXISTS", full_key(conn, "exists", key))
    if not ok then
      return false, count, code
    end
    return count > 0
  end

  function sloth.keys(prefix)
    local glob, pattern = like(prefix == nil and "" or check.string("keys", prefix, 1))
    local map, message, code = require("state.data.keys").read_matching(conn, glob, function(answer)
      return answer[1]
    end)
    if not map then
      return nil, message, code
    end
    local matching = {}
    for key, value in pairs(map) do
      matching[key] = key:find(pattern) and value or nil
    end
    return matching
  end

  function sloth.stats()
    local stats, message, code = state.stats()
    local keys = stats and {}
    if stats and conn.prefix ~= "" then
      keys, message, code = state.keys()
    end
    if not (stats and keys) then
      return nil, message, code
    end
    return { total_keys = conn.prefix ~= "" and #keys or stats.total_keys, total_size = stats.total_size,
      last_modified = os.time(), backend = stats.backend }
  end
end

--- `get` returns text, so the client's functions that compare must accept the text of any value.
---@param sloth table receives the functions
---@param state holdfast.State the unwrapped functions of the client
---@param conn table
local function bind_comparisons(sloth, state, conn)
  --- The stored value if `value` is its text, and otherwise `value`.
  ---@param name string
  ---@param key any
  ---@param value any
  ---@return boolean ok
  ---@return any value or message
  ---@return holdfast.Code? code
  local function as_stored(name, key, value)
    if type(value) ~= "string" then
      return true, value, nil
    end
    local ok, stored, code, answer = link.read_version(conn, check.key(conn, name, key))
    if ok and not (answer and answer[1] == value) then
      return true, value, nil
    end
    return ok, stored, not ok and code --[[@as holdfast.Code]] or nil
  end

  function sloth.compare_swap(key, old, ...)
    local ok, value, code = as_stored("compare_swap", key, old)
    if not ok then
      return false, value, code
    end
    return state.compare_swap(key, value, ...)
  end

  sloth.compare_and_swap = sloth.compare_swap

  function sloth.changed(key, new, fence)
    local ok, value, code = as_stored("changed", key, new)
    if not ok then
      return false, value, code
    end
    return state.changed(key, value, fence)
  end

  function sloth.wait(key, wanted, timeout)
    if type(wanted) ~= "string" then
      return state.wait(key, wanted, timeout)
    end
    local value, message, code = state.wait(key, function(found)
      return core.encode(found) == wanted
    end, timeout)
    return value ~= nil and wanted or nil, message, code
  end
end

---@param sloth table
---@param conn table
local function bind(sloth, conn)
  bind_writes(sloth, conn.functions, conn)
  bind_reads(sloth, conn.functions, conn)
  bind_comparisons(sloth, conn.functions, conn)
  ttls.bind_try_lock(sloth, conn)
end

return { bind = bind }
