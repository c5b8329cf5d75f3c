"""No client of CLIENT TRACKING keeps a stale value while reads race with writes."""
import random
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from caching import FLUSH, TrackingWire
from cluster import SEED, Cluster, expect

KEYS = [f"key:{i}" for i in range(4)]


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
