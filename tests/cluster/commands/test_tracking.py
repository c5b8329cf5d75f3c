"""CLIENT TRACKING: its options, and the invalidations that each kind of read and write causes."""
import os
import sys
from typing import Any

from caching import FLUSH, Push, TrackingWire
from cluster import SEED, TOP, Cluster, expect, wait_for
from wire import ReplyError

sys.path.append(os.path.join(TOP, "tests", "compat"))

import servers  # noqa: E402
from generator import GROUPS, make_case  # noqa: E402
from observe import CONTENTS, commands_of  # noqa: E402

# Reads, a write through another connection, and the keys that it invalidates.
CHANGES = [
    ("GET absent", "SET absent 1", ["absent"]),
    ("MGET a b c", "MSET b 1 c 1 d 1", ["b", "c"]),
    ("GET b", "GET b; SETNX b 2; DEL other; PUBLISH b x", []),
    ("TTL b", "EXPIRE b 1000", ["b"]),
    ("EXISTS b e", "RENAME b e", ["b", "e"]),
    ("GET e", "MOVE e 1", ["e"]),
    ("SELECT 1; GET e; SELECT 0", "SELECT 1; DEL e; SELECT 0", ["e"]),
    ("VGET typed", "VINCR typed 1", ["typed"]),
    ("ZUNION 2 z1 z2", "ZADD z2 1 m", ["z2"]),
    ("XREAD STREAMS s 0", "XADD s * f v", ["s"]),
    ("OBJECT ENCODING c", "APPEND c x", ["c"]),
    ("MULTI; PTTL t; GET u; EXEC", "MULTI; SET t 1; SET u 1; EXEC", ["t", "u"]),
    ("EVAL_RO return(redis.call('GET',KEYS[1])) 1 v", "EVAL redis.call('SET','v',1) 0", ["v"]),
    ("EVAL return(redis.call('GET',KEYS[1])) 1 v", "DEL v", ["v"]),
    ("READONLY; GET w; MULTI; GET x; EXEC; READWRITE", "MSET w 1 x 1", ["w", "x"]),
    ("GET c", "SWAPDB 0 2", [FLUSH]),
    ("GET c", "SET filler 1; FLUSHDB", [FLUSH]),
    ("GET c", "SET filler 1; FLUSHALL", [FLUSH]),
]

OPTIONS = """
CLIENT GETREDIR
CLIENT CACHING YES
CLIENT TRACKING MAYBE
CLIENT TRACKING ON BOGUS
CLIENT TRACKING ON PREFIX
CLIENT TRACKING ON PREFIX a
CLIENT TRACKING ON OPTIN OPTOUT
CLIENT TRACKING ON BCAST OPTIN
CLIENT TRACKING ON REDIRECT x
CLIENT TRACKING ON BCAST PREFIX ab PREFIX a
CLIENT TRACKINGINFO
CLIENT TRACKING ON NOLOOP
CLIENT GETREDIR
CLIENT TRACKINGINFO
CLIENT CACHING YES
CLIENT TRACKING ON BCAST
CLIENT TRACKING ON OPTIN
CLIENT CACHING NO
CLIENT CACHING YES
CLIENT TRACKINGINFO
GET a
CLIENT TRACKINGINFO
CLIENT TRACKING ON OPTOUT
CLIENT TRACKING OFF
CLIENT TRACKING ON OPTOUT
CLIENT CACHING NO
CLIENT TRACKINGINFO
CLIENT TRACKING OFF
CLIENT TRACKING ON BCAST PREFIX a
CLIENT TRACKING ON BCAST PREFIX b
CLIENT TRACKING ON BCAST PREFIX bc
CLIENT TRACKING ON
CLIENT TRACKINGINFO
RESET
CLIENT TRACKINGINFO
"""


def expect_keys(actual: list[str], expected: list[str], what: str) -> None:
    expect(sorted(set(actual)) == sorted(set(expected)), "%s invalidated %s, not %s", what, actual, expected)


def error_of(w: TrackingWire, *command: object) -> str:
    reply, = w.pipeline([command])
    expect(isinstance(reply, ReplyError), "%.80s returned %r", command, reply)
    return str(reply)


def test_options_get_the_replies_of_redis() -> None:
    commands = [line.encode().split() for line in OPTIONS.strip().splitlines()]
    with servers.reference("redis-server") as port, Cluster(1) as c:
        ours, theirs = servers.Connection(c.nodes[0].port), servers.Connection(port)
        ours.require("HELLO 3")
        theirs.require("HELLO 3")
        for command, actual, expected in zip(commands, ours.pipeline(commands), theirs.pipeline(commands)):
            expect(actual == expected, "%s: %s, but Redis returns %s", command, actual, expected)


def test_writes_through_any_node_invalidate() -> None:
    with Cluster() as c:
        leader, (first, second) = c.wait_leader(), c.followers()
        for reader_node, writer_node in ((leader, first), (first, leader), (first, second), (first, first)):
            with TrackingWire(reader_node.port) as reader, TrackingWire(writer_node.port, None) as writer:
                for reads, writes, keys in CHANGES:
                    reader.run(reads)
                    expect_keys(reader.sync(), [], reads)
                    writer.run(writes)
                    expect_keys(reader.sync(), keys, writes)


def test_expiry_sessions_and_served_waiters_invalidate() -> None:
    with Cluster() as c, TrackingWire(c.followers()[0].port) as reader, c.wait_leader().wire() as writer:
        reader.run("MULTI; SET brief 1 PX 500; EXEC; PING; GET brief")
        expect_keys(reader.wait(), ["brief"], "the expiry")
        session = writer.call("SESSION", "OPEN")
        writer.call("VSET", "ephemeral", 1, "SESSION", session)
        reader.run("GET ephemeral")
        writer.call("SESSION", "CLOSE", session)
        expect_keys(reader.wait(), ["ephemeral"], "the end of the session")
        writer.send("BLMOVE", "source", "target", "LEFT", "LEFT", 0)
        wait_for(lambda: c.wait_leader().info("clients")["blocked_clients"] == "1", 10, "BLMOVE to block")
        reader.run("LLEN target; RPUSH source x")
        expect_keys(reader.wait(), ["target"], "the served BLMOVE")


def contents_of(reader: TrackingWire, keys: list[bytes]) -> dict[bytes, Any]:
    types = reader.pipeline([("TYPE", key) for key in keys])
    reads = [[key if word == "{}" else word for word in CONTENTS.get(kind.encode(), ("GET {}",))[0].split()]
             for key, kind in zip(keys, types)]
    times = reader.pipeline([("PEXPIRETIME", key) for key in keys])
    return dict(zip(keys, zip(reader.pipeline(reads), times)))


def test_every_generated_change_invalidates() -> None:
    """Runs random commands of all types. A key whose contents differ afterwards must have been invalidated."""
    n_changes = 0
    with Cluster(1) as c, TrackingWire(c.nodes[0].port) as reader:
        writer = servers.Connection(c.nodes[0].port)
        for seed in range(SEED, SEED + len(GROUPS)):
            writer.require("RESET", "FLUSHALL")
            before: dict[bytes, Any] = {}
            for step in make_case(seed, list(GROUPS)).steps:
                writer.pipeline(commands_of(step))
                after = contents_of(reader, sorted({*before, *reader.call("KEYS", "*")}))
                invalidated = reader.sync()
                changed = [key for key in before if before[key] != after[key]]
                expect(FLUSH in invalidated or all(key.decode() in invalidated for key in changed),
                       "%.300s changed %s, but invalidated %s", commands_of(step), changed, invalidated)
                before, n_changes = after, n_changes + len(changed)
    expect(n_changes > 50, "only %d keys changed", n_changes)


def test_optin_and_optout() -> None:
    cases = [
        ("OPTIN", "GET a; CLIENT CACHING YES; GET b; GET c", ["b"]),
        ("OPTIN", "CLIENT CACHING YES; MULTI; PTTL a; GET b; EXEC; GET c", ["a", "b"]),
        ("OPTIN", "CLIENT CACHING YES; CLIENT ID; GET a; MULTI; GET b; EXEC", ["a"]),
        ("OPTIN", "MULTI; CLIENT CACHING YES; GET a; EXEC; GET b", ["a"]),
        ("OPTOUT", "GET a; CLIENT CACHING NO; GET b; GET c", ["a", "c"]),
        ("OPTOUT", "CLIENT CACHING NO; MULTI; GET a; DISCARD; GET b", ["b"]),
        ("", "GET a; CLIENT TRACKING OFF; GET b", []),
        (None, "MULTI; CLIENT TRACKING ON; GET a; EXEC; GET b", ["a", "b"]),
    ]
    with Cluster(1) as c:
        for options, reads, keys in cases:
            with TrackingWire(c.nodes[0].port, options) as reader:
                reader.run(reads)
                c.nodes[0].call("MSET", "a", 1, "b", 1, "c", 1)
                expect_keys(reader.sync(), keys, reads)


def test_bcast_and_noloop() -> None:
    with Cluster() as c:
        for node in (c.wait_leader(), c.followers()[0]):
            for options in ("NOLOOP", "NOLOOP BCAST PREFIX a: PREFIX b:"):
                with TrackingWire(node.port, options) as own, TrackingWire(node.port, options) as other:
                    for w in (own, other):
                        w.run("MGET a:1 a:2 b:1")
                    own.send("MSET", "a:1", 1, "a:2", 1, "c:1", 1)
                    other.send("SET", "b:1", 1)  # Usually in the same batch.
                    expect([own.reply(), other.reply()] == ["OK", "OK"], "the writes failed")
                    expect_keys(own.sync(), ["b:1"], options)
                    expect_keys(other.sync(), ["a:1", "a:2"], options)
                    node.call("SET", "a:1", 2)
                    expect_keys(own.sync(), ["a:1"], "a write after the client's own")
                    own.run("SET a:2 1 PX 1")
                    expect_keys(own.wait(), ["a:2"], "the expiry of the client's own key")


def test_results_that_cannot_be_tracked_are_invalidated_at_once() -> None:
    with Cluster(1) as c, TrackingWire(c.nodes[0].port) as reader:
        reader.run("SORT_RO list BY weight:*")
        expect_keys(reader.wait(), ["list"], "SORT_RO with a pattern")
        reader.run("GET cached")
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", 0)
        wait_for(lambda: c.nodes[0].info("clients")["blocked_clients"] == "1", 10, "XREAD to block")
        c.nodes[0].call("SET", "cached", 1)
        expect_keys(reader.wait(), ["cached"], "a write while the reader is blocked")
        c.nodes[0].call("XADD", "stream", "*", "f", "v")
        expect(not isinstance(reader.next_message(), Push), "the reply precedes its invalidation")
        expect_keys(reader.wait(), ["stream"], "the blocking read")


def test_redirect() -> None:
    with Cluster(1) as c, c.nodes[0].wire() as reader, c.nodes[0].wire() as target:
        node, target_id = c.nodes[0], target.call("CLIENT", "ID")
        expect("RESP3" in str(reader.pipeline([("CLIENT", "TRACKING", "ON")])[0]), "RESP2 needs REDIRECT")
        target.call("SUBSCRIBE", "__redis__:invalidate")
        reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", target_id)
        reader.call("GET", "k")
        expect(b" redir=%d " % target_id in reader.call("CLIENT", "INFO"), "CLIENT INFO shows the target")
        node.call("SET", "k", 1)
        expect(target.reply() == [b"message", b"__redis__:invalidate", [b"k"]], "the target gets the key")
        reader.close()
        expect(target.reply() == [b"message", b"__redis__:invalidate", None], "a closed reader causes a flush")
        node.call("ACL", "SETUSER", "other", "on", ">secret", "~*", "+@all")
        with TrackingWire(node.port, None, ("other", "secret")) as other:
            expect("same user" in error_of(other, "CLIENT", "TRACKING", "ON", "REDIRECT", target_id), "another user")


def test_permissions() -> None:
    with Cluster(1) as c:
        node, login = c.nodes[0], ("app", "secret")
        node.call("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "~shared:*", "%W~drop:*", "+@all")
        with TrackingWire(node.port, "BCAST", login) as reader:
            node.call("MSET", "app:1", 1, "private", 1, "drop:1", 1, "shared:1", 1)
            expect_keys(reader.sync(), ["app:1", "shared:1"], "MSET")
            node.call("ACL", "SETUSER", "app", "resetkeys", "~app:*")
            expect_keys(reader.wait(), [FLUSH], "a lost permission")
            node.call("MSET", "app:1", 1, "shared:1", 1)
            expect_keys(reader.sync(), ["app:1"], "MSET")
            with TrackingWire(node.port) as default:
                default.run("GET private; AUTH app secret")
                node.call("SET", "private", 2)
                expect_keys(default.sync(), [FLUSH], "a login as another user")
            node.call("ACL", "SETUSER", "app", "off")
            expect(reader.at_eof(10), "a user who can no longer log in is disconnected")


def test_limits() -> None:
    keys = [f"key:{i}" for i in range(1000)]
    with Cluster(1, max_tracking_bytes="16k") as c, TrackingWire(c.nodes[0].port) as reader:
        node = c.nodes[0]
        reader.call("MGET", *keys)
        evicted, stats = reader.sync(), node.info("stats")
        expect(0 < int(stats["tracking_bytes"]) <= 16384, "the table has %s bytes", stats["tracking_bytes"])
        expect(evicted == keys[:-int(stats["tracking_total_keys"])], "the oldest keys are invalidated")
        node.call("MSET", *(word for key in keys for word in (key, 1)))
        expect(evicted + reader.sync() == keys, "every key is invalidated once")

        reader.run("CLIENT TRACKING OFF")
        bcast = ("CLIENT", "TRACKING", "ON", "BCAST")
        expect("limit: 1024" in error_of(reader, *bcast, "PREFIX", "x" * 1025), "a long prefix")
        prefixes = [word for i in range(1001) for word in ("PREFIX", f"{i}:")]
        expect("limit: 1000" in error_of(reader, *bcast, *prefixes), "too many prefixes")
        reader.call(*bcast)
        node.call("MSET", *(word for i in range(100) for word in (f"{i}:" + "x" * 60000, 1)))
        expect(reader.sync() == [FLUSH], "a flush replaces too many invalidations")

        node.call("CONFIG", "SET", "max_output_bytes", "64k")

        def is_disconnected() -> bool:
            node.call("MSET", *(word for i in range(10) for word in (f"{i}:" + "x" * 60000, 1)))
            return node.info("clients")["tracking_clients"] == "0"
        wait_for(is_disconnected, 30, "the client that does not read to be disconnected")
        stats = node.info("stats")
        expect(stats["tracking_bytes"] == stats["tracking_total_prefixes"] == "0", "the tables are empty")
