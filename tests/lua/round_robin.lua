--- round_robin.lua - a minimal event loop, for tests of coroutines that must not depend on cqueues or luv.
local core = require "state.transport"

local round_robin = {}

-- The option `event_loop`. A wait may end early, so the loop ignores the descriptor.
function round_robin.wait()
  coroutine.yield()
end

-- Resumes the coroutines in turn until `is_done()` is true or all have ended.
function round_robin.resume(threads, is_done)
  local stop = os.time() + 120
  repeat
    local is_running = false
    for _, thread in ipairs(threads) do
      if coroutine.status(thread) == "suspended" then
        local ok, err = coroutine.resume(thread)
        assert(ok, tostring(err))
        is_running = true
      end
    end
    assert(os.time() < stop, "the coroutines are stuck")
    core.sleep(1)
  until not is_running or is_done and is_done()
end

-- Runs fn(1) to fn(n), each in a coroutine.
function round_robin.run(n, fn)
  local threads = {}
  for i = 1, n do
    threads[i] = coroutine.create(function() fn(i) end)
  end
  round_robin.resume(threads)
end

return round_robin
