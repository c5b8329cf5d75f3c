"""Twin clusters: two clusters that were bootstrapped with the same settings, and so have the same cluster id."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

from cli import answer, begin, holdfast
from cluster import BUILD, TOP, Cluster, Node, expect, free_ports, wait_for
from levels import NEWEST_LEVEL
from recordings import recorded_cluster
from replies import error_of

EXIT_DATA_DIR = 2
CLI_NO = 1


def identity_of(c):
    """The cluster identity, once all running nodes have it."""
    def agreed():
        seen = {(i["cluster_identity"], i["feature_level"]) for i in (n.info() for n in c.up())}
        return len(seen) == 1 and all(int(level) == NEWEST_LEVEL for _, level in seen) and seen.pop()[0]
    return wait_for(agreed, 10, "one cluster identity on all nodes")


def stop(c):
    for n in c.up():
        n.kill(signal.SIGTERM)


def bootstrap_twin(c):
    """Stops the cluster, keeps its directories as NAME.first, and bootstraps another one with the same settings."""
    stop(c)
    for n in c.nodes:
        os.rename(n.dir, n.dir + ".first")
    c.start()


def make_twins(c):
    """The key `owner` is "first" in the stopped cluster and "second" in the running one."""
    c.nodes[0].call("SET", "owner", "first")
    c.wait_same_state()
    bootstrap_twin(c)
    c.nodes[0].call("SET", "owner", "second")
    c.wait_same_state()


def intrude(c, node):
    """The first cluster's node takes the place of the second cluster's. Returns when each side has rejected the other."""
    node.kill()
    node.start(data_dir=node.dir + ".first")

    def has_met_twin(n, other):
        return not n.alive() or "rejected by the peer: " in n.info().get("unlinked_%d" % other.id, "")
    for n in c.nodes:
        if n is not node:
            wait_for(lambda: has_met_twin(n, node) and has_met_twin(node, n), 10, "rejections between %s and the twin" % n)


def expect_both_clusters_intact(c):
    expect(len(c.up()) == len(c.nodes), "only %s still run", c.up())
    for suffix, owner in (("", b"second"), (".first", b"first")):
        stop(c)
        for n in c.nodes:
            n.start(data_dir=n.dir + suffix)
        c.wait_ready()
        for n in c.nodes:
            expect(n.call("GET", "owner") == owner and n.info()["disputed_by"] == "0", "%s of the cluster %s", n, owner)


def lua(c, code):
    env = dict(os.environ, HOLDFAST_NODES=c.addresses(), LUA_PATH=TOP + "/lua/?.lua", LUA_CPATH=BUILD + "/lua/?.so")
    return subprocess.Popen(["lua5.4", "-e", 'local state = require("state").connect{timeout = 3, raise = false}; ' + code], env=env, text=True, stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)


def test_a_twin_at_a_members_address_harms_neither_cluster():
    with Cluster() as c:
        first = identity_of(c)
        make_twins(c)
        second = identity_of(c)
        expect(first != second, "both clusters have the identity %s", first)
        member, twin = c.nodes[0], c.nodes[2]
        intrude(c, twin)
        wait_for(lambda: member.call("SET", "owner", "second") == "OK", 10, "a write")
        for n in c.nodes:
            expect("belong to different clusters" in n.log_text(), "the log of %s does not report the twin", n)
        said = holdfast(c, "--nodes", member.address(), "status", status=CLI_NO)
        expect("a node of another cluster uses the ID or the address of node 3 (" in said, "status: %s", said)
        holdfast(c, "check", status=CLI_NO, says="belong to different clusters")
        holdfast(c, "backup", "mixed.db", status=5, says="belong to different clusters")
        identities = [n["cluster_identity"] for n in answer(c, "status", status=CLI_NO)["nodes"]]
        expect(identities == [second, second, first], "the identities in JSON: %s", identities)
        expect_both_clusters_intact(c)


def test_a_twin_that_dials_a_new_node_does_not_disturb_its_bootstrap():
    """The twin runs elsewhere and still dials the old addresses, as with a cached DNS entry."""
    with Cluster() as c:
        identity_of(c)
        stop(c)
        for n in c.nodes:
            os.rename(n.dir, n.dir + ".first")
        twin = Node(c, 1, *free_ports(2), name="twin")
        early = c.nodes[2].start()
        try:
            twin.start(data_dir=c.nodes[0].dir + ".first")
            wait_for(lambda: "has on record" in twin.info().get("unlinked_3", ""), 10, "the twin to reach the new node")
            for n in c.nodes[:2]:
                n.start()
            c.wait_ready()
            expect(identity_of(c) != twin.info()["cluster_identity"] and early.call("SET", "k", "v") == "OK", "the new cluster")
        finally:
            twin.kill()


def test_a_twin_without_an_identity_evicts_nobody_from_a_recording():
    """The twin has not run since 0.2, whose clusters have no identity."""
    with recorded_cluster("0.2", "twins") as c:
        identity_of(c.start())
        intrude(c, c.nodes[2])
        expect(c.nodes[2].info()["cluster_identity"] == "", "the twin has an identity")
        wait_for(lambda: c.nodes[0].call("SET", "owner", "second") == "OK", 10, "a write")
        expect_both_clusters_intact(c)


def test_nodes_that_0_2_turned_away_start_again_from_a_recording():
    with recorded_cluster("0.2", "twins") as c:
        marks = [n.dir + suffix + "/turned-away" for n in c.nodes for suffix in ("", ".first")]
        expect(any(map(os.path.exists, marks)), "0.2 has marked no directory")
        c.start()
        expect_both_clusters_intact(c)
        identity_of(c)


def test_one_peer_with_wrong_records_evicts_nobody():
    """It has the twin's file `known`, so it rejects both other nodes for their directories."""
    with Cluster() as c:
        make_twins(c)
        stop(c)
        confused = c.nodes[2]
        shutil.copy(confused.dir + ".first/known", confused.dir)
        for n in c.nodes:
            n.start()
        for n in c.nodes[:2]:
            wait_for(lambda: "rejected by the peer: " in n.info().get("unlinked_3", ""), 10, "the rejection of %s" % n)
            wait_for(lambda: n.call("SET", "k", "v") == "OK", 10, "a write at %s" % n)


def test_a_rollback_that_only_the_leader_sees_keeps_the_node_from_voting():
    """The copy was made after the node's last start, so only the leader knows that it lacks acknowledged entries."""
    with Cluster() as c:
        leader = c.wait_leader()
        node, other = c.followers()
        identity_of(c)
        node.pause()
        os.waitpid(node.process.pid, os.WUNTRACED)
        shutil.copytree(node.dir, node.dir + ".old", ignore=shutil.ignore_patterns("spare*", "lock"))
        node.resume()
        leader.call("SET", "k", "v")
        c.wait_same_state()
        until_ms = int(leader.info()["clock_ms"]) + 500  # The leader notes what its followers hold at each heartbeat.
        wait_for(lambda: leader.call("INCR", "n") and int(leader.info()["clock_ms"]) > until_ms, 15, "some heartbeats")
        node.kill()
        node.start(data_dir=node.dir + ".old")
        wait_for(lambda: node.info()["disputed_by"] == str(leader.id), 10, "the dispute")
        expect("lost or rolled back" in node.info()["readyz"], "readyz: %s", node.info()["readyz"])
        holdfast(c, "status", status=CLI_NO, says="(%s) does not vote" % node.address())
        for first in (node, other, leader):  # The disputed node knows no leader, so its own view of the cluster is wrong.
            holdfast(c, "--nodes", first.address() + "," + c.addresses(), "drain", other.id, status=5, says="would lose its quorum")


def test_the_state_file_of_a_twin_is_rejected():
    with Cluster(1) as c:
        node = c.nodes[0]
        identity_of(c)
        node.call("SAVE")
        bootstrap_twin(c)
        identity_of(c)
        stop(c)
        for name in os.listdir(node.dir):
            if name.startswith(("state.db", "run-")):
                os.remove(os.path.join(node.dir, name))
        shutil.copy(node.dir + ".first/dump.db", node.dir + "/state.db")
        node.start()
        expect(node.wait_exit() == EXIT_DATA_DIR and "belongs to another cluster" in node.log_text(), "%s", node.log_text()[-300:])


def check_backups_survive(c, clock_ms):
    """The node has one key, a dump.db and the backup only.db, from before `clock_ms`. The cluster that replaces it has more
    log entries, a later term and a higher revision, but no keys."""
    node = c.nodes[0]
    folder = os.path.join(c.dir, "backups")
    os.mkdir(folder)
    shutil.copy(os.path.join(c.dir, "only.db"), folder + "/holdfast-20260101-000000.db")
    bootstrap_twin(c)
    shutil.copy(node.dir + ".first/dump.db", node.dir)
    wait_for(lambda: node.call("SET", "k", "v") and node.call("DEL", "k") and int(node.info()["applied_index"]) > 20
             and int(node.info()["clock_ms"]) > clock_ms, 10, "the new cluster to overtake the old one")

    holdfast(c, "backup", "only.db", status=None, says="is not an earlier backup of this cluster")
    holdfast(c, "backup", folder, "--keep", 1)
    node.call("SAVE")
    node.call("SAVE")
    expect(not os.path.exists(node.dir + "/dump.db.kept-2"), "SAVE keeps this cluster's own dump")
    for path in ("only.db", folder + "/holdfast-20260101-000000.db", node.dir + "/dump.db.kept-1"):
        expect(answer(c, "backup", "verify", path)["keys"] == 1, "%s was overwritten", path)
    stop(c)


def expect_plan_refused(c, *sources):
    said = holdfast(c, "recover", "plan", *sources, status=None, says="belong to different clusters")
    expect("Best:" not in said, "it has chosen one: %s", said)


def test_a_replacement_keeps_the_lost_clusters_backups():
    with Cluster(1) as c:
        node = c.nodes[0]
        lost = identity_of(c)
        node.call("SET", "precious", "v")
        holdfast(c, "backup", "only.db")
        node.call("SAVE")
        check_backups_survive(c, int(node.info()["clock_ms"]))
        expect_plan_refused(c, "only.db", node.dir)
        os.remove(node.dir + "/state.db")
        expect_plan_refused(c, node.dir, "only.db")
        holdfast(c, "recover", "apply", "only.db", node.dir + ".first", "--into", node.dir + ".recovered", "--members", c.members())
        node.start(data_dir=node.dir + ".recovered")
        c.wait_ready()
        expect(identity_of(c) != lost and node.call("GET", "precious") == b"v", "a recovered cluster is a new one")


def test_a_replacement_keeps_backups_made_by_0_2_from_a_recording():
    with recorded_cluster("0.2", "with-backups", 1) as c:
        node = c.nodes[0]
        check_backups_survive(c, int(Path(c.dir, "clock_ms").read_text("ascii")))
        expect_plan_refused(c, "only.db", node.dir)
        node.start(data_dir=node.dir + ".first")  # After its upgrade, the first cluster still owns that backup.
        identity_of(c)
        stop(c)
        holdfast(c, "recover", "plan", "only.db", node.dir + ".first", says="Best:")


def test_recover_tells_twins_without_an_identity_apart_from_a_recording():
    with recorded_cluster("0.2", "twins") as c:
        expect_plan_refused(c, c.nodes[0].dir + ".first", c.nodes[0].dir)


def test_a_session_of_the_lost_cluster_is_unknown_to_its_replacement():
    with Cluster(1) as c:
        node = c.nodes[0]
        identity_of(c)
        old = node.call("SESSION", "OPEN", "TTL", 60000)
        bootstrap_twin(c)
        identity_of(c)
        node.call("SESSION", "OPEN", "TTL", 60000)
        for verb in ("KEEPALIVE", "CLOSE"):
            said = error_of(node.call, "SESSION", verb, old)
            expect(said.startswith("SESSIONEXPIRED"), "%s: %s", verb, said)


def test_watchers_of_the_lost_cluster_get_an_error(node):
    holdfast(node, "watch", "", "--from", 1000, status=5, says="FUTUREREV")
    with lua(node, 'print(select(3, state.watch("", print, {from = 1000, timeout = 30})))') as script:
        said = script.stdout.read()
    expect(said.split()[0] == "refused", "Lua: %s", said)


def test_running_watchers_notice_a_replacement_that_has_passed_their_revision():
    watch = """io.stdout:setvbuf("line")
               print(select(2, state.watch("", function(change) print(change.key) end, {from = 0, timeout = 20})))"""
    with Cluster() as c:
        identity_of(c)
        c.nodes[0].call("SET", "old", "v")
        with lua(c, watch) as script, begin(c, "watch", "", "--from", 1, "--timeout", 20) as tool:
            try:
                for watcher in script, tool:
                    expect("old" in watcher.stdout.readline(), "the first change")
                    watcher.send_signal(signal.SIGSTOP)
                bootstrap_twin(c)
                identity_of(c)
                for i in range(10):
                    c.nodes[0].call("SET", "new", i)
                c.wait_same_state()
            finally:
                for watcher in script, tool:
                    watcher.send_signal(signal.SIGCONT)
            for watcher in script, tool:
                said = watcher.stdout.readline()
                expect("replaced" in said and "read the keys again" in said.lower(), "%s printed %s", watcher.args[0], said)
        expect(tool.returncode == 5, "holdfast watch ended with %s", tool.returncode)


def test_a_client_does_not_move_to_a_twin():
    """Its node and another are replaced by twins, which form a majority. One node of its own cluster is left."""
    with Cluster() as c:
        make_twins(c)
        with lua(c, 'print(state.get("owner")); io.stdout:flush(); io.read(); print(state.get("owner"))') as script:
            expect(script.stdout.readline().strip() == "second", "the first read")
            replaced = [c.wait_leader(), c.followers()[0]]
            for n in replaced:
                n.kill()
            for n in replaced:
                n.start(data_dir=n.dir + ".first")
            wait_for(lambda: replaced[0].call("GET", "owner") == b"first", 10, "the twins to serve")
            said = script.communicate("\n")[0]
        expect(said.startswith("nil"), "the second read returned %s", said)


def test_a_stray_twin_that_is_listed_first_does_not_capture_a_client():
    with Cluster() as c:
        identity_of(c)
        make_twins(c)
        identity_of(c)
        stray = c.nodes[0]
        stray.kill(signal.SIGTERM)
        stray.start(data_dir=stray.dir + ".first", request_timeout_ms=200)
        wait_for(lambda: stray.info()["cluster_identity"] and c.nodes[1].call("GET", "owner"), 10, "the twin and the majority")
        with lua(c, 'print(state.get("owner"))') as script:
            holdfast(c, "--timeout", 10, "get", "owner", says="second")
            said = script.communicate()[0]
        expect(said.startswith("second"), "Lua read %s", said)


def test_drain_does_not_take_the_leader_of_another_listed_cluster():
    with Cluster() as c, Cluster(1) as other:
        node = c.nodes[0]
        c.kill_all_but(node)
        wait_for(lambda: node.info()["leaderless_ms"] != "0", 10, "the node to lose its leader")
        holdfast(c, "--nodes", node.address() + "," + other.addresses(), "drain", node.id, says=node.address() + ") has exited")
        expect(node.wait_exit() == 0, "the node was not drained")
        expect(other.nodes[0].call("SET", "k", "v") == "OK", "the other cluster does not serve")
