--- state/transport/bridge.lua - the transport for hosts that cannot load `state.core`. It has the same interface, except
--- for event loops, and needs only the `io` library and the `holdfast` program. Loading it starts no process.
local _ENV = require "state.runtime.standard"()
local clock = require "state.transport.clock"
local codec = require "state.transport.codec"
local handle = require "state.transport.handle"
local modules = require "state.runtime.modules"

local OPTIONS = { "nodes", "user", "password", "database", "ca", "cert", "key", "timeout_ms", "session_ttl_ms", "session_name" }

---@param name string
---@return string? value nil if the variable is empty
local function variable(name)
  local value = os.getenv(name)
  return value ~= "" and value or nil
end

--- gopher-lua's os.getenv returns nil for an empty variable, but an empty HOLDFAST_CA must be an error, as it is for
--- every other client. Otherwise a mistake in a deployment would turn TLS off.
---@return string?
local function ca_variable()
  local value = os.getenv("HOLDFAST_CA")
  local file = not value and io and io.open and io.open("/proc/self/environ", "rb")
  if not file then
    return value
  end
  local environment = "\0" .. (file:read("*a") or "")
  file:close()
  return environment:find("\0HOLDFAST_CA=\0", 1, true) and "" or nil
end

--- The bridge is shared by Lua states and ignores its own environment, so this function applies the variables by the
--- rules of node/client.
---@param options table
---@return table<string, string|number>
local function settings_from(options)
  local settings = {
    nodes = variable("HOLDFAST_NODES"),
    user = variable("HOLDFAST_USER"),
    password = variable("HOLDFAST_PASSWORD"),
    password_file = variable("HOLDFAST_PASSWORD_FILE"),
    database = variable("HOLDFAST_DATABASE"),
    profile = variable("HOLDFAST_PROFILE"),
    home = variable("HOME") or "",
    config_home = variable("XDG_CONFIG_HOME") or "",
    ca = ca_variable(),
    cert = os.getenv("HOLDFAST_CERT"),
  }
  settings.key = (options.cert or settings.cert) and os.getenv("HOLDFAST_KEY") or nil
  for _, name in ipairs(OPTIONS) do
    settings[name] = options[name] or settings[name]
  end
  return settings
end

local core = {
  name = "bridge",
  null = codec.null,
  encode = codec.encode,
  decode = codec.decode,
  list = codec.list,
  now_ms = clock.now_ms,
  recent_ms = clock.recent_ms,
  sleep = clock.sleep,
  pause = clock.pause,
  random = clock.random,
}

--- Checks the options, and does not connect to the cluster yet.
---@param options table
---@param is_extra boolean? share the last good configuration of an open handle with the same options
---@return holdfast.BridgeHandle|false handle
---@return string? message
---@return holdfast.Code? code "refused" for a wrong option, "unavailable" if the bridge cannot start
function core.open(options, is_extra)
  local settings = settings_from(options)
  if is_extra then
    settings.extra = "yes"
  end
  if modules.ARE_PER_STATE and require("state.runtime.task_states").IS_TASK then
    settings.task = "yes"
  end
  return handle.open(settings)
end

--- This transport takes big integers from `state.runtime.integers` itself.
function core.use_big_integers() end

return core
