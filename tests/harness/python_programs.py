"""Runs Python programs with the client of deploy/python, and makes that package importable."""
import contextlib
import logging
import os
import subprocess
import sys
from collections.abc import Iterator

import lua_programs
from cluster import TOP, Cluster, expect, wait_for

PACKAGE = os.path.join(TOP, "deploy", "python")
sys.path.insert(0, PACKAGE)

import holdfast  # noqa: E402

finish, expect_line = lua_programs.finish, lua_programs.expect_line

# The workers' warnings would mix with the output of a test or a program.
logging.getLogger("holdfast").addHandler(logging.NullHandler())
PRELUDE = "import holdfast, logging, os, sys\nlogging.disable()\nclient = holdfast.Client()\n"
# Python misses a signal that arrives just before a call blocks, until that call returns. input() would never return.
AWAIT_INTERRUPT = "while True: __import__('time').sleep(0.01)"


def environment(c: Cluster) -> dict[str, str]:
    path = os.pathsep.join(filter(None, (PACKAGE, os.environ.get("PYTHONPATH"))))
    return dict(lua_programs.environment(c), PYTHONPATH=path, PYTHONUNBUFFERED="1")


def connect(c: Cluster, timeout: float = 60, session_ttl: float = 60, name: str | None = None,
            namespace: str | None = None) -> holdfast.Client:
    """Returns a client in the test's own process."""
    return holdfast.Client(c.addresses(), profile="none", timeout=timeout, session_ttl=session_ttl, name=name,
                           namespace=namespace)


def start(c: Cluster, program: str, **variables: str) -> "subprocess.Popen[str]":
    """The program finds a client in `client`. Its output is unbuffered, and includes stderr."""
    return subprocess.Popen([sys.executable, "-c", PRELUDE + program], env=environment(c) | variables, cwd=c.dir,
                            text=True, errors="replace", stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, preexec_fn=lua_programs.prepare_process)


def run(c: Cluster, program: str, **variables: str) -> str:
    output: str = finish(start(c, program, **variables))
    return output


@contextlib.contextmanager
def raises(kind: type[BaseException], text: str = "") -> Iterator[None]:
    """The block must raise exactly this class, with `text` in its message."""
    try:
        yield
    except kind as error:
        expect(type(error) is kind and text in str(error), "expected %s with %r, got %r", kind.__name__, text, error)
    else:
        expect(False, "expected %s with %r, but nothing was raised", kind.__name__, text)


def await_blocked(c: Cluster, n: int) -> None:
    wait_for(lambda: sum(int(node.info("clients")["blocked_clients"]) for node in c.up()) == n, 20,
             "%d blocked clients" % n)


def waiters(client: holdfast.Client, name: str) -> int:
    return len(holdfast.as_dict(client.read("LOCK", "INFO", name)).get("waiters", []))
