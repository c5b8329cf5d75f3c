"""The files and signals of a node that joins."""
import os
import signal

from cluster import Cluster, expect, wait_for
from members import insist

EXIT_DATA_DIR, EXIT_EXPELLED = 2, 6


def test_who_has_no_directory_does_not_join():
    with Cluster(1) as c:
        node = c.newcomer(2).join(c.nodes[0], data_dir="/proc/none")
        expect(node.wait_exit() == EXIT_DATA_DIR, "it ended otherwise: %s", node.log_text())
        expect(len(c.nodes[0].call("MEMBER", "LIST")) == 1, "a node that could not start was taken in")
        fresh = os.path.join(c.dir, "fresh")
        node.join(c.nodes[0], data_dir=fresh)
        wait_for(lambda: node.info()["leader_id"] == "1", 10, "the new node")
        expect(os.stat(fresh).st_mode & 0o777 == 0o700, "others may look into its directory")


def test_a_node_removed_before_it_came_ends():
    """It was taken in, and has never seen a list with itself in it: it knows from which one on it ought to be there."""
    with Cluster() as c:
        node = c.newcomer(4)
        token = c.nodes[0].call("MEMBER", "TOKEN").decode()
        taken_in = c.nodes[0].call("MEMBER", "JOIN", token, node.peer_address())
        os.makedirs(node.dir)
        with open(os.path.join(node.dir, "join"), "wb") as f:
            f.write(taken_in)
        insist(c, "REMOVE", 4)
        node.start()
        expect(node.wait_exit(20) == EXIT_EXPELLED, "the removed node ended otherwise: %s", node.log_text()[-300:])
        expect("was removed from the cluster" in node.log_text(), "its log does not say so")


def test_signals_while_it_waits_to_join():
    """Nobody can take it in now. HUP is about the log file, and TERM ends it at once; what it has are its own user's files."""
    with Cluster() as c:
        asked, token = c.wait_leader(), c.wait_leader().call("MEMBER", "TOKEN").decode()
        for node in c.followers():
            node.kill()
        new = c.newcomer(4)
        new.start(join=asked.address(), join_token=token)
        wait_for(lambda: "joining the cluster through" in new.log_text(), 10, "it to ask")
        new.process.send_signal(signal.SIGHUP)
        code = new.kill(signal.SIGTERM)
        expect(code == 0, "TERM ended it with %s", code)
        asked.kill()  # A running node may delete a file between the listing and stat().
        modes = {name: os.stat(os.path.join(c.nodes[0].dir, name)).st_mode & 0o777 for name in os.listdir(c.nodes[0].dir)}
        expect(set(modes.values()) == {0o600}, "others may read: %s", modes)
