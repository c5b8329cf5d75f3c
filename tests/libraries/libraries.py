"""The queue libraries under test, and how to start their programs."""
import sys
from dataclasses import dataclass


@dataclass
class Library:
    name: str
    producer: list[str]
    workers: list[list[str]]
    cluster_client: bool = False  # It fails over as a client of Redis Cluster, not of Sentinel.
    # Some libraries delete a job before they store it elsewhere. Each connection that does so can lose one job when
    # its node dies. `unsafe_pops` counts those connections, and `job_keys` are the keys that hold unfinished jobs.
    unsafe_pops: int = 0
    job_keys: tuple[str, ...] = ()


def node_library(name: str, program: str) -> Library:
    return Library(name, ["node", program, "produce"], 2 * [["node", program, "work"]])


PYTHON = sys.executable
CELERY_WORKER = [PYTHON, "-m", "celery", "--app=celery_app", "worker", "--concurrency=2"]
SIDEKIQ_WORKER = ["sidekiq", "--require", "./sidekiq_app.rb", "--concurrency", "2"]

LIBRARIES = [
    node_library("bullmq", "bullmq_app.js"),
    node_library("bull", "bull_app.js"),
    node_library("bee-queue", "bee_app.js"),
    # RQ 1.13 schedules an ID before it saves the job. A failed enqueue can leave that ID in the set of scheduled jobs
    # forever, so the set is not among the keys.
    Library("rq", [PYTHON, "rq_app.py", "produce"], 2 * [[PYTHON, "rq_app.py", "work"]] + [[PYTHON, "scheduler.py"]],
            unsafe_pops=2, job_keys=("rq:queue:default",)),
    Library("celery", [PYTHON, "celery_app.py"], [[*CELERY_WORKER, f"--hostname=worker{i}"] for i in range(2)],
            unsafe_pops=2, job_keys=("celery", "unacked")),
    # Each Sidekiq process has two threads that run jobs, and one that moves scheduled jobs.
    Library("sidekiq", ["ruby", "sidekiq_app.rb"], 2 * [SIDEKIQ_WORKER],
            unsafe_pops=6, job_keys=("queue:default", "schedule", "retry")),
    Library("laravel", ["php", "laravel_app.php", "produce"], 2 * [["php", "laravel_app.php", "work"]]),
    Library("symfony", ["php", "symfony_app.php", "produce"],
            [["php", "symfony_app.php", "work", f"worker{i}"] for i in range(2)],
            cluster_client=True, unsafe_pops=2, job_keys=("messages", "messages__queue")),
]
