"""The state file as operators see it: its age and its use as a backup. Also the merges that 0.2 left unfinished."""
import contextlib
import itertools
import os
import shutil
import sqlite3

from cli import holdfast
from cluster import Cluster, expect, wait_for
from recordings import unpack
from released import alone
from state_file import LARGE_ROWS, scrubbed, size_of, state_of, stop, write_large_rows

EXIT_INPUT = 8


def keys_in_file(node):
    with contextlib.closing(sqlite3.connect("file:%s?mode=ro" % state_of(node), uri=True)) as db:
        return db.execute("SELECT count(*) FROM keys").fetchone()[0]


def test_is_fresh_under_light_load():
    with Cluster(1) as c:
        node, numbers = c.nodes[0], itertools.count()
        wait_for(lambda: node.call("SET", next(numbers), "v") and keys_in_file(node) >= 50, 10, "state.db to catch up during writes")


def test_is_no_backup_while_the_log_is_ahead():
    with Cluster(1) as c:
        node, link = c.nodes[0], os.path.join(c.dir, "link.db")
        os.symlink(state_of(node), link)

        def expect_refused():
            for args in (("backup", "verify", state_of(node)), ("backup", "verify", link), ("export", "--backup", state_of(node)),
                         ("recover", "plan", link)):
                holdfast(c, *args, status=EXIT_INPUT, says="later")

        def killed_with_the_log_ahead():
            if node.process is None:
                node.start()
                c.wait_ready()
            keys = node.call("SET", next(numbers), "v") and node.call("DBSIZE")
            node.kill()
            return keys_in_file(node) < keys

        numbers = itertools.count()
        expect_refused()
        holdfast(c, "backup", "verify", link, status=EXIT_INPUT, says="state file of a running node")
        wait_for(killed_with_the_log_ahead, 20, "a kill between two merges")
        expect_refused()
        with Cluster(1) as other:
            holdfast(other, "restore", state_of(node), status=EXIT_INPUT, says="later entries")
        node.start()
        c.wait_ready()
        stop(node)
        holdfast(c, "backup", "verify", state_of(node))


def test_copy_that_is_no_backup_is_refused():
    with Cluster(1) as c:
        node, backup, copy = c.nodes[0], os.path.join(c.dir, "backup.db"), os.path.join(c.dir, "copy.db")
        node.call("SET", "k", "v")
        holdfast(c, "backup", backup)
        stop(node)
        shutil.copy(state_of(node), copy)
        node.start()
        c.wait_ready()
        for path in (backup, copy):
            node.call("DEL", "k")
            for args in (("backup", "verify", path), ("restore", path)):
                holdfast(c, *args, status=8 if path == copy else 0, says="may lack recent writes" * (path == copy))


def expect_rows(c, node, tag):
    c.wait_ready()
    values = node.call("MGET", *range(LARGE_ROWS), timeout=30)
    expect(all(v is not None and v.startswith(tag) for v in values), "rows are missing or old")
    expect(scrubbed(node)["state"] == b"sound" and node.info()["healings"] == "0", "the state file is not intact")


def finish_merge_of_0_2(recording):
    """Version 0.2 was killed at one stage of a merge."""
    c = alone()
    node = c.nodes[0]
    unpack("0.2", recording, node.dir)
    with c:
        expect_rows(c, node, b"first")
        expect(size_of(node, "state.db-index") == 0, "a stale state.db-index remains")
        write_large_rows(node, b"second")
        node.kill()
        node.start()
        expect_rows(c, node, b"second")


def test_uncommitted_merge_of_0_2_from_a_recording():
    finish_merge_of_0_2("merge-uncommitted")


def test_committed_merge_of_0_2_from_a_recording():
    finish_merge_of_0_2("merge-committed")


def test_unfinished_checkpoint_of_0_2_from_a_recording():
    """The WAL is committed, state.db-index exists, and some pages have been copied."""
    finish_merge_of_0_2("merge-half-copied")
