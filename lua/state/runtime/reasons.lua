--- state/runtime/reasons.lua - decides whether a user's function has failed, and describes the failure as text.
local _ENV = require "state.runtime.standard"()
local key_order = require "state.runtime.key_order"
local raising = require "state.runtime.raising"
local threads = require "state.runtime.threads"

local getmetatable, rawget, tostring, type = getmetatable, rawget, tostring, type
local concat = table.concat
local find, format, gsub, match, sub = string.find, string.format, string.gsub, string.match, string.sub

local TEXT_BYTES_MAX = 4100 -- The server truncates to 4,096 bytes, between two characters.
local STDERR_BYTES_MAX = 500 -- The end of a failed command's output.
local RETURNED_FALSE = "the function returned false, which is a failure; to succeed, return nothing or another value"
local DEPTH_MAX = 5
local FIELDS_MAX = 100 -- Of a table and all tables inside it.
local ESCAPES = { ['"'] = '\\"', ["\\"] = "\\\\", ["\n"] = "\\n" }
local HAS_ADDRESS = { table = true, ["function"] = true, thread = true, userdata = true }

local reasons = {}

local failed_commands = setmetatable({}, { __mode = "k" }) -- The results of `execute` whose status is not 0.

---@class holdfast.Rendering
---@field n_left integer fields that may still be shown
---@field is_open table<table, boolean> the tables around the current value

--- The text of a value that is not a table or an address, or that has a working `__tostring`.
---@param value any
---@return string?
local function own_text(value)
  if not HAS_ADDRESS[type(value)] then
    return tostring(value)
  end
  local meta = getmetatable(value)
  local outcome = type(meta) == "table" and rawget(meta, "__tostring") and threads.call(function()
    return tostring(value)
  end)
  return outcome and outcome[1] and type(outcome[2]) == "string" and outcome[2] or nil
end

local render

---@param fields table
---@param rendering holdfast.Rendering
---@param depth integer
---@param omitted? string a key to leave out
---@return string
local function render_fields(fields, rendering, depth, omitted)
  local keys, parts = key_order.sorted(fields, omitted), {} -- Sorted, so that equal errors can be grouped by their text.
  rendering.is_open[fields] = true
  for i = 1, #keys do
    if rendering.n_left == 0 then
      parts[i] = "..."
      break
    end
    rendering.n_left = rendering.n_left - 1
    local key, label = keys[i], ""
    if type(key) == "string" and find(key, "^[%a_][%w_]*$") then
      label = key .. " = "
    elseif key ~= i then
      label = "[" .. render(key, rendering, depth + 1) .. "] = "
    end
    parts[i] = label .. render(rawget(fields, key), rendering, depth + 1)
  end
  rendering.is_open[fields] = nil
  return "{" .. concat(parts, ", ") .. "}"
end

---@param value any
---@param rendering holdfast.Rendering
---@param depth integer
---@return string
function render(value, rendering, depth)
  if type(value) == "string" then
    local escaped = gsub(sub(value, 1, TEXT_BYTES_MAX), '["\\\n]', ESCAPES)
    return '"' .. escaped .. '"'
  end
  local text = own_text(value)
  if text or type(value) ~= "table" then
    return text or ("<" .. type(value) .. ">")
  elseif depth > DEPTH_MAX or rendering.is_open[value] then
    return "{...}"
  end
  return render_fields(value, rendering, depth)
end

--- As `tostring`, but never an address. A table without `__tostring` shows its `message`, and then its other fields.
---@param value any
---@return string
function reasons.text(value)
  local text = own_text(value)
  if text then
    return text
  end
  local rendering, message = { n_left = FIELDS_MAX, is_open = {} }, type(value) == "table" and rawget(value, "message")
  if type(message) ~= "string" then
    return render(value, rendering, 1)
  end
  local others = render_fields(value, rendering, 1, "message")
  return others == "{}" and message or message .. " " .. others
end

--- The text of the argument of `w.fail` or `step.fail`, cut to about the length that the server stores.
---@param value any
---@return string
function reasons.of_argument(value)
  return value == nil and "no reason given" or sub(reasons.text(value), 1, TEXT_BYTES_MAX)
end

--- The text of a value that was raised.
---@param err any
---@return string
function reasons.of_error(err)
  return raising.is_error(err) and err.message or reasons.text(err)
end

--- Sloth Runner's `exec.run` reports a failed command in a table. Some of its other modules leave out the exit code.
---@param result any
---@return boolean
local function is_failed_run(result)
  return type(result) == "table" and rawget(result, "success") == false
    and (type(rawget(result, "exit_code")) == "number" or type(rawget(result, "stderr")) == "string")
end

--- The reason in the results `nil, reason` or `false, reason`. A count is none: `average` and `get_with_version` answer
--- `nil, 0`, and `rate_limit` answers `false` and a number.
---@param result any
---@param reason any
---@param code any
---@return string?
function reasons.of_results(result, reason, code)
  if result or reason == nil or reason == 0 or result == false and type(reason) == "number" then
    return nil
  end
  return sub(reasons.text(reason) .. (code ~= nil and " (" .. reasons.text(code) .. ")" or ""), 1, TEXT_BYTES_MAX)
end

--- Makes a function fail that returns this result of `execute`.
---@param result holdfast.ExecuteResult
function reasons.note_failed_command(result)
  failed_commands[result] = true
end

--- The one rule for whether a user's function has failed: see "Failures of your functions" in holdfast.lua.
---@param outcome holdfast.Outcome of errors.try
---@param may_answer? boolean a bare `false` is an answer
---@return string? reason nil if the function has not failed; cut to about the length that the server stores
function reasons.of(outcome, may_answer)
  local result, command = outcome[2], outcome.watch.failure
  if not outcome[1] then
    return sub(reasons.of_error(result), 1, TEXT_BYTES_MAX)
  elseif is_failed_run(result) then
    local how = result.exit_code and "exited with " .. reasons.text(result.exit_code) or "has failed"
    local output = type(result.stderr) == "string" and match(sub(result.stderr, -STDERR_BYTES_MAX), "%S.*%S")
    return "the function returned the result of a command that " .. how .. (output and ": " .. output or "")
  elseif result and failed_commands[result] then
    return "the function returned the result of a command that exited with " .. reasons.text(result.status)
  elseif command and outcome.n > 1 and result == command[1] then
    local how = result and reasons.text(result) or format("%s %s", reasons.text(command[2]), reasons.text(command[3]))
    return format("the function returned the result of a failed os.execute (%s)", how)
  end
  local is_false = result == false and not may_answer
  return reasons.of_results(result, outcome[3], outcome[4]) or is_false and RETURNED_FALSE or nil
end

--- Where has a function raised its error? An error object keeps the place where it was first raised.
---@param outcome holdfast.Outcome
---@return string? traceback nil if the function has returned, or if the runtime provides none
function reasons.traceback(outcome)
  local err = outcome[2]
  local stack = not outcome[1] and (raising.is_error(err) and err.traceback or outcome.traceback)
  return stack and sub(raising.own_frames(stack), 1, TEXT_BYTES_MAX) or nil
end

return reasons
