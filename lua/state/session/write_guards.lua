--- state/session/write_guards.lua - shows a guard each write of a task, through any client, before the write is sent.
--
-- A workflow's function must not write between its steps, and `workflow.check` must not write at all. Only the innermost guard
-- applies. A coroutine that the guarded code has resumed is a part of that code.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local errors = require "state.runtime.errors"
local threads = require "state.runtime.threads"

local next, type, upper = next, type, string.upper

local MAIN_THREAD = {}
local HAS_SUBCOMMANDS = compat.set_of "BREAKER CONFIG LOCK QUEUE SCHEDULE SESSION VERSIONS WORKFLOW"

---@class holdfast.WriteGuard
---@field refuse? fun(command: string) raises an error, unless the write may be sent
---@field number integer an inner guard has a greater one

local write_guards = {}

local of_task = setmetatable({}, { __mode = "k" }) ---@type table<any, holdfast.WriteGuard?>
local n_created = 0

---@return holdfast.WriteGuard?
local function innermost()
  local found = of_task[threads.task(true) or MAIN_THREAD]
  if found then
    return found
  end
  for _, task in ipairs(threads.members(of_task)) do
    local guard = of_task[task]
    local has_resumed_us = task == MAIN_THREAD or type(task) == "thread" and coroutine.status(task) == "normal"
    if guard and has_resumed_us and (not found or guard.number > found.number) then
      found = guard
    end
  end
  return found
end

--- The name of a request's command, such as "QUEUE PUT".
---@param ... any the words; the last argument may be an array of further words
---@return string
local function command_of(...)
  local words, i = { ... }, 1
  local more = type(words[#words]) == "table" and table.remove(words) or {}
  compat.move(more, 1, #more, #words + 1, words)
  while upper(words[i]) == "GUARD" and words[i + 3] do
    i = i + 3
  end
  local name = upper(words[i])
  return HAS_SUBCOMMANDS[name] and words[i + 1] and name .. " " .. upper(words[i + 1]) or name
end

--- Call it before a request is sent. Raises the guard's error.
---@param method string of the transport
---@param ... any its arguments
function write_guards.check(method, ...)
  local guard = next(of_task) ~= nil and (method == "write" or method == "wait") and innermost()
  if guard and guard.refuse then
    guard.refuse(command_of(select(method == "wait" and 2 or 1, ...)))
  end
end

--- Calls `body` under a guard.
---@param refuse? fun(command: string) nil allows every write
---@param body fun(): ...
---@return any ... the results of body
function write_guards.call(refuse, body)
  local task = threads.task() or MAIN_THREAD
  local outer = of_task[task]
  n_created = n_created + 1
  of_task[task] = { refuse = refuse, number = n_created }
  return errors.finally(body, function()
    of_task[task] = outer
  end)
end

return write_guards
