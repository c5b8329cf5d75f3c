"""Disks that lose what was not synced, fail, and are slow: what was acknowledged is there afterwards, a node whose disk has
failed says so and stops, and the others go on."""
import contextlib
import os
import random
import tempfile
import time

from cluster import PATIENCE, SEED, expect, wait_for
from faults.disks import DiskCluster, mounted
from load import Load, counter
from matrix import FULL
from state_file import scrubbed
from wire import Lost, ReplyError

EXIT_DISK = 4
HUNG_MS = 3600 * 1000


def test_power_cut_of_all():
    chance = random.Random(SEED)
    with DiskCluster() as c:
        with Load(c.nodes, per_node=2, readers=1) as load:
            for _ in range(5 if FULL else 2):
                load.wait_going_on(c.nodes, time.monotonic())
                c.power_cut(c.nodes, chance)
                for n in c.nodes:
                    n.start()
                c.wait_ready(30)
        acknowledged, unknown = load.check(counter(c))
        c.wait_same_state()
        return "%d acknowledged, %d unknown; %s" % (acknowledged, unknown, c.lost())


def test_lying_disks_are_found_out_slow():
    """If syncs save nothing, a power cut must lose acknowledged writes. Otherwise the test above tests nothing."""
    chance = random.Random(SEED)
    with DiskCluster(1) as c:
        node = c.nodes[0]

        def is_harmed_by_a_cut():
            before = max(node.call("INCR", "counter") for _ in range(100))
            c.power_cut(c.nodes, chance)
            node.start()
            wait_for(lambda: not node.alive() or c.leader(), 20, "the node to start or to exit")
            return not node.alive() or counter(c) < before

        c.disk(node).lie()
        expect(any(is_harmed_by_a_cut() for _ in range(20)), "20 power cuts lost nothing, though nothing had been saved")
        node.kill()


def test_hung_folder_is_given_up():
    """The log goes on in another file now and then, and waits for the folder to know it."""
    with DiskCluster(1, disk_timeout_ms=2000, segment_bytes="64k") as c:
        sick = c.nodes[0]
        c.disk(sick).slow(HUNG_MS, "sync", ".")
        with Load(c.nodes, per_node=1):
            wait_for(lambda: "has been blocked for" in sick.log_text(), 30, "%s to give its disk up" % sick)
            c.disk(sick).heal()
            expect(sick.wait_exit() == EXIT_DISK, "the exit status")


def test_vote_that_hangs():
    """A vote is stored before it is given, by the thread that serves clients: they are not left hanging either."""
    with DiskCluster(disk_timeout_ms=2000) as c:
        leader = c.wait_leader()
        sick = c.followers()[0]
        with sick.wire(30) as w:
            expect(w.call("GET", "k") is None, "before")
            c.disk(sick).slow(HUNG_MS)
            leader.kill()
            wait_for(lambda: "has been blocked for" in sick.log_text(), 20, "%s to give its disk up" % sick)
            expect(w.at_eof(20 * PATIENCE), "a client of the node that has ended is left hanging")
        c.disk(sick).heal()
        expect(sick.wait_exit() == EXIT_DISK, "the exit status")
        sick.start()
        leader.start()
        c.wait_ready()
        c.wait_same_state()


def test_failing_reads():
    """A start that cannot read its files says which; a running node that cannot stops. Neither tells a wrong story."""
    with DiskCluster(1, cache_bytes="1m") as c:
        with c.nodes[0].wire() as w:
            for start in range(0, 2000, 200):
                w.pipeline([("SET", "row:%d" % i, "v" * 1000) for i in range(start, start + 200)])
        sick = c.nodes[0]
        told = []
        for name in ("log-", "meta", "known", "state.db$"):
            sick.kill()
            c.disk(sick).fail("EIO", "read", name)
            sick.start()
            code = sick.wait_exit()
            told.append(sick.log_text().splitlines()[-1].rsplit("%s: " % sick.dir, 1)[-1])
            expect(code == EXIT_DISK and ("nput/output error" in told[-1] or "I/O error" in told[-1]), "%s: %s, %s", name, code, told[-1])
            c.disk(sick).heal()
            sick.start()
            c.wait_ready()
        with sick.wire() as w:
            w.call("READONLY")
            c.disk(sick).fail("EIO", "read", "state.db")  # The node may exit at any time from now on.
            try:
                answers = w.pipeline([("GET", "row:%d" % i) for i in range(2000)])
                wrong = [a for a in answers if a != b"v" * 1000 and not isinstance(a, ReplyError)]
                expect(not wrong, "rows that cannot be read were answered %r", wrong[:1])
            except Lost:
                pass
        wait_for(lambda: not sick.alive() or write_some(sick), 20, "%s to meet its disk" % sick)
        expect(sick.wait_exit() == EXIT_DISK, "the exit status")
        c.disk(sick).heal()
        sick.start()
        c.wait_ready()
        expect(sick.call("DBSIZE") == 2000, "rows are lost")


def test_a_disk_that_cannot_be_read_is_no_damage():
    """A scrub that cannot read the state file stops the node, and the file is not quarantined."""
    with DiskCluster(1, scrub_interval_s=0) as c:
        with c.nodes[0].wire() as w:
            w.pipeline([("SET", "row:%d" % i, "v" * 1000) for i in range(2000)])
        sick = c.nodes[0]
        wait_for(lambda: int(sick.info()["dirty_bytes"]) == 0, 20, "all rows in the state file")
        c.disk(sick).fail("EIO", "read", "state.db")
        with contextlib.suppress(Lost):
            sick.call("SCRUB", "START")
        expect(sick.wait_exit() == EXIT_DISK, "the exit status after a scrub that could not read")
        c.disk(sick).heal()
        sick.start()
        wait_for(lambda: scrubbed(sick)["state"] == b"sound", 10, "a sound state")
        expect(sick.info()["healings"] == "0", "it was quarantined")


def write_some(node):
    """Never true: what is written makes a checkpoint, which reads."""
    with node.wire() as w:
        w.pipeline([("SET", "row:%d" % i, "w" * 1000) for i in range(2000)])
    return False


def test_the_disk_forgets():
    """The disk keeps what was synced, and forgets, at some seed or other, everything else: bytes, sizes and names."""
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as folder, mounted(folder) as disk:
        lost = set()
        for seed in range(60):
            kept, made = (os.path.join(disk.mountpoint, name) for name in ("kept", "made"))
            write(kept, b"a" * 10000, sync=True)
            sync_folder(disk.mountpoint)
            write(kept, b"b" * 5000 + b"a" * 5000 + b"b" * 100, sync=False)
            write(made, b"c", sync=True)
            disk.cut(seed)
            with open(kept, "rb") as f:
                now = f.read()
            expect(now[5000:10000] == b"a" * 5000, "synced bytes were lost")
            lost |= {what for what, gone in (("bytes", b"a" in now[:5000]), ("size", len(now) == 10000), ("name", not os.path.exists(made)),
                                             ("nothing", now[:5000] == b"b" * 5000 and len(now) == 10100)) if gone}
            os.path.exists(made) and os.unlink(made)
        expect(lost == {"bytes", "size", "name", "nothing"}, "60 cuts lost no more than %s", lost)


def write(path, data, sync):
    with open(path, "r+b" if os.path.exists(path) else "wb", buffering=0) as f:
        f.write(data)
        if sync:
            f.truncate(len(data))
            os.fsync(f.fileno())


def sync_folder(path):
    folder = os.open(path, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
