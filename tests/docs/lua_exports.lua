--- lua_exports.lua - prints the name of every function that the Lua client exports, for lua_page.py.
-- The client runs over the fake cluster of tests/lua. Add each new kind of object to OBJECTS.
local state, wire = require("fake").new()

function wire.answer(command)
  if command == "QUEUE" then
    return true, { "id", "1", "token", 1, "payload", "", "type", "raw" }
  elseif command == "WORKFLOW" then
    return true, { "state", "running", "token", 1, "position", 1 }
  end
  return true, 1 -- Grants the lock below.
end

local OBJECTS = {
  state = state,
  lock = state.hold("name"),
  tx = select(2, state.transaction(function(tx) return tx end)),
  semaphore = state.semaphore("name", 1),
  election = state.election("name"),
  latch = state.latch("name", 1),
  barrier = state.barrier("name", 1),
  circuit = state.circuit("name"),
  queue = state.queue("name"),
  job = state.queue("name").take(),
  batch = state.queue("name").batch("name"),
  schedule = state.schedule("name"),
  workflow = state.define_workflow("name"),
  control = state.workflow_control("name"),
}

assert(state.workflow("name", function(w)
  w.step("name", function(step)
    OBJECTS.w, OBJECTS.step = w, step
  end)
end))

assert(OBJECTS.job.complete) -- A job gets its functions when the first one is used.

for object_name, object in pairs(OBJECTS) do
  for name, value in pairs(object) do
    if type(value) == "function" then
      print(object_name .. "." .. name)
    end
  end
end
