"""Scripts see the error messages of their cluster's feature level."""
import itertools

from cluster import Cluster, expect
from levels import wait_level
from releases import LEVELS, on_release

MIB = 1 << 20
SUBCOMMANDS = 9  # The position in a reply of COMMAND.
SETUP = [("SET", "text", "x" * 5000), ("RPUSH", "list", "a"), ("HSET", "hash", "f", "v"),
         ("LIMIT", "limit", "ALGO", "gcra", "RATE", 1, "PER", 10 ** 9)]
LIMIT = ("LIMIT", "limit", "ALGO")
# Errors that the argument patterns of failing_calls() do not reach.
SPECIAL = [(*LIMIT, "window", "RATE", 1, "PER", 1), (*LIMIT, "gcra", "RATE", 0, "PER", 1), (*LIMIT, "gcra", "RATE", 1, "COST", 1),
           (*LIMIT, "window", "RATE", 1, "COST", 1), (*LIMIT, "gcra", "RATE", 1, "PER", 1, "COST", 2), (*LIMIT, "?", "RATE", 1, "PER", 1),
           (*LIMIT, "gcra", "RATE", 1, "PER", 10 ** 10, "BURST", 1000), ("VSET", "k", "v", "TYPE", "?"), ("LOCK", "INFO", ""),
           ("SESSION", "INFO", 0), ("SESSION", "INFO", 7), ("HRANDFIELD", "hash", -300000), ("LCS", "text", "text"),
           ("LCS", "a", "b", "IDX"), ("SORT", "list", "STORE", "x"), ("SETRANGE", "text", 8 * MIB, "x")]
ERROR_OF_CALL = "local r = redis.pcall(unpack(ARGV)) return type(r) == 'table' and r.err or ''"
FAILING_SCRIPTS = ["return select(2, pcall(next, {[{}] = 1}))", "local t = {} t[1] = t return t",
                   "redis.call('SETRANGE', 'big', 8388607, 'x') return redis.pcall('APPEND', 'big', 'x').err"]


def failing_calls(commands, setup):
    """Every command, with arguments that are wrong in many ways."""
    tails = [(), ("?",), (-1,), ("?", "?"), (-1, -1), (0, "?", "?")]
    keys = [words[1] for words in setup]
    return SPECIAL + [(*name.split(b"|"), key, *tail) for name, key, tail in itertools.product(commands, keys, tails)]


def errors_seen_by_scripts(node, setup, calls):
    with node.wire(120) as wire:
        errors = wire.pipeline([words for call in calls for words in [("FLUSHALL",), *setup, ("EVAL", ERROR_OF_CALL, 0, *call)]])
        errors = errors[len(setup) + 1::len(setup) + 2] + wire.pipeline([("EVAL", script, 0) for script in FAILING_SCRIPTS])
    return [str(error) for error in errors]


def compare_errors(version, setup):
    """A script can store an error's text, so nodes of two versions must agree on it byte for byte."""
    with on_release(version, Cluster(1)) as old, Cluster(1, feature_level_max=LEVELS[version]) as new:
        rows = [row for command in old.nodes[0].call("COMMAND") for row in (command, *command[SUBCOMMANDS])]
        calls = failing_calls(sorted(row[0] for row in rows if "noscript" not in str(row[2])), setup)
        expected, found = (errors_seen_by_scripts(wait_level(c, LEVELS[version]), setup, calls) for c in (old, new))
    for call, a, b in zip(calls + FAILING_SCRIPTS, expected, found):
        expect(a == b, "%s: %s returns %s, this version %s", call, version, a, b)
    expect(len(set(expected)) > 40, "only %d different errors", len(set(expected)))
    return "%d calls, %d different errors" % (len(calls), len(set(expected)))


def test_scripts_see_the_errors_of_0_2_at_its_feature_level_slow():
    return compare_errors("0.2", SETUP)


def test_scripts_see_the_errors_of_0_3_at_its_feature_level_slow():
    return compare_errors("0.3", SETUP + [("SADD", "set", "a"), ("ZADD", "zset", 1, "a"), ("XADD", "stream", 1, "f", "v")])
