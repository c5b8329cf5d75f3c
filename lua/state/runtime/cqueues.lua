--- state/runtime/cqueues.lua - `event_loop = "cqueues"`.
local _ENV = require "state.runtime.standard"()
local cqueues = require "cqueues"

---@param fd? integer
---@param seconds number
return function(fd, seconds)
  if fd then
    cqueues.poll({ pollfd = fd, events = "r" }, seconds)
  else
    cqueues.sleep(seconds)
  end
end
