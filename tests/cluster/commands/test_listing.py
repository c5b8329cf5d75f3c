"""Listings of long keys, and holdfast watch --initial."""
from cli import begin, holdfast
from cluster import Cluster, expect, wait_for


def all_keys(wire, prefix, count):
    keys, start = [], b""
    while start is not None:
        page, start, _ = wire.call("VLIST", prefix, "FROM", start, "COUNT", count, "KEYSONLY")
        keys += page
    return keys


def test_long_keys_are_listed_with_and_without_the_index():
    with Cluster(1, cache_bytes="1m") as c:
        node = c.nodes[0]
        shared = [b"s" * 60000 + b"%03d" % i for i in range(100)]
        distinct = [b"d%03d" % i + b"x" * 60000 for i in range(100)]
        with node.wire() as w:
            for keys, state in (shared, "ready"), (distinct, "dropped"):
                w.pipeline([("SET", key, 1) for key in keys])
                expect(node.info()["key_index_state"] == state, "the index is not %s", state)
                expect(all_keys(w, keys[0][:1], 10000) == keys, "keys are missing while the index is %s", state)
                expect(len(w.call("VLIST", keys[0][:1], "KEYSONLY")[0]) == 70, "a page does not end after 4 MiB")
            w.call("DEL", *distinct)
        node.kill()
        node.start()
        wait_for(lambda: node.call("DBSIZE") == 100 and node.info()["key_index_state"] == "ready", 20, "the index to be built")
        expect(node.call("KEYS", shared[0][:-1] + b"?") == shared[:10], "KEYS after a restart")


def test_a_watch_continues_after_its_listing():
    with Cluster(1) as c:
        node, n = c.nodes[0], 10001  # Two pages.
        node.call("MSET", "other", 1, *(word for i in range(n) for word in ("k%05d" % i, 1)))
        holdfast(c, "watch", "k", "--initial", "--from", 1, status=2, says="cannot be combined")
        with begin(c, "watch", "k", "--initial", "--timeout", 60) as watch:
            lines = [watch.stdout.readline()]
            node.call("DEL", "k00000")  # The full pipe keeps the watch in its first page.
            lines += [watch.stdout.readline() for _ in range(n + 1)]
            watch.kill()
        expected = [["existing", "k%05d" % i] for i in range(n)] + [["listed"], ["del", "k00000"]]
        expect([line.split()[1:] for line in lines] == expected, "the last lines: %s", lines[-3:])
