"""log_level = debug reports peers, elections and storage activity, and never the data of clients."""
import re

from cluster import Cluster, expect, wait_for

SMALL_LOG = dict(segment_bytes="64k", log_keep_entries=1, log_keep_bytes="64k", flush_interval_ms=20)
KEY, VALUE = "private-key", "private-value"


def debug_lines(node):
    return "\n".join(re.findall(r"^\S+ debug +(.*)$", node.log_text(), re.M))


def wait_logged(node, pattern):
    wait_for(lambda: re.search(pattern, debug_lines(node)), 30, "%s to log %r" % (node, pattern))


def write_until(node, condition, what):
    def write():
        with node.wire() as w:
            w.pipeline([("SET", KEY, VALUE * 2000)] * 10)
        return condition()

    wait_for(write, 60, what)


def test_debug_reports_peers_and_elections_and_info_does_not():
    with Cluster(log_level="debug") as c:
        leader = c.wait_ready()
        for pattern in (r"election: the timer expired in term \d+", r"election: sent a pre-vote request to node \d",
                        r"election: received a vote reply from node \d in term \d+: granted",
                        r"connecting to node \d at 127\.0\.0\.1:", r"accepted a connection from node \d"):
            wait_logged(leader, pattern)
        quiet = c.followers()[0]
        quiet.kill()
        wait_logged(leader, r"connection to node %d failed: connection refused" % quiet.id)
        before = debug_lines(quiet)
        quiet.start(log_level="info")
        c.wait_ready()
        wait_for(lambda: quiet.call("SET", KEY, VALUE) == "OK", 15, "a write")
        expect(debug_lines(quiet) == before, "log_level = info wrote debug lines: %s", debug_lines(quiet)[len(before):])


def test_debug_reports_storage_activity_without_data():
    with Cluster(1, log_level="debug", **SMALL_LOG) as c:
        node = c.nodes[0]
        write_until(node, lambda: "log compaction: removed entries" in debug_lines(node), "a log compaction")
        for pattern in ("flush: wrote the changes", "merge: the state file advanced", "checkpoint: the state file is fsynced"):
            wait_logged(node, pattern)
        expect("private" not in node.log_text(), "the log contains a key or a value")
