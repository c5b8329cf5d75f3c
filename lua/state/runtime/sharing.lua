--- state/runtime/sharing.lua - lets the Lua states of a gopher-lua host share clients and other objects.
--
-- An object belongs to the Lua state that created it: its home. A call from any other state touches nothing that the home
-- may be changing. Instead:
--
--   - A client, or an object that only names something in the cluster, such as a queue, is made again in the running
--     state. The call goes to that copy. The object's metatable has the recipe.
--   - A lock is reached through the cluster: see foreign_locks.lua.
--   - Any other object, such as a job or a transaction, raises an error.
--
-- Each state has its own instance of this file (modules.lua). In any other Lua, `own` is the only function in use.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local modules = require "state.runtime.modules"

local pack, unpack = compat.pack, compat.unpack
local running_state = modules.running_state

local HOME = running_state and running_state()
local NEWS_MAX = 1024

-- The functions that return an object which can be made again, with the number of arguments that only describe it.
local MAKERS = { ["state.queue"] = 2, ["state.semaphore"] = 2, ["state.election"] = 2, ["state.latch"] = 2,
  ["state.barrier"] = 2, ["state.circuit"] = 2, ["state.define_workflow"] = 3, ["state.workflow_control"] = 1,
  ["state.schedule"] = 1, ["queue.batch"] = 1, ["workflow.run"] = 1 }

local sharing = {}

local copies = {} ---@type table<table, table> this state's copies of the objects of other states
local news ---@type any a channel on which other states report what they have done to this state's locks

--- In gopher-lua, a caller that expects more results than a function returns gets the function's variables instead of
--- nil. `return ...` does not have this fault.
---@param ... any
---@return any ...
local function all(...)
  return ...
end

--- The running state's copy of an object of another state. Returns any other value as it is.
---@generic T
---@param value T
---@return T
function sharing.own(value)
  local meta = HOME and type(value) == "table" and getmetatable(value)
  if type(meta) ~= "table" or not rawget(meta, "remake") or meta.home == running_state() then
    return value
  elseif running_state() ~= HOME then
    local copy = require("state.runtime.sharing").own(value)
    return copy
  end
  copies[value] = copies[value] or meta.remake()
  return copies[value]
end

--- Call this function before any other state can see the object.
---@param object table
---@param remake fun(): table creates the copy in the running state
function sharing.set_recipe(object, remake)
  local meta = getmetatable(object) or {}
  meta.home, meta.remake = HOME, remake
  setmetatable(object, meta)
end

--- The program may change a table of options after the call.
---@param value any
---@return any
local function snapshot(value)
  if type(value) ~= "table" or getmetatable(value) then
    return value
  end
  local copy = {}
  for key, item in pairs(value) do
    copy[key] = snapshot(item)
  end
  return copy
end

---@param object table
---@param name string a function of the object
---@param arguments table packed
---@param made table what that function has returned
local function remember_call(object, name, arguments, made)
  sharing.set_recipe(made, function()
    local copy = sharing.own(object)[name](unpack(arguments, 1, arguments.n))
    return copy
  end)
  if name == "define_workflow" then
    sharing.set_recipe(made.queue, function()
      return sharing.own(made).queue
    end)
  end
end

---@param label string
---@param kind string
local function refuse(label, kind)
  local raising = require "state.runtime.raising" -- The running state's instance.
  raising.mistake(string.format("%s: this %s belongs to another Lua state; use it in the task or goroutine that "
    .. "created it", label, kind))
end

--- Looks after the objects that a function returns.
---@param conn table
---@param object table
---@param name string
---@param label string
---@param fn function
---@return function
local function with_shared_results(conn, object, name, label, fn)
  local n_arguments = MAKERS[label]
  if not (n_arguments or label == "workflow.start" or label == "state.scan") then
    return fn
  end
  return function(...)
    local results = pack(fn(...))
    local made = results[1]
    if made and n_arguments then
      remember_call(object, name, snapshot(compat.move({ ... }, 1, n_arguments, 1, { n = n_arguments })), made)
    elseif made and label == "workflow.start" then
      remember_call(conn.client, "workflow_control", pack(made.name), made)
    elseif made then
      results[1] = function()
        if running_state() ~= HOME then
          refuse(label, "iterator")
        end
        return all(made())
      end
    end
    return unpack(results, 1, results.n)
  end
end

---@param object table
---@param kind string
---@param name string
---@param ... any
---@return any ...
local function call_from_elsewhere(object, kind, name, ...)
  local copy = sharing.own(object)
  if copy ~= object and rawequal((...), object) then -- The copy must see the colon too.
    return copy[name](copy, select(2, ...))
  elseif copy ~= object then
    return copy[name](...)
  end
  local fn = kind == "lock" and object._facts().news and require("state.session.foreign_locks").calls[name]
  if not fn then
    return refuse(kind .. "." .. name, kind)
  end
  return fn(object, ...)
end

--- Adds what other states need to know about a lock. A function hides these facts from code that copies or prints tables.
---@param conn table
---@param lock table
local function add_facts(conn, lock)
  news = news or modules.channel and modules.channel.make(NEWS_MAX)
  local facts = { home = HOME, client = conn.client, full = conn.prefix .. lock.name,
    session = conn.main.handle:session(), news = news }
  function lock._facts()
    return facts
  end
end

--- Replaces the functions of a new object with functions that any state may call.
---@param conn table
---@param kind string
---@param object table
function sharing.protect(conn, kind, object)
  for name, value in pairs(object) do
    if type(value) == "function" then
      local fn = with_shared_results(conn, object, name, kind .. "." .. name, value)
      object[name] = function(...)
        if running_state() ~= HOME then
          return all(call_from_elsewhere(object, kind, name, ...))
        elseif news and modules.channel.select({ "|<-", news, sharing.on_news }, { "default" }) == 1 then
          return all(object[name](...))
        end
        return all(fn(...))
      end
    end
  end
  if kind == "lock" then
    add_facts(conn, object)
  end
end

---@param _ boolean
---@param item table
function sharing.on_news(_, item)
  require("state.session.foreign_locks").apply(item)
end

--- Makes a protected client shareable. A copy starts with the options that the client has been given last, in any state.
---@param client holdfast.State
---@param conn table
---@param remake fun(settings: table): holdfast.State
function sharing.share_client(client, conn, remake)
  local latest, configure = { rawget(conn, "settings") or {} }, client.configure
  conn.client = client
  sharing.set_recipe(client, function()
    local copy = remake(latest[1])
    return copy
  end)
  getmetatable(client).conn = conn
  rawset(client, "configure", function(...)
    configure(...)
    latest[1] = getmetatable(sharing.own(client)).conn.settings
    return all()
  end)
end

--- Lets any state use a lock as a fence.
---@param lock any
---@return string? full the lock's name with its namespace, if the lock belongs to another state
function sharing.foreign_lock_name(lock)
  local facts = HOME and type(lock) == "table" and rawget(lock, "_facts") and lock._facts()
  return facts and facts.home ~= running_state() and facts.full or nil
end

return sharing
