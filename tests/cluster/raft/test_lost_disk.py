"""A data directory that is copied. tests/transcripts/cluster/lost_disks.txt has the lost ones."""
import os
import shutil

from cluster import Cluster, Node, expect, free_ports, wait_for
from recovery import restart


def test_a_copy_of_a_running_node_is_refused():
    """It is told, and the node it was made of stays, and starts again as ever."""
    with Cluster() as c:
        node = c.followers()[0]
        expect(c.wait_leader().call("SET", "k", "v") == "OK", "a write")
        c.wait_same_state()
        port, peer_port = free_ports(2)
        copy = Node(c, node.id, port, node.peer_port, name="copy")
        copy.peer_listen = "127.0.0.1:%d" % peer_port
        node.pause()  # Its runs come and go.
        os.waitpid(node.process.pid, os.WUNTRACED)
        shutil.copytree(node.dir, copy.dir, ignore=shutil.ignore_patterns("spare*", "lock"))
        node.resume()
        c.nodes.append(copy)
        copy.start()
        wait_for(lambda: "is already connected from 127.0.0.1" in copy.log_text(), 10, "the copy to be told")
        for n in c.nodes:
            if n is not copy:
                expect(n.alive() and n.call("GET", "k") == b"v", "%s has ended", n)
        copy.kill()
        c.nodes.remove(copy)
        restart(node)
