"""The data directories of every release open with all their data, and the names of the last release still exist."""
import glob
import json
import os
import signal
from functools import partial
from pathlib import Path

from cli import holdfast
from clocks import Clock
from cluster import expect, wait_for
from excuses import check_names, read_excuses
from levels import NEWEST_LEVEL, wait_level
from recordings import DIRECTORY, recorded_cluster, releases_from, unpack
from released import DIGESTS, POLICY, YEAR_MS, alone, check_rows, continue_levels, expect_digests, public_names
from releases import LAST, LEVELS
from replies import fields
from sessions import open_session
from stock import stock_trees, trees_of

WITH_JOBS = releases_from(3)


def opened(version, name):
    """A cluster of one node that goes on from an archive."""
    c = alone()
    unpack(version, name, c.nodes[0].dir)
    return c


def expect_recorded_digests(node, version, directory):
    expect_digests(node, LEVELS[version], json.loads(Path(directory, DIGESTS).read_text("ascii")))


def expect_acknowledged(node, directory):
    """The increment that was in flight at the kill may have been applied."""
    acknowledged, found = int(Path(directory, "acknowledged").read_text("ascii")), int(node.call("GET", "load"))
    expect(0 <= found - acknowledged <= 1, "%s has %d increments, but %d were acknowledged", node, found, acknowledged)


def check_data(node, version):
    if LEVELS[version] >= 3:
        expect_recorded_digests(node, version, node.dir)
    continue_work(node, version)


def continue_work(node, version):
    if LEVELS[version] >= 3:
        job = fields(node.call("QUEUE", "TAKE", "mail", open_session(node)))
        expect(job["id"] == b"urgent", "the next job is %s", job["id"])
    continue_levels(node, LEVELS[version])
    check_rows(node)


def test_no_release_has_the_newest_level():
    """New behavior goes into the newest level, so it would change a level that is frozen."""
    expect(NEWEST_LEVEL > max(LEVELS.values()), "level %d is released: begin the next version", NEWEST_LEVEL)


def test_data_after_a_stop():
    for version in LEVELS:
        with opened(version, "stopped") as c:
            check_data(c.nodes[0], version)
            wait_level(c)
            with c.nodes[0].wire(30) as w:
                stock_trees(w)
            trees = trees_of(c.nodes[0])
            expect(c.nodes[0].kill(signal.SIGTERM) == 0, "its end")
            c.nodes[0].start()
            c.wait_ready()
            expect(c.nodes[0].call("GET", "guarded") == b"1", "what was written since")
            expect(trees_of(c.nodes[0]) == trees, "sets, sorted sets and streams in the migrated data")


def test_data_after_a_kill():
    for version in LEVELS:
        with opened(version, "killed") as c:
            expect_acknowledged(c.nodes[0], c.nodes[0].dir)
            check_data(c.nodes[0], version)


def test_a_copy_of_the_state():
    for version in LEVELS:
        with opened(version, "copy") as c:
            check_data(c.nodes[0], version)


def test_the_log_replays():
    """Without the state file, every entry is decoded and applied again."""
    for version in WITH_JOBS:
        c = opened(version, "killed")
        for path in glob.glob(c.nodes[0].dir + "/state.db*"):
            os.remove(path)
        with c:
            check_data(c.nodes[0], version)


def test_the_data_opens_ten_years_later_slow():
    """This also shows that the tests above do not depend on the date."""
    for version in WITH_JOBS:
        c = opened(version, "stopped")
        Clock(c.nodes[0]).set(10 * YEAR_MS // 1000)
        with c:
            wait_for(lambda: fields(c.nodes[0].call("SCHEDULE", "GET", "plain"))["total-put"], 15, "the schedule to run")
            check_data(c.nodes[0], version)


def start_cluster(version, how):
    """The cluster serves no request below the last release's level, and no node needs another's state."""
    with recorded_cluster(version, "cluster-" + how) as c:
        c.start()
        levels = [int(node.info()["feature_level"]) for node in c.nodes]
        expect(min(levels) >= LEVELS[LAST], "the nodes serve at the levels %s", levels)
        wait_level(c)
        c.wait_same_state()
        for node in c.nodes:
            expect_recorded_digests(node, version, c.dir)
            if how == "killed":
                expect_acknowledged(node, c.dir)
        continue_work(c.followers()[0], version)
        c.wait_same_state()
        expect(all(node.info()["healings"] == "0" for node in c.nodes), "a state has differed")


for release in LEVELS:
    for end in ("stopped", "killed"):
        globals()["test_a_%s_cluster_of_%s" % (end, release.replace(".", "_"))] = partial(start_cluster, release, end)


def expect_inherited_policy(c):
    info = c.start().nodes[0].info()
    found = {name: info["policy_" + name] for name in POLICY}
    expect(found == POLICY, "the policy is %s", found)


def test_an_inherited_policy_still_applies():
    for version in releases_from(6):
        with recorded_cluster(version, "policy", 1) as c:
            expect_inherited_policy(c)


def test_a_recovery_inherits_the_policy_of_a_release():
    for version in releases_from(6):
        for source in "own", "n1":
            with recorded_cluster(version, "policy", 1) as c:
                c.nodes[0].dir = c.dir + "/recovered"
                holdfast(c, "recover", "apply", source, "--into", "recovered", "--members", c.members(),
                         says="data_quota_bytes = 1g")
                info = c.start().nodes[0].info()
                expect({name: info["policy_" + name] for name in POLICY} == POLICY, "%s", info)


def test_the_names_in_the_manual_of_the_last_release_still_exist():
    names = set((DIRECTORY / LAST / "names.txt").read_text("utf-8").splitlines())
    expect(len(names) > 500, "only %d names are listed", len(names))
    check_names(names, public_names(LEVELS[LAST]), read_excuses().names)
