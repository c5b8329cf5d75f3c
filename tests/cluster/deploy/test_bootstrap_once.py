"""Nodes that start without their volumes do not create a second cluster."""
import contextlib
import os
import re
import socket
import time

from certs import run
from cli import holdfast
from cluster import Cluster, Node, expect, wait_for
from hosts.machines import Machines
from recordings import unpack
from recovery import kill_all

EXIT_DATA_DIR, EXIT_LISTEN = 2, 3
REFUSED, INPUT = 5, 8
UNMOUNT = "mv /var/lib/holdfast /var/lib/volume; install -d -o holdfast /var/lib/holdfast"
MOUNT = "rm -r /var/lib/holdfast; mv /var/lib/volume /var/lib/holdfast"


class Reachable(Cluster):
    """Its nodes have the default for allow_bootstrap, and advertise an address on which no test connects."""
    allows_bootstrap = False
    base_settings = dict(Cluster.base_settings, advertise="n1:7401")


def expect_refusal(node: Node, says: str = "volume mounted") -> str:
    """Returns the command that the refusal names."""
    command = run(*node.arguments(), "--check", status=1, says=says).partition("run: ")[2]
    run(*node.arguments(), status=EXIT_DATA_DIR, says=says)
    expect(not os.path.exists(node.dir + "/meta"), "%s has bootstrapped", node)
    return command


def test_nodes_without_their_volumes_exit() -> None:
    with contextlib.closing(Reachable()) as c:
        for n in c.nodes:
            n.dir += " it's"
            run("sh", "-ec", expect_refusal(n))
            run(*n.arguments(), "--check")
        c.start().wait_ready().call("SET", "k", "v")
        expect(not any(os.path.exists(n.dir + "/bootstrap") for n in c.nodes), "a permit is left")
        for n in c.nodes:  # While two, one and no other nodes run.
            n.kill()
            os.rename(n.dir, n.dir + ".volume")
            expect_refusal(n)
        for n in c.nodes:
            n.dir += ".volume"
        expect(c.start().wait_ready().call("GET", "k") == b"v", "the data is gone")


def test_a_permit_that_a_volume_has_hidden_expires() -> None:
    with contextlib.closing(Reachable(1)) as c:
        node, = c.nodes
        run("sh", "-ec", expect_refusal(node))
        os.utime(node.dir + "/bootstrap", (time.time() - 25 * 3600,) * 2)
        run("sh", "-ec", expect_refusal(node, "older than 24 hours"))
        c.start()


def test_a_first_start_that_fails_can_be_repeated() -> None:
    with contextlib.closing(Reachable(1)) as c:
        node, = c.nodes
        run("sh", "-ec", expect_refusal(node))
        for port in node.peer_port, node.port:
            with socket.create_server((node.host, port)):
                run(*node.arguments(), status=EXIT_LISTEN)
        expect(c.start().wait_ready().call("SET", "k", "v") == "OK", "the node does not serve")


def test_a_setup_node_on_loopback_bootstraps_once() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster 127.0.0.1")
        m.on("n1", "holdfast setup install cluster/127*.bundle; holdfast setup stop; " + UNMOUNT)
        m.on("n1", "timeout 60 holdfastd --config /etc/holdfast/holdfast.conf", EXIT_DATA_DIR, "volume mounted")


def test_the_check_of_the_packaged_file_predicts_the_refusal() -> None:
    with Machines("n1") as m:
        check = "HOLDFAST_ADVERTISE=n1:7401 holdfastd --config /etc/holdfast/holdfast.conf --check"
        said = m.on("n1", check, 1, "touch /var/lib/holdfast/bootstrap")
        m.on("n1", re.search("run: (.*)", said)[1] + "; " + check)


def test_a_setup_node_bootstraps_once() -> None:
    with Machines("n1") as m:
        m.run("holdfast setup create cluster n1")
        m.on("n1", "holdfast setup install cluster/n1.bundle; holdfast set k kept; holdfast setup stop")
        m.on("n1", "test ! -e /var/lib/holdfast/bootstrap")
        m.on("n1", UNMOUNT)
        m.on("n1", "holdfast setup start", INPUT, "volume mounted")
        m.on("n1", "timeout 60 holdfastd --config /etc/holdfast/holdfast.conf", EXIT_DATA_DIR, "volume mounted")
        m.on("n1", "holdfast setup install --force cluster/n1.bundle", REFUSED, "volume is mounted")
        m.on("n1", MOUNT + "; holdfast setup start; holdfast get k", says="kept")


def test_a_node_that_0_3_installed_is_protected_from_a_recording() -> None:
    with Machines("n1") as m:
        unpack("0.3", "setup", m.shared)
        m.on("n1", "holdfast setup start --into $PWD/node")
        m.on("n1", "holdfast setup stop --into $PWD/node; rm -r node/data")
        m.on("n1", "holdfast setup start --into $PWD/node", INPUT, "volume mounted")


def test_auto_join_does_not_bootstrap_without_allow_bootstrap() -> None:
    with Cluster() as c:
        kill_all(c)
        for n in c.nodes:
            n.start(data_dir=n.dir + ".empty", node_id=None, auto_join="yes", join=c.addresses(),
                    join_token="t" * 32, allow_bootstrap="no")
        wait_for(lambda: any("volume mounted" in n.log_text() for n in c.nodes), 20, "the error")
        for n in c.nodes:
            n.kill()
        expect(not any(os.path.exists(n.dir + ".empty/meta") for n in c.nodes), "a node has bootstrapped")


def test_status_does_not_side_with_an_empty_majority() -> None:
    with Cluster() as c:
        first, *empty = c.nodes
        first.call("SET", "k", "v")
        c.wait_same_state()
        kill_all(c)
        for n in empty:
            n.start(data_dir=n.dir + ".empty")
        wait_for(lambda: all(n.info()["cluster_identity"] for n in empty), 20, "the second cluster")
        first.start()
        wait_for(lambda: all("other_cluster_1" in n.info() for n in empty) and first.info(), 20, "the handshakes")
        for nodes in (c.addresses(), empty[0].address(), first.address()):
            said = holdfast(c, "--nodes", nodes, "status", status=None, says="keep every data directory")
            expect("stop the" not in said and "-lost" not in said, "status: %s", said)
