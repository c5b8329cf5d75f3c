--- test_permits.lua - the client recognizes a different number of permits without reading the server's text.
local context = ...
local check, runtime = context.check, context.runtime
local fake = require "fake"

local REJECTION = "ERR any text"

-- The first `rejections` requests for a lock end in ERR. The other arguments are the results of LOCK INFO.
local function client_with(rejections, ...)
  local state, wire = fake.new()
  local info = runtime.pack(...)
  wire.requests = 0
  function wire.answer(_, verb)
    if verb == "INFO" then
      return runtime.unpack(info, 1, info.n)
    end
    wire.requests = wire.requests + 1
    if wire.requests <= rejections then
      return false, REJECTION, "protocol"
    end
    return true, 5
  end
  return state, wire
end

local function held_with(permits)
  return true, { "name", "s", "permits", permits, "holders", {}, "waiters", {} }
end

return {
  { "a different number of permits is refused", function()
    local text = "lock 's' is in use with another number of permits: 2 (requested: %d; a plain lock has 0)"
    local state, wire = client_with(math.huge, held_with(2))
    check.returns({ false, text:format(3), "refused" }, state.semaphore("s", 3).try_acquire())
    check.returns({ false, text:format(0), "refused" }, state.lock("s"))
    check.equal(wire.requests, 2)
    check.returns({ false, text:format(3), "refused" }, state.semaphore("s", 3).acquire(7))
    check.equal(wire.now_ms, 7000)
  end },
  { "acquire waits until the old number is out of use", function()
    check.truthy(client_with(20, held_with(0)).semaphore("s", 3).acquire())
  end },
  { "a lock that is freed or taken anew before LOCK INFO is requested again", function()
    check.truthy(client_with(2, true, nil).semaphore("s", 3).try_acquire())
    check.truthy(client_with(2, held_with(3)).semaphore("s", 3).try_acquire())
  end },
  { "a user who may not run LOCK INFO still waits", function()
    local state = client_with(20, false, "NOPERM any text", "denied")
    check.returns({ false, REJECTION, "refused" }, state.semaphore("s", 3).try_acquire())
    check.truthy(state.semaphore("s", 3).acquire())
  end },
  { "any other ERR is returned without waiting for the timeout", function()
    local state, wire = client_with(math.huge, true, nil)
    check.returns({ false, REJECTION, "protocol" }, state.semaphore("s", 3).acquire(600))
    check.truthy(wire.now_ms <= 100)
    state = client_with(math.huge, false, "ERR unknown command", "protocol")
    check.returns({ false, REJECTION, "protocol" }, state.try_lock("s"))
  end },
  { "an outage during LOCK INFO is reported", function()
    local state = client_with(1, false, "no leader", "unavailable")
    check.returns({ false, "no leader", "unavailable" }, state.semaphore("s", 3).acquire())
  end },
}
