"""The parts that the Python applications share. See ../application.py for the protocol."""
import os
import sys
import time


def record(event, job_id):
    with open("events", "a") as events:
        events.write(f"{event} {job_id}\n")


def perform(job_id, kind):
    if kind == "retried" and not os.path.exists(f"failed-{job_id}"):
        open(f"failed-{job_id}", "w").close()
        raise RuntimeError("the first attempt fails")
    record("ran", job_id)


def produce(enqueue):
    for line in sys.stdin:
        job_id, kind = line.split()
        while True:
            try:
                enqueue(job_id, kind)
                break
            except Exception as error:
                print(repr(error), file=sys.stderr)
                time.sleep(0.1)
        record("queued", job_id)
