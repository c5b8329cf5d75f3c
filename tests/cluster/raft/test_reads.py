"""Linearizability, in small: readers and writers of one counter through all nodes while nodes die and stop."""
import random
import time

from cluster import SEED, Cluster, expect, wait_for
from levels import wait_level
from load import Load

ROUNDS = 4


def disturb(c, chance):
    """Kill or stop one node, wait until the others work, bring it back. Returns what was done."""
    victim = chance.choice(c.nodes)
    others = [n for n in c.nodes if n is not victim]
    if chance.random() < 0.5:
        victim.kill()
        c.wait_leader()
        victim.start()
        return "killed %d" % victim.id, others
    victim.pause()
    c.wait_leader()
    victim.resume()
    return "stopped %d" % victim.id, others


def test_counter_is_linearizable_under_faults():
    chance = random.Random(SEED)
    done = []
    with Cluster() as c:
        with Load(c.nodes, per_node=2, readers=2) as load:
            load.wait_done(10)
            for _ in range(ROUNDS):
                what, _ = disturb(c, chance)
                done.append(what)
                c.wait_ready()
                load.wait_going_on(c.nodes, time.monotonic())
        acknowledged, unknown = load.check(int(c.wait_leader().call("GET", "counter")))
        reads = sum(1 for op in load.ops() if op.kind == "read" and op.fate == "done")
        c.wait_same_state()
    expect(reads > 0, "no read was answered")
    return "%s; %d increments, %d unknown, %d reads" % (", ".join(done), acknowledged, unknown, reads)


def test_read_your_own_and_others_writes():
    """What was acknowledged through one node is read through every other at once."""
    with Cluster() as c:
        wires = [n.wire() for n in c.nodes]
        for i in range(300):
            writer = wires[i % 3]
            writer.call("SET", "k", i)
            for w in wires:
                expect(w.call("GET", "k") == b"%d" % i, "a read through another node missed write %d", i)
        for w in wires:
            w.close()


def test_followers_run_reads_themselves():
    """Also right after each write, and on the follower that the leader's majority does not need."""
    with Cluster() as c:
        wait_level(c)
        leader = c.wait_leader()
        for follower in c.followers():
            with leader.wire() as writer, follower.wire() as reader:
                def runs_all_reads():
                    ran, rounds = int(follower.info()["follower_reads"]), leader.info()["read_rounds"]
                    for i in range(50):
                        writer.call("SET", "k", i)
                        expect(reader.call("GET", "k") == b"%d" % i, "the follower missed write %d", i)
                    return int(follower.info()["follower_reads"]) == ran + 50 and leader.info()["read_rounds"] == rounds
                wait_for(runs_all_reads, 20, "50 reads that the follower runs without a round")


def test_a_lease_saves_rounds_and_ends_with_its_leader():
    with Cluster(read_lease="yes") as c:
        wait_level(c)
        old = c.wait_leader()
        with old.wire(30) as w:
            def saves_rounds():
                before = int(old.info()["read_rounds"])
                return len([w.call("GET", "k") for _ in range(100)]) > 2 * (int(old.info()["read_rounds"]) - before)
            wait_for(saves_rounds, 20, "reads without rounds")
            expect(int(old.info()["read_rounds_saved"]) >= 50, "INFO does not tell of them")
            w.call("GET", "k")
            old.pause()
            c.wait_leader().call("SET", "k", "new")
            w.send("GET", "k")
            old.resume()
            expect(w.reply() == b"new", "a leader that was stopped has answered from its own state")
