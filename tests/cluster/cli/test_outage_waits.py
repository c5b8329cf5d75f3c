"""Commands and Lua calls that wait keep waiting while the cluster is down or has no leader."""
import contextlib
import subprocess

import cli
import lua_programs as lua
from certs import WAIT_S, Authority, TlsCluster, run
from cluster import HOLDFAST, Cluster, die_with_parent, expect

NOTICE = "the cluster is unavailable"
CALLS = {
    "lock": "assert(s.lock('l', { wait = 600 }))",
    "semaphore": "assert(s.semaphore('s', 2).acquire(600))",
    "election": "assert(s.election('e').campaign(600))",
    "wait": "assert(s.wait('k', 'v', 600))",
    "latch": "assert(s.latch('open', 1).await(600))",
    "barrier": "assert(s.barrier('b', 1).await(600))",
    "rate_limit": "assert(s.rate_limit('r', 1, 1, { wait = 600 }))",
    "take": "assert(s.queue('lua', { attempts = 2 }).take(600))",
}


def begin(c, *words):
    return cli.begin(c, *words, stderr=subprocess.PIPE, preexec_fn=die_with_parent)


def test_waiting_outlasts_a_cluster_that_is_down_and_then_has_no_leader():
    with contextlib.closing(Cluster(3, request_timeout_ms=60000)) as c, contextlib.ExitStack() as stack:
        programs = {name: lua.start(c, "local s = state.connect { timeout = 4 } " + call) for name, call in CALLS.items()}
        commands = [begin(c, *words.split()) for words in (
            "lock shell --wait 1h -- true", "wait k v --timeout 1h", "queue work q --stop-after 1 -- true",
            "queue wait q missing", "workflow wait missing", "limit waited --rate 1 --wait 1h")]
        watch, limit = begin(c, "watch", "", "--initial"), begin(c, "limit", "shell", "--rate", "1", "--timeout", "1h")
        everything = [*programs.values(), *commands, watch, limit]
        for process in everything:
            stack.callback(process.kill)
        c.nodes[0].start()
        for process in (commands[0], commands[3], commands[4], watch):  # That takes 5 s, which is more than the timeout in Lua.
            line = process.stderr.readline()
            expect(NOTICE in line, "%s: %s", process.args, line)
        expect(all(p.poll() is None for p in everything), "these gave up: %s", [p.args for p in everything if p.poll() is not None])

        for node in c.nodes[1:]:
            node.start()
        c.wait_ready()
        lua.run(c, "assert(state.set('k', 'v') and state.latch('open', 1).count_down() and state.queue('lua').put(1))")
        run(HOLDFAST, "queue", "put", "q", "x", HOLDFAST_NODES=c.addresses())
        for process in programs.values():
            lua.finish(process)
        for process, status in zip((*commands, limit), (0, 0, 0, 1, 1, 0, 0), strict=True):
            expect(process.wait(WAIT_S) == status, "%s exited with %d: %s", process.args, process.returncode, process.stderr.read())
        expect(any(" listed " in line for line in watch.stdout), "the watch has ended")


def test_a_wait_for_an_absent_cluster_ends_in_time():
    with contextlib.closing(Cluster(1)) as c:
        run(HOLDFAST, "lock", "l", "--wait", "500ms", "--timeout", "100ms", "--", "true", status=123, says=NOTICE, HOLDFAST_NODES=c.addresses())
        lua.run(c, "assert(select(3, state.connect { timeout = 0.1, raise = false }.lock('l', { wait = 0.5 })) == 'unavailable')")


def test_waiting_does_not_hide_a_wrong_password_or_ca():
    with contextlib.closing(TlsCluster(1, requirepass="right")) as c:
        c.login = ("right",)
        c.start()
        wrong_ca = dict(HOLDFAST_CA=Authority(c.dir + "/other").ca, HOLDFAST_PASSWORD="right")
        c.holdfast("status", "--wait", "1h", status=5, says="WRONGPASS", HOLDFAST_PASSWORD="wrong")
        for wrong, says, status in [(dict(HOLDFAST_PASSWORD="wrong"), "WRONGPASS", 5), (wrong_ca, "certificate", 3)]:
            c.holdfast("lock", "l", "--wait", "1h", "--timeout", "1s", "--", "true", status=123, says=says, **wrong)
            c.holdfast("wait", "k", "v", "--timeout", "1h", status=status, says=says, **wrong)
            for call in (CALLS["lock"], CALLS["wait"]):
                program = lua.start(c, "local s = state.connect { timeout = 1 } " + call, **dict(c.client_environment(), **wrong))
                expect(says in lua.finish(program, status=1), "%s did not say %s", call, says)
