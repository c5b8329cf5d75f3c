"""The locks of the Python client under asyncio, gevent, eventlet and trio."""
import asyncio
import contextlib
import contextvars
import functools
import importlib.util
import itertools
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import python_programs as python
from certs import TlsCluster
from cluster import IMPATIENT, Cluster, Unavailable, expect, wait_for
from job_shell import losing_reply, same
from python_programs import connect, holdfast, raises, waiters


def until(condition, what):
    return asyncio.to_thread(wait_for, condition, 30, what)


def is_free(client, name="l"):
    return client.read("LOCK", "INFO", name) is None


async def enter(client, name="l", **options):
    async with client.lock(name, **options) as lock:
        return lock.token


def run_with(module, c, program, **variables):
    """The program imports holdfast itself, before or after it patches the standard library."""
    if not importlib.util.find_spec(module):
        raise Unavailable("python3-%s is not installed" % module)
    result = subprocess.run([sys.executable, "-c", program], env=python.environment(c) | variables, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
    expect(result.returncode == 0, "the program has failed: %s", result.stdout[-3000:])
    return result.stdout


def test_a_decorated_coroutine_runs_under_the_lock(node):
    with connect(node) as client:
        @client.lock("l")
        async def add():
            await asyncio.to_thread(client.set, "n", await asyncio.to_thread(client.get, "n", 0) + 1)

        async def main():
            await asyncio.gather(*(add() for _ in range(20)))
            async with client.lock("l", ttl=60) as lock:
                await asyncio.to_thread(lock.extend, 600)
                await asyncio.to_thread(client.increment, "n", lock=lock)

        expect(asyncio.iscoroutinefunction(add), "a web framework would not await the function")
        asyncio.run(main())
        same((client.get("n"), is_free(client)), (21, True))


def test_a_decorator_rejects_work_that_would_run_without_the_lock(node):
    def generator():
        yield

    async def async_generator():
        yield

    with connect(node) as client:
        for function in (generator, async_generator, functools.partial(generator)):
            with raises(TypeError, "cannot decorate a generator"):
                client.lock("l")(function)
        for function in (lambda: asyncio.sleep(0), lambda: generator(), lambda: async_generator(),
                         contextlib.contextmanager(generator), contextlib.asynccontextmanager(async_generator)):
            with raises(TypeError, "would run without the lock"):
                client.lock("l")(function)()
        same(list(client.lock("l")(lambda: (n for n in [1]))()), [1])

        @client.lock("l")
        async def returns_a_coroutine():
            return asyncio.sleep(0)

        with raises(TypeError, "would run without the lock"):
            asyncio.run(returns_a_coroutine())


def test_an_async_block_reports_errors_as_a_plain_block_does(node):
    async def main():
        with raises(holdfast.Lost, "was lost"):
            async with client.lock("l"):
                client.write("LOCK", "BREAK", "l")
        with raises(ValueError, "mine"):
            async with client.lock("l"):
                client.write("LOCK", "BREAK", "l")
                raise ValueError("mine")
        client.hold("l")
        with raises(holdfast.Refused, "held by me"):
            await enter(client, wait=0)
        waiter = asyncio.create_task(enter(client, wait=1))
        await until(lambda: waiters(client, "l") == 1, "a waiter")
        node.advance(2)
        with raises(holdfast.Timeout, "held by me"):
            await waiter
        waiter = asyncio.create_task(enter(client, wait=600))
        await until(lambda: waiters(client, "l") == 1, "a waiter")
        client.close()
        with raises(holdfast.Unavailable, "closed"):
            await waiter

    with connect(node, name="me") as client:
        asyncio.run(main())


def test_a_task_can_be_canceled_at_every_await_and_twice(node):
    async def cancel_at(n, again, **options):
        """Cancels after the nth suspension, either at once or when the awaited operation has ended."""
        class Counted:
            def __await__(self):
                steps, thrown = body().__await__(), None
                for i in itertools.count():
                    try:
                        awaited = steps.throw(thrown) if thrown else steps.send(None)
                    except StopIteration:
                        return
                    if i == n // 2 and n % 2 and awaited is not None:
                        awaited.add_done_callback(lambda _: task.cancel())
                    elif i == n // 2 or again and i > n // 2:
                        asyncio.get_running_loop().call_soon(task.cancel)
                    try:
                        thrown = yield awaited
                    except asyncio.CancelledError as error:
                        thrown = error

        async def body():
            async with client.lock("l", **options):
                await asyncio.sleep(0)

        task = asyncio.ensure_future(Counted())
        await asyncio.wait([task])
        await until(lambda: is_free(client), "the lock to be freed")
        same(await enter(client, wait=30) > 0, True)
        return task.cancelled()

    async def main():
        for options, again in itertools.product(({}, {"owner": "o", "ttl": 600}), (False, True)):
            same([await cancel_at(n, again, **options) for n in range(8)], [True] * 6 + [False] * 2)

    with connect(node, session_ttl=600) as client:
        asyncio.run(main())


def test_a_cancellation_that_races_with_the_grant_frees_the_lock(node):
    async def main():
        for options, n in itertools.product(({}, {"owner": "o", "ttl": 600}), range(10)):
            holder = client.hold("l")
            task = asyncio.create_task(enter(client, **options))
            await until(lambda: waiters(client, "l") == 1, "a waiter")
            for action in (holder.release, task.cancel)[::1 if n % 2 else -1]:
                action()
                await asyncio.sleep(0)
            await asyncio.wait([task])
            await until(lambda: is_free(client), "the lock to be freed")

    with connect(node, session_ttl=600) as client:
        asyncio.run(main())


def test_an_owner_enters_once_if_a_reply_is_lost(node):
    with losing_reply(node, b"REQUEST") as relay, holdfast.Client(relay.nodes, profile="none", timeout=60) as client:
        asyncio.run(enter(client, owner="o", ttl=600))
        expect(is_free(client), "the block has left an entry behind")


def test_the_event_loop_runs_while_the_cluster_is_frozen():
    async def main():
        async with client.lock("kept"):
            c.nodes[0].pause()
            waiter = asyncio.create_task(enter(client, wait=0))
        await asyncio.wait([waiter])
        with raises(holdfast.Unavailable, "lock 'l'"):
            waiter.result()

    def forbid_sending(*arguments):
        expect(threading.current_thread() is not thread, "the event loop has sent a request")
        return send(*arguments)

    with Cluster(1) as c, connect(c, timeout=1) as client:
        link, thread = client._backend.link, threading.current_thread()
        send, link.send = link.send, forbid_sending
        asyncio.run(main())
        link.send = send
        c.nodes[0].resume()


def test_a_wait_that_would_deadlock_fails_at_once(node):
    async def main():
        async with client.lock("l"):
            with raises(holdfast.Timeout, "already holds"):
                await enter(client)
            other = asyncio.create_task(enter(client))
            await until(lambda: waiters(client, "l") == 1, "another task to wait")
            with raises(holdfast.Timeout, "async with"):
                await asyncio.create_task(block())
        await other
        holder = client.hold("l")
        other = asyncio.create_task(enter(client))
        await until(lambda: waiters(client, "l") == 1, "another task to wait")
        holder.release()
        with raises(holdfast.Timeout, "async with"):
            await block()
        await other
        await block()

    async def block():
        with client.lock("l"):
            pass

    with connect(node) as client:
        asyncio.run(main())
        with client.lock("l"), raises(holdfast.Timeout, "already holds"):
            asyncio.run(enter(client))


def test_a_pool_thread_can_wait_for_a_block_that_it_has_entered_for_another_request(node):
    """An ASGI server runs each step of a generator in any thread of its pool, with a copy of the request's context."""
    def dependency():
        with client.lock("l"):
            yield

    with connect(node) as client, ThreadPoolExecutor(1) as pool:
        first, second = dependency(), dependency()
        pool.submit(contextvars.copy_context().run, next, first).result()
        entered = pool.submit(contextvars.copy_context().run, next, second)
        wait_for(lambda: entered.done() or waiters(client, "l") == 1, 20, "a waiter")
        next(first, None)
        entered.result()
        second.close()
        expect(is_free(client), "the lock is still held")


def test_a_canceled_hold_in_a_thread_is_freed_but_a_dropped_one_is_kept(node):
    async def cancel(awaitable, is_late):
        holder = client.hold("l")
        task = asyncio.ensure_future(awaitable())
        await until(lambda: waiters(client, "l") == 1, "a waiter")
        if is_late:  # The result arrives, but the task is canceled before it runs again.
            holder.release()
            while task._fut_waiter and not task._fut_waiter.done():
                await asyncio.sleep(0)
        has_canceled = task.cancel()
        await asyncio.wait([task])
        holder.release()
        if not has_canceled:
            task.result().release()
        del task
        await until(lambda: is_free(client), "the lock to be freed")

    async def main():
        loop = asyncio.get_running_loop()
        await cancel(lambda: asyncio.to_thread(client.hold, "l"), False)
        await cancel(lambda: loop.run_in_executor(pool, lambda: [client.hold("l", owner="o", ttl=600)]), False)
        await cancel(lambda: asyncio.to_thread(client.hold, "l"), True)
        await asyncio.to_thread(client.hold, "a")
        await asyncio.to_thread(lambda: client.hold("b") and None)

    with connect(node, session_ttl=600) as client:
        with ThreadPoolExecutor(1) as pool:
            asyncio.run(main())
            pool.submit(client.hold, "c").result()
        client.hold("d")
        asyncio.run(enter(client))  # Any release would have been sent before this request.
        same([name for name in "abcd" if is_free(client, name)], [])


def test_tasks_keep_their_places_when_their_node_freezes_or_dies():
    async def main(fail):
        async with client.lock("l"):
            tasks = [asyncio.create_task(enter(client, wait=120)) for _ in range(20)]
            await until(lambda: waiters(client, "l") == 20, "the waiters")
            queued = holdfast.as_dict(client.read("LOCK", "INFO", "l"))["waiters"]
            fail()
        same(await asyncio.wait_for(asyncio.gather(*tasks), 60), [holdfast.as_dict(each)["token"] for each in queued])

    with Cluster(**IMPATIENT) as c, connect(c) as client:
        frozen = c.wait_leader()
        asyncio.run(main(frozen.pause))
        frozen.resume()
        c.wait_ready()
        asyncio.run(main(c.wait_leader().kill))


def test_a_task_waits_over_tls():
    async def main():
        async with client.lock("l"):
            tasks = [asyncio.create_task(enter(client)) for _ in range(50)]
            await until(lambda: waiters(client, "l") == 50, "the waiters")
        await asyncio.gather(*tasks)

    with TlsCluster(1) as c, holdfast.Client(c.addresses(), timeout=60, ca=c.authority.ca, cert=c.user + ".crt",
                                             key=c.user + ".key", profile="none") as client:
        asyncio.run(main())


COLLECTED = """
import asyncio, gc, threading, time

class Guard:
    def __init__(self):
        self.lock, self.cycle = client.hold("guarded"), self

    def __del__(self):
        self.lock.release()

async def stay(entered):
    async with client.lock("l", **options):
        entered.set_result(None)
        await asyncio.Event().wait()

gc.disable()
Guard()
send = client._backend.link.send
client._backend.link.send = lambda request: (gc.collect(), send(request))[1]  # Also in the client's own thread.
loop, options = asyncio.new_event_loop(), {"owner": "o", "ttl": 600} if os.environ["OWNER"] else {}
task = loop.create_task(stay(entered := loop.create_future()))
loop.run_until_complete(entered)
while any(thread.name == "holdfast-locks" for thread in threading.enumerate()):
    time.sleep(0.01)
"""


def test_the_garbage_collector_can_end_a_lock_in_any_thread_and_at_exit(node):
    with connect(node) as client:
        for owner in ("", "yes"):
            python.run(node, COLLECTED, OWNER=owner, HOLDFAST_SESSION_TTL="600", HOLDFAST_TIMEOUT="60")
            expect(is_free(client, "guarded") and (owner or is_free(client)), "a lock is still held")


CROWD = """
import os, resource
resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
N_LOCKS = int(os.environ["N_LOCKS"])
names, served, peak = [f"l{i}" for i in range(N_LOCKS)], {}, [0, 0]

def measure():
    peak[:] = map(max, peak, [len(os.listdir("/proc/self/" + what)) for what in ("task", "fd")])

def are_all_queued():
    assert not served, "a waiter got its lock before the holder released it"
    measure()
    return sum(holdfast.as_dict(lock)["waiters"] for lock in client.read("LOCK", "LIST")) == 10 * N_LOCKS

def serve(i):
    served.setdefault(names[i % N_LOCKS], []).append(i)
    if i % 50 == 0:
        measure()

def check():
    assert served == {name: list(range(i, 10 * N_LOCKS, N_LOCKS)) for i, name in enumerate(names)}, served
    assert client.read("LOCK", "LIST") == []
    assert peak[0] < 10 and peak[1] < 30, peak
    print("threads and descriptors:", *peak)
"""

TASKS = CROWD + """
import asyncio, holdfast
client = holdfast.Client()

async def enter(i):
    async with client.lock(names[i % N_LOCKS], wait=600):
        serve(i)

async def main():
    holders = [client.hold(name) for name in names]
    tasks = [asyncio.create_task(enter(i)) for i in range(10 * N_LOCKS)]
    while not are_all_queued():
        await asyncio.sleep(0.1)
    await asyncio.to_thread(lambda: [holder.release() for holder in holders])
    await asyncio.gather(*tasks)

asyncio.run(main())
check()
"""

GREENLETS = CROWD + """
def enter(i):
    with client.lock(names[i % N_LOCKS], wait=600):
        serve(i)
        green.sleep(0)

holders = [client.hold(name) for name in names]
greenlets = []
for i in range(10 * N_LOCKS):
    greenlets.append(green.spawn(enter, i))
    if i % 100 == 0:
        green.sleep(0)  # Starting all at once can keep the greenlet that renews the sessions waiting beyond their TTL.
while not are_all_queued():
    green.sleep(0.1)
for holder in holders:
    holder.release()
for each in greenlets:
    each.wait() if hasattr(each, "wait") else each.get()
check()
"""

CLIENT = "import holdfast\nclient = holdfast.Client()\n"
GEVENT = "import gevent as green, gevent.monkey\ngevent.monkey.patch_all()\n"
EVENTLET = "import eventlet as green\ngreen.monkey_patch()\n"


def serve_crowds(n_locks):
    with Cluster(1) as c:
        for module, program in (("asyncio", TASKS), ("gevent", GEVENT + CLIENT + GREENLETS),
                                ("eventlet", EVENTLET + CLIENT + GREENLETS)):
            print("   ", module, run_with(module, c, program, N_LOCKS=str(n_locks)), end="")


def test_waiters_share_threads_and_connections_and_are_served_in_order():
    serve_crowds(30)


def test_ten_thousand_waiters_slow():
    serve_crowds(1000)


EXCLUDES = """
def add():
    with client.lock("l"):
        n = client.get("n", 0)
        green.sleep(0.001)
        client.set("n", n + 1)

def wait_for_itself():
    with client.lock("l"):
        try:
            client.hold("l")
        except holdfast.Timeout as error:
            return "deadlock" in str(error)

def is_queued():
    return holdfast.as_dict(client.read("LOCK", "INFO", "l"))["waiters"]

client.delete("n")
gevent.joinall([green.spawn(add) for _ in range(10)], raise_error=True)
assert client.get("n") == 10 and green.spawn(wait_for_itself).get()
with client.lock("l") as lock:
    waiter = green.spawn(add)
    while not is_queued():
        green.sleep(0.01)
    waiter.kill()
    assert not is_queued()
    client.write("BLPOP", "nothing", 2, wait=2)  # The session is renewed meanwhile.
__import__("os")._exit(0)  # gevent can crash at exit while a native thread uses it.
"""


def test_greenlets_exclude_each_other_however_gevent_has_patched():
    setups = (CLIENT + GEVENT, GEVENT.replace("patch_all()", "patch_all(thread=False)") + CLIENT)
    with Cluster(1) as c:
        for setup in setups:
            run_with("gevent", c, setup + EXCLUDES, HOLDFAST_SESSION_TTL="1500ms", PYTHONWARNINGS="ignore")


OVER_TLS = """
def enter(name):
    with client.lock("l"):
        client.set(name, name * 500000)
        assert client.get(name) == name * 500000

for each in [green.spawn(enter, name) for name in "abc"]:
    each.wait() if hasattr(each, "wait") else each.get()
"""


def test_greenlets_use_tls():
    with TlsCluster(1) as c:
        for module, setup in (("gevent", GEVENT), ("eventlet", EVENTLET)):
            run_with(module, c, setup + CLIENT + OVER_TLS, HOLDFAST_CA=c.authority.ca, HOLDFAST_CERT=c.user + ".crt",
                     HOLDFAST_KEY=c.user + ".key", HOLDFAST_TIMEOUT="60")


FORKS = GEVENT + CLIENT + """
import os, sys

def enter():
    try:
        with client.lock("l", wait=600):
            print("inside", "parent" if os.getpid() == parent else "child")
    except holdfast.Unavailable:
        assert os.getpid() != parent

parent = os.getpid()
holder = client.hold("l")
waiter = green.spawn(enter)
while not holdfast.as_dict(client.read("LOCK", "INFO", "l"))["waiters"]:
    green.sleep(0.01)
if os.fork() == 0:
    waiter.get()
    green.spawn(lambda: client.hold("other").release()).get()
    sys.exit(0)
assert os.waitpid(-1, 0)[1] == 0
holder.release()
waiter.get()
"""


def test_a_greenlet_that_goes_on_in_a_forked_child_does_not_get_the_lock_of_the_parent(node):
    same(run_with("gevent", node, FORKS, HOLDFAST_TIMEOUT="60"), "inside parent\n")


TRIO = CLIENT + """
import trio

async def block():
    with client.lock("l"):
        await trio.sleep(0)

async def main():
    try:
        async with client.lock("l"):
            pass
    except RuntimeError as error:
        print(error)
    with client.lock("l"):
        try:
            await block()
        except holdfast.Timeout as error:
            print(error)

trio.run(main)
"""


def test_trio_gets_advice(node):
    output = run_with("trio", node, TRIO)
    expect("needs asyncio" in output and "deadlock" in output, "got %s", output)
