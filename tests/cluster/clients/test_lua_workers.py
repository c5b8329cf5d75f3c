"""Lua workers as processes: draining at SIGTERM, handlers that hang, and jobs that crash their process."""
import itertools
import signal

import lua_hosts
import lua_programs as lua
from cluster import PATIENCE, TOP, Cluster, expect, wait_for
from lua_runtimes import GOPHER, USUAL
from matrix import sample
from python_programs import await_blocked
from replies import fields

NATIVE = sample(runtime for runtime in USUAL if runtime.transport == "native")
PRELUDE = f"""
io.stdout:setvbuf("no")
package.path = package.path .. ";{TOP}/tests/lua/?.lua"
state, round_robin = require "holdfast", require "round_robin"
function report(counts) print(counts.done, counts.released, counts.stopped) end
function in_coroutines(n, fn)
  state.configure({{ event_loop = round_robin.wait }})
  round_robin.run(n, fn)
end
"""


def start(c, program, runtime=NATIVE[0], **variables):
    return lua_hosts.start(c, "-e", PRELUDE + program, runtime=runtime, HOLDFAST_SESSION_TTL="600", **variables)


def put(c, queue, *ids, attempts=3):
    for job_id in ids:
        c.nodes[0].call("QUEUE", "PUT", queue, job_id, "ID", job_id, "ATTEMPTS", attempts)


def job(c, queue, job_id):
    found = fields(c.nodes[0].call("QUEUE", "GET", queue, job_id, "BRIEF"))
    return found["state"].decode(), found["attempt"]


def expect_job(c, queue, job_id, state, attempt):
    got = job(c, queue, job_id)
    expect(got == (state, attempt), "job %s of %s is %s, not %s", job_id, queue, got, (state, attempt))


def await_return(node, queue, job_id):
    """A worker that shares its process releases its job with a delay of one second."""
    wait_for(lambda: job(node, queue, job_id)[0] != "active", 20, "the job to be released")
    node.advance(1)
    expect_job(node, queue, job_id, "waiting", 0)


def catches_sigterm(process):
    with open(f"/proc/{process.pid}/status") as status:
        mask = next(line.split()[1] for line in status if line.startswith("SigCgt:"))
    return bool(int(mask, 16) >> (signal.SIGTERM - 1) & 1)


def await_exit(process, status):
    """Keeps the program's input open, because a handler may hang by reading it."""
    process.wait(20 * PATIENCE)
    return lua.finish(process, status)


FINISHES = """
report(assert(state.work({ { state.queue(os.getenv("Q")), function(job)
  print("running")
  repeat until job.stopping()
  return os.getenv("RESULT")
end } })))
"""


def test_sigterm_lets_the_running_job_finish_and_takes_no_other(node):
    for runtime in NATIVE:
        put(node, runtime.language, "a", "b", attempts=1)
        worker = start(node, FINISHES, runtime, Q=runtime.language, RESULT="finished")
        lua.expect_line(worker, "running")
        worker.terminate()
        output = await_exit(worker, 0)
        expect(output == "1\t0\ttrue\n", "%s: %r", runtime.language, output)
        expect_job(node, runtime.language, "a", "done", 1)
        expect_job(node, runtime.language, "b", "waiting", 0)


def test_a_job_with_one_attempt_that_is_left_unfinished_is_reported(node):
    put(node, "q", "a", attempts=1)
    worker = start(node, FINISHES, Q="q")
    lua.expect_line(worker, "running")
    worker.terminate()
    output = await_exit(worker, 0)
    expect("job 'a' of queue 'q', attempt 1: " in output and output.endswith("0\t0\ttrue\n"), "%r", output)
    expect_job(node, "q", "a", "dead", 1)


IDLES = 'report(state.work({ { state.queue("a"), error }, { state.queue("b"), error } }, { drain = 3600 }))'


def test_sigterm_ends_an_idle_worker_long_before_its_drain_time(node):
    for runtime in NATIVE:
        worker = start(node, IDLES, runtime)
        await_blocked(node, 1)
        worker.terminate()
        expect(await_exit(worker, 0) == "0\t0\ttrue\n", "%s has not drained", runtime.language)
        expect(not node.call("SESSION", "LIST"), "%s has left a session", runtime.language)
    worker = start(node, 'report(state.queue("a").work(error, { drain = 3600 }))')
    await_blocked(node, 1)
    node.kill()
    worker.terminate()
    expect(await_exit(worker, 0) == "0\t0\ttrue\n", "an outage has kept the worker")


COROUTINES = """
local n_done = 0
in_coroutines(5, function()
  local counts = assert(state.queue("q").work(function(job)
    print("running")
    repeat coroutine.yield() until job.stopping() and job.id ~= os.getenv("HANGS")
    return "finished"
  end, { drain = tonumber(os.getenv("DRAIN")) }))
  n_done = n_done + counts.done
end)
print(n_done)
"""


def test_all_coroutine_workers_drain(node):
    cases = (("abc", "", "3600", 0, "3\n"), ("def", "e", "3", -signal.SIGTERM, ""))
    for ids, hangs, drain, status, output in cases:
        put(node, "q", *ids)
        worker = start(node, COROUTINES, HANGS=hangs, DRAIN=drain)
        for _ in ids:
            lua.expect_line(worker, "running")
        await_blocked(node, 2)
        worker.terminate()
        expect(await_exit(worker, status) == output, "wrong output")
        for job_id in ids:
            if job_id == hangs:
                await_return(node, "q", job_id)
            else:
                expect_job(node, "q", job_id, "done", 1)


HANGS = """
state.queue(os.getenv("Q")).work(function(job)
  print("running")
  repeat until job.stopping()
  print("stopping")
  %s
end, { drain = %s })
"""


def test_the_drain_time_ends_a_handler_that_hangs(node):
    hangs = ("io.read()", 'state.wait("never", 1, 3600)', "io.read()", "while true do end")
    for i, (runtime, hang) in enumerate(zip(itertools.cycle(NATIVE), hangs)):
        queue, attempts = f"q{i}", 1 if i == 2 else 3
        put(node, queue, "a", attempts=attempts)
        worker = start(node, HANGS % (hang, 0.2), runtime, Q=queue)
        lua.expect_line(worker, "running")
        worker.terminate()
        await_exit(worker, -signal.SIGTERM)
        expect_job(node, queue, "a", *(("dead", 1) if attempts == 1 else ("waiting", 0)))


def test_a_second_sigterm_ends_the_drain():
    with Cluster(1) as c:
        put(c, "q", "a")
        worker = start(c, HANGS % ("io.read()", 3600), Q="q")
        lua.expect_line(worker, "running")
        worker.terminate()
        lua.expect_line(worker, "stopping")
        expect_job(c, "q", "a", "active", 1)
        worker.terminate()
        await_exit(worker, -signal.SIGTERM)
        expect_job(c, "q", "a", "waiting", 0)


def test_a_job_is_delayed_while_its_command_may_still_run(node):
    put(node, "q", "a")
    worker = start(node, HANGS % ('job.execute("echo started; exec sleep 1000", { grace = 60 })', 3600), Q="q")
    lua.expect_line(worker, "running")
    worker.terminate()
    lua.expect_line(worker, "stopping")
    lua.expect_line(worker, "started")
    worker.terminate()
    await_exit(worker, -signal.SIGTERM)
    expect_job(node, "q", "a", "delayed", 0)


BLOCKS_THE_LOOP = """
in_coroutines(4, function(i)
  local function hang()
    print("running")
    io.read()
  end
  local one, two = { { state.queue("q"), hang } }, { { state.queue("r"), hang }, { state.queue("s"), hang } }
  state.work(i < 4 and one or two, { drain = 0.2 })
end)
"""


def test_jobs_that_idle_workers_take_while_the_event_loop_is_blocked_lose_no_attempt(node):
    worker = start(node, BLOCKS_THE_LOOP)
    await_blocked(node, 4)
    put(node, "q", "a")
    lua.expect_line(worker, "running")
    for queue, job_id in (("q", "b"), ("s", "c")):
        put(node, queue, job_id, attempts=1)
        wait_for(lambda q=queue, i=job_id: job(node, q, i)[0] == "active", 20, "an idle worker to take the job")
    worker.terminate()
    await_exit(worker, -signal.SIGTERM)
    for queue, job_id in (("q", "a"), ("q", "b"), ("s", "c")):
        await_return(node, queue, job_id)


def test_jobs_that_new_workers_take_while_the_event_loop_is_blocked_lose_no_attempt(node):
    put(node, "q", *"abc")
    worker = start(node, BLOCKS_THE_LOOP)
    lua.expect_line(worker, "running")
    worker.terminate()
    await_exit(worker, -signal.SIGTERM)
    for job_id in "abc":
        await_return(node, "q", job_id)


HANDLERS = """
local q = state.queue("q")
local function pause() print("paused") io.read() end
q.work(pause, { limit = 1 })
state.work({ { q, pause } }, { limit = 1, signals = false })
state.work({ { q, pause } }, { limit = 1 })
pause()
pcall(q.work, function() error("interrupted!") end, { drain = 1 })
pause()
"""


def test_the_handler_is_installed_only_while_a_worker_needs_it(node):
    put(node, "q", *"abcd")
    worker = start(node, HANDLERS)
    for i, catches in enumerate((False, False, True, False, False)):
        lua.expect_line(worker, "paused")
        expect(catches_sigterm(worker) == catches, "wrong action of SIGTERM at pause %d", i)
        lua_hosts.proceed(worker)
    lua.finish(worker)


HOST = """
local uv = require "luv"
state.configure({ event_loop = "luv" })
local term = uv.new_signal()
term:start("sigterm", function()
  print("the host's handler", state.stop_workers())
  term:unref()
end)
coroutine.wrap(function() report(state.work({ { state.queue("q"), error } })) end)()
uv.run()
"""


def test_a_host_keeps_its_own_handler(node):
    worker = start(node, HOST)
    await_blocked(node, 1)
    worker.terminate()
    output = await_exit(worker, 0)
    expect(output == "the host's handler\t1\n0\t0\ttrue\n", "%r", output)


def test_ctrl_c_does_not_run_a_job_with_one_attempt_twice(node):
    put(node, "q", "a", attempts=1)
    worker = start(node, 'state.queue("q").work(function() print("running") state.wait("never", 1, 3600) end)')
    lua.expect_line(worker, "running")
    worker.send_signal(signal.SIGINT)
    await_exit(worker, 1)
    expect_job(node, "q", "a", "dead", 1)


# In the first process, the crash waits until all eight jobs run. Later, a job stays for a while if it has neighbors.
CRASHES = """
local n_running = 0
in_coroutines(8, function()
  assert(state.queue("q").work(function(job)
    n_running = n_running + 1
    if job.id == os.getenv("POISON") then
      repeat coroutine.yield() until job.attempt > 1 or n_running == 8
      for _ = 1, 50 do coroutine.yield() end
      os.execute("kill -KILL $PPID")
    end
    for _ = 1, job.attempt == 1 and math.huge or 100 do coroutine.yield() end
    n_running = n_running - 1
  end, { until_empty = true }))
end)
"""


def test_a_job_that_crashes_its_process_spares_its_neighbors():
    for poison in sample(["a", "h", "d"]):
        with Cluster(1) as c:
            put(c, "q", *"abcdefgh")
            for _ in range(3):
                await_exit(start(c, CRASHES, POISON=poison), -signal.SIGKILL)
                for session in c.nodes[0].call("SESSION", "LIST"):  # A short TTL could expire while the process lives.
                    c.nodes[0].call("SESSION", "CLOSE", fields(session)["id"])
            await_exit(start(c, CRASHES, POISON=poison), 0)
            for job_id in "abcdefgh":
                expect_job(c, "q", job_id, *(("dead", 3) if job_id == poison else ("done", 2)))


BUSY = """
report(state.queue("q").work(function()
  assert(state.connect({ name = "idle" }).set("k", 1)) -- The bridge examines this client after the worker's.
  print("running")
  io.read()
end, { limit = 1 }))
"""


def test_the_bridge_keeps_the_job_of_a_handler_that_sends_no_request():
    with Cluster(1) as c:
        put(c, "q", "a")
        worker = start(c, BUSY, GOPHER)
        lua.expect_line(worker, "running")
        wait_for(lambda: all(fields(s)["name"] != b"idle" for s in c.nodes[0].call("SESSION", "LIST")), 20,
                 "the bridge to close the unused session")
        expect_job(c, "q", "a", "active", 1)
        lua.finish(worker)
        expect_job(c, "q", "a", "done", 1)
