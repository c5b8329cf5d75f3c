-- Translates steps to calls of the Lua client. lua_blocking.lua and lua_loop.lua deliver the requests.
local state = require "holdfast"
local programs = require "programs"
local codec = require "state.transport" -- Only for the JSON of requests and replies.

local unpack = table.unpack or unpack -- luacheck: ignore 113
local RAISED = "the case raises this error"

local steps = {}
local client

function steps.decode(line)
  local request = assert(codec.decode(line, "json"))
  request.n = #request.arguments
  for i = 1, request.n do
    if request.arguments[i] == state.null then
      request.arguments[i] = nil
    end
  end
  return request
end

function steps.send(actor, reply)
  reply.actor = actor
  io.write((assert(codec.encode(reply))), "\n")
  io.flush()
end

local function results(...)
  return { results = state.array({ ... }) }
end

local function failure(err)
  if type(err) == "table" then
    local is_raised = type(err.cause) == "string" and err.cause:find(RAISED, 1, true)
    return { error = { is_raised and "raised" or err.code }, message = tostring(err) }
  end
  return err:find("interrupted!", 1, true) and { error = { "canceled" }, message = err } or { crash = err }
end

-- Each function gets the actor, the options and the arguments, and returns the reply.
local calls = {}

function calls.lock(actor, options, name)
  local _, lock
  if options.permits then
    _, lock = client.semaphore(name, options.permits[2]).acquire({ wait = options.wait }, options.permits[1])
  else
    _, lock = client.lock(name, options)
  end
  actor.locks[name] = lock
  return results(lock.token)
end

function calls.enter(actor, options, name)
  client.with_lock(name, function(lock)
    actor.locks[name] = lock
    steps.send(actor.name, results(lock.token))
    return steps.serve(actor)
  end, options)
  return results()
end

function calls.once(actor, options, key)
  return results(client.once(key, function()
    steps.send(actor.name, results("running"))
    return steps.serve(actor)
  end, options))
end

function calls.step(actor, _, name)
  local workflow = client.define_workflow("steps", function(w)
    w.lock(name)
    w.step("serve", function()
      steps.send(actor.name, results("running"))
      return steps.serve(actor)
    end)
  end)
  workflow.start()
  client.work({ workflow }, { limit = 1 })
  return results()
end

-- The command itself replies, so the case knows that it has started.
function calls.execute(actor, _, name)
  local reply = codec.encode({ actor = actor.name, results = { "running" } })
  local ok, err = pcall(actor.locks[name].execute, { "sh", "-c", 'echo "$0"; exec sleep 600', reply })
  steps.serve(actor)
  return ok and results() or failure(err)
end

function calls.release(actor, _, name)
  assert(actor.locks[name].release())
  return results()
end

function calls.extend(actor, _, name, ttl)
  assert(actor.locks[name].extend(ttl))
  return results()
end

function calls.alive(actor, _, name)
  return results(actor.locks[name].alive())
end

function calls.on_lost(actor, _, name)
  actor.locks[name].on_lost(function()
    actor.losses[#actor.losses + 1] = name
  end)
  return results()
end

function calls.losses(actor)
  if not actor.has_event_loop then
    client.sleep(0.01) -- Nothing else can run the callbacks.
  end
  return results(unpack(actor.losses))
end

function calls.wait_lost(actor, _, name)
  assert(actor.locks[name].wait_lost())
  return results()
end

function calls.unlock(_, options, name)
  return results((client.unlock(name, options)))
end

function calls.get(_, _, key)
  local value = client.get(key)
  return results(value == nil and state.null or value)
end

function calls.version(_, _, key)
  local _, version = client.get_with_version(key)
  return results(version)
end

function calls.set(_, options, key, value)
  local is_stored, message, code = client.set(key, value, options)
  return is_stored and results() or { error = { code }, message = message }
end

function calls.delete(_, options, key)
  local _, existed = client.delete(key, options)
  return results(existed)
end

function calls.increment(_, options, key, by)
  return results((client.increment(key, by, options)))
end

function calls.compare_swap(_, options, key, old, new)
  return results((client.compare_swap(key, old, new, options)))
end

function calls.get_ttl(_, _, key)
  return results((client.get_ttl(key)))
end

function calls.set_ttl(_, options, key, ttl)
  return results((client.set_ttl(key, ttl, options)))
end

function calls.ephemeral(actor, _, key)
  return calls.set(actor, { ephemeral = true }, key, 1)
end

function calls.command(_, _, name, key)
  client.command(name, client.key(key))
  return results()
end

function calls.put(_, _, queue)
  client.queue(queue).put("payload")
  return results()
end

function calls.start(_, options, workflow)
  client.define_workflow(workflow).start(options.id)
  return results()
end

function calls.work(actor, options, program)
  local function between_steps()
    steps.send(actor.name, results("running"))
    local write = steps.serve(actor)
    pcall(calls[write[1]], actor, {}, unpack(write, 2))
  end
  local hosts = client.queue("hosts")
  local flow = client.define_workflow("flow", function(w)
    programs[program](w, { client = client, hosts = hosts, between_steps = between_steps })
  end)
  local function count(job)
    client.increment(job.payload.counter)
  end
  client.work({ flow, { hosts, count } }, options)
  return results()
end

function calls.rate_limit(_, options, key, limit, window)
  return results(client.rate_limit(key, limit, window, options))
end

--- Handles `connect` and `close`, which belong to no actor.
function steps.manage(request, event_loop)
  if request.call == "connect" then
    request.options.event_loop = event_loop
    request.options.raise = true -- Not the default in a client of 0.6, which HOLDFAST_CLIENT may choose.
    client = state.connect(request.options)
  else
    pcall(client.close) -- A case may end with a lost lock.
  end
  steps.send("", results())
end

--- Handles an actor's requests until its block or its input ends, and returns the block's result.
---@param actor { name: string, locks: table, losses: string[], has_event_loop: boolean?, receive: fun(): table? }
function steps.serve(actor)
  for request in actor.receive do
    if request.call == "raise" then
      error(RAISED)
    elseif request.call == "leave" or request.call == "return" then
      return request.n == 0 or request.arguments[1]
    end
    request.options.lock = request.options.lock and actor.locks[request.options.lock]
    local ok, reply = pcall(calls[request.call], actor, request.options, unpack(request.arguments, 1, request.n))
    steps.send(actor.name, ok and reply or failure(reply))
  end
end

return steps
