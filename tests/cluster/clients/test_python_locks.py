"""The locks of the Python client. test_exclusion.py checks them under faults."""
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import lua_programs as lua
import python_programs as python
from cluster import IMPATIENT, Cluster, expect, wait_for
from job_shell import losing_reply, same
from python_programs import connect, holdfast, raises, waiters


def test_a_timeout_names_the_lock_and_its_holder():
    with Cluster(1) as c, connect(c, namespace="app") as client:
        holder = lua.start(c, "assert(state.lock('l')) print('held') io.read()", HOLDFAST_NAMESPACE="app",
                           HOLDFAST_NAME="deployer")
        lua.expect_line(holder, "held")
        with raises(holdfast.Timeout, "lock 'l'; it is held by deployer"), client.lock("l", wait=0.05):
            pass
        with raises(holdfast.Refused, "lock 'l' is not free; it is held by deployer"), client.lock("l", wait=0):
            pass
        lua.finish(holder)
        client.hold("l", wait=0).release()


def test_threads_exclude_each_other(node):
    def add(_):
        with client.lock("l", wait=120) as lock:
            client.set("n", client.get("n", 0) + 1, lock=lock)
            return lock.token

    with connect(node) as client, ThreadPoolExecutor(20) as pool:
        same(len(set(pool.map(add, range(100)))), 100)
        same(client.get("n"), 100)


def test_a_thread_that_would_wait_for_itself_fails_at_once(node):
    with connect(node) as client:
        for outer, inner in (({}, {}), ({"shared": True}, {}), ({"permits": (2, 3)}, {"permits": (2, 3)})):
            with client.lock("l", **outer), raises(holdfast.Timeout, "deadlock"), client.lock("l", wait=5, **inner):
                pass
        for mode in ({"shared": True}, {"permits": (1, 2)}):
            with client.lock("l", **mode), client.lock("l", **mode):
                pass
        with raises(holdfast.Lost), client.lock("l"):
            client.write("LOCK", "BREAK", "l")
            client.hold("l").release()


def test_a_lock_can_decorate_a_function_but_is_entered_once(node):
    with connect(node) as client:
        block = client.lock("l")
        with block, raises(RuntimeError, "only once"), block:
            pass
        is_held = block(lambda: client.read("LOCK", "INFO", "l") is not None)
        same([is_held(), is_held(), client.read("LOCK", "INFO", "l")], [True, True, None])
        with raises(ValueError, "shared and permits"):
            client.hold("l", shared=True, permits=(1, 2))


def test_any_exception_releases_the_lock(node):
    with connect(node) as client:
        for kind in (ValueError, KeyboardInterrupt, SystemExit):
            with raises(kind, "mine"), client.lock("l", wait=0):
                raise kind("mine")
            same(client.read("LOCK", "INFO", "l"), None)
        with raises(ValueError, "mine"), client.lock("l"):
            client.write("LOCK", "BREAK", "l")
            raise ValueError("mine")


def test_a_lost_lock_is_never_a_success():
    with Cluster(1) as c, connect(c) as client:
        def close_session():
            holder = holdfast.as_dict(client.read("LOCK", "INFO", "l"))["holders"][0]
            c.nodes[0].call("SESSION", "CLOSE", holdfast.as_dict(holder)["session"])

        def await_expiry():
            wait_for(lambda: client.read("LOCK", "INFO", "l") is None, 20, "the lease to end")
            latest_end = time.monotonic() + 0.001  # The cluster's clock counts whole milliseconds.
            wait_for(lambda: time.monotonic() > latest_end, 20, "the lease to end by a finer clock")

        for lose, ttl in ((lambda: client.write("LOCK", "BREAK", "l"), None), (close_session, None), (await_expiry, 1)):
            for notice in (None, lambda lock: lock.check(), lambda lock: client.set("k", 1, lock=lock)):
                with raises(holdfast.Lost, "lock 'l' was lost"), client.lock("l", ttl=ttl) as lock:
                    lose()
                    if notice:
                        with raises(holdfast.Lost, "lock 'l' is no longer held"):
                            notice(lock)
                    expect(not (notice or ttl) or not lock.alive(), "a lost lock is alive")
        same(client.get("k"), None)


def test_a_lock_outlives_the_ttl_of_its_session_and_an_extended_lease():
    with Cluster(1) as c, connect(c, session_ttl=1.5) as client, client.lock("l", ttl=1.5) as lock:
        lock.extend(60)
        client.write("BLPOP", "nothing", 2.5, wait=2.5)
        expect(lock.alive(), "the lock is not alive")


def count_extends(c):
    stats = c.nodes[0].info("commandstats")
    return sum(int(text.split(",")[0][6:]) for name, text in stats.items() if name.startswith("cmdstat_lock|extend"))


def test_a_grant_after_a_long_wait_has_its_whole_lease_without_a_renewal():
    def enter(name):
        with client.lock(name, ttl=20) as lock:
            return lock._claim.expires_at - holdfast._nodes.now()

    with Cluster(1) as c, connect(c) as client, ThreadPoolExecutor(1) as pool:
        client.hold("a", ttl=2.5), client.hold("b", ttl=2.5)
        in_thread = pool.submit(enter, "a")
        expect(min(enter("b"), in_thread.result()) > 18, "the lease was counted from the beginning of the wait")
        same(count_extends(c), 0)


def test_another_number_of_permits_is_refused(node):
    with connect(node) as client, client.lock("l", permits=(1, 2)):
        with raises(holdfast.LockConflict, "LOCKPERMITS"):
            client.hold("l", permits=(1, 3))
        with raises(holdfast.CommandError):
            client.hold("other", permits=(3, 2))


def test_a_lock_with_an_owner_outlives_its_process(node):
    token = int(python.run(node, "print(client.hold('l', owner='run-1', ttl=60).token)"))
    with connect(node) as client:
        with raises(holdfast.Refused, "held by run-1"):
            client.hold("l", owner="run-2", ttl=60, wait=0)
        with client.lock("l", owner="run-1", ttl=60, held=True) as lock, client.lock("l", owner="run-1", ttl=60):
            same(lock.token, token)
            client.set("k", 1, lock=lock)
            lock.extend(600)
        with raises(KeyboardInterrupt), client.lock("l", owner="run-1", ttl=60):
            raise KeyboardInterrupt
        node.advance(120)
        with raises(holdfast.LockConflict, "LOCKMODE"):
            client.hold("l", owner="run-1", ttl=60, shared=True)
        same([client.unlock("l", owner=owner) for owner in ("run-2", "run-1", "run-1")], [False, True, False])
        with raises(holdfast.Lost):
            client.hold("l", owner="run-1", ttl=60, held=True)


def test_a_block_frees_only_the_lock_that_it_has_acquired_but_release_frees_any(node):
    with connect(node) as client:
        with client.lock("l", owner="o", ttl=60):
            pass
        same(client.read("LOCK", "INFO", "l"), None)
        first = client.hold("l", owner="o", ttl=60)
        client.hold("l", owner="o", ttl=60).release()
        with raises(holdfast.Lost):
            first.check()
        for options, kind, text in (({"owner": "o"}, ValueError, "needs a ttl"), ({"held": True}, ValueError, "owner"),
                                    ({"owner": ""}, ValueError, "1 to 255"), ({"owner": 7}, TypeError, "int")):
            with raises(kind, text):
                client.hold("l", **options)


def test_waiters_of_one_owner_enter_together(node):
    with connect(node) as client, ThreadPoolExecutor(3) as pool:
        with client.lock("l"):
            locks = [pool.submit(client.hold, "l", owner="o", ttl=60) for _ in range(3)]
            wait_for(lambda: waiters(client, "l") == 3, 20, "three waiters")
        same(len({lock.result().token for lock in locks}), 1)


def test_an_owner_that_has_waited_gets_its_whole_lease(node):
    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        with client.lock("l"):
            waiter = pool.submit(client.hold, "l", owner="o", ttl=600)
            wait_for(lambda: waiters(client, "l") == 1, 20, "a waiter")
        lock = waiter.result()
        node.advance(60)
        lock.check()


def test_extend_asks_the_cluster_about_the_lease_of_an_owner(node):
    with connect(node) as client:
        client.hold("l", owner="o", ttl=600)
        with client.lock("l", owner="o", ttl=0.5) as lock:
            wait_for(lambda: not lock.alive(), 20, "the short lease to pass")
            lock.extend(60)
            same(lock.alive(), True)


def test_a_forked_child_does_not_leave_the_entry_of_its_parent(node):
    python.run(node, """
with client.lock("l", owner="o", ttl=60) as lock:
    if os.fork() == 0:
        assert not lock.alive()
        client.hold("other", owner="o", ttl=60).release()
        sys.exit(0)
    assert os.wait()[1] == 0
    lock.check()
""", PYTHONWARNINGS="ignore")


def test_a_grant_that_nobody_received_is_freed(node):
    with losing_reply(node, b"REQUEST", hangs=True) as relay:
        with holdfast.Client(relay.nodes, profile="none", timeout=2, session_ttl=600) as client:
            with raises(holdfast.Unavailable, "lock 'l'"):
                client.hold("l", wait=0)
            same(client.read("LOCK", "INFO", "l"), None)


def test_a_waiter_keeps_its_place_when_its_node_freezes():
    with Cluster(**IMPATIENT) as c, connect(c) as client, ThreadPoolExecutor(2) as pool:
        leader, order = c.wait_leader(), []

        def enter(name):
            with client.lock("l", wait=120):
                order.append(name)

        with client.lock("l"):
            entered = []
            for n in (1, 2):
                entered.append(pool.submit(enter, n))
                wait_for(lambda: waiters(client, "l") == n, 20, "a waiter")
            leader.pause()
        for future in entered:
            future.result(30)
        leader.resume()
        same(order, [1, 2])


INTERRUPTED = """
import itertools

def interrupt_at(n):
    def profile(frame, event, _):
        if event in ("call", "c_return") and frame.f_globals["__name__"].startswith("holdfast") and next(points) == n:
            raise KeyboardInterrupt
    sys.setprofile(profile)

for n in itertools.count():
    client.increment("n")
    points = itertools.count()
    try:
        interrupt_at(n)
        with client.lock("l", wait=0):
            pass
        sys.setprofile(None)
    except KeyboardInterrupt:
        pass
    assert client.read("LOCK", "INFO", "l") is None, n
    assert client.increment("n", 0) == n + 1, n
    if next(points) <= n:
        break
assert n > 100, n
"""


def test_an_interrupt_at_any_point_frees_the_lock(node):
    """Python runs signal handlers when a function begins, and when a C function returns."""
    python.run(node, INTERRUPTED, HOLDFAST_SESSION_TTL="600", HOLDFAST_TIMEOUT="60")


WAITS = """
import signal
signal.signal(signal.SIGUSR1, lambda *_: print("handled"))
try:
    with client.lock("l", wait=600):
        print("inside")
        %s
except KeyboardInterrupt:
    print("interrupted")
    sys.stdin.read()
""" % python.AWAIT_INTERRUPT


def test_ctrl_c_leaves_the_queue_and_the_lock_but_a_handled_signal_does_not(node):
    with connect(node) as client:
        with client.lock("l"):
            first = python.start(node, WAITS, HOLDFAST_SESSION_TTL="600")
            wait_for(lambda: waiters(client, "l") == 1, 20, "a waiter")
            second = python.start(node, WAITS, HOLDFAST_SESSION_TTL="600")
            wait_for(lambda: waiters(client, "l") == 2, 20, "two waiters")
            first.send_signal(signal.SIGINT)
            python.expect_line(first, "interrupted")
            same(waiters(client, "l"), 1)
            second.send_signal(signal.SIGUSR1)
            python.expect_line(second, "handled")
        python.expect_line(second, "inside")
        second.send_signal(signal.SIGINT)
        python.expect_line(second, "interrupted")
        same(client.read("LOCK", "INFO", "l"), None)
        python.finish(first)
        python.finish(second)
