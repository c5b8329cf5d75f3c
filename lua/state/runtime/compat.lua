--- state/runtime/compat.lua - standard functions that some of Lua 5.1, LuaJIT and gopher-lua lack.
local _ENV = require "state.runtime.standard"()
local rawget, select, table = rawget, select, table

local compat = {}

compat.IS_GOPHER_LUA = debug.getinfo(1, "S").short_src == nil
compat.INFINITY = 1 / 0 -- In gopher-lua, math.huge is the largest finite number.

---@type fun(list: table, first?: integer, last?: integer): ...
compat.unpack = rawget(table, "unpack") or rawget(_G, "unpack")

---@param ... any
---@return table values with their count in `n`
local function pack(...)
  return { n = select("#", ...), ... }
end

---@type fun(...: any): table
compat.pack = rawget(table, "pack") or pack

--- Copies `from[first..last]` to another table, starting at `to[at]`.
---@param from table
---@param first integer
---@param last integer
---@param at integer
---@param to table
---@return table to
function compat.move(from, first, last, at, to)
  for i = first, last do
    to[at + i - first] = from[i]
  end
  return to
end

---@param words string separated by white space
---@return table<string, true>
function compat.set_of(words)
  local set = {}
  for word in words:gmatch("%S+") do
    set[word] = true
  end
  return set
end

local newproxy = rawget(_G, "newproxy")

--- In Lua 5.1 and LuaJIT only a userdata can have a finalizer. gopher-lua runs none.
---@param fn fun()
---@return any object calls `fn` when it is collected
function compat.finalizer(fn)
  local object = newproxy and newproxy(true) or setmetatable({}, { __gc = fn })
  getmetatable(object).__gc = fn
  return object
end

--- As `tonumber` in the C locale. Stock Lua 5.1 reads only the decimal separator of the program's locale.
---@param text string
---@return number?
function compat.number_with_point(text)
  return tonumber(text) or tonumber((text:gsub("%.", string.format("%.1f", 0.5):sub(2, -2))))
end

--- As `tonumber` for a string. gopher-lua reads an exponent, or more digits than an integer has, only after a point.
---@param text string
---@return number?
function compat.number(text)
  return compat.number_with_point(text) or tonumber((text:gsub("^(%s*[+-]?%d+)([eE%s]?)", "%1.0%2")))
end

return compat
