"""The limits of MONITOR. Its longest line is longer than a transcript can read."""
import re
from contextlib import ExitStack

from cluster import Cluster, expect, wait_for
from wire import ReplyError


def test_lines_monitors_and_backlog_are_limited():
    with Cluster(1, max_output_bytes="1m") as c, ExitStack() as stack:
        node = c.nodes[0]
        w, monitor, *others = [stack.enter_context(node.wire()) for _ in range(18)]
        monitor.call("MONITOR")
        w.call("MSET", "a", "x" * 100000, "b", 1)
        line = monitor.reply()
        expect(len(line) < 66000 and re.search(r'x\.\.\. \(\d+ more bytes\)" "\.\.\. \(2 more arguments\)"$', line), "%s", line[-80:])
        replies = [other.pipeline([("MONITOR",)])[0] for other in others]
        expect(replies[:-1] == ["OK"] * 15 and isinstance(replies[-1], ReplyError) and "limit: 16" in str(replies[-1]), "%s", replies[-2:])
        w.pipeline([("MULTI",), *[("EXISTS", "k" * 50000)] * 3, ("EXEC",)])
        expect(b"flags=O" not in w.call("CLIENT", "LIST"), "16 monitors may each have a sixteenth of max_output_bytes")
        others[-1].call("MONITOR")
        wait_for(lambda: w.pipeline([("EXISTS", "k" * 60000)] * 50) and b"flags=O" not in w.call("CLIENT", "LIST"), 30,
                 "the monitor that does not read is disconnected")
        expect("max_output_bytes" in node.log_text(), "the log names the limit")
