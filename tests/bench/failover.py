#!/usr/bin/python3
"""failover.py [-n TIMES] - how long writes pause when the leader falls silent, and when its process is killed.

Three nodes on this machine; a client of each writes one key after another. The pause is the longest time in which the two
others' clients had no answer. A benchmark: it reports, and asserts nothing about time. HOLDFAST_BUILD says which build."""
import argparse
import statistics
import time

import sides
from cluster import Cluster
from load import Load


def pauses(cluster: Cluster, load: Load, times: int, silent: bool) -> list[float]:
    """Seconds of each."""
    took = []
    for _ in range(times):
        leader = cluster.wait_leader()
        others = [n for n in cluster.nodes if n is not leader]
        load.wait_going_on(others, time.monotonic())
        began = time.monotonic()
        (leader.pause if silent else leader.kill)()
        load.wait_going_on(others, began)
        cluster.wait_leader(not_node=leader)
        took.append(load.longest_gap(others, began))
        (leader.resume if silent else leader.start)()
        cluster.wait_ready()
    return took


def main() -> None:
    parser = argparse.ArgumentParser(description="How long writes pause without their leader.")
    parser.add_argument("-n", type=sides.count, default=20, metavar="TIMES", help="of each kind (20)")
    times = parser.parse_args().n
    with Cluster() as cluster, Load(cluster.nodes, per_node=1) as load:
        load.wait_done(20)
        for silent, words in ((True, "silent"), (False, "killed")):
            took = pauses(cluster, load, times, silent)
            print("%s leader, %d times: median %.3f s, worst %.3f s" % (words, times, statistics.median(took), max(took)), flush=True)


if __name__ == "__main__":
    main()
