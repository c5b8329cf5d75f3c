"""Idle workers and lock waiters of every client go on when their user changes, but keeps what they need."""
import contextlib
import os
from pathlib import Path

import lua_programs as lua
import python_programs as python
from cluster import BUILD, HOLDFAST, Cluster, wait_for
from job_shell import Shell, pairs
from levels import wait_level
from releases import LAST, on_release, release_build

RIGHTS = ("resetkeys", "~app:*", "+@all", "-@admin")
LUA_PROGRAMS = (
    "state.queue('app:lua').work(function() return 1 end)",
    "state.work({ state.define_workflow('app:lua-flow', function() return 1 end) })",
)
PYTHON_PROGRAMS = (
    "client.queue('app:python').work(lambda job: 1)",
    "client.work(client.define_workflow('app:python-flow', lambda w, given: 1))",
)
LUA_LOCK = "state.with_lock('app:lock', function() state.increment('app:locked') end, { wait = 600 })"
PYTHON_LOCK = "with client.lock('app:lock', wait=600): client.increment('app:locked')"


def changes(node, password_file):
    node.call("ACL", "SETUSER", "app", *RIGHTS, "~more:*")
    yield "a widening"
    node.call("ACL", "SETUSER", "app", *RIGHTS)
    yield "a narrowing"
    node.call("ACL", "SETUSER", "app", ">new")
    password_file.write_text("new")
    node.call("ACL", "SETUSER", "app", "<old")
    yield "a rotation"


def check_workers(c, build=BUILD):
    node, admin, password_file = c.nodes[0], Shell(c.addresses()), Path(c.dir, "password")
    password_file.write_text("old")
    node.call("ACL", "SETUSER", "app", "on", ">old", *RIGHTS)
    login = {"HOLDFAST_USER": "app", "HOLDFAST_PASSWORD_FILE": str(password_file)}
    sh = Shell(c.addresses())
    sh.env.update(login)
    package = {} if build == BUILD else {"PYTHONPATH": os.path.join(build, "source", "deploy", "python")}

    def await_idle():
        wait_for(lambda: int(node.info("clients")["blocked_clients"]) >= 8, 20, "5 workers and 3 waiters")

    with contextlib.ExitStack() as stack:
        def keep(*processes):
            for process in processes:
                stack.enter_context(process)
                stack.callback(process.kill)

        keep(*(lua.start(c, program, build, **login) for program in LUA_PROGRAMS),
             *(python.start(c, program, **login, **package) for program in PYTHON_PROGRAMS),
             sh.start("queue", "work", "app:shell", "--", "true"))
        steps = changes(node, password_file)
        for n in range(1, 4):
            holder = node.call("SESSION", "OPEN", "TTL", 600000)
            node.call("LOCK", "ACQUIRE", "app:lock", holder)
            keep(lua.start(c, LUA_LOCK, build, **login), python.start(c, PYTHON_LOCK, **login, **package),
                 sh.start("lock", "app:lock", "--wait", "600", "--", HOLDFAST, "incr", "app:locked"))
            wait_for(lambda: len(pairs(node.call("LOCK", "INFO", "app:lock"))[b"waiters"]) == 3, 30, "the waiters")
            await_idle()
            change = next(steps)
            await_idle()
            node.call("SESSION", "CLOSE", holder)
            for queue in ("app:lua", "app:python", "app:shell"):
                admin("queue", "put", queue, "job", "--id", n)
            for flow in ("app:lua-flow", "app:python-flow"):
                admin("workflow", "start", flow, n)
            for queue in ("app:lua", "app:python", "app:shell", "app:lua-flow", "app:python-flow"):
                wait_for(lambda: pairs(node.call("QUEUE", "INFO", queue))[b"done"] == n, 15, f"{queue} after {change}")
            wait_for(lambda: node.call("GET", "app:locked") == b"%d" % (3 * n), 15, f"the lock after {change}")


def test_workers_go_on():
    with Cluster(1) as c:
        wait_level(c)
        check_workers(c)


def test_workers_go_on_at_level_6_slow():
    with on_release(LAST, Cluster(1)) as c:
        wait_level(c, 6)
        check_workers(c)


def test_workers_of_the_last_release_go_on_slow():
    build = release_build(LAST)
    with Cluster(1) as c:
        wait_level(c)
        check_workers(c, build)
