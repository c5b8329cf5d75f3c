"""Who did what stands in the log of the node that was asked."""
import re
import socket

from cli import holdfast
from cluster import Cluster, expect, free_ports


def audited(node):
    """(name, request, answer) of each."""
    asked = r"audit   client (127.0.0.1:\d+) \((.*)\) requested after index \d+: (.*)\n(?:.*\n)*?.* client \1 .* received: (.*)"
    return [found[1:] for found in re.findall(asked, node.log_text())]


def test_requests_and_what_came_of_them():
    with Cluster(log_level="error") as c:
        node = c.followers()[0]
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        told = [("FLUSHALL", "done"), ("CONFIG SET max_clients 99", "done"), ("MEMBER TOKEN", "done"),
                ("MEMBER REMOVE 9", "REFUSED node 9 is not a member"), ("ONCE %d 2 ACK 1 LOCK BREAK deploy" % session, "done"),
                ("MULTI", None), ("FLUSHDB", "QUEUED"), ("EXEC", "done"), ("MULTI", None), ("EXEC", None)]
        with node.wire() as w:
            replies = w.pipeline([("CLIENT", "SETNAME", "cron"), ("LSET", "none", 0, 0)] + [words.split() for words, _ in told])
            expect(audited(node) == [("cron", *pair) for pair in told if pair[1]], "noted: %s", audited(node))
            w.pipeline([("MEMBER", "JOIN", "hush", "127.0.0.1:1"), ("CONFIG", "SET", "join_token", "hush"), ("AUDIT", "a\nforged")])
            w.pipeline([("SELECT", 3), ("FLUSHDB",)])
        expect("in database 3: FLUSHDB" in node.log_text(), "which database")
        for secret in ("hush", replies[4].decode(), "\nforged"):
            expect(secret not in node.log_text(), "the log has %r", secret)
        expect(not any(audited(n) for n in c.nodes if n is not node), "a node that was not asked has noted something")


def test_the_command_line_says_who_it_is():
    with Cluster(1) as c:
        node = c.nodes[0]
        session = node.call("SESSION", "OPEN", "TTL", 600000)
        node.call("LOCK", "ACQUIRE", "deploy", session)
        holdfast(c, "member", "add", "127.0.0.1:%d" % free_ports(1)[0])
        holdfast(c, "member", "remove", 2)
        holdfast(c, "lock", "break", "deploy")
        holdfast(c, "session", "close", session)
        noted = audited(node)
        expect(len(noted) == 3 and "AUDIT session close" in node.log_text() and all(who.endswith("@" + socket.gethostname()) for who, _, _ in noted), "noted: %s", noted)
