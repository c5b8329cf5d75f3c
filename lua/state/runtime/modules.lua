--- state/runtime/modules.lua - loads the files of this library in gopher-lua, where several Lua states share its functions.
--
-- A Go host may call a function in another Lua state than the one that created it, even in several goroutines at once.
-- Lua tables are not thread-safe, so each state gets its own instance of every file. Compiling is slow in gopher-lua, so
-- a file is compiled on first use, and only once for all states.
--
-- This file and those in SHARED have one instance for all states, and must not change their tables after loading.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"

local getfenv, setfenv, loadfile = rawget(_G, "getfenv"), rawget(_G, "setfenv"), rawget(_G, "loadfile")
local host_require = require

local SHARED = { "state.runtime.compat", "state.runtime.integers", "state.transport.json_marks" }

-- Files that are required long before they are needed, if they ever are. Each returns a table of functions.
local DEFERRED = compat.set_of [[state.process.child state.runtime.errors state.runtime.raising state.runtime.reasons
  state.runtime.threads state.session.holds state.session.job_link state.session.lines state.session.loop
  state.session.options state.transport state.transport.json_reader state.transport.json_writer state.transport.numbers]]

local modules = {}

--- False in every other Lua, and in a sandbox with a `require` of its own. See sources.lua for those.
modules.ARE_PER_STATE = compat.IS_GOPHER_LUA and getfenv ~= nil and rawget(_G, "require") == require
  and package ~= nil and getfenv(getfenv) == _G

if not modules.ARE_PER_STATE then
  return modules
end

--- gopher-lua's `channel` library, unless the host has left it out.
modules.channel = package.loaded.channel
modules.getfenv = getfenv

--- Identifies the running Lua state. The environment of a Go function is that of its caller's state.
---@return table globals
function modules.running_state()
  return getfenv(getfenv)
end

--- The `package` table of the running Lua state.
---@return table
function modules.package()
  local globals = getfenv(getfenv)
  return globals == _G and package or globals.package
end

local standard = getfenv(1)
local directory = debug.getinfo(1, "S").source:gsub("state/runtime/modules%.lua$", "")
if directory:sub(1, 1) ~= "/" and os.getenv("PWD") then -- A task may change the working directory.
  directory = os.getenv("PWD") .. "/" .. directory
end

-- The table of compiled files stays in this channel, except while one state uses it.
local shelf = modules.channel and modules.channel.make(1)
if shelf then
  shelf:send({})
end

--- Never waits, because a canceled state cannot put the table back.
---@param name string
---@param chunk? function stores this chunk
---@return function? chunk
local function exchange_chunk(name, chunk)
  local _, chunks = modules.channel.select({ "|<-", shelf }, { "default" })
  if not chunks then
    return nil
  end
  local stored = chunks[name] or chunk
  chunks[name] = stored
  shelf:send(chunks)
  return stored
end

---@param name string
---@return function? chunk nil if the host does not load this library from files
local function compile(name)
  local chunk = shelf and exchange_chunk(name)
  if chunk or not loadfile or package.preload[name] then
    return chunk
  end
  chunk = loadfile(directory .. name:gsub("%.", "/") .. ".lua")
  if chunk then
    setfenv(chunk, standard)
  end
  return chunk and shelf and exchange_chunk(name, chunk) or chunk
end

local shared = { ["state.runtime.modules"] = modules }

--- Replaces state.runtime.standard, which would write to a chunk that other states are running.
---@return table
shared["state.runtime.standard"] = function()
  if getfenv(2) ~= standard then
    setfenv(2, standard)
  end
  return standard
end

---@param name string
---@return any
local function instantiate(name)
  local loaded = modules.package().loaded
  local chunk = not loaded[name] and compile(name)
  if chunk then
    loaded[name] = chunk(name)
  end
  local module = host_require(name)
  return module
end

--- Stands in for a file until one of its fields is read.
---@param name string
---@return table
local function deferred(name)
  local meta = {}
  function meta.__index(_, field)
    meta.__index = instantiate(name)
    return meta.__index[field]
  end
  return setmetatable({}, meta)
end

--- The `require` of this library: returns the running state's instance of a file.
---@param name string
---@return any
function standard.require(name)
  local module = shared[name] or DEFERRED[name] and deferred(name) or instantiate(name)
  return module
end

for _, name in ipairs(SHARED) do
  shared[name] = require(name)
end

return modules
