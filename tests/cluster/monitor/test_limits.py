"""Cluster-wide limits give a warning before they run out."""
import cli
from cluster import Cluster, expect
from replies import run_all


def test_status_warns_at_80_percent():
    with Cluster(1) as c, c.nodes[0].wire(60) as w:
        node = c.nodes[0]
        run_all(w, [("SCRIPT", "LOAD", "return %d" % i) for i in range(7999)])
        expect("limit on" not in cli.holdfast(c, "status"), "a warning below the threshold")
        node.call("SCRIPT", "LOAD", "return")
        cli.holdfast(c, "status", says="close to its limit on scripts: 8000 of 10000")
        run_all(w, [("SCRIPT", "LOAD", "return %d" % i) for i in range(8000, 10000)])
        cli.holdfast(c, "status", status=1, says="has reached its limit on scripts")
        node.call("SCRIPT", "FLUSH")
        expect("limit on" not in cli.holdfast(c, "status"), "a warning below the threshold")
