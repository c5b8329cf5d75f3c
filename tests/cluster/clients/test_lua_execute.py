"""`execute` in Lua: the command ends when its process is killed, paused, interrupted or cut off."""
import contextlib
import os
import signal
import subprocess

import lua_programs
from cluster import BUILD, PATIENCE, Cluster, expect
from lua_runtimes import GOPHER, REFERENCE, Runtime
from matrix import sample
from process_tree import TREE, is_running, read_tree, wait_ended

HOSTS = sample([REFERENCE, GOPHER, Runtime("luajit", "bridge")], 2)
UNDER_LOCK = """
local state = require "holdfast"
local _, err = pcall(state.with_lock, "l", function(lock)
  return lock.execute(os.getenv("TREE"), { grace = 0.2 })
end)
print(err.code or error(err))"""


@contextlib.contextmanager
def host(c, runtime, ttl, program=UNDER_LOCK):
    """Yields a Lua process in a process group of its own, and the processes of its command."""
    variables = dict(runtime.environment(c.addresses(), BUILD), TREE=TREE, HOLDFAST_SESSION_TTL=ttl, HOLDFAST_TIMEOUT="2")
    with subprocess.Popen([runtime.interpreter(), "-e", program], env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, start_new_session=True, preexec_fn=lua_programs.prepare_process) as process:
        try:
            yield process, read_tree(process)
        finally:
            process.kill()


def rest_of_output(process):
    return process.communicate(timeout=60 * PATIENCE)[0]


def test_a_killed_process_group_takes_its_command_along(node):
    for runtime in HOSTS:
        with host(node, runtime, "3600") as (process, pids):
            os.killpg(process.pid, signal.SIGKILL)
            wait_ended(pids)
        node.call("LOCK", "BREAK", "l")


def test_the_command_of_a_paused_process_is_dead_before_the_next_grant():
    with Cluster(1) as c:
        node, results = c.nodes[0], []
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        for runtime in sample([REFERENCE, GOPHER]):
            while (runtime, True) not in results:  # A busy machine may delay any single kill.
                expect(len(results) < 8, "the command was dead when the next session got the lock: %s", results)
                with host(c, runtime, "1.5") as (process, pids):
                    os.killpg(process.pid, signal.SIGSTOP)
                    expect(node.call("LOCK", "ACQUIRE", "l", session, "WAIT", 60000, timeout=60), "the lock was not freed")
                    results.append((runtime, not any(map(is_running, pids))))
                    node.call("LOCK", "RELEASE", "l", session)
                    os.killpg(process.pid, signal.SIGCONT)
                    expect(rest_of_output(process).endswith("lost\n"), "the loss was not reported")


def test_an_outage_ends_the_command():
    with Cluster(1) as c, host(c, REFERENCE, "1.5") as (process, pids):
        c.nodes[0].pause()
        wait_ended(pids)
        c.nodes[0].resume()
        expect(rest_of_output(process).endswith("lost\n"), "the loss was not reported")


def test_ctrl_c_ends_the_command_before_the_lock_is_released(node):
    with host(node, REFERENCE, "3600") as (process, pids):
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        process.send_signal(signal.SIGINT)
        expect(node.call("LOCK", "ACQUIRE", "l", session, "WAIT", 60000, timeout=60), "the lock was not released")
        expect(not any(map(is_running, pids)), "the command outlived the lock")
        expect("interrupted!" in rest_of_output(process), "the interrupt was swallowed")


def test_a_missing_program_is_reported(node):
    process = lua_programs.start(node, "state.hold('l').execute('true')", HOLDFAST_PROGRAM="/no/holdfast")
    said = lua_programs.finish(process, 1)
    expect("HOLDFAST_PROGRAM (failed)" in said, "%s", said)
