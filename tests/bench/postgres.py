"""postgres.py - a private PostgreSQL server on loopback and on the disk of TMPDIR, which fsyncs every commit."""
import contextlib
import glob
import os
import pwd
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from cluster import die_with_parent, expect, free_ports, wait_for

PROGRAMS = "/usr/lib/postgresql/*/bin"
SETTINGS = ("listen_addresses=127.0.0.1", "unix_socket_directories=", "fsync=on", "synchronous_commit=on",
            "shared_buffers=512MB", "log_min_messages=panic")


def find_programs() -> str | None:
    """Returns the directory with the programs of the newest installed server."""
    found = [os.path.dirname(path) for path in glob.glob(PROGRAMS + "/postgres")]
    return max(found, key=lambda path: float(path.split("/")[-2])) if found else None


@contextlib.contextmanager
def running(programs: str) -> Iterator[str]:
    """Yields the URL of an empty database."""
    port, = free_ports(1)
    with tempfile.TemporaryDirectory() as directory:
        # SIGQUIT also stops the server's child processes.
        how: dict[str, Any] = {"cwd": "/", "preexec_fn": lambda: die_with_parent(signal.SIGQUIT)}
        if os.geteuid() == 0:  # PostgreSQL does not run as root.
            user = pwd.getpwnam("nobody")
            os.chown(directory, user.pw_uid, user.pw_gid)
            how.update(user=user.pw_uid, group=user.pw_gid, extra_groups=[])
        subprocess.run([programs + "/initdb", "--username=bench", "--auth=trust", "--encoding=UTF8", "--no-locale",
                        directory], check=True, stdout=subprocess.DEVNULL, **how)
        line = [programs + "/postgres", "-D", directory, "-p", str(port), *("--" + setting for setting in SETTINGS)]
        url = "postgresql://bench@127.0.0.1:%d/postgres?sslmode=disable" % port
        with subprocess.Popen(line, **how) as server:
            def is_ready() -> bool:
                expect(server.poll() is None, "PostgreSQL exited with status %s: %s", server.returncode, " ".join(line))
                return subprocess.run([programs + "/pg_isready", "--quiet", "--dbname", url]).returncode == 0

            try:
                wait_for(is_ready, 60, "PostgreSQL to accept connections")
                yield url
            finally:
                server.send_signal(signal.SIGQUIT)
