"""The members change while the cluster serves."""
import os
import shutil
import signal
import time

from cluster import Cluster, expect, wait_for
from load import Load
from members import insist, voters, wait_voters

EXIT_DATA_DIR, EXIT_EXPELLED = 2, 6


def test_a_node_joins():
    """By any member: it catches up, becomes a voter, keeps all through a restart without --join."""
    with Cluster() as c:
        c.nodes[0].call("SET", "k", "v")
        new = c.newcomer(4).join(c.followers()[0])
        wait_voters(c, [1, 2, 3, 4])
        wait_for(lambda: new.call("GET", "k") == b"v", 10, "a read by the new node")
        expect(new.call("SET", "k", "w") == "OK", "a write by the new node")
        expect(new.kill(signal.SIGTERM) == 0, "an orderly end")
        new.start()
        wait_for(lambda: new.call("GET", "k") == b"w", 15, "a read after a restart")
        wait_voters(c, [1, 2, 3, 4])


def test_who_has_no_directory_does_not_join():
    with Cluster(1) as c:
        node = c.newcomer(2).join(c.nodes[0], data_dir="/proc/none")
        expect(node.wait_exit() == EXIT_DATA_DIR, "it ended otherwise: %s", node.log_text())
        expect(len(c.nodes[0].call("MEMBER", "LIST")) == 1, "a node that could not start was taken in")
        fresh = os.path.join(c.dir, "fresh")
        node.join(c.nodes[0], data_dir=fresh)
        wait_for(lambda: node.info()["leader_id"] == "1", 10, "the new node")
        expect(os.stat(fresh).st_mode & 0o777 == 0o700, "others may look into its directory")


def test_a_learner_stays_one():
    with Cluster() as c:
        new = c.newcomer(4).join(c.nodes[0], learner="yes")
        wait_for(lambda: new.call("SET", "k", "v") == "OK", 15, "a write by the learner")
        expect(voters(c.nodes[0]) == [1, 2, 3], "a learner became a voter by itself")
        insist(c, "PROMOTE", 4)
        wait_voters(c, [1, 2, 3, 4])
        insist(c, "DEMOTE", 4)
        wait_voters(c, [1, 2, 3])
        new.kill()
        new.start()
        wait_for(lambda: new.call("GET", "k") == b"v", 15, "a read by the learner")
        expect(voters(c.nodes[0]) == [1, 2, 3], "a demoted node took its vote back")


def test_a_removed_node_ends():
    """Told, when it runs; and when it was down, as soon as it comes back. The leader hands over first."""
    with Cluster() as c:
        leader = c.wait_leader()
        insist(c, "REMOVE", leader.id)
        expect(leader.wait_exit() == EXIT_EXPELLED, "the removed leader ended otherwise")
        expect("was removed from the cluster" in leader.log_text(), "its log does not say so")
        expect(c.wait_leader().call("SET", "k", "v") == "OK", "the two that are left")
        leader.start()
        expect(leader.wait_exit() == EXIT_EXPELLED, "it came back")
        shutil.rmtree(leader.dir)
        leader.start()
        expect(leader.wait_exit() == EXIT_EXPELLED, "it came back as if the cluster were to begin")


def grow_and_shrink(c, load):
    """3 -> 5 -> 3; the nodes that are left."""
    fourth = c.newcomer(4).join(c.nodes[0])
    wait_voters(c, [1, 2, 3, 4])
    fifth = c.newcomer(5).join(fourth)
    wait_voters(c, [1, 2, 3, 4, 5])
    fifth.kill()
    fifth.start()
    dead = c.wait_leader()
    dead.kill()
    insist(c, "REMOVE", dead.id)
    leaves = c.wait_leader()
    insist(c, "REMOVE", leaves.id)
    expect(leaves.wait_exit() == EXIT_EXPELLED, "%s was removed", leaves)
    left = [n for n in c.nodes if n.process is not None]
    wait_voters(c, [n.id for n in left])
    load.wait_going_on([n for n in left if n in c.founders], time.monotonic())
    return left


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


def test_three_five_three_under_load():
    """Two nodes join, one of them is killed, the leader is killed and removed, the next leader is removed. All the time
    clients count: nothing acknowledged is lost, nothing is counted twice."""
    with Cluster() as c:
        with Load(c.nodes, per_node=2) as load:
            load.wait_done(20)
            left = grow_and_shrink(c, load)
            load.stop()
        expect(len(left) == 3, "members left: %s", left)
        final = wait_for(lambda: int(left[-1].call("GET", "counter")), 15, "the counter")
        done, unknown = load.check(final)
    return "%d increments, %d of unknown outcome" % (done, unknown)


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
