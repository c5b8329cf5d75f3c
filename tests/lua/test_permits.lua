--- test_permits.lua - what the client does when a lock is in use with a different number of permits.
local context = ...
local check = context.check
local fake = require "fake"

local OTHER_PERMITS = "LOCKPERMITS any text"

-- The first `rejections` requests for a lock fail with this message and code.
local function client_with(rejections, message, code)
  local state, wire = fake.new()
  function wire.answer()
    if #wire.calls <= rejections then
      return false, message, code
    end
    return true, 5
  end
  return state, wire
end

return {
  { "a different number of permits is refused", function()
    local state, wire = client_with(math.huge, OTHER_PERMITS, "refused")
    check.returns({ false, OTHER_PERMITS, "refused" }, state.semaphore("s", 3).try_acquire())
    check.returns({ nil, OTHER_PERMITS, "refused", n = 3 }, state.lock("s"))
    check.equal(#wire.calls, 2)
    check.returns({ nil, OTHER_PERMITS, "refused", n = 3 }, state.semaphore("s", 3).acquire(7))
    check.equal(wire.now_ms, 7000)
  end },
  { "acquire waits until the old number is out of use", function()
    check.truthy(client_with(20, OTHER_PERMITS, "refused").semaphore("s", 3).acquire())
  end },
  { "any other rejection is returned without waiting for the timeout", function()
    for message, code in pairs({ ["ERR any text"] = "protocol", ["LOCKLIMIT any text"] = "refused" }) do
      local state, wire = client_with(math.huge, message, code)
      check.returns({ nil, message, code, n = 3 }, state.semaphore("s", 3).acquire(600))
      check.equal(wire.now_ms, 0)
    end
  end },
}
