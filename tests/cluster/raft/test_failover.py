"""A leader that dies while clients of the other nodes work on."""
import statistics
import time

from cluster import Cluster, expect
from load import GOING_ON_WITHIN_S, Load, counter

KILLS = 2


def test_kill_leader_under_load():
    gaps = []
    with Cluster() as c:
        with Load(c.nodes, per_node=1, readers=1) as load:
            load.wait_done(20)
            for _ in range(KILLS):
                leader = c.wait_leader()
                others = [n for n in c.nodes if n is not leader]
                errors_before = len(load.errors(others))
                killed = time.monotonic()
                leader.kill()
                load.wait_going_on(others, killed)
                c.wait_leader()
                gaps.append(load.longest_gap(others, killed))
                errors = load.errors(others)[errors_before:]
                expect(not errors, "clients of surviving nodes saw %d errors, first: %s", len(errors), errors and errors[0].error)
                leader.start()
                c.wait_ready()
                load.wait_going_on(c.nodes, time.monotonic())
        acknowledged, unknown = load.check(counter(c))
        c.wait_same_state()
    expect(max(gaps) <= GOING_ON_WITHIN_S, "the longest pause after a kill was %.3f s (%s)", max(gaps), gaps)
    return "pauses of %d kills: median %.3f s, longest %.3f s; %d acknowledged, %d unknown" % (
        KILLS, statistics.median(gaps), max(gaps), acknowledged, unknown)
