"""Nodes that cannot reach each other and do not know why, while clients reach them all."""
import contextlib
import subprocess
import time

from cluster import IMPATIENT, expect, wait_for
from faults.detour import Detour
from load import GOING_ON_WITHIN_S, Load
from faults.network import SplitCluster

REFUSED_WITHIN_S = 10.0  # 1.5 s deadline, the rest for a busy machine.
WITH_FAULT_S = 1.5  # Longer than the election timeout.


def test_leader_cut_off():
    with SplitCluster(**IMPATIENT) as c:
        leader = c.wait_leader()
        others = [n for n in c.nodes if n is not leader]
        with Load(c.nodes, per_node=1, readers=1) as load:
            load.wait_done(50)
            c.cut(leader)
            cut = time.monotonic()
            load.wait_going_on(others, cut)
            gap = load.longest_gap(others, cut)
            new = wait_for(lambda: next((n for n in others if n.info()["role"] == "leader"), None), 10, "a new leader")
            # Long enough for the old leader's clients to have been refused, and for nothing of theirs to be answered.
            refused = wait_for(lambda: [w for w in load.of([leader]) if any(op.began > cut for op in w.errors())] == load.of([leader]),
                               10, "clients of the node that is cut off to be refused")
            slowest = max(op.ended - op.began for w in load.of([leader]) for op in w.errors())
            quiet = time.monotonic()
            stale = [op for op in load.ops() if op.node == leader.id and op.fate == "done" and op.began > cut + 1.5]
            c.mend(leader)
            c.wait_ready(30)
            load.wait_going_on(c.nodes, time.monotonic())
        expect(refused, "refused")
        expect(not stale, "the node that was cut off answered %s", stale[:1])
        expect(slowest <= REFUSED_WITHIN_S, "a client of the node that was cut off waited %.3f s", slowest)
        expect(gap <= GOING_ON_WITHIN_S, "the others stood still for %.3f s", gap)
        acknowledged, unknown = load.check(int(c.wait_leader().call("GET", "counter")))
        c.wait_same_state()
    return "leader %d, then %d; pause %.3f s, refused within %.3f s, cut for %.1f s; %d acknowledged, %d unknown" % (
        leader.id, new.id, gap, slowest, quiet - cut, acknowledged, unknown)


def test_packets_that_are_overtaken_slow():
    """Every fifth packet is late, for longer than an election takes."""
    with SplitCluster() as c:
        with Load(c.nodes, per_node=1, readers=1) as load:
            load.wait_done(50)
            began = time.monotonic()
            with contextlib.ExitStack() as stack:
                for n in c.nodes:
                    stack.enter_context(Detour(['iifname "p0"'], 200, n.prefix))
                wait_for(lambda: all(out_of_order(n) > 0 for n in c.nodes), 10, "packets out of order at all nodes")
                wait_for(lambda: time.monotonic() - began > WITH_FAULT_S, 10, "some time with the fault")
            c.wait_ready(30)
            load.wait_going_on(c.nodes, time.monotonic())
            gap = load.longest_gap(c.nodes, began)
        acknowledged, unknown = load.check(int(c.wait_leader().call("GET", "counter")))
        c.wait_same_state()
    return "longest pause %.3f s; %d acknowledged, %d unknown" % (gap, acknowledged, unknown)


def out_of_order(node):
    """How many packets the kernel has put in order for TCP connections of this node."""
    text = subprocess.run([*node.prefix, "cat", "/proc/net/netstat"], capture_output=True, text=True, check=True).stdout
    names, values = [line.split() for line in text.splitlines() if line.startswith("TcpExt:")]
    return int(values[names.index("TCPOFOQueue")])
