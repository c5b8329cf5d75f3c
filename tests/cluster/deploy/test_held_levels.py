"""A cluster that its operator holds below the levels that this version serves. The last release makes such clusters."""
import itertools
import signal
import socket
from contextlib import closing
from pathlib import Path

import cli
from cluster import IMPATIENT, Cluster, expect, free_ports, wait_for
from greetings import REFUSED, greeting
from levels import NEWEST_LEVEL, wait_level
from logins import says
from releases import LAST, LEVELS, on_release, release_prefix
from web import get

SERVED = LEVELS[LAST]


def swap(node, prefix, how=signal.SIGTERM, **settings):
    if node.process is not None:
        node.kill(how)
    node.prefix = prefix
    node.start(**settings)


class Held(Cluster):
    """Only the first node holds the level. It starts first, so that the others cannot raise the level without it."""

    def __init__(self, n, level):
        super().__init__(n)
        self.level = level

    def start(self):
        for n_earlier, node in enumerate(self.nodes):
            node.start(feature_level_max=None if n_earlier else self.level)
            wait_for(lambda: node.peers_linked() == n_earlier, 20, "%s to connect" % node)
        self.wait_ready().call("SET", "k", "kept")
        wait_level(self, self.level)
        self.wait_same_state()
        return self


def status(c):
    process = cli.begin(c, "status")
    said = process.communicate()[0]
    return process.returncode, " ".join(said.split())


def expect_refusal(node, level):
    expect(node.wait_exit(20) == 2, "%s did not exit with status 2", node)
    last = node.log_text().splitlines()[-1]
    expect("feature_level_max on node 1 holds the cluster at feature level %d" % level in last
           and "remove feature_level_max from node 1" in last, "its last words: %s", last)


def test_a_single_node_keeps_its_hold_until_the_operator_removes_it():
    for level in range(1, SERVED):
        with on_release(LAST, Held(1, level)) as c:
            node, = c.nodes
            swap(node, [], signal.SIGKILL, feature_level_max=1)
            expect_refusal(node, level)
            swap(node, release_prefix(LAST), feature_level_max=1)
            c.wait_ready()
            expect(node.info()["feature_level"] == str(level), "the hold is lost")
            swap(node, [])
            expect(wait_level(c).call("GET", "k") == b"kept", "the data")


def test_no_upgraded_member_overrules_the_hold():
    with on_release(LAST, Held(3, 3)) as c:
        holder, other, witness = c.nodes
        for node, settings in ((other, {}), (holder, dict(feature_level_max=3))):
            swap(node, [], **settings)
            expect_refusal(node, 3)
            expect(witness.call("INCR", "writes") > 0, "the other nodes serve")
            swap(node, release_prefix(LAST), **settings)
            c.wait_ready()
            wait_level(c, 3)
        swap(holder, release_prefix(LAST))
        wait_level(c, SERVED)
        for node in c.nodes:
            swap(node, [])
            c.wait_ready()
        expect(wait_level(c).call("GET", "k") == b"kept", "the data")


def test_the_hold_survives_an_upgrade_of_all_nodes_in_any_order():
    """The first nodes to learn of the hold exit, and must not leave a majority that has forgotten it."""
    with on_release(LAST, Held(3, 4)) as c:
        for order in itertools.permutations(c.nodes):
            for node in c.nodes:
                node.kill()
            for node in order:
                swap(node, [], feature_level_max=1 if node.id == 1 else None)
            wait_for(lambda: len(c.up()) < 2, 20, "a majority to exit")
            for node in c.nodes:
                swap(node, release_prefix(LAST), signal.SIGKILL, feature_level_max=1)
            expect(c.wait_ready().call("INCR", "rounds") > 0, "a write")
            wait_level(c, 4)


def test_a_holder_does_not_wait_for_members_of_an_older_release():
    """Otherwise it would exit together with the next node that is upgraded, and leave no majority."""
    with on_release(LAST, Held(3, 5)) as c:
        holder = c.nodes[0]
        no_common_version = greeting(holder.info()["cluster_id"], holder, REFUSED, code=1, wire=6)
        for node in c.nodes:
            node.kill(signal.SIGTERM)
        with socket.create_server(("127.0.0.1", c.nodes[2].peer_port)) as old_member:
            old_member.settimeout(60)
            swap(holder, [], feature_level_max=1)
            with old_member.accept()[0] as link:
                link.sendall(no_common_version)
                expect_refusal(holder, 5)


def test_a_member_that_missed_the_rise_starts_under_a_hold():
    """Its own state is below the served levels, but that of the cluster is not."""
    with on_release(LAST, Held(3, 3)) as c:
        holder, other, late = c.nodes
        for node in c.nodes:
            node.kill(signal.SIGTERM)
        swap(holder, [])
        swap(other, [])
        wait_level(c, SERVED)
        swap(late, [], feature_level_max=1)
        c.wait_ready()
        expect(late.call("GET", "k") == b"kept", "the data")
        wait_for(lambda: other.info()["feature_level_held_by"] == "3", 20, "the holder to be named")
        wait_level(c, SERVED)
        late.call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c, NEWEST_LEVEL)


def test_the_way_back_stays_open_after_the_holder_is_replaced():
    """The holder never runs this version, and another member returns to the last release after the replacement."""
    with on_release(LAST, Cluster()) as c:
        holder, first, second = c.nodes
        wait_level(c, SERVED)
        swap(holder, release_prefix(LAST), feature_level_max=1)
        for node in (first, second):
            c.wait_ready()
            swap(node, [])
            wait_for(Path(node.dir, "level-holder").exists, 20, "%s to remember the holder" % node)
        holder.kill()
        c.nodes.remove(holder)
        c.wait_ready()
        c.newcomer(4).join(first, replace=holder.id)
        cli.wait_says(lambda: status(c), 0, "stays at %d" % SERVED, "of the removed node 1",
                      "run: holdfast call CONFIG SET feature_level_max 0")
        for prefix in (release_prefix(LAST), []):
            swap(second, prefix)
            c.wait_ready()
            expect(second.call("INCR", "writes") > 0, "a write")
            wait_level(c, SERVED)
        expect(cli.begin(c, "call", "CONFIG", "SET", "feature_level_max", "0").communicate()[0] == "OK\n", "the reply")
        wait_level(c)


def test_a_follower_is_not_ready_while_its_leader_stays_at_an_old_level():
    """The last release raises the level only when all members are up."""
    port, = free_ports(1)
    with on_release(LAST, Held(5, 3)) as c:
        holder, upgraded = c.nodes[:2]
        for node in (holder, upgraded):
            node.kill(signal.SIGTERM)
        c.wait_ready()
        swap(upgraded, [], metrics_listen="127.0.0.1:%d" % port)
        wait_level(c, 3)
        wait_for(lambda: "start and upgrade all members" in get(port, "/readyz")[1], 20, "the reason")
        swap(holder, release_prefix(LAST))
        wait_for(lambda: get(port, "/readyz")[0] == 200, 20, "the node to be ready")
        expect(upgraded.call("GET", "k") == b"kept", "the data")


def test_not_even_a_stale_read_runs_below_the_served_level():
    """The state machine would reply that it does not know the command."""
    with closing(Cluster(**IMPATIENT)) as c:
        with wait_for(c.nodes[0].start().wire, 20, "a connection") as w:
            w.call("READONLY")
            says(w, "VLIST prefix", "CLUSTERDOWN")
            c.nodes[1].start()
            wait_for(lambda: w.call("VLIST", "prefix"), 20, "the listing")


def test_a_hold_that_only_the_removed_node_knew_does_not_end_in_silence():
    with on_release(LAST, Cluster()) as c:
        holder, first, _ = c.nodes
        wait_level(c, SERVED)
        swap(holder, [], feature_level_max=1)
        c.wait_ready()
        expect("no upgraded member holds" not in cli.holdfast(c, "status", status=None), "the hold is not seen")
        holder.kill()
        c.nodes.remove(holder)
        c.wait_ready()
        cli.holdfast(c, "member", "remove", "1", says="its hold ends with it")
        newcomer = c.newcomer(4)
        newcomer.prefix = []
        newcomer.join(first)
        cli.wait_says(lambda: status(c), 1, "no upgraded member holds the feature level")
