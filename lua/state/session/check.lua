--- state/session/check.lua - what callers pass: checked before anything is sent.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local compat = require "state.runtime.compat"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local raising = require "state.runtime.raising"
local sharing = require "state.runtime.sharing"

local next, setmetatable, tostring, type = next, setmetatable, tostring, type
local getmetatable = getmetatable
local concat, sort = table.concat, table.sort
local format, gsub, sub = string.format, string.gsub, string.sub
local abs, floor = math.abs, math.floor
local raise = raising.mistake

local KEY_BYTES_MAX = 64 * 1024
local WAIT_DEFAULT = 30 -- Seconds.
local TTL_MAX = 100 * 365 * 86400
local LOCK_NAME_BYTES_MAX = 512
local WAIT_MAX = 24 * 3600 -- Seconds.
local SHOWN_BYTES_MAX = 40 -- Of a string in an error message.

local function bad_argument(n, name, why)
  raise(format("bad argument #%d to '%s' (%s)", n, name, why))
end

local function expected(what, value)
  return format("%s expected, got %s", what, value == nil and "nil" or type(value))
end

-- As `..` does it, with a decimal point whatever the program's locale: others look for the same key.
local function text_of(number)
  if integers.is_integer(number) then
    return integers.text(number)
  elseif number - number ~= 0 and number == number then
    return number > 0 and "inf" or "-inf" -- gopher-lua writes "+Inf".
  end
  local text = gsub(integers.ARE_NATIVE and number .. "" or format("%.14g", number), "[^%w+-]+", ".")
  return text
end

---@param value any
---@return boolean
local function is_number(value)
  return type(value) == "number" or integers.is_big(value)
end

-- Describes an argument that has an invalid value. Unlike `expected`, the message shows the value itself.
---@param what string
---@param value any
---@return string
local function invalid(what, value)
  local shown = type(value)
  if is_number(value) then
    shown = value ~= value and "NaN" or text_of(value)
  elseif shown == "string" then
    shown = format("'%s%s'", sub(value, 1, SHOWN_BYTES_MAX), #value > SHOWN_BYTES_MAX and "..." or "")
  end
  return format("%s expected, got %s", what, shown)
end

---@param what string
---@param conn table
---@param text string
---@param limit integer
---@return string
local function too_long(what, conn, text, limit)
  local with = conn.prefix == "" and "" or " with the namespace"
  return format("the %s has %d bytes%s; the limit is %d", what, #conn.prefix + #text, with, limit)
end

-- Describes an option that is not a key of `known`.
---@param field any
---@param known table<string, any>
---@return string
local function unknown_option(field, known)
  local names = {}
  for name in next, known, nil do
    names[#names + 1] = name
  end
  sort(names)
  return format("unknown option '%s'; valid options: %s", tostring(field), concat(names, ", "))
end

-- The key as the cluster knows it.
local function check_key(conn, name, key, n)
  if is_number(key) then
    key = text_of(key)
  elseif type(key) ~= "string" then
    bad_argument(n or 1, name, expected("key (string or number)", key))
  end
  if key == "" then
    bad_argument(n or 1, name, "the key is empty")
  elseif #conn.prefix + #key > KEY_BYTES_MAX then
    bad_argument(n or 1, name, too_long("key", conn, key, KEY_BYTES_MAX))
  end
  return conn.prefix .. key
end

-- -> bytes, type
local function check_value(name, value, n)
  local bytes, kind = core.encode(value)
  if not bytes then
    bad_argument(n, name, kind)
  end
  return bytes, kind
end

local function check_string(name, value, n)
  if is_number(value) then
    return text_of(value)
  elseif type(value) ~= "string" then
    bad_argument(n, name, expected("string", value))
  end
  return value
end

--- Accepts only an array without gaps, so that no item is skipped silently.
---@param name string the function
---@param value any
---@param n integer the argument's position
---@param what string the argument's name, such as "payloads"
local function check_array(name, value, n, what)
  if type(value) ~= "table" then
    bad_argument(n, name, expected(what .. " (array)", value))
  end
  local n_keys = 0
  for _ in next, value, nil do
    n_keys = n_keys + 1
  end
  if n_keys ~= #value then
    bad_argument(n, name, what .. " must have consecutive integer keys from 1")
  end
end

-- Seconds -> milliseconds as text; or nil and the reason.
local function milliseconds(seconds)
  if type(seconds) ~= "number" then
    return nil, expected("seconds (number)", seconds)
  elseif seconds <= 0 or seconds ~= seconds then
    return nil, invalid("more than 0 seconds", seconds)
  elseif seconds > TTL_MAX then
    return nil, invalid(format("at most %.0f seconds (100 years)", TTL_MAX), seconds)
  end
  local ms = floor(seconds * 1000 + 0.5)
  return integers.text(ms < 1 and 1 or ms), nil
end

-- Seconds to wait -> milliseconds; 0 is fine. Or nil and the reason.
local function wait_milliseconds(seconds)
  if type(seconds) ~= "number" then
    return nil, expected("seconds (number)", seconds)
  elseif not (seconds >= 0 and seconds <= WAIT_MAX) then
    return nil, invalid("0 to 86400 seconds", seconds)
  end
  return floor(seconds * 1000 + 0.5)
end

--- The same for a wait for a lock, which may have any length, including math.huge.
---@param seconds any
---@return number? ms
---@return string? reason
local function lock_wait_milliseconds(seconds)
  if type(seconds) ~= "number" or seconds ~= seconds or seconds < 0 then
    return nil, invalid("0 or more seconds", seconds)
  end
  return seconds > TTL_MAX and compat.INFINITY or floor(seconds * 1000 + 0.5), nil
end

local function check_ttl(name, seconds, n)
  local ms, why = milliseconds(seconds)
  if not ms then
    bad_argument(n, name, why)
  end
  return ms
end

-- Only these fields may be in an options table: a misspelt one must not be ignored. Text such as "false" is no flag.
local function check_fields(name, options, n, known)
  for field, value in next, options, nil do
    if known[field] == "flag" and type(value) ~= "boolean" then
      bad_argument(n, name, field .. ": " .. expected("boolean", value))
    elseif not known[field] then
      local meta = getmetatable(options)
      if known.lock and type(meta) == "table" and meta.__name == "holdfast.Lock" then
        bad_argument(n, name, "options expected, got a lock; to fence the write, pass { lock = lock }")
      end
      bad_argument(n, name, unknown_option(field, known))
    end
  end
end

--- Accepts a duration that is given alone or as the only option of a table, such as `{ wait = 10 }`.
---@param name string the function
---@param value any
---@param n integer the argument's position
---@param field "wait"|"ttl"
---@return any seconds not checked yet
local function option_or_value(name, value, n, field)
  if type(value) ~= "table" or integers.is_big(value) then
    return value
  end
  check_fields(name, value, n, { [field] = true })
  return value[field]
end

--- Checks a time to wait, which is a number or `{ wait = seconds }` (default: 30 s).
---@param name string the function
---@param value any
---@param n integer the argument's position
---@param to_milliseconds? function (default: wait_milliseconds)
---@return integer ms
local function check_wait(name, value, n, to_milliseconds)
  local ms, why = (to_milliseconds or wait_milliseconds)(option_or_value(name, value, n, "wait") or WAIT_DEFAULT)
  if not ms then
    bad_argument(n, name, why)
  end
  return ms --[[@as integer]]
end

-- What a write goes through: the client itself, or a view with the option `lock` (fences.lua).
local function fenced(conn, name, lock, n)
  if lock == nil then
    return conn
  elseif lock == false then
    return fences.without_blocks(conn)
  end
  local meta, foreign = getmetatable(lock), sharing.foreign_lock_name(lock)
  local hold = type(meta) == "table" and meta.__name == "holdfast.Lock" and meta.hold
  if not foreign and (not hold or hold.owner.conn.main ~= conn.main) then
    bad_argument(n, name, "lock: " .. expected("a lock object acquired by this client", lock))
  end
  local fence = { full = foreign or hold.full, token = foreign and lock.token or hold.token }
  return setmetatable({ fence = fence }, { __index = conn, __newindex = conn })
end

local FENCE_OPTIONS = { lock = true }

-- The last argument of writes that take a lock and nothing else -> as fenced.
local function check_fence(conn, name, options, n)
  if options == nil then
    return conn
  elseif type(options) ~= "table" then
    bad_argument(n, name, expected("options (table)", options))
  end
  check_fields(name, options, n, FENCE_OPTIONS)
  return fenced(conn, name, options.lock, n)
end

local TTL_OPTIONS = { ttl = true, lock = true }

--- Accepts the arguments `seconds, fence`, or one table `{ ttl = seconds, lock = lock }`.
---@param conn table
---@param name string the function
---@param ttl any
---@param fence any
---@param n integer the position of `ttl`
---@return any seconds not checked yet
---@return table conn as `fenced` returns it
local function ttl_and_fence(conn, name, ttl, fence, n)
  if type(ttl) ~= "table" or integers.is_big(ttl) then
    return ttl, check_fence(conn, name, fence, n + 1)
  end
  check_fields(name, ttl, n, TTL_OPTIONS)
  return ttl.ttl, fence ~= nil and check_fence(conn, name, fence, n + 1) or fenced(conn, name, ttl.lock, n)
end

local SET_OPTIONS = { ttl = true, if_absent = "flag", if_present = "flag", if_version = true, ephemeral = "flag", lock = true }

--- Accepts a version as any kind of integer, or as a float without a fraction.
---@param value any
---@return holdfast.Integer? version nil if the value is not a version
local function version_of(value)
  local version = integers.is_big(value) and value or integers.whole(value)
  return version and not integers.less(version, 0) and version or nil
end

--- Accepts an integer or a float without a fraction, such as 600 / 60.
---@param name string the function
---@param value any
---@param n integer the argument's position
---@param least integer
---@param most integer
---@param what? string begins the message, such as "permits: "
---@return integer
local function check_integer(name, value, n, least, most, what)
  local integer = integers.whole(value)
  if not integer or integer < least or integer > most then
    bad_argument(n, name, invalid(format("%sinteger from %d to %d", what or "", least, most), value))
  end
  return integer --[[@as integer]]
end

-- The words of VSET that make a write conditional.
local function set_condition(options)
  if options.if_absent and options.if_present or options.if_version and (options.if_absent or options.if_present) then
    return nil, "use only one of if_absent, if_present and if_version"
  elseif options.if_absent then
    return { "NX" }, nil
  elseif options.if_present then
    return { "XX" }, nil
  elseif options.if_version == nil then
    return {}, nil
  elseif not version_of(options.if_version) then
    return nil, invalid("if_version: non-negative integer", options.if_version)
  end
  return { "IFVER", integers.text(version_of(options.if_version)) }, nil
end

--- Checks options that may have a TTL. A number in their place may be the second result of the previous argument, as in
--- `set(key, text:gsub(...))`, and as a TTL it would delete the key.
---@param name string the function
---@param options any
---@param n integer the argument's position
---@return table options empty for nil
local function check_named_ttl(name, options, n)
  if type(options) == "number" then
    bad_argument(n, name, format("options (table) expected, got a number; for a TTL, write { ttl = %s }; if the number is a "
      .. "second result, as of gsub, put that call in parentheses", text_of(options)))
  elseif options ~= nil and type(options) ~= "table" then
    bad_argument(n, name, expected("options (table)", options))
  end
  return options or {}
end

-- The third argument of set -> the words of VSET that follow the type.
local function check_set_options(name, options, n)
  if options == nil then
    return {}
  end
  check_named_ttl(name, options, n)
  check_fields(name, options, n, SET_OPTIONS)
  local words, why = set_condition(options)
  if words and options.ttl ~= nil then
    words[#words + 1] = "PX"
    words[#words + 1], why = milliseconds(options.ttl)
  end
  if why then
    bad_argument(n, name, why)
  elseif options.ephemeral then
    words[#words + 1] = "SESSION"
    words[#words + 1] = "-"
  end
  return words
end

local function check_delta(name, delta, n)
  if delta == nil then
    return 1
  end
  local number = delta
  if type(delta) == "string" then
    number = integers.from_text(delta) or compat.number(delta)
  end
  if integers.is_big(number) then
    return number
  elseif type(number) ~= "number" then
    bad_argument(n, name, expected("number", delta) .. (type(delta) == "table" and "; options follow the amount, such as 1" or ""))
  elseif number - number ~= 0 then
    bad_argument(n, name, invalid("finite number", number))
  elseif not integers.ARE_NATIVE and name ~= "average" and abs(number) > integers.EXACT_MAX then
    bad_argument(n, name, "this Lua may have rounded a number beyond 2^53; pass it as a string of digits")
  end
  return number
end

--- Rejects a prefix in place of a pattern, which would match nothing.
---@param name string the function
---@param glob any
---@param n integer the argument's position
---@return string
local function check_glob(name, glob, n)
  local text = glob == nil and "*" or check_string(name, glob, n)
  if not text:find("[*?%[\\]") then
    bad_argument(n, name, invalid("pattern", text) .. "; end a prefix with *, or use exists and delete for one key")
  end
  return text
end

--- Rejects a pattern in place of a prefix, which would match nothing.
---@param name string the function
---@param prefix any
---@return string
local function check_prefix(name, prefix)
  local text = check_string(name, prefix, 1)
  if sub(text, -1) == "*" then
    bad_argument(1, name, invalid("prefix", text) .. "; a prefix is no pattern, so omit the *")
  end
  return text
end

-- The name as the cluster knows it.
local function check_lock_name(conn, name, lock_name, n)
  if is_number(lock_name) then
    lock_name = text_of(lock_name)
  elseif type(lock_name) ~= "string" then
    bad_argument(n or 1, name, expected("lock name (string or number)", lock_name))
  end
  if lock_name == "" then
    bad_argument(n or 1, name, "the lock name is empty")
  elseif #conn.prefix + #lock_name > LOCK_NAME_BYTES_MAX then
    bad_argument(n or 1, name, too_long("lock name", conn, lock_name, LOCK_NAME_BYTES_MAX))
  end
  return conn.prefix .. lock_name
end

return {
  KEY_BYTES_MAX = KEY_BYTES_MAX,
  raise = raise,
  bad_argument = bad_argument,
  expected = expected,
  invalid = invalid,
  unknown_option = unknown_option,
  key = check_key,
  value = check_value,
  string = check_string,
  array = check_array,
  milliseconds = milliseconds,
  ttl = check_ttl,
  set_of = compat.set_of,
  fields = check_fields,
  fenced = fenced,
  fence = check_fence,
  set_options = check_set_options,
  named_ttl = check_named_ttl,
  delta = check_delta,
  integer = check_integer,
  version = version_of,
  glob = check_glob,
  prefix = check_prefix,
  lock_name = check_lock_name,
  wait_milliseconds = wait_milliseconds,
  lock_wait_milliseconds = lock_wait_milliseconds,
  WAIT_DEFAULT = WAIT_DEFAULT,
  wait = check_wait,
  option_or_value = option_or_value,
  ttl_and_fence = ttl_and_fence,
}
