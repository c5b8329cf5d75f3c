#!/usr/bin/python3
"""prefix.py - the CPU time of listings by prefix, and what the key index adds to creating keys.

Each case fills a new cluster with pipelined SETs, lists five keys, and restarts a node to see how long its key index
takes to build. HOLDFAST_BUILD names another build to compare with; it needs no key index."""
import argparse
import hashlib
import time
from collections.abc import Callable

import sides
from cluster import Cluster, Node, wait_for
from wire import Wire

LONG_S = 3600
PIPELINE = 1000
VALUE = "v" * 64
REPEATS = 20
NAMES: dict[str, Callable[[int], str]] = {
    "random": lambda i: "key:" + hashlib.md5(b"%d" % i).hexdigest()[:16],
    "rising": lambda i: "key:%016d" % i,
}


def cpu_us(nodes: list[Node], only_loops: bool = False) -> float:
    return sum(sides.scheduled_us(n.process.pid, n.process.pid if only_loops else "*") for n in nodes)


def create(c: Cluster, name: Callable[[int], str], keys: int) -> tuple[float, float]:
    """CPU time per key and node: of the event loop, and of all threads."""
    before = cpu_us(c.up(), only_loops=True), cpu_us(c.up())
    with c.wait_leader().wire(LONG_S) as w:
        for first in range(0, keys, PIPELINE):
            w.pipeline([("SET", name(i), VALUE) for i in range(first, min(first + PIPELINE, keys))])
        w.call("MSET", *(word for i in range(5) for word in ("key:5:%d" % i, VALUE)))
    sides.wait_merged(c)
    each = keys * len(c.up())
    return (cpu_us(c.up(), only_loops=True) - before[0]) / each, (cpu_us(c.up()) - before[1]) / each


def scan(w: Wire) -> list[bytes]:
    cursor, keys = w.call("SCAN", 0, "MATCH", "key:5:*", "COUNT", 1000)
    while cursor != b"0":
        cursor, more = w.call("SCAN", cursor, "MATCH", "key:5:*", "COUNT", 1000)
        keys += more
    return keys


def listing_ms(c: Cluster, listing: Callable[[Wire], list[bytes]]) -> float:
    """CPU time of all event loops."""
    with c.wait_leader().wire(LONG_S) as w:
        before = cpu_us(c.up(), only_loops=True)
        for _ in range(REPEATS):
            assert len(listing(w)) == 5
        return (cpu_us(c.up(), only_loops=True) - before) / REPEATS / 1000


def rebuild_s(node: Node) -> float:
    """CPU time of the event loop from startup until the index is ready."""
    node.kill()
    node.start()
    while wait_for(node.info, LONG_S, "the node to start")["key_index_state"] == "building":
        time.sleep(0.05)
    return cpu_us([node], only_loops=True) / 1e6


def measure(case: str, given: argparse.Namespace) -> None:
    with Cluster(given.nodes, cache_bytes=given.cache, request_timeout_ms=60000) as c:
        cells = ["%.2f" % us for us in create(c, NAMES[case], given.keys)]
        cells += ["%.3f" % listing_ms(c, listing) for listing in (lambda w: w.call("KEYS", "key:5:*"), scan)]
        info = c.wait_leader().info()
        if "key_index_bytes" in info:
            cells.append("%.3f" % listing_ms(c, lambda w: w.call("VLIST", "key:5:")[0]))
            cells += ["%.1f" % (int(info["key_index_bytes"]) / given.keys), "%.2f" % rebuild_s(c.nodes[0])]
    print("| %s | %s |" % (case, " | ".join(cells)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=sides.count, default=1000000)
    parser.add_argument("--nodes", type=sides.count, default=3)
    parser.add_argument("--cache", default="512m", help="cache_bytes of the nodes")
    parser.add_argument("--names", choices=list(NAMES), help="(default: both)")
    given = parser.parse_args()
    print("| names | SET us, loop | SET us, all | KEYS ms | SCAN ms | VLIST ms | index bytes a key | rebuild s |\n" + "| --- " * 8 + "|")
    for case in [given.names] if given.names else NAMES:
        measure(case, given)


if __name__ == "__main__":
    main()
