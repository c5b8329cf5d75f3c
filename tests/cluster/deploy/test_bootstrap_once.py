"""Nodes that start without their volumes do not create a second cluster."""
import os

from cli import holdfast
from cluster import Cluster, expect, wait_for
from hosts.machines import Machines
from recordings import unpack
from recovery import kill_all

EXIT_DATA_DIR = 2
REFUSED, INPUT = 5, 8
UNMOUNT = "mv /var/lib/holdfast /var/lib/volume; install -d -o holdfast /var/lib/holdfast"
MOUNT = "rm -r /var/lib/holdfast; mv /var/lib/volume /var/lib/holdfast"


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
