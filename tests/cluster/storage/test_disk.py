"""Disks that fill up: writes are refused in plain words before anything is lost, reads go on, and it clears itself."""
import contextlib
import os
import signal

from cli import holdfast
from cluster import Cluster, Node, expect, wait_for
from stock import small_disk
from wire import Lost, ReplyError

SIZE_MIB = 160
FILL_KEYS_MAX = 400000
SETTINGS = dict(segment_bytes="1m", checkpoint_bytes="1m", log_keep_entries=100, log_keep_bytes="1m", flush_interval_ms=20, disk_reserve_bytes="32m")


class SmallDisks(Cluster):
    """Every data directory is a file system of size_mib."""

    def __init__(self, *args, size_mib=SIZE_MIB, **settings):
        super().__init__(*args, **settings)
        self.size_mib, self.mounts = size_mib, contextlib.ExitStack()

    def start(self):
        for n in self.nodes:
            self.mounts.enter_context(small_disk(n.dir, self.size_mib << 10))
        return super().start()

    def end_processes(self):
        with self.mounts:
            return super().end_processes()


def fill(node, mode="wb"):
    """Leave no space on the node's disk; the path of the file that takes it."""
    path = os.path.join(node.dir, "filler")
    with open(path, mode, buffering=0) as f:
        for piece in (1 << 20, 4096):
            try:
                while True:
                    f.write(b"x" * piece)
            except OSError:
                pass
    return path


def write_until_refused(node):
    """Write new keys until one is refused; the refusal. A busy machine may leave some without an answer before."""
    with node.wire(20) as w:
        for start in range(0, FILL_KEYS_MAX, 100):
            for reply in w.pipeline([("SET", "fill:%d" % i, "v" * 1000) for i in range(start, start + 100)]):
                if isinstance(reply, ReplyError) and reply.code != "UNKNOWN":
                    expect(reply.code == "MISCONF", "a write to a full disk was refused with '%s'", reply)
                    return reply
    expect(False, "no write was refused, though the disk has no space")


def delete(c, keys):
    """How many were deleted. With little space deletes go at the pace of the disk, and one may be told to come again."""
    gone, unknown = [], []
    there = wait_for(lambda: [c.wait_leader().call("EXISTS", *keys)], 20, "a read")[0]

    def done():
        try:
            gone.append(c.wait_leader().call("DEL", *keys))
        except ReplyError as e:
            unknown.append(e.code == "UNKNOWN")
            expect(e.code in {"CLUSTERDOWN", "TRYAGAIN", "OVERLOADED", "UNKNOWN"}, "a delete on a full disk was refused with '%s'", e)
        return gone
    wait_for(done, 20, "deletes")
    return there if any(unknown) else gone[0]


def test_a_disk_that_fills_up(n_nodes=1):
    """Filled by what is written, all at the same pace: writes are refused while every node still serves reads, and
    deleting helps."""
    with SmallDisks(n_nodes, **SETTINGS) as c:
        leader = c.wait_leader()
        try:
            said = write_until_refused(leader)
        except Lost:
            said = None
        for n in c.nodes:
            expect(n.alive(), "%s stopped instead of refusing writes: %s", n, n.log_text().splitlines()[-1])
            expect(n.call("GET", "fill:0") == b"v" * 1000, "reads stopped with the writes")
        for start in range(0, 200000, 1000):
            if delete(c, ["fill:%d" % i for i in range(start, start + 1000)]) == 0:
                break
        wait_for(lambda: c.wait_leader().call("SET", "k", "w") == "OK", 20, "writes when there is space again")
        c.wait_same_state()
    return str(said)


def test_three_disks_that_fill_up_slow():
    return test_a_disk_that_fills_up(3)


def stall_log(leader: Node, follower: Node) -> None:
    def waits_for_space() -> bool:
        fill(follower, "ab")
        with contextlib.suppress(Lost), leader.wire(20) as w:
            w.pipeline([("SET", "k", "v" * 1000000)])
        fill(follower, "ab")
        return follower.info()["log_waits_for_space"] == "1"

    wait_for(waits_for_space, 60, "the follower's log to run out of space")


def test_a_voter_with_a_full_disk_does_not_count_slow() -> None:
    with SmallDisks(size_mib=400, **SETTINGS) as c:
        leader, (full, other) = c.wait_leader(), c.followers()
        stall_log(leader, full)
        for verb, node in (("remove", other), ("demote", other), ("remove", leader)):
            for options in (("--dry-run",), ()):
                holdfast(c, "member", verb, node.id, *options, status=5, says="would lose its quorum")
        expect(leader.call("SET", "k", "v") == "OK", "the cluster has stopped")
        stall_log(leader, other)
        holdfast(c, "status", status=1, says="1 of 3 voters are ready: that is less than a quorum")


def test_all_disks_are_filled_by_others_slow():
    """With the settings that everybody has. Nobody ends, deletes go on, a node starts without a byte left, and all clears itself."""
    with SmallDisks(size_mib=500, segment_bytes=None, disk_reserve_bytes=None) as c:
        leader = c.wait_leader()
        with leader.wire(20) as w:
            w.pipeline([("SET", "row:%d" % i, "v" * 1000) for i in range(20000)])
        paths = [fill(n) for n in c.nodes]
        for n in c.nodes:
            write_until_refused(n)
        for start in range(0, 10000, 1000):
            expect(delete(c, ["row:%d" % i for i in range(start, start + 1000)]) == 1000, "rows were not there")
        for signum in (signal.SIGKILL, signal.SIGTERM):
            node = c.followers()[0]
            node.kill(signum)
            node.start()
            c.wait_ready(30)
        for n in c.nodes:
            expect(n.call("GET", "row:19999") == b"v" * 1000, "reads stopped with the writes")
        for path in paths:
            os.remove(path)
        wait_for(lambda: c.wait_leader().call("SET", "k", "w") == "OK", 20, "writes when there is space again")
        c.wait_same_state()


def outlast_a_full_disk(segment_bytes: str, size_mib: int, n_spares: int) -> None:
    """Another program takes the last byte. The log then has to take more than its spare segments hold."""
    with SmallDisks(1, size_mib=size_mib, segment_bytes=segment_bytes, disk_reserve_bytes=None) as c, c.nodes[0].wire(60) as w:
        node = c.nodes[0]
        w.pipeline([("SET", "row:%d" % i, "v" * 1000) for i in range(5000)])
        session = w.call("SESSION", "OPEN", "TTL", 60000)
        w.call("LOCK", "ACQUIRE", "held", session)
        wait_for(lambda: sum(name.startswith("spare-") for name in os.listdir(node.dir)) >= n_spares, 30, "the spare segments")
        path = fill(node)
        write_until_refused(node)
        expect(w.call("QUEUE", "PAUSE", "q") == 1, "the queue was not paused")
        for start in range(0, 5000, 10):
            expect(w.call("DEL", *("row:%d" % i for i in range(start, start + 10)), *["x" * 500] * 400) == 10, "rows were not there")
            w.call("SESSION", "KEEPALIVE", session)
        expect(w.call("LOCK", "RELEASE", "held", session) == 1, "the lock was lost")
        os.remove(path)
        wait_for(lambda: node.call("SET", "k", "w") == "OK", 20, "writes when there is space again")


def test_deletes_work_with_any_segment_size_slow() -> None:
    outlast_a_full_disk("64k", 240, 1024)
    outlast_a_full_disk("8m", 240, 8)
    outlast_a_full_disk("256m", 900, 2)


def test_deletes_work_if_only_one_spare_fits() -> None:
    """Another program also takes all space that the node frees."""
    with SmallDisks(1, size_mib=120, disk_reserve_bytes="8m") as c:
        node = c.nodes[0]
        wait_for(lambda: any(name.startswith("spare-") for name in os.listdir(node.dir)), 30, "the spare segment")
        wait_for(lambda: fill(node, "ab") and node.info()["disk_free_bytes"] == "0", 20, "a full disk")
        for _ in range(20):
            node.call("DEL", *["x" * 500] * 20)
            path = fill(node, "ab")
        node.kill()
        node.start()
        c.wait_ready().call("DEL", "k")
        os.remove(path)
        wait_for(lambda: node.call("SET", "k", "w") == "OK", 20, "writes when there is space again")
        node.kill()
        node.start()
        c.wait_ready().call("BLPOP", "nothing", 1)  # Meanwhile, the node fails to make a spare.
        node.call("SET", "k", "v")
