"""No client makes another client's request fail. These cases need real CPU time."""
import heavy
from cluster import Cluster, expect
from levels import wait_level

CHANNEL = "a" * 60000
SLOW_PATTERNS = ["*" + "a" * 500 + "[b]%d" % i for i in range(300)]


def cpu_ticks(node):
    with open("/proc/%d/stat" % node.process.pid, encoding="ascii") as stat:
        return sum(int(field) for field in stat.read().rsplit(")", 1)[1].split()[11:13])


def test_slow_patterns_delay_only_their_subscriber():
    with Cluster() as c:
        leader, (busy, idle) = c.wait_leader(), c.followers()
        with busy.wire(60) as slow, busy.wire(60) as other:
            slow.pipeline([("PSUBSCRIBE", pattern) for pattern in [*SLOW_PATTERNS, "a*"]])
            other.call("PSUBSCRIBE", "aa*")
            before = [cpu_ticks(node) for node in (busy, leader, idle)]
            with heavy.Bystanders(c.nodes) as bystanders:
                counts = [leader.call("PUBLISH", CHANNEL, i) for i in range(3)]
                for wire in other, slow:
                    messages = [wire.reply()[3] for _ in range(3)]
                    expect(messages == [b"0", b"1", b"2"], "messages: %s", messages)
                expect(slow.call("PING") == [b"pong", b""], "the slow subscriber got no reply to PING")
            used = [cpu_ticks(node) - ticks for node, ticks in zip((busy, leader, idle), before)]
        expect(counts == [2, 2, 2], "PUBLISH returned %s", counts)
        expect(not bystanders.failures, "bystanders got errors: %s", bystanders.failures[:3])
        expect(2 * max(used[1:]) < used[0], "CPU ticks of the subscriber's node and of the others: %s", used)


def test_slow_local_commands_stop():
    patterns = ["*" + "[^a-z]*" * 16 + "%d" % i for i in range(65000)]
    with Cluster() as c:
        leader = c.wait_leader()
        errors, _ = heavy.undisturbed(c, [leader] * 3, [("CONFIG", "GET", *patterns)])
        expect(all(e.startswith(b"-TOOLARGE") for e in errors), "errors: %s", errors)
        reply = leader.call("CONFIG", "GET", *patterns[:500], "port", timeout=60)
        expect(reply == [b"port", b"%d" % leader.port], "a command that needs a second attempt returned %s", reply)


def test_a_transaction_stops_its_slow_local_commands(node):
    with node.wire(60) as subscriber, node.wire(60) as w:
        subscriber.call("SUBSCRIBE", CHANNEL)
        slow = [("PUBSUB", "CHANNELS", SLOW_PATTERNS[0])] * 5000
        replies = w.pipeline([("MULTI",), ("ECHO", "first"), *slow, ("SELECT", 1), ("INCR", "n"), ("EXEC",)])[-1]
        expect(replies[0] == b"first" and "TOOLARGE" in str(replies[-3]), "replies: %s, %s", replies[0], replies[-3])
        expect(replies[-2:] == ["OK", 1] and w.call("GET", "n") == b"1", "SELECT and INCR returned %s", replies[-2:])


def test_a_permission_check_that_pauses_still_denies(node):
    wait_level(node.cluster)
    node.call("ACL", "SETUSER", "u", "on", ">p", "+@all", *("~*:app%d:*" % i for i in range(1000)), "~key:*")
    keys = ["key:%d" % i for i in range(2000)]
    with node.wire(60) as w:
        w.call("AUTH", "u", "p")
        for at in 0, 1, 1000, 2000:
            allowed, denied = w.pipeline([("EXISTS", *keys), ("EXISTS", *keys[:at], "secret", *keys[at:])])
            expect(allowed == 0 and "NOPERM" in str(denied), "replies: %s, %s", allowed, denied)
