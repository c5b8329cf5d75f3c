"""LOCK EXTEND on real nodes: an extended lease is replicated and durable, and only its holder can extend it."""
from cluster import Cluster, expect, wait_for
from replies import error_of
from sessions import HOUR_MS


def lease_left_ms(node, name):
    holder = node.call("LOCK", "INFO", name)[5][0]
    return dict(zip(holder[::2], holder[1::2]))[b"left"]


def test_an_extended_lease_survives_a_failover_and_a_restart():
    with Cluster() as c:
        leader = c.wait_leader()
        holder, other = (leader.call("SESSION", "OPEN", "TTL", HOUR_MS) for _ in range(2))
        token = leader.call("LOCK", "ACQUIRE", "l", holder, "TTL", HOUR_MS)
        extend = ("LOCK", "EXTEND", "l")
        expect(leader.call("ONCE", holder, 1, *extend, "-", "TOKEN", token, "TTL", 3 * HOUR_MS) == 1, "not extended")
        expect(leader.call("ONCE", other, 1, *extend, "-", "TOKEN", token, "TTL", 9 * HOUR_MS) == 0, "another session extended")
        leader.kill()
        leader = c.wait_leader()
        expect(2 * HOUR_MS < lease_left_ms(leader, "l") <= 3 * HOUR_MS, "the failover changed the lease")
        expect(leader.call("ONCE", other, 2, *extend, holder, "TOKEN", token, "TTL", 5 * HOUR_MS) == 1, "not extended")
        for node in c.up():
            node.kill()
        for node in c.nodes:
            node.start()
        c.wait_ready()
        leader = c.wait_leader()
        expect(4 * HOUR_MS < lease_left_ms(leader, "l") <= 5 * HOUR_MS, "the restart changed the lease")
        expect(leader.call("ONCE", other, 3, "LOCK", "RELEASE", "l", holder, "TOKEN", token) == 1, "not released")
        expect(leader.call(*extend, holder, "TOKEN", token, "TTL", HOUR_MS) == 0, "a released lock was extended")
        c.wait_same_state()


def test_bad_requests_and_other_users_are_rejected():
    with Cluster(1) as c:
        node = c.nodes[0]
        session = node.call("SESSION", "OPEN", "TTL", HOUR_MS)
        token = node.call("LOCK", "ACQUIRE", "l", session, "TTL", HOUR_MS)
        for words, error in (((session, "TOKEN", token, "TTL", 0), "'lock|extend' command: TTL must be from 1 to"),
                             ((session, "TOKEN", 0, "TTL", 1), "token"),
                             ((session, "TTL", 1, "TOKEN", token), "syntax error"),
                             (("-", "TOKEN", token, "TTL", 1), "session id"),
                             ((session + 1000, "TOKEN", token, "TTL", 1), "SESSIONEXPIRED")):
            got = error_of(node.call, "LOCK", "EXTEND", "l", *words)
            expect(error in got, "%s: %s", words, got)
        node.call("ACL", "SETUSER", "bob", "on", ">secret", "~l", "+@all")
        bob = node.wire()
        bob.call("AUTH", "bob", "secret")
        for name, error in (("l", "NOPERM another user"), ("m", "NOPERM")):
            got = error_of(bob.call, "LOCK", "EXTEND", name, session, "TOKEN", token, "TTL", 1)
            expect(error in got and (name == "l" or "key" in got), "%s: %s", name, got)


def test_it_waits_for_feature_level_3():
    with Cluster(1, feature_level_max=2) as c:
        node = c.nodes[0]
        wait_for(lambda: node.info()["feature_level"] == "2", 10, "feature level 2")
        got = error_of(node.call, "LOCK", "EXTEND", "l", 1, "TOKEN", 1, "TTL", 1)
        expect("needs feature level 3" in got, "%s", got)
        got = error_of(node.call, "EVAL", "return redis.call('LOCK', 'EXTEND')", 0)
        expect("Unknown Redis command" in got, "%s", got)
