--- fake.lua - a client over a cluster that lives in a table, to see what goes over the wire and what failures become.
-- local state, wire = fake.new([environment variables]): wire.calls are the commands so far, each as one text;
-- wire.answer(words) may return an answer (true, reply; or false, message, code) instead of the table's.
-- HOLDFAST_RAISE is 0 unless it is given, so the client returns its failures.
local runtime = require "runtime"

local real = require "state.transport"

local fake = {}

-- The table's user lacks these commands, so the client falls back to simpler ones.
local DENIED = { VLEN = true, VLIST = true, VPOP = true, VPUSH = true }

local commands = {}

local function vget(data, key)
  local row = data.rows[key]
  return row and { row.bytes, row.kind, row.version, -1 } or nil
end

function commands.VGET(data, key)
  return vget(data, key)
end

function commands.VMGET(data, ...)
  local answers = {}
  for i, key in ipairs({ ... }) do
    answers[i] = vget(data, key) or false
  end
  return answers
end

function commands.VSET(data, key, bytes, _, kind, condition, version)
  local row = data.rows[key]
  if condition == "NX" and row or condition == "XX" and not row then
    return nil
  elseif condition == "IFVER" and (row and row.version or 0) ~= tonumber(version) then
    return nil
  end
  data.revision = data.revision + 1
  data.rows[key] = { bytes = bytes, kind = kind, version = data.revision }
  return data.revision
end

function commands.DEL(data, ...)
  local count = 0
  for _, key in ipairs({ ... }) do
    count = count + (data.rows[key] and 1 or 0)
    data.rows[key] = nil
  end
  return count
end

function commands.EXISTS(data, key)
  return data.rows[key] and 1 or 0
end

function commands.KEYS(data)
  local keys = {}
  for key in next, data.rows, nil do
    keys[#keys + 1] = key
  end
  return keys
end

-- The arguments of a request. The last one may be an array of further arguments.
local function arguments_of(...)
  local words, n = { ... }, select("#", ...)
  local more = type(words[n]) == "table" and not getmetatable(words[n]) and table.remove(words)
  for _, word in ipairs(more or {}) do
    words[#words + 1] = word
  end
  for i = 1, more and #words or n do
    assert(type(words[i]) == "string" or type(words[i]) == "number", "a request has an argument of type " .. type(words[i]))
  end
  return words
end

-- A test may answer LOCK REQUEST with just the token, or with nil for a lock that is not free.
local function lock_reply(token)
  if not token then
    return false, "LOCKBUSY the lock is not free", "timeout"
  end
  return true, { "held", token, 0, 0 }
end

local function handle_new(wire)
  local data = { rows = {}, revision = 0 }
  local function call(is_write, _, ...)
    local words = arguments_of(...)
    wire.calls[#wire.calls + 1] = (is_write and "w " or "r ") .. runtime.concat(words, " ")
    if wire.answer then
      local ok, reply, code = wire.answer(runtime.unpack(words))
      if ok and words[1] == "LOCK" and words[2] == "REQUEST" and type(reply) ~= "table" then
        return lock_reply(reply)
      elseif ok ~= nil then
        return ok, reply, code
      end
    end
    if DENIED[words[1]] then
      return false, "NOPERM " .. words[1], "denied"
    end
    return true, assert(commands[words[1]], words[1])(data, runtime.unpack(words, 2))
  end
  return {
    read = function(...) return call(false, ...) end,
    write = function(...) return call(true, ...) end,
    wait = function(handle, ms, ...)
      wire.waited = ms
      return call(true, handle, ...)
    end,
    on_interrupt = function() end,
    watch_hold = function() end,
    unwatch_hold = function() end,
    ended_holds = function()
      local ended = wire.ended
      wire.ended = nil
      return ended or false
    end,
    wait_read = function(handle, ms, ...)
      wire.waited = ms
      return call(false, handle, ...)
    end,
    session = function() return wire.session end,
    sessions_lost = function() return wire.sessions_lost or 0 end,
    replacements = function() return 0 end,
    failures = function() return 0 end,
    set_cleanup = function() end,
    set_timeout = function(_, ms) wire.timeout_ms = ms end,
    end_session = function()
      wire.session = wire.session + 1
      return true
    end,
    alive = function(_, session, ms)
      wire.recent_ms = nil
      return session == wire.session and (wire.session_until_ms or math.huge) - wire.now_ms > (ms or 0)
    end,
    lengths = function(_, ...)
      local lengths = {}
      for i, key in ipairs(arguments_of(...)) do
        lengths[i] = data.rows[key] and #data.rows[key].bytes or 0
      end
      return true, lengths
    end,
    close = function() wire.closed = wire.closed + 1 end,
    node = function() return "n1:1" end,
    nodes = function() return { "n1:1", "n2:2" } end,
  }
end

function fake.new(environment)
  local wire = { calls = {}, opened = {}, closed = 0, now_ms = 0, session = 7 }
  local core = setmetatable({
    open = function(options)
      wire.opened[#wire.opened + 1] = options
      if options.nodes == "bad" then
        return false, "nodes: a list of host:port expected", "refused"
      end
      return handle_new(wire)
    end,
    now_ms = function() return wire.now_ms end,
    recent_ms = function() return wire.recent_ms or wire.now_ms end,
    pause = function(ms) wire.now_ms = wire.now_ms + ms end,
    sleep = function(ms) wire.now_ms = wire.now_ms + ms end,
  }, { __index = real })
  local libraries = { os = setmetatable({ getenv = function(name)
    return environment and environment[name] or name == "HOLDFAST_RAISE" and "0" or nil
  end }, { __index = os }) }
  local allowed = { package = { loaded = setmetatable(libraries, { __index = package.loaded }) } }
  -- The real transport decodes values, so the client must share its big integers.
  local loaded = { ["state.core"] = core, ["state.transport"] = core,
    ["state.runtime.integers"] = package.loaded["state.runtime.integers"] }
  function allowed.require(name)
    if loaded[name] == nil then
      loaded[name] = runtime.loadfile(runtime.searchpath(name), allowed)()
    end
    return loaded[name]
  end
  setmetatable(allowed, {
    __index = function(_, name)
      return _G[name] ~= nil and _G[name] or error("reads the global " .. tostring(name), 2)
    end,
    __newindex = function(_, name)
      error("sets the global " .. tostring(name), 2)
    end,
  })
  return allowed.require("holdfast"), wire
end

return fake
