--- state/session/api.lua - wraps the functions that programs call. The wrapper reports a colon that should be a dot, and with
--- `raise = true` it raises a failure instead of returning it. After `adopt`, it reports a failure that it returns.
--- The library itself calls the unwrapped functions.
local _ENV = require "state.runtime.standard"()
local commands = require "state.runtime.commands"
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local modules = require "state.runtime.modules"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local sharing = require "state.runtime.sharing"

local next, rawequal, select, type = next, rawequal, select, type
local format, set_of = string.format, compat.set_of

-- The failure value of these functions is not nil or false. For `increment`, that is so only after `adopt`.
local TRUE_ON_FAILURE = set_of "state.append state.list_push state.list_length state.get_ttl state.ttl state.flag state.increment"

-- For these functions, `refused` answers the caller's question and is not a failure.
local MAY_BE_REFUSED = set_of "state.set state.try_lock semaphore.try_acquire"

-- These functions return `nil, message` without a code if there is nothing to return.
local MAY_FIND_NOTHING = set_of [[state.get state.get_at state.get_with_version state.list_pop state.average state.lock_info
  election.leader queue.get schedule.get control.get]]

-- These functions work with a colon, because they ignore their first argument or accept anything.
local COLON_WORKS = set_of [[state.close state.stats state.get_all state.version_rules state.array lock.alive lock.release tx.abort
  semaphore.release election.resign election.leader election.is_leader election.epoch latch.count latch.reset]]

---@param label string
---@param value any the first result of a call
---@param code any its third result
---@return boolean
local function is_failure(label, value, code)
  return code and raising.is_code(code) and (not value or TRUE_ON_FAILURE[label])
    and not (code == "refused" and MAY_BE_REFUSED[label])
end

---@param label string
---@param ... any the results of a call
---@return any ...
local function raise_failure(label, ...)
  local value, message, code = ...
  if is_failure(label, value, code) then
    local err = raising.new(code, message)
    err.resume_version = label == "state.watch" and select(4, ...) or nil
    raising.throw(err)
  end
  return ...
end

--- Also reports an error that the caller's own function has raised, as in `with_lock`. That failure has no code.
---@param label string
---@param ... any the results of a call
---@return any ...
local function report_failure(label, ...)
  local value, message, code = ...
  if is_failure(label, value, code) or value == nil and errors.is_description(message) then
    raising.warn(format("%s failed: %s (%s)", label, reasons.text(message), code or "failed"))
  end
  return ...
end

--- In gopher-lua, a caller that expects more results than a function returns gets the function's variables instead of
--- nil. `return ...` does not have this fault.
---@param ... any
---@return any ...
local function all(...)
  return ...
end

---@param ... any the results of a call
---@return any ...
local function note_absence(...)
  local value, message, code = ...
  if value == nil and message ~= nil and code == nil then
    commands.note_absence(message)
  end
  return ...
end

---@param conn table
---@param public table
---@param kind string
---@param name string
---@param fn function
---@return function
local function wrap(conn, public, kind, name, fn)
  local label = kind .. "." .. name
  local needs_dot, pass = not COLON_WORKS[label], MAY_FIND_NOTHING[label] and note_absence or all
  return function(...)
    if needs_dot and rawequal((...), public) then
      raising.mistake(format("use a dot, not a colon: %s(...) instead of %s:%s(...)", label, kind, name))
    elseif conn.raises then
      return raise_failure(label, pass(fn(...)))
    elseif conn.reports then
      return report_failure(label, pass(fn(...)))
    end
    return pass(fn(...))
  end
end

--- Returns a copy of `object` for programs, in which each function is wrapped.
---@generic T
---@param conn table
---@param kind string the object's name in the manual, such as "circuit"
---@param object T
---@param into? table receives the copy (default: a new table)
---@return T
local function expose(conn, kind, object, into)
  local public = into or {}
  for name, value in next, object, nil do
    public[name] = type(value) == "function" and wrap(conn, public, kind, name, value) or value
  end
  if modules.ARE_PER_STATE then
    sharing.protect(conn, kind, public)
  end
  return public
end

--- Does with the results of an unwrapped function what the wrapper would do.
---@param conn table
---@param label string
---@param ... any
---@return any ...
local function results(conn, label, ...)
  if conn.raises then
    return raise_failure(label, ...)
  end
  return ...
end

return { expose = expose, results = results }
