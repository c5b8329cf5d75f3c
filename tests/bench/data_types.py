#!/usr/bin/python3
"""data_types.py - sets, sorted sets and streams on three Holdfast nodes, beside one Redis with appendfsync always.

For each size it fills one value of each type, and prints the memory per member. It then prints the rate of each
command, its ratio to Redis, and that ratio divided by the ratio of SET (for writes) or GET (for reads).
HOLDFAST_BUILD names another build, TMPDIR the disk. The machine should do nothing else."""
import argparse
import re
import statistics
import sys
from collections.abc import Callable

import compare
import sides
from wire import Wire

Command = tuple[str | int, ...]

# The driver's templates (driver_template.c). They keep the size of each value constant, and every write changes data.
WRITES = {
    "SET": "SET %k %v",
    "ZADD": "ZADD zset %n %k",
    "ZADD, ZPOPMIN": "ZADD queue 1e12 %u | ZPOPMIN queue",
    "SADD, SREM": "SADD set %u | SREM set %u",
    "XADD": "XADD events MAXLEN ~ {size} * job %k event completed",
}
READS = {
    "GET": "GET %k",
    "ZSCORE": "ZSCORE zset %k",
    "ZRANK": "ZRANK zset %k",
    "ZRANGE of 10": "ZRANGE zset %n %m",
    "SISMEMBER": "SISMEMBER set %k",
    "XRANGE of 1": "XRANGE stream %n + COUNT 1",
}
FILLS: dict[str, Callable[[int, str], Command]] = {
    "set": lambda i, member: ("SADD", "set", member),
    "sorted set": lambda i, member: ("ZADD", "zset", i * 7919 % 1000003, member),
    "stream": lambda i, member: ("XADD", "stream", i + 1, "job", member, "event", "completed"),
    "queue": lambda i, member: ("ZADD", "queue", i, member),
    "events": lambda i, member: ("XADD", "events", "*", "job", member, "event", "completed"),
}
MEASURED_FILLS = ("set", "sorted set", "stream")
FILL_PIPELINE = 2000


def data_bytes(wire: Wire, name: str) -> int:
    """Holdfast's row cache, or all that Redis has allocated."""
    field = "used_memory_dataset" if name == compare.OURS else "used_memory"
    return int(re.findall(r"^%s:(\d+)" % field, wire.call("INFO", "memory").decode(), re.MULTILINE)[0])


def fill(side: sides.Side, name: str, size: int) -> dict[str, float]:
    """Returns the bytes per member of each value."""
    found = {}
    with Wire(side.ports()[0], timeout=120) as wire:
        for title, command in FILLS.items():
            before = data_bytes(wire, name)
            for first in range(0, size, FILL_PIPELINE):
                replies = wire.pipeline([command(i, "key:%012d" % i) for i in range(first, min(size, first + FILL_PIPELINE))])
                assert not any(isinstance(reply, Exception) for reply in replies), replies[0]
            found[title] = (data_bytes(wire, name) - before) / size
    side.fill(size)
    return found


def print_memory(ours: dict[str, float], redis: dict[str, float]) -> None:
    print("| Bytes per member | Holdfast | Redis | Ratio |\n" + "| --- " * 4 + "|")
    for title in MEASURED_FILLS:
        print("| %s | %.0f | %.0f | %.2f |" % (title, ours[title], redis[title], ours[title] / redis[title]))


def measure(pair: list[sides.Side], size: int, given: argparse.Namespace) -> dict[str, list[sides.Figures]]:
    """The medians of each command, for Holdfast and for Redis."""
    works = {title: text for title, text in (WRITES | READS).items() if title in ("SET", "GET") or given.work.search(title)}
    runs: dict[str, list[list[sides.Figures]]] = {title: [[], []] for title in works}
    for title, text in list(works.items()) * given.rounds:
        for side, found in zip(pair, runs[title]):
            compare.wait_for_quiet(pair)
            numbers = (given.clients, 1, size, given.seconds, side.ports()[0])
            found.append(side.measure([sides.DRIVER, "template", text.format(size=size), *map(str, numbers)]))
            assert found[-1]["refused"] == 0, title
            print("%s: %.0f/s" % (title, found[-1]["rate"]), file=sys.stderr)
    return {title: [{figure: statistics.median(run[figure] for run in found) for figure in ("rate", "cpu")} for found in both]
            for title, both in runs.items()}


def print_rates(table: dict[str, list[sides.Figures]]) -> None:
    ratios = {title: ours["rate"] / redis["rate"] for title, (ours, redis) in table.items()}
    print("\n| Command | Holdfast/s | Redis/s | Ratio | Against SET or GET | CPU of all nodes, us |\n" + "| --- " * 6 + "|")
    for title, (ours, redis) in table.items():
        print("| {} | {:,.0f} | {:,.0f} | {:.2f} | {:.2f} | {:.1f} |".format(
            title, ours["rate"], redis["rate"], ratios[title], ratios[title] / ratios["SET" if title in WRITES else "GET"], ours["cpu"]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sizes", type=sides.count, nargs="+", default=[100000, 1000000], help="members of each value")
    parser.add_argument("--clients", type=sides.count, default=64)
    parser.add_argument("--rounds", type=sides.count, default=5)
    parser.add_argument("--seconds", type=float, default=1, help="of one measurement")
    parser.add_argument("--work", type=compare.pattern, default="", help="only the commands that this regular expression finds")
    given = parser.parse_args()
    sides.prepare()
    for size in given.sizes:
        with sides.holdfast(cache_bytes="2g") as ours, sides.redis() as redis:
            print("\n{:,} members\n".format(size))
            print_memory(fill(ours, compare.OURS, size), fill(redis, compare.REDIS, size))
            sides.wear_in(ours, size)
            print_rates(measure([ours, redis], size, given))


if __name__ == "__main__":
    main()
