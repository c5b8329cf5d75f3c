--- state/runtime/sources.lua - reads files of this library early, and compiles each only when it is required.
--
-- Compiling takes far longer than reading. After the read, the program may change its directory, its root, its user, its
-- globals or `package`, and the files may be upgraded or removed. gopher-lua uses modules.lua instead.
local _ENV = require "state.runtime.standard"()

local standard, host_require = _ENV, require ---@type table, function
local load, setfenv = rawget(_G, "loadstring") or rawget(_G, "load"), rawget(_G, "setfenv") ---@type function, function?
local directory = debug.getinfo(1, "S").source:match("^@(.*)state/runtime/sources%.lua$")

local sources = {}
local texts, instances = {}, {} -- By name. `package.loaded` is not enough, because a program may clear it.

---@param name string
---@return string
local function path_of(name)
  return directory .. name:gsub("%.", "/") .. ".lua"
end

-- `package.loaded`, unless the host has a `require` of its own, does not load this library from files, or forbids
-- a function that is used here. All files are then loaded at once.
---@type any
local loaded = require == rawget(_G, "require") and package and pcall(function()
  assert(load("") and io.open(path_of("state.runtime.sources"))):close()
end) and package.loaded

--- Reads a file, and the files that its first paragraph of code requires. A file without source text is loaded at once.
---@param name string
---@return boolean is_deferred
function sources.defer(name)
  if not loaded or texts[name] or instances[name] then
    return texts[name] ~= nil
  end
  local file = not loaded[name] and not package.preload[name] and io.open(path_of(name), "rb")
  local text = file and file:read("*a") or ""
  if file then
    file:close()
  end
  local head = text:match("^.-\n\n", text:find("\nlocal _ENV", 1, true) or #text)
  if not head then
    instances[name] = host_require(name)
    return false
  end
  texts[name] = text
  for required in head:gmatch('require "(.-)"') do
    sources.defer(required)
  end
  return true
end

--- The `require` of this library. After an error such as Ctrl-C, the next call loads the file again.
---@param name string
---@return any
function standard.require(name)
  local text = texts[name]
  if text then
    local public = loaded["state.runtime.sources"] == sources and loaded or {} -- The program may have loaded another copy.
    local chunk = not public[name] and assert(load(text, "@" .. path_of(name), "t", standard))
    local instance = public[name] or (setfenv and setfenv(chunk, standard) or chunk)(name)
    instances[name] = instances[name] or instance -- A signal handler may have loaded the file meanwhile.
    public[name], texts[name] = instances[name], nil
  end
  return instances[name] or host_require(name)
end

-- A file keeps the functions that it finds in these libraries. A program may remove or mock them before the file runs.
for _, name in ipairs(loaded and { "math", "string", "table" } or {}) do
  local copy = setmetatable({}, { __index = standard[name] })
  for key, value in pairs(standard[name]) do
    copy[key] = value
  end
  standard[name] = copy
end

return sources
