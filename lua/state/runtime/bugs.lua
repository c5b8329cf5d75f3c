--- state/runtime/bugs.lua - distinguishes a bug in the user's code from an error that the code has raised on purpose.
--
-- The function that has raised the error decides. The library often catches an error and raises it again, or returns it
-- inside a message. Each task therefore remembers the text of its latest bug.
local _ENV = require "state.runtime.standard"()
local threads = require "state.runtime.threads"

local find = string.find

local MAIN_THREAD = {}
local LIBRARIES = { "io", "math", "os", "string", "table", "utf8" }
local BASE = { "ipairs", "next", "pairs", "rawget", "rawset", "require", "select", "setmetatable", "tonumber", "tostring" }

-- For an error whose origin is unknown: it has crossed coroutine.wrap, or gopher-lua cannot inspect its coroutine.
local MESSAGES = { "attempt to index ", "attempt to call ", "attempt to compare ", "attempt to concatenate ", "attempt to perform ",
  "attempt to get length ", "cannot perform %a+ operation ", "bad argument #%d", "table index is ", "for statement %a+ must be ",
  "'for' %a+ ", "__%a+ undefined", "stack overflow", "module %S+ not found", "attempt to %a+ a '%a+' with " }

local bugs = {}

local latest = setmetatable({}, { __mode = "k" }) ---@type table<any, string?> by task

---@param fn function
---@return boolean
local function is_standard(fn)
  for _, name in ipairs(BASE) do
    if fn == rawget(_G, name) then
      return true
    end
  end
  for _, name in ipairs(LIBRARIES) do
    local library = rawget(_G, name)
    for _, member in pairs(type(library) == "table" and library or {}) do
      if fn == member then
        return true
      end
    end
  end
  return false
end

---@param message string
---@param origin debuginfo?
---@return boolean
local function is_of_language(message, origin)
  if origin and (origin.what ~= "C" and origin.what ~= "G" or is_standard(origin.func)) then
    return true
  elseif origin and (origin.func == error or origin.func == rawget(_G, "assert") or origin.name == "error" or origin.name == "assert") then
    return false
  end
  local text = message:gsub("^.-:%d+: ", "")
  while find(text, "^%S-:%d+: ") do -- Each coroutine.wrap adds a position.
    text = text:gsub("^%S-:%d+: ", "")
  end
  for _, pattern in ipairs(MESSAGES) do
    if find(text, "^" .. pattern) then
      return true
    end
  end
  return false
end

--- Remembers a bug of the running task.
---@param message string? nil forgets the latest bug
function bugs.note(message)
  latest[threads.task(true) or MAIN_THREAD] = message
end

--- Call it for each error that the library catches.
---@param outcome holdfast.Outcome
function bugs.examine(outcome)
  if not outcome[1] and type(outcome[2]) == "string" and is_of_language(outcome[2], outcome.origin) then
    bugs.note(outcome[2])
  end
end

--- Has the task's latest bug caused this failure?
---@param reason string
---@return boolean
function bugs.explain(reason)
  local message = latest[threads.task(true) or MAIN_THREAD]
  return message ~= nil and find(reason, message:sub(1, 1000), 1, true) ~= nil
end

return bugs
