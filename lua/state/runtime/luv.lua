--- state/runtime/luv.lua - `event_loop = "luv"`.
local _ENV = require "state.runtime.standard"()
local uv = require "luv"

local polls = {} -- By descriptor, because libuv allows only one poll handle for each.
local timer_of = {} -- By poll handle: the timer of the latest wait. The timer of a closed coroutine can outlive its wait.

---@param fd? integer
---@param seconds number
return function(fd, seconds)
  local thread, timer = coroutine.running(), uv.new_timer()
  local poll = fd and (polls[fd] or assert(uv.new_poll(fd)))

  local function stop()
    timer:close()
    if poll and timer_of[poll] == timer then
      timer_of[poll] = nil
      poll:stop()
    end
  end

  local function wake()
    stop()
    if coroutine.status(thread) == "suspended" then -- The program may have closed the coroutine.
      local ok, err = coroutine.resume(thread)
      if not ok then
        error(debug.traceback(thread, tostring(err)), 0)
      end
    end
  end

  uv.update_time()
  timer:start(math.ceil(seconds * 1000), 0, wake)
  if fd and poll then
    polls[fd], timer_of[poll] = poll, timer
    poll:start("r", wake)
  end
  coroutine.yield()
  if not timer:is_closing() then -- The program has resumed the coroutine itself.
    stop()
  end
end
