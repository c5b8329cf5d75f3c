--- state/process/child_options.lua - checks the arguments of `execute`.
local _ENV = require "state.runtime.standard"()
local check = require "state.session.check"

local next, tostring, type = next, tostring, type
local format = string.format

local OPTION_TYPES = { input = "string", output = "boolean", env = "table", grace = "number", check = "boolean" }
local COMMAND_BYTES_MAX = 100000 -- The shell gets the quoted command as one argument, which Linux limits to 128 KiB.
local VARIABLES_MAX = 1000

---@class holdfast.ExecuteOptions
---@field input? string the command's standard input (default: empty)
---@field output? boolean return the command's standard output instead of printing it (default: false)
---@field env? table<string, string|number> up to 1,000 variables to add to the command's environment
---@field grace? number the most seconds between SIGTERM and SIGKILL (default: a quarter of `session_ttl`, at most 2)
---@field check? boolean with `false`, an exit status other than 0 is not a failure (default: true)

local child_options = {}

---@param value any
---@param n integer the argument's position
---@return string
local function check_text(value, n)
  local text = check.string("execute", value, n)
  if text:find("\0", 1, true) then
    check.bad_argument(n, "execute", "a command or a variable cannot contain a NUL byte")
  end
  return text
end

---@param command any
---@return string[] argv
function child_options.argv(command)
  local words, argv, bytes = type(command) == "string" and { "/bin/sh", "-c", command } or command, {}, 0
  if type(words) ~= "table" or words[1] == nil then
    check.bad_argument(1, "execute", check.expected("command (string, or nonempty array of arguments)", command))
  elseif type(command) == "string" and not command:find("%S") then -- The shell would report a success.
    check.bad_argument(1, "execute", "the command is empty")
  end
  for _ in next, words, nil do -- Visits as many positions as there are entries, so that a nil cannot cut the command.
    local word = check_text(words[#argv + 1], 1)
    argv[#argv + 1] = word
    bytes = bytes + #word:gsub("'", "'\\''") + 3
  end
  if bytes > COMMAND_BYTES_MAX then
    check.bad_argument(1, "execute", format("the quoted command has %d bytes (limit: %d); pass data with the option 'input'",
      bytes, COMMAND_BYTES_MAX))
  end
  return argv
end

---@param options any
---@return holdfast.ExecuteOptions
function child_options.check(options)
  if options ~= nil and type(options) ~= "table" then
    check.bad_argument(2, "execute", check.expected("options (table)", options))
  end
  options = options or {}
  check.fields("execute", options, 2, OPTION_TYPES)
  for name, value in next, options, nil do
    if type(value) ~= OPTION_TYPES[name] then
      check.bad_argument(2, "execute", name .. ": " .. check.expected(OPTION_TYPES[name], value))
    end
  end
  return options
end

--- The changes to the command's environment, as the supervisor reads them.
---@param own table<string, string|false> the variables that describe the hold; false removes a variable
---@param given? table the option `env`, which overrides them
---@return string
function child_options.environment(own, given)
  local entries = {}
  for name, value in next, given or {}, nil do
    if type(name) ~= "string" or not name:find("^[%a_][%w_]*$") then
      check.bad_argument(2, "execute", format("env: '%s' is not a valid name of a variable", tostring(name)))
    end
    entries[#entries + 1] = name .. "=" .. check_text(value, 2) .. "\0"
  end
  if #entries > VARIABLES_MAX then
    check.bad_argument(2, "execute", format("env: %d variables were given (limit: %d)", #entries, VARIABLES_MAX))
  end
  for name, value in next, own, nil do
    if not (given and given[name]) then
      entries[#entries + 1] = name .. (value and not value:find("\0", 1, true) and "=" .. value or "") .. "\0"
    end
  end
  return table.concat(entries)
end

return child_options
