--- state/session/options.lua - the options of `connect` and `configure`, and their environment variables.
local _ENV = require "state.runtime.standard"()
local core = require "state.transport"
local check = require "state.session.check"
local compat = require "state.runtime.compat"
local hosts = require "state.runtime.hosts"
local integers = require "state.runtime.integers"
local owners = require "state.session.owners"

local ipairs, next, type = ipairs, next, type
local floor, format, getenv = math.floor, string.format, os.getenv

local TIMEOUT_DEFAULT, SESSION_TTL_DEFAULT = 5, 10 -- Seconds.
local SECONDS_MAX = 24 * 3600
local DATABASES = 16
local NAME_BYTES_MAX = 255
local NAMESPACE_BYTES_MAX = floor(check.KEY_BYTES_MAX / 2)

---@class holdfast.Options
---@field nodes? string|string[] up to 16 `host:port` addresses, comma-separated in a string (default: `HOLDFAST_NODES`, or the [client profile](../guides/connecting.md#client-profiles))
---@field namespace? string a prefix for all keys and lock names; `""` for none (default: `HOLDFAST_NAMESPACE`)
---@field raise? boolean `false` returns a failure as `nil, message, code` instead of raising it (default: `HOLDFAST_RAISE`, or true)
---@field timeout? number seconds for one request, including retries but not a requested wait (default: `HOLDFAST_TIMEOUT`, or 5)
---@field session_ttl? number seconds without a renewal until the session expires, from 0.1 to 86,400 (default: `HOLDFAST_SESSION_TTL`, or 10)
---@field name? string the name that others see for a lock's holder, up to 255 bytes (default: `HOLDFAST_NAME`, or host name and process ID)
---@field event_loop? "cqueues"|"luv"|"nginx"|"haproxy"|false|fun(fd: integer?, seconds: number) makes calls in coroutines yield; see [Event loops](../guides/event-loops.md) (default: the loop of nginx or HAProxy inside those servers, otherwise none)
---@field database? integer the database, from 0 to 15 (default: `HOLDFAST_DATABASE`, or 0)
---@field user? string the user name (default: `HOLDFAST_USER`)
---@field password? string the password (default: `HOLDFAST_PASSWORD`, or the content of `HOLDFAST_PASSWORD_FILE`)
---@field ca? string the path of the CA certificate, which enables TLS (default: `HOLDFAST_CA`)
---@field cert? string the path of the client certificate (default: `HOLDFAST_CERT`)
---@field key? string the path of the client's private key (default: `HOLDFAST_KEY`, or the certificate file)

local TYPES = {
  nodes = "string",
  namespace = "string",
  raise = "boolean",
  timeout = "number",
  session_ttl = "number",
  name = "string",
  event_loop = "function",
  user = "string",
  password = "string",
  database = "number",
  ca = "string",
  cert = "string",
  key = "string",
}
local SECONDS_MIN = { timeout = 0.001, session_ttl = 0.1 }
local BYTES_MAX = { namespace = NAMESPACE_BYTES_MAX, name = NAME_BYTES_MAX }
local EVENT_LOOPS = { cqueues = true, luv = true, nginx = true, haproxy = true }
local CHANGES_ANY_TIME = { raise = true, timeout = true }

local SWITCHES = { ["true"] = true, yes = true, on = true, ["1"] = true, ["false"] = false, no = false, off = false, ["0"] = false }
local UNITS = { ms = 0.001, msec = 0.001, millisecond = 0.001, s = 1, sec = 1, second = 1, m = 60, min = 60, minute = 60,
  h = 3600, hr = 3600, hour = 3600, d = 86400, day = 86400 }

local options = {}

--- Without its event loop, the requests of a server would share their locks, and a lock could outlive its request.
---@param setting any the option event_loop
---@return holdfast.Loop?
local function event_loop_of(setting)
  if type(setting) == "function" then
    return require("state.loops.custom").new(setting)
  elseif setting == nil and hosts.server and not core.request then
    check.raise("in this server, holdfast needs its C module state.core; install the module for the server's version of Lua, "
      .. "and do not set HOLDFAST_TRANSPORT")
  end
  local name = setting == nil and hosts.server or setting
  return name and require("state.loops." .. name) or nil
end

---@param value any
---@return string? fault
local function event_loop_fault(value)
  if value ~= false and type(value) ~= "function" and not EVENT_LOOPS[value] then
    return check.invalid("'cqueues', 'luv', 'nginx', 'haproxy' or a function", value)
  elseif value and not core.request then
    return "an event loop needs the C module state.core, which this program has not loaded"
  elseif value == "nginx" and hosts.server ~= "nginx" then
    return "this program is not the HTTP server of nginx"
  elseif value == "haproxy" and hosts.server ~= "haproxy" then
    return "this program is not HAProxy"
  elseif value == false and hosts.server == "haproxy" then
    return "HAProxy's watchdog ends the process when a call blocks; omit this option"
  end
end

---@param name string
---@param value any
---@return string? fault
local function value_fault(name, value)
  if name == "event_loop" then
    return event_loop_fault(value)
  elseif type(value) ~= TYPES[name] then
    return check.expected(TYPES[name], value)
  elseif SECONDS_MIN[name] and not (value >= SECONDS_MIN[name] and value <= SECONDS_MAX) then
    return check.invalid(format("%s to %d seconds", name == "timeout" and "0.001" or "0.1", SECONDS_MAX), value)
  elseif BYTES_MAX[name] and #value > BYTES_MAX[name] then
    return format("at most %d bytes expected, got %d", BYTES_MAX[name], #value)
  elseif name == "name" and value:find("%z") then
    return "the name contains a NUL byte"
  elseif name == "database" and not (integers.whole(value) and value >= 0 and value < DATABASES) then
    return check.invalid("integer from 0 to 15", value)
  end
end

---@param name string
---@param text string
---@return any value nil if the text is invalid
---@return string what is expected
local function parse(name, text)
  local word = text:lower():match("^%s*(.-)%s*$")
  if name == "raise" then
    return SWITCHES[word], "true or false"
  elseif name == "name" then
    return text, "a name"
  end
  local seconds, terms = 0, word:match("^[%d.]*$") and word .. "s" or word
  local rest = terms:gsub("([%d.]+)%s*(%a+)%s*", function(digits, unit)
    local number, factor = compat.number(digits), UNITS[unit] or UNITS[unit:match("^(%a%a+)s$") or ""]
    seconds = seconds + (number or 0) * (factor or 0)
    return number and factor and "" or "?"
  end)
  return rest == "" and seconds or nil, "seconds, or a duration such as 500ms or 2m"
end

--- Raises an error for an invalid variable. The transport reads the variables of the other options.
---@param given table the options that override the environment
---@return table settings
local function with_environment(given)
  local settings = { namespace = getenv("HOLDFAST_NAMESPACE") }
  for _, name in ipairs({ "raise", "timeout", "session_ttl", "name" }) do
    local variable = "HOLDFAST_" .. name:upper()
    local text = getenv(variable) or ""
    if given[name] == nil and text ~= "" then
      local value, what = parse(name, text)
      local fault = value == nil and check.invalid(what, text) or value_fault(name, value)
      if fault then
        check.raise(variable .. ": " .. fault)
      end
      settings[name] = value
    end
  end
  for name, value in next, given, nil do
    settings[name] = value
  end
  return settings
end

--- Checks the argument of `connect` or `configure`.
---@param call string
---@param argument any
---@return table given a copy, in which `nodes` is a string
function options.check(call, argument)
  if argument ~= nil and type(argument) ~= "table" then
    check.bad_argument(1, call, check.expected("options (table)", argument))
  end
  local given = {}
  for name, value in pairs(argument or {}) do
    given[name] = name == "nodes" and type(value) == "table" and table.concat(value, ",") or value
    local fault = TYPES[name] and value_fault(name, given[name])
    if fault or not TYPES[name] then
      check.bad_argument(1, call, fault and name .. ": " .. fault or check.unknown_option(name, TYPES))
    end
  end
  event_loop_of(given.event_loop or false) -- Raises an error if the loop's library is missing.
  return given
end

---@param settings table
---@return table options for `core.open`
local function transport_options(settings)
  return {
    nodes = settings.nodes,
    user = settings.user,
    password = settings.password,
    database = settings.database and integers.whole(settings.database),
    ca = settings.ca,
    cert = settings.cert,
    key = settings.key,
    timeout_ms = floor((settings.timeout or 0) * 1000), -- 0: the default, which a slow name lookup extends.
    session_ttl_ms = floor((settings.session_ttl or SESSION_TTL_DEFAULT) * 1000),
    session_name = settings.name ~= "" and settings.name or nil,
  }
end

---@param conn table
---@param settings table
local function apply(conn, settings)
  conn.settings, conn.options = settings, transport_options(settings)
  conn.prefix = (settings.namespace or "") == "" and "" or settings.namespace .. ":"
  conn.timeout_ms = floor((settings.timeout or TIMEOUT_DEFAULT) * 1000)
  conn.raises, conn.event_loop = settings.raise ~= false, event_loop_of(settings.event_loop)
  if conn.event_loop then
    owners.follow_coroutines(conn)
  end
end

--- Creates the state of a client, which has no handle yet.
---@param given table
---@param into? table becomes the state, and loses its metatable (default: a new table)
---@return table conn
function options.conn_new(given, into)
  local settings = with_environment(given)
  local conn = setmetatable(into or {}, nil)
  owners.init(conn)
  apply(conn, settings)
  return conn
end

--- Opens a handle, which checks the node list and the files. Any other failure is left to the first request.
---@param call string
---@param settings table
---@return table? handle
function options.open(call, settings)
  local handle, message, code = core.open(transport_options(settings))
  if code == "refused" then
    check.bad_argument(1, call, message)
  end
  return handle or nil
end

--- Changes the options of a client. Changes nothing if it raises an error.
---@param conn table
---@param given table
function options.change(conn, given)
  local settings, needs_new_session = {}, nil
  for name in next, TYPES, nil do
    settings[name] = conn.settings[name]
    if given[name] ~= nil and given[name] ~= settings[name] then
      settings[name] = given[name]
      needs_new_session = needs_new_session or not CHANGES_ANY_TIME[name] and name
    end
  end
  if needs_new_session and owners.is_in_use(conn) then
    check.bad_argument(1, "configure", format("%s cannot change while the client has locks, ephemeral keys or calls in "
      .. "progress; configure the client first, or call close()", needs_new_session))
  elseif needs_new_session and not conn.closed then
    local handle = options.open("configure", settings)
    owners.close(conn)
    conn.main.handle = handle
  end
  apply(conn, settings)
  for _, handle in ipairs(owners.handles(conn)) do
    handle:set_timeout(conn.options.timeout_ms)
  end
end

return options
