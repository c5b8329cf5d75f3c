"""Replies reveal nothing that the user may not read, and a waiter is not served after a revocation."""
import json
import urllib.request

from cluster import expect, free_ports, wait_for
from levels import wait_level
from logins import LockedCluster, new_user, says, set_user
from members import pairs
from sessions import wait_blocked
from stock import stock_trees, trees_of

OWN = "~own:* &* +@all -@admin"


def test_users_whose_names_have_the_same_hash():
    with LockedCluster(1, feature_level_max=2) as c:
        node = wait_level(c, 2)
        owner, other = (new_user(c, node, name, OWN) for name in ("tenant895", "tenant9076"))
        earlier = owner.call("SESSION", "OPEN", "TTL", 600000)
        node.call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        session = owner.call("SESSION", "OPEN", "TTL", 600000)
        for s in (earlier, session):
            owner.call("LOCK", "ACQUIRE", "own:%d" % s, s)
            expect([owner.call("ONCE", s, 1, "INCR", "own:n%d" % s) for _ in range(2)] == [1, 1], "the owner's ONCE")
        for command in ("ONCE %d 1 INCR own:x", "SESSION CLOSE %d", "SESSION KEEPALIVE %d", "SESSION INFO %d", "LOCK ACQUIRE own:l %d"):
            says(other, command % session, "NOPERM")
        expect(session not in [pairs(s)["id"] for s in other.call("SESSION", "LIST")], "it is listed for another user")
        expect(pairs(owner.call("SESSION", "INFO", session))["answers"] == 1, "the owner's name counts as an answer")
        says(owner, "SESSION CLOSE %d" % session, "OK")


def test_a_new_user_does_not_own_the_sessions_of_a_deleted_one():
    with LockedCluster(1, feature_level_max=2) as c:
        node = wait_level(c, 2)
        sessions = [new_user(c, node, "bob", OWN).call("SESSION", "OPEN", "TTL", 600000)]
        node.call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        for _ in range(2):  # The first bob was created at level 2, the second at the newest level.
            sessions.append(new_user(c, node, "bob", OWN).call("SESSION", "OPEN", "TTL", 600000))
            bob = new_user(c, node, "bob", OWN + " >another ~more:*")
            for s in sessions:
                says(bob, "ONCE %d 1 LOCK ACQUIRE own:%d -" % (s, s), "")
            node.call("ACL", "DELUSER", "bob")
            bob = new_user(c, node, "bob", OWN)
            for s in sessions:
                for command in ("ONCE %d 1 SET own:x 1", "SESSION CLOSE %d", "SESSION KEEPALIVE %d", "SESSION INFO %d"):
                    says(bob, command % s, "NOPERM")
            expect(bob.call("SESSION", "LIST") == [], "the new user sees the sessions")
            while sessions:
                says(node.wire(), "SESSION CLOSE %d" % sessions.pop(), "OK")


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
        expect([pairs(lock)["name"] for lock in w.call("LOCK", "LIST")] == [b"own:l"], "LOCK LIST")
        shown = w.pipeline([("SLOWLOG", "GET", 128), ("SLOWLOG", "PHASES", 128), ("SESSION", "INFO", session), ("SESSION", "LIST"),
                            ("EVAL", "return redis.call('LOCK', 'LIST')", 0)]) + [listener.reply(), listener.reply()]
        expect("hush" not in str(shown) and "own:k" in str(shown[-1]), "%s", shown)

        def locks():
            with urllib.request.urlopen("http://127.0.0.1:%d/page/now.json" % port, timeout=30) as reply:
                return json.load(reply)["locks"]
        expect({lock["holders"][0]["token"] for lock in wait_for(locks, 10, "the locks panel")["top"]} == {None}, "tokens in the web UI")


def revoke_and_serve(c, node):
    """The writes follow the revocation at once: they are sent by another connection, as soon as the leader has it."""
    leader = c.wait_leader()
    waiters = [new_user(c, node, "app", "~* +@all") for _ in range(5)]
    holder, session = (w.call("SESSION", "OPEN", "TTL", 600000) for w in (leader, waiters[0]))
    leader.call("LOCK", "ACQUIRE", "lock", holder)
    for w, command in zip(waiters, ("BLPOP list 0", "BLMOVE list to LEFT LEFT 0", "WAITFOR key EXISTS TIMEOUT 600000", "HISTORY key FROM 0 BLOCK 0",
                                    "LOCK ACQUIRE lock %d WAIT 600000" % session)):
        w.send(*command.split())
    wait_blocked(node, 5)
    with leader.wire() as admin, leader.wire() as writer:
        admin.send("ACL", "SETUSER", "app", "resetkeys")
        wait_for(lambda: b"~*" not in writer.call("ACL", "GETUSER", "app"), 10, "the revocation")
        writer.pipeline([("RPUSH", "list", "a", "b"), ("SET", "key", "hush"), ("LOCK", "RELEASE", "lock", holder)])
        expect([w.at_eof(20) for w in waiters] == [True] * 5, "a waiter got a reply")
        wait_for(lambda: sorted(writer.call("LRANGE", "list", 0, -1)) == [b"a", b"b"] and not writer.call("LOCK", "LIST"), 20,
                 "the elements in the list, and the lock free")


def test_waiters_are_not_served_after_a_revocation():
    with LockedCluster(1) as c:
        revoke_and_serve(c, wait_level(c))


def test_nor_at_level_2():
    with LockedCluster(1, feature_level_max=2) as c:
        revoke_and_serve(c, wait_level(c, 2))


def test_a_wait_that_a_session_remembers_ends_too():
    """No node knows these waiters, because their clients hung up after they asked twice."""
    with LockedCluster(1) as c:
        node = wait_level(c)
        wires = [new_user(c, node, "app", "~* +@all") for _ in range(4)]
        holder, session = (w.call("SESSION", "OPEN", "TTL", 600000) for w in (node, wires[0]))
        node.call("LOCK", "ACQUIRE", "lock", holder)
        for i, w in enumerate(wires):
            w.send("ONCE", session, *("1 BLPOP list 0" if i < 2 else "2 LOCK ACQUIRE lock - WAIT 600000").split())
            wait_for(lambda: pairs(node.call("SESSION", "INFO", session))["last-serial"] == 1 + i // 2, 10, "the request")
        wait_blocked(node, 4)
        set_user(c, "app", "resetkeys ~own:*")
        node.call("RPUSH", "list", "hush")
        node.call("LOCK", "RELEASE", "lock", holder)
        expect(node.call("LLEN", "list") == 1 and not node.call("LOCK", "LIST"), "a waiter was served")
        with new_user(c, node, "app", "~own:* +@all") as w:
            expect("hush" not in str(w.pipeline([("ONCE", session, 1, "SET", "own:k", 1)])), "the retry was served")


def test_a_subscriber_that_loses_the_command():
    with LockedCluster(1) as c, new_user(c, c.nodes[0], "app", "&* +@all") as w:
        w.call("SUBSCRIBE", "news")
        set_user(c, "app", "-subscribe")
        c.nodes[0].call("PUBLISH", "news", "hush")
        expect(w.at_eof(20), "it got the message")


def test_sources_destinations_and_sort_patterns():
    with LockedCluster(1) as c:
        node = wait_level(c)
        user, reader = new_user(c, node, "user", "%R~r* %W~w* +@all"), new_user(c, node, "reader", "%R~* +@all")
        for allowed, denied in [("SUNIONSTORE w r r2", "SUNIONSTORE w r w"), ("SDIFFSTORE w r", "SDIFFSTORE r r"),
                                ("SINTERCARD 2 r r2", "SINTERCARD 2 r w"), ("BITOP OR w r", "BITOP OR w r x"),
                                ("SORT r BY nosort STORE w", "SORT r STORE w STORE r")]:
            says(user, allowed, "0")
            says(user, denied, "NOPERM")
        says(user, "BITFIELD r GET u8 0", "[0]")
        for command in ("BITFIELD r SET u8 0 1", "BITFIELD w SET u8 0 1", "PFMERGE w r", "SETBIT w 0 1", "SMOVE w w2 a", "SET w 1 IFNE 2"):
            says(user, command, "NOPERM")
        says(user, "ZADD w CH 1 incr", "1")
        for command in ("ZINCRBY w 0 incr", "ZADD w INCR 0 incr", "ZADD w XX CH incr 0 incr"):
            says(user, command, "NOPERM")
        for option in ("BY", "GET"):
            says(user, "SORT_RO r %s r*" % option, "ERR %s option of SORT denied" % option)
            says(user, ("EVAL", "return redis.call('SORT', 'r', ARGV[1], 'r*')", 0, option), "ERR The user executing the script can't")
            says(reader, "SORT_RO r %s r*" % option, "[]")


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


def test_a_write_only_user_cannot_test_values():
    tests = ("DELIFEQ k 1", "DELEX k IFEQ 1", "DELEX k IFNE 1", "SET k 2 IFEQ 1", "VSET k 2 IFEQ 1", "LREM l 0 a", "LINSERT l BEFORE a b",
             "LIMIT r a b c d e f", "BREAKER b STATE")
    with LockedCluster(1, feature_level_max=2) as c:
        node = wait_level(c, 2)
        writer, both = new_user(c, node, "writer", "%W~* +@all"), new_user(c, node, "both", "%W~* %R~* +@all")
        script = ("EVAL", "return redis.call('DELIFEQ', 'k', '1')", 0)
        says(writer, script, "0")  # As a node of version 0.2 applies it.
        for command in tests:
            says(writer, command, "NOPERM")
            expect("NOPERM" not in str(both.pipeline([command.split()])), "%s is refused to a user who may read", command)
        says(writer, "DELEX k", "0")
        node.call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        says(writer, script, "ERR The user executing the script can't")
