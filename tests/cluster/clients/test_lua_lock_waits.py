"""Waits for locks in the Lua client: what they cost, failovers, outages and Ctrl-C."""
import os
import signal
import subprocess

import lua_programs as lua
from cluster import IMPATIENT, Cluster, expect, wait_for
from levels import NEWEST_LEVEL, wait_level
from logins import LockedCluster, set_user
from lua_hosts import hold, holders, proceed, start, waiters
from lua_runtimes import GOPHER, REFERENCE, Runtime
from matrix import FULL
from shared_node import SharedNode

# together(n, fn) runs fn(1) to fn(n) as coroutines of an event loop.
PRELUDE = """
io.stdout:setvbuf("no")
state = require "holdfast"
function together(n, fn)
  local queue = require("cqueues").new()
  state.configure({ event_loop = "cqueues" })
  for i = 1, n do queue:wrap(fn, i) end
  assert(queue:loop())
end
"""


def run(c: Cluster, program: str, runtime: Runtime = REFERENCE, **variables: str) -> "subprocess.Popen[str]":
    return start(c, "-e", PRELUDE, "-e", program, runtime=runtime, **variables)


def n_writes(c: Cluster) -> int:
    """Every write of the client is inside ONCE."""
    stats = c.nodes[0].info("commandstats").get("cmdstat_once", "calls=0")
    return int(stats.split(",")[0].removeprefix("calls="))


def await_waiters(c: Cluster, name: str, n: int, waiting_ms: int = -1) -> None:
    def have_waited() -> bool:
        found = waiters(c, name)
        return len(found) == n and found[0][found[0].index(b"waiting") + 1] > waiting_ms

    wait_for(have_waited, 60, f"{n} waiters for {name}")


TAKES_A_LEASE = 'print(state.with_lock("l", function(lock) return lock.alive() end, { wait = 600, ttl = 20 }))'
CALLERS = ((REFERENCE, "%s"), (REFERENCE, "together(1, function() %s end)"), (GOPHER, "%s"))


def test_a_lease_is_requested_and_released_once() -> None:
    """Whether it is free or has to be waited for."""
    with Cluster(1) as c:
        for runtime, caller in CALLERS:
            before = n_writes(c)
            expect(lua.finish(run(c, caller % TAKES_A_LEASE, runtime)) == "true\n", "the lease")
            expect(n_writes(c) - before == 2, "%d writes for a free lock", n_writes(c) - before)
        session, before = hold(c, "l"), n_writes(c)
        programs = [run(c, caller % TAKES_A_LEASE, runtime) for runtime, caller in CALLERS]
        await_waiters(c, "l", len(CALLERS))
        wait_for(lambda: waiters(c, "l")[-1][7] > 1000, 60, "a second of waiting")
        c.nodes[0].call("SESSION", "CLOSE", session)
        outputs = [lua.finish(program) for program in programs]
        expect(outputs == ["true\n"] * len(CALLERS), "%s", outputs)
        expect(n_writes(c) - before <= 2 * len(CALLERS), "%d writes after waiting", n_writes(c) - before)


def test_another_number_of_permits_costs_one_request(node: SharedNode) -> None:
    node.call("LOCK", "ACQUIRE", "s", hold(node, "other"), "PERMITS", 1, "OF", 2)
    for runtime, caller in CALLERS:
        before = n_writes(node)
        output = lua.finish(run(node, caller % 'print(select(2, state.semaphore("s", 3).try_acquire()))', runtime))
        expect(output.startswith("LOCKPERMITS ") and output.endswith("\trefused\n"), "%s", output)
        expect(n_writes(node) - before == 1, "%d writes", n_writes(node) - before)


TAKE_TURNS = """
local order, n_calls = {}, 0
together(%d, function()
  n_calls = n_calls + 1
  local place = n_calls
  assert(state.with_lock("l", function() return table.insert(order, place) or true end, { wait = 600, ttl = 60 }))
end)
for i, place in ipairs(order) do assert(i == place, "the order") end
print(#order)
"""


def test_many_coroutines_share_a_few_threads() -> None:
    n = 1000 if FULL else 100
    with Cluster(1) as c:
        session = hold(c, "l")
        program = run(c, TAKE_TURNS % n)
        await_waiters(c, "l", n)
        n_threads = len(os.listdir(f"/proc/{program.pid}/task"))
        c.nodes[0].call("SESSION", "CLOSE", session)
        expect(lua.finish(program) == f"{n}\n" and n_threads < 10, "%d threads", n_threads)


def test_waiting_coroutines_keep_their_places_in_a_failover() -> None:
    with Cluster() as c:
        wait_level(c, NEWEST_LEVEL)
        session = hold(c, "l")
        program = run(c, TAKE_TURNS % 50)
        await_waiters(c, "l", 50)
        leader = c.wait_leader()
        leader.kill()
        c.wait_ready()
        c.wait_leader().call("SESSION", "CLOSE", session)
        expect(lua.finish(program) == "50\n", "the turns")


BEGINS_IN_AN_OUTAGE = """
together(1, function() assert(state.with_lock("warm", state.stats)) end)
print("ready")
io.read()
state.configure({ timeout = 0.3 })
together(21, function(i)
  if i <= 20 then
    return assert(state.with_lock("l", function() return true end, 600))
  end
  print((pcall(state.get, "k")))
  print((pcall(state.get, "k")))
  state.configure({ timeout = 60 })
end)
print("done")
"""


def test_an_outage_does_not_end_the_waits_of_coroutines() -> None:
    """The outage outlasts the timeout of a request. The paused node has received some requests, but never replies."""
    with Cluster(1, **IMPATIENT) as c:
        program = run(c, BEGINS_IN_AN_OUTAGE)
        lua.expect_line(program, "ready")
        c.nodes[0].pause()
        proceed(program)
        lua.expect_line(program, "false")
        lua.expect_line(program, "false")
        n_threads = len(os.listdir(f"/proc/{program.pid}/task"))
        c.nodes[0].resume()
        expect(lua.finish(program) == "done\n" and n_threads < 10, "%d threads", n_threads)


GIVES_UP = """
together(1, function()
  assert(state.lock("own"))
  state.configure({ timeout = 0.5 })
  print(select(2, pcall(state.lock, "l", { wait = 1, ttl = 600, owner = "o" })).code)
  io.read()
  state.configure({ timeout = 60 })
  print(state.exists("k"))
  io.read()
end)
"""


def test_a_wait_that_ends_in_an_outage_is_taken_back_afterwards() -> None:
    with Cluster(1, **IMPATIENT) as c:
        session = hold(c, "l")
        program = run(c, GIVES_UP, HOLDFAST_SESSION_TTL="600")
        await_waiters(c, "l", 1)
        c.nodes[0].kill()
        lua.expect_line(program, "unavailable")
        c.start()
        c.nodes[0].call("SESSION", "CLOSE", session)
        proceed(program)
        lua.expect_line(program, "false")
        expect(holders(c, "l") == [] and len(holders(c, "own")) == 1, "the holders: %s", holders(c, "l"))
        lua.finish(program)


INTERRUPTED = """
local permits = state.semaphore("l", 2)
assert(%s)
print(select(2, pcall(function() %s end)):match("interrupted!"))
print(state.exists("k"))
io.read()
"""


def test_ctrl_c_leaves_the_queue_and_keeps_other_permits(node: SharedNode) -> None:
    for before, call, options in (("true", 'state.lock("l", { owner = "o", ttl = 600, wait = 600 })', ()),
                                  ("permits.acquire()", "permits.acquire(600)", ("PERMITS", 1, "OF", 2))):
        session = hold(node, "other" + before)
        node.call("LOCK", "ACQUIRE", "l", session, *options)
        program = run(node, INTERRUPTED % (before, call))
        await_waiters(node, "l", 1)
        program.send_signal(signal.SIGINT)
        lua.expect_line(program, "interrupted!")
        lua.expect_line(program, "false")
        expect(waiters(node, "l") == [] and len(holders(node, "l")) == 1 + bool(options), "after %s", call)
        lua.finish(program)
        node.call("SESSION", "CLOSE", session)


def test_a_user_who_may_only_acquire_and_release_still_waits() -> None:
    """The rules are from before LOCK REQUEST."""
    with LockedCluster(1) as c:
        set_user(c, "worker", "on >secret ~* +@all -lock +lock|acquire +lock|release")
        session = hold(c, "l")
        programs = [run(c, caller % TAKES_A_LEASE, runtime, HOLDFAST_USER="worker", HOLDFAST_PASSWORD="secret")
                    for runtime, caller in CALLERS]
        wait_for(lambda: len(waiters(c, "l")) == len(CALLERS) or programs[0].poll() is not None, 60, "the waiters")
        c.nodes[0].call("SESSION", "CLOSE", session)
        outputs = [lua.finish(program) for program in programs]
        expect(outputs == ["true\n"] * len(CALLERS), "%s", outputs)


ACROSS_TASKS = """
local state = require("holdfast").%s()
local run = { owner = 7, ttl = 600 }
task(function() print((state.lock("deploy", run))) end)
task(function()
  local lock = state.hold("deploy", { owner = 7, ttl = 600, held = true })
  print(goroutine.await(goroutine.async(function()
    return lock.owner, lock.alive(), lock.extend(6000), state.set("k", 1, { lock = lock })
  end)))
  print(state.lock_info("deploy").ttl > 600)
end)
task(function()
  local lock = state.hold("deploy", run)
  print(goroutine.await(goroutine.async(function() return lock.release() end)))
  print(lock.alive(), state.is_locked("deploy"), (state.lock("deploy", run)))
end)
task(function() print(state.unlock("deploy", { owner = "7" }), (state.is_locked("deploy"))) end)
"""


def test_tasks_and_goroutines_share_a_lock_with_an_owner(node: SharedNode) -> None:
    for takeover in ("as_state", "adopt"):
        output = lua.finish(start(node, "-sloth", "-e", ACROSS_TASKS % takeover))
        wanted = ["true", "true\t7\ttrue\ttrue\ttrue", "true", "true\ttrue", "false\tfalse\ttrue", "true\tfalse"]
        expect(output.splitlines() == wanted, "%s: %s", takeover, output)
