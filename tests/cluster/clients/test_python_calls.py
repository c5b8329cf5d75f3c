"""Python's compare_swap, TTL calls, rate limits and once. tests/conformance has what they share with other clients."""
import asyncio
import math
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from cluster import wait_for
from job_shell import same
from python_programs import connect, holdfast, raises
from replies import fields


def failing(client, *errors, is_applied=False, meanwhile=lambda: None):
    """Makes the next calls of client.set raise these errors."""
    real, left = client.set, list(errors)

    def set_key(*arguments, **options):
        if not left:
            return real(*arguments, **options)
        if is_applied:
            real(*arguments, **options)
        meanwhile()
        raise left.pop(0)

    return mock.patch.object(client, "set", set_key)


def test_invalid_arguments_change_nothing(node):
    async def step(lock):
        pass

    with connect(node) as client:
        client.set("k", 1, ttl=60)
        for kind, text, call in (
                (TypeError, "ttl: expected a number", lambda: client.set_ttl("k", None)),
                (ValueError, "ttl: expected", lambda: client.set_ttl("k", math.nan)),
                (ValueError, "ttl: expected 0.001", lambda: client.compare_swap("k", 1, 2, ttl=0)),
                (TypeError, "type set", lambda: client.compare_swap("k", 1, {2})),
                (TypeError, "lock: expected", lambda: client.compare_swap("k", 1, 2, lock="k")),
                (ValueError, "limit: expected 1 to 1000000, got 0", lambda: client.rate_limit("new", 0, 1)),
                (TypeError, "cost: expected an integer", lambda: client.rate_limit("new", 1, 1, cost=0.5)),
                (ValueError, "window: expected 0.001", lambda: client.rate_limit("new", 1, 0)),
                (ValueError, "algo: expected", lambda: client.rate_limit("new", 1, 1, algo="bucket")),
                (ValueError, "burst requires", lambda: client.rate_limit("new", 1, 1, burst=2)),
                (ValueError, "wait: expected", lambda: client.rate_limit("new", 1, 1, wait=-1)),
                (holdfast.TooLarge, "366 days", lambda: client.rate_limit("new", 1, 367 * 86400)),
                (holdfast.TooLarge, "10 years", lambda: client.rate_limit("new", 1, 86400, algo="gcra", burst=4000)),
                (TypeError, "plain function", lambda: client.once("new", step)),
                (TypeError, "not done", lambda: client.once("new", lambda lock: mock.Mock(asyncio.Future))),
                (ValueError, "ttl: expected", lambda: client.once("new", lambda lock: client.delete("k"), ttl=0))):
            with raises(kind, text):
                call()
        same((client.get("k"), client.get_ttl("k"), client.get_ttl("new")), (1, 60, -2))


def test_a_denied_call_is_false_and_a_waiter_gets_its_turn(node):
    with connect(node) as client:
        same([bool(client.rate_limit("hourly", 1, 3600)) for _ in range(2)], [True, False])
        with node.ticking():
            same([client.rate_limit("fast", 1, 0.05, wait=60) for _ in range(3)], [(True, 0, 0)] * 3)


def test_once_retries_its_record_through_an_outage(node):
    with connect(node) as client:
        with failing(client, holdfast.Unavailable(), holdfast.Unknown()):
            same(client.once("a", lambda lock: "done"), ("done", True))
        with failing(client, holdfast.Unknown(), is_applied=True):
            same(client.once("b", lambda lock: (1, 2)), ([1, 2], True))
        with failing(client, holdfast.Unknown(), is_applied=True, meanwhile=lambda: node.call("LOCK", "BREAK", "c")):
            with raises(holdfast.Unknown, "may also have run"):
                client.once("c", lambda lock: "done")
        for error in (holdfast.Unavailable, holdfast.Unknown):
            with failing(client, error()), raises(error, "the function ran, but"):
                client.once("d", lambda lock: "done", record_timeout=0)


def test_after_an_outage_once_waits_for_the_former_holder(node):
    with connect(node) as first, connect(node) as second, ThreadPoolExecutor(1) as pool:
        lock = first.hold("step")
        with mock.patch.object(holdfast._once, "_OUTAGE_MIN_S", 0), mock.patch.object(holdfast._once, "_GRACE_S", 600):
            waiter = pool.submit(second.once, "step", lambda lock: "second")
            wait_for(lambda: fields(node.call("LOCK", "INFO", "step"))["waiters"], 20, "the waiter")
            node.kill()
            wait_for(lambda: second._backend.link.nodes.has_failed_since(0), 20, "the waiter to notice the outage")
            node.start()
            with mock.patch.object(second, "get", wraps=second.get) as get:
                lock.release()
                wait_for(lambda: get.call_count > 1 or waiter.done(), 20, "the waiter to look for the record")
            first.set("step", "first")
            same(waiter.result(), ("first", False))
