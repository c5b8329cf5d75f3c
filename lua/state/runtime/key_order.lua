--- state/runtime/key_order.lua - lists the keys of a table in an order that is the same in every process.
local _ENV = require "state.runtime.standard"()
local next, type = next, type
local sort = table.sort

local key_order = {}

---@param a any
---@param b any
---@return boolean
local function precedes(a, b)
  if type(a) ~= type(b) then
    return type(a) < type(b)
  end
  return (type(a) == "number" or type(a) == "string") and a < b
end

--- Numbers come before strings. Keys of the other types have no fixed order among themselves.
---@param t table
---@param omitted? string a key to leave out
---@return any[]
function key_order.sorted(t, omitted)
  local keys = {}
  for key in next, t, nil do
    if key ~= omitted then
      keys[#keys + 1] = key
    end
  end
  sort(keys, precedes)
  return keys
end

return key_order
