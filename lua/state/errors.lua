--- state/errors.lua - errors that the library must not swallow, and cleanup when an error passes through it.
--
-- On Ctrl-C the Lua interpreter raises "interrupted!" at the next instruction, in the caller's code or in ours. Every
-- pcall in this library must therefore raise that error again, and code that holds a lock must expect an error anywhere.
local error, pcall, setmetatable, type = error, pcall, setmetatable, type
local find = string.find
local pack = table.pack

local SIGINT = 2

-- The interpreter gives this error no code. It may have a position before it, or a traceback after it.
local function is_interrupt(err)
  return type(err) == "string" and find(": " .. err .. "\n", ": interrupted!\n", 1, true) ~= nil
end

-- Returns table.pack(pcall(fn, ...)), but raises an interrupt again. During os.execute() only the child process gets
-- Ctrl-C, so a function that returns the results of such a call counts as interrupted too.
local function try(fn, ...)
  local results = pack(pcall(fn, ...))
  if not results[1] and is_interrupt(results[2]) then
    error(results[2], 0)
  elseif results.n == 4 and results[2] == nil and results[3] == "signal" and results[4] == SIGINT then
    error("interrupted!", 0)
  end
  return results
end

local on_error_meta = {
  __close = function(guard, err)
    if err ~= nil then
      guard.cleanup()
    end
  end,
}

-- `local _ <close> = on_error(cleanup)` calls cleanup() if an error leaves the block.
local function on_error(cleanup)
  return setmetatable({ cleanup = cleanup }, on_error_meta)
end

return { try = try, on_error = on_error }
