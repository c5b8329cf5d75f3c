"""HISTORY WITHVALUES returns the value of each revision, or the reason why it has none."""
import signal

from cluster import Cluster, expect
from logins import LockedCluster, new_user, says

VALUE_BYTES_MAX = 64 * 1024


def now(node):
    return node.call("HISTORY", "", "FROM", 0)[1]


def values_since(node, start, prefix=""):
    """(value or None, type or reason) of each change."""
    values = []
    while True:
        changes, start = node.call("HISTORY", prefix, "FROM", start, "WITHVALUES", "COUNT", 10000)
        if not changes:
            return values
        values += [(change[3], change[4]) for change in changes]


def test_each_change_has_the_value_of_its_revision():
    with Cluster(1) as c, c.nodes[0].wire() as w:
        start = now(w)
        w.call("EVAL", "redis.call('SET', 'a', '') redis.call('APPEND', 'a', '1') redis.call('INCR', 'a')", 0)
        says(w, ["EVAL", "redis.call('SET', 'a', 'undone') while true do end", 0], "ERR")
        for command in ("EXPIRE a 999", "RENAME a b", "RPUSH l x", "LPOP l", "VPUSH j x", "MOVE j 1", "DEL b", "FLUSHALL"):
            w.call(*command.split())
        w.call("SET", "large", "x" * VALUE_BYTES_MAX)
        w.call("APPEND", "large", "x")
        two, none, other = (b"2", "int"), (None, "none"), (None, "notstring")
        wanted = [(b"", "raw"), (b"1", "raw"), two, two, none, two, other, other, none, (b'["x"]', "json"), none, none, none,
                  (b"x" * VALUE_BYTES_MAX, "raw"), (None, "toolarge")]
        expect(values_since(w, start) == wanted, "got %.600r", values_since(w, start))


def test_values_have_their_own_memory():
    with Cluster(1, history_bytes="64k", history_value_bytes="64k") as c:
        node = c.nodes[0]
        start, written = now(node), [(b"%03d" % i * 1000, "raw") for i in range(100)]
        for value, _ in written:
            node.call("MSET", "k", value, "other", "x")
        values = values_since(node, start, "k")
        dropped = values.count((None, "compacted"))
        expect(75 < dropped < 90 and values[dropped:] == written[dropped:], "%d of %d values were dropped", dropped, len(values))
        node.kill(signal.SIGTERM)
        node.start()
        c.wait_ready()
        node.call("SET", "k", "new")
        expect(values_since(node, start, "k") == [(None, "compacted")] * 100 + [(b"new", "raw")], "the values after a restart")


def test_entries_and_replies_are_bounded():
    with Cluster(1, history_value_bytes="32m") as c, c.nodes[0].wire() as w:
        w.call("SET", "k", "x" * VALUE_BYTES_MAX)
        start = now(w)
        w.call("EVAL", "for i = 1, 300 do redis.call('EXPIRE', 'k', 1000 + i) end", 0)
        expect(len(w.call("HISTORY", "k", "FROM", start, "WITHVALUES")[0]) == 64, "a reply has 4 MiB of values")
        kinds = [kind for _, kind in values_since(w, start)]
        expect(kinds == ["raw"] * 256 + ["toolarge"] * 44, "%d values of one entry were kept", kinds.count("raw"))


def test_values_need_the_permission_for_vget():
    with LockedCluster(1, history_value_bytes=0) as c, new_user(c, c.nodes[0], "watcher", "~* +history") as w:
        start = now(w)
        c.nodes[0].call("SET", "k", "secret")
        says(w, ["HISTORY", "k", "FROM", start, "WITHVALUES"], "NOPERM")
        expect(values_since(c.nodes[0], start) == [(None, "compacted")], "a node without memory for values")
