"""Nodes of the last release alongside today's, under load, and the feature level."""
import os
import signal
import sqlite3
import time
from contextlib import closing
from functools import partial

from cluster import Cluster, expect, wait_for
from job_stock import job_holdings
from levels import NEWEST_LEVEL, NEWEST_STATE_FILE, wait_level
from load import Load, counter
from members import lead
from random_stock import RandomStock
from released import check_rows, continue_levels, digests, expect_digests, write_levels, write_rows
from releases import LAST, LEVELS, on_release, release_prefix
from short_log import SMALL, cut_log
from stock import stock_trees, trees_of

EXIT_DATA_DIR = 2
LEVEL = LEVELS[LAST]
HOLD = {"HOLDFAST_FEATURE_LEVEL_MAX": "1"}  # As the manual of the release shows.
JOBS = ["QUEUE PUT q a ID j", "QUEUE INFO q", "QUEUE WAIT q j 0", "WORKFLOW SIGNAL w go", "SCHEDULE SET s @yearly q", "SCHEDULE DUE d 1000",
        "IMPORTJOBS KEEP queue 0 1 name i"]


def swap(c, load, node, prefix, how=signal.SIGTERM):
    """Another program on the same directory; then work goes on under it, and under another node."""
    node.kill(how)
    node.prefix = prefix
    node.start()
    c.wait_ready()
    for leader in (node, c.nodes[node.id % 3]):
        lead(c, leader)
        load.wait_going_on(c.nodes, time.monotonic())


def wait_held(node, by):
    wait_for(lambda: node.info()["feature_level_held_by"] == str(by.id), 15, "%s to know who holds the level" % node)
    expect(node.info()["feature_level"] == str(LEVEL), "it has risen")


def fill(c):
    """Writes the kinds of data that the release supports, and returns their digests."""
    wait_level(c, LEVEL)
    write_rows(c.nodes[0])
    write_levels(c.nodes[0], LEVEL)
    c.wait_same_state()  # The digests come from the node's own state, which may lag behind its replies.
    return digests(c.nodes[0], LEVEL)


def check_digests(c, expected):
    c.wait_same_state()
    for node in c.nodes:
        expect_digests(node, LEVEL, expected)
    continue_levels(c.nodes[0], LEVEL)
    c.wait_same_state()


def upgrade(leader_first):
    with on_release(LAST, Cluster()) as c:
        expected = fill(c)
        with Load(c.nodes, readers=1) as load:
            for node in c.nodes:
                expect(c.nodes[0].info()["feature_level"] == str(LEVEL), "it has risen beside an old node")
                lead(c, node if leader_first else c.nodes[-1])
                swap(c, load, node, [])
            wait_level(c)
        check_digests(c, expected)
        n_before = len(job_holdings(c.nodes[0]))
        with c.nodes[0].wire(30) as w:
            stock_trees(w)
            for command in JOBS:
                w.call(*command.split())
        c.wait_same_state()
        check_rows(c.nodes[0])
        expect(trees_of(c.nodes[0]) == trees_of(c.nodes[2]), "the new types differ between nodes")
        expect(len(job_holdings(c.nodes[0])) == n_before + 4 and job_holdings(c.nodes[0]) == job_holdings(c.nodes[2]), "the jobs differ between nodes")
        expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")
        return "%d acknowledged, %d unknown" % load.check(counter(c))


def test_any_node_can_go_back_while_the_level_is_held():
    with on_release(LAST, Cluster()) as c:
        expected = fill(c)
        with Load(c.nodes, readers=1) as load:
            c.nodes[0].environment = HOLD
            for node in c.nodes:
                swap(c, load, node, [])
            wait_held(c.nodes[2], by=c.nodes[0])
            for node, how in zip(c.nodes, (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM)):
                swap(c, load, node, release_prefix(LAST), how)
        check_digests(c, expected)
        check_rows(c.nodes[0])
        return "%d acknowledged, %d unknown" % load.check(counter(c))


def test_replication_in_both_directions_slow():
    """Each version leads once. Of its followers, one applies the log and the other installs a snapshot."""
    old = release_prefix(LAST)
    for leading, following in ((old, []), ([], old)):
        c = Cluster(feature_level_max=LEVEL, **SMALL)
        leader, follower, late = c.nodes
        leader.prefix, follower.prefix, late.prefix = leading, following, following
        with c:
            wait_level(c, LEVEL)
            late.kill()
            lead(c, leader)
            write_levels(follower, LEVEL)
            cut_log(leader)
            late.start()
            c.wait_ready()
            c.wait_same_state()
            check_digests(c, digests(leader if leading else follower, LEVEL))
            with follower.wire(60) as w:  # Both versions must compute the same state from unusual commands too.
                RandomStock(w, seed=1).run(500)
            c.wait_same_state()
            expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")


def test_a_new_cluster_serves_before_all_its_members_have_started():
    for limit, level in (None, NEWEST_LEVEL), (LEVEL, LEVEL):
        with closing(Cluster(request_timeout_ms=60000, feature_level_max=limit)) as c:
            with wait_for(partial(c.nodes[0].start().wire, 60), 10, "the first node") as wire:
                wire.send("SADD", "s", "a")
                c.nodes[1].start()
                expect(wire.reply() == 1, "the first request was rejected")
            wait_level(c, level)


def contents(node):
    names = [name for name in os.listdir(node.dir) if name in ("meta", "state.db") or name.startswith("log-")]
    return {name: open(os.path.join(node.dir, name), "rb").read() for name in names}


def test_no_way_back_after_the_level_has_risen():
    """The old program leaves the files alone and cannot join."""
    prefix = release_prefix(LAST)
    with Cluster(segment_bytes="1m") as c:
        wait_level(c)
        node = c.nodes[0]
        node.kill(signal.SIGTERM)
        with closing(sqlite3.connect(os.path.join(node.dir, "state.db"))) as db:
            expect(db.execute("PRAGMA user_version").fetchone() == (NEWEST_STATE_FILE,), "the format's number")
        before = contents(node)
        node.prefix = prefix
        expect(node.start().wait_exit() == EXIT_DATA_DIR and "format version %d" % NEWEST_STATE_FILE in node.log_text(), "the old program started")
        expect(contents(node) == before, "it has changed files")
        node.prefix = []
        node.start()
        late = c.newcomer(4)
        late.prefix = prefix
        late.join(c.wait_ready())
        wait_for(lambda: "does not support; upgrade that node" in late.log_text(), 15, "an old node to be told")


test_followers_first = partial(upgrade, leader_first=False)
test_leader_first_slow = partial(upgrade, leader_first=True)
