"""The backups, exports, bundles and setup directories that the CLI of a release has written stay usable."""
import os

from cli import holdfast
from cluster import Cluster, expect
from hosts.machines import Machines
from level_4_stock import continue_workflows, resume
from level_6_stock import continue_strict_runs
from levels import wait_level
from logins import PASSWORD, LockedCluster
from recordings import releases_from, unpack
from released import ROWS, alike
from releases import LEVELS, old_holdfast
from replies import fields
from sessions import open_session
from wire import Wire

KEY_READS = ("GET", "VGET", "HGETALL", "LRANGE")


def continue_level_5(w: Wire) -> None:
    expect(b"flag:" in [rule[1] for rule in w.call("VERSIONS", "RULES")], "the rule for versions is missing")
    w.call("WORKFLOW", "SIGNAL", "patch:locked", "go")
    run = resume(w, "patch", open_session(w), "AWAIT * go", "FINISH 2")
    expect(run["name"] == b"patch:locked" and run["locks"] == [b"fleet"], "resumed %s", run)


def load(version: str, command: str, file: str) -> None:
    with Cluster(1) as c, wait_level(c).wire(30) as w:
        unpack(version, "backup-and-export", c.dir)
        holdfast(c, command, file)
        holdfast(c, "resume")
        for _, read, expected in ROWS:
            expect(read[0] not in KEY_READS or alike(w.call(*read), expected), "%s of %s has changed", read, version)
        if LEVELS[version] >= 3:
            expect(w.call("ZRANGE", "scores", 0, -1) == [b"low", b"high"], "a sorted set of %s has changed", version)
            job = fields(w.call("QUEUE", "TAKE", "mail", open_session(w)))
            expect(job["id"] == b"urgent", "the next job of %s is %s", version, job["id"])
        if LEVELS[version] >= 4:
            continue_workflows(w, open_session(w))
        if LEVELS[version] >= 5:
            continue_level_5(w)
        if LEVELS[version] >= 6:
            continue_strict_runs(w, open_session(w))


def test_backups_restore() -> None:
    for version in releases_from(2):
        load(version, "restore", "backup")


def test_exports_import() -> None:
    for version in releases_from(2):
        load(version, "import", "export")


def test_sql_reads_backups(node) -> None:
    for version in releases_from(4):
        unpack(version, "backup-and-export", node.dir)
        holdfast(node, "export", "--sqlite", "tables-" + version, "--backup", "backup")
        holdfast(node, "sql", "SELECT max(key = 'effects') AND max(run > '') AS found FROM members, steps",
                 "--backup", "backup", says="found\n1\n")


def test_installed_nodes_start_and_bundles_install() -> None:
    for version in releases_from(3):
        with Machines("n1", "w1") as m:
            unpack(version, "setup", m.shared)
            m.on("n1", "holdfast setup start --into $PWD/node")
            for bundle in ("client", "users/team") if LEVELS[version] >= 4 else ("client",):
                m.reinstall("w1")
                m.on("w1", f"holdfast setup install cluster/{bundle}.bundle; holdfast get team:key", says="kept")
            m.reinstall("n1")
            m.on("n1", "holdfast setup install cluster/n1.bundle; holdfast set key new")


def test_setup_directories_grow_their_clusters() -> None:
    for version in releases_from(3):
        with Machines("n1", "n2") as m:
            unpack(version, "setup", m.shared)
            m.on("n1", "holdfast setup start --into $PWD/node")
            m.run("holdfast setup renew cluster; holdfast setup add cluster n2")
            m.on("n1", "holdfast setup install cluster/n1.bundle --into $PWD/node")
            m.on("n2", "holdfast setup install cluster/n2.bundle; holdfast get team:key", says="kept")


def test_the_last_release_imports_todays_exports(node) -> None:
    node.call("MSET", "a", 1, "b", 2, "c", 3)
    holdfast(node, "export", "all.jsonl")
    node.call("FLUSHALL")
    old_holdfast(node, "import", "all.jsonl")
    expect(node.call("DBSIZE") == 3, "keys are missing after the import")


def test_the_last_release_and_this_version_install_each_others_bundles() -> None:
    """Worker hosts are upgraded last, so their CLI must also work with a cluster at the newest level."""
    with LockedCluster(1) as c:
        wait_level(c)
        old_holdfast(c, "user", "add", "a", "--prefix", "a:", "--into", "users", HOLDFAST_PASSWORD=PASSWORD)
        holdfast(c, "user", "add", "b", "--prefix", "b:", "--into", "users", env={"HOLDFAST_PASSWORD": PASSWORD})
        holdfast(c, "setup", "install", "users/a.bundle", "--into", "a")
        old_holdfast(c, "setup", "install", "users/b.bundle", "--into", "b")
        for user in "ab":
            profile = {"HOLDFAST_PROFILE": os.path.join(c.dir, user, "client.conf")}
            old_holdfast(c, "set", user + ":key", "stored", **profile)
            holdfast(c, "get", user + ":key", env=profile, says="stored")
        old_holdfast(c, "check", HOLDFAST_PASSWORD=PASSWORD)
