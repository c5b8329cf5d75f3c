--- state/data/lists.lua - JSON arrays and Redis lists, changed at their ends.
--
-- VPUSH, VPOP and VLEN do the work in one step. If the server rejects one of them, the client reads the array and
-- rewrites it by compare-and-swap. That covers a user without permission for these commands. It also gives an unusual
-- value the same result, whatever the user's permissions are.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local link = require "state.session.link"

local next, type = next, type
local remove = table.remove
local format, sub = string.format, string.sub
local bad_argument, expected, check_key, check_value = check.bad_argument, check.expected, check.key, check.value
local check_fence = check.fence
local read, write, decode, change = link.read, link.write, link.decode, link.change

local PUSH_OPTIONS = { lock = true, redis_list = "flag" }

--- Is the value a list? An empty object counts as one.
---@param value any
---@return boolean
local function is_list(value)
  return type(value) == "table" and (value[1] ~= nil or next(value) == nil)
end

---@param key holdfast.Key
---@return string message
---@return holdfast.Code code
local function no_list(key)
  return format("key '%s' does not contain a list", key), "wrong_type"
end

--- Raises an error if an item that `state.set` would accept cannot be part of a JSON array.
---@param item holdfast.Value
local function check_array_item(item)
  local bytes, why = core.encode({ item })
  if bytes then
    return
  elseif type(item) == "number" then
    why = "a JSON array cannot hold NaN or infinity; use the option redis_list"
  elseif type(item) == "string" and why:find("UTF-8", 1, true) then
    why = "a JSON array cannot hold a string that is not valid UTF-8; use the option redis_list"
  end
  bad_argument(2, "list_push", why)
end

--- Sends VPUSH or VPOP.
---@param conn table
---@param command string
---@param full string the key with its namespace
---@param ... string
---@return boolean? ok nil if the caller must use compare-and-swap
---@return any reply or message
---@return holdfast.Code? code
local function write_in_one_step(conn, command, full, ...)
  local ok, reply, code = write(conn, command, full, ...)
  if code == "denied" or code == "wrong_type" then
    return nil
  end
  return ok, reply, code
end

---@param conn table
---@param key holdfast.Key
---@param full string
---@param item holdfast.Value
---@return boolean ok
---@return any length or message
---@return holdfast.Code? code
local function push_by_swapping(conn, key, full, item)
  local length
  local ok, message, code = change(conn, full, function(list)
    list = list or {}
    length = is_list(list) and #list + 1
    if not length then
      return nil
    end
    list[length] = item
    local bytes, kind = core.encode(list)
    if not bytes then -- The list is too large, or another client nested it too deeply.
      bad_argument(2, "list_push", kind)
    end
    return bytes, kind
  end)
  if not ok then
    return false, message, code
  elseif not length then
    return false, no_list(key)
  end
  return true, length
end

---@param conn table
---@param key holdfast.Key
---@param full string
---@param from? "head"|"tail"
---@return boolean ok
---@return any item or message; nil if the list is empty
---@return holdfast.Code? code
local function pop_by_swapping(conn, key, full, from)
  local item, wrong
  local ok, message, code = change(conn, full, function(list)
    item, wrong = nil, list ~= nil and not is_list(list)
    if list == nil or wrong or #list == 0 then
      return nil
    end
    item = remove(list, from == "head" and 1 or #list)
    local bytes, kind = core.encode(list)
    wrong = not bytes -- Another client nested the list too deeply.
    return bytes, kind
  end)
  if not ok then
    return false, message, code
  elseif wrong then
    return false, no_list(key)
  end
  return true, item
end

---@param conn table
---@param key holdfast.Key
---@param full string
---@param from? "head"|"tail"
---@return boolean ok
---@return any item or message; nil if the list is empty
---@return holdfast.Code? code
local function pop(conn, key, full, from)
  local ok, reply, code = write_in_one_step(conn, "VPOP", full, from == "head" and "LEFT" or "RIGHT")
  if ok == nil or code == "too_large" and sub(reply, 1, 9) == "TOOLARGE " then -- The item is still in the array.
    return pop_by_swapping(conn, key, full, from)
  elseif not ok then
    return false, reply, code
  elseif not reply then
    return true, nil
  end
  local item, message, why = decode(reply, key)
  if item == nil then
    return false, message, why
  end
  return true, item
end

---@param conn table
---@param key holdfast.Key
---@param full string
---@return integer? length
---@return string? message
---@return holdfast.Code? code
local function length_by_reading(conn, key, full)
  local ok, answer, code = read(conn, "VGET", full)
  if not ok then
    return nil, answer, code
  elseif not answer then
    return 0
  end
  local list, message, why = decode(answer, key)
  if list == nil then
    return nil, message, why
  elseif not is_list(list) then
    return nil, no_list(key)
  end
  return #list
end

---@class holdfast.PushOptions
---@field redis_list? boolean push to a Redis list, and create one if the key is missing (default: false)
---@field lock? holdfast.Lock|false write only while this lock is held

local function bind_lists(state, conn)
  ---@class holdfast.State
  local s = state

  --- Marks a table as a JSON array, so that it is stored as `[]` instead of `{}` when it is empty. This matters only
  --- to readers in other languages. Arrays that you read from the cluster are already marked. The mark is a
  --- metatable, and replaces any other metatable.
  ---
  --- Returns the same table. The call sends no request.
  ---
  --- ```lua
  --- print(state.set("config", { hosts = state.array() })) --> true
  --- -- Other clients read {"hosts":[]}.
  --- ```
  ---@param items? table the table to mark (default: a new empty table)
  ---@return table items
  function s.array(items)
    if items ~= nil and type(items) ~= "table" then
      bad_argument(1, "array", expected("table", items))
    end
    return core.list(items or {})
  end

  --- Atomically appends an item to a JSON array or a Redis list. A missing key becomes a JSON array. The key keeps
  --- its TTL.
  ---
  --- With `redis_list = true`, a missing key becomes a Redis list, and a JSON array is a failure. Use this option if
  --- other clients wait for the items with `BLPOP`.
  ---
  --- Returns the new length.
  ---
  --- ```lua
  --- print(state.list_push("pending", "build")) --> 1
  --- print(state.list_push("pending", { step = "test" })) --> 2
  --- ```
  ---@param key holdfast.Key
  ---@param item holdfast.Value
  ---@param options? holdfast.PushOptions
  ---@return integer? length
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list_push(key, item, options)
    local full = check_key(conn, "list_push", key)
    local bytes, kind = check_value("list_push", item, 2)
    if options ~= nil and type(options) ~= "table" then
      bad_argument(3, "list_push", expected("options (table)", options))
    end
    options = options or {}
    check.fields("list_push", options, 3, PUSH_OPTIONS)
    local through = check.fenced(conn, "list_push", options.lock, 3)
    local ok, length, code
    if options.redis_list then
      ok, length, code = write(through, "RPUSH", full, bytes)
      if code == "wrong_type" then
        length = format("key '%s' does not contain a Redis list, which the option redis_list requires", key)
      end
    else
      check_array_item(item)
      ok, length, code = write_in_one_step(through, "VPUSH", full, bytes, "TYPE", kind)
    end
    if ok == nil then
      ok, length, code = push_by_swapping(through, key, full, item)
    end
    if not ok then
      return nil, length, code
    end
    return length
  end

  --- Atomically removes an item from one end of a list. The call does not wait for an item. The key keeps its TTL.
  ---
  --- Returns the item. If the list is empty or missing, returns `nil`.
  ---
  --- ```lua
  --- state.set("pending", { "build", "test", "deploy" })
  --- print(state.list_pop("pending")) --> deploy
  --- print(state.list_pop("pending", "head")) --> build
  --- ```
  ---@param key holdfast.Key
  ---@param from? "tail"|"head" `"tail"` for the last item, or `"head"` for the first (default: `"tail"`)
  ---@param fence? holdfast.Fence
  ---@return any item
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list_pop(key, from, fence)
    local full = check_key(conn, "list_pop", key)
    if from ~= nil and from ~= "head" and from ~= "tail" then
      bad_argument(2, "list_pop", check.invalid("'head' or 'tail'", from))
    end
    local ok, item, code = pop(check_fence(conn, "list_pop", fence, 3), key, full, from)
    if not ok then
      return nil, item, code
    end
    return item
  end

  --- Counts the items of a list.
  ---
  --- Returns the length, which is 0 for a missing key.
  ---
  --- ```lua
  --- state.set("pending", { "build", "test" })
  --- print(state.list_length("pending")) --> 2
  --- ```
  ---@param key holdfast.Key
  ---@return integer? length
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list_length(key)
    local full = check_key(conn, "list_length", key)
    local ok, length, code = read(conn, "VLEN", full)
    if ok then
      return length
    elseif code == "denied" or code == "wrong_type" then
      return length_by_reading(conn, key, full)
    end
    return nil, length, code
  end
end

return { bind = bind_lists }
