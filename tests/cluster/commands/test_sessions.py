"""The sessions of Lua programs through kills and signals, and many sessions at once."""
import signal
import time

import lua_programs as lua
from cluster import SEED, Cluster, expect, wait_for
from wire import Wire
from workers import Threads

MANY = 50000
MEASURED_S = 5
MANY_SLOWER_MAX = 0.25  # Seconds, half of others' writes beside all the keep-alives.


LUA_LOCK = """
local state = require("state").connect({ session_ttl = 600 })
assert(state.lock("l", 600))
print("mine")
io.read()
"""


def test_a_wait_ends_with_its_process():
    """Long before its session does, granted meanwhile or not; while one whose node dies goes on, at its place."""
    with Cluster() as c:
        node = c.wait_leader()
        session = node.call("SESSION", "OPEN", "TTL", 600000)

        def n_waiters():
            return len(node.call("LOCK", "INFO", "l")[-1])

        def wait(at):
            n = n_waiters()
            worker = lua.start(c, LUA_LOCK, HOLDFAST_NODES=at + "," + c.addresses())
            wait_for(lambda: n_waiters() == n + 1, 20, "it to wait")
            return worker

        def kill(worker):
            worker.kill()
            worker.communicate()

        expect(node.call("LOCK", "ACQUIRE", "l", session) > 0, "the lock")
        follower = c.followers()[0]
        first, second = wait(follower.address()), wait(node.address())
        kill(second)
        wait_for(lambda: n_waiters() == 1, 60, "the one that was killed to leave")
        follower.kill()
        second, third = wait(node.address()), wait(node.address())
        kill(second)
        expect(node.call("LOCK", "RELEASE", "l", session) == 1, "a release")
        expect(first.stdout.readline() == "mine\n", "who waited first does not have the lock")
        first.communicate("\n")
        expect(third.stdout.readline() == "mine\n", "who waited behind one that was killed does not have the lock")
        third.communicate("\n")
        follower.start()
        c.wait_ready()


def test_a_wait_does_not_hang_on_a_frozen_node():
    """A process that is stopped closes no connection, nor does a machine that has lost its power."""
    with Cluster() as c:
        leader = c.wait_leader()
        other = c.followers()[0]
        session = other.call("SESSION", "OPEN", "TTL", 600000)
        expect(other.call("LOCK", "ACQUIRE", "l", session) > 0, "the lock")
        waits = [lua.start(c, program) for program in (LUA_LOCK, 'print(state.wait("k", "done", 600))')]
        wait_for(lambda: leader.info("clients")["blocked_clients"] == "2", 20, "both to wait at the leader")
        leader.pause()
        wait_for(lambda: other.call("LOCK", "RELEASE", "l", session) == 1, 30, "the holder to let go")
        other.call("SET", "k", "done")
        expect(waits[0].stdout.readline() == "mine\n", "the lock")
        expect(waits[1].stdout.readline() != "", "the value")
        for w in waits:
            lua.finish(w)
        leader.resume()
        c.wait_ready()


def test_ctrl_c_ends_a_wait_in_lua(node):
    """At once, and who went on after it neither gets the lock nor stands in its queue."""
    session = node.call("SESSION", "OPEN", "TTL", 60000)
    expect(node.call("LOCK", "ACQUIRE", "l", session) > 0, "the lock")
    for call in ("state.lock('l', 60)", "state.wait('never', 1, 60)"):
        worker = lua.start(node, "state.get('none') print(pcall(function() return %s end)) io.read()" % call)
        wait_for(lambda: node.info("clients")["blocked_clients"] == "1", 20, "it to wait")
        worker.send_signal(signal.SIGINT)
        said = worker.stdout.readline()
        expect(said.startswith("false") and "interrupted!" in said, "it went on: %s", said)
        wait_for(lambda: node.call("LOCK", "INFO", "l")[-1] == [], 10, "it to leave the queue")
        lua.finish(worker)


def percentile(samples, p):
    return sorted(samples)[int(len(samples) * p)]


def test_many_sessions_do_not_slow_others_slow():
    with Cluster() as c:
        node = c.wait_leader()
        sessions = []
        with Wire(node.port, 60) as w:
            for _ in range(MANY // 1000):
                sessions += w.pipeline([("SESSION", "OPEN", "TTL", 600000)] * 1000)
        expect(len(set(sessions)) == MANY and all(isinstance(s, int) for s in sessions), "some sessions did not open")
        threads = Threads(SEED)
        renewed = []

        def keep_alive(chance):
            with Wire(c.followers()[0].port, 60) as w:
                while not threads.stopping.is_set():
                    for i in range(0, MANY, 500):
                        answers = w.pipeline([("SESSION", "KEEPALIVE", s) for s in sessions[i:i + 500]])
                        expect(answers == ["OK"] * 500, "a keep-alive answered %s", answers[0])
                        renewed.append(500)
                        time.sleep(0.03 * chance.random())

        threads.start(keep_alive)
        times = []
        with node.wire() as w:
            end = time.monotonic() + MEASURED_S
            while time.monotonic() < end and not threads.stopping.is_set():
                began = time.monotonic()
                w.call("SET", "k", "v")
                times.append(time.monotonic() - began)
        threads.stopping.set()
        threads.join()
        alive = len(node.call("SESSION", "LIST", timeout=60))
        expect(alive == MANY, "%d of %d sessions are alive", alive, MANY)
    p50, p99 = percentile(times, 0.5), percentile(times, 0.99)
    expect(p50 < MANY_SLOWER_MAX, "beside the keep-alives of %d sessions writes took %.3f s (p50)", MANY, p50)
    return "%d sessions, %.0f keep-alives/s; others' SET p50 %.2f ms, p99 %.2f ms" % (
        MANY, sum(renewed) / MEASURED_S, p50 * 1000, p99 * 1000)
