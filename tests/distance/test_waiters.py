"""A distant waiter keeps its place while its process lives, and leaves the queue when that process dies."""
import contextlib
import time

from cluster import expect, wait_for
from faults.distance import DistantCluster
from holders import Waiter, all_holders, wait_each
from replies import fields
from wire import ReplyError

LONGER_THAN_GRACE_MS = 7000


def queues(c, waiters):
    return {each.name: [fields(waiter)["token"] for waiter in fields(c.call("LOCK", "INFO", each.name))["waiters"]]
            for each in waiters}


def outlast_grace(c):
    c.call("SET", "timer", "", "PX", LONGER_THAN_GRACE_MS)
    wait_for(lambda: not c.call("EXISTS", "timer"), 30, "the grace period to pass")


def reset_connections(c):
    for node in c.up():
        with contextlib.suppress(ReplyError):
            node.call("CLIENT", "KILL", "TYPE", "normal")


def test_waiters_outlast_resets_and_a_failover_but_not_their_processes():
    with DistantCluster(round_trip_ms=600) as c:
        session = c.call("SESSION", "OPEN", "TTL", 600_000)
        waiters = [each for each in all_holders(c) if isinstance(each, Waiter)]
        for each in waiters:
            each.prepare(session)
            each.start(c.leader_last(), 0)
        wait_each(waiters, Waiter.has_begun)
        places = queues(c, waiters)
        outlast_grace(c)
        for fault in reset_connections, lambda c: c.wait_leader().kill():
            fault(c)
            outlast_grace(c)
            expect(queues(c, waiters) == places, "the places %s became %s", places, queues(c, waiters))
        began, seen_after = time.monotonic(), {}
        c.stop_clients()

        def have_left():
            queued = [name for name, tokens in queues(c, waiters).items() if tokens]
            seen_after.update(dict.fromkeys(queued, round(time.monotonic() - began, 1)))
            return not queued

        wait_for(have_left, 30, "the dead waiters to leave")
        return f"seconds in the queue after SIGKILL: {seen_after}"
