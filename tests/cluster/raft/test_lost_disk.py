"""A node that lost its disk, or got an older one back, must not take part under its old id: it has forgotten what it voted
for and what it acknowledged."""
import os
import shutil
import signal

from cluster import Cluster, Node, expect, free_ports, wait_for

EXIT_EXPELLED = 6


def empty(node):
    shutil.rmtree(node.dir)


def test_emptied_directory_is_refused():
    """The others go on, and the refused node says why and what to do."""
    with Cluster() as c:
        node = c.followers()[0]
        node.call("SET", "k", "v")
        c.wait_same_state()
        node.kill()
        empty(node)
        node.start()
        code = node.wait_exit()
        expect(code == EXIT_EXPELLED, "a node with an emptied directory ended with %s", code)
        text = node.log_text()
        expect("disk was lost" in text and "--replace %d" % node.id in text, "it does not say what to do: %s", text[-400:])
        for n in c.up():
            expect(n.call("GET", "k") == b"v", "the others")
        expect(c.wait_leader().call("SET", "k", "w") == "OK", "the others stood still")


def test_emptied_directory_makes_no_majority():
    """An acknowledged write is on the leader and on one follower. That follower loses its disk, the leader dies: what is
    left of the majority is one disk that never saw the write, and it may not be made up with the empty one."""
    with Cluster() as c:
        leader = c.wait_leader()
        empty_one, behind = [n for n in c.nodes if n is not leader]
        behind.pause()
        expect(leader.call("SET", "k", "acknowledged") == "OK", "a write on two of three")
        empty_one.kill()
        leader.kill()
        empty(empty_one)
        behind.resume()
        empty_one.start()
        code = empty_one.wait_exit()
        expect(code == EXIT_EXPELLED, "the emptied node ended with %s", code)
        expect(behind.info()["role"] != "leader", "a majority was made of one disk and an empty one")
        leader.start()
        wait_for(lambda: behind.call("GET", "k") == b"acknowledged", 15, "the acknowledged write")


def test_emptied_directory_is_refused_by_who_never_met_it():
    """One node has forgotten the others, as one that joined while the emptied one was away never met it: it is told by those
    who have."""
    with Cluster() as c:
        leader = c.wait_leader()
        forgetful, emptied = [n for n in c.nodes if n is not leader]
        emptied.kill()
        forgetful.kill(signal.SIGTERM)
        known = os.path.join(forgetful.dir, "known")
        both = os.path.getsize(known)
        os.remove(known)
        forgetful.start()
        wait_for(lambda: os.path.exists(known) and os.path.getsize(known) == both, 10, "it knows both others again")
        leader.kill()
        empty(emptied)
        emptied.start()
        expect(emptied.wait_exit() == EXIT_EXPELLED, "it was let in")


def test_older_directory_is_refused():
    """A copy of the directory put back after the node had gone on."""
    with Cluster() as c:
        node = c.followers()[0]
        node.call("SET", "k", "1")
        expect(node.kill(signal.SIGTERM) == 0, "an orderly end")
        copy = node.dir + ".old"
        shutil.copytree(node.dir, copy)
        for value in ("2", "3"):
            node.start()
            c.wait_ready()
            node.call("SET", "k", value)
            c.wait_same_state()
            node.kill(signal.SIGTERM)
        empty(node)
        os.rename(copy, node.dir)
        node.start()
        code = node.wait_exit()
        expect(code == EXIT_EXPELLED, "a node with an older directory ended with %s", code)
        expect("older copy" in node.log_text(), "it does not say why: %s", node.log_text()[-400:])
        expect(c.wait_leader().call("GET", "k") == b"3", "the others")


def test_a_copy_of_before_the_last_start_is_refused():
    """Its next start is counted like the one it lacks. The others have started again since, and remember that one."""
    with Cluster() as c:
        leader = c.wait_leader()  # Of a leader nobody counts what it has acknowledged.
        leader.kill()
        copy = leader.dir + ".old"
        shutil.copytree(leader.dir, copy)
        leader.start()
        c.wait_ready()
        expect(leader.call("SET", "k", "v") == "OK", "a write")
        c.wait_same_state()
        for n in c.nodes:
            n.kill()
        empty(leader)
        os.rename(copy, leader.dir)
        for n in c.nodes:
            n.start()
        code = leader.wait_exit()
        expect(code == EXIT_EXPELLED and "older copy" in leader.log_text(), "it ended with %s: %s", code, leader.log_text()[-400:])
        expect(c.wait_leader().call("GET", "k") == b"v", "the others")


def test_all_start_anew_together():
    """A first start is no loss: nobody knows anybody yet. And directories that were always there are taken."""
    with Cluster() as c:
        for n in c.nodes:
            n.kill()
        for n in c.nodes:
            n.start()
        c.wait_ready()
        for n in c.nodes:
            n.kill()
            empty(n)
        for n in c.nodes:
            n.start()
        c.wait_ready()
        expect(c.wait_leader().call("SET", "k", "v") == "OK", "a new cluster")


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
        node.kill()
        node.start()
        c.wait_ready()
