--- test_locks_live.lua - locks and semaphores against a cluster: who gets them, who loses them, and what a program hears.
local context = ...
local check = context.check

local run = context.unique("locks")
local connect = context.connect_in(run)
local until_true = context.until_true

return context.with_clients(connect, {
  { "one holds a lock, and tokens grow", function(a, b)
    local ok, lock = a.try_lock("one")
    check.truthy(ok and lock.alive())
    local refused, message, code = b.try_lock("one")
    check.returns({ false, "lock 'one' is not free", "refused" }, refused, message, code)
    check.returns({ "timeout" }, select(3, b.lock("one", 0.2)))
    check.returns({ false, "lock not held by this session" }, b.unlock("one"))
    local locked, holder, token = a.is_locked("one")
    check.truthy(locked and holder:find(":"), "is_locked")
    check.equal(token, lock.token)
    check.returns({ true }, a.unlock("one"))
    check.returns({ false, "lock not held by this session" }, a.unlock("one"))
    check.equal(lock.alive(), false)
    check.returns({ false }, a.is_locked("one"))
    local _, second = b.try_lock("one")
    check.truthy(second.token > lock.token)
    check.returns({ true }, second.release())
    check.returns({ nil, "lock not held by this session", "lost", n = 3 }, second.release())
  end, needs = "real_clock" },
  { "with_lock returns what the function returns, and releases whatever happens", function(a)
    check.returns({ 1, nil, 3, n = 3 }, a.with_lock("with", function(lock)
      check.truthy(lock.alive())
      check.equal(lock.name, "with")
      return 1, nil, 3
    end))
    check.returns({ false }, a.is_locked("with"))
    local got, message = a.with_lock("with", function()
      error("no luck", 0)
    end, 5)
    check.returns({ nil, "Function execution failed: no luck", n = 2 }, got, message)
    check.returns({ false }, a.is_locked("with"))
    a.lock("with")
    local itself = "this client already holds the lock 'with', so waiting for it would deadlock; release it first, "
      .. "or configure event_loop if another coroutine holds it"
    check.returns({ nil, itself, "timeout", n = 3 }, a.with_lock("with", error, 0.05))
    a.unlock("with")
    local seen = {}
    local function outlast(lock)
      seen.has_run = true
      until_true(function()
        return not lock.alive() and not a.is_locked("with") -- It judges early, the cluster late.
      end, "the end of the lease")
      return "done"
    end
    until_true(function() -- On a busy machine, the short lease can expire before the function is called.
      seen.results = context.runtime.pack(a.with_lock("with", "me", 0.2, outlast))
      return seen.has_run
    end, "a call of the function")
    check.equal(seen.results, { nil, "lock 'with' was lost before the function returned", "lost", n = 3 })
  end, needs = "real_clock" },
  { "the other dialect names a holder and bounds the hold", function(a, b)
    local _, mine = a.lock("dialect", "me", 60)
    check.returns({ true, "me", mine.token }, b.is_locked("dialect"))
    check.equal(b.lock_info("dialect").holder, "me")
    check.equal(check.code_of(b.lock("dialect", "you", 60)), "refused")
    check.returns({ false, "lock not held by this session" }, a.unlock("dialect", "you"))
    check.returns({ true }, a.unlock("dialect", "me"))
    check.equal(a.keys("dialect*"), {})
    check.returns({ "done" }, b.with_lock("dialect", "you", 60, function()
      return "done"
    end))
    local is_held, lock
    until_true(function() -- On a busy machine, the short lease can expire before the call returns.
      is_held, lock = a.lock("dialect", "me", 0.2)
      return is_held
    end, "a short lease")
    until_true(function()
      return not lock.alive()
    end, "a lease that ends")
    until_true(function()
      return b.try_lock("dialect")
    end, "a lock whose lease has ended is free")
    check.returns({ nil, "lock not held by this session", "lost", n = 3 }, lock.release())
  end, needs = "real_clock" },
  { "reentrant only when asked; shared ones exclude exclusive ones", function(a, b)
    local _, first = a.try_lock("again", { reentrant = true })
    check.equal(a.try_lock("again"), false)
    local _, second = a.try_lock("again", { reentrant = true })
    check.equal(second.token, first.token)
    check.returns({ true }, a.unlock("again"))
    check.equal(b.try_lock("again"), false)
    check.returns({ true }, a.unlock("again"))
    check.truthy(a.try_lock("again", { shared = true }))
    check.truthy(b.try_lock("again", { shared = true }))
    check.equal(b.try_lock("again"), false)
  end },
  { "lock_info tells, and a closed client's locks are free", function(a, b)
    check.truthy(a.lock("info", { ttl = 60 }))
    context.advance(0.5)
    local info = b.lock_info("info")
    check.equal({ info.ttl, info.held_for, info.waiters }, { 59.5, 0.5, 0 })
    check.truthy(a.lock("forever"))
    check.equal(b.lock_info("forever").ttl, -1)
    check.truthy(b.stats().active_locks >= 2)
    a.close()
    check.returns({ n = 1 }, b.lock_info("info"))
    check.truthy(b.try_lock("forever"))
  end },
  { "a session that is ended by others takes its locks with it", function()
    local a = connect({ session_ttl = 3 })
    local b = connect()
    local _, lock = a.lock("lost")
    local heard = 0
    lock.on_lost(function(which)
      check.equal(which, lock)
      heard = heard + 1
    end)
    check.truthy(lock.alive())
    local started = os.time()
    until_true(function()
      return os.time() > started + 3
    end)
    check.truthy(lock.alive(), "a session kept alive while the program does not use it")
    local session = b.lock_info("lost") and context.session_of(run .. ":lost")
    context.call("SESSION", "CLOSE", session)
    until_true(function()
      return not lock.alive()
    end, "the keeper notices")
    check.equal(heard, 1)
    check.truthy(b.try_lock("lost"))
    check.returns({ true }, a.set("still", "works"))
    check.returns({ nil, "lock not held by this session", "lost", n = 3 }, a.unlock("lost"))
  end, needs = "real_clock" },
  { "close reports each lock that was broken, or whose session was closed", function(a, b)
    check.truthy(a.lock("kept") and a.lock("broken") and a.lock("owned", { owner = "o", ttl = 60 }) and b.lock("ended"))
    context.call("LOCK", "BREAK", run .. ":broken")
    context.call("SESSION", "CLOSE", context.session_of(run .. ":ended"))
    for name, client in pairs({ broken = a, ended = b }) do
      local ok, message, code = client.close()
      check.equal({ ok, code }, { nil, "lost" })
      check.contains(message, "lock '" .. name .. "' was lost")
    end
  end },
  { "a semaphore has as many holders as permits", function(a, b)
    local one, two = a.semaphore("sem", 3), b.semaphore("sem", 3)
    check.truthy(one.acquire(5, 2))
    check.truthy(two.acquire())
    check.equal(two.try_acquire(), false)
    check.returns({ "timeout" }, select(3, one.acquire(0.05)))
    check.returns({ true }, one.release())
    check.returns({ false, "lock not held by this session" }, one.release())
    check.truthy(two.try_acquire(2))
    local other = a.semaphore("sem", 4)
    local ok, message, why = other.try_acquire()
    check.returns({ false, "refused" }, ok, why)
    check.truthy(message:find("another number of permits"), message)
    check.raises("bad argument #2 to 'acquire' (permits: integer from 1 to 3 expected, got 4)", one.acquire, 1, 4)
  end, needs = "real_clock" },
  { "a fork()ed child has not its parent's locks", function()
    local fork = context.fork_module()
    local a = connect()
    local _, lock = a.lock("forked")
    local pid = fork.fork()
    if pid == 0 then
      local good = not lock.alive() and not lock.release() and not a.try_lock("forked") and a.try_lock("child's")
      fork.leave(good and 0 or 1)
    end
    check.equal(fork.wait(pid), 0)
    check.truthy(lock.alive())
    check.returns({ true }, lock.release())
  end, needs = "fork" },
  { "a forked child reports no loss of its parent's locks", function()
    local fork, a = context.fork_module(), connect({ raise = true })
    a.lock("earlier")
    context.call("SESSION", "CLOSE", context.session_of(run .. ":earlier"))
    check.raises("(lost)", a.unlock, "earlier")
    a.lock("other")
    local lock = a.hold("forked")
    local pid = fork.fork()
    if pid == 0 then
      local ok, text = pcall(context.stderr_of, function()
        getmetatable(lock).__close(lock)
        a.get("k")
        check.returns({ false, "lock not held by this session" }, a.unlock("other"))
        a.close()
      end)
      fork.leave(ok and text == "" and 0 or 1)
    end
    check.equal(fork.wait(pid), 0)
    check.returns({ true }, lock.release())
  end, needs = "fork" },
})
