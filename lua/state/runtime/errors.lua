--- state/runtime/errors.lua - errors that the library must not swallow, and cleanup when an error passes through it.
--
-- On Ctrl-C the Lua interpreter raises "interrupted!" at the next instruction, in the caller's code or in ours. Every
-- pcall in this library must therefore raise that error again, and code that holds a lock must expect an error anywhere.
local _ENV = require "state.runtime.standard"()
local commands = require "state.runtime.commands"
local compat = require "state.runtime.compat"
local raising = require "state.runtime.raising"
local reasons = require "state.runtime.reasons"
local threads = require "state.runtime.threads"

local error, type = error, type
local find = string.find
local pack, unpack = compat.pack, compat.unpack
local running = coroutine and coroutine.running
local gethook = debug and debug.gethook
local main_thread = running and gethook and debug.getregistry and debug.getregistry()[1]

local FUNCTION_FAILED = "Function execution failed: "

local pass_on_exit ---@type fun(err: any)?

--- For a host that ends a coroutine by raising an error.
---@param pass_on fun(err: any) runs after each function of the user, and raises the host's error again if there was one
local function use_host(pass_on)
  pass_on_exit = pass_on
end

-- The interpreter gives this error no code. It may have a position before it, or a traceback after it.
local function is_interrupt(err)
  return type(err) == "string" and find(": " .. err .. "\n", ": interrupted!\n", 1, true) ~= nil
end

--- luaposix sets the same kind of hook for any signal that it handles. The C module can run the hook to find out which it
--- is. Otherwise /proc shows it: at Ctrl-C the interpreter removes its handler of SIGINT, the second bit of SigCgt.
---@return boolean
local function is_hook_of_ctrl_c()
  local native = package and package.loaded["state.core"]
  if native then
    return native.is_interrupted()
  end
  local file = io and io.open("/proc/self/status")
  local digit = file and (file:read("*a") or ""):match("SigCgt:%s*%x*(%x)")
  if file then
    file:close()
  end
  return not digit or tonumber(digit, 16) % 4 < 2
end

-- The interpreter raises its error from a hook on the main thread, so a coroutine runs on after Ctrl-C. This function
-- raises the error in the coroutine if that hook is set.
local function raise_pending_interrupt()
  if type(main_thread) == "thread" and running() ~= main_thread then
    local hook, mask, count = gethook(main_thread)
    if hook == "external hook" and count == 1 and find(mask, "^cr") and is_hook_of_ctrl_c() then
      error("interrupted!", 0)
    end
  end
end

--- Calls `body`. If it raises an error, calls `cleanup(err)` and raises the error again. If `coroutine.close` ends the
--- coroutine inside `body`, calls `cleanup()`.
---@param body fun(): ...
---@param cleanup fun(err: any)
---@return any ... the results of body
local function protect(body, cleanup)
  local outcome = threads.call(body, cleanup)
  if not outcome[1] then
    cleanup(outcome[2])
    raising.throw(outcome[2])
  end
  return unpack(outcome, 2, outcome.n)
end

--- As `protect`, but also calls `cleanup()` after `body` has returned.
---@param body fun(): ...
---@param cleanup fun(err: any)
---@return any ... the results of body
local function finally(body, cleanup)
  local results = pack(protect(body, cleanup))
  cleanup()
  return unpack(results, 1, results.n)
end

-- Calls a user's function and returns a holdfast.Outcome, but raises an interrupt again. An interrupted os.execute()
-- counts even if fn caught the error. The results of fn are checked too, because fn may have called a saved copy of
-- os.execute.
local function try(fn, ...)
  local watch = commands.watch()
  local outcome = threads.call(fn, watch.thread and function()
    commands.unwatch(watch)
  end, ...)
  commands.unwatch(watch)
  if pass_on_exit then
    pass_on_exit(not outcome[1] and outcome[2])
  end
  if not outcome[1] and is_interrupt(outcome[2]) then
    commands.mark_interrupted()
    error(outcome[2], 0)
  elseif watch.interrupted or outcome.n == 4 and commands.was_interrupted(unpack(outcome, 2, 4)) then
    commands.mark_interrupted()
    error("interrupted!", 0)
  elseif watch.thread then
    raise_pending_interrupt()
  end
  outcome.watch = watch
  return outcome
end

--- The message for the error of a user's function.
---@param outcome holdfast.Outcome
---@return string
local function describe(outcome)
  return FUNCTION_FAILED .. reasons.of_error(outcome[2])
end

--- Fails a call whose function has raised an error. The error object has the function's traceback. An error object that the
--- function raised keeps its code.
---@param conn table
---@param outcome holdfast.Outcome
---@return nil
---@return string message
---@return holdfast.Code code
---@return any cause
local function failure(conn, outcome)
  if conn.raises and raising.is_error(outcome[2]) then
    raising.throw(outcome[2])
  elseif conn.raises then
    local err = raising.new("failed", describe(outcome), outcome.traceback)
    err.cause = outcome[2]
    raising.throw(err)
  end
  return nil, describe(outcome), "failed", outcome[2]
end

return {
  use_host = use_host,
  is_interrupt = is_interrupt,
  protect = protect,
  finally = finally,
  try = try,
  describe = describe,
  failure = failure,
  raise_pending_interrupt = raise_pending_interrupt,
}
