"""job_shell.py - runs the job commands of `holdfast` as a script would, with stdout and stderr apart."""
import contextlib
import json
import os
import select
import socket
import socketserver
import subprocess
import threading
from collections.abc import Iterator

from cluster import HOLDFAST, PATIENCE, expect

NO, USAGE, UNAVAILABLE, REFUSED, PROTOCOL, INPUT, TIMED_OUT, LOST = 1, 2, 3, 5, 6, 8, 9, 122
# An escape sequence, a line break, a C1 control character and a byte that is not UTF-8, and how they are shown.
HOSTILE, ESCAPED = b"\x1b[2J\n\xc2\x9b\xff\xc3\xa9", r"\x1b[2J\x0a\xc2\x9b\xffé"


class Shell:
    def __init__(self, nodes):
        self.nodes, self.env = nodes, dict(os.environ, HOLDFAST_NODES=nodes)

    def start(self, *words, stdout=subprocess.PIPE):
        words = [word if isinstance(word, bytes) else str(word) for word in words]
        return subprocess.Popen([HOLDFAST, "--timeout", "60", *words], env=self.env, stdin=subprocess.PIPE,
                                stdout=stdout, stderr=subprocess.PIPE)

    def finish(self, process, status=0, error="", stdin=b""):
        """Returns stdout. The process must exit with `status`, and print `error` to stderr."""
        out, err = (data.decode(errors="surrogateescape") if data else ""
                    for data in process.communicate(stdin, timeout=120 * PATIENCE))
        expect(process.returncode == status and error in err, "%s: status %d: %.2000s%s", process.args[3:],
               process.returncode, out, err)
        return out

    def __call__(self, *words, **expected):
        return self.finish(self.start(*words), **expected)

    def json(self, *words, **expected):
        """Returns the list of the printed values."""
        return [json.loads(line) for line in self("-o", "json", *words, **expected).split("\n")[:-1]]

    def fields(self, *words):
        """Returns the lines "NAME  VALUE" before the first empty line."""
        return dict(line.split(None, 1) for line in self(*words).split("\n\n")[0].splitlines())


def pairs(reply):
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))


def same(got, wanted):
    expect(got == wanted, "got %.2000r, expected %.2000r", got, wanted)


@contextlib.contextmanager
def under_lock(sh: Shell, *words: object) -> Iterator[Shell]:
    """Yields a shell with the environment of a command under `holdfast lock WORDS`. The shell outlives the lock."""
    with sh.start("lock", "--ttl", "1h", *words, "--", "sh", "-c", "env -0; printf '\\0'; cat") as holder:
        text = b""
        while not text.endswith(b"\0\0"):
            more = holder.stdout.read1()
            expect(more, "the command did not run under lock %s", words)
            text += more
        inner = Shell(sh.nodes)
        inner.env = dict(entry.split("=", 1) for entry in os.fsdecode(text[:-2]).split("\0"))
        yield inner
        holder.communicate()


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        drops = False
        with socket.create_connection(self.server.target) as node:
            while True:
                source = select.select([self.request, node], [], [])[0][0]
                data = source.recv(1 << 16)
                if not data or (source is node and drops and not self.server.hangs):
                    return
                if source is node and drops:
                    continue
                if source is self.request and self.server.marker and self.server.marker in data:
                    drops, self.server.marker = True, None
                (node if source is self.request else self.request).sendall(data)


@contextlib.contextmanager
def losing_reply(node, word, hangs=False):
    """Yields a shell whose first request with the argument `word` is executed, but never answered.

    The connection is then closed, or with `hangs` stays open.
    """
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
        server.daemon_threads, server.target, server.marker = True, (node.host, node.port), b"\r\n%s\r\n" % word
        server.hangs = hangs
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield Shell("127.0.0.1:%d" % server.server_address[1])
        finally:
            server.shutdown()
        expect(server.marker is None, "no request contained %s", word)
