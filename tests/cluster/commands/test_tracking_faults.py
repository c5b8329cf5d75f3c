"""No client of CLIENT TRACKING keeps a stale value: under load, on a follower, or on a node that is cut off."""
import random
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from caching import FLUSH, Push, TrackingWire
from cluster import SEED, Cluster, Node, expect, wait_for
from faults.switch import SwitchedCluster
from short_log import SMALL, cut_log
from wire import Lost

KEYS = [f"key:{i}" for i in range(4)]
# Without this, a node that is cut off would disconnect the clients before a test has seen what they get.
NEVER_ISOLATED = dict(isolation_timeout_s=0)


class Cache(TrackingWire):
    """Applies replies and invalidations in their order, as a client library does."""

    def __init__(self, port: int, options: str) -> None:
        self.values: dict[str, Any] = {}
        super().__init__(port, options)

    def note(self, push: Any) -> None:
        super().note(push)
        for key in self.take():
            self.values = {k: v for k, v in self.values.items() if key not in (k, FLUSH)}

    def request(self, commands: list[tuple[str, str]]) -> None:
        for command in commands:
            self.send(*command)
        for name, key in commands:
            reply = self.reply()
            if name == "GET":
                self.values[key] = reply


def check_caches(c: Cluster, rounds: int) -> None:
    """In each round, reads race with a few writes. Afterwards, whatever is still cached must be current."""
    rng, n_cached = random.Random(SEED), 0
    caches = [Cache(node.port, options) for node in c.nodes for options in ("", "BCAST")]
    with c.wait_leader().wire() as writer, ThreadPoolExecutor(len(caches)) as pool:
        for _ in range(rounds):
            pipelines = [[(rng.choice(["GET"] * 5 + ["INCR"]), rng.choice(KEYS)) for _ in range(4)] for _ in caches]
            requests = pool.map(Cache.request, caches, pipelines)
            writer.call("INCR", rng.choice(KEYS))
            list(requests)
            list(pool.map(Cache.sync, caches))
            current = dict(zip(KEYS, writer.call("MGET", *KEYS)))
            for cache in caches:
                expect(cache.values.items() <= current.items(), "a cache has %s instead of %s", cache.values, current)
                n_cached += len(cache.values)
    expect(n_cached > 0, "nothing was cached")


def test_caches_stay_current_under_load() -> None:
    with Cluster() as c:
        check_caches(c, 100)


def test_caches_stay_current_when_the_leader_runs_the_reads() -> None:
    with Cluster(feature_level_max=2) as c:
        check_caches(c, 50)


def test_an_invalidation_follows_a_reply_from_the_leader() -> None:
    """The follower applies a write of the key while the leader runs the read."""
    with SwitchedCluster(feature_level_max=2, request_timeout_ms=20000) as c:
        leader, follower = c.wait_leader(), c.followers()[0]
        with TrackingWire(follower.port) as reader:
            c.switch.link(follower.id, leader.id, delay_ms=300)
            reader.send("GET", "k")
            wait_for(lambda: follower.info("stats")["tracking_total_keys"] == "1", 10, "the read to be sent")
            leader.call("SET", "k", 1)
            expect(not isinstance(reader.next_message(), Push), "the reply precedes the invalidation")
            expect(reader.wait() == ["k"], "the follower cannot know whether the reply is current")


def test_a_client_reads_its_own_writes() -> None:
    with SwitchedCluster() as c:
        leader, follower = c.wait_leader(), c.followers()[0]
        c.switch.both_ways(leader.id, follower.id, delay_ms=5)
        with TrackingWire(follower.port) as w:
            for i in range(20):
                w.call("GET", "k")
                w.send("SET", "k", i)
                received = w.file.peek()
                expect(received.startswith(b"+OK\r\n>"), "the reply and the invalidation arrive together: %r", received)
                expect(w.reply() == "OK" and w.wait() in (["k"], [FLUSH]), "the key is invalidated")


def cut_off(c: SwitchedCluster, node: Node) -> Node:
    """Returns the leader of the other nodes, which has changed the key."""
    others = [n for n in c.nodes if n is not node]
    c.switch.cut(node.id)
    for other in others:
        c.switch.reset(other.id, node.id)
    wait_for(lambda: others[0].call("SET", "k", "new"), 20, "a write on the majority's side")
    return next(n for n in others if n.info()["role"] == "leader")


def test_a_node_that_is_cut_off_flushes_its_clients() -> None:
    with SwitchedCluster(**NEVER_ISOLATED) as c:
        for node in (c.followers()[0], c.wait_leader()):
            readers = [TrackingWire(node.port, options) for options in ("", "BCAST", "")]
            readers[0].run("GET k")
            readers[2].run("READONLY; GET k")
            cut_off(c, node)
            expect(all(reader.wait() == [FLUSH] for reader in readers), "all caches are flushed")
            readers[2].run("GET k")
            expect(readers[2].wait() == [FLUSH], "a stale read is flushed again")
            c.switch.mend()
            c.wait_ready()


def test_an_isolated_node_disconnects_a_client_that_only_listens() -> None:
    with SwitchedCluster() as c, TrackingWire(c.followers()[0].port, "BCAST") as reader:
        cut_off(c, c.followers()[0])

        def is_closed() -> bool:
            try:
                return reader.wait() != [FLUSH]
            except Lost as error:
                return "end of the stream" in str(error)
        wait_for(is_closed, 20, "the connection to close")


def test_a_snapshot_flushes() -> None:
    with SwitchedCluster(**SMALL, **NEVER_ISOLATED) as c:
        node = c.followers()[0]
        with Cache(node.port, "") as cache:
            cache.call("READONLY")
            cut_log(cut_off(c, node))
            c.switch.mend()

            def is_current() -> bool:
                cache.call("ECHO", "")  # Unlike PING, it does not flush the cache of a node that lags.
                if "k" not in cache.values:
                    cache.request([("GET", "k")])
                return cache.values["k"] == b"new"
            wait_for(is_current, 30, "the cache to get the new value")
            expect(node.info()["snapshots_installed"] != "0", "the node has caught up without a snapshot")
