"""A node whose log or audit file is a full pipe serves and exits. monitor/blocked_log.txt covers clusters."""
import contextlib
import fcntl
import os
import signal
import subprocess
from collections.abc import Iterator

from buggy import BuggyCluster
from cluster import HOLDFASTD, Cluster, Node, die_with_parent, expect, wait_for


@contextlib.contextmanager
def full_pipe() -> Iterator[tuple[int, int]]:
    reader, writer = os.pipe()
    os.set_blocking(reader, False)
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    try:
        yield reader, writer
    finally:
        os.close(reader)
        os.close(writer)


def restart(node: Node, stderr: int, **settings: str) -> None:
    node.kill()
    node.process = subprocess.Popen(node.arguments(**settings), stdout=stderr, stderr=stderr,
                                    preexec_fn=die_with_parent,
                                    env=dict(os.environ, **node.cluster.environment))
    wait_for(lambda: node.call("SET", "k", "v"), 20, "the node to serve")


def overflow(node: Node) -> int:
    with node.wire() as w:
        w.pipeline([("AUDIT", "x" * 200, *["y" * 200] * 4)] * 1500)
    dropped = int(node.info()["log_lines_dropped"])
    expect(dropped > 0, "no line was dropped")
    return dropped


def read_until(reader: int, wanted: bytes) -> None:
    text = bytearray()

    def found() -> bool:
        with contextlib.suppress(BlockingIOError):
            text.extend(os.read(reader, 1 << 20))
        return wanted in text

    wait_for(found, 20, "the log to contain %r" % wanted)


def test_a_node_serves_reports_the_gap_and_exits() -> None:
    with Cluster(1) as c, full_pipe() as (reader, writer):
        node = c.nodes[0]
        restart(node, writer, audit_file="-")
        expect(os.get_blocking(writer), "the node has changed the flags of a shared pipe")
        overflow(node)
        read_until(reader, b"log lines, because the output was blocked")
        overflow(node)
        expect(node.kill(signal.SIGTERM) == 0, "the exit status")


def test_a_log_file_without_a_reader() -> None:
    with Cluster(1) as c:
        node, path = c.nodes[0], c.dir + "/fifo"
        os.mkfifo(path)
        restart(node, subprocess.DEVNULL, log_file=path)
        node.process.send_signal(signal.SIGHUP)
        overflow(node)
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
            read_until(reader.fileno(), b"serves clients on")
            expect(node.kill(signal.SIGTERM) == 0, "the exit status")


def test_fatal_errors_end_the_process() -> None:
    with BuggyCluster(1) as c, full_pipe() as (_, writer):
        done = subprocess.run([HOLDFASTD, "--no-such-setting"], stderr=writer, timeout=60, check=False)
        expect(done.returncode == 1, "the exit status is %d", done.returncode)
        node = c.nodes[0]
        restart(node, writer)
        with node.wire() as w:
            w.sock.sendall(b"APPEND bug:abort x\r\n")
            expect(node.wait_exit() == -signal.SIGABRT, "the node did not abort")
