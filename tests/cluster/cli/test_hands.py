"""What an operator is told while nodes die: true, and safe to ask again."""
import itertools
import os
import random
import subprocess

import cli
from admin import ROLLING_RESTART, must, refused, tool
from cluster import HOLDFAST, PATIENCE, SEED, Cluster, expect, free_ports, wait_for
from load import Load
from members import members, voters, wait_voters

UNAVAILABLE, UNKNOWN, REFUSED = 3, 4, 5


def begin(c, *args):
    return cli.begin(c, *args, stderr=subprocess.PIPE)


def end(process):
    out, err = process.communicate(timeout=60 * PATIENCE)
    return process.returncode, out, err


def test_replace_while_the_leader_dies():
    """Told that nothing was done, nothing was; told otherwise, or nothing, asking again does the rest."""
    chance = random.Random(SEED)
    with Cluster() as c:
        leader = c.wait_leader()
        old, other = [n for n in c.nodes if n is not leader]
        with Load([leader, other]) as load:
            return replace_under(c, chance, load, leader, old)


def replace_under(c, chance, load, leader, old):
    new = c.newcomer(4).join(c.nodes[0], learner="yes")
    wait_for(lambda: new.call("SET", "k", "v") == "OK", 20, "the learner to take part")
    asked = begin(c, "member", "replace", old.id, new.id)
    load.wait_done(chance.randrange(1, 30))
    leader.kill()
    told = [end(asked)]
    leader.start()
    if told[0][0] == UNAVAILABLE or (told[0][0] == REFUSED and "but " not in told[0][2]):
        c.wait_leader()
        expect(voters(old) == [1, 2, 3], "told that nothing was done, and it was: %s", told)

    def done():
        if told[-1][0] != 0:
            told.append(tool(c, "member", "replace", old.id, new.id))
        return told[-1][0] == 0

    wait_for(done, 60, "the replacement")
    wait_voters(c, sorted(n.id for n in c.nodes if n is not old))
    wait_for(lambda: not old.alive(), 20, "the old one to end")
    old.wait_exit()
    refused(c, "member", "replace", old.id, word="node %d is not a member" % old.id)
    load.stop()
    done_, unknown = load.check(int(c.wait_leader().call("GET", "counter")))
    return "told %s %s; %d increments, %d of unknown outcome" % ([code for code, _, _ in told], told[0][2].strip(), done_, unknown)


def test_add_whose_answer_is_lost():
    with Cluster() as c:
        address = "127.0.0.1:%d" % free_ports(1)[0]
        silent = c.followers()[0]
        silent.pause()
        code, _, err = end(begin(c, "--nodes", silent.address(), "--timeout", "1s", "member", "add", address))
        expect(code in (UNAVAILABLE, UNKNOWN), "no answer is status %d: %s", code, err)
        with silent.wire() as w:
            w.send("MEMBER", "ADD", address)
            silent.resume()
            for n in c.nodes:
                tool(c, "member", "add", address)
            w.reply()
        wait_for(lambda: "is in use by node" in tool(c, "member", "add", address)[2], 20, "the address to be in use")
        there = [m for m in members(c.wait_leader()).values() if m["peer_address"].decode() == address]
        expect(len(there) == 1, "the address was taken in as %s", there)
        must(c, "member", "remove", there[0]["id"])


def test_drain_with_another_node_down():
    """It would be the one too many: refused. What does not end in time is not said to have ended."""
    with Cluster() as c:
        leader = c.wait_leader()
        down, other = [n for n in c.nodes if n is not leader]
        down.kill()
        wait_for(lambda: members(leader)[down.id]["linked"] == 0 and members(other)[down.id]["linked"] == 0, 15, "the dead node is missed")
        refused(c, "drain", leader.id, word="would lose its quorum")
        refused(c, "drain", leader.id, "--dry-run", word="would lose its quorum")
        refused(c, "drain", "localhost:%d" % other.port, word="would lose its quorum")  # As no member calls it.
        for more in ([], ["--dry-run"]):
            code, _, err = tool(c, "drain", down.id, *more)
            expect(code == UNAVAILABLE and "lose its quorum" not in err, "of the dead node it says %d %s", code, err)
        expect(leader.call("SET", "k", "v") == "OK", "the two that are left")
        down.start()
        c.wait_ready()
        leader = c.wait_leader()
        expect("transfer leadership first" in must(c, "drain", leader.id, "--dry-run"), "a dry run of the leader's drain")
        expect(leader.alive() and c.wait_leader() is leader, "a dry run drained it")
        out = must(c, "drain", leader.address())
        expect(leader.wait_exit() == 0 and "has exited" in out and "; node %d " % leader.id not in out, "it says %s", out)
        leader.start()
        c.wait_ready()
        named = c.followers()[0]
        code, out, err = end(begin(c, "--nodes", named.address(), "drain", named.address()))
        expect(code == 0 and "is the leader" in out and err == "", "of the only node that was named it says %s %s", out, err)
        expect(named.wait_exit() == 0, "it was drained")
        named.start()
        c.wait_ready()
        deaf = c.followers()[0]
        deaf.pause()
        done = begin(c, "drain", deaf.address(), "--timeout", "2s", "--force")
        code, out, err = end(done)
        expect(code in (UNAVAILABLE, UNKNOWN) and "has exited" not in out, "of a silent node it says %s %s", out, err)
        deaf.resume()
        if code == UNKNOWN:
            expect(deaf.wait_exit(20) == 0, "it was asked to end, and has not")


def test_the_only_voter_is_not_drained_by_mistake():
    """Learners follow it, and none of them can take over."""
    with Cluster(1) as c:
        alone = c.wait_leader()
        expect("transfer leadership" not in must(c, "drain", alone.id, "--dry-run"), "there is nobody to hand over to")
        learner = c.newcomer(2).join(alone, learner="yes")
        wait_for(lambda: learner.call("SET", "k", "v") == "OK", 20, "the learner to take part")
        refused(c, "drain", alone.id, word="would lose its quorum")
        must(c, "drain", alone.id, "--force")
        expect(alone.wait_exit() == 0, "it was drained")


def test_two_operators_drain_at_once():
    """Each sees that one may go. Only one goes, and the other operator hears of it."""
    with Cluster() as c:
        for first, second in itertools.permutations(c.nodes, 2):
            ends = [end(tool) for tool in [begin(c, "drain", n.id) for n in (first, second)]]
            expect(sorted(code for code, _, _ in ends) == [0, REFUSED], "they were told %s", ends)
            told = next(err for code, _, err in ends if code == REFUSED)
            expect("another operator is draining n" in told or "would lose its quorum" in told, "the other was told %s", told)
            down = next(n for n, (code, _, _) in zip((first, second), ends) if code == 0)
            expect(down.wait_exit() == 0 and len(c.up()) == 2, "who is up: %s", c.up())
            down.start()
            c.wait_ready()
        expect(c.wait_leader().call("GET", "holdfast:drain") is None, "a drain that is over is remembered")


def test_rolling_restart_stops_at_a_node_that_does_not_come_back():
    with Cluster() as c:
        environment = dict(os.environ, HOLDFAST=HOLDFAST, HOLDFAST_NODES=c.addresses(), READY_S="1")

        def roll(*command):
            return subprocess.run([ROLLING_RESTART, *command], capture_output=True, text=True, check=False, timeout=120 * PATIENCE, env=environment)

        done = roll("true")
        ended = wait_for(lambda: [n for n in c.nodes if not n.alive()], 10, "the drained node's end")
        expect(done.returncode != 0 and len(ended) == 1, "it went on with %s: %s", ended, done.stdout)
        expect("(%s) is not healthy after 1 s; the remaining nodes were not restarted" % ended[0].address() in done.stderr, "it says %s", done.stderr)
        expect(ended[0].wait_exit() == 0 and c.wait_leader().call("SET", "k", "v") == "OK", "the others")
        again = roll("true")
        expect(again.returncode != 0 and "all nodes must be healthy first" in again.stderr.lower() and len(c.up()) == 2, "asked again it says %s",
               again.stderr)
