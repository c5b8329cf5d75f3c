--- state/session/foreign_locks.lua - the functions of a lock object that another Lua state has acquired (sharing.lua).
--
-- They name the lock by its session or owner and its token, and use the running state's client. The lock's home learns of a change
-- from a channel, which it reads at the start of its next call.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local api = require "state.session.api"
local check = require "state.session.check"
local holds = require "state.session.holds"
local integers = require "state.runtime.integers"
local job_link = require "state.session.job_link"
local link = require "state.session.link"
local modules = require "state.runtime.modules"
local sharing = require "state.runtime.sharing"

---@param lock table
---@return table conn
local function conn_for(lock)
  return getmetatable(sharing.own(lock._facts().client)).conn
end

--- Does not wait, because the home may have been closed.
---@param lock table
---@param event "releasing"|"released"|"release_failed"|"extended"
---@param until_ms? number the new end of the lease
local function report(lock, event, until_ms)
  local item = { lock = lock, event = event, until_ms = until_ms }
  modules.channel.select({ "<-|", lock._facts().news, item }, { "default" })
end

---@param lock table
---@param verb string
---@param ... string
---@return boolean ok
---@return string? message
---@return holdfast.Code? code
local function change(lock, verb, ...)
  local facts = lock._facts()
  local token = integers.text(lock.token)
  local words = lock.owner and { "OWNER", lock.owner, "TOKEN", token, ... } or { integers.text(facts.session), "TOKEN", token, ... }
  local ok, reply, code = link.write(conn_for(lock), "LOCK", verb, facts.full, words)
  if code == "session_expired" or ok and reply == 0 then
    return false, string.format("lock '%s' is no longer held", lock.name), "lost"
  elseif not ok then
    return false, reply, code
  end
  return true
end

local calls = {}

---@param lock table
---@return boolean
function calls.alive(lock)
  local ok, info = link.read(conn_for(lock), "LOCK", "INFO", lock._facts().full)
  for _, holder in ipairs(ok and job_link.fields(info --[[@as table]] or {}).holders or {}) do
    if job_link.fields(holder).token == lock.token then
      return true
    end
  end
  return false
end

---@param lock table
---@return boolean ok, string? message, holdfast.Code? code
function calls.release(lock)
  report(lock, "releasing") -- First, so that the home never counts on a lock that is free.
  local ok, message, code = change(lock, "RELEASE")
  if ok then
    report(lock, "released")
    return true
  elseif code ~= "lost" then
    report(lock, "release_failed")
  end
  return api.results(conn_for(lock), "lock.release", false, message, code)
end

---@param lock table
---@param seconds number|{ ttl: number }
---@return boolean ok, string? message, holdfast.Code? code
function calls.extend(lock, seconds)
  local ms, sent_ms = check.ttl("extend", check.option_or_value("extend", seconds, 1, "ttl"), 1), core.now_ms()
  local ok, message, code = change(lock, "EXTEND", "TTL", ms)
  if not ok then
    return api.results(conn_for(lock), "lock.extend", false, message, code)
  end
  report(lock, "extended", sent_ms + tonumber(ms))
  return true
end

--- Runs in the lock's home.
---@param item { lock: holdfast.Lock, event: string, until_ms: number? }
local function apply(item)
  local hold = getmetatable(item.lock).hold
  local lease = hold.named or hold
  if item.event == "releasing" then
    holds.drop(hold)
    lease.over, lease.has_ended = true, true
  elseif item.event == "released" then
    lease.is_released = true
  elseif item.event == "release_failed" then
    holds.abandon(hold)
  elseif hold.until_ms then
    lease.until_ms = math.max(hold.until_ms, item.until_ms)
  end
end

return { calls = calls, apply = apply }
