-- Translates steps to calls of the Lua client. lua_blocking.lua and lua_loop.lua deliver the requests.
local state = require "holdfast"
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

local function failure(message, code)
  local is_raised = not code and tostring(message):find(RAISED, 1, true)
  return { error = { is_raised and "raised" or code or "no code" }, message = tostring(message) }
end

-- The following functions convert the client's ways to return a result.

local function done(ok, message, code)
  return ok and results() or failure(message, code)
end

local function yes_or_no(is_so, message, code)
  return code and failure(message, code) or results(is_so)
end

local function value_or_null(value, message, code)
  return yes_or_no(value == nil and state.null or value, message, code)
end

-- Each function gets the actor, the options and the arguments, and returns the reply.
local calls = {}

function calls.lock(actor, options, name)
  local ok, lock, code
  if options.permits then
    ok, lock, code = client.semaphore(name, options.permits[2]).acquire({ wait = options.wait }, options.permits[1])
  else
    ok, lock, code = client.lock(name, options)
  end
  if not ok then
    return failure(lock, code)
  end
  actor.locks[name] = lock
  return results(lock.token)
end

function calls.enter(actor, options, name)
  return done(client.with_lock(name, function(lock)
    actor.locks[name] = lock
    steps.send(actor.name, results(lock.token))
    return steps.serve(actor)
  end, options))
end

function calls.once(actor, options, key)
  local value, ran, code = client.once(key, function()
    steps.send(actor.name, results("running"))
    return steps.serve(actor)
  end, options)
  return value == nil and failure(ran, code) or results(value, ran)
end

function calls.release(actor, _, name)
  return done(actor.locks[name].release())
end

function calls.extend(actor, _, name, ttl)
  return done(actor.locks[name].extend(ttl))
end

function calls.alive(actor, _, name)
  return results(actor.locks[name].alive())
end

function calls.unlock(_, options, name)
  return yes_or_no(client.unlock(name, options))
end

function calls.get(_, _, key)
  return value_or_null(client.get(key))
end

function calls.version(_, _, key)
  local value, version, code = client.get_with_version(key)
  return value == nil and failure(version, code) or results(version)
end

function calls.set(_, options, key, value)
  return done(client.set(key, value, options))
end

function calls.delete(_, options, key)
  local ok, existed, code = client.delete(key, options)
  return ok and results(existed) or failure(existed, code)
end

function calls.increment(_, options, key, by)
  return value_or_null(client.increment(key, by, options))
end

function calls.compare_swap(_, options, key, old, new)
  return yes_or_no(client.compare_swap(key, old, new, options))
end

function calls.get_ttl(_, _, key)
  return value_or_null(client.get_ttl(key))
end

function calls.set_ttl(_, options, key, ttl)
  return yes_or_no(client.set_ttl(key, ttl, options))
end

function calls.rate_limit(_, options, key, limit, window)
  local allowed, remaining, retry_after = client.rate_limit(key, limit, window, options)
  return type(retry_after) == "number" and results(allowed, remaining, retry_after) or failure(remaining, retry_after)
end

--- Handles `connect` and `close`, which belong to no actor.
function steps.manage(request, event_loop)
  if request.call == "connect" then
    request.options.event_loop = event_loop
    client = state.connect(request.options)
  else
    client.close()
  end
  steps.send("", results())
end

--- Handles an actor's requests until its block or its input ends, and returns the block's result.
---@param actor { name: string, locks: table, receive: fun(): table? }
function steps.serve(actor)
  for request in actor.receive do
    if request.call == "raise" then
      error(RAISED)
    elseif request.call == "leave" or request.call == "return" then
      return request.arguments[1] or true
    end
    request.options.lock = actor.locks[request.options.lock]
    local ok, reply = pcall(calls[request.call], actor, request.options, unpack(request.arguments, 1, request.n))
    if not ok then
      reply = tostring(reply):find("interrupted!", 1, true) and failure(reply, "canceled") or { crash = tostring(reply) }
    end
    steps.send(actor.name, reply)
  end
end

return steps
