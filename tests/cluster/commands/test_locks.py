"""A lock has one holder, and its tokens grow, while real nodes are killed."""
import random
import threading

from cluster import SEED, Cluster, expect
from workers import Session, Threads, kill_nodes

WORKERS = 5
KILLS = 6


class Ledger:
    """What the workers saw: who believes to hold the lock, and every token."""

    def __init__(self):
        self.mutex = threading.Lock()
        self.inside = None
        self.highest = 0
        self.grants = 0

    def enter(self, worker, token):
        with self.mutex:
            expect(self.inside is None, "%s holds the lock while %s does", worker, self.inside)
            expect(token > self.highest, "token %d after %d", token, self.highest)
            self.inside, self.highest = worker, token
            self.grants += 1

    def leave(self):
        with self.mutex:
            self.inside = None


def fight(cluster, stop, ledger):
    """Take the lock, change a common value in two steps that a second holder would break, let go; again and again."""

    def body(chance, name):
        session = Session(cluster.nodes, chance, ttl_ms=30000, name=name)
        while not stop.is_set():
            token = session.once("LOCK", "ACQUIRE", "fought-for", "-", "WAIT", 20000, deadline_s=60)
            if token is None:
                continue
            ledger.enter(name, token)
            before = int(session.any("GET", "value") or 0)
            session.once("GUARD", "fought-for", token, "SET", "value", before + 1)
            ledger.leave()
            expect(session.once("LOCK", "RELEASE", "fought-for", "-", "TOKEN", token) == 1, "%s lost its lock", name)
        session.close()

    return body


def test_workers_fight_while_nodes_are_killed_slow():
    ledger = Ledger()
    with Cluster() as c:
        threads = Threads(SEED)
        body = fight(c, threads.stopping, ledger)
        for i in range(WORKERS):
            threads.start(body, "worker-%d" % i)
        kill_nodes(c, random.Random(SEED), KILLS)
        threads.stopping.set()
        threads.join()
        value = int(c.wait_leader().call("GET", "value"))
        expect(value == ledger.grants, "%d holders counted to %d", ledger.grants, value)
        c.wait_same_state()
    return "%d grants" % ledger.grants
