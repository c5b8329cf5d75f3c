"""Cluster-wide limits give a warning before they run out, and unused queues are reclaimed."""
import cli
from cluster import Cluster, expect, wait_for
from levels import wait_level
from wire import ReplyError


def run_all(node, commands):
    with node.wire(60) as w:
        for at in range(0, len(commands), 1000):
            errors = [r for r in w.pipeline(commands[at:at + 1000]) if isinstance(r, ReplyError)]
            expect(not errors, "errors: %s", errors[:1])


def test_status_warns_at_80_percent():
    with Cluster(1) as c:
        node = c.nodes[0]
        run_all(node, [("SCRIPT", "LOAD", "return %d" % i) for i in range(7999)])
        expect("limit on" not in cli.holdfast(c, "status"), "a warning below the threshold")
        node.call("SCRIPT", "LOAD", "return")
        cli.holdfast(c, "status", says="close to its limit on scripts: 8000 of 10000")
        run_all(node, [("SCRIPT", "LOAD", "return %d" % i) for i in range(8000, 10000)])
        cli.holdfast(c, "status", status=1, says="has reached its limit on scripts")
        node.call("SCRIPT", "FLUSH")
        expect("limit on" not in cli.holdfast(c, "status"), "a warning below the threshold")


def test_unused_queues_are_reclaimed_and_others_stay():
    with Cluster() as c:
        node = c.wait_leader()
        wait_level(c)
        kept = ["PUT waiting x", "PUT finished x ID a", "CANCEL finished a", "PAUSE paused",
                "CONFIG configured ATTEMPTS 9"]
        used_once = [step % i for i in range(9996) for step in ("PUT q%d x ID a", "CANCEL q%d a", "REMOVE q%d a")]
        run_all(node, [("QUEUE", *line.split()) for line in kept + used_once])
        old_id = node.call("QUEUE", "PUT", "q7", "x")[0]
        run_all(node, [("QUEUE", "CANCEL", "q7", old_id), ("QUEUE", "REMOVE", "q7", old_id)])
        expect(node.info()["limit_queues"].startswith("used=10000,"), "queues were deleted early")
        node.call("QUEUE", "PUT", "new", "x")
        node.kill()
        node = c.wait_leader()
        wait_for(lambda: node.info()["limit_queues"].startswith("used=5,"), 60, "the next leader to finish the sweep")
        expect(node.call("QUEUE", "PUT", "finished", "x", "ID", "a")[1] == 0, "a finished job was forgotten")
        expect(old_id not in [node.call("QUEUE", "PUT", "q7", "x")[0] for _ in range(3)], "an ID was reused")
        c.wait_same_state()
