"""Backups through the client port, SAVE, and restores into clusters that run."""
import fcntl
import os
import shutil
import sqlite3
import subprocess
from contextlib import closing

from cli import answer, begin, holdfast
from cluster import Cluster, expect, wait_for
from levels import NEWEST_LEVEL, wait_level
from load import Load
from recovery import restart
from stock import holdings, read, small_disk, stock, write


def stocked(c):
    """The path of its backup."""
    with c.nodes[0].wire(30) as w:
        stock(w)
    holdfast(c, "backup", "b.db")
    return os.path.join(c.dir, "b.db")


def counter_in(path):
    return int(subprocess.check_output(["sqlite3", path, "SELECT value FROM keys WHERE key = CAST('counter' AS BLOB)"]))


def test_hot_and_from_a_follower():
    with Cluster(election_timeout_ms=3000) as c, Load(c.nodes) as load:
        load.wait_done(10)
        expect(c.nodes[0].info()["last_backup_time"] == "0", "none was made yet")
        leader = c.wait_leader()
        before = leader.call("INCR", "counter")
        made = answer(c, "--nodes", leader.address(), "backup", "b.db")
        expect(made["from"] != leader.address(), "it came from the leader")
        expect(counter_in(os.path.join(c.dir, "b.db")) >= before, "it lacks a write from before it")
        expect(answer(c, "backup", "verify", "b.db") == dict(made, **{"from": None}), "verify tells the same")
        expect([n for n in os.listdir(c.dir) if n.startswith("b.db")] == ["b.db"], "there are files beside it")
        expect(all(int(n.info()["last_backup_time"]) >= made["made"] for n in c.nodes), "not every node knows of it")


def test_save_saves():
    with Cluster(1) as c:
        node = c.nodes[0]
        path = os.path.join(node.dir, node.call("CONFIG", "GET", "dbfilename")[1].decode())
        expect(node.info("persistence")["rdb_last_save_time"] == "0", "nothing was saved yet")
        expect(0 <= int(node.call("TIME")[0]) - node.call("LASTSAVE") < 600, "until then LASTSAVE is the time of the startup")
        node.call("INCR", "counter")
        expect(node.call("SAVE", timeout=60) == "OK" and counter_in(path) == 1, "SAVE")
        with node.wire() as w:
            said = w.pipeline([("INCR", "counter"), ("BGSAVE",), ("BGSAVE",)])
        expect("already in progress" in str(said[2]), "two at once: %s", said)
        wait_for(lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0", 20, "BGSAVE to end")
        restart(node, disk_reserve_bytes="1000000g")
        with node.wire(60) as w:
            expect("disk_reserve_bytes" in str(w.pipeline([("SAVE",)])), "a save without room")
        expect(node.info("persistence")["rdb_last_bgsave_status"] == "err", "its status")
        expect(node.call("LASTSAVE") == int(os.stat(path).st_mtime) and counter_in(path) == 2, "the one before stays")


def test_not_from_a_node_that_is_cut_off():
    with Cluster() as c:
        c.nodes[0].call("INCR", "counter")
        c.nodes[0].call("CONFIG", "SET", "request_timeout_ms", 500)
        c.wait_same_state()
        c.kill_all_but(c.nodes[0])
        holdfast(c, "backup", "b.db", status=3, says="cannot confirm that this node has every committed write")
        expect(answer(c, "backup", "b.db", "--force")["keys"] == 1, "what it has")
        expect(c.nodes[0].info()["last_backup_time"] == "0", "that one silences no alert")


def test_only_earlier_backups_are_replaced_or_removed():
    with Cluster(1) as c, Cluster(1) as other:
        path, folder = stocked(c), os.path.join(c.dir, "kept")
        os.mkdir(folder)
        names = ["holdfast-2020010%d-000000.db" % day for day in (1, 2, 3)]
        holdfast(other, "backup", os.path.join(folder, names[0]))
        for name in names[1:] + ["mine.db"]:
            shutil.copy(path, os.path.join(folder, name))
        new = os.path.basename(answer(c, "backup", "kept/", "--keep", 2)["path"])
        expect(sorted(os.listdir(folder)) == [names[0], names[2], new, "mine.db"], "kept: %s", os.listdir(folder))
        holdfast(other, "backup", path, status=7, says="not an earlier backup")
        holdfast(c, "backup", os.path.join(c.nodes[0].dir, "state.db"), status=7, says="not an earlier backup")
        holdfast(c, "export", path, status=2, says="--backup")
        os.rename(path, path + ".old")
        holdfast(c, "export", path + ".old", status=7, says="--backup")


def test_two_operators(node):
    both = [begin(node, "backup", name) for name in ("a.db", "b.db")]
    expect([p.wait() for p in both] == [0, 0], "each in its turn: %s", [p.stdout.read() for p in both])
    with open(os.path.join(node.dir, "a.db.part"), "w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        holdfast(node, "backup", "a.db", status=5, says="another process")
    holdfast(node, "backup", "a.db")


def test_a_full_disk_keeps_the_backup_before(node):
    with small_disk(os.path.join(node.dir, "small"), 400) as small:
        holdfast(node, "backup", "small/b.db")
        before = read(small + "/b.db")
        stocked(node)
        holdfast(node, "backup", "small/b.db", status=7, says="No space left")
        expect(os.listdir(small) == ["b.db"] and read(small + "/b.db") == before, "it was harmed")


def changed(path, sql):
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute(sql)
    return path


def test_files_that_are_no_whole_backups(node):
    path = stocked(node)
    whole = read(path)
    node.call("FLUSHALL")
    bad = {write(path + ".cut", whole[:len(whole) // 2]): "truncated", write(path + ".byte", whole[:-1]): "corrupt",
           write(path + ".empty", b""): "empty", write(path + ".text", b"some text\n" * 99): "not a Holdfast backup",
           write(path + ".bit", whole.replace("caf\u00e9".encode(), "Caf\u00e9".encode())): "checksum",
           changed(path + ".foreign", "CREATE TABLE t (a)"): "not a Holdfast state file", path + ".none": "No such file",
           changed(write(path + ".newer", whole), "PRAGMA user_version = 99"): "format version 99"}
    for name, says in bad.items():
        for words in ("backup verify", "restore", "export --backup", "recover apply --into new --members 1=a:1"):
            holdfast(node, *words.split(), name, status=8, says=says)
    expect(holdings(node) == {} and not os.path.exists(os.path.join(node.dir, "new")), "something was done")


def token_of(node):
    return node.call("LOCK", "ACQUIRE", "deploy", node.call("SESSION", "OPEN", "TTL", 600000))


def test_restore_into_an_empty_cluster():
    with Cluster(1) as old, Cluster() as new:
        sha = old.nodes[0].call("SCRIPT", "LOAD", "return 7")
        path = stocked(old)
        old.nodes[0].call("EVAL", "for i = 1, 5000 do redis.call('INCR', 'gone') end redis.call('DEL', 'gone')", 0)
        holdfast(new, "restore", path, "--dry-run", says="nothing was written")
        holdfast(new, "restore", path)
        expect(holdings(new.nodes[1]) == holdings(old.nodes[0]) and new.nodes[2].call("EVALSHA", sha, 0) == 7, "it differs")
        expect(token_of(new.nodes[0]) > token_of(old.nodes[0]), "fencing tokens went back")
        holdfast(new, "restore", path, status=5, says="the cluster has")
        new.wait_same_state()


def test_restore_of_some_keys():
    with Cluster(1, max_request_bytes="512k", max_value_bytes="400k") as c:
        node, path = c.nodes[0], stocked(c)
        before = holdings(node)
        node.call("DEL", "job:1", "job:2", "text")
        node.call("MSET", "job:3", "newer", "long", "newer")
        result = answer(c, "restore", path, "--prefix", "job:")
        expect(result.pop("left_out")[0]["count"] == 898 and result == dict(read=900, written=2, kept=898, skipped=0), "the counts")
        holdfast(c, "restore", path, "--match", "l?ng", says="written: 0")
        expect(node.call("MGET", "job:1", "job:3", "long", "text") == [b"1", b"newer", b"newer", None], "only what was missing")
        holdfast(c, "restore", path, "--database", 0, "--replace")
        expect(holdings(node) == before, "it differs")


def half_restored(c, path):
    """A restore that is held when it has written something: by a pause, in one pipeline with the look."""
    process = begin(c, "restore", path)
    with c.nodes[0].wire(60) as w:
        w.pipeline([("SELECT", 14), ("WAITFOR", "holdfast:staged", "TIMEOUT", 60000), ("CLIENT", "PAUSE", 600000, "WRITE")])
        expect(w.call("DBSIZE") > 0, "it was not caught half-way")
    return process


def test_a_restore_is_whole_or_nothing():
    with Cluster(1) as old, Cluster(1, max_args=100) as c:
        node, path = c.nodes[0], stocked(old)
        process = half_restored(c, path)
        with node.wire() as w:
            w.pipeline([("CLIENT", "UNPAUSE"), ("SET", "early", 1)])
        expect(process.wait() == 5 and list(holdings(node)) == [(0, b"early")], "beside another writer: %s", process.stdout.read())
        node.call("DEL", "early")
        process = half_restored(c, path)
        with node.wire() as w:
            w.pipeline([("SELECT", 14), ("CLIENT", "UNPAUSE"), ("SET", "mine", 1)])
            expect(process.wait() == 5 and w.call("GET", "mine") == b"1" and w.call("STAGED", "RESET") == 2, "a client's key among its own")
        process = half_restored(c, path)
        process.kill()
        node.call("CLIENT", "UNPAUSE")
        expect(node.call("DBSIZE") == 0, "a part of it shows")
        node.call("LOCK", "BREAK", "holdfast:loading")
        node.call("EVAL", "redis.call('SELECT', 14) redis.call('SET', 'left over', 1)", 0)
        holdfast(c, "restore", path, status=5, says="interrupted restore")
        holdfast(c, "restore", path, "--replace")
        expect(holdings(node) == holdings(old.nodes[0]), "it differs")


def test_the_backup_from_before_an_upgrade_stays():
    with Cluster(1, feature_level_max=NEWEST_LEVEL - 1) as c:
        wait_level(c, NEWEST_LEVEL - 1)
        holdfast(c, "backup", "b.db", says="feature level %d" % (NEWEST_LEVEL - 1))
        c.nodes[0].call("CONFIG", "SET", "feature_level_max", 0)
        wait_level(c)
        holdfast(c, "backup", "b.db", status=7, says="at this feature level")
