--- exclusion_worker.lua - a worker of test_exclusion.py. It appends what it sees to a file, one line at a time:
--
--     SECTION LOCK MODE TOKEN WAY ENTERED_MS NOW_MS ALIVE
--
-- exclusion_worker.lua FILE SEED SESSION_TTL LEASE    takes locks in every way until it is killed
-- exclusion_worker.lua FILE SEED MODE MS              is the command of `holdfast lock`, for MS milliseconds
local core = require "state.core"

local file = assert(io.open(arg[1], "a"))
file:setvbuf("line")
math.randomseed(math.tointeger(arg[2]))
local sections = 0

-- Stays in a critical section for `ms`, whatever alive() returns. The time is read before alive() is called, so a line
-- with "true" claims the lock for the whole time from ENTERED_MS to NOW_MS.
local function section(lock, mode, way, ms, work)
  sections = sections + 1
  local entered = core.now_ms()
  repeat
    local now = core.now_ms()
    file:write(string.format("%s.%d %s %s %d %s %d %d %s\n", arg[2], sections, lock.name, mode, lock.token, way, entered,
      now, lock.alive()))
    work()
  until now >= entered + ms
end

local function idle()
  core.pause(30)
end

if os.getenv("HOLDFAST_TOKEN") then
  local lock = { name = os.getenv("HOLDFAST_LOCK"), token = os.getenv("HOLDFAST_TOKEN"), alive = function() return true end }
  section(lock, arg[3], "command", tonumber(arg[4]), idle)
  return
end

local state = require("state").connect({ session_ttl = tonumber(arg[3]), raise = false })
local LEASE = tonumber(arg[4])
local random = math.random

local function body(mode, way)
  return function(lock)
    local ms = random(25) == 1 and LEASE * 1200 or random(80)
    section(lock, mode, way, ms, random(4) == 1 and idle or function()
      state.get("k")
      idle()
    end)
    return true
  end
end

local function use(mode, way, ok, lock)
  if ok then
    body(mode, way)(lock)
    lock.release()
  end
end

local function wait()
  return random(5) == 1 and random() / 2 or 30
end

-- -> options, mode
local function options()
  local shared = random(4) == 1
  return { ttl = random(4) > 1 and LEASE or nil, wait = wait(), shared = shared, reentrant = random(4) == 1 },
    shared and "shared" or "exclusive"
end

local WAYS = {
  function()
    local given, mode = options()
    state.with_lock("mutex", body(mode, "with_lock"), given)
  end,
  function()
    local given, mode = options()
    use(mode, "lock", state.lock("mutex", given))
  end,
  function()
    local given, mode = options()
    given.wait = nil
    use(mode, "try_lock", state.try_lock("mutex", given))
  end,
  function()
    local given, mode = options()
    local lock <close> = state.hold("mutex", given)
    return lock and body(mode, "hold")(lock)
  end,
  function()
    local given, mode = options()
    state.with_lock("mutex", function(outer)
      body(mode, "outer")(outer)
      state.with_lock("mutex", body(mode, "inner"), { reentrant = true, shared = given.shared, wait = wait() })
    end, given)
  end,
  function()
    state.with_lock("mutex", "holder", LEASE, body("exclusive", "holder"))
  end,
  function()
    use("exclusive", "election", state.election("mutex", "me").campaign(wait()))
  end,
  function()
    state.once("mutex", body("exclusive", "once"), 0.001, { timeout = wait() })
  end,
  function()
    state.cached("mutex", 0.001, body("exclusive", "cached"), { timeout = wait() })
  end,
  function()
    local n = random(3)
    use(n, "semaphore", state.semaphore("pool", 3).acquire(wait(), n))
  end,
  function()
    local n = random(3)
    use(n, "try_acquire", state.semaphore("pool", 3).try_acquire(n))
  end,
}

while true do
  WAYS[random(#WAYS)]()
end
