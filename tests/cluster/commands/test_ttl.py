"""Many keys expire at once without stalling other clients."""
import time

from cluster import Cluster, expect, wait_for
from load import GOING_ON_WITHIN_S, Load

MANY = 100000
DUE_TOGETHER_MS = 6000
BATCH = 1000


def test_many_due_at_once_slow():
    with Cluster() as c:
        leader = c.wait_leader()
        with leader.wire(60) as w, Load(c.nodes, per_node=1) as load:
            began = time.monotonic()
            due = began + DUE_TOGETHER_MS / 1000
            for start in range(0, MANY, BATCH):
                left = max(int(1000 * (due - time.monotonic())), 1)
                replies = w.pipeline([("SET", "due:%d" % i, "v", "PX", left) for i in range(start, start + BATCH)])
                expect(all(r == "OK" for r in replies), "SET with PX")
            written = time.monotonic()
            wait_for(lambda: w.call("DBSIZE") <= 1, 60, "%d keys to expire" % MANY)
            gone = time.monotonic()
            gap = load.longest_gap(c.nodes, min(due, written) - 0.1)
        load.check(int(leader.call("GET", "counter")))
        errors = load.errors(c.nodes)
        expect(not errors, "%d errors while keys expired, first: %s", len(errors), errors and errors[0].error)
        expect(gap <= GOING_ON_WITHIN_S, "others were held up for %.3f s while keys expired", gap)
        expect(int(leader.info("stats")["expired_keys"]) >= MANY, "expired_keys in INFO")
        c.wait_same_state()
    return "written in %.1f s, gone %.1f s after due, longest pause of others %.3f s" % (written - began, gone - max(due, written), gap)
