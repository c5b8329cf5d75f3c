"""How often a short process waits for a node. A proxy records the requests, so no test measures time."""
import contextlib
import itertools
import re
import select
import socket
import socketserver
import subprocess
import threading
import time
from collections.abc import Iterator

import python_programs
from cluster import HOLDFAST, PATIENCE, Cluster, Node, expect, wait_for
from faults.distance import lua, python, shell
from job_shell import same
from logins import PASSWORD, LockedCluster

COMMAND = re.compile(rb"\$\d+\r\n(SESSION\r\n\$\d+\r\n\w+|LOCK\r\n\$\d+\r\n\w+|AUTH|MEMBER|INCRBY|VINCR)\r\n")
CLOSE, OPENING = "SESSION CLOSE", ["MEMBER", "SESSION OPEN"]
INCREMENTS = {"Lua": lua("state.increment('n')"), "Lua with the bridge": lua("state.increment('n')", "bridge"),
              "Lua with os.exit": lua("state.increment('n') os.exit(0)"), "Python": python("client.increment('n')"),
              "Python with close": python("client.increment('n')\nclient.close()")}


class Recorder(socketserver.BaseRequestHandler):
    """Rejects the first SESSION CLOSE of each session. A client that waits then retries."""

    def handle(self) -> None:
        server, is_first = self.server, next(self.server.n_connections) == 0
        with socket.create_connection(server.target) as node, contextlib.suppress(ConnectionError):
            while data := (source := select.select([self.request, node], [], [])[0][0]).recv(1 << 16):
                names = [b" ".join(found.split()[::2]).decode() for found in COMMAND.findall(data)]
                if source is self.request and is_first:
                    server.writes.append(names)
                    time.sleep(server.delays.pop(0) if server.delays else 0)
                if closed := set(re.findall(rb"CLOSE\r\n\$\d+\r\n(\d+)", data)) - server.closed:
                    server.closed |= closed
                    self.request.sendall(b"-TRYAGAIN not now\r\n" * len(names))
                else:
                    (node if source is self.request else self.request).sendall(data)


@contextlib.contextmanager
def recording(node: Node, delays: tuple[float, ...] = ()) -> Iterator[tuple[str, list[list[str]]]]:
    """Yields a list of nodes, and the commands in each write to the first connection. `delays` hold up those writes.

    The second node is silent. With only one node, a client would not retry a close."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Recorder) as server, \
            socket.create_server(("127.0.0.1", 0)) as silent:
        server.target, server.delays, server.closed = (node.host, node.port), list(delays), set()
        server.writes, server.n_connections = [], itertools.count()
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]},127.0.0.1:{silent.getsockname()[1]}", server.writes
        finally:
            server.shutdown()


def run(c: Cluster, command: list[str], nodes: str, **variables: str) -> None:
    variables |= dict(HOLDFAST_NODES=nodes, HOLDFAST_TIMEOUT="60", HOLDFAST_PROGRAM=HOLDFAST)
    variables = python_programs.environment(c) | variables
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=60 * PATIENCE, check=False)
    expect(done.returncode == 0, "%s exited with %d: %s", command, done.returncode, done.stderr)


def writes_of(c: Cluster, command: list[str], delays: tuple[float, ...] = (), **variables: str) -> list[list[str]]:
    with recording(c.nodes[0], delays) as (nodes, writes):
        run(c, command, nodes, **variables)
    return writes


def test_the_shell_opens_a_session_only_to_write(node):
    same(writes_of(node, shell("incr", "n")), [OPENING, ["INCRBY"], [CLOSE]])
    same(sum(writes_of(node, shell("get", "n")), []), ["MEMBER"])


def test_one_increment_opens_its_session_in_the_handshake_and_does_not_wait_for_the_close(node):
    for name, command in INCREMENTS.items():
        same((name, writes_of(node, command)), (name, [OPENING, ["VINCR"], [CLOSE]]))


def test_a_password_adds_no_round_trip():
    with LockedCluster(1) as c:
        for command in (INCREMENTS["Lua"], INCREMENTS["Python"]):
            same(writes_of(c, command, HOLDFAST_PASSWORD=PASSWORD), [["AUTH", *OPENING], ["VINCR"], [CLOSE]])


def test_a_distant_lock_is_requested_and_released_and_nothing_more(node):
    writes = writes_of(node, shell("lock", "l", "--", "true"), delays=(0.5, 0.06))
    same(writes, [OPENING, ["LOCK REQUEST"], ["LOCK RELEASE"], [CLOSE]])


def test_a_process_that_holds_something_waits_for_the_close(node):
    for command in (lua("state.lock('l')"), lua("state.set('k', 1, { ephemeral = true })"),
                    python("lock = client.hold('l')"), python("client.set('k', 1, ephemeral=True)"),
                    shell("ephemeral", "k", 1, "--", "true")):
        writes_of(node, command)
        same((command, node.call("LOCK", "LIST"), node.call("EXISTS", "k")), (command, [], 0))


def test_a_worker_leaves_no_session(node):
    for command in (lua("state.queue('q').put(1) state.queue('q').work(print, { until_empty = true })"),
                    python("client.queue('q').put(1); client.queue('q').work(print, until_empty=True)")):
        writes_of(node, command)
        same((command, node.call("SESSION", "LIST")), (command, []))


def test_a_lock_whose_command_fails_leaves_no_session(node):
    writes_of(node, ["sh", "-c", '! "$@"', "sh", *shell("lock", "l", "--", "false")])
    same(node.call("SESSION", "LIST"), [])


def test_a_close_is_applied_although_its_sender_is_gone(node):
    """The node's clock is stopped, so no session expires."""
    for command in (*INCREMENTS.values(), shell("lock", "l", "--", "true")):
        run(node, command, node.addresses())
    wait_for(lambda: node.call("SESSION", "LIST") == [], 20, "the sessions to end")


def test_a_short_process_stays_at_a_follower_and_a_long_one_moves_to_the_leader():
    def n_writes() -> int:
        stats = leader.call("INFO", "commandstats")
        return sum(map(int, re.findall(rb"cmdstat_(?:once|incrby):calls=(\d+)", stats)))

    def stays(command: list[str]) -> bool:
        before = n_writes()
        run(c, command, nodes)
        return n_writes() == before

    with Cluster(3) as c:
        leader = c.wait_leader()
        nodes = ",".join(node.address() for node in (*c.followers(), leader))
        for command in (shell("incr", "n"), INCREMENTS["Lua"], INCREMENTS["Python"]):
            # On a busy machine, the client may find the follower slow.
            wait_for(lambda command=command: stays(command), 20, f"{command} to stay at the follower")
        with python_programs.holdfast.Client(nodes, profile="none", timeout=60) as client:
            before = n_writes()
            wait_for(lambda: client.increment("n") and n_writes() > before, 20, "a write at the leader")
