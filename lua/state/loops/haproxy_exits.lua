--- state/loops/haproxy_exits.lua - the errors with which HAProxy ends a coroutine: txn:done, core.done and a timeout.
--
-- HAProxy can crash if a coroutine catches such an error and then yields or returns. The client therefore raises the
-- error again wherever it would do either.
local _ENV = require "state.runtime.standard"()

local haproxy, txn_class = rawget(_G, "core"), debug.getregistry().TXN
local running, sethook = coroutine.running, debug.sethook

local IS_TIMEOUT = { ["execution timeout"] = true, ["burst timeout"] = true } -- HAProxy gives these errors no code.

local exit_of = setmetatable({}, { __mode = "k" }) -- By coroutine: the value that `done` has raised, in a list.

---@param done function
---@param checks_arguments boolean a string that `done` raises is then an ordinary error
---@return function
local function wrap(done, checks_arguments)
  return function(...)
    sethook() -- HAProxy's hook forces yields. HAProxy sets it again whenever it resumes a coroutine.
    local has_returned, value = pcall(done, ...)
    if not has_returned then
      exit_of[running()] = not (checks_arguments and type(value) == "string") and { value } or nil
      error(value, 0)
    end
  end
end

haproxy.done = wrap(haproxy.done, false)
txn_class.__index.done = wrap(txn_class.__index.done, true)

--- Raises HAProxy's error again if the running coroutine has called `done`, or if `err` is a timeout. The error is then
--- raised at every call and return, so that no code after a pcall runs. Cleanups would yield, so the janitor runs them.
---@param err any the error that the client has caught, if any
local function pass_on(err)
  local exit = exit_of[running()] or IS_TIMEOUT[err] and { err }
  if exit then
    sethook(function() error(exit[1], 0) end, "cr")
    error(exit[1], 0)
  end
end

return { pass_on = pass_on }
