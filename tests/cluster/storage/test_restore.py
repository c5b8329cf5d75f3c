"""All nodes are lost, and one copy of the state is left: put back on each of them, it is their cluster again. Also moving
a part of the state to another cluster."""
import os
import shutil

from cli import holdfast
from cluster import Cluster, expect, wait_for
from state_file import copy_of, state_of, stop


def lose_all_but_a_copy(c):
    """Every node starts in a new directory that holds nothing but the copy."""
    copy, source = os.path.join(c.dir, "copy.db"), c.nodes[1]
    c.wait_same_state()
    wait_for(lambda: int(source.info()["dirty_bytes"]) == 0, 10, "all that was written in the state file")
    copy_of(source, copy)
    c.nodes[0].call("INCR", "count")  # Not in the copy.
    for node in c.nodes:
        stop(node)
        shutil.rmtree(node.dir)
        os.mkdir(node.dir)
        shutil.copy(copy, state_of(node))
    for node in c.nodes:
        node.start()
    c.wait_ready()


def test_copy_put_back_on_all():
    with Cluster() as c:
        for _ in range(3):
            c.nodes[0].call("INCR", "count")
        lose_all_but_a_copy(c)
        counts = [n.call("INCR", "count") for n in c.nodes]
        expect(counts == [4, 5, 6], "writes through every node after the copy was put back count %s", counts)
        c.wait_leader().kill()
        c.wait_leader()
        expect(c.up()[0].call("GET", "count") == b"6", "what was written since, without the leader")


def test_an_id_that_only_the_copy_knows_of():
    """It is not given again: the state has counted the starts of who had it, and takes no writes of one that starts anew."""
    with Cluster() as c:
        fourth = c.newcomer(4).join(c.nodes[0])
        wait_for(lambda: "is now a voter" in fourth.log_text(), 10, "its vote")
        stop(fourth)
        fourth.start()
        c.wait_ready()
        expect(fourth.call("INCR", "count") == 1, "a write of its second start")
        c.wait_leader().call("MEMBER", "REMOVE", 4)
        fourth.wait_exit()
        c.nodes.remove(fourth)
        lose_all_but_a_copy(c)
        new = c.newcomer(5).join(c.nodes[0])
        c.wait_ready()
        expect(new.info()["node_id"] == "5" and new.call("INCR", "count") == 2, "another id, and a write through it")


def test_a_member_that_was_no_founder_is_replaced():
    """It was never told who the founders are, and so cannot start with a copy. Another one at its address takes its place,
    not its id."""
    with Cluster() as c:
        fourth = c.newcomer(4).join(c.nodes[0])
        wait_for(lambda: "is now a voter" in fourth.log_text(), 10, "its vote")
        stop(fourth)
        c.nodes.remove(fourth)
        lose_all_but_a_copy(c)
        new = c.newcomer(5)
        new.port, new.peer_port = fourth.port, fourth.peer_port
        new.join(c.nodes[0], replace=4)
        wait_for(lambda: "is now a voter" in new.log_text(), 10, "the vote of the one in its place")
        expect([m for m in c.nodes[0].info() if m.startswith("member_")] == ["member_1", "member_2", "member_3", "member_5"], "the members")


def test_moving_a_namespace_keeps_fencing_tokens_rising():
    """The procedure of docs/operating/capacity.md."""
    def token(c):
        return int(holdfast(c, "lock", "billing:check", "--", "printenv", "HOLDFAST_TOKEN"))

    def raise_tokens(c):
        empty = os.path.join(c.dir, "empty-%d.db" % token(c))
        holdfast(c, "backup", empty)
        holdfast(c, "restore", empty, status=1)

    with Cluster(1) as old, Cluster(1) as new:
        backup = os.path.join(old.dir, "all.db")
        for _ in range(2):
            raise_tokens(old)
        old.nodes[0].call("MSET", "billing:total", 1, "ci:builds", 1)
        holdfast(old, "set", "billing:other", "2", "--database", "2")
        holdfast(old, "queue", "put", "billing:mail", "hello")
        holdfast(old, "schedule", "set", "billing:nightly", "@daily", "billing:mail")
        raise_tokens(new)
        expect(token(new) < token(old), "one restore already overtakes two")
        raise_tokens(new)
        raise_tokens(new)
        expect(token(new) > token(old), "repeating the restore does not raise the tokens")

        holdfast(old, "backup", backup)
        holdfast(new, "restore", backup, "--prefix", "billing:")
        expect(new.nodes[0].call("KEYS", "*") == [b"billing:total"], "the new cluster has other keys than the namespace's")
        holdfast(new, "get", "billing:other", "--database", "2", says="2")
        holdfast(new, "queue", "list", says="billing:mail")
        holdfast(new, "schedule", "list", says="billing:nightly")
        expect(token(new) > token(old), "the copy lowered the tokens")

        holdfast(old, "schedule", "delete", "billing:nightly")
        holdfast(old, "queue", "delete", "billing:mail", "--force")
        for database in "02":
            holdfast(old, "del", "--prefix", "billing:", "--database", database)
        expect(old.nodes[0].call("KEYS", "*") == [b"ci:builds"], "the old cluster does not keep just the other namespace")
