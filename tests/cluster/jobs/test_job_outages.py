"""A failure of the cluster costs no attempt, and a failure of a worker still does."""
import contextlib
import os
import subprocess
from collections.abc import Iterator
from typing import Any

import cli
import lua_programs as lua
import python_programs as python
from cluster import HOLDFAST, IMPATIENT, PATIENCE, Cluster, expect, wait_for
from lua_hosts import proceed
from recovery import restart
from replies import fields

FULL = 1 << 50  # As disk_reserve_bytes.
TTL_S = 2 * PATIENCE

HANDLERS = {
    "effects": "job.complete(nil, function(tx) tx.increment('effects') end)",
    "write": "assert(state.set('k', 1))",
    "flow": "assert(state.workflow('in a job', function(w) w.step('s', function() end) end))",
}
WORKER = """
state.configure({ session_ttl = %d })
assert(state.queue("%s", { backoff = 0 }).work(function(job) %s end, { until_empty = true }))
"""
WORKFLOW = """
assert(state.workflow("%s", function(w)
  w.step("s", function(step)
    if step.attempt == 1 then print("running") io.read() end
    %s
  end, { timeout = %d })
end))
"""
DEFINED = """
local items, has_paused = state.queue("items", { attempts = 1 }), false
local flow = state.define_workflow("%s", function(w)
  if not has_paused then has_paused = true print("running") io.read() end
  %s
  w.step("count", function(step) step.complete(true, function(tx) tx.increment("runs") end) end)
end)
local run = assert(flow.start("j"))
assert(state.work({ flow, { items, function() end } }, { until_empty = true }))
assert(run.get().state == "done", run.get().error)
"""
PYTHON_HANDLERS = {
    "python-effects": "job.complete(None, lambda tx: tx.increment('python-effects'))",
    "python-write": "client.set('k', 1)",
}
PYTHON_WORKER = """
client = holdfast.Client(session_ttl=%d)
client.queue("%s", backoff=0).work(lambda job: %s, until_empty=True)
"""
PYTHON_DEFINED = """
items, pauses = client.queue("python-items", attempts=1), [lambda: input("running\\n")]
name = "%s"

def flow(w, _):
    pauses and pauses.pop()()
    %s
    w.step("count", lambda step: step.complete(True, lambda tx: tx.increment("runs")))

defined = client.define_workflow(name, flow)
run = defined.start("j")
client.work(defined, (items, lambda job: None), until_empty=True)
run.result()
"""


def fields_of(c: Cluster, *command: Any) -> dict[str, Any]:
    return fields(wait_for(lambda: c.wait_leader().call(*command), 20, "a reply"))


def expect_job(c: Cluster, queue: str, state: bytes = b"done") -> None:
    """The job ends in this state, after one attempt."""
    wait_for(lambda: fields_of(c, "QUEUE", "GET", queue, "j")["finished-at"], 40, "the job of %s to finish" % queue)
    job = fields_of(c, "QUEUE", "GET", queue, "j")
    expect((job["state"], job["attempt"]) == (state, 1), "%s: %s", queue, job)


def put(c: Cluster, queue: str, *options: Any) -> None:
    c.wait_leader().call("QUEUE", "PUT", queue, "x", "ID", "j", *options)


def let_time_pass(c: Cluster, seconds: float) -> None:
    """On the replicated clock, and without needing space."""
    c.nodes[0].call("BLPOP", "nothing", seconds, timeout=seconds + 30)


@contextlib.contextmanager
def shell_worker(c: Cluster, script: str) -> Iterator[subprocess.Popen]:
    process = cli.begin(c, "queue", "work", "shell", "--until-empty", "--ttl", "%ds" % TTL_S,
                        "--", "sh", "-c", script, stderr=subprocess.PIPE)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def test_a_full_disk_costs_no_attempt() -> None:
    with Cluster(1) as c:
        node = c.nodes[0]
        for queue in (*HANDLERS, *PYTHON_HANDLERS, "shell"):
            put(c, queue, "ATTEMPTS", 2 if queue in ("write", "python-write", "shell") else 1,
                "TIMEOUT", 0 if queue == "shell" else 1000)
        for queue in ("once", "buggy", "crash", "python-once", "python-buggy"):
            put(c, queue, "ATTEMPTS", 1)
        restart(node, disk_reserve_bytes=FULL)
        workers = [lua.start(c, WORKER % (60, *each)) for each in HANDLERS.items()]
        workers += [python.start(c, PYTHON_WORKER % (60, *each)) for each in PYTHON_HANDLERS.items()]
        with shell_worker(c, "redis-cli -e -p %d SET k 1" % node.port):
            lua.run(c, WORKER % (60, "once", HANDLERS["write"]))
            lua.run(c, WORKER % (60, "buggy", "error('a bug')"))
            python.run(c, PYTHON_WORKER % (60, "python-once", PYTHON_HANDLERS["python-write"]))
            python.run(c, PYTHON_WORKER % (60, "python-buggy", "1 / 0"))
            node.call("QUEUE", "TAKE", "crash", node.call("SESSION", "OPEN", "TTL", int(TTL_S * 1000)))
            for queue in ("once", "buggy", "crash", "python-once", "python-buggy"):
                expect_job(c, queue, b"dead")
            node.kill()
            node.start(disk_reserve_bytes=None)
            for queue in (*HANDLERS, *PYTHON_HANDLERS, "shell"):
                expect_job(c, queue)
        for worker in workers:
            lua.finish(worker)
        expect(node.call("MGET", "effects", "python-effects") == [b"1", b"1"], "the effects did not commit once")


def test_a_command_that_times_out_in_an_outage_keeps_its_attempt() -> None:
    with Cluster(1, data_quota_bytes="1g") as c:
        node = c.nodes[0]
        script = "redis-cli -e -p %d SET k 1 >/dev/null 2>&1 || sleep 600" % node.port
        for queue in ("shell", "lua"):
            put(c, queue, "TIMEOUT", int(TTL_S * 1000))
        node.call("CONFIG", "SET", "data_quota_bytes", 1)
        wait_for(lambda: node.info()["data_bytes"] != "0", 10, "the data to be measured")
        handler = "job.execute({ 'sh', '-c', '%s' })" % script
        worker = lua.start(c, WORKER % (60, "lua", handler), HOLDFAST_PROGRAM=HOLDFAST)
        with shell_worker(c, script) as shell:
            shell.stderr.readline()
            expect("ran out of time" in worker.stdout.readline(), "the worker did not report the timeout")
            let_time_pass(c, TTL_S)
            node.call("CONFIG", "SET", "data_quota_bytes", 0)
            for queue in ("shell", "lua"):
                expect_job(c, queue)
        lua.finish(worker)


def test_steps_survive_the_quota() -> None:
    bodies = {"writes": "assert(state.set('k', 1))", "completes": "step.complete(1, function(tx) tx.set('k', 1) end)"}
    with Cluster(1, data_quota_bytes="1g") as c:
        workers = [lua.start(c, WORKFLOW % (*each, TTL_S)) for each in bodies.items()]
        for worker in workers:
            lua.expect_line(worker, "running")
        c.nodes[0].call("CONFIG", "SET", "data_quota_bytes", 1)
        for worker in workers:
            proceed(worker)
        let_time_pass(c, TTL_S + 0.5)
        c.nodes[0].call("CONFIG", "SET", "data_quota_bytes", 0)
        for worker in workers:
            lua.finish(worker)


def test_defined_workflows_survive_the_quota() -> None:
    """Each worker holds a run, and sends the first request that needs space above the quota."""
    calls = {"step": "", "undo": "w.on_undo('u', error)", "patch": "assert(w.patched('p'))",
             "sleep": "w.sleep('s', 0.001)", "map": "w.map('m', items, { 1, 2 })"}
    python_calls = {"python-step": "w.step('s', lambda step: client.set('k', 1))", "python-undo": "w.on_undo('u', id)",
                    "python-sleep": "w.sleep('s', 0.001)", "python-map": "w.map('m', items, [1, 2])"}
    with Cluster(1, data_quota_bytes="1g") as c:
        node = c.nodes[0]
        workers = [lua.start(c, DEFINED % each) for each in calls.items()]
        workers += [python.start(c, PYTHON_DEFINED % each) for each in python_calls.items()]
        for worker in workers:
            lua.expect_line(worker, "running")
        wait_for(lambda: node.info()["data_bytes"] != "0", 10, "the data to be measured")
        node.call("CONFIG", "SET", "data_quota_bytes", 1)
        for worker in workers:
            proceed(worker)
        let_time_pass(c, TTL_S)
        expect(node.call("GET", "runs") is None, "a step committed above the quota")
        node.call("CONFIG", "SET", "data_quota_bytes", 0)
        for worker in workers:
            lua.finish(worker)
        expect(node.call("GET", "runs") == b"%d" % len(workers), "the runs did not each commit once")
        for queue in calls | python_calls:
            expect_job(c, queue)


def test_a_lost_quorum_costs_no_attempt() -> None:
    """The outage is longer than the sessions and the timeouts. The worker of the queue `crash` does not come back."""
    with Cluster(**IMPATIENT) as c:
        leader, followers, flag = c.wait_leader(), c.followers(), os.path.join(c.dir, "ran")
        put(c, "lua", "ATTEMPTS", 1, "TIMEOUT", int(TTL_S * 1000))
        put(c, "python", "ATTEMPTS", 1)
        put(c, "crash", "ATTEMPTS", 1)
        put(c, "shell")
        with shell_worker(c, "test -e %s || { touch %s; sleep 600; }" % (flag, flag)) as shell:
            wait_for(lambda: os.path.exists(flag), 20, "the command to start")
            python_worker = python.start(c, PYTHON_WORKER % (TTL_S, "python", "input('running\\n')"))
            python.expect_line(python_worker, "running")
            worker = lua.start(c, WORKER % (TTL_S, "lua", "print('running') io.read()"))
            lua.expect_line(worker, "running")
            leader.call("QUEUE", "TAKE", "crash", leader.call("SESSION", "OPEN", "TTL", int(TTL_S * 1000)))
            for node in followers:
                node.pause()
            expect("not renewed" in shell.stderr.readline(), "the command was not stopped")
            wait_for(lambda: int(leader.info()["leaderless_ms"]) > TTL_S * 1000, 30, "the sessions to run out")
            for node in followers:
                node.resume()
            wait_for(lambda: c.wait_leader().call("SET", "k", 1), 20, "a commit")
            proceed(worker)
            proceed(python_worker)
            expect_job(c, "lua")
            expect_job(c, "python")
            expect_job(c, "shell")
            expect_job(c, "crash", b"dead")
        lua.finish(worker)
        python.finish(python_worker)


def test_a_lock_that_an_outage_ends_costs_no_attempt() -> None:
    """The outage is over before the handler releases its lock, so every request of the handler is served."""
    in_lua = """if seen then return end
      seen = true
      state.with_lock("lua", function(lock)
        print(select(2, pcall(lock.execute, "echo running; sleep 600")).code)
        io.read()
      end)
      error("the command was stopped")"""
    in_python = """
import time
seen = []
def handle(job):
    if not seen:
        seen.append(job)
        with client.lock("python") as lock:
            print("running")
            while lock.alive():
                time.sleep(0.01)
            input("lost\\n")
""" + PYTHON_WORKER % (TTL_S, "python", "handle(job)")
    with Cluster(**IMPATIENT) as c:
        put(c, "lua")
        put(c, "python")
        workers = [lua.start(c, WORKER % (TTL_S, "lua", in_lua), HOLDFAST_PROGRAM=HOLDFAST), python.start(c, in_python)]
        for worker in workers:
            lua.expect_line(worker, "running")
        followers = c.followers()
        for node in followers:
            node.pause()
        for worker in workers:
            lua.expect_line(worker, "lost")
        for node in followers:
            node.resume()
        wait_for(lambda: c.wait_leader().call("SET", "k", 1), 20, "a commit")
        for worker, queue in zip(workers, ("lua", "python")):
            proceed(worker)
            lua.finish(worker)
            expect_job(c, queue)


def test_a_take_with_an_unknown_outcome_costs_no_attempt(node) -> None:
    put(node, "q", "ATTEMPTS", 1)
    lua.run(node, """
        local owners = require "state.session.owners"
        local send = owners.send
        function owners.send(...)
          owners.send = send
          assert(send(...))
          return false, "the reply was lost", "unknown"
        end
        assert(state.queue("q").work(function() end, { until_empty = true }))""")
    expect_job(node, "q")
