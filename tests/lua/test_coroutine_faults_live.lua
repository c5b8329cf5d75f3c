--- test_coroutine_faults_live.lua - coroutines compete for locks while they are closed, canceled or fail at random points;
-- against a cluster. The seed fixes the choices, but the cluster's timing decides where a fault strikes.
local context = ...
local check = context.check

local SEED, TASKS = 1, 80
local AT_ONCE, NAMES, PERMITS = 12, { "a", "b", "permits" }, 2
local close = rawget(coroutine, "close") and function(thread)
  return rawget(coroutine, "close")(thread)
end

local function random_from(seed)
  local last = { seed }
  return function(n)
    last[1] = last[1] * 16807 % 2147483647
    return last[1] % n + 1
  end
end

local function wait_or_cancel()
  if coroutine.yield() == "cancel" then
    error("planned: canceled", 0)
  end
end

-- Records a lock. No more locks of its name may be alive than the name allows.
local function enter(world, lock)
  local alive = { lock }
  for _, other in ipairs(world.locks[lock.name]) do
    alive[#alive + 1] = other.alive() and other or nil
  end
  world.locks[lock.name] = alive
  if #alive > (lock.name == "permits" and PERMITS or 1) then
    world.problem = "too many holders of " .. lock.name
  end
end

local function work(world, lock)
  local own = world.random(1000000) .. "-" .. tostring(lock.token) .. lock.name
  enter(world, lock)
  assert(world.client.increment("once:" .. own) == 1, "a write was applied twice")
  assert(world.client.set(own, own, { lock = lock }))
  assert(world.client.get(own) == own, "the reply to another request")
  assert(world.random(5) > 1, "planned: failed")
end

local STEPS = {
  function(world, name)
    assert(world.client.with_lock(name, function(lock)
      work(world, lock)
      return world.client.with_lock(name, function() return true end, { reentrant = true })
    end, 600))
  end,
  function(world, name)
    local lock = assert(world.client.hold(name, { wait = 600, ttl = 600 }))
    work(world, lock)
    assert(lock.extend(600))
    assert(lock.release())
  end,
  function(world, name) -- The coroutine ends while it holds the lock.
    work(world, assert(world.client.hold(name, 600)))
  end,
  function(world)
    local _, lock = assert(world.client.semaphore("permits", PERMITS).acquire(600))
    work(world, lock)
    assert(lock.release())
  end,
}

local function task_new(world)
  local step, name = STEPS[world.random(#STEPS)], NAMES[world.random(2)]
  return { fault_in = world.random(40), thread = coroutine.create(function() step(world, name) end) }
end

-- Resumes, cancels or closes a task. -> false if the task has ended
local function advance(world, task)
  task.fault_in = task.fault_in - 1
  if task.fault_in == 0 and close and world.random(2) == 1 then
    assert(close(task.thread))
    return false
  end
  local ok, err = coroutine.resume(task.thread, (task.fault_in == 0 or world.random(200) == 1) and "cancel" or nil)
  check.truthy(ok or tostring(err):find("planned: ", 1, true), tostring(err))
  return coroutine.status(task.thread) ~= "dead"
end

local function run(world)
  local tasks, n_started, stop = {}, 0, os.time() + 120
  repeat
    while #tasks < AT_ONCE and n_started < TASKS do
      tasks[#tasks + 1], n_started = task_new(world), n_started + 1
    end
    for i = #tasks, 1, -1 do
      if not advance(world, tasks[i]) then
        table.remove(tasks, i)
      end
    end
    check.equal(world.problem, nil)
    check.truthy(os.time() < stop, "the coroutines to end")
    context.transport.sleep(1)
  until #tasks == 0 and n_started == TASKS
end

return {
  { "faults in coroutines leave no second holder, no lock and no waiter", needs = "native", function()
    local client = context.connect({ namespace = context.unique("faults-"), event_loop = wait_or_cancel })
    run({ client = client, random = random_from(SEED), locks = { a = {}, b = {}, permits = {} } })
    for _, name in ipairs(NAMES) do
      context.until_true(function() return not client.lock_info(name) end, "lock " .. name .. " to be free")
    end
    client.configure({ name = "idle" }) -- Raises an error if a call still counts as in progress.
  end },
}
