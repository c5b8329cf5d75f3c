#!/usr/bin/python3
"""background.py - what merges and other background work cost the clients of three nodes with default settings.

It compares steady SET on a million keys with steady SET on 100,000 keys, and the first seconds after a bulk load with
the same cluster at rest. HOLDFAST_BUILD selects the build and TMPDIR the disk. The machine should do nothing else."""
import argparse
import collections
import statistics
import sys

import sides

CLIENTS = 64
FEW_KEYS, MANY_KEYS = 100000, 1000000
SLICE_S = 5


def rate(side: sides.Side, work: str, keys: int) -> float:
    return side.measure(side.load(work, CLIENTS, 1, keys, SLICE_S))["rate"]


def steady(keys: int, seconds: int) -> list[float]:
    """The rate in each slice of the time."""
    with sides.holdfast() as side:
        sides.wear_in(side, keys)
        return [rate(side, "set", keys) for _ in range(max(1, seconds // SLICE_S))]


def after_bulk_load(work: str) -> tuple[float, float]:
    """The lower rate of the two slices after the load, and the rate at rest."""
    with sides.holdfast() as side:
        side.fill(MANY_KEYS)
        after = min(rate(side, work, MANY_KEYS) for _ in range(2))
        sides.wait_merged(side.cluster)
        return after, rate(side, work, MANY_KEYS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=sides.count, default=3)
    parser.add_argument("--seconds", type=sides.count, default=90, help="of each steady load")
    given = parser.parse_args()
    sides.prepare()
    pairs = collections.defaultdict(list)
    for _ in range(given.rounds):
        few, many = statistics.mean(steady(FEW_KEYS, given.seconds)), steady(MANY_KEYS, given.seconds)
        found = {"steady SET on a million keys, against 100,000 keys": (statistics.mean(many), few),
                 "its slowest %d s, against the same" % SLICE_S: (min(many), few),
                 "SET after a bulk load, against the rate at rest": after_bulk_load("set"),
                 "GET after a bulk load, against the rate at rest": after_bulk_load("get")}
        for title, pair in found.items():
            pairs[title].append(pair)
            print("%s: %.0f/s and %.0f/s" % (title, *pair), file=sys.stderr)
    print("| Workload | Per second | Ratio | Lowest to highest ratio |\n" + "| --- " * 4 + "|")
    for title, rates in pairs.items():
        ratios = [a / b for a, b in rates]
        print("| {} | {:,.0f} | {:.2f} | {:.2f} to {:.2f} |".format(
            title, statistics.median(a for a, _ in rates), statistics.median(ratios), min(ratios), max(ratios)))


if __name__ == "__main__":
    main()
