--- state/transport/pieces.lua - joins any number of strings. gopher-lua's table.concat needs two stack slots for each.
local _ENV = require "state.runtime.standard"()
local concat, min = table.concat, math.min

local GROUP_MAX = 256

local pieces = {}

---@param list string[]
---@param n integer how many of them to join
---@return string
function pieces.join(list, n)
  if n <= GROUP_MAX then
    return concat(list, "", 1, n)
  end
  local groups, n_groups = {}, 0
  for first = 1, n, GROUP_MAX do
    n_groups = n_groups + 1
    groups[n_groups] = concat(list, "", first, min(first + GROUP_MAX - 1, n))
  end
  return pieces.join(groups, n_groups)
end

return pieces
