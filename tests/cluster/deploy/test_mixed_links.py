"""Snapshots and leader priorities between today's nodes and a node of the last release."""
from cli import holdfast
from cluster import Cluster, expect, wait_for
from releases import LAST, on_release
from short_log import SMALL, cut_log, write_keys


def test_priorities_and_snapshots_with_the_last_release() -> None:
    with on_release(LAST, Cluster(election_timeout_ms=200, heartbeat_ms=20, **SMALL), 2) as c:
        new, preferred, old = c.nodes
        for sender, receiver in ((old, new), (new, old)):
            holdfast(c, "leader", "transfer", str(sender.id))
            receiver.kill()
            write_keys(sender, 0, 600, 3000)
            cut_log(sender)
            receiver.start()
            c.wait_same_state(60)
            expect(receiver.info()["snapshots_installed"] != "0", "%s got no snapshot", receiver.name)
            expect("discarded the snapshot" not in receiver.log_text(), "%s discarded a snapshot", receiver.name)
        preferred.call("CONFIG", "SET", "leader_priority", 1)
        wait_for(lambda: preferred.info()["ready"] == "1", 90, "the preferred node to lead")
        expect("ignoring frames" not in old.log_text(), "the old node warns about the reports")
