"""A node that was away catches up by a snapshot, while the others go on."""
import time

from cli import holdfast
from cluster import Cluster, expect
from load import GOING_ON_WITHIN_S, Load
from recovery import restart
from short_log import SMALL, cut_log, write_keys
from stock import stock_trees, trees_of


def test_catches_up_by_snapshot():
    with Cluster(**SMALL) as c:
        away = c.followers()[0]
        others = [n for n in c.nodes if n is not away]
        write_keys(c.wait_leader(), 0, 200)
        away.kill()
        leader = c.wait_leader()
        write_keys(leader, 0, 3000)
        with leader.wire(30) as w:
            stock_trees(w)
        cut_log(leader)
        leader.call("DEL", *["key:%d" % i for i in range(100)])
        with Load(others, per_node=1) as load:
            load.wait_done(20)
            began = time.monotonic()
            away.start()
            c.wait_ready(30)
            load.wait_going_on(others, time.monotonic())
            gap = load.longest_gap(others, began)
        hash_now = c.wait_same_state()
        info = away.info()
        expect(int(info["snapshots_installed"]) >= 1, "the node came back without a snapshot, though the log no longer reached back")
        expect(gap <= GOING_ON_WITHIN_S, "the others stood still for %.3f s during the snapshot", gap)
        restart(away)
        expect(c.wait_same_state() is not None, "state after another restart")
        expect(away.call("EXISTS", "key:5") == 0 and away.call("EXISTS", "key:2500") == 1, "keys after the snapshot")
        expect(trees_of(away) == trees_of(leader), "sets, sorted sets and streams after the snapshot")
        holdfast(c, "check", status=None, says="identical on 3 nodes")
    return "longest pause of the others %.3f s, state %s" % (gap, hash_now)
