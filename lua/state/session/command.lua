--- state/session/command.lua - sends any command of the server. routes.lua decides how.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local fences = require "state.session.fences"
local integers = require "state.runtime.integers"
local link = require "state.session.link"
local loop = require "state.session.loop"
local restrictions = require "state.session.restrictions"
local routes = require "state.session.routes"
local write_guards = require "state.session.write_guards"

local ipairs, pairs, type = ipairs, pairs, type
local find, format, lower, sub = string.find, string.format, string.lower, string.sub
local bad_argument = check.bad_argument

local GUESS_HINT = " (this user may not run COMMAND INFO, so the client sent the command as a write; if it is not one, "
  .. "grant +command|info)"

--- A whole float becomes an integer, because most commands reject "5.0". Other floats keep all their digits.
---@param value any
---@param n integer the argument's position
---@return string
local function word_of(value, n)
  local integer = integers.is_big(value) and value or integers.whole(value)
  if type(value) == "string" then
    return value
  elseif integer then
    return integers.text(integer)
  elseif type(value) ~= "number" or value ~= value then
    bad_argument(n, "command", check.invalid("string or number", value))
  end
  local text = core.encode(value)
  return text
end

---@param conn table
---@param arguments table packed
---@return string[] words
---@return table conn with the fence, if the last argument has one
local function check_arguments(conn, arguments)
  local n, last = arguments.n, arguments[arguments.n]
  if type(arguments[1]) ~= "string" or arguments[1] == "" then
    bad_argument(1, "command", check.invalid("the name of a command", arguments[1]))
  elseif type(last) == "table" and not integers.is_big(last) and last[1] == nil then
    conn = check.fence(conn, "command", last, n)
    n = n - 1
  end
  local words = {}
  for i = 1, n do
    words[i] = word_of(arguments[i], i)
  end
  return words, conn
end

---@param conn table
---@param route holdfast.Route
local function check_namespace(conn, route)
  for _, name in ipairs(route.names) do
    if sub(name, 1, #conn.prefix) ~= conn.prefix then
      check.raise(format("state.command does not add the namespace '%s': %s; pass state.key(name)",
        sub(conn.prefix, 1, -2), check.invalid("a key in the namespace", name)))
    end
  end
end

--- ONCE cannot wrap an administrative command, and a retry could run it on a second node. A handle without a session
--- never retries a write that may have arrived.
---@param conn table
---@param words string[]
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send_at_most_once(conn, words)
  local ok, message, code = link.ready(conn)
  if not ok then
    return false, message, code
  end
  write_guards.check("write", words)
  local options = {}
  for name, value in pairs(conn.options) do
    options[name] = value
  end
  options.session_ttl_ms = 0
  local handle, why = core.open(options, true)
  if not handle then
    return false, why, "unavailable"
  end
  return errors.finally(function()
    return loop.send(conn, handle, "write", words)
  end, function()
    handle:close()
  end)
end

---@param conn table
---@param words string[]
---@param route holdfast.Route
---@param wait_ms? integer
---@return boolean ok
---@return any reply or message
---@return holdfast.Code? code
local function send(conn, words, route, wait_ms)
  if route.kind ~= "write" and not conn.fence then
    if route.kind == "admin" then
      return send_at_most_once(conn, words)
    elseif wait_ms then
      return link.wait_read(conn, wait_ms, words)
    end
    return link.read(conn, words)
  end
  restrictions.check_write(conn, route.names)
  if wait_ms then
    return fences.send(conn, words, function(guarded)
      return link.wait(conn, wait_ms, guarded)
    end)
  end
  -- link.write knows the key positions of the upper-case names that the library sends, and trusts their arguments.
  return link.write(conn, lower(words[1]), compat.move(words, 2, #words, 1, {}))
end

---@param conn table
---@param words string[]
---@return any reply
---@return string? message
---@return holdfast.Code? code
local function run(conn, words)
  local request = routes.parse(words)
  local fault = routes.fault(request)
  if fault then
    bad_argument(1, "command", fault)
  end
  local wait_ms = routes.wait_ms(request)
  local route, message, code = routes.find(conn, request)
  if not route then
    return nil, message, code
  end
  check_namespace(conn, route)
  if wait_ms and conn.fence and route.kind ~= "write" then
    bad_argument(#words + 1, "command", "a read that waits cannot be fenced; omit the option lock")
  end
  local ok, reply, why = send(conn, words, route, wait_ms)
  if ok then
    return reply
  elseif why == "protocol" and find(reply .. " ", "^%u+ ") then -- An error reply starts with its code in capitals.
    return nil, route.is_guess and route.kind == "write" and reply .. GUESS_HINT or reply, "command_error"
  end
  return nil, reply, why == "stopped" and route.kind == "write" and "unknown" or why
end

---@param state table
---@param conn table
local function bind_command(state, conn)
  ---@class holdfast.State
  local s = state

  --- Sends any [command](commands.md) to the cluster. The client retries a read, and applies a write or a script
  --- exactly once. An administrative command such as `CONFIG SET` runs on one node, and is never retried once it was
  --- sent.
  ---
  --- - Arguments are strings and numbers. Numbers keep all their digits. A last argument `{ lock = lock }` fences the
  ---   command.
  --- - The call sends keys as they are. If the client has a namespace, pass `state.key(name)` for each key and lock
  ---   name, or the call raises an error. Commands without keys, such as `SCAN` and `FLUSHDB`, see the whole database.
  --- - A blocking command such as `BLPOP` gets its wait in addition to `timeout`. The wait must end within 86,400
  ---   seconds, so 0 cannot mean "forever".
  --- - Commands that change the connection, such as `MULTI`, `SUBSCRIBE` and `SELECT`, raise an error that names the
  ---   alternative.
  ---
  --- The client looks up each command name once with `COMMAND INFO`. For a user without that permission, the client
  --- knows only the common reads, sends every other command as a write, and does not check the namespace of keys.
  ---
  --- Returns the reply: a string, an integer, an array, or nil. A nil inside an array is `false`, and a map is an array of
  --- alternating names and values. Fails with `command_error` for an error reply that has no other code.
  ---
  --- Use this function for sets, sorted sets and streams, for which `state.get` fails with `wrong_type`. Replies have
  --- the form of RESP2. A set is an array of members. A score is a string with all its digits, or `"inf"` or `"-inf"`.
  --- `WITHSCORES` alternates between members and scores. A stream entry is `{ id, { field, value, ... } }`.
  ---
  --- ```text
  --- state.command(name, ... [, fence])
  --- ```
  ---
  --- ```lua
  --- local host = state.key("host:web1")
  --- print(state.command("HSET", host, "cores", 8, "load", 0.25)) --> 2
  --- print(state.command("HGET", host, "load")) --> 0.25
  --- local _, err = pcall(state.command, "HGET", host)
  --- print(err.code) --> command_error
  --- state.command("ZADD", state.key("due"), 1.5, "job:7", 9, "job:2")
  --- print(table.concat(state.command("ZPOPMIN", state.key("due")), " ")) --> job:7 1.5
  --- ```
  ---@param name string the name of the command; a subcommand is the next argument
  ---@param ... string|number|holdfast.Fence the arguments
  ---@return any reply
  ---@return string? message
  ---@return holdfast.Code? code
  function s.command(name, ...)
    local words, through = check_arguments(conn, compat.pack(name, ...))
    return run(through, words)
  end

  --- Adds the client's namespace to a key or a lock name, for use in `state.command`. All other functions add the
  --- namespace themselves. `state.key("")` returns the prefix of the namespace.
  ---
  --- Returns the name under which the cluster stores the key. The call sends no request.
  ---
  --- ```lua
  --- state.set("greeting", "hello")
  --- print(state.command("STRLEN", state.key("greeting"))) --> 5
  --- ```
  ---@param key holdfast.Key
  ---@return string full_key
  function s.key(key)
    return key == "" and conn.prefix or check.key(conn, "key", key)
  end
end

return { bind = bind_command }
