"""Which node of which cluster a directory holds: that is settled once, whatever the settings say of the members later."""
import signal
import subprocess

from cluster import HOLDFAST, Cluster, expect, free_ports, wait_for

EXIT_USAGE, EXIT_DATA_DIR = 1, 2


def stop(c):
    for n in c.up():
        expect(n.kill(signal.SIGTERM) == 0, "%s did not end in order", n)


def refused(node, status, words, **settings):
    node.start(**settings)
    code = node.wait_exit()
    expect(code == status, "it ended with %s", code)
    expect(words in node.log_text(), "it does not say: %s", words)


def test_a_single_node_grows():
    """It was begun without an address for others; it gets one, and others join."""
    with Cluster(1) as c:
        first = c.nodes[0]
        first.kill(signal.SIGTERM)
        alone = dict(members=None, node_id=None)
        first.start(data_dir=first.dir + ".data", peer_listen="127.0.0.1:%d" % free_ports(1)[0], **alone)
        c.wait_ready()
        first.call("SET", "k", "v")
        first.kill(signal.SIGTERM)
        first.start(data_dir=first.dir + ".data", **alone)
        c.wait_ready()
        expect(first.call("GET", "k") == b"v", "its data")
        found = "the peer address of this node was updated to %s" % first.peer_address()
        wait_for(lambda: found in first.log_text(), 10, found)
        second = c.newcomer(2).join(first)
        wait_for(lambda: second.info()["role"] == "follower" and second.call("GET", "k") == b"v", 20, "the second node has joined")


def test_members_are_corrected():
    """All nodes have other addresses than before: they find each other by the settings, and say what makes it last."""
    with Cluster() as c:
        c.nodes[0].call("SET", "k", "v")
        stop(c)
        for n, port in zip(c.nodes, free_ports(3)):
            n.peer_port = port
        for n in c.nodes:
            n.start()
        c.wait_ready()
        expect(c.nodes[0].call("GET", "k") == b"v", "their data")
        for n in c.nodes:
            command = ["member", "update-address", str(n.id), n.peer_address()]
            words = "run 'holdfast %s'" % " ".join(command)
            wait_for(lambda: any(words in o.log_text() for o in c.nodes), 10, words)
            done = subprocess.run([HOLDFAST, "-n", c.addresses(), "-t", "30", *command], capture_output=True, text=True)
            expect(done.returncode == 0, "%s: %s", command, done.stderr)
            c.wait_ready()
        stop(c)
        for n in c.nodes:
            n.start(members=",".join("%d=127.0.0.1:%d" % (o.id, port) for o, port in zip(c.nodes, free_ports(3))))
        c.wait_ready()


def test_the_directory_knows_who_and_where():
    """Who has joined is started again with no word of itself, and then with the first members' settings."""
    with Cluster(1) as c:
        second = c.newcomer(2).join(c.nodes[0])
        wait_for(lambda: "voter=1" in second.info().get("member_2", ""), 20, "the second node to vote")
        for settings in (dict(members=None), dict(members="1=%s,2=%s" % (c.nodes[0].peer_address(), second.peer_address()))):
            second.kill(signal.SIGTERM)
            second.start(node_id=None, peer_listen=None, **settings)
            c.wait_ready()


def test_one_of_two_moves():
    """It says where it is, so the other finds it, and the move can be made to last."""
    with Cluster(2) as c:
        c.nodes[0].call("SET", "k", "v")
        old = c.members()
        moved = c.nodes[1]
        moved.kill(signal.SIGTERM)
        moved.peer_port = free_ports(1)[0]
        moved.start()
        expect(old != c.members(), "it has the same address")
        c.wait_ready()
        command = [HOLDFAST, "-n", c.addresses(), "member", "update-address", "2", moved.peer_address()]
        done = subprocess.run(command, capture_output=True, text=True)
        expect(done.returncode == 0, "%s", done.stderr)
        c.wait_ready()
        expect(moved.peer_address() in done.stdout, "the address is another: %s", done.stdout)


def test_who_is_who():
    """Settings that do not fit the directory are told apart, in words."""
    with Cluster() as c:
        node = c.nodes[0]
        stop(c)
        refused(node, EXIT_USAGE, "node_id is missing: members names 3 nodes", node_id=None, peer_listen=None, data_dir=node.dir + ".new")
        refused(node, EXIT_DATA_DIR, "the data directory belongs to node 1, but node_id is 2", node_id=2, peer_listen=None)
        refused(node, EXIT_DATA_DIR, "belongs to cluster 'holdfast', but cluster_name is 'other'", cluster_name="other")
        members = c.members() + ",4=127.0.0.1:%d" % free_ports(1)[0]
        refused(node, EXIT_DATA_DIR, "lists node 4, which was never a member of this cluster", members=members)
        for n in c.nodes:  # Each finds itself in members.
            n.start(node_id=None)
        c.wait_ready()
