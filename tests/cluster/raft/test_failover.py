"""A leader that dies, falls silent or is asked to stop, while clients of the other nodes work on."""
import signal
import statistics
import time

from cluster import Cluster, expect, wait_for
from load import GOING_ON_WITHIN_S, Load
from wire import Wire

KILLS = 5


def counter(cluster, key="counter"):
    return int(cluster.wait_leader().call("GET", key) or 0)


def test_kill_leader_under_load():
    gaps = []
    with Cluster() as c:
        with Load(c.nodes, per_node=2) as load:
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


def test_kill_follower_under_load():
    with Cluster() as c:
        with Load(c.nodes, per_node=2) as load:
            load.wait_done(20)
            follower = c.followers()[0]
            others = [n for n in c.nodes if n is not follower]
            killed = time.monotonic()
            follower.kill()
            load.wait_going_on(others, killed)
            gap = load.longest_gap(others, killed)
            expect(not load.errors(others), "clients of the other nodes saw errors")
            follower.start()
            c.wait_ready()
            load.wait_going_on(c.nodes, time.monotonic())
        load.check(counter(c))
        c.wait_same_state()
    expect(gap <= GOING_ON_WITHIN_S, "a dead follower stopped the others for %.3f s", gap)
    return "pause %.3f s" % gap


def test_silent_leader():
    """SIGSTOP: no EOF tells the others. Then SIGCONT: what was sent to it meanwhile is not answered from old state."""
    with Cluster() as c:
        leader = c.wait_leader()
        others = [n for n in c.nodes if n is not leader]
        reader, writer = leader.wire(20), leader.wire(20)
        leader.call("SET", "register", "old")
        with Load(others, per_node=2, readers=1) as load:
            load.wait_done(20)
            stopped = time.monotonic()
            leader.pause()
            load.wait_going_on(others, stopped)
            gap = load.longest_gap(others, stopped)
            expect(gap <= GOING_ON_WITHIN_S, "a silent leader stopped the others for %.3f s", gap)
            new = c.wait_leader(not_node=leader)
            new.call("SET", "register", "new")
            reader.send("GET", "register")  # Waits in the socket of the stopped process.
            writer.send("INCR", "counter")
            leader.resume()
            answer = reader.reply()
            expect(answer == b"new" or isinstance(answer, Exception), "the old leader answered %r from old state", answer)
            wrote = writer.reply()
            wait_for(lambda: leader.info()["role"] == "follower", 10, "the old leader steps down")
            c.wait_ready()
            expect(reader.call("GET", "register") == b"new", "the old leader, now follower, reads old state")
        errors = load.errors(others)
        final = counter(c)
        extra = 1 if isinstance(wrote, int) else 0
        load_acknowledged = sum(1 for op in load.ops() if op.kind == "incr" and op.fate == "done")
        expect(load_acknowledged + extra <= final <= load_acknowledged + 1 + sum(1 for op in load.ops() if op.fate == "unknown"),
               "counter %d after %d acknowledged", final, load_acknowledged + extra)
        expect(not errors, "clients of the other nodes saw %d errors, first: %s", len(errors), errors and errors[0].error)
        c.wait_same_state()
    return "pause %.3f s" % gap


def test_sigterm_hands_over():
    pauses = []
    with Cluster() as c:
        with Load(c.nodes, per_node=2) as load:
            load.wait_done(20)
            for _ in range(3):
                leader = c.wait_leader()
                others = [n for n in c.nodes if n is not leader]
                told = time.monotonic()
                code = leader.kill(signal.SIGTERM)
                expect(code == 0, "exit code after SIGTERM was %s", code)
                load.wait_going_on(others, told)
                pauses.append(load.longest_gap(others, told))
                leader.start()
                c.wait_ready()
            errors = load.errors(c.nodes)
            unknown = [op for op in errors if op.error and op.error.startswith("UNKNOWN")]
            expect(not unknown, "a node that drains left %d clients not knowing: %s", len(unknown), unknown and unknown[0])
        acknowledged, _ = load.check(counter(c))
        c.wait_same_state()
    expect(max(pauses) <= GOING_ON_WITHIN_S, "handing over paused the others for %s", pauses)
    return "pauses: %s s; %d acknowledged" % (", ".join("%.3f" % p for p in pauses), acknowledged)


def test_kill_all_and_restart():
    with Cluster() as c:
        with Load(c.nodes, per_node=2) as load:
            load.wait_done(100)
            for n in c.nodes:
                n.process.kill()
            for n in c.nodes:
                n.wait_exit()
        for n in c.nodes:
            n.start()
        c.wait_ready()
        acknowledged, unknown = load.check(counter(c))
        c.wait_same_state()
    return "%d acknowledged, %d unknown" % (acknowledged, unknown)


def test_rolling_restart():
    with Cluster() as c:
        with Load(c.nodes, per_node=1) as load:
            load.wait_done(10)
            for n in c.nodes:
                expect(n.kill(signal.SIGTERM) == 0, "exit code of %s", n)
                n.start()
                c.wait_ready()
                load.wait_going_on(c.nodes, time.monotonic())
        load.check(counter(c))
        c.wait_same_state()


def test_one_member_cluster():
    """A cluster of one serves, survives kill -9, and needs nobody."""
    with Cluster(n=1) as c:
        node = c.nodes[0]
        expect(node.call("SET", "k", "v") == "OK", "SET")
        node.kill()
        node.start()
        c.wait_ready()
        with Wire(node.port) as w:
            expect(w.call("GET", "k") == b"v", "the value is gone")
