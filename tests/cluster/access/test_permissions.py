"""Replies reveal nothing that the user may not read."""
import json
import urllib.request

from cluster import expect, free_ports, wait_for
from levels import wait_level
from logins import LockedCluster, new_user, says
from replies import fields
from stock import stock_trees, trees_of

OWN = "~own:* &* +@all -@admin"


def test_what_a_user_may_not_read_is_shown_nowhere():
    port = free_ports(1)[0]
    with LockedCluster(1, slowlog_log_slower_than=0, metrics_listen="127.0.0.1:%d" % port) as c:
        node = wait_level(c)
        w, listener = (new_user(c, node, "app", OWN + " %W~drop:* +slowlog") for _ in range(2))
        listener.call("PSUBSCRIBE", "__key*")
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        tokens = {name: node.call("LOCK", "ACQUIRE", name, session) for name in ("hush", "drop:l", "own:l")}
        node.call("SET", "hush", "hush")
        node.call("SET", "own:k", 1)
        says(w, "GUARD hush 1 SET own:k 1", "NOPERM")
        says(w, "GUARD hush %d SET own:k 1" % tokens["hush"], "NOPERM")
        expect(str(says(w, "GUARD drop:l 1 SET own:k 1", "STALETOKEN")).endswith(" 0"), "the token of a write-only lock")
        says(w, "GUARD own:l 1 SET own:k 1", "STALETOKEN own:l %d" % tokens["own:l"])
        expect([fields(lock)["name"] for lock in w.call("LOCK", "LIST")] == [b"own:l"], "LOCK LIST")
        shown = w.pipeline([("SLOWLOG", "GET", 128), ("SLOWLOG", "PHASES", 128), ("SESSION", "INFO", session), ("SESSION", "LIST"),
                            ("EVAL", "return redis.call('LOCK', 'LIST')", 0)]) + [listener.reply(), listener.reply()]
        expect("hush" not in str(shown) and "own:k" in str(shown[-1]), "%s", shown)

        def locks():
            with urllib.request.urlopen("http://127.0.0.1:%d/page/now.json" % port, timeout=30) as reply:
                return json.load(reply)["locks"]
        expect({lock["holders"][0]["token"] for lock in wait_for(locks, 10, "the locks panel")["top"]} == {None}, "tokens in the web UI")


def test_sets_sorted_sets_and_streams_are_protected():
    reads = ("SMEMBERS crowd", "SSCAN crowd 0", "SRANDMEMBER crowd", "ZRANGE ranks 0 -1", "ZSCORE ranks 1", "ZUNION 2 own ranks",
             "XRANGE events - +", "XREAD STREAMS own events 0 0", "XINFO STREAM events FULL", "XPENDING events workers")
    writes = ("SADD crowd a", "SREM crowd 1", "ZADD ranks 1 a", "ZREMRANGEBYRANK ranks 0 -1", "ZUNIONSTORE ranks 1 own",
              "XADD events * a b", "XTRIM events MAXLEN 0", "XACK events workers 9-1", "XGROUP DESTROY events workers", "XSETID events 999")
    both = ("SPOP crowd", "ZPOPMIN ranks", "BZPOPMAX own ranks 1", "ZMPOP 2 own ranks MIN", "ZINCRBY ranks 1 1",
            "XREADGROUP GROUP workers c STREAMS events >", "XCLAIM events workers c 0 9-1", "XAUTOCLAIM events workers c 0 0")
    with LockedCluster(1) as c:
        node = wait_level(c)
        with node.wire(30) as w:
            stock_trees(w)
        before = trees_of(node)
        reader, writer = new_user(c, node, "reader", "~own %R~* +@all"), new_user(c, node, "writer", "~own %W~* +@all")
        for user, commands in ((reader, writes + both), (writer, reads + both)):
            for command in commands:
                says(user, command, "NOPERM")
                says(user, ("EVAL", "return redis.call(unpack(ARGV))", 0, *command.split()), "ERR The user executing the script can't")
        for command in reads:
            expect(isinstance(reader.call(*command.split()), (list, bytes)), "%s as a user who may read", command)
        expect(trees_of(node) == before, "a rejected command changed a value")
