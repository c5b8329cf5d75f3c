--- outage_walk.lua MODE - calls every function of the default client and of its objects in an outage, and prints each
-- deviation from CALLS. MODE is default, returning (`raise = false`), as_state or adopt. test_outage_live.lua runs this program.
local check = require "check"
local runtime = require "runtime"
local holdfast = require "holdfast"
local outage = require "outage"

local OUTAGE_REQUESTS = 300 -- More than any call sends before it gives up.

local mode = arg[1]
local state = holdfast[mode] and holdfast[mode]() or holdfast
if mode == "returning" then
  state.configure({ raise = false })
end

local function yes() return true end
local function read_key(tx) tx.get("k") end

-- A call must fail, unless it has one of these marks.
local function works(...) -- It sends no request, or it waits until the outage is over.
  return { works = true, ... }
end
local function keeps(result, ...) -- With `raise = false`, this result replaces the nil.
  return { result = result, ... }
end
local function detailed(...) -- With `raise = false`, there is a fourth result.
  return { has_detail = true, ... }
end
local function skipped(reason)
  return { skipped = reason }
end

-- The arguments of each function, by the kind of its object.
local CALLS = {
  state = {
    adopt = skipped("it is a mode"), as_state = skipped("it is a mode"),
    append = { "k", "x" }, array = works({}), atomic_increment = { "k" }, atomic_update = { "k", yes }, average = { "k", 1 },
    barrier = works("b", 2), cached = { "k", 60, yes }, changed = { "k", 1 }, circuit = works("c"), clear = {},
    close = works(), command = { "GET", "k" }, compare_and_swap = { "k", 1, 2 }, compare_swap = { "k", 1, 2 },
    configure = works({}), connect = works(), decrement = { "k" }, define_workflow = works("d", yes), delete = { "k" },
    due = { "k", 60 }, election = works("e"), erase_versions = { "k" }, exists = { "k" }, flag = keeps(true, "k", true),
    get = { "k", "default" }, get_all = {}, get_at = { "k", { revision = 1 } }, get_many = { { "k" } }, get_ttl = { "k" },
    get_with_version = { "k" }, has = { "k" }, hold = { "l" }, increment = { "k" }, integer = works("1"), is_locked = { "l" },
    keep_versions = { "k" }, key = works("k"), keys = {}, latch = works("l", 1), list = { "k" }, list_length = { "k" },
    list_pop = { "k" }, list_push = { "k", 1 }, lock = { "l" }, lock_info = { "l" }, now = {}, once = { "k", yes },
    queue = works("q"), rate_limit = { "k", 1, 60 }, revert = { "k", { revision = 1 } },
    revert_prefix = { "k", { revision = 1 } }, scan = works("k"), schedule = works("s"), schedules = {},
    semaphore = works("s", 1), set = { "k", 1 }, set_many = { { k = 1 } }, set_ttl = { "k", 60 },
    set_with_ttl = { "k", 1, 60 }, sleep = works(0), stats = {}, stop_versions = { "k" }, stop_workers = works(),
    transaction = { read_key }, try_lock = { "l" }, ttl = { "k" }, unlock = { "l", { owner = "o" } }, version_rules = {},
    versions = { "k" }, wait = { "k", 1 }, watch = detailed("k", yes, { wait = 1 }), with_lock = { "l", yes },
    work = { { { state.queue("idle"), yes } }, { idle = 1, signals = false } }, workflow = { "w", yes, { wait = 1 } },
    workflow_control = works("w"), workflows = {},
  },
  barrier = { await = {} },
  batch = { counts = {}, wait = {} },
  circuit = { allow = {}, call = { yes }, failure = {}, reset = {}, state = {}, success = {} },
  control = { cancel = {}, delete = {}, get = {}, retry = {}, signal = { "s" }, skip = {}, wait = {} },
  election = { campaign = {}, epoch = works(), is_leader = works(), leader = {}, resign = {} },
  job = { alive = {}, complete = {}, execute = { "true" }, fail = { "why" }, progress = { 1 }, release = {},
    stopping = works() },
  latch = { await = {}, count = {}, count_down = {}, reset = {} },
  lock = { alive = works(), execute = { "true" }, extend = { 60 }, on_lost = works(yes), release = {}, wait_lost = works(0) },
  queue = { batch = works("b"), cancel = { "j" }, counts = {}, delete = {}, errors = {}, get = { "j" }, jobs = { "dead" },
    pause = {}, put = { 1 }, put_many = detailed({ 1 }), remove = { "j" }, resume = {}, retry = { "j" }, retry_many = {}, take = {},
    wait = { "j" }, work = { yes, { idle = 1 } } },
  schedule = { delete = {}, get = {}, pause = {}, resume = {}, run = {} },
  semaphore = { acquire = {}, release = {}, try_acquire = {} },
  step = { checkpoint = works(1), complete = works(1), execute = { "true" }, fail = works("why") },
  tx = { abort = skipped("it always fails"), delete = { "k" }, exists = { "k" }, get = { "k" }, increment = { "k" },
    put = { state.queue("q"), 1 }, revert = { "k", { revision = 1 } }, set = { "k", 1 },
    start = { state.define_workflow("d", yes), "id" } },
  w = { fail = skipped("it always fails"), lock = works("l"), map = works("m", state.queue("q"), {}), on_undo = works("u", yes),
    patched = works("p"), sender = works("go"), sleep = works("s", 0), step = works("s", yes), unlock = works("held"),
    wait = works("go") },
  workflow = { check = {}, run = works("id"), start = { "id" } },
}

-- Each of these passes an object to `use`, while the cluster still works.
local OBJECTS = {
  state = function(_, use) use(state) end,
  barrier = function(name, use) use(state.barrier(name, 2)) end,
  batch = function(name, use) use(state.queue(name).batch("b")) end,
  circuit = function(name, use) use(state.circuit(name)) end,
  control = function(name, use) use(state.workflow_control(name)) end,
  latch = function(name, use) use(state.latch(name, 1)) end,
  lock = function(name, use) use(state.hold(name)) end,
  queue = function(name, use) use(state.queue(name)) end,
  schedule = function(name, use) use(state.schedule(name)) end,
  workflow = function(name, use) use(state.define_workflow(name, yes)) end,
}

function OBJECTS.election(name, use)
  local election = state.election(name)
  assert(name == "election.campaign" or election.campaign())
  use(election)
end

function OBJECTS.job(name, use)
  assert(state.queue(name).put(1))
  local job = state.queue(name).take()
  assert(job.alive()) -- A job gets its functions at their first use.
  use(job)
end

function OBJECTS.semaphore(name, use)
  local semaphore = state.semaphore(name, 2)
  assert(name ~= "semaphore.release" or semaphore.acquire())
  use(semaphore)
end

function OBJECTS.step(name, use)
  state.workflow(name, function(w) w.step("step", use, { if_interrupted = "stop" }) end) -- Such a step is recorded first.
end

-- The transaction reports the failures of its functions, so each call gets a transaction of its own.
function OBJECTS.tx(_, use)
  local functions = {}
  state.transaction(function(tx)
    for name in pairs(tx) do
      functions[name] = function(...)
        local arguments = { ... }
        return state.transaction(function(own) own[name](runtime.unpack(arguments)) end)
      end
    end
  end)
  use(functions)
end

function OBJECTS.w(name, use)
  assert(state.workflow_control(name).signal("go", true))
  state.workflow(name, function(w)
    assert(name == "w.wait" or w.wait("go"))
    assert(name ~= "w.unlock" or w.lock("held"))
    use(w)
  end)
end

-- `got` has the results of pcall.
local function is_expected(call, got)
  if call.works then
    return got[1] and got[4] == nil
  elseif mode ~= "returning" then
    return not got[1] and type(got[2]) == "table" and got[2].code == "unavailable" and type(got[2].message) == "string"
  end
  local n = call.has_detail and 5 or 4
  return got[1] and got[2] == call.result and type(got[3]) == "string" and got[4] == "unavailable" and got.n == n
end

-- Runs `use` with an object. What the failed call does to the workflow around it does not matter here.
local function with_object(kind, label, use)
  local seen = {}
  local _, err = runtime.pcall(OBJECTS[kind], label, function(object)
    seen.object = object
    use(object)
  end)
  outage.finish()
  runtime.pcall(state.close)
  outage.skipped_ms = 0
  assert(seen.object, label .. ": " .. tostring(err))
end

local function call_in_outage(kind, name, call)
  with_object(kind, kind .. "." .. name, function(object)
    outage.begin(OUTAGE_REQUESTS)
    local got = runtime.pack(runtime.pcall(object[name], runtime.unpack(call)))
    outage.finish()
    if not is_expected(call, got) then
      print(kind .. "." .. name, got[1] and "returned " .. check.show(got) or "raised " .. tostring(got[2]))
    end
  end)
end

rawset(io, "stderr", { write = yes }) -- Workers report the outage.
for kind, calls in pairs(CALLS) do
  with_object(kind, kind, function(object)
    for name, value in pairs(object) do
      if type(value) == "function" and not calls[name] and name:sub(1, 1) ~= "_" then
        print(kind .. "." .. name, "is not in CALLS")
      end
    end
  end)
  for name, call in pairs(calls) do
    if not call.skipped then
      call_in_outage(kind, name, call)
    end
  end
end
