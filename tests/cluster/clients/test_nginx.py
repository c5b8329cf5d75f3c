"""The Lua client in Debian's nginx: calls yield, and a lock belongs to its request however that request ends."""
import contextlib
import os
import re
import signal
import socket
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import nginx
from cluster import IMPATIENT, PATIENCE, TOP, Cluster, expect, wait_for
from lua_hosts import await_lock, hold, holders

# Each phase runs the Lua code in the query argument of its name. The master has already used the client.
HTTP = """
lua_check_client_abort on;
init_by_lua_block {
  state = require "holdfast"
  state.configure({ timeout = 60, session_ttl = 600, name = "web" })
  assert(state.increment("starts"))
  lenient = state.connect({ timeout = 60, session_ttl = 600, raise = false })
  shared = {}
  function run(phase)
    return assert(loadstring(ngx.unescape_uri(ngx.var["arg_" .. phase] or "")))()
  end
}
"""
SERVER = """
location / {
  access_by_lua_block { run("access") }
  content_by_lua_block { ngx.print(table.concat({ run("content") }, " ")) }
  header_filter_by_lua_block { run("header") }
  log_by_lua_block { run("log") }
}
location /next {
  content_by_lua_block { ngx.print(table.concat({ run("next") }, " ")) }
}
"""


class Request:
    def __init__(self, server, content="", **phases):
        self.socket = socket.create_connection(("127.0.0.1", server.port), 60 * PATIENCE)
        query = urllib.parse.urlencode(dict(phases, content=content), quote_via=urllib.parse.quote)
        self.socket.sendall(b"GET /?%s HTTP/1.0\r\n\r\n" % query.encode())

    def reply(self):
        """The status and the body."""
        with self.socket, self.socket.makefile("rb") as file:
            head, _, body = file.read().decode().partition("\r\n\r\n")
        return head[9:12] + " " + body


def get(server, wanted, content="", **phases):
    got = Request(server, content, **phases).reply()
    expect(got.startswith(wanted) if len(wanted) == 3 else got == wanted, "%r, not %r: %s", got, wanted, server.log())


@contextlib.contextmanager
def site(c, allowed=()):
    """Yields nginx. Afterwards, it must have logged nothing but the `allowed` texts."""
    with nginx.running(c.dir, c.addresses(), SERVER, HTTP) as server:
        yield server
    lines = [line for line in server.log().splitlines() if " [" in line[:25]]
    lines = [line for line in lines if not any(text in line for text in allowed)]
    expect(not lines, "nginx has logged: %s", lines)


def test_a_waiting_call_does_not_block_the_worker(node):
    with site(node) as server:
        waiting = Request(server, 'shared.waits = true return state.wait("flag", "on", 60)')
        get(server, "200 true 1", 'while not shared.waits do state.sleep(0.01) end '
            'return tostring(state.set("flag", "on")), state.get("starts")')
        expect(waiting.reply() == "200 on", "the wait")
        limited = 'if not state.rate_limit("ip", 2, 600) then ngx.exit(429) end'
        for status in ("200", "200", "429"):
            get(server, status, access=limited)
        get(server, "200 ", header='assert(state.increment("n"))', log='assert(state.increment("n"))')
        get(server, "200 2", 'return (state.wait("n", 2, 60))')


def test_a_function_is_first_used_in_a_phase_that_cannot_yield(node):
    with site(node) as server:
        get(server, "200 ", header='assert(state.queue("q").put("header"))', log='assert(state.set("phase", "log"))')
        get(server, "200 header log", 'return state.queue("q").take(0).payload, (state.wait("phase", "log", 60))')


def test_a_lock_ends_with_its_request(node):
    with site(node, allowed=["boom"]) as server:
        for status, phases in (
            ("403", {"content": 'state.with_lock("l", function() ngx.exit(403) end)'}),
            ("302", {"access": 'state.once("l", function() ngx.redirect("/elsewhere") end)'}),
            ("500", {"content": 'assert(state.lock("l")) error("boom")'}),
            ("200", {"content": 'assert(state.semaphore("l", 1).acquire())'}),
            ("200", {"content": 'ngx.thread.wait(ngx.thread.spawn(function() assert(state.lock("l")) end))'}),
            ("200", {"log": 'assert(state.lock("l"))'}),
            ("200", {"content": 'ngx.timer.at(0, function() assert(state.lock("l")) state.set("timer", 1) end) '
                                'state.wait("timer", 1)'}),
        ):
            get(server, status, **phases)
            get(server, "200 free", 'return assert(state.with_lock("l", function() return "free" end, { wait = 20 }))')


FAILS = 'state.set("text", "x") local function fail() state.with_lock("l", function() state.increment("text") end) end '
READABLE = "key 'text' does not contain a number (wrong_type)"


def test_an_uncaught_error_is_logged_with_its_message_and_code(node):
    in_handlers = [{phase: FAILS + "fail()"} for phase in ("access", "content", "header", "log")]
    in_handlers.append({"content": FAILS + "ngx.timer.at(0, fail)"})
    in_coroutines = [{"content": FAILS + start} for start in ("coroutine.wrap(fail)()", "ngx.thread.spawn(fail)")]
    with nginx.running(node.dir, node.addresses(), SERVER, HTTP) as server:
        for n, phases in enumerate(in_handlers + in_coroutines, 1):
            expect(n > len(in_handlers) + 1 or "unknown reason" not in server.log(), "the log: %s", server.log())
            Request(server, **phases).reply()
            wait_for(lambda: server.log().count(READABLE) == n, 20, "the error of %s" % phases)
            await_lock(node, "l", 0)


def test_a_client_without_the_c_module_is_refused(node):
    with site(node) as server:
        get(server, "200 true", """for name in pairs(package.loaded) do
              if name == "holdfast" or name:find("^state") then package.loaded[name] = nil end
            end
            package.cpath = ""
            return tostring(select(2, pcall(require, "holdfast")):find("needs its C module") ~= nil)""")


def test_a_caught_error_is_an_object(node):
    with nginx.running(node.dir, node.addresses(), SERVER, HTTP) as server:
        for catch in ("pcall(fail)", "xpcall(fail, function(err) return err end)",
                      "coroutine.resume(coroutine.create(fail))", "ngx.thread.wait(ngx.thread.spawn(fail))"):
            get(server, "200 wrong_type", FAILS + "return select(2, %s).code" % catch)


def test_a_call_ends_at_once_when_nginx_abandons_its_coroutine(node):
    """The request goes on, and needs the same lock. Its other locks stay."""
    again = 'return assert(state.with_lock("l", function() return tostring(state.is_locked("kept")) end, 20))'
    kept = 'assert(state.lock("kept")) '
    killed = 'local thread = ngx.thread.spawn(%s) state.sleep(0.05) assert(ngx.thread.kill(thread)) '
    with site(node) as server:
        get(server, "200 true", kept + 'state.with_lock("l", function() ngx.exec("/next", ngx.var.args) end)',
            next=again)
        get(server, "200 true", again, access=kept + 'state.once("l", function() ngx.exit(ngx.OK) end)')
        get(server, "200 true", kept + killed % 'state.with_lock, "l", function() ngx.sleep(600) end' + again)
        get(server, "200 true", kept + 'local lock = state.hold("l") ' + killed % 'state.lock, "l", 600'
            + "lock.release() " + again)
        get(server, "200 done", 'state.workflow("w", function() ngx.exec("/next", ngx.var.args) end)',
            next='return (assert(state.workflow("w", function() return "done" end, { wait = 20 })))')
        get(server, "200 false true", """return state.with_lock("l", function(lock)
            local has_left = pcall(ngx.exec, {})
            ngx.sleep(0.05)
            return tostring(has_left), tostring(lock.alive())
          end)""")


def test_the_command_of_a_request_ends_before_its_lock(node):
    with site(node) as server:
        script = "cd %s; trap 'sleep 0.3; echo >ended; exit' TERM; echo >running; while :; do sleep 0.02; done"
        script %= node.dir
        request = Request(server, 'state.with_lock("l", function(lock) assert(lock.execute([[%s]])) end)' % script)
        wait_for(lambda: os.path.exists(node.dir + "/running"), 20, "the command")
        request.socket.close()
        await_lock(node, "l", 0)
        expect(os.path.exists(node.dir + "/ended"), "the lock was free while the command ran")


def test_a_lock_lasts_through_the_phases_of_its_request(node):
    with site(node) as server:
        get(server, "200 true true true", access='ngx.ctx.lock = assert(state.hold("l"))', content='''
            ngx.sleep(0.3)
            local is_reentered = state.with_lock("l", ngx.ctx.lock.alive, { reentrant = true, wait = 0 })
            return tostring(is_reentered), tostring(state.unlock("l")), tostring(not state.is_locked("l"))''')


def test_on_lost_runs_while_its_request_sleeps(node):
    with site(node) as server:
        for n in (1, 2):  # The timer in the background ends with the last callback, and must start again.
            holder = Request(server, """local is_lost = false
                state.hold("l").on_lost(function() is_lost = true end)
                state.increment("n")
                for _ = 1, 3000 do
                  if is_lost then return "lost" end
                  ngx.sleep(0.01)
                end""")
            wait_for(lambda: node.call("GET", "n") == b"%d" % n, 20, "the callback to be registered")
            node.call("LOCK", "BREAK", "l")
            expect(holder.reply() == "200 lost", "on_lost has not run")


def test_a_block_fences_only_the_writes_of_its_request(node):
    with site(node) as server:
        holder = Request(server, """local code
            pcall(state.with_lock, "l", function()
              shared.is_inside = true
              while not shared.has_written do ngx.sleep(0.01) end
              code = select(2, pcall(state.set, "k", "stale")).code
            end)
            return code, (state.get("k"))""")
        get(server, "200", "while not shared.is_inside do ngx.sleep(0.01) end")
        node.call("LOCK", "BREAK", "l")
        get(server, "200", 'state.set("k", "new") shared.has_written = true')
        reply = holder.reply()
        expect(reply == "200 lost new", "the holder has replied %r", reply)


def test_a_block_that_was_left_does_not_fence_the_later_phases(node):
    count = 'state.increment("n")'
    with site(node, allowed=["lock 'l' was lost"]) as server:
        for status, leave, phases in (
            ("200", "ngx.exit(ngx.OK)", ("content", "header", "log")),
            ("403", "ngx.exit(403)", ("header", "log")),
            ("200", 'ngx.exec("/next", ngx.var.args)', ("next",)),
        ):
            node.call("DEL", "n")
            access = 'state.with_lock("l", function() state.command("LOCK", "BREAK", "l") %s end)' % leave
            get(server, status, access=access, **dict.fromkeys(phases, count))
            wait_for(lambda: node.call("GET", "n") == b"%d" % len(phases), 20, "the writes after " + leave)


def test_a_client_that_leaves_frees_its_lock_and_its_place(node):
    with site(node) as server:
        worker, = server.workers()
        holder = Request(server, 'state.with_lock("l", function() ngx.sleep(600) end)')
        await_lock(node, "l", 1)
        lockers = [Request(server, 'shared[#shared + 1] = 1 state.lock("l", 600)') for _ in range(20)]
        takers = [Request(server, 'shared[#shared + 1] = 1 state.queue("q").take(600)') for _ in range(5)]
        get(server, "200", "while #shared < 25 do ngx.sleep(0.01) end")
        await_lock(node, "l", 1, 20)
        for request in lockers + takers:
            request.socket.close()
        await_lock(node, "l", 1, 0)
        holder.socket.close()
        await_lock(node, "l", 0)
        get(server, "200 job", 'collectgarbage() state.queue("q").put("job") return state.queue("q").take(20).payload')
        expect(server.workers() == [worker], "the worker has died")


TAKES_A_TURN = """
local function turn()
  return assert(state.with_lock("l", function()
    shared.inside = (shared.inside or 0) + 1
    ngx.sleep(0.001)
    local inside = assert(state.with_lock("l", function() return shared.inside end, { reentrant = true }))
    shared.inside = shared.inside - 1
    return inside
  end, { reentrant = true, wait = 60 }))
end
local thread = ngx.thread.spawn(turn)
return turn(), (select(2, ngx.thread.wait(thread)))
"""


def test_requests_and_light_threads_exclude_each_other(node):
    with site(node) as server:
        for _ in range(2):  # The second round runs in reused coroutines.
            replies = {request.reply() for request in [Request(server, TAKES_A_TURN) for _ in range(30)]}
            expect(replies == {"200 1 1"}, "requests inside the lock: %s", replies)


def test_writes_are_applied_once_while_leaders_are_killed():
    count = 'local n = 0 while not shared.stop do assert(state.increment("n")) n = n + 1 end return n'
    with Cluster(**IMPATIENT) as c, site(c) as server:
        requests = [Request(server, count) for _ in range(50)]
        for _ in range(2):
            leader = c.wait_leader()
            before = int(leader.call("GET", "n") or 0)
            wait_for(lambda: int(leader.call("GET", "n") or 0) > before + 200, 20, "writes")
            leader.kill()
            c.wait_leader(not_node=leader)
            leader.start()
        get(server, "200", "shared.stop = true")
        total = sum(int(request.reply()[4:]) for request in requests)
        get(server, "200 %d" % total, 'return state.get("n")')


def test_requests_with_different_locks_share_a_few_threads(node):
    with site(node) as server:
        worker, = server.workers()
        hold = 'return state.with_lock("l%d", function() state.increment("n") return (state.wait("go", "done")) end)'
        requests = [Request(server, hold % i) for i in range(300)]
        wait_for(lambda: node.call("GET", "n") == b"300", 30, "300 holders")
        n_threads, n_descriptors = (len(os.listdir(f"/proc/{worker}/{kind}")) for kind in ("task", "fd"))
        expect(n_threads < 10 and n_descriptors < 300 + 30, "%d threads, %d descriptors", n_threads, n_descriptors)
        get(server, "200", 'state.set("go", "done")')
        expect({request.reply() for request in requests} == {"200 done"}, "the replies")


def test_a_reload_finishes_requests_and_closes_sessions(node):
    with site(node) as server:
        old, = server.workers()
        request = Request(server, 'return state.with_lock("l", function() return (state.wait("go", "on", 60)) end)')
        await_lock(node, "l", 1)
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: node.call("GET", "starts") == b"2" and len(server.workers()) == 2, 20, "the new worker")
        node.call("SET", "go", "on")
        expect(request.reply() == "200 on", "the request")
        wait_for(lambda: old not in server.workers(), 20, "the exit of the old worker")
        wait_for(lambda: len(node.call("SESSION", "LIST")) == 1, 20, "only the session of the master")


def start_timers(server, bodies):
    """Runs each body in a timer with `raise = false`. The timer stores the third result in the key "ended:NAME"."""
    for name, body in bodies.items():
        get(server, "200", """shared.timers = (shared.timers or 0) + 1
            ngx.timer.at(0, function()
              local state = lenient
              shared.timers = shared.timers - 1
              state.set("ended:%s", tostring((select(3, (function() %s end)()))))
            end)""" % (name, body))
    get(server, "200", "while shared.timers > 0 do ngx.sleep(0.01) end")


def reload(server):
    """Returns a function that waits for the exit of the old worker."""
    old, = server.workers()
    server.process.send_signal(signal.SIGHUP)
    return lambda: wait_for(lambda: old not in server.workers(), 20, "the exit of the old worker")


def test_a_reload_ends_the_waits_of_timers(node):
    stopped = {
        "watch": 'return state.watch("k", print)',
        "busy watch": 'state.set("busy", 0) return state.watch("busy", function() state.increment("busy") end, '
                      '{ initial = true })',
        "sleep": 'return state.sleep(600)',
        "campaign": 'return state.election("taken").campaign(600)',
        "permit": 'return state.semaphore("s", 1).acquire(600)',
        "barrier": 'return state.barrier("b", 2).await(600)',
        "rate": 'state.rate_limit("r", 1, 500) return state.rate_limit("r", 1, 500, { wait = 600 })',
        "job": 'local q = state.queue("unserved") return q.wait(q.put(1), 600)',
    }
    for i in range(8):  # Most of these wait in memory, behind the first.
        stopped["wait %d" % i] = 'return state.wait("k", 1, 600)'
        stopped["lock %d" % i] = 'return state.with_lock("taken", print, 600)'
        stopped["take %d" % i] = 'return state.queue("empty").take(600)'
        stopped["latch %d" % i] = 'return state.latch("latch", 1).await(600)'
        stopped["once %d" % i] = 'return state.once("taken", print, { wait = 600 })'
    others = {
        "pop": ('return state.command("BLPOP", "list", 600)', "unknown"),
        "workflow": ('return state.workflow("w", function(w) w.sleep("nap", 600) end)', "unavailable"),
        "worker": ('return nil, nil, state.queue("idle").work(print).stopped', "true"),
    }
    node.call("LOCK", "ACQUIRE", "s", hold(node, "taken"), "PERMITS", 1, "OF", 1)
    with site(node) as server:
        start_timers(server, dict(stopped, **{name: body for name, (body, _) in others.items()}))
        reload(server)()
        wanted = dict(dict.fromkeys(stopped, "stopped"), **{name: code for name, (_, code) in others.items()})
        got = {name: (node.call("GET", "ended:" + name) or b"").decode() for name in wanted}
        expect(got == wanted, "wrong codes: %s", {name: got[name] for name in got if got[name] != wanted[name]})
        await_lock(node, "taken", 1, 0)


def test_a_reload_ends_timers_that_catch_nothing_without_an_error(node):
    waits = ('state.watch("k", print)', 'state.with_lock("l", function() state.sleep(600) end)', 'state.lock("m", 600)')
    hold(node, "m")
    with site(node) as server:
        for wait in waits:
            get(server, "200", 'ngx.timer.at(0, function() %s state.set("continued", 1) end)' % wait)
        await_lock(node, "l", 1)
        await_lock(node, "m", 1, 1)
        reload(server)()
        expect(node.call("GET", "continued") is None and not holders(node, "l"), "the timers have ended")


def test_a_reload_ends_timers_that_retry_for_ever(node):
    counted = 'state.increment("rounds") '
    with site(node, allowed=["keeps waiting"]) as server:
        start_timers(server, {
            "watch": 'while true do %s pcall(state.watch, "k", print) end' % counted,
            "worker": 'while true do %s state.queue("q").work(print) end' % counted,
            "chain": 'local function run() %s state.watch("k", print) ngx.timer.at(0, run) end run()' % counted,
            "leader": 'local lock = assert(state.hold("l")) while lock.alive() do state.sleep(0.01) end',
        })
        await_lock(node, "l", 1)
        reload(server)()
        expect(int(node.call("GET", "rounds")) <= 3 * 7, "the loops have spun")
        expect(not holders(node, "l"), "the lock has outlived the worker")


def test_a_reload_lets_requests_jobs_and_steps_finish(node):
    """They still wait when the wait of a timer has ended twice."""
    work = 'function() state.increment("running") return assert(state.wait("go", "on", 60)) end'
    with site(node) as server:
        request = Request(server, "return (%s)()" % work)
        start_timers(server, {
            "job": 'local q = state.queue("q") q.put(1) return nil, nil, q.work(%s).done' % work,
            "step": 'return nil, nil, (state.workflow("w", function(w) return w.step("s", %s) end))' % work,
            "sleep": 'state.sleep(600) return state.sleep(600)',
        })
        wait_for(lambda: node.call("GET", "running") == b"3", 20, "the request, the job and the step")
        await_exit = reload(server)
        wait_for(lambda: node.call("GET", "ended:sleep"), 20, "the end of the timer")
        node.call("SET", "go", "on")
        expect(request.reply() == "200 on", "the request")
        await_exit()
        expect(node.call("MGET", "ended:job", "ended:step") == [b"1", b"on"], "the job and the step")


def test_a_worker_exits_during_an_outage():
    with Cluster(1) as c, site(c) as server:
        start_timers(server, {
            "watch": 'state.configure({ timeout = 1 }) state.watch("k", function() state.set("seen", 1) end, '
                     '{ initial = true })',
            "wait": 'state.wait("k", 1, 600)',
            "take": 'state.queue("q").take(600)',
            "work": 'state.queue("q").work(print)',
            "late take": 'local q = state.queue("late") q.take(0) state.set("ready", 1) '
                         'while not shared.is_down do ngx.sleep(0.01) end q.take(600)',
        })
        wait_for(lambda: all(c.nodes[0].call("MGET", "seen", "ready")), 20, "the watch and the first take")
        old, = server.workers()
        c.nodes[0].kill()
        get(server, "200", "shared.is_down = true")
        os.kill(old, signal.SIGQUIT)  # As at a reload, which would need the cluster here.
        wait_for(lambda: old not in server.workers(), 30, "the exit of the worker")


def fetch(server, path):
    """The body, or else the status."""
    url = "http://127.0.0.1:%d%s" % (server.port, path)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as reply:
            return reply.read().decode()
    except urllib.error.HTTPError as e:
        return e.code


def site_of_the_guide(c, timeout):
    with open(TOP + "/docs/guides/nginx.md") as page:
        http, *locations, timer = re.findall(r"```nginx\n(.*?)```", page.read(), re.DOTALL)
    http = re.sub(r'"10\.0.*?", timeout = 1', '"%s", timeout = %s' % (c.addresses(), timeout), http)
    return nginx.running(c.dir, "", "".join(locations), http + timer)


def test_the_configuration_of_the_guide(node):
    with site_of_the_guide(node, 60) as server:
        expect([fetch(server, "/api") for _ in range(101)] == ["ok\n"] * 100 + [429], "the rate limit")
        expect([fetch(server, "/checkout?cart=7") for _ in range(2)] == ["order 1\n", "order 2\n"], "the orders")
        report = fetch(server, "/report")
        expect(report.startswith("built at") and fetch(server, "/report") == report, "the report: %s", report)
        node.call("SET", "maintenance", "true")
        expect(fetch(server, "/report") == 503, "the flag")
        reload(server)()
        expect("[" not in server.log(), "nginx has logged: %s", server.log())


def test_the_configuration_of_the_guide_in_an_outage():
    with Cluster(1) as c:
        c.nodes[0].kill()
        with site_of_the_guide(c, 0.1) as server, ThreadPoolExecutor(3) as pool:
            replies = list(pool.map(lambda path: fetch(server, path), ("/api", "/report", "/checkout")))
            expect(replies == ["ok\n", 500, 503], "the replies are %s", replies)
            wait_for(lambda: server.log().count("cannot watch") >= 2, 20, "the timer to watch again")
