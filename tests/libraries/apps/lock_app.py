"""A contender that runs an example of the guide on lock libraries. See ../locks.py for the protocol."""
import os
import runpy
import sys
import time

from redis import RedisError

EXAMPLE, CONTENDER = sys.argv[1:]


def record(event: str) -> None:
    with open("events", "a") as events:
        events.write(f"{event} {CONTENDER}\n")


def work() -> None:
    record("enter")
    time.sleep(0.01)
    if os.path.exists("hold"):
        record("hold")
        while os.path.exists("hold"):
            time.sleep(0.01)
    record("leave")


client = runpy.run_path("client.py")["client"]
while True:
    try:
        runpy.run_path(EXAMPLE, {"client": client, "work": work})
    except RedisError as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.03)
