"""Subscriptions, logins and new watches are ordered with acknowledged writes, also on a follower that lags."""
from cluster import Cluster, Node, expect, wait_for
from faults.switch import SwitchedCluster
from releases import release_prefix
from short_log import SMALL, cut_log
from wire import ReplyError, Wire, encode

KINDS = [("SUBSCRIBE", "UNSUBSCRIBE", "news", ("PUBLISH", "news", "x")),
         ("PSUBSCRIBE", "PUNSUBSCRIBE", "n*", ("PUBLISH", "news", "x")),
         ("SUBSCRIBE", "RESET", "__keyspace@0__:k", ("SET", "k", "x")),
         ("SUBSCRIBE", "UNSUBSCRIBE", "news", ("EVAL", "redis.call('PUBLISH', 'news', 'x')", "0"))]
SHARDED = ("SSUBSCRIBE", "SUNSUBSCRIBE", "news", ("SPUBLISH", "news", "x"))


def messages_before_reply(subscriber: Wire, command: str) -> int:
    subscriber.send(command)
    n = 0
    while (reply := subscriber.reply())[0] in (b"message", b"pmessage", b"smessage"):
        n += 1
    expect(not isinstance(reply, ReplyError), "%s: %s", command, reply)
    return n


def check_rounds(subscriber_node: Node, publisher_node: Node, rounds: int, is_current: bool = True) -> None:
    with subscriber_node.wire() as subscriber, publisher_node.wire() as publisher:
        for subscribe, unsubscribe, name, write in (KINDS + [SHARDED] * is_current) * rounds:
            before = publisher.call(*write)
            subscriber.call(subscribe, name)
            during = publisher.call(*write)
            n = messages_before_reply(subscriber, unsubscribe)
            expect(n == 1, "%s received %d messages of %s", subscribe, n, write[0])
            if is_current and write[0].endswith("PUBLISH"):
                expect((before, during) == (0, 1), "%s counted %d and %d receivers", write[0], before, during)


def slow_follower(c: SwitchedCluster) -> tuple[Node, Node]:
    """Returns the leader, and a follower that is 20 ms away from it."""
    leader, follower = c.wait_leader(), c.followers()[0]
    c.switch.both_ways(leader.id, follower.id, delay_ms=20)
    return leader, follower


def test_exactly_the_messages_of_a_subscription_arrive() -> None:
    with SwitchedCluster() as c:
        for subscriber in c.nodes:
            for publisher in c.nodes:
                check_rounds(subscriber, publisher, 4)
        leader, follower = slow_follower(c)
        check_rounds(follower, leader, 1)


def test_order_holds_without_a_read_index() -> None:
    with SwitchedCluster(feature_level_max=2) as c:
        leader, follower = slow_follower(c)
        check_rounds(follower, leader, 1, is_current=False)


def test_order_holds_under_a_leader_of_an_older_release() -> None:
    for version in ("0.2", "0.3", "0.4"):
        prefix = release_prefix(version)
        c = Cluster()
        for node in c.nodes:
            node.prefix = prefix
        with c:
            follower = c.followers()[0]
            follower.kill()
            follower.prefix = []
            follower.start()
            check_rounds(follower, c.wait_ready(), 5, is_current=False)


def test_other_commands_see_acknowledged_writes() -> None:
    with SwitchedCluster() as c:
        leader, follower = slow_follower(c)
        with follower.wire() as w:
            leader.call("PUBLISH", "news", "early")
            w.pipeline([("MULTI",), ("SUBSCRIBE", "news"), ("EXEC",)])
            for command in ("PING", "QUIT"):
                leader.call("PUBLISH", "news", "x")
                expect(messages_before_reply(w, command) == 1, "one message precedes the reply to %s", command)
        revision = leader.call("VSET", "k", "v")
        expect(follower.call("HISTORY", "k", "FROM", 0) == [[], revision + 1], "FROM 0 starts after the write")
        leader.call("ACL", "SETUSER", "ann", "on", ">secret")
        expect(follower.call("AUTH", "ann", "secret") == "OK", "a new user can log in")
        leader.call("ACL", "DELUSER", "ann")
        expect(follower.call("ACL", "USERS") == [b"default"], "a deleted user is not listed")


def test_a_resp3_pipeline_receives_its_own_message() -> None:
    commands = [("PUBLISH", "c", "early"), ("SUBSCRIBE", "c"), ("PUBLISH", "c", "wanted"), ("UNSUBSCRIBE",)]
    with Cluster() as c, c.followers()[0].wire() as w:
        w.send_raw(b"".join(map(encode, [("HELLO", "3"), *commands * 50, ("QUIT",)])))
        output = w.file.read()
        expect((output.count(b"early"), output.count(b"wanted")) == (0, 50), "wrong messages: %r", output[-300:])


def test_a_pipeline_of_subscriptions_shares_its_barrier() -> None:
    with Cluster() as c:
        leader = c.wait_leader()
        before = int(leader.info()["read_rounds"])
        with leader.wire() as w:
            w.pipeline([("SUBSCRIBE", i) for i in range(1000)])
        rounds = int(leader.info()["read_rounds"]) - before
        expect(rounds < 50, "%d read rounds", rounds)


def test_a_timeout_closes_the_connection() -> None:
    with SwitchedCluster(isolation_timeout_s=0) as c:
        follower = c.followers()[0]
        with follower.wire() as old, follower.wire() as new:
            for w in (old, new):
                w.call("CLIENT", "DEADLINE", 1000)
            old.call("SUBSCRIBE", "news")
            c.switch.cut(follower.id)
            old.send("UNSUBSCRIBE")
            replies = new.pipeline([("SUBSCRIBE", "a"), ("PSUBSCRIBE", "b")])
            expect([r[2] for r in replies] == [1, 2] and new.at_eof(10), "both are confirmed before the end")
            expect(str(old.reply()).startswith("CLUSTERDOWN") and old.at_eof(10), "UNSUBSCRIBE fails")


def test_a_snapshot_disconnects_subscribers() -> None:
    with SwitchedCluster(isolation_timeout_s=0, **SMALL) as c:
        leader, follower = c.wait_leader(), c.followers()[0]
        with follower.wire() as subscriber:
            subscriber.call("SUBSCRIBE", "news")
            c.switch.cut(follower.id)
            c.switch.reset(leader.id, follower.id)
            leader.call("PUBLISH", "news", "skipped")
            cut_log(leader)
            c.switch.mend()
            wait_for(lambda: follower.info()["snapshots_installed"] != "0", 20, "the snapshot is installed")
            expect(subscriber.at_eof(10), "the subscriber is still connected")
