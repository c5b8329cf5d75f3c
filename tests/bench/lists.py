#!/usr/bin/python3
"""lists.py [BUILD...] - pushes per second of 16 Lua workers on one list of 10,000 items, on three nodes.

Each BUILD supplies the Lua client (default: the current build). The client of version 0.2 uses compare-and-swap."""
import json
import os
import sys
import time

import sides  # noqa: F401 (puts tests/harness on the path)
import lua_programs as lua
from cluster import BUILD, Cluster

WORKERS, ITEMS, PUSHES = 16, 10000, 100
WORKER = """
local failed = 0
for i = 1, %d do
  if state.list_push("l", "job-" .. i) < 0 then failed = failed + 1 end
end
print(failed)
""" % PUSHES


def measure(build: str) -> None:
    with Cluster() as c:
        items = json.dumps(["job-%d" % i for i in range(ITEMS)], separators=(",", ":"))
        c.wait_leader().call("VSET", "l", items, "TYPE", "json")
        began = time.monotonic()
        workers = [lua.start(c, WORKER, build) for _ in range(WORKERS)]
        failed = sum(int(lua.finish(worker)) for worker in workers)
        rate = (WORKERS * PUSHES - failed) / (time.monotonic() - began)
        print("%s: %.0f pushes per second, %d of %d failed" % (build, rate, failed, WORKERS * PUSHES))


if __name__ == "__main__":
    for name in sys.argv[1:] or [BUILD]:
        measure(os.path.abspath(name))
