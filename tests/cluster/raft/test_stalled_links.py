"""A network that passes small packets and drops large ones: nodes connect, but cannot replicate."""
import time

import cli
from cluster import expect, wait_for
from faults.network import PEER_PORT, SplitCluster, play_with_packets

REFUSED = 5


def drop_large_packets(node, match=""):
    play_with_packets([("%s tcp dport %d meta length > 1400" % (match, PEER_PORT), 1000)], prefix=node.prefix)


def expect_not_counted(c, victim, other):
    """Watches for longer than a connection takes to time out, because each reconnect could look like a recovery."""
    wait_for(lambda: "MTU" in cli.holdfast(c, "status", status=None), 40, "status to suspect the MTU")
    wait_for(lambda: victim.info()["readyz"].startswith("not ready"), 20, "the node to notice")
    end = time.monotonic() + 7

    def watched():
        report = cli.answer(c, "status", status=1)
        expect(report["voters_ready"] == 2, "status: %s", report)
        expect(victim.info()["readyz"].startswith("not ready"), "the node is ready")
        cli.holdfast(c, "drain", "n%d" % other.id, status=REFUSED, says="would lose its quorum")
        return time.monotonic() > end

    wait_for(watched, 60, "the end of the observation")


def test_a_voter_that_receives_only_small_packets_does_not_count():
    with SplitCluster() as c:
        leader, (victim, other) = c.wait_leader(), c.followers()
        drop_large_packets(victim)
        leader.call("SET", "large", "x" * 5000)
        expect_not_counted(c, victim, other)
        cli.holdfast(c, "member", "demote", other.id, status=REFUSED, says="would lose its quorum")
        play_with_packets(prefix=victim.prefix)
        cli.holdfast(c, "status", "--wait", "60s")


def test_an_idle_voter_that_sends_only_small_packets_does_not_count_slow():
    with SplitCluster() as c:
        leader, (victim, other) = c.wait_leader(), c.followers()
        drop_large_packets(leader, "ip saddr " + victim.peer_host)
        expect_not_counted(c, victim, other)
