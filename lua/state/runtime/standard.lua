--- state/runtime/standard.lua - the globals that the files of this library see.
--
-- A host or a program may assign any global. Sloth Runner replaces `math`, and a deploy script may set `type` or `table`.
-- Every file of the library therefore begins with `local _ENV = require "state.runtime.standard"()`, and sees only this
-- table: the libraries as `require` returns them, and the base functions as they were when the module was first loaded.
local standard = {
  _G = _G, -- The program's globals, for the few functions that the library wraps.
  error = error,
  getmetatable = getmetatable,
  ipairs = ipairs,
  next = next,
  pairs = pairs,
  pcall = pcall,
  rawequal = rawequal,
  rawget = rawget,
  rawset = rawset,
  require = require,
  select = select,
  setmetatable = setmetatable,
  tonumber = tonumber,
  tostring = tostring,
  type = type,
  xpcall = xpcall,
}

local error, rawget, type = error, rawget, type

for name in ("getmetatable ipairs next pairs pcall rawequal rawget rawset select setmetatable tonumber tostring xpcall"):gmatch("%a+") do
  if type(standard[name]) ~= "function" then
    error(("holdfast needs Lua's function '%s', but that global is a %s; load the module before you assign the global")
      :format(name, type(standard[name])), 0)
  end
end

--- Test frameworks replace `assert`.
---@param value any
---@param ... any
---@return any value
---@return any ... the other arguments
function standard.assert(value, ...)
  if not value then
    error((...) or "assertion failed!", 0)
  end
  return value, ...
end

local registry = type(debug) == "table" and debug.getregistry and debug.getregistry()
local loaded = type(package) == "table" and package.loaded or registry and registry._LOADED or {}
for name in ("coroutine debug io math os package string table"):gmatch("%a+") do
  local library = type(loaded[name]) == "table" and loaded[name] or rawget(_G, name)
  standard[name] = type(library) == "table" and library or nil -- A sandbox may lack a library.
end

local setfenv = rawget(_G, "setfenv") -- Lua 5.1 has this function instead of `_ENV`.

---@return _G
return function()
  if setfenv then
    setfenv(2, standard)
  end
  return standard
end
