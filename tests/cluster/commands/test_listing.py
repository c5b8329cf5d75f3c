"""VLIST, listings by the key index, and holdfast watch --initial."""
from cli import begin, holdfast
from cluster import Cluster, expect, wait_for
from wire import ReplyError

UNDONE = "redis.call('DEL', 'p:a') redis.call('SET', 'p:undone', 1) local t = {} t[1] = t return t"


def error_of(wire, *words):
    try:
        wire.call(*words)
    except ReplyError as error:
        return str(error)
    return ""


def all_keys(wire, prefix, count):
    keys, start = [], b""
    while start is not None:
        page, start, _ = wire.call("VLIST", prefix, "FROM", start, "COUNT", count, "KEYSONLY")
        keys += page
    return keys


def test_pages_follow_every_kind_of_change():
    with Cluster(1) as c, c.nodes[0].wire() as w:
        w.call("MSET", "p", 0, "p:b", 2, b"p:\xff", 3, "q", 4, "p:moved", 5, "p:old", 6)
        version = w.call("VSET", "p:a", 1, "TYPE", "int")
        w.pipeline([("HSET", "p:hash", "f", 1), ("MOVE", "p:moved", 1), ("RENAME", "p:old", "p:new"), ("SET", "p:gone", 1, "PX", 1)])
        expect(error_of(w, "EVAL", UNDONE, 0), "the script was not stopped")
        wait_for(lambda: not w.call("EXISTS", "p:gone"), 10, "the key to expire")
        keys = [b"p:a", b"p:b", b"p:hash", b"p:new", b"p:\xff"]
        expect(all_keys(w, "p:", 2) == keys == sorted(w.call("KEYS", "p:*")), "keys: %s", all_keys(w, "p:", 2))
        page = w.call("VLIST", "p:", "COUNT", 3)
        expect(page[0][0] == [b"p:a", b"1", "int", version, -1] and page[0][2][1:3] == [None, "hash"] and page[1] == b"p:new", "%s", page)
        in_log = w.pipeline([("MULTI",), ("DEL", "none"), ("VLIST", "p:", "COUNT", 3), ("EXEC",)])[-1][1]
        expect(in_log[:2] == page[:2], "in a transaction: %s", in_log)
        expect(w.call("EVAL", "return redis.call('VLIST', 'p:', 'KEYSONLY')[1]", 0) == keys, "in a script")
        w.call("SET", "p:later", 1)
        changes = w.call("HISTORY", "p:", "FROM", in_log[2] + 1)[0]
        expect([change[2] for change in changes] == [b"p:later"], "changes after the page: %s", changes)
        w.call("SWAPDB", 0, 1)
        expect(all_keys(w, "", 1) == [b"p:moved"], "after SWAPDB")
        w.call("FLUSHDB")
        expect(w.call("VLIST", "")[:2] == [[], None], "after FLUSHDB")
        expect("expected 1 to 10000" in error_of(w, "VLIST", "p", "COUNT", 10001), "COUNT has no limit")
        expect("syntax" in error_of(w, "VLIST", "p", "FROM"), "FROM needs no key")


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


def test_vlist_needs_the_permissions_of_scan_and_vget_for_its_prefix():
    with Cluster(1) as c, c.nodes[0].wire() as admin:
        for i, (rules, words, allowed) in enumerate((
                ("+@read", ["app:"], True), ("+@read", ["app"], False), ("+@read -scan", ["app:", "KEYSONLY"], False),
                ("+@keyspace", ["app:", "KEYSONLY"], True), ("+@keyspace", ["app:"], False),
                ("+@keyspace", ["app:", "FROM", "KEYSONLY"], False))):
            admin.call("ACL", "SETUSER", "u%d" % i, "on", ">secret", "~app:*", *rules.split())
            with c.nodes[0].wire() as w:
                w.call("AUTH", "u%d" % i, "secret")
                error = error_of(w, "VLIST", *words)
                expect(not error if allowed else error.startswith("NOPERM"), "%s, VLIST %s: %s", rules, words, error)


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
