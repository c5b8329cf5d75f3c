--- state/lists.lua - JSON arrays, changed at their ends.
local core = require "state.transport"
local check = require "state.check"
local link = require "state.link"

local next, type = next, type
local remove = table.remove
local format = string.format
local bad_argument, expected, check_key, check_value = check.bad_argument, check.expected, check.key, check.value
local check_fence = check.fence
local read, decode, change = link.read, link.decode, link.change

-- {} is both an empty object and an empty list.
local function is_list(value)
  return type(value) == "table" and (value[1] ~= nil or next(value) == nil)
end

local function no_list(key)
  return format("key '%s' does not contain a list", key), "wrong_type"
end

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

  --- Atomically appends an item to a list. A missing key counts as an empty list. The key keeps its TTL.
  ---
  --- Returns the new length. On failure, returns `-1, message, code`.
  ---
  --- ```lua
  --- print(state.list_push("pending", "build")) --> 1
  --- print(state.list_push("pending", { step = "test" })) --> 2
  --- ```
  ---@param key holdfast.Key
  ---@param item holdfast.Value
  ---@param fence? holdfast.Fence
  ---@return integer length
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list_push(key, item, fence)
    local full = check_key(conn, "list_push", key)
    check_value("list_push", item, 2)
    local through = check_fence(conn, "list_push", fence, 3)
    local length
    local ok, message, code = change(through, full, function(list)
      list = list or {}
      length = nil
      if not is_list(list) then
        return nil
      end
      length = #list + 1
      list[length] = item
      local bytes, kind = core.encode(list)
      if not bytes then -- What can be stored alone need not fit into a list: NaN, bytes that are no UTF-8.
        bad_argument(2, "list_push", kind)
      end
      return bytes, kind
    end)
    if not ok then
      return -1, message, code
    elseif not length then
      return -1, no_list(key)
    end
    return length
  end

  --- Atomically removes an item from one end of a list. The call does not wait for an item. The key keeps its TTL.
  ---
  --- Returns the item. If the list is empty or missing, returns `nil, "list is empty: KEY"` without a code. On
  --- failure, returns `nil, message, code`.
  ---
  --- ```lua
  --- assert(state.set("pending", { "build", "test", "deploy" }))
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
    local through = check_fence(conn, "list_pop", fence, 3)
    local item, wrong
    local ok, message, code = change(through, full, function(list)
      item, wrong = nil, list ~= nil and not is_list(list)
      if list == nil or wrong or #list == 0 then
        return nil
      end
      item = remove(list, from == "head" and 1 or #list)
      local bytes, kind = core.encode(list)
      wrong = not bytes -- Nested deeper than this client writes: not one of ours.
      return bytes, kind
    end)
    if not ok then
      return nil, message, code
    elseif wrong then
      return nil, no_list(key)
    elseif item == nil then
      return nil, "list is empty: " .. key
    end
    return item
  end

  --- Counts the items of a list.
  ---
  --- Returns the length, which is 0 for a missing key. On failure, returns `0, message, code`.
  ---
  --- ```lua
  --- assert(state.set("pending", { "build", "test" }))
  --- print(state.list_length("pending")) --> 2
  --- ```
  ---@param key holdfast.Key
  ---@return integer length
  ---@return string? message
  ---@return holdfast.Code? code
  function s.list_length(key)
    local ok, answer, code = read(conn, "VGET", check_key(conn, "list_length", key))
    if not ok then
      return 0, answer, code
    elseif not answer then
      return 0
    end
    local list, message, why = decode(answer, key)
    if list == nil then
      return 0, message, why
    elseif not is_list(list) then
      return 0, no_list(key)
    end
    return #list
  end
end

return { bind = bind_lists }
