"""A snapshot on its way, and what may happen to it: a link that breaks, either end killed, damage, a full disk, a second
node that needs one, too. Small states at a slow pace, so that there is a way; chance decides nothing here."""
import os
import signal
import subprocess

from cluster import Cluster, Unavailable, expect, wait_for
from faults.switch import SwitchedCluster
from members import members
from short_log import cut_log, write_keys

EXIT_DISK = 4
# The log is cut soon, so that who was away needs a snapshot.
SETTINGS = dict(segment_bytes="64k", log_keep_entries=50, log_keep_bytes="64k", checkpoint_bytes="1m", flush_interval_ms=20,
                snapshot_bytes_per_s="3m")
KEYS, VALUE_BYTES = 1000, 1500
DISK_MIB = 96


def leave_one_behind(c):
    """A cluster of which one node, killed, needs a snapshot; (leader, that one). The leader's state file has all keys by
    then: a copy that the log behind it outweighs is thrown away rather than kept."""
    away = c.followers()[0]
    away.kill()
    leader = c.wait_leader()
    write_keys(leader, 0, KEYS, VALUE_BYTES)
    cut_log(leader)
    return leader, away


def stream(node, direction):
    """What INFO says of a snapshot on its way: {} when none is."""
    line = node.info().get("snapshot_" + direction, "")
    return {k: int(v) for k, v in (part.split("=") for part in line.split(",") if part)}


def wait_half_way(leader, node, deadline_s=20):
    """Some of the snapshot has arrived, and some has not; how much there is. MEMBER LIST says so, too."""
    def going():
        if int(node.info()["snapshots_installed"]) > 0:
            raise Unavailable("this machine was too slow to see the snapshot on its way")
        before, percent, after = stream(leader, "sending"), members(leader)[node.id]["snapshot_percent"], stream(leader, "sending")
        if not before or not after or not 0 < after["bytes"] < after["total"]:
            return None
        expect(0 <= percent <= 100, "MEMBER LIST says that %d %% of a snapshot under way have come", percent)
        return after["total"]
    return wait_for(going, deadline_s, "a snapshot to be on its way")


def wait_whole(c, node):
    wait_for(lambda: int(node.info()["snapshots_installed"]) >= 1, 60, "the snapshot to be installed")
    c.wait_ready(30)
    c.wait_same_state(30)
    with node.wire() as w:
        w.call("READONLY")
        value = w.call("GET", "key:%d" % (KEYS - 1))
    expect(value.startswith(b"%d:" % (KEYS - 1)), "the node that was brought up to date reads %r", value[:40])


def test_broken_link():
    """What has come is not sent again, and no second copy is made for it."""
    with SwitchedCluster(**SETTINGS) as c:
        leader, away = leave_one_behind(c)
        away.start()
        wait_half_way(leader, away)
        elections = leader.info()["elections"]
        c.switch.reset(leader.id, away.id)
        wait_whole(c, away)
        if c.wait_leader() is not leader or leader.info()["elections"] != elections:
            raise Unavailable("the leader changed: this machine was too slow to see the snapshot on its way")
        made = leader.log_text().count("creating a snapshot")
        expect(made == 1, "the snapshot was made %d times", made)
        expect("resuming the snapshot" in away.log_text(), "it was begun from the start")


def test_receiver_killed():
    with Cluster(**SETTINGS) as c:
        leader, away = leave_one_behind(c)
        away.start()
        wait_half_way(leader, away)
        away.kill()
        away.start()
        wait_whole(c, away)
        expect(not os.path.exists(os.path.join(away.dir, "incoming.db")), "what had come before is left over")


def test_sender_killed():
    """The next leader makes its own; what the first had made is gone when it is back."""
    with Cluster(**SETTINGS) as c:
        leader, away = leave_one_behind(c)
        away.start()
        wait_half_way(leader, away)
        leader.kill()
        wait_whole(c, away)
        leader.start()
        c.wait_ready(30)
        c.wait_same_state(30)
        expect(not os.path.exists(os.path.join(leader.dir, "snapshot.db")), "the copy is left over")


def test_damage_on_the_way():
    """The copy is damaged while it is sent: what arrives is not taken for a state, and another is sent."""
    with Cluster(**SETTINGS) as c:
        leader, away = leave_one_behind(c)
        away.start()
        total = wait_half_way(leader, away)
        with open(os.path.join(leader.dir, "snapshot.db"), "r+b") as f:
            f.seek(total - 65536)
            f.write(b"\xff" * 65536)
        wait_for(lambda: "corrupt" in away.log_text(), 30, "the damage to be found")
        wait_whole(c, away)


def test_two_at_once():
    """Two nodes join, and both need a snapshot."""
    with Cluster(**SETTINGS) as c:
        write_keys(c.wait_leader(), 0, KEYS, VALUE_BYTES)
        cut_log(c.wait_leader())
        new = [c.newcomer(4), c.newcomer(5)]
        for node in new:
            node.join(c.wait_leader(), learner="yes")
            wait_for(lambda node=node: node.id in members(c.wait_leader()), 20, "the node to be a member")
        for node in new:
            wait_whole(c, node)


class SmallDisk:
    """A file system of its own for one node's directory, with a file that takes its space."""

    def __init__(self, node):
        os.makedirs(node.dir, exist_ok=True)
        self.path = node.dir
        self.filler = os.path.join(node.dir, "filler")
        mount = ["mount", "-t", "tmpfs", "-o", "size=%dm" % DISK_MIB, "holdfast-test", self.path]
        if subprocess.call(mount, stderr=subprocess.DEVNULL) != 0:
            raise Unavailable("this user may not mount a small file system")

    def leave(self, free):
        """Take all space but so much."""
        with open(self.filler, "ab", buffering=0) as f:
            f.truncate(max(0, f.tell() - max(0, free - self.free())))
            while self.free() > free:
                try:
                    f.write(b"x" * min(1 << 20, self.free() - free))
                except OSError:
                    return

    def free(self):
        fs = os.statvfs(self.path)
        return fs.f_bavail * fs.f_frsize

    def clear(self):
        os.remove(self.filler)

    def unmount(self):
        subprocess.call(["umount", "-l", self.path])


class DiskCluster(Cluster):
    """The last node's directory is a small disk."""

    def start(self):
        self.disk = SmallDisk(self.nodes[-1])
        return super().start()

    def close(self, failed=None):
        try:
            super().close(failed)
        finally:
            self.disk.unmount()
            subprocess.call(["rm", "-rf", self.dir])


def refusals(node):
    return node.log_text().count("cannot store the snapshot")


def test_full_disk():
    """The node says so, keeps its old state, goes on serving it, and takes the snapshot once there is space. First the
    space is missing from the start, then it goes while the snapshot comes."""
    with DiskCluster(**dict(SETTINGS, disk_reserve_bytes="16m")) as c:
        away, disk = c.nodes[-1], c.disk
        if c.wait_leader() is away:
            away.call("MEMBER", "TRANSFER")
            c.wait_leader(not_node=away)
        c.wait_leader().call("SET", "old", "state")
        c.wait_same_state()
        expect(away.kill(signal.SIGTERM) == 0, "a node that was asked to stop")
        leader = c.wait_leader()
        write_keys(leader, 0, KEYS, VALUE_BYTES)
        cut_log(leader)
        disk.leave(15 << 20)
        away.start()
        wait_for(lambda: refusals(away) == 1, 30, "the node to say that there is no space")
        with away.wire() as w:
            w.call("READONLY")
            expect(w.call("GET", "old") == b"state", "the old state is not there any more")
        disk.leave(20 << 20)
        wait_half_way(leader, away, 40)
        disk.leave(0)
        wait_for(lambda: refusals(away) == 2 or not away.alive(), 40, "the node to say that the disk is full")
        disk.clear()
        if not away.alive():
            code = away.wait_exit()
            expect(code == EXIT_DISK, "it ended with status %s: %s", code, away.log_text()[-300:])
            away.start()
        wait_whole(c, away)
