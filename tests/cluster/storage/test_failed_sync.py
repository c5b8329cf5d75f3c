"""One sync fails with ENOSPC and drops its pages; a retry would succeed. The node exits with status 4. It restarts without a
reboot, so the page cache shows data that the disk lacks. A power cut after that loses no acknowledged write."""
import random

from cluster import SEED, expect, wait_for
from faults.disks import DiskCluster
from wire import Lost, ReplyError

EXIT_DISK = 4
KEYS = 50


class Writer:
    """Overwrites the same keys with a growing round number."""

    def __init__(self, node):
        self.node = node
        self.sent = self.acknowledged = 0

    def write(self):
        self.sent += 1
        with self.node.wire() as w:
            replies = w.pipeline([("SET", "key:%d" % i, "%-4000d" % self.sent) for i in range(KEYS)])
        if not any(isinstance(reply, ReplyError) for reply in replies):
            self.acknowledged = self.sent
        return self.acknowledged == self.sent

    def write_until_exit(self):
        try:
            self.write()
        except Lost:
            pass
        return not self.node.alive()

    def check(self, after):
        rounds = [int(value or 0) for value in self.node.call("MGET", *("key:%d" % i for i in range(KEYS)))]
        expect(min(rounds) >= self.acknowledged, "%s: round %d was acknowledged, but the keys have %s", after, self.acknowledged, set(rounds))


def fail_syncs(*names, fault=lambda disk, name: disk.fail_one_sync("ENOSPC", name), error="No space left"):
    chance = random.Random(SEED)
    with DiskCluster(1) as c:
        node = c.nodes[0]
        writer = Writer(node)
        for name in names:
            wait_for(writer.write, 10, "a write")
            fault(c.disk(node), name)
            wait_for(writer.write_until_exit, 10, "the node to exit after a failed sync of %s" % name)
            expect(node.wait_exit() == EXIT_DISK, "the exit status after a failed sync of %s", name)
            expect(error in node.log_text().splitlines()[-1], "the last log line does not give the error")
            c.disk(node).heal()
            node.start()
            wait_for(writer.write, 10, "a write after the restart")
            c.power_cut([node], chance)
            node.start()
            c.wait_ready()
            writer.check(name)


def test_of_the_state():
    fail_syncs("state.db$", "state.db-wal", "run-")


def test_of_the_log():
    fail_syncs("spare-", ".")  # The test disk knows an open segment by the name that it had as a spare.


def test_an_io_error_of_the_state_has_the_same_effect():
    fail_syncs("write", "sync", fault=lambda disk, call: disk.fail("EIO", call, "state.db"), error="error")


def test_at_startup():
    with DiskCluster(1) as c:
        node = c.nodes[0]
        for name in ("meta", "log-", "state.db-wal", "."):
            expect(node.call("INCR", name) == 1, "a write")
            node.kill()
            c.disk(node).fail_one_sync("ENOSPC", name)
            expect(node.start().wait_exit() == EXIT_DISK, "the exit status after a failed sync of %s", name)
            node.start()
            c.wait_ready()
            expect(node.call("GET", name) == b"1", "a write was lost")


def test_of_a_backup():
    with DiskCluster(1) as c:
        node = c.nodes[0]
        c.disk(node).fail_one_sync("ENOSPC", "backup.new")
        node.call("BGSAVE")
        expect(node.wait_exit() == EXIT_DISK, "the exit status")
