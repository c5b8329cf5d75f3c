"""The C module in a program that daemonizes, closes descriptors, handles signals, or has many waiting coroutines."""
import os
import signal
import subprocess

import lua_programs as lua
from cluster import BUILD, Cluster, expect, wait_for
from lua_hosts import hold, waiters
from matrix import FULL, sample

# Debian builds luaposix for Lua 5.1 and 5.3 in all its releases.
LANGUAGES = {"lua5.3": "5.3", "luajit": "5.1"}


def start(c, language, program, limits=":"):
    variables = dict(lua.environment(c), HOLDFAST_TIMEOUT="60", LUA_CPATH=f"{BUILD}/lua/{LANGUAGES[language]}/?.so;;")
    program = "io.stdout:setvbuf('no') state = require 'state' " + program
    command = ["sh", "-c", limits + '; exec "$@"', "-", language, "-e", program]
    return subprocess.Popen(command, env=variables, cwd=c.dir, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, preexec_fn=lua.prepare_process)


def await_waiters(node, name, n):
    wait_for(lambda: len(node.call("LOCK", "INFO", name)[-1]) == n, 30, "%d waiters" % n)


# The program's own sockets take the numbers of the client's. Each has a byte to read, and must receive no other.
CLOSES_DESCRIPTORS = """
local unistd, socket, poll = require "posix.unistd", require "posix.sys.socket", require "posix.poll"
local looped = state.connect({ event_loop = function(fd, seconds) poll.rpoll(fd or -1, math.ceil(seconds * 1000)) end })
local function use(n)
  assert(state.increment("n" .. arg[1]) == n)
  coroutine.wrap(function() assert(looped.increment("m" .. arg[1]) == n) end)()
end
state.configure({ session_ttl = 3 })
local lock = assert(state.hold("l" .. arg[1]))
use(1)
while #state.command("CLIENT", "LIST"):gsub("[^\\n]", "") < 4 do state.sleep(0.05) end -- All threads connect.
if arg[1] == "fork" and unistd.fork() ~= 0 then
  return os.exit(0)
end
for fd = 3, 63 do unistd.close(fd) end
local own = {}
for i = 1, 20, 2 do
  own[i], own[i + 1] = socket.socketpair(socket.AF_UNIX, socket.SOCK_STREAM, 0)
  unistd.write(own[i], "x")
  unistd.write(own[i + 1], "x")
end
use(2)
state.sleep(arg[1] == "fork" and 0 or 3.5) -- Longer than the session's TTL.
print(lock.alive())
state.close()
looped.close()
for _, fd in ipairs(own) do
  assert(poll.rpoll(fd, 0) == 1 and unistd.read(fd, 100) == "x" and unistd.write(fd, "") == 0, fd)
end
"""


def test_the_client_leaves_reused_descriptors_alone():
    for language in sample(LANGUAGES):
        with Cluster(1) as c:
            for how, is_alive in (("stay", "true"), ("fork", "false")):
                output = lua.finish(start(c, language, "arg = { '%s' } %s" % (how, CLOSES_DESCRIPTORS)))
                expect(output == is_alive + "\n", "%s, %s: %s", language, how, output)


HANDLES_SIGNALS = """
state.configure({ raise = false })
local signal = require "posix.signal"
signal.signal(signal.SIGUSR1, function() print("handled", (state.increment("signals"))) end)
signal.signal(signal.SIGUSR2, function() state.close() print("closed") end)
signal.signal(signal.SIGTERM, function() print(state.unlock("own")) os.exit(3) end)
assert(state.lock("own") and state.lock("other"))
local function wait() print((select(3, state.with_lock("l", function() return 1, 2, "granted" end, 600)))) end
"""


def test_a_handled_signal_does_not_end_a_wait(node):
    """The handlers use the client too. The waiter keeps its place in the queue."""
    for language in sample(LANGUAGES):
        for call in ("wait()", "coroutine.wrap(wait)()"):
            session = hold(node, "l")
            program = start(node, language, HANDLES_SIGNALS + call)
            await_waiters(node, "l", 1)
            with node.wire() as later:
                later.send("LOCK", "ACQUIRE", "l", node.call("SESSION", "OPEN", "TTL", 600000), "WAIT", 600000)
                await_waiters(node, "l", 2)
                for n in (1, 2, 3):
                    program.send_signal(signal.SIGUSR1)
                    lua.expect_line(program, "handled\t%d" % n)
                node.call("SESSION", "CLOSE", session)
                output = lua.finish(program)
            expect(output == "granted\n", "%s, %s: %r", language, call, output)
            node.clear()


def test_a_signal_handler_can_close_the_client_or_exit(node):
    for language in sample(LANGUAGES):
        hold(node, "l")
        for how, status, wanted in ((signal.SIGUSR2, 0, "closed\nunknown\n"), (signal.SIGTERM, 3, "true\n")):
            program = start(node, language, HANDLES_SIGNALS + "wait()")
            await_waiters(node, "l", 1)
            program.send_signal(how)
            output = lua.finish(program, status)
            expect(output == wanted, "%s, %s: %r", language, how, output)
            expect(len(node.call("SESSION", "LIST")) == 1, "the program's session is still open")
        node.clear()


N_WAITERS = 1000 if FULL else 100
CROWD = """
local cqueues, uv = require "cqueues", require "luv"
local n, name, queue, order = %d, "%s", cqueues.new(), {}
local function custom(fd, seconds) cqueues.poll(fd and { pollfd = fd, events = "r" }, seconds) end
state.configure({ event_loop = name == "custom" and custom or name })
local function spawn(fn)
  if name == "luv" then coroutine.wrap(fn)() else queue:wrap(fn) end
end
local arrivals = 0
for _ = 1, n do
  spawn(function()
    %s
    arrivals = arrivals + 1
    local place = arrivals
    if place == n then print("waiting") end
    assert((function() %s end)())
  end)
end
if name == "luv" then uv.run() else assert(queue:loop()) end
for i, place in ipairs(order) do assert(i == place, "the order") end
print("done")
"""
LOCKS = 'return state.with_lock("l", function() order[#order + 1] = place return state.increment("n") end, 600)'


def crowd_waits(c, loop, call, release, before=""):
    program = start(c, "lua5.3", CROWD % (N_WAITERS, loop, before, call), limits="ulimit -n 1024")
    lua.expect_line(program, "waiting")
    wait_for(lambda: waiters(c, "l") or waiters(c, "s") or int(c.nodes[0].info("clients")["blocked_clients"]), 30,
             "a wait in the cluster")
    n_threads, n_descriptors = (len(os.listdir(f"/proc/{program.pid}/{kind}")) for kind in ("task", "fd"))
    release()
    expect(lua.finish(program) == "done\n", "the program's output")
    usage = "%s: %d threads, %d descriptors; " % (loop, n_threads, n_descriptors)
    expect(n_threads < 10 and n_descriptors < 30, usage + call)
    return usage


def test_many_waiters_for_a_lock_share_a_few_threads(node):
    note = ""
    for loop, before in (("cqueues", 'state.increment("burst")'), ("luv", 'state.get("k")'), ("custom", "")):
        session = hold(node, "l")
        note += crowd_waits(node, loop, LOCKS, lambda: node.call("SESSION", "CLOSE", session), before)
    expect(node.call("GET", "n") == b"%d" % (3 * N_WAITERS), "the count")
    return note


def test_so_do_the_waiters_for_permits_keys_latches_workflows_and_jobs(node):
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    node.call("LOCK", "ACQUIRE", "s", session, "PERMITS", 5, "OF", 5)
    for call, release in (
        ('local s = state.semaphore("s", 5) return s.acquire(600) and s.release()',
         lambda: node.call("SESSION", "CLOSE", session)),
        ('return state.wait("k", "v", 600)', lambda: node.call("SET", "k", "v")),
        ('return state.latch("latch", 1).await(600)', lambda: lua.run(node, 'state.latch("latch", 1).count_down()')),
        ('return state.workflow("w", function() return (state.wait("go", 1, 600)) end)',
         lambda: node.call("SET", "go", 1)),
        ('return state.queue("q").take(600).complete()',
         lambda: lua.run(node, 'for _ = 1, %d do state.queue("q").put(1) end' % N_WAITERS)),
    ):
        crowd_waits(node, "cqueues", call, release)
