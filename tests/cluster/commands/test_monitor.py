"""MONITOR: its format, its scope, what it hides, and its limits."""
import re
from contextlib import ExitStack

from cluster import Cluster, expect, wait_for
from logins import new_user, says, set_user
from wire import ReplyError


def monitored(monitor, w, commands):
    """Sends the commands on `w`. Returns the monitor's lines for them, without time and address."""
    w.pipeline([command.split() if isinstance(command, str) else command for command in [*commands, "TIME"]])
    lines = []
    for line in iter(monitor.reply, None):
        match = re.fullmatch(r"\d{10}\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\] (.*)", line)
        expect(match, "the format of %r", line)
        if match[2] == '"TIME"':
            return lines
        lines.append("%s %s" % match.groups())


def test_shows_accepted_commands_of_its_node_without_secrets():
    with Cluster(3) as c:
        node, other = c.followers()
        with node.wire() as monitor, node.wire() as w:
            expect(monitor.call("MONITOR") == "OK", "MONITOR")
            expect(b"flags=O " in w.call("CLIENT", "LIST"), "its flag")
            other.call("SET", "elsewhere", 1)
            got = monitored(monitor, w, [("SET", "k", b'a"\\\r\n\0\xff'), "NOPE x", "GET", "MULTI", "SET lost 1", "DISCARD",
                                         "MULTI", "SELECT 2", "GET k", "EXEC", ("EVAL", "return redis.call('GET', 'k')", 0)])
            expect(got == [r'0 "SET" "k" "a\"\\\r\n\x00\xff"', '0 "MULTI"', '0 "DISCARD"', '0 "MULTI"', '2 "SELECT" "2"', '2 "GET" "k"',
                           '0 "EXEC"', """2 "EVAL" "return redis.call('GET', 'k')" "0\""""], "%s", got)
            got = monitored(monitor, w, ["SELECT 0", "AUTH hush", "HELLO 2 AUTH default hush", "HELLO hush", "ACL SETUSER ann >hush",
                                         "CONFIG SET join_token hush", "MEMBER JOIN hush x", "MULTI", "AUTH a hush", "CONFIG SET x hush", "EXEC"])
            expect(got[1:] == ['0 "AUTH" "(redacted)"', '0 "HELLO" "2" "AUTH" "(redacted)" "(redacted)"', '0 "HELLO" "(redacted)"',
                               '0 "MULTI"', '0 "AUTH" "(redacted)" "(redacted)"', '0 "EXEC"'], "%s", got)
            expect(monitor.call("RESET") == "RESET", "RESET")
            w.call("GET", "k")
            expect(monitor.call("PING") == "PONG", "it is no longer a monitor")


def test_shows_only_what_its_user_may_read():
    with Cluster(1) as c:
        node = c.nodes[0]
        with new_user(c, node, "bob", "~* &* +@all -@admin") as bob:
            says(bob, "MONITOR", "NOPERM")
        with new_user(c, node, "ann", "%R~a* %W~w* &news +monitor") as monitor, node.wire() as w:
            session = w.call("SESSION", "OPEN")
            monitor.call("MONITOR")
            hidden = ["SET w 1", "GET b", "STRLEN w", "MSET a 1 b 2", "RENAME a b", "PUBLISH wages 1", "LMPOP 2 a b LEFT", "EVAL return 1 b",
                      "ONCE %d 1 SET b 1" % session, "LOCK ACQUIRE b %d" % session, "GUARD b 1 SET a 1", "HISTORY b FROM 0",
                      "XREAD STREAMS a b 0 0", "ZUNIONSTORE a 2 a b", "ZUNIONSTORE b 1 a", "XINFO STREAM b"]
            expect((got := monitored(monitor, w, hidden + ["MULTI", "SET b 1", "EXEC"])) == ['0 "MULTI"', '0 "EXEC"'], "%s", got)
            got = monitored(monitor, w, ["SET a 1", "PUBLISH news 1", "KEYS b*", "SCRIPT LOAD return", "ONCE %d 2 EVAL return 1 a b" % session])
            expect(got == ['0 "SET" "a" "1"', '0 "PUBLISH" "news" "1"', '0 "KEYS" "(redacted)"', '0 "SCRIPT" "LOAD" "(redacted)"',
                           '0 "ONCE" "%d" "2" "EVAL"' % session + ' "(redacted)"' * 4], "%s", got)
            set_user(c, "ann", "-monitor")
            w.call("SET", "a", "too late")
            expect(b"too late" not in monitor.file.read(), "a monitor was served after it lost the permission")


def test_lines_monitors_and_backlog_are_limited():
    with Cluster(1, max_output_bytes="1m") as c, ExitStack() as stack:
        node = c.nodes[0]
        w, monitor, *others = [stack.enter_context(node.wire()) for _ in range(18)]
        monitor.call("MONITOR")
        line, = monitored(monitor, w, [("MSET", "a", "x" * 100000, "b", 1)])
        expect(len(line) < 66000 and re.search(r'x\.\.\. \(\d+ more bytes\)" "\.\.\. \(2 more arguments\)"$', line), "%s", line[-80:])
        replies = [other.pipeline([("MONITOR",)])[0] for other in others]
        expect(replies[:-1] == ["OK"] * 15 and isinstance(replies[-1], ReplyError) and "limit: 16" in str(replies[-1]), "%s", replies[-2:])
        w.pipeline([("MULTI",), *[("EXISTS", "k" * 50000)] * 3, ("EXEC",)])
        expect(b"flags=O" not in w.call("CLIENT", "LIST"), "16 monitors may each have a sixteenth of max_output_bytes")
        others[-1].call("MONITOR")
        wait_for(lambda: w.pipeline([("EXISTS", "k" * 60000)] * 50) and b"flags=O" not in w.call("CLIENT", "LIST"), 30,
                 "the monitor that does not read is disconnected")
        expect("max_output_bytes" in node.log_text(), "the log names the limit")
