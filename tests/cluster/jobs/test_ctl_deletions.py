"""The job commands ask before they delete, and do not succeed on a name that selects nothing."""
import os
import pty

from cli import holdfast
from cluster import expect
from job_shell import NO, Shell, pairs, same
from shared_node import SharedNode


def on_terminal(node: SharedNode, typed: str, line: str, status: int = 0) -> str:
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, typed.encode() + b"\n")
        return str(holdfast(node, *line.split(), stdin=terminal, status=status))
    finally:
        os.close(keyboard)
        os.close(terminal)


def fill(node: SharedNode) -> None:
    """Leaves three dead jobs and a canceled job in the queue a:q."""
    session = node.call("SESSION", "OPEN", "TTL", 600000)
    for name in "xyz":
        node.call("QUEUE", "PUT", "a:q", name, "ID", name, "ATTEMPTS", 1)
        node.call("QUEUE", "TAKE", "a:q", session)
    node.call("SESSION", "CLOSE", session)
    node.call("QUEUE", "PUT", "a:q", "c", "ID", "c")
    node.call("QUEUE", "CANCEL", "a:q", "c")
    node.advance(1)


def test_a_lower_retention_needs_consent(node: SharedNode, sh: Shell) -> None:
    fill(node)
    before = sh("queue", "config", "a:q")
    for setting, says in (("keep-dead=1h", "dead jobs that would be deleted now: 0 of 3; the others 1h after"),
                          ("keep-dead-count=1", "dead jobs that would be deleted now: 2 of 3\n"),
                          ("keep=2", "canceled jobs that"), ("keep-count=0", "now: 1 of 1\n")):
        said = on_terminal(node, "n", "queue config a:q attempts=9 " + setting, NO)
        expect(says in said and "nothing was changed" in said, "%s", said)
    same(sh("queue", "config", "a:q"), before)
    for words in ("a:q keep-dead=60d keep-dead-count=3", "a:q keep-dead=9d --yes", "new keep=1"):
        expect("[y/N]" not in on_terminal(node, "n", "queue config " + words), "%s asked", words)
    on_terminal(node, "y", "queue config a:q keep-dead=8d")
    same(sh.fields("queue", "config", "a:q")["keep-dead"], "8d")
    same(sh.fields("queue", "config", "a:q", "keep-dead=7d")["keep-dead"], "7d")


def test_bulk_deletions_need_consent(node: SharedNode, sh: Shell) -> None:
    fill(node)
    sh("schedule", "set", "a:s", "@yearly", "other")
    sh("workflow", "signal", "a:w", "go")
    for line, says in (("queue remove a:q --dead", "jobs: 3"), ("queue delete a:q", "4 (unfinished: 0, dead: 3)"),
                       *((kind + " delete --prefix a:", "'a:': 1") for kind in ("queue", "schedule", "workflow"))):
        said = on_terminal(node, "n", line, NO)
        expect(says in said and "nothing was" in said, "%s", said)
    same(pairs(node.call("QUEUE", "INFO", "a:q"))[b"dead"], 3)
    on_terminal(node, "y", "queue delete a:q")
    on_terminal(node, "n", "schedule delete --prefix a: --yes")
    same(sh("workflow", "delete", "--prefix", "a:", "--state", "done"), "workflows deleted: 0\n")
    same(sh("workflow", "delete", "--prefix", "a:"), "workflows deleted: 1\n")
    sh("workflow", "retry", "--state", "stopped", "a:", status=NO, error="has a name that starts with 'a:'")
