"""Jobs run in Lua or Python workers while workers and nodes are killed and paused. Each completion increments a counter in
the same transaction, so the counter shows a job that is lost or completed twice.

HOLDFAST_SEED fixes the choice of faults, but not their timing. For a longer run:

    HOLDFAST_JOBS=200000 tests/cluster/run.py job_faults."""
import os
import random
import signal

import lua_programs
import python_programs
from cluster import SEED, Cluster, expect, wait_for
from levels import wait_level
from replies import fields
from workers import Session

JOBS = int(os.environ.get("HOLDFAST_JOBS", "10000"))
WORKERS = 8
GROUPS = 20
JOBS_PER_FAULT = 500
WORKER = """
local client = state.connect { session_ttl = 1.5 }
assert(client.queue("jobs").work(function(job)
  job.complete(job.payload, function(tx)
    tx.increment("completed")
    tx.increment("sum", job.payload)
  end)
end, { until_empty = true }))"""
PYTHON_WORKER = """
def count(job):
    job.complete(job.payload, lambda tx: (tx.increment("completed"), tx.increment("sum", job.payload)))
holdfast.Client(session_ttl=1.5).queue("jobs").work(count, until_empty=True)"""


class Run:
    def __init__(self, c, jobs, new_worker):
        self.c, self.rng, self.jobs, self.new_worker = c, random.Random(SEED), jobs, new_worker
        self.client = Session(c.nodes, self.rng, ttl_ms=3600000)
        self.workers = []

    def info(self):
        return fields(self.client.any("QUEUE", "INFO", "jobs"))

    def fill(self):
        self.client.once("QUEUE", "CONFIG", "jobs", "ATTEMPTS", 1000, "BACKOFF", 1, "KEEPCOUNT", self.jobs, "PERGROUP", 2)
        for at in range(0, self.jobs, 100):
            group = ("GROUP", at // 100 % GROUPS) if at % 200 else ()
            self.client.once("QUEUE", "PUTMANY", "jobs", "BATCH", "all", *group, "JOBS", *(w for n in range(at, at + 100) for w in ("int", n)))

    def start_worker(self):
        self.workers.append(self.new_worker(self.c))

    def remove_worker(self):
        return self.workers.pop(self.rng.randrange(len(self.workers)))

    def wait_done(self, n):
        wait_for(lambda: self.info()["total-done"] >= min(n, self.jobs), 60, "%d completed jobs" % n)

    def kill_worker(self):
        worker = self.remove_worker()
        worker.kill()
        worker.communicate()
        self.start_worker()

    def pause_worker(self):
        """The worker stays paused until others have completed all jobs, including its own."""
        worker = self.remove_worker()
        worker.send_signal(signal.SIGSTOP)
        self.start_worker()
        return worker

    def kill_node(self, node):
        node.kill()
        self.wait_done(self.info()["total-done"] + 50)
        node.start()
        self.c.wait_ready()

    def pause_leader(self):
        leader = self.c.wait_leader()
        leader.pause()
        self.client.lost()
        self.client.nodes = [n for n in self.c.nodes if n is not leader]
        self.client.any("SET", "elected", 1)
        leader.resume()
        self.client.nodes = self.c.nodes


def test_ten_thousand_jobs_complete_exactly_once_slow():
    return complete_under_faults(JOBS, lambda c: lua_programs.start(c, WORKER))


def test_python_workers_complete_jobs_exactly_once_slow():
    return complete_under_faults(JOBS // 250 * 100, lambda c: python_programs.start(c, PYTHON_WORKER))


def complete_under_faults(jobs, new_worker):
    with Cluster() as c:
        wait_level(c)
        run, paused = Run(c, jobs, new_worker), []
        run.fill()
        for _ in range(WORKERS):
            run.start_worker()
        node_faults = [lambda: run.kill_node(c.wait_leader()), run.pause_leader, lambda: run.kill_node(run.rng.choice(c.nodes))]
        for i, done in enumerate(range(JOBS_PER_FAULT, jobs - JOBS_PER_FAULT, JOBS_PER_FAULT)):
            run.wait_done(done)
            run.kill_worker()
            if i % 3 == 0 and len(paused) < 2 * WORKERS:
                paused.append(run.pause_worker())
            if i % 2 == 0:
                node_faults[i // 2 % len(node_faults)]()
        run.wait_done(jobs)
        for worker in paused:
            worker.send_signal(signal.SIGCONT)
        for worker in run.workers + paused:
            lua_programs.finish(worker)
        completed, total = run.client.any("MGET", "completed", "sum")
        expect(int(completed) == jobs, "the counter is %s after %d jobs", completed, jobs)
        expect(int(total) == sum(range(jobs)), "the payloads add up to %s", total)
        batch, info = fields(run.client.any("QUEUE", "BATCH", "jobs", "all")), run.info()
        expect(batch["done"] == batch["total"] == jobs, "the batch is %s", batch)
        expect(info["total-failed"] > 0, "no fault hit a worker that held a job")
        c.wait_same_state()
        return "%d attempts were lost with their workers" % info["total-failed"]
