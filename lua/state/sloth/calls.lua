--- state/sloth/calls.lua - the nine functions of Sloth Runner's module `state`, with its results, for `adopt`.
--
-- Sloth Runner stores every value as text. These functions store that text without a type, as `SET` and `holdfast import`
-- do, so the other functions of the client read "5" as a number. docs/guides/embedded-lua.md lists the differences.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local text = require "state.sloth.text"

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

--- Drops the fraction, as Go's conversion to an integer does.
---@param delta any
---@return holdfast.Integer
local function whole_delta(delta)
  local n = check.delta("increment", delta, 2)
  if integers.is_integer(n) then
    return n
  end
  ---@cast n number
  return n < 0 and math.ceil(n) or math.floor(n)
end

--- Adds to text that the cluster does not accept as an integer. Sloth Runner reads "+5" and "05", and 0 for anything else.
---@param conn table
---@param full string
---@param delta holdfast.Integer
---@return boolean ok
---@return any sum or message
---@return holdfast.Code? code
local function add_to_any_text(conn, full, delta)
  local result = {}
  local ok, message, code = link.change(conn, full, function(_, answer)
    local old = answer and integers.from_text(answer[1]:match("^%+(%d+)$") or answer[1]) or 0
    result.sum = integers.add(old, delta)
    return result.sum and integers.text(result.sum), "raw"
  end)
  if not ok then
    return false, message, code --[[@as holdfast.Code]]
  elseif not result.sum then
    return false, "the sum does not fit in 64 bits", "refused"
  end
  return true, result.sum, nil
end

---@param sloth table receives the functions
---@param state holdfast.State the unwrapped functions of the client
---@param conn table
local function bind_writes(sloth, state, conn)
  local function store(name, key, bytes, options)
    local full = full_key(conn, name, key)
    if options then
      return state.set(key, bytes, options)
    end
    local ok, message, code = link.write(conn, "SET", full, bytes)
    if not ok then
      return false, message, code
    end
    return true
  end

  function sloth.set(key, value, options)
    return store("set", key, text.of_set(value), own_options(options))
  end

  function sloth.set_with_ttl(key, value, ttl, fence) -- Sloth Runner ignores a TTL in seconds.
    return store("set_with_ttl", key, text.of_set_with_ttl(value), own_options(ttl) or own_options(fence))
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
    local full, n = full_key(conn, "increment", key), whole_delta(delta)
    if own_options(options) then
      return state.increment(key, n --[[@as number]], options)
    end
    local ok, sum, code = link.write(conn, "INCRBY", full, integers.text(n))
    if not ok and (code == "wrong_type" or link.is_err_reply(sum --[[@as string]], code)) then
      ok, sum, code = add_to_any_text(conn, full, n)
    end
    if not ok then
      return 0, sum, code
    end
    return sum
  end

  function sloth.clear(pattern, fence)
    if pattern ~= nil then
      check.bad_argument(1, "clear", "Sloth Runner ignores this argument and deletes all keys; call state.clear() for "
        .. "that, or require(\"holdfast\").clear(pattern) to delete only some")
    end
    local ok, message, code = state.clear(nil, own_options(fence))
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
      return link.not_found(key)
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
    local glob, pattern = text.like(prefix == nil and "" or check.string("keys", prefix, 1))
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

--- `get` returns text, so the client's functions that compare must accept the text of a number or a boolean.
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

--- Sloth Runner's `exec.run` reports a failed command in a table, which would count as a success.
---@param ... any the results of a step
---@return any result
---@return any ...
local function fail_with_command(...)
  local result = ...
  if type(result) == "table" and result.success == false and type(result.exit_code) == "number" then
    return nil, string.format("the function returned the result of a command that exited with %d", result.exit_code)
  end
  return ...
end

---@param fn any
---@return any
local function checking_commands(fn)
  return type(fn) == "function" and function(...)
    return fail_with_command(fn(...))
  end or fn
end

---@param sloth table receives the functions
---@param state holdfast.State the unwrapped functions of the client
local function bind_steps(sloth, state)
  function sloth.once(key, fn, ...)
    return state.once(key, checking_commands(fn), ...)
  end

  function sloth.cached(key, second, third, ...)
    return state.cached(key, checking_commands(second), checking_commands(third), ...)
  end
end

---@param sloth table
---@param conn table
local function bind(sloth, conn)
  bind_writes(sloth, conn.functions, conn)
  bind_reads(sloth, conn.functions, conn)
  bind_comparisons(sloth, conn.functions, conn)
  bind_steps(sloth, conn.functions)
end

return { bind = bind }
