#!/usr/bin/python3
"""Measure the memory and the disk space that a node keeps after a burst of writes, and compare them with Redis.

HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import os
import time

import sides

MIB = 1 << 20


def disk_mib(directory: str) -> float:
    return sum(os.stat(os.path.join(path, name)).st_blocks
               for path, _, names in os.walk(directory) for name in names) * 512 / MIB


def measure(name: str, side: sides.Side, given: argparse.Namespace) -> None:
    directories = [n.dir for n in side.cluster.up()] if side.cluster else [f"/proc/{side.pids()[0]}/cwd/"]
    for _ in range(given.writes // given.keys):
        side.fill(given.keys)
    ended = time.monotonic()
    for seconds in given.after:
        time.sleep(max(0, ended + seconds - time.monotonic()))
        memory, disk = max(map(sides.resident_mib, side.pids())), max(map(disk_mib, directories))
        print(f"| {name} | {seconds} | {memory:.0f} | {disk:.0f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=sides.count, default=3_000_000, help="SET commands with 128 bytes each")
    parser.add_argument("--keys", type=sides.count, default=100_000)
    parser.add_argument("--after", type=sides.count, nargs="+", default=[1, 15, 60], metavar="SECONDS")
    given = parser.parse_args()
    sides.prepare()
    print("| Server | Seconds after the burst | Memory, MiB | Disk, MiB |\n| --- | --- | --- | --- |")
    with sides.holdfast() as side:
        measure("the largest of three nodes", side, given)
    with sides.redis() as side:
        measure("Redis", side, given)


if __name__ == "__main__":
    main()
