--- test_fence_live.lua - writes that carry a lock: done while it is held, refused when it has gone; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime

local run = context.unique("fence")
local connect = context.connect_in(run)

-- Every call that writes, with its arguments before the options.
local WRITES = {
  set = { "k", 1 },
  set_with_ttl = { "k", 1, 60 },
  delete = { "k" },
  increment = { "k", 1 },
  decrement = { "there", 1 },
  append = { "text", "x", "," },
  average = { "mean", 5 },
  compare_swap = { "swapped", nil, 1, n = 3 },
  changed = { "version", "v2" },
  atomic_update = { "updated", function(n) return (n or 0) + 1 end },
  list_push = { "list", "item" },
  list_pop = { "full", "head" },
  set_ttl = { "there", 60 },
  clear = { "there*" },
  transaction = { function(tx) tx.increment("moved", 1) end },
}

-- What a write's first answer says of it.
local function done(answer)
  return answer ~= nil and answer ~= false and answer ~= -1
end

return context.with_clients(connect, {
  { "every write can carry a lock", function(a, b)
    for name, arguments in pairs(WRITES) do
      local n = (arguments.n or #arguments) + 1
      local function write(client, options)
        arguments[n] = options
        return client[name](runtime.unpack(arguments, 1, n))
      end
      a.clear()
      a.set("there", 1)
      a.set("full", { 1, 2 })
      local lock = a.hold("work")
      check.truthy(done(write(a, { lock = lock })), name .. " under its lock")
      a.clear()
      a.set("there", 1)
      a.set("full", { 1, 2 })
      local before = a.list()
      check.truthy(lock.release())
      local theirs = b.hold("work")
      local answer, message, code = write(a, { lock = lock })
      check.truthy(not done(answer), name .. " without its lock")
      check.returns({ "lock 'work' is no longer held, so the write was rejected", "lost" }, message, code)
      check.returns({ before }, a.list())
      check.truthy(theirs.alive())
      check.raises("to '" .. name .. "' (lock: a lock object acquired by this client expected, got table)", write, b, { lock = lock })
      check.raises("to '" .. name .. "' (unknown option 'lok'; valid options: ", write, b, { lok = theirs })
      check.raises("(options expected, got a lock; to fence the write, pass { lock = lock })", write, b, theirs)
      check.truthy(theirs.release())
    end
  end },
  { "a worker that was paused does not overwrite what the next holder wrote", function()
    local fork = context.fork_module()
    local a = connect()
    local pid = fork.fork()
    if pid == 0 then
      local mine = connect({ session_ttl = 2 })
      local lock = mine.hold("deploy")
      mine.set("holder", "first", { lock = lock })
      mine.wait("go", true, 60)
      local ok, _, code = mine.set("holder", "first, late", { lock = lock })
      fork.leave(ok == nil and code == "lost" and 0 or 1)
    end
    check.truthy(a.wait("holder", "first", 60))
    os.execute("kill -STOP " .. pid)
    context.until_true(function() -- A last renewal may still be on its way.
      context.advance(1)
      return not a.is_locked("deploy")
    end, "the session of the paused worker to expire")
    local lock = a.hold("deploy")
    check.returns({ true }, a.set("holder", "second", { lock = lock }))
    os.execute("kill -CONT " .. pid)
    a.set("go", true)
    check.equal(fork.wait(pid), 0)
    check.returns({ "second" }, a.get("holder"))
  end, needs = "fork" },
  { "a lock that is held for a block ends with it", function(a, b)
    check.raises("no luck", runtime.load([[
      local check, a, b = ...
      local lock <close> = a.hold("block")
      check.truthy(lock.alive())
      check.returns({ "timeout" }, select(3, b.hold("block", 0.05)))
      error("no luck")]]), check, a, b)
    check.returns({ false }, a.is_locked("block"))
    local lock, _, code = b.hold("block", { timeout = 0 })
    check.truthy(lock and not code)
  end, needs = "close real_clock" },
})
