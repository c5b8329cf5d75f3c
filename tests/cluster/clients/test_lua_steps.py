"""Deploy steps under `once` and locks: Ctrl-C during a command, sessions that end, and steps that two workers run."""
import os
import shlex
import signal
import subprocess

import lua_programs as lua
from cluster import BUILD, PATIENCE, Cluster, expect, wait_for
from job_shell import pairs
from lua_hosts import hold, holders, waiters


def holder_session(node, name):
    return pairs(holders(node, name)[0])[b"session"]


INTERRUPTED_COMMANDS = """
local execute = os.execute
local calls = {
  function(step) return state.once("k", step) end,
  function(step) return state.cached("k", 60, step) end,
  function(step) return state.with_lock("k", step) end,
  function(step) return state.with_lock("outer", function() pcall(state.once, "k", step) end) end,
}
local steps = {
  function(command) os.execute(command) went_on = true end,
  function(command) assert(os.execute(command)) end,
  function(command) pcall(os.execute, command) return 1 end,
  function(command) coroutine.resume(coroutine.create(os.execute), command) return 1 end,
  function(command) state.with_lock("inner", os.clock) os.execute(command) return 1 end,
  function(command) return execute(command) end,
}
for i, call in ipairs(calls) do
  for j, step in ipairs(steps) do
    local command = (i + j) % 2 == 0 and "kill -INT $$" or "trap 'exit 130' INT; kill -INT $$"
    local _, err = coroutine.resume(coroutine.create(call), function() return step(command) end)
    assert(err == "interrupted!" and not went_on, ("call %d, step %d: %s"):format(i, j, err))
    assert(not state.get("k") and not state.is_locked("k") and os.execute == execute)
  end
end

local suspended = coroutine.wrap(state.once)
suspended("suspended", function() coroutine.yield() return select(3, os.execute("exit 3")) end)
print(os.execute("exit 130"))
print(suspended())
assert(os.execute == execute)
os.execute = nil
print(state.once("bare", function() return os.execute == nil end))
print(pcall(coroutine.wrap(state.once), "k", function() io.popen("kill -INT $PPID"):close() end))
"""


def test_an_interrupted_command_is_never_recorded(node):
    output = lua.finish(lua.start(node, INTERRUPTED_COMMANDS), 1)
    expect(output.startswith("nil\texit\t130\n3\ttrue\ntrue\ttrue\n") and "interrupted!" in output, "the program printed %s", output)
    expect(node.call("EXISTS", "k") == 0, "a step that was interrupted in a coroutine was recorded")


def start_step(c, result):
    return lua.start(c, "print(state.once('k', function() print('running') io.read() return %s end, nil, { timeout = 120 }))" % result)


LOSES_A_REPLY = """
local records, other = require "state.cache.records", state.connect({})
local store = records.store
for key, case in ipairs({ { 1, true }, { 2, true }, { 1, false } }) do
  function records.store()
    records.store = store
    other.set("k" .. key, case[1])
    if case[2] then step_lock.release() end
    return false, "no reply", "unknown"
  end
  local value, ran, code = state.once("k" .. key, function(lock) step_lock = lock return 1 end)
  print(value and ran or code)
end
"""


def test_only_the_first_record_of_a_step_counts(node):
    first = start_step(node, "'first'")
    lua.expect_line(first, "running")
    node.call("SESSION", "CLOSE", holder_session(node, "k"))
    second = start_step(node, "'second'")
    lua.expect_line(second, "running")
    outputs = [lua.finish(first), lua.finish(second, 1)]
    expect(outputs[0] == "first\ttrue\n" and "first (lost)\n" in outputs[1], "the workers printed %s", outputs)
    expect(node.call("GET", "k") == b"first", "the record was replaced")
    output = lua.run(node, LOSES_A_REPLY, HOLDFAST_RAISE="0")
    expect(output == "unknown\nlost\ntrue\n", "an equal record, another record, and an equal one under the lock: %s", output)


def test_a_waiter_that_saw_an_outage_waits_for_the_record():
    with Cluster(1) as c:
        node = c.nodes[0]
        runner = start_step(c, "'first'")
        lua.expect_line(runner, "running")
        waiter = start_step(c, "'second'")
        wait_for(lambda: any(pairs(w)[b"waiting"] > 1000 for w in waiters(c, "k")), 20, "a waiter that has waited for a second")
        session = holder_session(c, "k")
        node.kill()
        c.start()
        node.call("SESSION", "CLOSE", session)
        wait_for(lambda: node.info("clients")["blocked_clients"] == "0" and int(node.info("clients")["connected_clients"]) > 1, 20,
                 "the waiter to reconnect")
        outputs = [lua.finish(runner), lua.finish(waiter)]
        expect(outputs == ["first\ttrue\n", "first\tfalse\n"], "the workers printed %s", outputs)


WAITING_CALLS = [
    "state.lock('k', 120)",
    "state.with_lock('k', os.clock, 120)",
    "state.semaphore('s', 1).acquire(120)",
    "state.cached('k', 60, os.clock, { timeout = 120 })",
]


def test_a_waiter_whose_session_ends_queues_again(node):
    session = hold(node, "k")
    node.call("LOCK", "ACQUIRE", "s", session, "PERMITS", 1, "OF", 1)
    workers = [lua.start(node, "assert(%s)" % call) for call in WAITING_CALLS]
    command = subprocess.Popen([BUILD + "/holdfast", "lock", "k", "--wait", "120s", "--", "true"], env=lua.environment(node))

    def queued():
        return [pairs(w)[b"session"] for name in "ks" for w in waiters(node, name)]

    wait_for(lambda: len(queued()) == 5, 20, "five waiters")
    node.kill()  # The waiters repeat their requests, so they cannot know the outcome once their sessions have ended.
    node.start()
    for waiter in queued():
        node.call("SESSION", "CLOSE", waiter)
    wait_for(lambda: len(queued()) == 5, 10, "five waiters with new sessions")
    node.call("SESSION", "CLOSE", session)
    for w in workers:
        lua.finish(w)
    expect(command.wait(60 * PATIENCE) == 0, "holdfast lock exited with %d", command.returncode)


def test_an_outage_does_not_delay_ctrl_c(node):
    """Each request would otherwise last for the client's timeout of ten minutes."""
    programs = ["client.once('a', step)", "local lock <close> = client.hold('b') step() client.get('b')"]
    prelude = "local client = state.connect({ timeout = 600 }) local function step() print('running') io.read() print('ending') end "
    workers = [lua.start(node, prelude + program) for program in programs]
    for w in workers:
        lua.expect_line(w, "running")
    workers.append(lua.start(node, prelude + "client.lock('a', 600)"))
    wait_for(lambda: waiters(node, "a"), 20, "a waiter")
    node.pause()
    for w in workers[:2]:
        print(file=w.stdin, flush=True)
        lua.expect_line(w, "ending")
    for w in workers:
        wait_for(lambda: open("/proc/%d/stat" % w.pid).read().split()[2] == "S", 20, "the worker to wait for a reply")
        w.send_signal(signal.SIGINT)
    wait_for(lambda: all(w.poll() is not None for w in workers), 15, "the workers to exit")
    node.resume()
    for w in workers:
        expect("interrupted!" in lua.finish(w, 1), "a worker failed for another reason")


def test_sigint_ends_a_shell_loop_over_holdfast_lock(node):
    loop = "for step in a b; do %s/holdfast lock $step -- sh -c \"echo $step; exec cat\"; done" % shlex.quote(BUILD)
    shell = subprocess.Popen(["bash", "-c", loop], env=lua.environment(node), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             start_new_session=True, preexec_fn=lua.prepare_process)
    lua.expect_line(shell, "a")
    os.killpg(shell.pid, signal.SIGINT)
    wait_for(lambda: shell.poll() is not None, 10, "the loop to end")
    expect(lua.finish(shell, -signal.SIGINT) == "", "the loop went on")
    expect(node.call("LOCK", "LIST") == [], "the lock was not released")
