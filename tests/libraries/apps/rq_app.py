"""The producer and the worker for RQ."""
import sys
from datetime import timedelta

from rq import Queue, Retry, Worker

import jobs
from connection import connection

queue = Queue(connection=connection)


def enqueue(job_id, kind):
    retry = Retry(max=5, interval=1)
    if kind == "delayed":
        queue.enqueue_in(timedelta(seconds=1), jobs.perform, job_id, kind, retry=retry)
    else:
        queue.enqueue(jobs.perform, job_id, kind, retry=retry)


if sys.argv[1] == "produce":
    jobs.produce(enqueue)
else:
    Worker([queue], connection=connection).work(logging_level="WARNING")
