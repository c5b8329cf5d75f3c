"""Subscriptions are ordered with acknowledged writes under a leader of an older release."""
from cluster import Cluster, Node, expect
from releases import on_release
from wire import ReplyError, Wire

KINDS = [("SUBSCRIBE", "UNSUBSCRIBE", "news", ("PUBLISH", "news", "x")),
         ("PSUBSCRIBE", "PUNSUBSCRIBE", "n*", ("PUBLISH", "news", "x")),
         ("SUBSCRIBE", "RESET", "__keyspace@0__:k", ("SET", "k", "x")),
         ("SUBSCRIBE", "UNSUBSCRIBE", "news", ("EVAL", "redis.call('PUBLISH', 'news', 'x')", "0"))]


def messages_before_reply(subscriber: Wire, command: str) -> int:
    subscriber.send(command)
    n = 0
    while (reply := subscriber.reply())[0] in (b"message", b"pmessage"):
        n += 1
    expect(not isinstance(reply, ReplyError), "%s: %s", command, reply)
    return n


def check_rounds(subscriber_node: Node, publisher_node: Node) -> None:
    with subscriber_node.wire() as subscriber, publisher_node.wire() as publisher:
        for subscribe, unsubscribe, name, write in KINDS * 5:
            publisher.call(*write)
            subscriber.call(subscribe, name)
            publisher.call(*write)
            n = messages_before_reply(subscriber, unsubscribe)
            expect(n == 1, "%s received %d messages of %s", subscribe, n, write[0])


def test_order_holds_under_a_leader_of_an_older_release_slow() -> None:
    for version in ("0.2", "0.3", "0.4", "0.5"):
        with on_release(version, Cluster()) as c:
            follower = c.followers()[0]
            follower.kill()
            follower.prefix = []
            follower.start()
            check_rounds(follower, c.wait_ready())
