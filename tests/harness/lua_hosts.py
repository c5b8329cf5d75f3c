"""lua_hosts.py - starts a Lua host that uses the bridge, and looks at its sessions and locks."""
import subprocess
from typing import Any

import lua_programs as lua
from cluster import Cluster, wait_for
from job_shell import pairs
from lua_runtimes import GOPHER, Runtime

PATIENT = dict(HOLDFAST_TIMEOUT="60")


def start(c: Cluster, *arguments: str, runtime: Runtime = GOPHER, **variables: str) -> "subprocess.Popen[str]":
    environment = {**runtime.environment(c.addresses()), **PATIENT, **variables}
    return subprocess.Popen([runtime.interpreter(), *arguments], env=environment, cwd=c.dir, text=True,
                            errors="replace", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            preexec_fn=lua.prepare_process)


def proceed(host: "subprocess.Popen[str]") -> None:
    assert host.stdin
    host.stdin.write("\n")
    host.stdin.flush()


def sessions(c: Cluster) -> list[dict[bytes, Any]]:
    return [pairs(session) for session in c.nodes[0].call("SESSION", "LIST")]


def holders(c: Cluster, name: str) -> Any:
    return pairs(c.nodes[0].call("LOCK", "INFO", name) or []).get(b"holders", [])


def waiters(c: Cluster, name: str) -> Any:
    return pairs(c.nodes[0].call("LOCK", "INFO", name) or []).get(b"waiters", [])


def await_lock(c: Cluster, name: str, n_holders: int, n_waiters: int = 0) -> None:
    wait_for(lambda: (len(holders(c, name)), len(waiters(c, name))) == (n_holders, n_waiters), 20,
             "%d holders and %d waiters of %s" % (n_holders, n_waiters, name))


def hold(c: Cluster, name: str) -> Any:
    """Returns the new session that holds the lock."""
    session = c.nodes[0].call("SESSION", "OPEN", "TTL", 600000, "NAME", "test")
    c.nodes[0].call("LOCK", "ACQUIRE", name, session)
    return session
