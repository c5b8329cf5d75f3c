"""The bridge transport in a host that forks, daemonizes, closes descriptors and handles signals, with luaposix."""
import signal
import subprocess
import threading

import lua_programs as lua
from cluster import Cluster, expect, wait_for
from job_shell import pairs
from lua_hosts import hold, holders, proceed, start, waiters
from lua_runtimes import Runtime
from matrix import sample
from shared_node import SharedNode

# Debian 12 has no luaposix for Lua 5.4.
RUNTIMES = sample(Runtime(language, "bridge") for language in ("lua5.3", "lua5.1", "luajit"))
PRELUDE = """
io.stdout:setvbuf("no")
state, unistd, signal = require "holdfast", require "posix.unistd", require "posix.signal"
wait = require("posix.sys.wait").wait
function reads_its_own(key, n)
  assert(state.set(key, key))
  for _ = 1, n do assert(assert(state.get(key)) == key, "the value of another key") end
  return true
end
function close_from(first) for fd = first, 63 do unistd.close(fd) end end
"""


def start_program(c: Cluster, runtime: Runtime, program: str) -> "subprocess.Popen[str]":
    return start(c, "-e", PRELUDE + program, runtime=runtime, HOLDFAST_SESSION_TTL="600")


def expect_output(node: SharedNode, program: str, expected: str) -> None:
    for runtime in RUNTIMES:
        output = lua.finish(start_program(node, runtime, program))
        expect(output == expected, "%s: %r", runtime.name, output)


# Each child ends by closing its Lua state, which runs the finalizers of the parent's clients.
FORKS = """
local lock, other = assert(state.hold("a")), state.connect()
for i = 1, 3 do
  if unistd.fork() == 0 then
    assert(i ~= 1 or not lock.alive() and not state.try_lock("a") and not pcall(lock.release))
    assert(i == 3 or reads_its_own("child" .. i, 200))
    return
  end
end
print(reads_its_own("parent", 200), select(3, wait()), select(3, wait()), select(3, wait()))
print(lock.alive(), other.is_locked("a") and lock.release())
"""


def test_a_forked_child_has_its_own_replies_and_locks(node: SharedNode) -> None:
    expect_output(node, FORKS, "true\t0\t0\t0\ntrue\ttrue\n")


def test_a_forked_child_reports_no_loss_of_its_parents_locks(node: SharedNode) -> None:
    expect_output(node, """
local lock = assert(state.hold("a"))
if unistd.fork() == 0 then
  io.stderr = io.stdout
  return state.close()
end
print(select(3, wait()), lock.release())
""", "0\ttrue\n")


DAEMONIZES = """
assert(state.set("k", 1))
if unistd.fork() ~= 0 then os.exit(0) end
unistd.setpid("s")
if unistd.fork() ~= 0 then os.exit(0) end
unistd.chdir("/")
local out = unistd.dup2(1, 100)
close_from(0)
local ok, why = pcall(function()
  assert(state.set("k", 2))
  print("to a closed stream")
  return reads_its_own("daemon", 20) and state.with_lock("a", function() return state.get("k") end)
end)
unistd.write(out, tostring(ok) .. " " .. tostring(why) .. "\\n")
"""


def test_a_daemon_goes_on_working(node: SharedNode) -> None:
    expect_output(node, DAEMONIZES, "true 2\n")


# The files and the pipe get the numbers that the client had.
CLOSES_DESCRIPTORS = """
print(state.with_lock("a", function(lock)
  for round = 1, 2 do
    close_from(3)
    local files, readable, writable = {}, unistd.pipe()
    for i = 1, 8 do files[i] = io.tmpfile() end
    assert(reads_its_own("k", 5) and lock.alive() and not state.connect().try_lock("a"))
    collectgarbage() collectgarbage()
    assert(unistd.write(writable, "x") and unistd.read(readable, 100) == "x")
    for _, file in ipairs(files) do assert(file:seek("end") == 0 and file:close()) end
  end
  return "held"
end))
assert(state.lock("b", 0))
close_from(3)
"""


def test_closed_descriptors_cost_no_lock_and_harm_no_file(node: SharedNode) -> None:
    expect_output(node, CLOSES_DESCRIPTORS, "held\n")


# The large value needs many reads.
HANDLES_SIGNALS = """
local n_handled, n_failed, large, is_calling = 0, 0, ("0123456789"):rep(100000), false
signal.signal(signal.SIGUSR1, function()
  n_handled = n_handled + 1
  if is_calling then
    assert(state.get("handler") == "handler")
  end
end)
print("ready") io.read()
assert(state.set("large", large) and state.set("handler", "handler"))
repeat assert(assert(state.get("large")) == large) until n_handled > 20
is_calling = true
repeat -- A call that takes 200 ms on a busy machine gives way to the handler's call.
  local value, _, code = state.get("large")
  n_failed = n_failed + (code and 1 or 0)
  assert(code and n_failed < 5 or value == large)
until n_handled > 100
is_calling = false
coroutine.wrap(function() print((state.lock("taken", 600))) end)()
signal.signal(signal.SIGUSR1, signal.SIG_IGN)
"""


def has_waited(c: Cluster, ms: int) -> bool:
    """Has a session that waits for the lock seen some heartbeats?"""
    return any(pairs(waiter)[b"waiting"] > ms for waiter in waiters(c, "taken"))


def test_signal_handlers_disturb_no_call() -> None:
    def keep_signaling(host: "subprocess.Popen[str]", done: threading.Event) -> None:
        while not done.wait(0.002):
            host.send_signal(signal.SIGUSR1)

    with Cluster(1) as c:
        for runtime in RUNTIMES[:2]:  # In LuaJIT, a handler of luaposix corrupts the stack of any program.
            hold(c, "taken")
            host, done = start_program(c, runtime, HANDLES_SIGNALS), threading.Event()
            lua.expect_line(host, "ready")
            proceed(host)
            sender = threading.Thread(target=keep_signaling, args=(host, done))
            sender.start()
            try:
                wait_for(lambda: host.poll() is not None or has_waited(c, 600), 60, "the program to wait")
                c.nodes[0].call("SESSION", "CLOSE", holders(c, "taken")[0][1])
                output = lua.finish(host)
            finally:
                done.set()
                sender.join()
            expect(output == "true\n", "%s: %r", runtime.name, output)
