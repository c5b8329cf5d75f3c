"""holdfast del --prefix and --match."""
import os
import pty

from cli import answer, begin, holdfast
from cluster import expect


def test_counted_and_deleted(node):
    node.call("MSET", *(word for i in range(1700) for word in (b"a[*]:\0%d" % i, i)), "a*:1", 1, "b1", 1, "b22", 1)
    expect(answer(node, "del", "--prefix", "a[*]", "--dry-run") == dict(matched=1700, deleted=0), "a dry run")
    holdfast(node, "del", "--prefix", "", status=2, says="--yes")
    holdfast(node, "del", "--match", "", status=1)
    holdfast(node, "del", "b1", "--dry-run", status=2)
    holdfast(node, "del", "--prefix", "a", "--match", "b*", status=2)
    expect(answer(node, "del", "--prefix", "a[*]") == dict(matched=1700, deleted=1700), "a prefix is no pattern")
    holdfast(node, "del", "--match", "b?", says="keys that match 'b?': 1")
    expect(sorted(node.call("KEYS", "*")) == [b"a*:1", b"b22"], "left: %s", node.call("KEYS", "*"))
    expect("AUDIT del --prefix a[*]" in node.log_text(), "it is not in the log")


def test_a_terminal_is_asked(node):
    node.call("SET", "k0", 1)
    for typed, status, late, left in ((b"\n", 1, "k1", 2), (b"y\n", 0, "k2", 1)):
        keyboard, terminal = pty.openpty()
        process = begin(node, "-t", 30, "del", "--prefix", "k", stdin=terminal)
        expect("keys that start with 'k'" in process.stdout.readline(), "no count")
        node.call("SET", late, 1)
        os.write(keyboard, typed)
        expect("Delete these keys?" in process.stdout.read() and process.wait() == status, "answered %s", typed)
        expect(node.call("DBSIZE") == left, "only what was counted and agreed to goes")
        os.close(keyboard)
        os.close(terminal)
