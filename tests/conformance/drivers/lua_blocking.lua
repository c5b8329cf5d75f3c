-- The driver for a Lua program without an event loop. It serves one actor, and SIGINT cancels a wait.
local steps = require "steps"

local actor = { locks = {}, losses = {} }

-- gopher-lua returns a long line in pieces. A request ends with its options.
local function read_line()
  local line = io.read()
  while line and line:sub(-2) ~= "}}" do
    line = line .. assert(io.read())
  end
  return line
end

function actor.receive()
  for line in read_line do
    local request = steps.decode(line)
    if request.actor ~= "" then
      actor.name = request.actor
      return request
    end
    steps.manage(request)
  end
end

steps.serve(actor)
