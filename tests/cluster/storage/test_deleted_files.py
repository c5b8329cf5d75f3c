"""Another program deletes, renames or replaces files under running nodes."""
import glob
import os
import shutil

import cli
from cluster import Cluster, expect, wait_for


def delete_logs(directory):
    for path in glob.glob(directory + "/log-*"):
        os.remove(path)


def put_back_old_copy(directory):
    os.rename(directory, directory + ".moved")
    os.rename(directory + ".old", directory)


def has_restored(node, count):
    parts = node.log_text().split("restarting to restore")
    return len(parts) > count and "has restored files" in parts[count]


def test_all_nodes_restore_their_files():
    with Cluster() as c:
        c.wait_leader()
        for node in c.nodes:
            node.kill()
            shutil.copytree(node.dir, node.dir + ".old")
            node.start()
        for count, tamper in enumerate((delete_logs, shutil.rmtree, put_back_old_copy), 1):
            c.wait_ready()
            cli.holdfast(c, "call", "INCR", "n")
            for node in c.nodes:
                node.pause()  # Otherwise the node may be faster than the deletion.
                tamper(node.dir)
                node.resume()
            wait_for(lambda: all(has_restored(node, count) for node in c.nodes), 60, "the restoration")
            for node in c.nodes:
                node.kill()
            for node in c.nodes:
                node.start()
            expect(c.wait_ready().call("GET", "n") == b"%d" % count, "%s has lost a write", tamper.__name__)
        c.wait_same_state()
        for command in ("status", "check"):
            wait_for(lambda: "has restored files" in cli.holdfast(c, command), 30, "the note of " + command)


def test_truncated_logs_lose_no_write():
    with Cluster() as c:
        leader = c.wait_ready()
        for _ in range(20):
            leader.call("INCR", "n")
        for node in c.nodes:
            node.pause()  # Otherwise it may restart before its last file is truncated.
            for path in glob.glob(node.dir + "/log-*"):
                os.truncate(path, 0)
        for node in c.nodes:
            node.resume()
        wait_for(lambda: all("the Raft log is corrupt" in node.log_text() for node in c.nodes), 60, "the restarts")
        expect(c.wait_ready().call("INCR", "n") == 21, "a write is lost")
        wait_for(lambda: "has found damage in its log" in cli.holdfast(c, "status", status=None), 30, "the note")
        for node in c.nodes:
            node.kill()
        for node in c.nodes:
            node.start()
        expect(c.wait_ready().call("GET", "n") == b"21", "a write is lost after a crash")
