"""Distant clients keep their locks and jobs with default settings. tests/distance has all clients and networks.

These cases stay far from the limits of the defaults, so that they also pass on a busy machine."""
from faults.distance import DistantCluster
from holders import keep_all

HOLD_S = 11


def test_holders_at_a_round_trip_of_300_ms():
    with DistantCluster(round_trip_ms=300) as c:
        return keep_all(c, only=("lock-shell", "lock-lua", "job-shell", "waiter-lua-bridge"), seconds=HOLD_S)


def test_distant_holders_outlast_the_power_loss_of_the_leader():
    with DistantCluster(round_trip_ms=100) as c:
        return keep_all(c, only=("lock-shell-owner", "job-lua", "run-lua-cqueues", "lock-python"), seconds=HOLD_S,
                        meanwhile=lambda: c.power_off(c.wait_leader()))
