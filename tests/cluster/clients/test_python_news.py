"""A holder in Python learns of a loss without asking."""
import asyncio
import contextlib
import math
import queue
import threading

import python_programs as python
import releases
from cluster import IMPATIENT, TOP, Cluster, expect, wait_for
from job_shell import same
from python_programs import connect, holdfast, raises, waiters

OWNER = {"owner": "o", "ttl": 600}


def losses(node):
    """Yields the options of the lock "l", and a function that ends its hold from outside."""
    def session():
        holder = holdfast.as_dict(holdfast.as_dict(other.read("LOCK", "INFO", "l"))["holders"][0])
        return holder["session"]

    with connect(node) as other:
        yield {}, lambda: node.call("LOCK", "BREAK", "l")
        yield {"permits": (1, 2)}, lambda: node.call("SESSION", "CLOSE", session())
        yield {"shared": True}, lambda: node.call("SESSION", "KILL", "default")
        yield OWNER, lambda: other.unlock("l", owner="o")
        yield {"ttl": 300}, lambda: node.advance(301)


def count_watches(node):
    """A node of the last release counts them only as errors."""
    counters = (node.info("commandstats").get("cmdstat_lock|watch"), node.info("errorstats").get("errorstat_ERR"))
    return sum(int(text.split(",")[0].split("=")[1]) for text in counters if text)


def test_every_kind_of_loss_is_reported(node):
    with connect(node, session_ttl=3600) as client:
        for options, lose in losses(node):
            lock = client.hold("l", **options)
            lose()
            wait_for(lambda: not lock.alive(), 20, "the news")

            calls = queue.Queue()
            with raises(holdfast.Lost), client.lock("l", **options) as lock:
                lock.on_lost(lambda lost: calls.put((lost, client.set("cleaned", True) > 0)))
                same(lock.wait_lost(0), False)
                lose()
                same((lock.wait_lost(20), calls.get(timeout=20)), (True, (lock, True)))
            lock.on_lost(calls.put)
            same((calls.get(timeout=20), calls.empty()), (lock, True))


def test_every_kind_of_loss_cancels_an_async_block(node):
    async def main(options, lose):
        with raises(holdfast.Lost, "was lost, so its block was canceled"):
            async with client.lock("outer"), client.lock("l", **options), client.lock("inner"):
                lose()
                await asyncio.sleep(20)
                expect(False, "the block was not canceled")
        same(getattr(asyncio.current_task(), "cancelling", int)(), 0)
        same(await asyncio.to_thread(client.read, "LOCK", "LIST"), [])

    with connect(node, session_ttl=3600) as client:
        for options, lose in losses(node):
            asyncio.run(main(options, lose))


def test_a_loss_does_not_swallow_another_cancellation(node):
    async def main():
        async with client.lock("l"):
            node.call("LOCK", "BREAK", "l")
            try:
                await asyncio.sleep(20)
            finally:
                asyncio.current_task().cancel()
                await asyncio.sleep(20)

    with connect(node) as client, raises(asyncio.CancelledError if hasattr(asyncio, "timeout") else holdfast.Lost):
        asyncio.run(main())


def test_a_release_is_no_loss(node):
    async def release_inside(options, release):
        async with client.lock("l", **options) as lock:
            await asyncio.to_thread(finish, lock, release)

    def finish(lock, release):
        lock.on_lost(calls.append)
        n = count_watches(node.nodes[0])
        wait_for(lambda: count_watches(node.nodes[0]) > n, 20, "the watch")
        release(lock)
        same(lock.wait_lost(20), True)
        later = client.hold("later")  # Its news follows that of the release.
        node.call("LOCK", "BREAK", "later")
        same(later.wait_lost(20), True)

    with connect(node) as client:
        calls = []
        for options, release in (({}, holdfast.Lock.release), (OWNER, lambda _: client.unlock("l", owner="o"))):
            asyncio.run(release_inside(options, release))
            finish(client.hold("l", **options), release)
        same(calls, [])


def test_a_deadline_that_passes_in_an_outage_is_a_loss():
    async def main():
        with raises(holdfast.Lost):
            async with client.lock("l"):
                leased = client.hold("leased", owner="o", ttl=1)
                leased.on_lost(lambda _: called.set())
                c.nodes[0].pause()
                await asyncio.sleep(30)

    with Cluster(1) as c, connect(c, session_ttl=1.5, timeout=600) as client:
        called = threading.Event()
        asyncio.run(main())
        same(called.wait(20), True)
        c.nodes[0].resume()


def test_the_news_arrives_after_the_watched_node_has_frozen():
    with Cluster(**IMPATIENT) as c, connect(c) as client:
        lock = client.hold("l", **OWNER)
        wait_for(lambda: any(map(count_watches, c.nodes)), 20, "the watch")
        frozen = next(filter(count_watches, c.nodes))
        frozen.pause()
        with connect(c) as other:
            other.write("LOCK", "BREAK", "l")
        same(lock.wait_lost(30), True)
        frozen.resume()


def check_one_watch(cluster):
    with cluster as c, connect(c) as client:
        client._backend.sessions.losses._running.acquire()  # However slow the machine, the hold is short.
        client.hold("short").release()
        client._backend.sessions.losses._running.release()
        with client.lock("l") as lock:
            wait_for(lambda: count_watches(c.nodes[0]), 20, "the watch")
            same((lock.wait_lost(1), count_watches(c.nodes[0])), (False, 1))
        wait_for(lambda: not client._backend.sessions.losses._running.locked(), 20, "the thread to end")


def test_only_a_long_hold_is_watched_and_only_once():
    check_one_watch(Cluster(1))


def test_a_watch_that_the_last_release_rejects_is_not_repeated_slow():
    check_one_watch(releases.on_release(releases.LAST, Cluster(1)))


def test_candidates_wait_without_a_deadline_and_take_turns(node):
    with open(TOP + "/docs/guides/leader-election.md") as guide:
        recipe = guide.read().split("## Campaign again")[1].split("```")[1].removeprefix("python")
    with connect(node) as client, contextlib.ExitStack() as stack:
        candidates = []
        for _ in range(2):
            candidates.append(stack.enter_context(python.start(node, recipe, HOLDFAST_SESSION_TTL="3600")))
            stack.callback(candidates[-1].kill)
            wait_for(lambda: client.read("LOCK", "INFO", "leader"), 20, "a leader")
        for leader in candidates * 2:
            python.expect_line(leader, "leading")
            wait_for(lambda: waiters(client, "leader") == 1, 20, "a waiter")
            client.write("LOCK", "BREAK", "leader")
            python.expect_line(leader, "no longer leading")


def test_every_wait_can_be_infinite(node):
    async def enter():
        async with client.lock("l", wait=math.inf):
            pass

    def flow(w, _):
        w.lock("l", wait=math.inf)
        return w.wait("s", math.inf)

    with connect(node) as client:
        asyncio.run(enter())
        with client.lock("l"), raises(holdfast.Timeout, "deadlock"):
            client.hold("l", wait=math.inf)
        same(client.once("once", lambda lock: 1, wait=math.inf), (1, True))
        same(bool(client.rate_limit("limit", 1, 1, wait=math.inf)), True)
        client.write("RPUSH", "list", "x")
        same(client.write("BLPOP", "list", 0, wait=math.inf), ["list", "x"])
        defined = client.define_workflow("w", flow)
        run = defined.start()
        run.signal("s", 7)
        client.work(defined, until_empty=True)
        same(run.result(wait=math.inf), 7)
