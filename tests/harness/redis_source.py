"""redis_source.py - Redis and Valkey servers to import from, and a proxy that lets a test act in the middle of an import."""
import contextlib
import os
import shutil
import socketserver
import subprocess
import tempfile
import threading

from cluster import Unavailable, die_with_parent, free_ports, wait_for
from wire import Lost, Wire, encode_reply


@contextlib.contextmanager
def server(parent, *options, program="redis-server", password=None):
    """Yields a connection, which has the attributes port, url, dir and process."""
    if shutil.which(program) is None:
        raise Unavailable(program + " is not here")
    port, = free_ports(1)
    directory = tempfile.mkdtemp(dir=parent)
    line = [program, *map(str, options), "--bind", "127.0.0.1", "--port", str(port)] + (["--requirepass", password] if password else [])
    process = subprocess.Popen(line, cwd=directory, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
    try:
        with wait_for(lambda: Wire(port, 60), 20, program) as wire:
            if password:
                wire.call("AUTH", password)
            wait_for(lambda: wire.call("PING"), 20, "the end of loading")
            wire.port, wire.url, wire.dir, wire.process = port, "redis://127.0.0.1:%d" % port, directory, process
            yield wire
    finally:
        process.kill()
        process.wait()


def dump_of(wire):
    wire.call("SAVE")
    return os.path.join(wire.dir, "dump.rdb")


@contextlib.contextmanager
def proxy(port, hook):
    """Yields a port. hook(words) runs before each request is forwarded; if it returns something, that is the reply."""
    class Handler(socketserver.StreamRequestHandler):
        disable_nagle_algorithm = True

        def handle(self):
            client = Wire.__new__(Wire)
            client.file = self.rfile
            with Wire(port, 60) as target, contextlib.suppress(Lost, OSError):
                while True:
                    words = client.reply()
                    reply = hook(words)
                    self.wfile.write(encode_reply(target.pipeline([words])[0] if reply is None else reply))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as listener:
        listener.daemon_threads = True
        threading.Thread(target=listener.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield listener.server_address[1]
        finally:
            listener.shutdown()


def left_out(result):
    """From the JSON output: {reason: (count, sorted examples)}."""
    return {row["reason"]: (row["count"], sorted(row["examples"])) for row in result.get("left_out", [])}
