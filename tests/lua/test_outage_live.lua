--- test_outage_live.lua - no function of the client or of its objects hides an outage, in any mode. See outage_walk.lua.
local context = ...
local check = context.check
local programs = require "programs"

local tests, add = programs.tests(context, "outage")
local start = programs.of(context, context.here)

for _, mode in ipairs({ "default", "returning", "as_state", "adopt" }) do
  add("every function reports an outage in the mode " .. mode, function(_, namespace)
    check.equal(programs.finish(start(namespace, "HOLDFAST_TIMEOUT=60", "outage_walk", mode)), "")
  end)
end

return tests
