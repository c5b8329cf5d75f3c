"""The Lua client through `holdfast bridge`, mostly in a Go host that embeds gopher-lua: what becomes of locks, sessions and
processes when the host blocks, stops or dies, opens many Lua states, or loses its bridge."""
import contextlib
import glob
import os
import re
import signal
import subprocess

import lua_programs as lua
from certs import TlsCluster
from cluster import HOLDFAST, Cluster, Unavailable, expect, wait_for
from logins import PASSWORD, LockedCluster
from lua_hosts import PATIENT, hold, holders, proceed, sessions, start, waiters
from lua_runtimes import GOPHER, Runtime
from matrix import FULL


def start_program(c, program, *options, **how):
    """The program finds the module in `state`."""
    return start(c, *options, "-e", "io.stdout:setvbuf('no') state = require 'holdfast' " + program, **how)


def run(c, program, **how):
    return lua.finish(start_program(c, program, **how))


def read_each(pattern):
    """Yields the pid and the contents of each of these files in /proc."""
    for path in glob.glob(pattern):
        with contextlib.suppress(OSError), open(path, "rb") as f:
            yield int(path.split("/")[2]), f.read()


def bridges(host):
    return [pid for pid, line in read_each("/proc/[0-9]*/cmdline") if line.split(b"\0")[1:] == [b"bridge", b"2", b"%d" % host.pid, b""]]


def children(host):
    """Zombies too."""
    return [pid for pid, stat in read_each("/proc/[0-9]*/stat") if int(stat.rpartition(b")")[2].split()[1]) == host.pid]


def kill_bridge(host):
    [pid] = bridges(host)
    os.kill(pid, signal.SIGKILL)
    wait_for(lambda: not bridges(host), 5, "the bridge to die")


RUNS_TASKS_IN_NEW_STATES = """
package.path = %r
local workflow = require "holdfast"
workflow.configure({ namespace = "flow" })
run_task(function() print(require("state").provider, require("holdfast").key("k")) end)
package.loaded.state = workflow
run_task(function()
  local state = require "state"
  state.set("k", "text")
  print(state ~= workflow, state == require "holdfast", select(2, pcall(state.increment, "k")).code)
end)
run_task(function() print((require("library").get("k"))) end)
"""


def test_a_task_in_a_new_state_uses_the_cluster_with_the_workflows_options(node):
    with open(node.dir + "/library.lua", "w", encoding="utf-8") as f:
        f.write('return { get = require("state").get }')
    output = lua.finish(start(node, "-e", RUNS_TASKS_IN_NEW_STATES % GOPHER.environment("")["LUA_PATH"].replace(";;", ";./?.lua"), LUA_PATH=""))
    expect(output == "host\tflow:k\ntrue\ttrue\twrong_type\ntext\n", "%r", output)
    expect(node.call("GET", "flow:k") == b"text", "the task did not write to the cluster")


# In gopher-lua, an error under pcall detaches closures from the local variables of all running functions.
SHARES_LOCAL_VARIABLES = """
local calls = 0
local function count() calls = calls + 1 end
local state = require "holdfast"
count()
print(calls, state.atomic_update("k", function() pcall(error, "caught") return 7 end))
"""


def test_caught_errors_do_not_change_results(node):
    output = lua.finish(start(node, "-e", SHARES_LOCAL_VARIABLES))
    expect(output == "1\t7\n", "%r", output)


# ---- The host blocks, stops or dies ----

BLOCKS = """
local _, lock = assert(state.lock("a"))
print("locked")
os.execute("until [ -e go ]; do sleep 0.02; done")
print(lock.alive(), (state.lock("b")), lock.release())
"""


def test_a_lock_outlives_a_blocking_step():
    with Cluster(1) as c:
        host = start_program(c, BLOCKS, HOLDFAST_SESSION_TTL="1.5")
        lua.expect_line(host, "locked")
        expect(sessions(c)[0][b"name"].endswith(b":%d" % host.pid), "the session is not named after the host: %s", sessions(c))
        wait_for(lambda: any(s[b"age"] > 4500 for s in sessions(c)), 10, "three TTLs, which is longer than an idle client lasts")
        open(c.dir + "/go", "w", encoding="utf-8").close()
        output = lua.finish(host)
        expect(output == "true\ttrue\ttrue\n", "%r", output)


# The child of a stock interpreter inherits the pipes, so that the bridge sees no end of file.
HOLDS_AND_WAITS = """
assert(state.lock("mine"))
os.execute("(while [ -d /proc/%d ] && [ -d \\"$PWD\\" ]; do sleep 0.1; done) >/dev/null 2>&1 &")
state.lock("taken", { wait = 600 })
""" % os.getpid()


def test_a_killed_host_frees_its_locks_at_once(node):
    hold(node, "taken")
    for runtime in (GOPHER, Runtime("lua5.4", "bridge")):
        host = start_program(node, HOLDS_AND_WAITS, runtime=runtime, HOLDFAST_SESSION_TTL="600")
        wait_for(lambda: waiters(node, "taken"), 10, "the host to wait")
        os.kill(bridges(host)[0], signal.SIGTERM)  # As a service manager does. The bridge waits for the host.
        host.kill()
        wait_for(lambda: len(sessions(node)) == 1 and not bridges(host), 5, "the session and the bridge to end")
        expect(not holders(node, "mine") and not waiters(node, "taken"), "the host's locks remain")
        host.wait()


def test_a_stopped_host_loses_its_lock():
    with Cluster(1) as c:
        host = start_program(c, "local _, lock = assert(state.lock('a')) print('locked') io.read() print(lock.alive(), (state.lock('a')))",
                             HOLDFAST_SESSION_TTL="1")
        lua.expect_line(host, "locked")
        host.send_signal(signal.SIGSTOP)
        wait_for(lambda: not holders(c, "a"), 5, "the lock to expire")
        host.send_signal(signal.SIGCONT)
        output = lua.finish(host)
        expect(output == "false\ttrue\n", "%r", output)


CATCHES_CTRL_C = """
assert(state.set("k", "v"))
print((pcall(%s)))
io.read()
print(state.get("k"))
"""


def test_ctrl_c_ends_a_wait_and_leaves_the_queue(node):
    """Lua 5.1 restarts an interrupted read, and Lua 5.4 does not. A coroutine gets no error from the interpreter."""
    waits = "function() state.lock('taken', { wait = 600 }) end"
    in_coroutine = "function() coroutine.resume(coroutine.create(%s)) end" % waits
    undoes = """function()
      handle = require("state.transport").open({ session_ttl_ms = 600000 })
      handle:on_interrupt("SET", "undone", "yes", "NX")
      handle:wait_read(600000, "LOCK", "ACQUIRE", "taken", "%d", "WAIT", "600000")
    end"""
    hold(node, "taken")
    undoes %= node.call("SESSION", "OPEN", "TTL", 600000)
    for language, call in (("lua5.1", waits), ("lua5.4", in_coroutine), ("lua5.4", undoes)):
        host = start_program(node, CATCHES_CTRL_C % call, runtime=Runtime(language, "bridge"))
        wait_for(lambda: waiters(node, "taken"), 10, "the program to wait")
        host.send_signal(signal.SIGINT)
        lua.expect_line(host, "false")
        wait_for(lambda: not waiters(node, "taken"), 5, "the program to leave the queue")
        output = lua.finish(host)
        expect(output == "v\n", "%s: %r", language, output)
    wait_for(lambda: node.call("GET", "undone") == b"yes", 5, "the command of on_interrupt")


# The hook raises an error at each point of a call in turn. Values span lines and pipe buffers.
ERRORS_ANYWHERE = """
local handle = require("state.transport").open({ timeout_ms = 60000 })
local large = ("x\\n\\0\\n"):rep(20000)
assert(handle:write("MSET", "large", large, "small", "s"))
for steps = 1, math.huge do
  local has_finished = pcall(function()
    debug.sethook(function() debug.sethook() error("stop") end, "", steps * 3)
    handle:read("MGET", "large", large)
    debug.sethook()
  end)
  assert(select(2, handle:read("GET", "small")) == "s")
  if has_finished then
    print(steps > 50)
    break
  end
end
"""


def test_an_error_during_a_call_leaves_later_replies_in_step(node):
    for language in ("lua5.1", "lua5.4"):
        output = run(node, ERRORS_ANYWHERE, runtime=Runtime(language, "bridge"))
        expect(output == "true\n", "%s: %r", language, output)


# ---- Many states ----

# gopher-lua compiles slowly, so most states load only the transport.
COUNTS = "handle = require('state.transport.bridge').open({ timeout_ms = 60000, session_ttl_ms = 600000 }) assert(handle:write('INCR', 'n'))"
STATES = 100 if FULL else 8


def test_many_states_share_one_bridge_and_leave_nothing(node):
    hosts = [start(node, "-stay", "-states", str(STATES // 2), *how, "-e", COUNTS) for how in ([], ["-parallel"])]
    for host in hosts:
        lua.expect_line(host, "closed")
        expect(len(bridges(host)) == 1 and not children(host), "bridges %s, children %s", bridges(host), children(host))
    expect(node.call("GET", "n") == b"%d" % STATES, "not every state has counted")
    wait_for(lambda: not sessions(node) and int(node.info("clients")["connected_clients"]) == 1, 10,
             "the closed states to give up their sessions and connections")
    for host in hosts:
        lua.finish(host)
        wait_for(lambda: not bridges(host), 5, "the bridge to exit")


IDLES = """
local plain, locking, present = state.connect({ name = "plain" }), state.connect({ name = "locking" }), state.connect({ name = "present" })
assert(plain.set("k", 1))
local _, lock = assert(locking.lock("a"))
assert(present.set("worker", "up", { ephemeral = true }))
local last = state.connect({ name = "last" }) -- The bridge looks at the clients in this order.
assert(last.set("k", 2))
print("idle") io.read()
print(plain.increment("k"), (plain.lock("b")), lock.alive(), (present.get("worker")))
"""


def test_an_idle_client_keeps_its_session_only_if_that_owns_something(node):
    host = start_program(node, IDLES, HOLDFAST_SESSION_TTL="600")
    lua.expect_line(host, "idle")
    wait_for(lambda: sorted(s[b"name"] for s in sessions(node)) == [b"locking", b"present"], 10, "two sessions to remain")
    output = lua.finish(host)
    expect(output == "3\ttrue\ttrue\tup\n", "%r", output)


DROPS_CLIENTS = """
assert(state.lock("kept"))
coroutine.wrap(function() assert(state.connect().lock("dropped")) end)()
for _ = 1, 4 do collectgarbage() end
print((state.is_locked("dropped")), (state.is_locked("kept")))
"""


def test_a_collected_client_is_closed(node):
    for language in ("lua5.1", "lua5.4"):
        output = run(node, DROPS_CLIENTS, runtime=Runtime(language, "bridge"), HOLDFAST_SESSION_TTL="600")
        expect(output == "false\ttrue\n" and not sessions(node), "%s: %r, %s", language, output, sessions(node))


# Without a temporary file, the bridge cannot see that a state is closed. Go's garbage collector then closes the pipes.
FORGETS_A_LOCK = """
if STATE_NUMBER == 1 then
  assert(state.lock("a"))
else
  repeat collectgarbage() until state.lock("a", { wait = 0.05 })
  print("locked")
end
"""


def test_the_locks_of_a_collected_state_are_released():
    with Cluster(1) as c:
        output = lua.finish(start_program(c, FORGETS_A_LOCK, "-states", "2", HOLDFAST_SESSION_TTL="600", TMPDIR="/missing"))
        expect(output == "locked\n", "%r", output)


# ---- Without a bridge ----

LOSES_ITS_BRIDGE = """
local _, lock = assert(state.lock("mine"))
print("locked") io.read()
print((select(3, state.set("k", ("x"):rep(1000000)))), lock.alive(), state.set("k", "v"))
local handle = require("state.transport").open({ session_ttl_ms = 600000, timeout_ms = 60000 })
assert(handle:write("DEL", "none"))
print((select(3, handle:wait(600000, "BLPOP", "jobs", "600"))), handle:session(), handle:sessions_lost(), handle:failures())
print((select(2, handle:read("GET", "k"))), handle:sessions_lost(), handle:failures())
"""


def test_a_killed_bridge_fails_one_call(node):
    for runtime in (GOPHER, Runtime("lua5.4", "bridge")):
        host = start_program(node, LOSES_ITS_BRIDGE, runtime=runtime, HOLDFAST_RAISE="0")
        lua.expect_line(host, "locked")
        kill_bridge(host)
        proceed(host)
        lua.expect_line(host, "unknown\tfalse\ttrue")
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1", 10, "the host to wait")
        [pid] = bridges(host)
        os.kill(pid, signal.SIGKILL)
        output = lua.finish(host)
        expect(output == "unknown\t0\t1\t1\nv\t1\t1\n", "%s: %r", runtime.name, output)
        for session in sessions(node):
            node.call("SESSION", "CLOSE", session[b"id"])


HAS_NO_PROGRAM = """
local core = require "state.transport"
local before = core.now_ms()
core.sleep(30)
assert(core.now_ms() >= before + 20)
assert(select(3, state.connect().lock("a", { wait = 0.05 })) == "unavailable")
print(select(2, state.get("k")))
io.read()
print(state.set("k", 1))
"""


def test_a_missing_program_is_unavailable_until_it_appears(node):
    path = node.dir + "/it's $here"
    host = start_program(node, HAS_NO_PROGRAM, HOLDFAST_PROGRAM=path, HOLDFAST_RAISE="0")
    line = host.stdout.readline()
    expect(re.match(r"cannot start '.*it's \$here bridge' .*not found.*HOLDFAST_PROGRAM\tunavailable", line), "%r", line)
    os.symlink(os.path.abspath(HOLDFAST), path)
    expect(lua.finish(host) == "true\n", "the program was not found later")


def test_another_protocol_is_refused():
    done = subprocess.run([HOLDFAST, "bridge", "3", str(os.getpid())], capture_output=True, text=True, check=False)
    expect(done.returncode == 2 and "speaks bridge protocol 2, not '3'" in done.stderr, "%s", done)


def test_a_host_with_pid_1_needs_its_own_proc(node):
    unshare = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*unshare, "--mount-proc", "true"], capture_output=True, check=False).returncode != 0:
        raise Unavailable("cannot create a PID namespace")
    for options, expected in ((["--mount-proc"], "true\n"), ([], "belongs to another PID namespace")):
        done = subprocess.run([*unshare, *options, GOPHER.interpreter(), "-e", "print(require('holdfast').set('k', 1))"],
                              env={**GOPHER.environment(node.addresses()), **PATIENT}, capture_output=True, text=True, check=False)
        expect(expected in done.stdout + done.stderr, "%s", done)


def test_require_starts_no_process(node):
    host = start_program(node, "print(state._TRANSPORT) io.read()")
    lua.expect_line(host, "bridge")
    expect(not bridges(host) and not children(host), "a process is running")
    lua.finish(host)


# ---- Settings and values ----

# The second client must not get the password from the environment that the bridge has inherited.
LOGS_IN = """
print(state.set("k", 1))
function os.getenv(name) return name == "HOLDFAST_NODES" and "%s" or nil end
print(select(2, pcall(state.connect().get, "k")).code, (state.connect({ password = "%s" }).get("k")))
"""


def test_tls_and_passwords():
    with LockedCluster(1) as c:
        with open(os.open(c.dir + "/secret", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as f:
            f.write(PASSWORD + "\n")
        for variables in (dict(HOLDFAST_PASSWORD=PASSWORD), dict(HOLDFAST_PASSWORD_FILE="secret")):
            output = run(c, LOGS_IN % (c.addresses(), PASSWORD), **variables)
            expect(output == "true\ndenied\t1\n", "with %s: %r", variables, output)
    with TlsCluster(1, tls_only="yes", tls_client_certs="yes") as c:
        output = run(c, "print((state.lock('a')), state.increment('n'))", **c.client_environment())
        expect(output == "true\t1\n", "%r", output)
        output = run(c, "print(pcall(state.connect))", HOLDFAST_CA="")
        expect(output.startswith("false") and "cannot read ''" in output, "an empty HOLDFAST_CA turned TLS off: %r", output)


STORES_LARGE_VALUES = """
local bytes = ""
for i = 0, 255 do bytes = bytes .. string.char(i) end
for _, value in ipairs({ "", "\\r\\n", bytes, bytes:rep(4000) }) do
  assert(state.set("k", value))
  assert(state.get("k") == value)
end
local handle = require("state.transport").open({ timeout_ms = 60000 })
local words = {}
for i = 1, 6000 do words[i] = "item" .. i end
assert(handle:write("RPUSH", "list", words))
local _, items = handle:read("LRANGE", "list", "0", "-1")
print(#items, items[6000], select(2, pcall(state.set, "k", ("x"):rep(9 * 2 ^ 20))).code, tostring(select(2, handle:write("INCRBY", "n", "9007199254740993"))))
"""


def test_large_and_binary_values(node):
    output = run(node, STORES_LARGE_VALUES)
    expect(output == "6000\titem6000\ttoo_large\t9007199254740993\n", "%r", output)
    expect(node.call("GET", "k") == bytes(range(256)) * 4000, "the cluster has other bytes")
