"""Makes a leader compact its log, so that a follower needs a snapshot."""
from cluster import Node, expect, wait_for

SMALL = dict(segment_bytes="64k", log_keep_entries=50, log_keep_bytes="64k", checkpoint_bytes="1m",
             flush_interval_ms=20)
BATCH = 200


def write_keys(node: Node, first: int, n: int, size: int = 100) -> None:
    with node.wire() as w:
        for start in range(first, first + n, BATCH):
            end = min(start + BATCH, first + n)
            commands = [("SET", "key:%d" % i, "%d:" % i + "x" * size) for i in range(start, end)]
            for reply in w.pipeline(commands):
                expect(reply == "OK", "SET answered %r", reply)


def cut_log(leader: Node) -> None:
    """Afterwards, a follower that lacks any earlier write needs a snapshot."""
    written = int(leader.info()["applied_index"])

    def is_compacted() -> bool:
        write_keys(leader, 0, 50)
        return int(leader.info()["first_index"]) > written

    wait_for(is_compacted, 20, "the log to be compacted")
