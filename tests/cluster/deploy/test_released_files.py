"""The backups, exports and bundles that the CLI of a release writes stay usable."""
import os
import subprocess

from cli import WAIT_S, holdfast
from cluster import PATIENCE, Cluster, expect
from level_4_stock import continue_workflows, write_level_4
from levels import wait_level
from logins import PASSWORD, LockedCluster
from matrix import sample
from releases import on_release, release_build

VERSIONS = sample(("0.5", "0.4"))


def old_holdfast(version: str, c: Cluster, *words: str, **variables: str) -> None:
    done = subprocess.run([release_build(version) + "/holdfast", "--timeout", "30", *words], cwd=c.dir, check=False,
                          env=os.environ | {"HOLDFAST_NODES": c.addresses()} | variables, capture_output=True,
                          text=True, timeout=WAIT_S * PATIENCE)
    expect(done.returncode == 0, "holdfast %s: %s", version, done)


def load_a_backup_and_an_export(version: str) -> None:
    with on_release(version, Cluster(1)) as old:
        write_level_4(old.nodes[0])
        for save, load in (("backup", "restore"), ("export", "import")):
            old_holdfast(version, old, save, save)
            with Cluster(1) as c, wait_level(c).wire(30) as w:
                holdfast(c, load, os.path.join(old.dir, save))
                expect(w.call("LRANGE", "effects", 0, -1) == old.nodes[0].call("LRANGE", "effects", 0, -1), "a key")
                continue_workflows(w, w.call("SESSION", "OPEN", "TTL", 600000))
        holdfast(old, "export", "--sqlite", "tables", "--backup", "backup")
        for source in (("--backup", "backup"), ()):
            holdfast(old, "sql", "SELECT max(key = 'effects') AND max(run > '') AS found FROM members, steps",
                     *source, says="found\n1\n")


def test_backups_and_exports_load() -> None:
    for version in VERSIONS:
        load_a_backup_and_an_export(version)


def test_releases_read_todays_exports(node) -> None:
    node.call("MSET", "a", 1, "b", 2, "c", 3)
    holdfast(node, "export", "all.jsonl")
    for version in sample(("0.5", "0.4", "0.3", "0.2")):
        node.call("FLUSHALL")
        old_holdfast(version, node, "import", "all.jsonl")
        expect(node.call("DBSIZE") == 3, "keys are missing after the import of %s", version)


def exchange_bundles(version: str) -> None:
    """Worker hosts are upgraded last, so their CLI must also work with a cluster at the newest level."""
    with LockedCluster(1) as c:
        wait_level(c)
        old_holdfast(version, c, "user", "add", "a", "--prefix", "a:", "--into", "users", HOLDFAST_PASSWORD=PASSWORD)
        holdfast(c, "user", "add", "b", "--prefix", "b:", "--into", "users", env={"HOLDFAST_PASSWORD": PASSWORD})
        holdfast(c, "setup", "install", "users/a.bundle", "--into", "a")
        old_holdfast(version, c, "setup", "install", "users/b.bundle", "--into", "b")
        for user in "ab":
            profile = {"HOLDFAST_PROFILE": os.path.join(c.dir, user, "client.conf")}
            old_holdfast(version, c, "set", user + ":key", "stored", **profile)
            holdfast(c, "get", user + ":key", env=profile, says="stored")
        old_holdfast(version, c, "check", HOLDFAST_PASSWORD=PASSWORD)


def test_releases_and_this_version_install_each_others_bundles() -> None:
    for version in VERSIONS:
        exchange_bundles(version)
