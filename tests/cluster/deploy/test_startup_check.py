"""`holdfastd --check` rejects what startup rejects, says what it has checked, and leaves a running node alone."""
import contextlib
import os
import pathlib
import socket

from certs import TlsCluster, run
from cluster import HOLDFASTD, Cluster, Unavailable, expect, free_ports

SERVICE_USER = 4321


def test_it_says_what_it_has_checked():
    with contextlib.closing(Cluster(1)) as c:
        run(HOLDFASTD, "--check", status=1, says="no settings to check")
        settings = pathlib.Path(c.dir, "node.conf")
        settings.write_text("listen = 127.0.0.1:%d\npeer_listen = 127.0.0.1:%d\n" % tuple(free_ports(2)))
        said = run(HOLDFASTD, "--check", HOLDFAST_CONFIG=str(settings), HOLDFAST_MAX_CLIENTS="9")
        expect(str(settings) in said and "1 from variables" in said and "not checked; add --data-dir" in said, "%s", said)
        run(*c.nodes[0].arguments(), "--check", says="none; add --config FILE")
        run(*c.nodes[0].arguments(listen="192.0.2.1:1", requirepass="p", allow_bootstrap="yes"), "--check", says="would wait for the address 192.0.2.1:1")
        expect(os.listdir(c.dir) == ["node.conf"], "the check has created files: %s", os.listdir(c.dir))


def test_it_rejects_what_startup_rejects():
    with contextlib.closing(TlsCluster(3)) as c, socket.create_server(("127.0.0.1", free_ports(1)[0])) as other:
        node, taken = c.nodes[0], "127.0.0.1:%d" % other.getsockname()[1]
        cases = [
            (dict(log_file=c.dir + "/missing/log"), "log_file: cannot open"),
            (dict(audit_file=c.dir), "audit_file: cannot open"),
            (dict(data_dir=c.authority.ca), "data_dir: cannot write"),
            (dict(data_dir=c.authority.ca + "/below"), "data_dir: cannot write"),
            (dict(learner="yes"), "require join"),
            (dict(replace=2), "require join"),
            (dict(node_id=None, peer_listen=None), "node_id"),
            (dict(c.authority.settings(c.nodes[1].stem), peer_tls="require", node_id=None, members=None), "issued for node 2"),
            (dict(metrics_listen=node.address()), "overlap"),
            (dict(tls_listen="localhost:%d" % node.peer_port, peer_listen="localhost:%d" % node.peer_port), "overlap"),
            (dict(tls_listen="192.0.2.1:1", requirepass="p"), "tls_listen: cannot listen"),
            (dict(listen=taken), "already in use"),
        ]
        for number, (settings, says) in enumerate(cases):
            arguments = node.arguments(**dict(dict(data_dir="%s/%d" % (c.dir, number)), **settings))
            run(*arguments, "--check", status=1, says=says)
            expect("serves clients" not in run(*arguments, status=None), "startup accepts %s", settings)


def test_it_reads_the_directory_of_a_running_node():
    with Cluster(1) as c:
        node = c.nodes[0]
        start = node.info()["start"]
        run(*node.arguments(), "--check", says=node.dir)
        run(*node.arguments(learner="yes"), "--check")
        run(*node.arguments(listen="192.0.2.1:1", requirepass="p"), "--check", status=1, says="cannot listen on 192.0.2.1:1")
        run(*node.arguments(cluster_name="other"), "--check", status=1, says="belongs to cluster 'holdfast'")
        run(*node.arguments(node_id=2, members=None), "--check", status=1, says="belongs to node 1")
        expect(node.call("SET", "k", 1) == "OK" and node.info()["start"] == start, "the node was disturbed")
        node.kill()
        pathlib.Path(node.dir, "meta").write_bytes(b"x")
        run(*node.arguments(), "--check", status=1, says="corrupt")


def test_as_root_it_checks_the_access_of_the_service_user():
    if os.geteuid() != 0:
        raise Unavailable("only root can check for another user")
    with TlsCluster(1) as c:
        node, key = c.nodes[0], c.nodes[0].stem + ".key"
        for path in (c.dir, c.authority.dir, node.dir, *pathlib.Path(node.dir).iterdir()):
            os.chown(path, SERVICE_USER, SERVICE_USER)
        run(*node.arguments(), "--check", status=1, says="tls_key_file: cannot read " + key)
        os.chown(key, SERVICE_USER, SERVICE_USER)
        run(*node.arguments(), "--check", says="checked as user")
        os.chown(node.dir + "/state.db", 0, 0)
        run(*node.arguments(), "--check", status=1, says="cannot write to %s/state.db" % node.dir)
