-- The workflows of stories.py, written for the manual of 0.6. worker.py has the same workflows.
--
-- Without arguments, this is a worker. With the names of a run and a workflow, it calls state.workflow without a job.
local state = require "state"
state.configure({ raise = true, session_ttl = 86400, timeout = 60 })

local hosts = state.queue("lua-hosts", { attempts = 5 })
local HOSTS = { "a", "b", "c" }
local workflows = {}

-- ---- The outside world ----

local function exists(path)
  local file = io.open(path)
  return file ~= nil and file:close()
end

local function effect(run, text)
  local file = assert(io.open(run .. ".effects", "a"))
  assert(file:write(text, "\n"))
  assert(file:close())
end

local function is_faulty(run)
  return exists(run .. ".fault")
end

local function crash_once(run)
  if os.rename(run .. ".crash", run .. ".crashed") then
    os.execute("kill -9 $PPID")
  end
end

-- Each of these three returns the function of a step.
local function sure(w, text)
  return function()
    effect(w.name, text)
  end
end

local function flaky(w, text)
  return function()
    assert(not is_faulty(w.name), "the service is down")
    effect(w.name, text)
  end
end

local function fatal(w, text)
  return function()
    crash_once(w.name)
    effect(w.name, text)
  end
end

local function install(item)
  if item.host == "b" then
    crash_once(item.run)
  end
  effect(item.run, item.verb .. "-" .. item.host)
end

local child = state.define_workflow("lua-child", function(w, item)
  w.step("prepare", function()
    effect(item.run, "prepare-" .. item.host)
  end)
  if item.host == "b" then
    w.sleep("soak", 3600)
  end
  w.step("install", function()
    install(item)
  end)
end)

-- ---- Parts of the workflows ----

local function pay(w, refund)
  w.on_undo("refund", (refund or sure)(w, "refund"))
  w.step("charge", sure(w, "charge"))
end

local function ship(w)
  w.step("ship", sure(w, "ship"))
end

local function ship_later(w)
  w.wait("go")
  ship(w)
end

local function roll_out(w, target, token)
  local items = {}
  for i, host in ipairs(HOSTS) do
    items[i] = { run = w.name, host = host, verb = "install", token = token }
  end
  return w.map("install", target, items, {
    parallel = 1,
    undo_queue = hosts,
    undo = function(item)
      return { run = item.run, host = item.host, verb = "revert" }
    end,
  })
end

-- ---- The workflows ----

function workflows.order(w)
  pay(w)
  w.wait("go")
  w.step("ship", flaky(w, "ship"))
end

function workflows.sleep(w)
  pay(w)
  w.sleep("soak", 3600)
  ship(w)
end

function workflows.backoff(w)
  pay(w)
  w.step("ship", flaky(w, "ship"), { attempts = 2, backoff = 3600 })
end

function workflows.copy(w)
  pay(w)
  w.step("copy", function(step)
    if not step.checkpoint() then
      effect(w.name, "page-1")
      step.checkpoint(1)
    end
    fatal(w, "page-2")()
  end)
end

function workflows.careful(w)
  pay(w)
  w.step("alter", fatal(w, "alter"), { if_interrupted = "stop" })
  ship(w)
end

function workflows.rollout(w)
  roll_out(w, hosts)
  ship_later(w)
end

function workflows.fenced_rollout(w)
  roll_out(w, hosts, w.lock(w.name).token)
  ship_later(w)
end

function workflows.children(w)
  roll_out(w, child)
  ship(w)
end

function workflows.locked(w)
  w.lock(w.name)
  pay(w)
  ship_later(w)
end

function workflows.unlocked(w)
  w.lock(w.name)
  pay(w)
  w.unlock(w.name)
  ship_later(w)
end

function workflows.positions(w)
  for _, host in ipairs(HOSTS) do
    w.step("install", sure(w, "install-" .. host))
    w.wait("go")
  end
end

function workflows.patched(w)
  if w.patched("payment") then
    pay(w)
  end
  ship_later(w)
end

function workflows.approval(w)
  pay(w)
  if not w.wait("approved") then
    w.fail("not approved")
  end
  ship_later(w)
end

function workflows.checked_items(w)
  if not roll_out(w, hosts)[1] then
    w.fail("not installed")
  end
  ship_later(w)
end

function workflows.caught(w)
  pay(w)
  if not pcall(w.step, "mail", flaky(w, "mail")) then
    crash_once(w.name)
    w.on_undo("apologize", sure(w, "apologize"))
    w.step("call", sure(w, "call"))
  end
  ship_later(w)
end

function workflows.caught_timeout(w)
  pay(w)
  if not pcall(w.wait, "coupon", 0) then
    w.step("remind", sure(w, "remind"))
  end
  ship_later(w)
end

function workflows.returned(w)
  pay(w)
  local _, message = w.step("mail", flaky(w, "mail"), { on_failure = "return" })
  if message then
    crash_once(w.name)
    w.step("call", sure(w, "call"))
  end
  ship(w)
end

function workflows.decision(w)
  pay(w, flaky)
  w.wait("go")
  w.fail("out of stock")
end

local function reserve_and_pay(w)
  w.on_undo("release", fatal(w, "release"))
  w.step("reserve", sure(w, "reserve"))
  pay(w)
  w.wait("go")
end

function workflows.failing_step(w)
  reserve_and_pay(w)
  w.step("ship", flaky(w, "ship"))
end

function workflows.raised(w)
  reserve_and_pay(w)
  error("out of stock")
end

function workflows.caught_and_raised(w)
  reserve_and_pay(w)
  if not pcall(w.step, "ship", flaky(w, "ship")) then
    error("cannot ship")
  end
end

function workflows.returned_error(w)
  reserve_and_pay(w)
  return nil, "out of stock"
end

function workflows.typo(w)
  pay(w)
  if is_faulty(w.name) then
    w.no_such_function()
  end
  ship(w)
end

function workflows.no_undo(w)
  w.step("charge", sure(w, "charge"))
  w.step("pack", flaky(w, "pack"))
  ship_later(w)
end

-- ---- The kinds of runs ----

local function play(w, name)
  return workflows[name](w)
end

local function handle(job)
  return state.workflow("lua-job:" .. job.id, workflows[job.payload], { suspend = true })
end

if arg[1] then
  state.workflow(arg[1], workflows[arg[2]])
else
  state.work({
    state.define_workflow("lua", play),
    state.define_workflow("lua-strict", play, { strict = true }),
    { state.queue("lua-job", { attempts = 100 }), handle },
    child,
    {
      hosts,
      function(job)
        install(job.payload)
      end,
    },
  })
end
