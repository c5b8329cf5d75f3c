--- state/transport.lua - chooses how the client reaches the cluster: through the C module `state.core` if it loads, and
--- otherwise through a `holdfast bridge` process. Both have the same interface.
local _ENV = require "state.runtime.standard"()
local integers = require "state.runtime.integers"

---@return table core
---@return any? path Lua 5.4 also returns where it found the module
local function choose()
  local wanted = os.getenv("HOLDFAST_TRANSPORT") or ""
  if wanted == "native" then
    return require "state.core"
  elseif wanted == "" then
    -- In gopher-lua, an error under pcall would detach the program's closures from its local variables.
    local is_loaded, native = xpcall(function()
      local core = require "state.core"
      return core
    end, tostring)
    if is_loaded then
      return native
    end
  elseif wanted ~= "bridge" then
    error(string.format("HOLDFAST_TRANSPORT: 'native' or 'bridge' expected, got '%s'", wanted), 0)
  end
  return require "state.transport.bridge"
end

local core = choose()
if not integers.ARE_NATIVE then
  core.use_big_integers(integers.meta)
end
return core
