"""CLOCK SKIP and CLOCK ADVANCE LIVE, with plain connections and with workers in Lua, Python and the shell."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import lua_programs
import python_programs
from cluster import expect, wait_for
from job_shell import same
from replies import error_of, fields
from sessions import HOUR_MS, sessions, wait_blocked, waiter

NODE_SETTINGS = dict(manual_clock_runs="yes")
DAY_MS = 24 * HOUR_MS

# Each run takes three days: a sleep, a backoff and a wait that times out.
LUA_WORKER = """
local flow = state.define_workflow("flow", function(w)
  w.sleep("nap", 86400)
  w.step("flaky", function() assert(state.increment("tries") > 1) end, { attempts = 2, backoff = 86400 })
  return w.wait("approved", 86400, { on_failure = "return" }) or "expired"
end)
state.work({ flow })
"""
PYTHON_WORKER = """
def flaky(step):
    assert client.increment("tries") > 1
def flow(w, _):
    w.sleep("nap", 86400)
    w.step("flaky", flaky, attempts=2, backoff=86400)
    try:
        return w.wait("approved", 86400, on_failure="raise")
    except holdfast.Timeout:
        return "expired"
client.work(client.define_workflow("flow", flow))
"""
WORKERS = ((lua_programs, LUA_WORKER), (python_programs, PYTHON_WORKER))


@contextlib.contextmanager
def skipping(node, *options):
    """Polls as `holdfast test` does. Yields the list of the jumps."""
    def poll():
        with node.wire(60) as wire:
            while not has_ended.wait(0.005):
                if ms := wire.call("CLOCK", "SKIP", *options):
                    jumps.append(ms)

    has_ended, jumps = threading.Event(), []
    with ThreadPoolExecutor(1) as pool:
        poller = pool.submit(poll)
        try:
            yield jumps
        finally:
            has_ended.set()
        poller.result()


@contextlib.contextmanager
def killed_afterward(process):
    with process:
        try:
            yield process
        finally:
            process.kill()


def skip(node, *options):
    return wait_for(lambda: node.call("CLOCK", "SKIP", *options), 20, "a skip")


def never_skips(node, *options):
    expect(not any(node.call("CLOCK", "SKIP", *options) for _ in range(20)), "time was skipped")


def advance(node, ms, *options):
    node.call("CLOCK", "ADVANCE", ms, "LIVE", *options, timeout=90)


def test_a_skip_needs_a_waiting_client_and_idle_workers(node):
    same(node.call("CLOCK", "SKIP"), None)
    node.call("QUEUE", "PUT", "q", "later", "ID", "later", "DELAY", DAY_MS)
    node.call("QUEUE", "PUT", "q", "now", "ID", "now")
    with node.wire(60) as worker:
        session = worker.call("SESSION", "OPEN", "TTL", 60000)
        token = fields(worker.call("QUEUE", "TAKE", "q", session))["token"]
        with waiter(node, "test", "QUEUE", "WAIT", "q", "later", 60000):
            wait_blocked(node, 1)
            never_skips(node)
        wait_blocked(node, 0)
        worker.call("QUEUE", "COMPLETE", "q", "now", token)
        never_skips(node)
        with waiter(node, "test", "QUEUE", "WAIT", "q", "later", 60000) as test:
            wait_blocked(node, 1)
            never_skips(node, "WORKERS", 1)
            worker.send("QUEUE", "TAKE", "q", session, "WAIT", 60000)
            same(skip(node, "MAX", HOUR_MS, "WORKERS", 1), HOUR_MS)
            expect(22 * HOUR_MS < skip(node, "WORKERS", 1) <= 23 * HOUR_MS, "the skip did not end at the job's time")
            worker.call("QUEUE", "COMPLETE", "q", "later", fields(worker.reply())["token"])
            same(fields(test.reply())["state"], b"done")


def test_housekeeping_is_no_reason_to_skip_and_needs_no_rounds(node):
    program = """
    local child = state.define_workflow("child", function(w) w.sleep("nap", 86400) end)
    local parent = state.define_workflow("parent", function(w) w.map("all", child, { 1, 2 }) w.wait("never") end)
    parent.start("p") print("started") state.work({ parent, child })"""
    node.call("SET", "cache", 1, "PX", 2 * DAY_MS)
    with killed_afterward(lua_programs.start(node, program)) as worker:
        lua_programs.expect_line(worker, "started")
        with waiter(node, "test", "WORKFLOW", "WAIT", "parent:p", 60000):
            with skipping(node, "WORKERS", 1) as jumps:
                wait_for(lambda: "never" in repr(node.call("WORKFLOW", "GET", "parent:p")), 30, "the wait")
            wait_for(lambda: node.call("CLOCK", "SKIP") is None, 20, "the end of the timers")
    expect(len(jumps) <= 2 and node.call("EXISTS", "cache") == 1, "the jumps were %s", jumps)


def test_a_wait_of_seconds_outlasts_a_run_of_days(node, sh):
    for n, (language, program) in enumerate(WORKERS):
        node.call("DEL", "tries")
        with killed_afterward(language.start(node, program)), skipping(node, "WORKERS", 1) as jumps:
            same(sh("workflow", "start", "flow", "a%d" % n, "--wait", 60).strip(), "expired")
            wait_for(lambda: round(sum(jumps) / DAY_MS) == 3, 20, "the replies to three days of skips")
            sh("workflow", "start", "flow", "b%d" % n)
            advance(node, DAY_MS, "WORKERS", 1)
            never_skips(node, "WORKERS", 1)
            sh("workflow", "signal", "flow:b%d" % n, "approved", "yes")
            same(sh("workflow", "wait", "flow:b%d" % n).strip(), "yes")


def test_an_advance_lets_the_workers_keep_up(node, sh):
    for n, (language, program) in enumerate(WORKERS):
        node.call("DEL", "tries")
        with killed_afterward(language.start(node, program)):
            sh("workflow", "start", "flow", n)
            advance(node, 3 * DAY_MS, "WORKERS", 1)
            same(fields(node.call("WORKFLOW", "GET", "flow:%d" % n))["state"], b"done")


def test_a_program_that_is_its_own_worker_skips_its_sleeps(node):
    with skipping(node):
        same(lua_programs.run(node, """
            print(state.workflow("inline", function(w) w.sleep("nap", 86400) return "rested" end))
            local q = state.queue("q")
            q.put("job", { delay = 86400 })
            q.work(function(job) print(job.payload) end, { until_empty = true })"""), "rested\njob\n")


def test_the_job_of_a_killed_worker_is_resumed(node, sh):
    sh("queue", "put", "q", "payload", "--id", "a")
    crashes = "state.connect({ session_ttl = 50 }).queue('q').work(function() print('busy') io.read() end)"
    with killed_afterward(lua_programs.start(node, crashes)) as first:
        lua_programs.expect_line(first, "busy")
    with skipping(node, "WORKERS", 1) as jumps, killed_afterward(sh.start("queue", "work", "q", "--", "cat")):
        same(fields(node.call("QUEUE", "WAIT", "q", "a", 60000, timeout=90))["state"], b"done")
    expect(0 < sum(jumps) < 60000, "the jumps were %s", jumps)


def test_an_advance_does_not_count_the_time_of_a_crash(node, sh):
    sh("workflow", "start", "flow", "a")
    crashes = "state.work({ state.define_workflow('flow', function() print('busy') io.read() end) })"
    with killed_afterward(lua_programs.start(node, crashes)) as first:
        lua_programs.expect_line(first, "busy")
    with killed_afterward(lua_programs.start(node, LUA_WORKER)):
        never_skips(node, "WORKERS", 1)
        advance(node, 3 * DAY_MS)
        same(fields(node.call("WORKFLOW", "GET", "flow:a"))["state"], b"done")


def test_an_advance_spares_sessions_and_leases(node, sh):
    wait = "until [ -e '%s/go' ]; do sleep 0.05; done" % node.dir
    clients = [sh.start(*words, "--", "sh", "-c", wait) for words in (
        ("lock", "a", "--ttl", "1m"), ("lock", "b", "--ttl", "1m", "--owner", "o"))]
    clients.append(lua_programs.start(node, "_, l = state.lock('c', { ttl = 60 }) io.read() assert(l.extend(60))"))
    clients.append(python_programs.start(node, "with client.lock('d', ttl=60) as l:\n sys.stdin.read()\n l.extend(60)"))
    with contextlib.ExitStack() as stack:
        for client in clients:
            stack.enter_context(killed_afterward(client))
        wait_for(lambda: len(node.call("LOCK", "LIST")) == 4, 30, "the clients")
        with node.wire() as wire:
            gone = wire.call("SESSION", "OPEN", "TTL", HOUR_MS)
        before = set(sessions(node))
        advance(node, DAY_MS)
        same((set(sessions(node)), len(node.call("LOCK", "LIST"))), (before - {gone}, 4))
        open(node.dir + "/go", "w").close()
        for client in clients[:2]:
            sh.finish(client)
        for client in clients[2:]:
            lua_programs.finish(client)


def test_schedules_deadlines_and_awaited_keys_are_timers(node, sh):
    node.call("SET", "k", 1, "PX", DAY_MS)
    with skipping(node, "WORKERS", 1), killed_afterward(sh.start("queue", "work", "q", "--", "true")):
        expect(node.call("WAITFOR", "k", "ABSENT", "TIMEOUT", 60000, timeout=90) is not None, "the key has not expired")
        node.call("SCHEDULE", "SET", "hourly", "0 * * * *", "q")
        advance(node, DAY_MS)
        n_done = fields(node.call("QUEUE", "INFO", "q"))["total-done"]
        expect(n_done in (24, 25), "%d slots have run", n_done)  # Real time passes too.
        node.call("SCHEDULE", "DELETE", "hourly")
        with killed_afterward(lua_programs.start(node, """
                state.work({ state.define_workflow("late", function(w) w.wait("never") end) })""")):
            sh("workflow", "start", "late", "a", "--deadline", "7d", "--wait", 60, status=1, error="deadline")


def test_the_clock_runs_and_blocked_requests_time_out_in_real_time(node):
    node.call("SET", "k", 1, "PX", 20)
    wait_for(lambda: not node.call("EXISTS", "k"), 10, "the expiry")
    commands = ["BLPOP list {s}", "WAITFOR k EXISTS TIMEOUT {ms}", "XREAD BLOCK {ms} STREAMS s $"]
    wires = [waiter(node, "long", *command.format(s=60, ms=60000).split()) for command in commands]
    wait_blocked(node, len(wires))
    advance(node, DAY_MS)
    for command in commands:
        with waiter(node, "short", *command.format(s=0.05, ms=50).split()) as wire:
            advance(node, DAY_MS)
            same(wire.reply(), None)
    wait_blocked(node, len(wires))
    for wire in wires:
        wire.close()


def test_bad_options_are_rejected(node):
    for command, error in (("SKIP MAX", "syntax"), ("SKIP MAX -1", "MAX must be"), ("SKIP WORKERS x", "WORKERS"),
                           ("SKIP LIVE 1", "syntax"), ("ADVANCE 1 WORKERS 1", "syntax"),
                           ("ADVANCE 1 LIVE MAX 1", "syntax"), ("ADVANCE 1 LIVE WORKERS 10001", "0 to 10000")):
        got = error_of(node.call, "CLOCK", *command.split())
        expect(error in got, "%s: %s", command, got)
