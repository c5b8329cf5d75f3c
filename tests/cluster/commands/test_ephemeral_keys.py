"""Ephemeral keys on real nodes: failovers, restarts, listeners, permissions, backups and mass expiry."""
import json

from cli import answer, holdfast
from cluster import Cluster, expect, wait_for
from recovery import recovered
from replies import error_of
from sessions import HOUR_MS

MANY_SESSIONS = 20
KEYS_MAX = 1024


def open_session(node, ttl_ms=HOUR_MS):
    return node.call("SESSION", "OPEN", "TTL", ttl_ms)


def keys(node):
    return sorted(key.decode() for key in node.call("KEYS", "*"))


def test_keys_follow_their_sessions_through_a_failover_and_a_restart():
    with Cluster() as c:
        leader = c.wait_leader()
        old, new = open_session(leader), open_session(leader)
        for sequence, key in enumerate(("kept", "overwritten", "taken"), 1):
            leader.call("ONCE", old, sequence, "VSET", key, 1, "SESSION", "-")
        wait_for(lambda: leader.call("VSET", "crashed", 1, "SESSION", open_session(leader, 1000)), 20, "a short-lived key")
        leader.kill()
        leader = c.wait_leader()
        wait_for(lambda: keys(leader) == ["kept", "overwritten", "taken"], 20, "the crashed worker's key to vanish")
        leader.call("SET", "overwritten", 2)
        leader.call("VSET", "taken", 2, "SESSION", new)
        leader.call("VINCR", "kept", 1)
        for node in c.up():
            node.kill()
        for node in c.nodes:
            node.start()
        c.wait_ready()
        leader = c.wait_leader()
        expect(answer(c, "session", "info", old)["keys"] == 1, "the session lost count of its keys")
        leader.call("SESSION", "CLOSE", old)
        for node in c.nodes:
            expect(keys(node) == ["overwritten", "taken"], "%s has %s", node, keys(node))
        c.wait_same_state()
        holdfast(c, "check")


def test_every_kind_of_listener_sees_the_deletion():
    with Cluster() as c:
        leader, node = c.wait_leader(), c.followers()[0]
        session = open_session(leader)
        version = leader.call("VSET", "worker", "idle", "SESSION", session)
        with node.wire() as waiter, node.wire() as watcher, node.wire() as subscriber:
            watcher.call("WATCH", "worker")
            subscriber.call("SUBSCRIBE", "__keyevent@0__:expired")
            waiter.send("WAITFOR", "worker", "ABSENT", "TIMEOUT", 60000)
            wait_for(lambda: node.info("clients")["blocked_clients"] == "1", 10, "the waiter")
            leader.call("SESSION", "CLOSE", session)
            expect(waiter.reply() == [None, 0], "WAITFOR did not return")
            expect(subscriber.reply()[2] == b"worker", "no keyspace notification")
            expect(watcher.pipeline([("MULTI",), ("SET", "x", 1), ("EXEC",)])[2] is None, "WATCH missed the deletion")
        changes = node.call("HISTORY", "", "FROM", version)[0]
        expect([change[1:] for change in changes] == [[b"set", b"worker"], [b"expired", b"worker"]], "%s", changes)


def test_a_user_needs_the_key_and_the_session():
    with Cluster(1) as c:
        node = c.nodes[0]
        foreign = open_session(node)
        node.call("ACL", "SETUSER", "bob", "on", ">secret", "~bob:*", "+@all")
        with node.wire() as bob:
            bob.call("AUTH", "bob", "secret")
            own = open_session(bob)
            for words in (("VSET", "bob:1", 1, "SESSION", foreign), ("VSET", "other", 1, "SESSION", own),
                          ("ONCE", own, 1, "VSET", "bob:1", 1, "SESSION", foreign),
                          ("EVAL", "return redis.call('VSET', 'bob:1', 1, 'SESSION', ARGV[1])", 0, foreign)):
                expect("NOPERM" in error_of(bob.call, *words), "%s was allowed", words)
            bob.pipeline([("MULTI",), ("VSET", "bob:2", 1, "SESSION", own), ("EXEC",)])
            expect(keys(node) == ["bob:2"], "%s", keys(node))
            bob.call("SESSION", "CLOSE", own)
        expect(keys(node) == [], "%s", keys(node))


def test_no_copy_of_a_cluster_has_its_ephemeral_keys():
    with Cluster(1) as c:
        node = c.nodes[0]
        node.call("SET", "plain", 1)
        node.call("VSET", "worker", 1, "SESSION", open_session(node))
        holdfast(c, "backup", "b.db")
        holdfast(c, "backup", "verify", "b.db", says="intact")
        holdfast(c, "export", "keys.jsonl", says="end with their sessions: 1, such as 'worker'")
        with open(c.dir + "/keys.jsonl") as lines:
            expect([json.loads(line)["key"] for line in lines] == ["plain"], "the export has an ephemeral key")
        node.call("FLUSHALL")
        holdfast(c, "restore", "b.db")
        expect(keys(node) == ["plain"], "restored: %s", keys(node))
        (first,), _ = recovered(c, "b.db")
        expect(keys(first) == ["plain"], "recovered: %s", keys(first))


def test_full_sessions_that_expire_together_cause_no_election():
    fill = "for i = 1, ARGV[2] do redis.call('VSET', ARGV[1] .. ':' .. i, i, 'SESSION', ARGV[1]) end"
    with Cluster() as c:
        leader = c.wait_leader()
        term, session = leader.info()["term"], open_session(leader)
        leader.call("EVAL", fill, 0, session, KEYS_MAX)
        error = error_of(leader.call, "VSET", "more", 1, "SESSION", session)
        expect("owns too many keys (limit: 1024)" in error, "%s", error)
        leader.call("SESSION", "CLOSE", session)
        sessions = [open_session(leader, 3000) for _ in range(MANY_SESSIONS)]
        with leader.wire() as wire:
            for session in sessions:
                replies = wire.pipeline([("EVAL", fill, 0, session, KEYS_MAX), *(("SESSION", "KEEPALIVE", s) for s in sessions)])
                expect(replies[0] is None, "the session was not filled: %s", replies[0])
        wait_for(lambda: leader.call("DBSIZE") == 0, 60, "all sessions to expire")
        expect(leader.info()["term"] == term, "there was an election")
        c.wait_same_state()


def test_it_waits_for_feature_level_3():
    with Cluster(1, feature_level_max=2) as c:
        node = c.nodes[0]
        wait_for(lambda: node.info()["feature_level"] == "2", 10, "feature level 2")
        error = error_of(node.call, "ONCE", open_session(node), 1, "VSET", "k", 1, "SESSION", "-")
        expect("needs feature level 3" in error, "%s", error)
