"""What an operator does with the command line, and what goes wrong with it: refused with a reason, never half done."""
import fcntl
import json
import os
import shutil
import subprocess

from admin import CTL_PROTOCOL, must, refused, tool
from cluster import HOLDFAST, PATIENCE, Cluster, Joiner, expect, free_ports, wait_for
from load import Load
from members import lead, members, voters, wait_voters

EXIT_DATA_DIR, EXIT_LISTEN, EXIT_EXPELLED = 2, 3, 6


def test_a_lost_disk_is_replaced():
    """The machine is the same, its disk is new: it is turned away as the node it was, and taken in as another."""
    with Cluster() as c:
        lost = c.followers()[0]
        lost.call("SET", "k", "v")
        lost.kill()
        shutil.rmtree(lost.dir)
        lost.start()
        expect(lost.wait_exit() == EXIT_EXPELLED, "an emptied directory was taken")
        shutil.rmtree(lost.dir)
        refused(c, "member", "replace", lost.id, word="--replace %d" % lost.id)
        token = must(c, "member", "token").strip()
        again = Joiner(c, 4, lost.port, lost.peer_port)
        c.nodes.append(again)
        again.start(join=",".join(n.address() for n in c.up()), join_token=token, replace=lost.id)
        wait_voters(c, sorted([n.id for n in c.founders if n is not lost] + [4]))
        wait_for(lambda: again.call("GET", "k") == b"v", 15, "a read by the new node")
        expect(lost.id not in members(again), "the lost node is still a member")


def test_the_tool_shows_and_changes():
    with Cluster() as c:
        listed = json.loads(must(c, "member", "list", "-o", "json"))
        expect([m["id"] for m in listed] == [1, 2, 3] and sum(m["leader"] for m in listed) == 1, "it lists %s", listed)
        target = c.followers()[0]
        shown = json.loads(must(c, "leader", "transfer", "n%d" % target.id, "-o", "json"))
        expect(shown["id"] == target.id and not shown["dry_run"], "it shows %s", shown)
        wait_for(lambda: c.leader() is target, 15, "the new leader")
        would = must(c, "member", "remove", target.id, "--dry-run")
        expect("transfer leadership first" in would, "a dry run says %s", would)
        expect(len(members(target)) == 3, "a dry run removed it")
        port = free_ports(1)[0]
        shown = json.loads(must(c, "member", "add", "127.0.0.1:%d" % port, "-o", "json"))
        expect(len(shown["before"]) == 3 and len(shown["after"]) == 4 and shown["id"] == 4, "it shows %s", shown)
        must(c, "member", "update-address", 4, "127.0.0.2:%d" % port)
        after = must(c, "member", "remove", 4)
        expect("before:" in after and "127.0.0.2:%d" % port in after, "it shows %s", after)
        expect(sorted(members(target)) == [1, 2, 3], "members after all that")


def test_the_node_that_was_named_leaves():
    """Only the address of the one that is to go is known, and it leads: it is done, and told by another."""
    with Cluster() as c:
        leader = c.wait_leader()
        done = subprocess.run([HOLDFAST, "--nodes", leader.address(), "member", "remove", str(leader.id), "-o", "json"],
                              capture_output=True, text=True, timeout=30 * PATIENCE, check=False)
        expect(done.returncode == 0, "status %d: %s", done.returncode, done.stderr)
        after = [m["id"] for m in json.loads(done.stdout)["after"]]
        expect(len(after) == 2 and leader.id not in after, "it shows %s", after)
        expect(leader.wait_exit(30) == EXIT_EXPELLED, "the removed node")


def test_drain():
    """The leader hands over, finishes and exits 0; nobody gets an error."""
    with Cluster() as c:
        leader = c.wait_leader()
        others = [n for n in c.nodes if n is not leader]
        with Load(others) as load:
            load.wait_done(10)
            must(c, "drain", "n%d" % leader.id)
            expect(leader.wait_exit() == 0, "the drained node's exit status")
            load.wait_done(30)
            load.stop()
        errors = load.errors(others)
        expect(not errors, "clients of the others were told: %s", errors[:1])
        leader.start()
        c.wait_ready()


def test_a_drained_node_can_be_started_at_once():
    """It has ended when the tool says so, though it has much to bring to its disk."""
    with Cluster(flush_interval_ms=60000) as c:
        node = c.followers()[0]
        with c.wait_leader().wire() as w:
            for i in range(300):
                w.call("SET", "key:%d" % i, "x" * 100000)
        c.wait_same_state()
        must(c, "drain", node.id)
        with open(os.path.join(node.dir, "lock"), "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        expect(node.wait_exit() == 0, "the drained node's exit status")


def test_nonsense_is_refused():
    with Cluster() as c:
        refused(c, "member", "add", c.nodes[1].peer_address(), word="is in use by node 2")
        refused(c, "leader", "transfer", 9, word="the target must be another voter")
        refused(c, "leader", "transfer", 9, "--dry-run", word="the target must be another voter")
        refused(c, "member", "replace", 2, 3, word="to remove node 2")
        refused(c, "member", "replace", 1, word="there is no learner")
        for port in free_ports(2):
            must(c, "member", "add", "127.0.0.1:%d" % port)
        refused(c, "member", "replace", 1, word="there are 2 learners; choose one")


def test_nodes_are_named_by_their_addresses():
    """For clients or for peers; who serves no clients there is not said to have ended."""
    with Cluster() as c:
        for name in (lambda n: n.address(), lambda n: n.peer_address()):
            target = c.followers()[0]
            must(c, "leader", "transfer", name(target))
            wait_for(lambda: c.leader() is target, 15, "%s leads" % name(target))
        refused(c, "leader", "transfer", "127.0.0.1:1", word="no member has the address")
        node = c.followers()[0]
        out = must(c, "member", "promote", node.peer_address())
        expect("is already a voter; nothing was changed" in out, "it shows %s", out)
        must(c, "drain", node.peer_address())
        expect(node.wait_exit() == 0, "the drained node's exit status")
        stranger = "localhost:%d" % c.followers()[0].peer_port  # Nobody calls it so, and it is no port for clients.
        code, out, err = tool(c, "drain", stranger)
        expect(code == CTL_PROTOCOL and "exited" not in out, "drain of %s: status %d, %s%s", stranger, code, out, err)


def test_no_change_may_lose_the_quorum():
    with Cluster() as c:
        leader = c.wait_leader()
        down, up = [n for n in c.nodes if n is not leader]
        down.kill()
        wait_for(lambda: members(leader)[down.id]["linked"] == 0, 15, "the dead node is missed")
        refused(c, "member", "remove", up.id, word="would lose its quorum")
        for node in (up, leader):  # The address may be wrong, and then nobody could correct it.
            refused(c, "member", "update-address", node.id, "127.0.0.1:%d" % free_ports(1)[0], word="would lose its quorum")
        must(c, "member", "remove", up.id, "--force", "--dry-run")
        must(c, "member", "remove", down.id)
        expect(voters(leader) == sorted([leader.id, up.id]), "voters %s", voters(leader))
        expect(leader.call("SET", "k", "v") == "OK", "a write by two of two")
        refused(c, "drain", up.id, word="would lose its quorum")
        down.start()
        expect(down.wait_exit() == EXIT_EXPELLED, "it was removed while it was down")


def test_a_node_that_hangs_is_missed():
    """Its links stay, and it acknowledges nothing: without another one the cluster would stand still."""
    with Cluster() as c:
        hangs, leader, other = c.nodes  # The first one, whom the tool would ask first.
        lead(c, leader)
        hangs.pause()
        wait_for(lambda: members(leader)[hangs.id]["last_heard_ms"] > 3000, 15, "its silence to be noticed")
        refused(c, "drain", other.id, word="would lose its quorum")
        refused(c, "member", "remove", other.id, word="would lose its quorum")
        expect(sorted(members(leader)) == [1, 2, 3] and other.alive(), "members %s", members(leader))
        hangs.resume()
        c.wait_ready()


def must_not_join(node, code, word, **settings):
    node.start(**settings)
    got = node.wait_exit(20)
    expect(got == code, "it ended with %s, not %d: %s", got, code, node.log_text()[-300:])
    expect(word in node.log_text(), "it does not say '%s': %s", word, node.log_text()[-300:])


def test_a_port_in_use_or_the_directory_of_another_cluster_prevents_a_join():
    with Cluster(1) as c, Cluster(1) as other:
        a, foreign, node = c.nodes[0], other.nodes[0], c.newcomer(2)
        token = a.call("MEMBER", "TOKEN").decode()
        for setting in ("listen", "peer_listen", "metrics_listen"):
            must_not_join(node, EXIT_LISTEN, "cannot listen on", join=a.address(), join_token=token, **{setting: foreign.address()})
        expect(sorted(members(a)) == [1], "a node that could not start was added: %s", members(a))
        foreign.kill()
        shutil.copytree(foreign.dir, node.dir, dirs_exist_ok=True)
        must_not_join(node, EXIT_DATA_DIR, "use an empty directory to join", join=a.address(), join_token=token)
