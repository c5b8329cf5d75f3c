"""A cluster on a machine that is busy with other things gets slower, and that is all."""
import time

from bulk import Pipe, busy
from cluster import Cluster, expect

DEADLINE_MS = 3000  # Longer than the default: there are machines that stand still for so long.
DEADLINES = 3       # The last request of a load is answered so many of them after the first was sent.
LOOPS = 3
SYNCERS = 1
SETS = 40000
SCRIPT = "local n = 0 for i = 1, 20000 do n = n + i end return redis.call('INCRBY', KEYS[1], n)"


def load(node, n, command):
    """Its seconds."""
    pipe = Pipe(node, n, command)
    began = time.monotonic()
    pipe.run()
    expect(not pipe.errors, "%d commands ended in %s, after %.1f s without an answer", n, dict(pipe.errors), pipe.silence)
    return time.monotonic() - began


def test_sets_past_the_cache_slow():
    """Each looks for its key on the disk before it is applied. Through a follower: forwarded requests have the longer way."""
    with Cluster(cache_bytes="4m", request_timeout_ms=DEADLINE_MS) as c, busy(c.dir, LOOPS, SYNCERS):
        return "%.1f s" % load(c.followers()[0], SETS, lambda i: ("SET", "bulk:%d" % i, "x" * 128))


def test_scripts_for_longer_than_a_deadline_slow():
    """As many as this machine takes several deadlines for."""
    def script(i):
        return "EVAL", SCRIPT, 1, "bulk:%d" % (i % 10)

    with Cluster(request_timeout_ms=DEADLINE_MS) as c, busy(c.dir, LOOPS, SYNCERS):
        node, few = c.followers()[0], 500
        many = int(few * DEADLINES * DEADLINE_MS / 1000 / load(node, few, script))
        return "%d in %.1f s" % (many, load(node, many, script))
