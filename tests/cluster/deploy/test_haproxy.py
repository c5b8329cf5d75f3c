"""Runs HAProxy with deploy/haproxy.cfg, in a private network where the file's ports are free."""
import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from cli import holdfast
from cluster import IMPATIENT, TOP, Cluster, Unavailable, die_with_parent, expect, wait_for
from faults.name_server import NameServer, with_name_server
from faults.network import SplitCluster
from wire import Wire

PORT = 6379
# The nodes keep their clients, so only HAProxy closes connections.
SETTINGS = dict(IMPATIENT, metrics_listen="0.0.0.0:7601", isolation_timeout_s=0)


@contextlib.contextmanager
def haproxy(c: Cluster, ca: str = "", uses_dns: bool = False) -> Iterator[Path]:
    """Yields its log."""
    program = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
    if program is None:
        raise Unavailable("haproxy is not installed")
    text = Path(TOP, "deploy", "haproxy.cfg").read_text().split("    server n%d" % (len(c.nodes) + 1))[0]
    for node in c.nodes:
        text = text.replace(node.name + ":7401", f"{node.name}.test:{node.port}" if uses_dns else node.address())
    if uses_dns:
        text = text.replace("#dns ", "")
    if ca:
        text = text.replace("#default-server check", "default-server check").replace("/etc/holdfast/ca.crt", ca)
    config, log = Path(c.dir, "haproxy.cfg"), Path(c.dir, "haproxy.log")
    config.write_text(text + "    option log-health-checks\n")
    with log.open("wb") as output, subprocess.Popen([program, "-db", "-dW", "-f", config], stdout=output, stderr=output,
                                                    preexec_fn=die_with_parent) as process:
        try:
            wait_for(lambda: all(n.name + " succeeded" in log.read_text() for n in c.nodes), 10, "all checks pass")
            yield log
        finally:
            process.kill()


def subscribe() -> tuple[int, Wire]:
    """Also returns the ID of the node that HAProxy chose."""
    w = Wire(PORT, 30)
    node_id = int(w.call("CLIENT", "INFO").split(b"node=")[1])
    w.call("SUBSCRIBE", "news")
    return node_id, w


def test_only_the_clients_of_a_failed_node_move() -> str:
    seconds = []
    with SplitCluster(**SETTINGS) as c, haproxy(c) as log:
        for fail, repair in ((c.cut, c.mend), (lambda n: n.pause(), lambda n: n.resume())):
            leader, follower = c.wait_leader(), c.followers()[0]
            subscribers = [subscribe() for _ in range(6)]
            began = time.monotonic()
            fail(leader)
            closed = [w.at_eof(60) for node_id, w in subscribers if node_id == leader.id]
            expect(closed and all(closed), "HAProxy closes the failed node's connections: %s", closed)
            subscribers = [s for s in subscribers if s[0] != leader.id] + [subscribe() for _ in closed]
            follower.call("PUBLISH", "news", "x")
            for _, w in subscribers:
                expect(w.reply() == [b"message", b"news", b"x"], "every subscriber is served")
                w.close()
            seconds.append(time.monotonic() - began)
            mark = len(log.read_text())
            repair(leader)
            wait_for(lambda: leader.name + " is UP" in log.read_text()[mark:], 20, "the node is back in rotation")
    return "served again %.1f s after a partition, %.1f s after a freeze" % tuple(seconds)


def test_checks_work_over_https() -> None:
    with SplitCluster(**SETTINGS) as c:
        holdfast(c, "cert", "authority", "certs")
        for node in c.nodes:
            holdfast(c, "cert", "node", "certs", node.id, node.host)
            node.kill()
        for node in c.nodes:
            stem = "%s/certs/node-%d" % (c.dir, node.id)
            node.start(tls_cert_file=stem + ".crt", tls_key_file=stem + ".key", metrics_tls="yes")
        c.wait_ready()
        with haproxy(c, c.dir + "/certs/ca.crt"), Wire(PORT) as w:
            expect(w.call("SET", "k", "v") == "OK", "a client is served")


@with_name_server
def test_a_node_moves_to_another_address(dns: NameServer) -> None:
    def reads() -> bool:
        with Wire(PORT) as w:
            return w.call("GET", "k") == b"v"

    dns.records = {"n1.test": ["127.0.0.1"]}
    with Cluster(1, **SETTINGS) as c, haproxy(c, uses_dns=True):
        node = c.nodes[0]
        node.call("SET", "k", "v")
        node.kill()
        node.host = "127.0.0.2"
        node.start()
        dns.records = {"n1.test": [node.host]}
        wait_for(reads, 20, "HAProxy to use the new address")
