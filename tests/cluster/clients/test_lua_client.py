"""The Lua client as a process: leases that were waited for, outages, Ctrl-C and os.exit()."""
import signal
import subprocess

import lua_programs as lua
from certs import TlsCluster
from cluster import IMPATIENT, TOP, Cluster, expect, wait_for
from logins import LockedCluster, set_user
from matrix import sample

TAKES_A_TURN = """
print(state.with_lock("d", function(lock)
  local others = state.increment("inside") - 1
  state.get("v")
  local alive = lock.alive()
  state.decrement("inside")
  return others, alive
end, { ttl = 2.5, wait = 60 }))
"""


def test_a_lease_that_was_waited_for_excludes():
    """Six workers wait for longer than their leases last."""
    with Cluster(1) as c:
        node = c.nodes[0]
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("LOCK", "ACQUIRE", "d", session)
        workers = [lua.start(c, TAKES_A_TURN) for _ in range(6)]

        def have_waited():
            waiters = node.call("LOCK", "INFO", "d")[-1]
            return len(waiters) == 6 and waiters[0][waiters[0].index(b"waiting") + 1] > 2500

        wait_for(have_waited, 20, "six workers in the queue, the first for a whole lease")
        node.call("SESSION", "CLOSE", session)
        outputs = [lua.finish(w) for w in workers]
        expect(outputs == ["0\ttrue\n"] * 6, "other workers inside, and alive(): %s", outputs)


CHANGES_THE_PERMITS = """
local old = state.connect({ timeout = 60, session_ttl = 600 })
local new = state.connect({ timeout = 60 })
assert(old.semaphore("s", 2).acquire())
local function code(...) return select(2, pcall(...)).code end
print(select(3, new.semaphore("s", 3).try_acquire()), code(new.semaphore("s", 3).acquire, 0.05), code(new.lock, "s"))
old.close()
print((new.semaphore("s", 3).acquire()))
"""


def test_a_different_number_of_permits_is_refused():
    """Also for a user who may not run LOCK INFO."""
    wanted = "refused\trefused\trefused\ntrue\n"
    with LockedCluster(1) as c:
        for rules in ("+@all", "+@all -lock|info"):
            set_user(c, "worker", "reset on >secret ~* " + rules)
            output = lua.run(c, CHANGES_THE_PERMITS, HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret")
            expect(output == wanted, "with %s: %r", rules, output)


ENDS_IN_AN_OUTAGE = """
local client = state.connect({ timeout = 0.5, session_ttl = 3, raise = false })
local ran, results
local function step(lock)
  ran = true
  print("running")
  io.read()
  while lock.alive() do require("state.core").pause(20) end
  print("ending")
  return "built", 2
end
repeat results = { CALL } until ran -- On a busy machine the short timeout may end a call early.
print(table.unpack(results))
"""


def test_a_step_that_ends_in_an_outage_is_recorded():
    """The outage outlasts the timeout of a request and the TTL of the session."""
    with Cluster(1, **IMPATIENT) as c:
        calls = {"client.once('o', step)": "built\ttrue\t2\n", "client.cached('c', 600, step)": "built\t2\n"}
        workers = [lua.start(c, ENDS_IN_AN_OUTAGE.replace("CALL", call)) for call in calls]
        for w in workers:
            lua.expect_line(w, "running")
        c.nodes[0].kill()
        for w in workers:
            print(file=w.stdin, flush=True)
        for w in workers:
            lua.expect_line(w, "ending")
        failed = lua.run(c, "print(select(2, pcall(state.connect({ timeout = 1 }).get, 'o')).code)")
        expect(failed == "unavailable\n", "a request during the outage: %s", failed)
        c.start()
        outputs = [lua.finish(w) for w in workers]
        expect(outputs == list(calls.values()), "the workers printed %s", outputs)
        expect(lua.run(c, "print(state.once('o', error))") == "built\tfalse\t2\n", "the step ran again")


CALLS_WITH_CALLBACKS = [
    "state.with_lock('l', step)",
    "state.with_lock('l', 'me', 60, step)",
    "state.once('l', step)",
    "state.cached('l', 60, step)",
    "state.with_lock('outer', function() return state.once('l', step) end)",
    "state.transaction(function(tx) tx.get('k') state.connect().increment('k') step() end)",
    "state.transaction(function(tx) pcall(tx.abort) step() end)",
    "state.atomic_update('k', step)",
]
STEPS = ["while true do end", "state.wait('never', 1, 600)", "assert(pcall(function() while true do end end))"]


def test_ctrl_c_releases_the_lock_and_is_raised_again(node):
    for i, call in enumerate(CALLS_WITH_CALLBACKS):
        for step in sample(STEPS[i % 3:] + STEPS[:i % 3]):
            worker = lua.start(node, "function step() print('running') %s end print(pcall(function() %s end)) io.read()" % (step, call))
            lua.expect_line(worker, "running")
            worker.send_signal(signal.SIGINT)
            line = worker.stdout.readline()
            expect(line.startswith("false") and line.endswith("interrupted!\n"), "%s with %s printed %r", call, step, line)
            expect(node.call("LOCK", "LIST") == [], "%s kept its lock", call)
            lua.finish(worker)
    output = lua.run(node, "print(pcall(state.once, 'l', function() return os.execute('kill -INT $$') end))")
    expect(output == "false\tinterrupted!\n", "a command that was interrupted: %s", output)
    expect(node.call("EXISTS", "l") == 0, "an interrupted step was recorded")
    output = lua.run(node, "print(select(2, pcall(state.with_lock, 'l', function() error('download interrupted!', 0) end)).code)")
    expect(output == "failed\n", "an ordinary error: %s", output)


HOLDS_LOCKS = "local a, b = state.connect({ session_ttl = 600 }), state.connect({ session_ttl = 600 }) assert(a.lock('a')) "
EXITS = {
    "b.lock('b')": 0,  # Closing the state unloads the C module before the exit handlers run.
    "b.lock('b') os.exit(3)": 3,
    "b.lock('b') os.exit(3, true)": 3,
    "b.with_lock('b', function() os.exit(3) end)": 3,
    "b.once('b', function() os.exit(3, true) end)": 3,
    "coroutine.wrap(function() b.lock('b') os.exit(3) end)()": 3,
    "b.close() b = nil collectgarbage() os.exit(3)": 3,
    "b.lock('b') error('failed')": 1,
}


def test_exit_frees_locks_at_once():
    with Cluster(1) as plain, TlsCluster(1, tls_only="yes", tls_client_certs="yes") as tls:
        for c, variables, endings in ((plain, {}, EXITS), (tls, tls.client_environment(), sample(EXITS, 2))):
            for ending in endings:
                lua.finish(lua.start(c, HOLDS_LOCKS + ending, **variables), EXITS[ending])
                wait_for(lambda: c.nodes[0].call("SESSION", "LIST") == [], 5, "the sessions to end after: " + ending)


FORKS = HOLDS_LOCKS + """
local fork = require "fork"
for _, close in ipairs({ false, true }) do
  for _, takes_a_lock in ipairs({ false, true }) do
    local pid = fork.fork()
    if pid == 0 then
      os.exit(not takes_a_lock or a.try_lock("child") and b.try_lock("other"), close)
    end
    print(fork.wait(pid), (b.is_locked("a")), (b.is_locked("child")), (b.is_locked("other")))
  end
end
"""


def test_a_forked_child_that_exits_frees_only_its_own_locks(node):
    subprocess.run(["cc", "-shared", "-fPIC", "-I/usr/include/lua5.4", "-o", node.dir + "/fork.so", TOP + "/tests/lua/fork.c"], check=True)
    output = lua.run(node, FORKS)
    expect(output == "0\ttrue\tfalse\tfalse\n" * 4, "exit status, parent's lock, child's locks:\n%s", output)


def test_exit_frees_locks_after_the_connected_node_has_died():
    with Cluster() as c:
        worker = lua.start(c, HOLDS_LOCKS + "print('held') io.read() os.exit(0)")
        lua.expect_line(worker, "held")
        leader = c.wait_leader()
        leader.kill()
        c.wait_ready()
        lua.finish(worker)
        wait_for(lambda: c.wait_leader().call("LOCK", "LIST") == [], 10, "the lock to be free")


RUNS_TWICE = """
local function call() return state.once("%s", function() return 1, 2 end) end
print(call())
print(select(2, pcall(call)).code)
"""


def test_once_records_a_step_whose_further_results_it_may_not_store():
    """The user may not run scripts, or has only the key itself."""
    with LockedCluster(1) as c:
        for key, rules in (("a", "~* +@all -@scripting"), ("b", "~b +@all")):
            set_user(c, "worker", "reset on >secret " + rules)
            output = lua.run(c, RUNS_TWICE % key, HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret")
            expect(output == "1\ttrue\t2\nwrong_type\n", "with %s: %r", rules, output)


OBSERVES = """
local q = state.queue("mail:out")
print(assert(q.wait("a", 60)).state, assert(q.batch("b").wait(60)).canceled)
print(assert(state.workflow_control("mail:run").wait(60)).state)
print(select(2, pcall(q.wait, "pending", 0.01)).code, (state.command("WORKFLOW", "GET", "mail:run"))[2])
"""


def test_a_read_only_user_waits_for_jobs_and_workflows():
    """The user is the observer of the manual, who may not open a session."""
    with LockedCluster(1) as c:
        for command in ("QUEUE PUT mail:out x ID a BATCH b", "QUEUE CANCEL mail:out a", "QUEUE PUT mail:out x ID pending",
                        "WORKFLOW SIGNAL mail:run s", "WORKFLOW CANCEL mail:run"):
            c.nodes[0].call(*command.split())
        set_user(c, "observer", "on >secret %R~mail:* +@jobs +@connection +@transaction +info")
        output = lua.run(c, OBSERVES, HOLDFAST_USER="observer", HOLDFAST_PASSWORD="secret")
        expect(output == "canceled\t1\ncanceled\ntimeout\tmail:run\n", "%r", output)
