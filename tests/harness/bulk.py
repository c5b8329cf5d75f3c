"""bulk.py - a bulk load through one connection, and what keeps a machine busy beside it: for test_bulk.py and tests/bench/load.py."""
import collections
import contextlib
import os
import re
import select
import signal
import socket
import subprocess
import time

from cluster import die_with_parent
from wire import Lost, encode

CHUNK = 1000  # Commands encoded at once.


class Pipe:
    """Sends n commands, command(i) each, without waiting for their answers, and reads those as they come: what
    redis-cli --pipe does. Every answer is one line."""

    def __init__(self, node, n, command):
        self.sock = socket.create_connection((node.host, node.port))
        self.sock.setblocking(False)
        self.n, self.command = n, command
        self.sent = self.answered = 0
        self.waiting = self.rest = b""
        self.errors = collections.Counter()
        self.silence = 0.0  # The longest, in seconds.

    def fill(self):
        if not self.waiting and self.sent < self.n:
            until = min(self.n, self.sent + CHUNK)
            self.waiting = memoryview(b"".join(encode(self.command(i)) for i in range(self.sent, until)))
            self.sent = until

    def send(self):
        with contextlib.suppress(BlockingIOError):
            self.waiting = self.waiting[self.sock.send(self.waiting):]

    def receive(self):
        received = self.sock.recv(1 << 20)
        if not received:
            raise Lost("the node hung up after %d answers" % self.answered)
        whole, found, self.rest = (self.rest + received).rpartition(b"\r\n")
        self.answered += (whole + found).count(b"\r\n")
        self.errors.update(m.decode() for m in re.findall(rb"^-(\S+)", whole, re.MULTILINE))

    def run(self):
        heard = time.monotonic()
        while self.answered < self.n:
            self.fill()
            readable, writable, _ = select.select([self.sock], [self.sock] if self.waiting else [], [], 1)
            if writable:
                self.send()
            if readable:
                self.receive()
            now = time.monotonic()
            self.silence = max(self.silence, now - heard)
            heard = now if readable else heard
        self.sock.close()


def busy_child():
    os.setpgid(0, 0)
    die_with_parent()


@contextlib.contextmanager
def busy(directory, loops, syncers):
    """Processes that use the processor, and some that write to the directory's disk and sync it."""
    dd = "while :; do dd if=/dev/zero of=%s/busy%d bs=64k count=200 %s 2>/dev/null; done"
    ways = ["oflag=dsync", "conv=fsync"]
    lines = ["while :; do :; done"] * loops + [dd % (directory, i, ways[i % 2]) for i in range(syncers)]
    started = [subprocess.Popen(["sh", "-c", line], preexec_fn=busy_child) for line in lines]
    try:
        yield
    finally:
        for p in started:
            os.killpg(p.pid, signal.SIGKILL)
            p.wait()
