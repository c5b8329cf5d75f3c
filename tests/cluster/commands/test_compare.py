"""A short run of tests/compat/compare.py. The step compare of deploy/test runs many more cases."""
import os
import shlex
import sys

from cluster import TOP, Unavailable, expect

sys.path.append(os.path.join(TOP, "tests", "compat"))

import compare  # noqa: E402
import servers  # noqa: E402
from generator import GROUPS, Call, Case, Step  # noqa: E402

# Commands that once had another reply than on Redis. The few generated cases may not contain them.
REGRESSIONS = """
SET key value EX 50000 EX 90000
GETEX key PERSIST PERSIST
GETEX key PX 50000000 PX 90000000
SCAN 0 MATCH ''
MOVE key 2147483648
SWAPDB 0 2147483648
LMPOP 1 list LEFT COUNT 0 bogus
BLMPOP nan 1 list LEFT COUNT 0
EVAL 'local t = {} for i = 1, 7999 do t[i] = i end return redis.call("RPUSH", "list", unpack(t))' 0
EVAL 'return (pcall(redis.acl_check_cmd, "bogus"))' 0
EVAL 'return redis.pcall("XINFO")' 0
COMMAND LIST FILTERBY PATTERN config|get
"""


def case_of(text):
    lines = text.strip().splitlines()
    return Case(2, [Step([Call([word.encode() for word in shlex.split(line)])]) for line in lines])


def test_generated_commands_get_the_replies_of_redis_or_valkey():
    if not servers.version_of("redis-server").startswith("7.0."):
        raise Unavailable("this redis-server is not of version 7.0")
    with compare.comparison(servers.holdfast()) as run:
        # Only Holdfast has VSET. If that goes unnoticed, the comparison is broken.
        expect(run(case_of("VSET key text raw")).difference is not None, "a known difference was not found")
        difference = run(case_of(REGRESSIONS)).difference
        expect(difference is None, "%s", difference)
        failed, compared = compare.compare(run, range(1, 1 + 3 * len(GROUPS)), list(GROUPS))
    expect(failed == 0, "%d cases differ", failed)
    expect(compared > 5000, "only %d observations were compared", compared)
    return "%d observations" % compared
