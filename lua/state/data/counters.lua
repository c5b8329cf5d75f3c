--- state/data/counters.lua - numbers and strings that grow in one step.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"
local link = require "state.session.link"

local type = type
local bad_argument, check_key, check_string, check_delta = check.bad_argument, check.key, check.string, check.delta
local check_fence = check.fence
local read, write, decode = link.read, link.write, link.decode

-- KEYS: a hash. ARGV: a value.
local AVERAGE = [[
redis.call('HINCRBY', KEYS[1], 'count', 1)
redis.call('HINCRBYFLOAT', KEYS[1], 'sum', ARGV[1])
return redis.call('HMGET', KEYS[1], 'count', 'sum')]]

local INCREMENT_OPTIONS = { ttl = true, lock = true }

---@class holdfast.IncrementOptions
---@field ttl? number seconds until the key expires, if the key has no TTL yet
---@field lock? holdfast.Lock|false write only while this lock is held

--- Checks the options of increment or decrement, and sends the request.
---@param conn table
---@param name string the function
---@param key holdfast.Key
---@param full string the key with its namespace
---@param delta number|holdfast.BigInteger
---@param options? holdfast.IncrementOptions
---@return any new
---@return string? message
---@return holdfast.Code? code
local function add(conn, name, key, full, delta, options)
  local text, kind = core.encode(delta)
  local words = { "TYPE", kind }
  if options ~= nil then
    if type(options) ~= "table" then
      bad_argument(3, name, check.expected("options (table)", options))
    end
    check.fields(name, options, 3, INCREMENT_OPTIONS)
    conn = check.fenced(conn, name, options.lock, 3)
    if options.ttl ~= nil then
      words[3], words[4] = "TTLNX", check.ttl(name, options.ttl, 3)
    end
  end
  local ok, answer, code = write(conn, "VINCR", full, text, words)
  if code == "wrong_type" then
    return nil, "key '" .. key .. "' does not contain a number", code
  elseif not ok then
    return nil, answer, code
  end
  return decode(answer, key)
end

local function bind_counters(state, conn)
  ---@class holdfast.State
  local s = state

  --- Atomically adds to a number. A missing key counts as 0, and a numeric string counts as its number. The key keeps
  --- its TTL. If the key has none, the option `ttl` sets one in the same step, so a counter for a time window expires
  --- that long after its first increment.
  ---
  --- Where Lua has no integers, a number beyond 2^53 raises an error, because it may have been rounded. Pass such a
  --- `delta` as a big integer or as a string of digits.
  ---
  --- Returns the new number. Fails with `wrong_type` if the value is not a number, and `refused` if the result would
  --- overflow.
  ---
  --- ```lua
  --- print(state.increment("builds")) --> 1
  --- print(state.increment("builds", 10)) --> 11
  --- print(state.increment("logins:ada", 1, { ttl = 60 })) --> 1
  --- ```
  ---@param key holdfast.Key
  ---@param delta? number the amount to add; a float makes the result a float (default: 1)
  ---@param options? holdfast.IncrementOptions
  ---@return number? new
  ---@return string? message
  ---@return holdfast.Code? code
  function s.increment(key, delta, options)
    local full = check_key(conn, "increment", key)
    local number = check_delta("increment", delta, 2)
    return add(conn, "increment", key, full, number, options)
  end

  --- Alias: use `state.increment`.
  ---
  --- ```lua
  --- print(state.atomic_increment("builds")) --> 1
  --- ```
  s.atomic_increment = s.increment

  --- Atomically subtracts from a number. The rules of `state.increment` apply.
  ---
  --- Returns the new number.
  ---
  --- ```lua
  --- state.set("stock", 10)
  --- print(state.decrement("stock", 3)) --> 7
  --- ```
  ---@param key holdfast.Key
  ---@param delta? number the amount to subtract (default: 1)
  ---@param options? holdfast.IncrementOptions
  ---@return number? new
  ---@return string? message
  ---@return holdfast.Code? code
  function s.decrement(key, delta, options)
    local full = check_key(conn, "decrement", key)
    local number = check_delta("decrement", delta, 2)
    if integers.is_integer(number) and integers.text(number) == "-9223372036854775808" then
      bad_argument(2, "decrement", "math.mininteger cannot be negated; use a larger number")
    end
    return add(conn, "decrement", key, full, -number, options)
  end

  --- Atomically appends text to a value. A missing key counts as an empty string. The result is always a string, and
  --- the key keeps its TTL.
  ---
  --- Returns the new length in bytes.
  ---
  --- ```lua
  --- print(state.append("steps", "build", ",")) --> 5
  --- print(state.append("steps", "test", ",")) --> 10
  --- print(state.get("steps")) --> build,test
  --- ```
  ---@param key holdfast.Key
  ---@param text string|number the text to append
  ---@param separator? string inserted between an existing value and `text` (default: none)
  ---@param fence? holdfast.Fence
  ---@return integer? length
  ---@return string? message
  ---@return holdfast.Code? code
  function s.append(key, text, separator, fence)
    local full = check_key(conn, "append", key)
    local tail = check_string("append", text, 2)
    if separator ~= nil and type(separator) ~= "string" then -- A number may be the count of gsub.
      bad_argument(3, "append", check.expected("separator (string)", separator))
    end
    local ok, length, code = write(check_fence(conn, "append", fence, 4), "VAPPEND", full, tail, separator or "")
    if not ok then
      return nil, length, code
    end
    return length
  end

  --- Atomically adds a sample to a running mean. The key is a Redis hash with the fields `count` and `sum`, so
  --- `state.get` cannot read it.
  ---
  --- Returns the mean and the number of samples, or `nil, 0` if there are no samples.
  ---
  --- ```lua
  --- print(state.average("build_seconds", 10)) --> 10.0 1
  --- print(state.average("build_seconds", 20)) --> 15.0 2
  --- print(state.average("build_seconds")) --> 15.0 2
  --- ```
  ---@param key holdfast.Key
  ---@param value? number the sample; omit it to read the mean
  ---@param fence? holdfast.Fence
  ---@return number? mean
  ---@return integer|string count or message
  ---@return holdfast.Code? code
  function s.average(key, value, fence)
    local full = check_key(conn, "average", key)
    local number = value ~= nil and core.encode(check_delta("average", value, 2) + 0.0)
    local through = check_fence(conn, "average", fence, 3)
    local ok, answer, code
    if number then
      ok, answer, code = write(through, "EVAL", AVERAGE, "1", full, number)
    else
      ok, answer, code = read(conn, "HMGET", full, "count", "sum")
    end
    if not ok then
      return nil, answer, code
    end
    local count = integers.whole(compat.number(answer[1] or "0"))
    if count == 0 then
      return nil, 0
    end
    return compat.number(answer[2]) / count, count
  end
end

return { bind = bind_counters }
