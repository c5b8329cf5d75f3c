--- state/transport/json_marks.lua - stands in for the parts of JSON that Lua lacks: null, and the empty array.
local _ENV = require "state.runtime.standard"()

--- As in the C module, null is a userdata, so that nothing mistakes it for a table. Each runtime has a different
--- function that returns one.
---@return userdata|table
local function new_null()
  local newproxy, upvalueid = rawget(_G, "newproxy"), debug and rawget(debug, "upvalueid")
  if newproxy then
    return newproxy()
  elseif upvalueid then
    return upvalueid(new_null, 1)
  end
  return select(2, string.gmatch("", "x")) or {}
end

return { NULL = new_null(), LIST_META = { __name = "holdfast.list" } }
