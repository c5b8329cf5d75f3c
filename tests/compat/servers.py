"""Starts the servers that the compatibility tests use, and talks to them in RESP2 and RESP3."""
import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from typing import Any, Iterator, NamedTuple, Sequence

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

import cluster  # noqa: E402
import wire  # noqa: E402

Command = Sequence[bytes]
REPLY_TIMEOUT_S = 60


class Reply(NamedTuple):
    """A reply with its RESP type. The value is bytes, a tuple of replies, or None for a null."""
    kind: bytes
    value: Any

    def is_error(self) -> bool:
        return self.kind == b"-"

    def is_aggregate(self) -> bool:
        return isinstance(self.value, tuple)


class Connection:
    """A connection that keeps the type of each reply, which wire.Wire does not."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), REPLY_TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def read(self) -> Reply:
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the server closed the connection")
        kind, rest = line[:1], line[1:-2]
        if kind not in b"$=*~>%":
            return Reply(kind, None if kind == b"_" else rest)
        n = int(rest)
        if n < 0:
            return Reply(kind, None)
        if kind in b"$=":
            return Reply(kind, self.file.read(n + 2)[:-2])
        return Reply(kind, tuple([self.read() for _ in range(2 * n if kind == b"%" else n)]))

    def pipeline(self, commands: Sequence[Command]) -> list[Reply]:
        # A node stops reading requests while its replies are unread, so another thread sends them.
        sender = threading.Thread(target=self.socket.sendall, args=(b"".join(map(wire.encode, commands)),))
        sender.start()
        try:
            return [self.read() for _ in commands]
        finally:
            sender.join()

    def require(self, *commands: str) -> None:
        """Runs commands that must succeed."""
        for command, reply in zip(commands, self.pipeline([c.encode().split() for c in commands])):
            cluster.expect(not reply.is_error(), "%s failed: %r", command, reply.value)


def version_of(program: str) -> str:
    """Returns the version of redis-server or valkey-server, such as "7.0.15"."""
    if shutil.which(program) is None:
        raise cluster.Unavailable(f"{program} is not installed")
    return subprocess.check_output([program, "--version"], text=True).split("v=")[1].split()[0]


@contextlib.contextmanager
def reference(program: str) -> Iterator[int]:
    """Runs redis-server or valkey-server without persistence, and yields its port."""
    version_of(program)
    port, = cluster.free_ports(1)
    # The high timer frequency makes short timeouts of blocking commands expire promptly.
    arguments = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--hz", "500"]
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as directory:
        process = subprocess.Popen(arguments, cwd=directory, stdout=subprocess.DEVNULL,
                                   preexec_fn=cluster.die_with_parent)
        try:
            cluster.wait_for(lambda: wire.Wire(port), 10, f"{program} to listen").close()
            yield port
        finally:
            process.kill()
            process.wait()


@contextlib.contextmanager
def holdfast(**settings: object) -> Iterator[int]:
    """Runs three nodes, and yields the port of a follower. Afterwards, all nodes must have the same state."""
    with cluster.Cluster(3, **settings) as nodes:
        yield nodes.followers()[0].port
        nodes.wait_same_state()
