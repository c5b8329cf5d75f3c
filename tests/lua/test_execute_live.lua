--- test_execute_live.lua - `execute` of locks, jobs and steps; against a cluster.
local context = ...
local check, runtime = context.check, context.runtime
local programs = require "programs"

local says = check.contains
local tests, add = programs.tests(context, "execute")

local HOLDFAST = '"${HOLDFAST_PROGRAM:-holdfast}"'
local CAPTURED = { output = true, grace = 0.1 }

-- A command that runs `action`, and then neither it nor its descendant exits on SIGTERM.
local function stubborn(action)
  return "trap '' TERM; setsid sleep 600 & echo $$ $!; " .. action .. " >/dev/null; exec sleep 600"
end

local function expect_stopped(wanted_code, words, none, message, code, result)
  check.equal(none, nil)
  check.equal(code, wanted_code, message)
  says(message, words)
  local first, second = result.output:match("^(%d+) (%d+)\n$")
  check.equal(io.open("/proc/" .. first) or io.open("/proc/" .. second), nil, "a process is left")
end

add("a command gets its arguments, input and variables, and returns its output", function(client, namespace)
  local lock = assert(client.hold("l"))
  local script = 'printf "%s|" "$1" "$2" "${HOLDFAST_LOCK_PREFIX?}${HOLDFAST_LOCK#"$HOLDFAST_LOCK_PREFIX"}" "$HOLDFAST_TOKEN" "$COLOR"; cat'
  local result = assert(lock.execute({ "sh", "-c", script, "-", "it's $(x)\n", 7 },
    { output = true, input = "a\0b", env = { COLOR = "dark red" } }))
  check.equal(result.output, "it's $(x)\n|7|" .. namespace .. ":l|" .. tostring(lock.token) .. "|dark red|a\0b")
  check.equal(result.truncated, false)
  check.equal(result.status, 0)
end)

add("a command that runs for a while is not disturbed", function(_, namespace)
  check.equal(assert(assert(context.connect({ namespace = namespace }).hold("l")).execute("sleep 0.3")).status, 0)
end)

add("a command that fails returns its status and the end of its stderr", function(client)
  local lock = assert(client.hold("l"))
  local none, message, code, result = lock.execute("echo '(expected) no disk' >&2; exit 3")
  check.returns({ nil, "the command exited with status 3: (expected) no disk", "failed", 3, n = 4 }, none, message, code, result.status)
  check.equal(lock.execute("kill -9 $$", { check = false }).status, 137)
  client.configure({ raise = true })
  local ok, err = runtime.pcall(lock.execute, "exit 1")
  check.returns({ false, "failed" }, ok, err.code)
end)

add("invalid arguments raise an error", function(client)
  local lock = assert(client.hold("l"))
  for words, call in pairs({
    ["nonempty array"] = { {} },
    ["string expected, got nil"] = { { "rm", nil, "x" } },
    ["NUL byte"] = { "a\0b" },
    ["limit: 100000"] = { ("x"):rep(100001) },
    ["outptu"] = { "true", { outptu = true } },
    ["input: string expected"] = { "true", { input = {} } },
    ["'A=B' is not a valid name"] = { "true", { env = { ["A=B"] = "c" } } },
  }) do
    says(select(2, runtime.pcall(lock.execute, call[1], call[2])), words)
  end
end)

add("a broken lock stops its command, and starts no other", function(_, namespace)
  local lock = assert(context.connect({ namespace = namespace, session_ttl = 3 }).hold("l"))
  expect_stopped("lost", "no longer held", lock.execute(stubborn(HOLDFAST .. ' lock break "$HOLDFAST_LOCK"'), CAPTURED))
  says(select(2, lock.execute("true")), "was not started")
end, "slow")

add("a command ends with the lease, but outlasts the TTL of a session that is renewed", function(client, namespace)
  expect_stopped("lost", "about to expire", assert(client.hold("l", { ttl = 1.5 })).execute(stubborn("true"), CAPTURED))
  assert(assert(context.connect({ namespace = namespace, session_ttl = 2 }).hold("m")).execute("sleep 2.1"))
end, "slow real_clock")

add("a job's command stops when the job is canceled or times out", function(client)
  local queue = client.queue("q")
  assert(queue.put("x"))
  local job = assert(queue.take())
  local cancel = HOLDFAST .. ' queue cancel "$HOLDFAST_JOB_QUEUE" "$HOLDFAST_JOB_ID"'
  expect_stopped("lost", "no longer held", job.execute(stubborn(cancel), CAPTURED))
  assert(queue.put("x", { timeout = 1.5 }))
  expect_stopped("timeout", "ran out of time", assert(queue.take()).execute(stubborn("true"), CAPTURED))
  assert(queue.delete({ force = true }))
end, "slow real_clock")

add("a step whose command is stopped counts as interrupted", function(client)
  local seen = {}
  local function run(name, action, options)
    client.workflow(name, function(w)
      w.step("s", function(step)
        seen.name = assert(step.execute('printf "$HOLDFAST_STEP $HOLDFAST_STEP_ATTEMPT"', CAPTURED)).output
        step.execute(stubborn(action), CAPTURED)
        seen.went_on = true
      end, options)
    end)
    local control = client.workflow_control(name)
    local info = assert(control.wait(60))
    assert(control.delete({ force = true }))
    return info
  end
  check.equal(run("a", HOLDFAST .. ' workflow cancel "$HOLDFAST_WORKFLOW"').state, "canceled")
  local late = run("b", "true", { timeout = 1.5, attempts = 3, if_interrupted = "stop" })
  check.equal(late.state, "stopped")
  says(late.error, "timeout")
  check.equal(seen.name, "s 1")
  check.equal(seen.went_on, nil)
end, "slow real_clock")

add("a command lets other coroutines run, and ends with its own", function(_, namespace)
  local client = context.connect({ namespace = namespace, event_loop = function()
    context.transport.sleep(1)
    coroutine.yield()
  end })
  local path = os.tmpname()
  local runner = coroutine.create(function()
    assert(client.hold("l")).execute("trap '' TERM; echo $$ >" .. path .. "; exec sleep 600", { grace = 0.1 })
  end)
  local file = assert(io.open(path))
  context.until_true(function()
    assert(coroutine.resume(runner))
    return file:seek("end") > 0
  end, "the command starts")
  file:seek("set")
  local pid = file:read("*l")
  file:close()
  os.remove(path)
  assert(rawget(coroutine, "close")(runner))
  check.equal(io.open("/proc/" .. pid), nil, "the command is left")
end, "native close")

return tests
