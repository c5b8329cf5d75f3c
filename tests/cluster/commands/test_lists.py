"""Each item of a list is worked on once while real nodes are killed."""
import random
import threading

from cluster import SEED, Cluster, expect, wait_for
from workers import Session, Threads, kill_nodes

PRODUCERS, WORKERS = 2, 4
ITEMS = 150  # Of each producer.
KILLS = 3


def produce(cluster):
    def body(chance, name):
        session = Session(cluster.nodes, chance, ttl_ms=60000, name=name)
        for i in range(ITEMS):
            session.once("RPUSH", "queue", "%s-%d" % (name, i))
        session.close()

    return body


def work(cluster, stop, done, mutex):
    """Wait for items, and note each with a count of its own: one done twice would show there."""

    def body(chance, name):
        session = Session(cluster.nodes, chance, ttl_ms=60000, name=name)
        while not stop.is_set():
            item = session.once("BLPOP", "queue", 1, deadline_s=60)
            if item is None:
                continue
            expect(session.once("HINCRBY", "done", item[1].decode(), 1) == 1, "%s was worked on before", item[1])
            with mutex:
                done.append(item[1])
        session.close()

    return body


def test_each_item_is_worked_on_once_slow():
    done, mutex = [], threading.Lock()
    with Cluster() as c:
        threads = Threads(SEED)
        for i in range(WORKERS):
            threads.start(work(c, threads.stopping, done, mutex), "worker-%d" % i)
        for i in range(PRODUCERS):
            threads.start(produce(c), "producer-%d" % i)
        kill_nodes(c, random.Random(SEED), KILLS)
        wait_for(lambda: len(done) >= PRODUCERS * ITEMS, 60, "all items are done")
        threads.stopping.set()
        threads.join()
        expect(len(done) == len(set(done)) == PRODUCERS * ITEMS, "%d items done, %d different", len(done), len(set(done)))
        expect(c.wait_leader().call("HLEN", "done") == PRODUCERS * ITEMS, "the hash has other items than the workers")
        expect(c.wait_leader().call("EXISTS", "queue") == 0, "something is left in the queue")
        c.wait_same_state()
    return "%d items" % len(done)
