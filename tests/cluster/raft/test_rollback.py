"""Two of three nodes are reverted to copies of their disks."""
import shutil
import signal

import cli
from cluster import Cluster, expect


def test_recover_reports_the_writes_of_the_other_history():
    with Cluster() as c:
        c.wait_ready().call("SET", "k", "old")
        true_node, *reverted = c.nodes
        for node in reverted:
            node.pause()
            shutil.copytree(node.dir, node.dir + ".old", ignore=shutil.ignore_patterns("spare*", "lock"))
            node.resume()
        for _ in range(20):
            c.wait_ready().call("SET", "k", "true")
        true_node.kill(signal.SIGTERM)
        for node in reverted:
            node.kill()
        for node in reverted:
            shutil.rmtree(node.dir)
            shutil.move(node.dir + ".old", node.dir)
            node.start()
        for _ in range(30):
            c.wait_leader().call("SET", "k", "other")
        true_node.start()
        expect(true_node.wait_exit() == 2 and "history conflict" in true_node.log_text(), "%s", true_node.log_text())
        for node in reverted:
            node.kill()
        cli.holdfast(c, "recover", "plan", *(node.dir for node in c.nodes), status=5,
                     says="the acknowledged writes that only")
        cli.holdfast(c, "recover", "plan", true_node.dir)
