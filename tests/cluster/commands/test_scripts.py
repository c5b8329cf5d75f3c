"""A lock that is made of scripts provides mutual exclusion while real leaders are killed."""
import threading

from cluster import Cluster, expect, wait_for
from wire import Lost, ReplyError, Wire

TAKE = "if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return redis.call('incr', KEYS[2]) end return false"
FREE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"


class Holder(threading.Thread):
    """Takes the lock, counts inside of it without any help from the server, and frees it."""

    shared = {"inside": 0, "count": 0, "wrong": None}

    def __init__(self, node, name):
        super().__init__(daemon=True)
        self.node, self.name = node, name
        self.stopping = threading.Event()
        self.held = 0

    def hold(self, wire):
        if wire.call("EVAL", TAKE, 2, "lock", "grants", self.name, 30000) is None:
            return
        self.shared["inside"] += 1
        if self.shared["inside"] != 1:
            self.shared["wrong"] = "%s is not alone in the lock" % self.name
        self.shared["inside"] -= 1
        self.free()
        self.held += 1

    def free(self):
        """Freeing is safe to repeat until it is answered."""
        while not self.stopping.is_set():
            try:
                with Wire(self.node.port, 15) as wire:
                    wire.call("EVAL", FREE, 1, "lock", self.name)
                    return
            except (Lost, ReplyError):
                self.stopping.wait(0.01)

    def run(self):
        while not self.stopping.is_set():
            try:
                with Wire(self.node.port, 15) as wire:
                    while not self.stopping.is_set():
                        self.hold(wire)
            except (Lost, ReplyError):
                self.free()  # Whether it was taken is not known: then it is free now.


def test_a_lock_by_scripts_excludes_slow():
    with Cluster() as c:
        holders = [Holder(n, "%d.%d" % (n.id, i)) for n in c.nodes for i in range(2)]
        for h in holders:
            h.start()
        try:
            for _ in range(3):
                before = sum(h.held for h in holders)
                wait_for(lambda: sum(h.held for h in holders) >= before + 50, 30, "the lock is held and freed")
                victim = c.wait_leader()
                victim.kill()
                c.wait_leader()
                victim.start()
                c.wait_ready()
        finally:
            for h in holders:
                h.stopping.set()
            for h in holders:
                h.join(30)
        expect(Holder.shared["wrong"] is None, "%s", Holder.shared["wrong"])
        held, grants = sum(h.held for h in holders), int(c.wait_leader().call("GET", "grants"))
        expect(grants >= held, "%d grants for %d times held", grants, held)
        c.wait_same_state()
    return "held %d times, %d grants" % (held, grants)
