--- state/errors.lua - errors that the library must not swallow, and cleanup when an error passes through it.
--
-- On Ctrl-C the Lua interpreter raises "interrupted!" at the next instruction, in the caller's code or in ours. Every
-- pcall in this library must therefore raise that error again, and code that holds a lock must expect an error anywhere.
local commands = require "state.commands"

local error, pcall, setmetatable, type = error, pcall, setmetatable, type
local find = string.find
local pack, unpack = table.pack, table.unpack
local running = coroutine and coroutine.running
local gethook = debug and debug.gethook
local main_thread = running and gethook and debug.getregistry and debug.getregistry()[1]

-- The interpreter gives this error no code. It may have a position before it, or a traceback after it.
local function is_interrupt(err)
  return type(err) == "string" and find(": " .. err .. "\n", ": interrupted!\n", 1, true) ~= nil
end

-- The interpreter raises its error from a hook on the main thread, so a coroutine runs on after Ctrl-C. This function
-- raises the error in the coroutine if that hook is set.
local function raise_pending_interrupt()
  if main_thread and running() ~= main_thread then
    local hook, mask, count = gethook(main_thread)
    if hook == "external hook" and count == 1 and find(mask, "^cr") then
      error("interrupted!", 0)
    end
  end
end

-- Returns table.pack(pcall(fn, ...)), but raises an interrupt again. An interrupted os.execute() counts even if fn
-- caught the error. The results of fn are checked too, because fn may have called a saved copy of os.execute.
local function try(fn, ...)
  local watch <close> = commands.watch()
  local results = pack(pcall(fn, ...))
  if not results[1] and is_interrupt(results[2]) then
    commands.mark_interrupted()
    error(results[2], 0)
  elseif watch.interrupted or results.n == 4 and commands.was_interrupted(unpack(results, 2, 4)) then
    commands.mark_interrupted()
    error("interrupted!", 0)
  end
  raise_pending_interrupt()
  return results
end

local function pass_on(ok, ...)
  if not ok then
    error((...), 0)
  end
  return ...
end

-- Calls fn. If fn raises an error, its to-be-closed variables are closed even in a coroutine that dies of the error.
local function unwinding(fn, ...)
  return pass_on(pcall(fn, ...))
end

local on_error_meta = {
  __close = function(guard, err)
    if err ~= nil then
      guard.cleanup(err)
    end
  end,
}

-- `local _ <close> = on_error(cleanup)` calls cleanup(err) if an error leaves the block.
local function on_error(cleanup)
  return setmetatable({ cleanup = cleanup }, on_error_meta)
end

return {
  is_interrupt = is_interrupt,
  try = try,
  unwinding = unwinding,
  on_error = on_error,
  raise_pending_interrupt = raise_pending_interrupt,
}
