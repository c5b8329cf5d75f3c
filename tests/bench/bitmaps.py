#!/usr/bin/python3
"""bitmaps.py - small changes of large strings, as Bloom filters make them, on three Holdfast nodes and on one Redis
with appendfsync always.

The rates are the medians of the rounds, and each ratio is the median of their ratios. Rejected requests do not count.
HOLDFAST_BUILD names another build, TMPDIR the disk. The machine should do nothing else."""
import argparse
import statistics

import compare
import sides
from wire import Wire

# Seven bits follow from the number in ARGV[1]. ARGV[2] is the number of bits in the filter.
EACH_BIT = "local x, n = ARGV[1], 0 for i = 1, 7 do x = (x * 69069 + i) %% ARGV[2] n = n + %s end return n"
# A filter of this size would soon be full, and SETBIT would change nothing. This script flips the bits instead.
ADD = EACH_BIT % "redis.call('SETBIT', KEYS[1], x, 1 - redis.call('GETBIT', KEYS[1], x))"
TEST = EACH_BIT % "redis.call('GETBIT', KEYS[1], x)"

# The driver's templates (driver_template.c).
WORKS = {
    "script of 7 GETBIT and 7 SETBIT": "EVALSHA {add} 1 filter %n {bits}",
    "script of 7 GETBIT": "EVALSHA {test} 1 filter %n {bits}",
    "SETBIT": "SETBIT filter %n 1 | SETBIT filter %n 0",
    "BITFIELD": "BITFIELD filter INCRBY u4 %n 1 INCRBY u4 %m 1",
    "SETRANGE": "SETRANGE filter 1000 %k",
    "APPEND": "APPEND filter x",
    "PFADD": "PFADD visitors %k",
}


def measure(side: sides.Side, template: str, given: argparse.Namespace) -> sides.Figures:
    bits = 8 * given.bytes
    with Wire(side.ports()[0]) as wire:
        wire.call("SET", "filter", bytes(given.bytes))
        add, test = (wire.call("SCRIPT", "LOAD", script).decode() for script in (ADD, TEST))
    numbers = (given.clients, 1, bits - 16, given.seconds, side.ports()[0])
    work = template.format(add=add, test=test, bits=bits)
    return side.measure([sides.DRIVER, "template", work, *map(str, numbers)])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bytes", type=sides.count, default=1 << 20, help="of the string")
    parser.add_argument("--clients", type=sides.count, default=64)
    parser.add_argument("--rounds", type=sides.count, default=7)
    parser.add_argument("--seconds", type=float, default=1, help="of one measurement")
    parser.add_argument("--work", type=compare.pattern, default="", help="a regular expression that selects rows")
    given = parser.parse_args()
    sides.prepare()
    print("| Work | Holdfast/s | Redis/s | Ratio | Lowest | Highest | CPU of all nodes, us | CPU of Redis, us |")
    print("| --- " * 8 + "|")
    with sides.holdfast() as ours, sides.redis() as redis:
        for title in filter(given.work.search, WORKS):
            pairs = [[measure(side, WORKS[title], given) for side in (ours, redis)] for _ in range(given.rounds)]
            ratios = [a["rate"] / b["rate"] for a, b in pairs]
            rates, cpus = ([statistics.median(pair[i][figure] for pair in pairs) for i in (0, 1)]
                           for figure in ("rate", "cpu"))
            print("| {} | {:,.0f} | {:,.0f} | {:.2f} | {:.2f} | {:.2f} | {:.1f} | {:.1f} |".format(
                title, *rates, statistics.median(ratios), min(ratios), max(ratios), *cpus), flush=True)


if __name__ == "__main__":
    main()
