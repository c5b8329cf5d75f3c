"""The replicated clock never goes back on a leader. If it did, TTLs and leases could expire early after a failover."""
from cluster import Cluster, expect, wait_for
from wire import ReplyError

COMMIT_DELAY_MS = 600


def clock_ms(node):
    return int(node.info()["clock_ms"])


def test_a_slow_commit_during_a_transfer_keeps_the_clock():
    with Cluster(election_timeout_ms=2000) as c:
        leader = c.wait_leader()
        target, slow = c.followers()
        wait_for(lambda: leader.info()["feature_level"] == leader.info()["feature_level_known"], 10, "the feature level")
        target.pause()
        slow.pause()
        with leader.wire() as writer, leader.wire() as operator:
            last_index = leader.info()["last_index"]
            writer.send("SET", "k", "v")
            wait_for(lambda: leader.info()["last_index"] != last_index, 5, "the write to be in the log")
            sent_ms = clock_ms(leader)
            operator.send("MEMBER", "TRANSFER", target.id)
            wait_for(lambda: clock_ms(leader) >= sent_ms + COMMIT_DELAY_MS, 5, "the clock to advance")
            before_ms = clock_ms(leader)
            slow.resume()
            expect(writer.reply() == "OK", "the write failed")
            after_ms = clock_ms(leader)
            expect(after_ms >= before_ms, "the leader's clock went back by %d ms", before_ms - after_ms)
            target.resume()
            try:
                operator.reply()
            except ReplyError:
                pass  # On a busy machine the transfer times out first.
