-- The driver for Lua with an event loop. Each actor is a coroutine, and coroutine.close cancels a wait.
local uv = require "luv"
local steps = require "steps"

local coroutines, input, unread = {}, uv.new_pipe(), ""

local function start(name)
  local thread = coroutine.create(steps.serve)
  assert(coroutine.resume(thread, { name = name, locks = {}, receive = function() return coroutine.yield() end }))
  return thread
end

local function handle(request)
  local name = request.actor
  if name == "" then
    steps.manage(request, "luv")
    coroutines = {}
  elseif request.call == "cancel" then
    assert(coroutine.close(coroutines[name]))
    coroutines[name] = nil
    steps.send(name, { error = { "canceled" } })
  else
    coroutines[name] = coroutines[name] or start(name)
    assert(coroutine.resume(coroutines[name], request))
  end
end

input:open(0)
input:read_start(function(_, data)
  if not data then
    return input:close()
  end
  local text = unread .. data
  local lines = text:match("^.*\n") or ""
  unread = text:sub(#lines + 1)
  for line in lines:gmatch("[^\n]+") do
    handle(steps.decode(line))
  end
end)
uv.run()
