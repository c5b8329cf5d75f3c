#!/usr/bin/python3
"""Compare the time and the peak memory of SQL queries with those of an export, from a node and from a backup.

HOLDFAST_BUILD names another build, TMPDIR the disk."""
import argparse
import os
import statistics
import subprocess
import time

import sides
from cluster import HOLDFAST, Cluster

BATCH = 1000
SOURCES: dict[str, list[str]] = {"backup": ["--backup", "backup.db"], "node": []}
COMMANDS = {
    "export": ["export", "keys.jsonl"],
    "filter": ["sql", "SELECT count(*) FROM keys WHERE number > 9"],
    "sort": ["sql", "SELECT key, value FROM keys ORDER BY value DESC LIMIT 10"],
    "group": ["sql", "SELECT substr(key, 1, 7), count(*) FROM keys GROUP BY 1"],
    "subquery": ["sql", "SELECT key FROM keys WHERE size = (SELECT max(size) FROM keys) LIMIT 10"],
    "every row, table": ["sql", "SELECT * FROM keys"],
    "every row, JSON": ["sql", "SELECT * FROM keys", "-o", "json"],
    "every row, CSV": ["sql", "SELECT * FROM keys", "-o", "csv"],
    "export --sqlite": ["export", "--sqlite", "keys.sqlite"],
}


def run(c: Cluster, *words: str) -> tuple[float, float, float]:
    """Return the seconds, the CPU seconds and the peak resident MiB."""
    began, began_cpu = time.monotonic(), sum(os.times()[2:4])
    with subprocess.Popen([HOLDFAST, *words], cwd=c.dir, env=os.environ | {"HOLDFAST_NODES": c.addresses()},
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        peak_kib = 0
        while process.poll() is None:  # The maximum of wait4() would include this process, from before the exec.
            with open(f"/proc/{process.pid}/status", encoding="utf-8") as status:
                peak_kib = next((int(line.split()[1]) for line in status if line.startswith("VmHWM")), peak_kib)
            time.sleep(0.01)
    if process.returncode != 0:
        raise SystemExit(f"holdfast {words} exited with {process.returncode}")
    return time.monotonic() - began, sum(os.times()[2:4]) - began_cpu, peak_kib / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=sides.count, default=1_000_000, help="half are numbers, half 128 bytes of text")
    parser.add_argument("--rounds", type=sides.count, default=5)
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=list(SOURCES))
    given = parser.parse_args()
    print("| Source | Command | Median, s | Relative to the export | CPU time, relative | Peak memory, MiB |")
    print("| --- | --- | --- | --- | --- | --- |")
    with Cluster(1) as c, c.wait_leader().wire(60) as wire:
        for first in range(0, given.keys, BATCH):
            numbers = range(first, min(first + BATCH, given.keys))
            wire.call("MSET", *[word for i in numbers for word in (f"key:{i}", str(i) if i % 2 else f"v{i:0127}")])
        run(c, "backup", "backup.db")
        for source in given.sources:
            options = SOURCES[source]
            rounds = [{name: run(c, *words, *options) for name, words in COMMANDS.items()} for _ in range(given.rounds)]
            seconds = {name: statistics.median(results[name][0] for results in rounds) for name in COMMANDS}
            cpu = {name: statistics.median(results[name][1] for results in rounds) for name in COMMANDS}
            for name, median in seconds.items():
                peak = max(results[name][2] for results in rounds)
                print(f"| {source} | {name} | {median:.1f} | {median / seconds['export']:.2f} "
                      f"| {cpu[name] / cpu['export']:.2f} | {peak:.0f} |", flush=True)


if __name__ == "__main__":
    main()
