--- state/jobs/loop_variables.lua - finds undo functions that share the variable of their loop, so that all would undo its last item.
--
-- A `for` loop has new variables in each round, but a `while` loop or an outer `local` does not. The check must never reject
-- correct code. It therefore needs two functions that cannot tell their steps apart, and a variable that has followed their keys.
-- Lua 5.1 and gopher-lua cannot compare variables, and are not checked.
local _ENV = require "state.runtime.standard"()

local next, rawequal, rawget, tostring, type = next, rawequal, rawget, tostring, type
local getinfo, getupvalue, upvalueid = debug.getinfo, debug.getupvalue, rawget(debug, "upvalueid")

---@class holdfast.Registration an undo function, and its upvalues at the time of `w.on_undo`
---@field fn function
---@field key string
---@field place string where the function is defined
---@field n_values integer
---@field values any[]

local loop_variables = {}

---@param fn function
---@param key? string
---@return holdfast.Registration? registration nil if the function cannot be checked, or may read `step.key`
function loop_variables.capture(fn, key)
  local info = key and upvalueid and getinfo(fn, "Su")
  if not key or not info or info.nparams ~= 0 or info.isvararg then
    return nil
  end
  local values = {}
  for i = 1, info.nups do
    values[i] = select(2, getupvalue(fn, i))
  end
  return { fn = fn, key = key, place = info.short_src .. ":" .. info.linedefined, n_values = info.nups, values = values }
end

---@param value any
---@param key string
---@return boolean
local function is_key(value, key)
  return (type(value) == "string" or type(value) == "number") and tostring(value) == key
end

--- Is the value the key, or a table that contains the key?
---@param value any
---@param key string
---@return boolean
local function has_key(value, key)
  for _, field in next, type(value) == "table" and value or { value }, nil do
    if is_key(field, key) then
      return true
    end
  end
  return false
end

--- Does this upvalue identify the step's item, by itself or as an index of another upvalue?
---@param registration holdfast.Registration
---@param i integer
---@return boolean
local function follows_key(registration, i)
  local value = registration.values[i]
  for j = 1, registration.n_values do
    local list = registration.values[j]
    if type(list) == "table" and has_key(rawget(list, value), registration.key) then
      return true
    end
  end
  return has_key(value, registration.key)
end

--- Compares two registrations of one undo step's name.
---@param earlier holdfast.Registration
---@param later holdfast.Registration
---@return string? name of a variable whose new value the earlier function would read
function loop_variables.find_shared(earlier, later)
  if earlier.place ~= later.place or earlier.n_values ~= later.n_values then
    return nil
  end
  local name
  for i = 1, later.n_values do
    if upvalueid(earlier.fn, i) ~= upvalueid(later.fn, i) then
      return nil
    elseif not rawequal(earlier.values[i], later.values[i]) and follows_key(earlier, i) and follows_key(later, i) then
      name = getupvalue(later.fn, i)
    end
  end
  return name
end

return loop_variables
