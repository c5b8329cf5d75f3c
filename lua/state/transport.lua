--- state/transport.lua - chooses how the client reaches the cluster: through the C module `state.core` if it loads, and
--- otherwise through a `holdfast bridge` process. Both have the same interface.
local _ENV = require "state.runtime.standard"()
local compat = require "state.runtime.compat"
local integers = require "state.runtime.integers"

---@return table core
---@return any? path Lua 5.4 also returns where it found the module
local function choose()
  local wanted = os.getenv("HOLDFAST_TRANSPORT") or ""
  if wanted == "native" or wanted == "" and not compat.IS_GOPHER_LUA then
    local is_loaded, native = pcall(require, "state.core")
    if is_loaded then
      return native
    elseif wanted == "native" then
      error("HOLDFAST_TRANSPORT is 'native', but the C module state.core cannot be loaded; "
        .. "set LUA_CPATH to a build for this version of Lua, or unset HOLDFAST_TRANSPORT: " .. tostring(native), 0)
    end
  elseif wanted ~= "" and wanted ~= "bridge" then
    error(string.format("HOLDFAST_TRANSPORT: 'native' or 'bridge' expected, got '%s'", wanted), 0)
  end
  return require "state.transport.bridge"
end

local core = choose()
if not integers.ARE_NATIVE then
  core.use_big_integers(integers.meta)
end
return core
