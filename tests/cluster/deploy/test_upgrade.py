"""Nodes of the released versions beside today's, under load, and the feature level."""
import os
import signal
import sqlite3
import subprocess
import time
from contextlib import closing
from functools import partial

from cli import answer, holdfast
from cluster import Cluster, expect, wait_for
from job_stock import job_holdings
from levels import NEWEST_LEVEL, NEWEST_STATE_FILE, wait_level
from load import Load, counter
from members import lead
from random_stock import RandomStock
from released import check_rows, continue_levels, digests, expect_digests, write_levels, write_rows
from releases import LAST, LEVELS, on_release, release_build, release_prefix
from replies import refusal
from short_log import SMALL, cut_log
from stock import stock_trees, trees_of, write

EXIT_DATA_DIR = 2
NEW = [("SELECT", 1), ("MOVE", "k", 1), ("SWAPDB", 0, 1), ("COPY", "k", "l", "DB", 2), ("GETBIT", "k", 1),
       ("GUARD", "l", 1, "GETBIT", "k", 1), ("GUARD", "l", 1, "MOVE", "k", 1)]
THIRD = ["SADD s a", "SCARD s", "ZADD z 1 a", "BZPOPMIN z 1", "XADD x * a b", "XREAD STREAMS x 0", "XGROUP CREATE x g $ MKSTREAM",
         "SETBIT b 1 1", "PFADD p a"]
JOBS = ["QUEUE PUT q a ID j", "QUEUE INFO q", "QUEUE WAIT q j 0", "WORKFLOW SIGNAL w go", "SCHEDULE SET s @yearly q", "SCHEDULE DUE d 1000",
        "IMPORTJOBS KEEP queue 0 1 name i"]
# For the last release. test_upgrade_under_work.py upgrades the leader first, and test_runbook.py rolls back.
IN_GATE = ("followers_first_from", "no_way_back_to")
NOTED = "return redis.call('RPUSH', 'answers', cjson.encode(redis.pcall(unpack(ARGV))))"


def swap(c, load, node, prefix, how=signal.SIGTERM, **settings):
    """Another program on the same directory; then work goes on under it, and under another node."""
    node.kill(how)
    node.prefix = prefix
    node.start(**settings)
    c.wait_ready()
    for leader in (node, c.nodes[node.id % 3]):
        lead(c, leader)
        load.wait_going_on(c.nodes, time.monotonic())


def wait_held(node, by, level=1):
    wait_for(lambda: node.info()["feature_level_held_by"] in [str(n.id) for n in by], 15, "%s to know who holds the level" % node)
    expect(node.info()["feature_level"] == str(level), "it has risen")


def fill(c, version):
    """Writes the kinds of data that this release supports, and returns their digests."""
    if LEVELS[version] > 1:  # Version 0.1 does not report its level.
        wait_level(c, LEVELS[version])
    write_rows(c.nodes[0])
    write_levels(c.nodes[0], LEVELS[version])
    c.wait_same_state()  # The digests come from the node's own state, which may lag behind its replies.
    return digests(c.nodes[0], LEVELS[version])


def check_digests(c, version, expected):
    c.wait_same_state()
    for node in c.nodes:
        expect_digests(node, LEVELS[version], expected)
    continue_levels(c.nodes[0], LEVELS[version])
    c.wait_same_state()


def check_new_types_wait(c, new):
    """The cluster is held at level 2, by a setting or by nodes of version 0.2."""
    wait_held(new, c.nodes, 2)
    for command in THIRD:
        expect("needs feature level 3" in refusal(new, *command.split()), "%s: %s", command, refusal(new, *command.split()))
        new.call("EVAL", NOTED, 0, *command.split())
    path = write(os.path.join(c.dir, "in"), b'{"key":"imported","value":["a"]}\n{"key":"s","type":"set","value":["a"]}')
    for node in c.nodes[:2]:
        holdfast(c, "--nodes", node.address(), "import", path, status=8, says="'s' is a set, which requires feature level 3")
    left_out = [dict(reason="feature_level", count=1, examples=["s"])]
    expect(answer(c, "import", path, "--skip") == dict(read=1, written=1, kept=0, skipped=1, left_out=left_out), "an import without the set")
    expect(new.call("EXISTS", "s", "z", "x", "b", "p") == 0, "a key was created")


def check_jobs_wait(c, new):
    """`new` runs beside nodes of version 0.2. If a script saw another error there, the states would differ in the end."""
    for words in map(str.split, JOBS):
        wanted = "ERR the command '%s' needs feature level 3" % words[0].lower()
        expect(refusal(new, *words).startswith(wanted), "%s: %s", words, refusal(new, *words))
        expect(refusal(new, "GUARD", "l", 1, *words).startswith(wanted), "%s in GUARD", words)
        new.call("EVAL", NOTED, 0, *words)
    path = write(os.path.join(c.dir, "jobs"), b'{"key":"beside","value":"a"}\n{"record":"queue","name":"mail"}\n'
                                              b'{"record":"job","queue":"mail","id":"a","payload":"x"}')
    for node in c.nodes[:2]:
        holdfast(c, "--nodes", node.address(), "import", path, status=8, says="'mail' is a queue record, which requires feature level 3")
    old = subprocess.run([os.path.join(release_build("0.2"), "holdfast"), "import", path], env=dict(os.environ, HOLDFAST_NODES=c.addresses()),
                         capture_output=True, text=True, check=False)
    expect(old.returncode == 8 and "line 2" in old.stderr and new.call("EXISTS", "beside") == 0, "holdfast 0.2: %s", old)
    left_out = [dict(reason="feature_level", count=1, examples=["mail"])]
    expect(answer(c, "import", path, "--skip") == dict(read=1, written=1, kept=0, skipped=1, left_out=left_out), "an import without the queue")


def upgrade(version, leader_first):
    with on_release(version, Cluster()) as c:
        expected = fill(c, version)
        with Load(c.nodes, readers=1) as load:
            for node in c.nodes:
                expect(c.nodes[0].info().get("feature_level", "1") == str(LEVELS[version]), "it has risen beside an old node")
                lead(c, node if leader_first else c.nodes[-1])
                swap(c, load, node, [])
                if version == "0.2" and node is c.nodes[0]:
                    check_new_types_wait(c, node)
                    check_jobs_wait(c, node)
            wait_level(c)
        check_digests(c, version, expected)
        n_before = len(job_holdings(c.nodes[0]))
        with c.nodes[0].wire(30) as w:
            stock_trees(w)
            for command in JOBS:
                w.call(*command.split())
        c.wait_same_state()
        check_rows(c.nodes[0])
        expect(trees_of(c.nodes[0]) == trees_of(c.nodes[2]), "the new types differ between nodes")
        expect(len(job_holdings(c.nodes[0])) == n_before + 4 and job_holdings(c.nodes[0]) == job_holdings(c.nodes[2]), "the jobs differ between nodes")
        expect(c.nodes[1].call("MOVE", "text", 1) == 1, "what is new works")
        expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")
        return "%d acknowledged, %d unknown" % load.check(counter(c))


def upgrade_and_roll_back(version):
    """Any node can go back while the level is held."""
    with on_release(version, Cluster()) as c:
        expected = fill(c, version)
        with Load(c.nodes, readers=1) as load:
            for node in c.nodes:
                swap(c, load, node, [], feature_level_max=LEVELS[version] if node.id == 1 else None)
            if LEVELS[version] < NEWEST_LEVEL:
                wait_held(c.nodes[2], c.nodes[:1], LEVELS[version])
            for node, how in zip(c.nodes, (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM)):
                swap(c, load, node, release_prefix(version), how)
        check_digests(c, version, expected)
        check_rows(c.nodes[0])
        return "%d acknowledged, %d unknown" % load.check(counter(c))


def replicate_both_ways(version):
    """Each version leads once. Of its followers, one applies the log and the other installs a snapshot."""
    old, level = release_prefix(version), LEVELS[version]
    for leading, following in ((old, []), ([], old)):
        c = Cluster(feature_level_max=level, **SMALL)
        leader, follower, late = c.nodes
        leader.prefix, follower.prefix, late.prefix = leading, following, following
        with c:
            wait_level(c, level)
            late.kill()
            lead(c, leader)
            write_levels(follower, level)
            cut_log(leader)
            late.start()
            c.wait_ready()
            c.wait_same_state()
            check_digests(c, version, digests(leader if leading else follower, level))
            if level >= 4:  # Both versions must compute the same state from unusual commands too.
                with follower.wire(60) as w:
                    RandomStock(w, seed=1).run(500)
                c.wait_same_state()
            expect(all(n.info()["healings"] == "0" for n in c.nodes), "a state has differed")


def test_nothing_new_beside_an_old_node_slow():
    """Clients are told why; scripts and sums come to the same on both versions."""
    with on_release("0.1", Cluster()) as c:
        new = c.nodes[0]
        new.kill(signal.SIGTERM)
        new.prefix = []
        new.start()
        c.wait_ready()
        wait_held(new, c.nodes[1:])
        new.call("MSET", "k", "v", "huge", "9" * 30)
        for words in NEW:
            expect("needs feature level 2" in refusal(new, *words), "%s: %s", words, refusal(new, *words))
            new.call("EVAL", NOTED, 0, *words)
        refusal(new, "VINCR", "huge", 1)
        c.wait_same_state()
        expect(new.info()["healings"] == "0", "its state has differed")


def test_new_types_wait_for_their_level():
    with Cluster(1, feature_level_max=2) as c:
        check_new_types_wait(c, wait_level(c, 2))


def test_the_first_client_of_a_new_cluster_waits_for_the_level():
    """The third node never starts. A limit that allows the command does not count as holding the level back."""
    for limit, command, reply in (None, ("SELECT", 1), "OK"), (3, ("SADD", "s", "a"), 1):
        with closing(Cluster(request_timeout_ms=60000, feature_level_max=limit)) as c:
            with wait_for(partial(c.nodes[0].start().wire, 60), 10, "the first node") as wire:
                wire.send(*command)
                c.nodes[1].start()
                expect(wire.reply() == reply and wire.call("SET", "k", 1) == "OK", "%s was rejected", command)


def contents(node):
    names = [name for name in os.listdir(node.dir) if name in ("meta", "state.db") or name.startswith("log-")]
    return {name: open(os.path.join(node.dir, name), "rb").read() for name in names}


def refuse_to_roll_back(version):
    """Once the level has risen, the old program leaves the files alone and cannot join."""
    prefix = release_prefix(version)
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


def tests_of(version):
    tests = {"followers_first_from": partial(upgrade, version, False), "leader_first_from": partial(upgrade, version, True),
             "and_back_to": partial(upgrade_and_roll_back, version)}
    if LEVELS[version] >= 3:
        tests["replication_to_and_from"] = partial(replicate_both_ways, version)
    if LEVELS[version] < NEWEST_LEVEL:
        tests["no_way_back_to"] = partial(refuse_to_roll_back, version)
    in_gate = IN_GATE if version == LAST else ()
    return {"test_%s_%s%s" % (name, version.replace(".", "_"), "" if name in in_gate else "_slow"): test for name, test in tests.items()}


for release in LEVELS:
    globals().update(tests_of(release))
