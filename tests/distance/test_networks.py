"""In each of these networks, every client keeps its lock, job or run with default settings.

tests/cluster/run.py -d tests/distance runs the tests. tests/harness/holders.py has the clients."""
from faults.distance import DistantCluster
from holders import keep_all


def over_a_link(n_nodes, round_trip_ms, loss=0):
    with DistantCluster(n_nodes, round_trip_ms, loss) as c:
        return keep_all(c)


def with_slow_fsyncs(fsync_ms):
    with DistantCluster(has_disks=True) as c:
        return keep_all(c, before=lambda: c.slow_down_disks(fsync_ms))


def with_a_dead_host(position):
    with DistantCluster(round_trip_ms=100) as c:
        dead, *nodes = c.leader_last()
        nodes.insert(position, dead)
        return keep_all(c, nodes, before=lambda: c.power_off(dead))


def test_three_nodes_at_100_ms():
    return over_a_link(3, 100)


def test_five_nodes_at_60_ms():
    return over_a_link(5, 60)


def test_300_ms():
    return over_a_link(3, 300)


def test_400_ms():
    return over_a_link(3, 400)


def test_400_ms_with_loss():
    return over_a_link(3, 400, loss=0.03)


def test_fsyncs_of_600_ms():
    return with_slow_fsyncs(600)


def test_fsyncs_of_1_s():
    return with_slow_fsyncs(1000)


def test_dead_host_first():
    return with_a_dead_host(0)


def test_dead_host_in_the_middle():
    return with_a_dead_host(1)


def test_dead_host_last():
    return with_a_dead_host(2)


def test_the_leader_loses_power():
    with DistantCluster(round_trip_ms=100) as c:
        return keep_all(c, meanwhile=lambda: c.power_off(c.wait_leader()))
