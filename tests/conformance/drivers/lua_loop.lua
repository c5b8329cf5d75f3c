-- The driver for Lua with an event loop. Each actor is a coroutine, and coroutine.close cancels a wait.
local uv = require "luv"
local steps = require "steps"

local actors, input, unread = {}, uv.new_pipe(), ""

local function start(name)
  local actor = { name = name, locks = {}, losses = {}, has_event_loop = true, inbox = {} }
  function actor.receive()
    if not actor.inbox[1] then
      actor.is_idle = true
      coroutine.yield()
    end
    return table.remove(actor.inbox, 1)
  end
  actor.thread = coroutine.create(steps.serve)
  assert(coroutine.resume(actor.thread, actor))
  return actor
end

--- A request may arrive while the actor is inside a call, as `leave` does during `execute`.
local function deliver(actor, request)
  table.insert(actor.inbox, request)
  if actor.is_idle then
    actor.is_idle = false
    assert(coroutine.resume(actor.thread))
  end
end

local function handle(request)
  local name = request.actor
  if name == "" then
    steps.manage(request, "luv")
    actors = {}
  elseif request.call == "cancel" then
    assert(coroutine.close(actors[name].thread))
    actors[name] = nil
    steps.send(name, { error = { "canceled" } })
  else
    actors[name] = actors[name] or start(name)
    deliver(actors[name], request)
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
