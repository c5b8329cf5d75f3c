"""The Python worker of test_exclusion.py. Its arguments and records are those of exclusion_worker.lua."""
import contextlib
import itertools
import random
import sys
import time

import holdfast

records = open(sys.argv[1], "a", buffering=1)
rng = random.Random(sys.argv[2])
client = holdfast.Client(session_ttl=float(sys.argv[3]))
LEASE = float(sys.argv[4])
sections = itertools.count(1)


def now_ms() -> int:
    return int(time.clock_gettime(time.CLOCK_BOOTTIME) * 1000)


def section(lock: holdfast.Lock, mode: object, way: str) -> None:
    """Stays inside for a random time, whatever alive() returns."""
    entered = now = now_ms()
    number, ms, reads = next(sections), LEASE * 1200 if rng.random() < 0.1 else rng.randrange(80), rng.random() < 0.75
    while now <= entered + ms:
        fields = (f"{sys.argv[2]}.{number}", lock.name, mode, lock.token, "python-" + way, entered, now, lock.alive())
        records.write(" ".join(map(str, fields)).lower() + "\n")
        with contextlib.suppress(holdfast.Error):
            if way == "extend":
                lock.extend(LEASE)
            elif reads:
                client.get("k")
        time.sleep(0.03)
        now = now_ms()


while True:
    way = rng.choice(("lock", "hold", "extend", "semaphore"))
    wait, ttl = rng.choice((0, rng.random() / 2, 30, 30, 30)), LEASE if rng.random() < 0.75 else None
    shared, permits = rng.random() < 0.25, rng.randint(1, 3)
    with contextlib.suppress(holdfast.Refused, holdfast.Timeout, holdfast.Lost, holdfast.Unavailable):
        if way == "semaphore":
            with client.lock("pool", wait=wait, ttl=ttl, permits=(permits, 3)) as lock:
                section(lock, permits, way)
        elif way == "hold":
            lock = client.hold("mutex", wait=wait, ttl=ttl, shared=shared)
            section(lock, "shared" if shared else "exclusive", way)
            lock.release()
        else:
            with client.lock("mutex", wait=wait, ttl=ttl, shared=shared) as lock:
                section(lock, "shared" if shared else "exclusive", way)
