"""One node runs a script: how the script is stopped, and what happens if the node fails."""
import hashlib
import select
import time

from buggy import BuggyCluster
from cluster import Cluster, expect, wait_for
from levels import wait_level
from replies import error_of
from wire import Lost, ReplyError

WRITE_TO = "return redis.call('INCR', ARGV[1])"
# Few instructions, each of which takes long.
SLOW = "local a = ('x'):rep(1e6) local b = a:sub(2) .. 'y' while a < b do end"
EXTENSION_S = 10  # A long script extends the deadlines of other requests by at most this much.


def sha_of(source):
    return hashlib.sha1(source.encode()).hexdigest()


def was_stopped(error):
    """On a busy machine, a script may wait for 10 s before it has used its CPU time."""
    return "script stopped" in str(error) or "waited too long" in str(error)


def test_the_time_limit_stops_and_rolls_back():
    with Cluster(script_timeout_ms=20) as c:
        wait_level(c)
        node = c.followers()[0]
        expect("script_timeout_ms" in error_of(node.call, "EVAL", "redis.call('SET', 'a', 1) " + SLOW, 0), "EVAL")
        expect("script_timeout_ms" in error_of(node.call, "EVAL_RO", SLOW, 0), "EVAL_RO")
        expect(node.call("EXISTS", "a") == 0, "the write was kept")
        c.wait_same_state()


def test_the_time_limit_does_not_count_waiting():
    """The node is paused for most of the time, as on a busy host."""
    with Cluster(1, script_timeout_ms=200, request_timeout_ms=60000) as c:
        node = wait_level(c)
        with node.wire(60) as wire:
            wire.send("EVAL", "for i = 1, 5e6 do end return redis.call('INCR', 'n')", 0)
            for _ in range(3):
                select.select([wire.sock], [], [], 0.005)
                node.pause()
                select.select([wire.sock], [], [], 0.6)
                node.resume()
            reply = wire.reply()
        expect(reply == 1, "%s", reply)


def keep_requesting(scripts, begun, requests):
    """Sends each (wire, command) of `requests` until one of the wires in `scripts` has a reply. Returns the number of
    rounds that succeeded, and whether a last one failed. On a starved machine, the scripts can outlast the extension
    of the deadlines, so a failure is correct after that time."""
    rounds = 0
    while not select.select([wire.sock for wire in scripts], [], [], 0)[0]:
        for wire, command in requests:
            wire.send(*command)
        errors = [reply for reply in (wire.reply() for wire, _ in requests) if isinstance(reply, ReplyError)]
        if errors:
            waited = time.monotonic() - begun
            expect(waited >= EXTENSION_S, "a request failed after %.1f s: %s", waited, errors[0])
            return rounds, True
        rounds += 1
    return rounds, False


def test_requests_outlast_a_script_that_is_longer_than_their_deadline():
    with Cluster(script_timeout_ms=1700, request_timeout_ms=1500) as c:
        wait_level(c)
        sender, other = c.followers()
        with sender.wire(60) as wire, other.wire(60) as writer, other.wire(60) as reader:
            begun = time.monotonic()
            wire.send("EVAL", SLOW, 0)
            writes, has_failed = keep_requesting([wire], begun, [(reader, ("GET", "n")), (writer, ("INCR", "n"))])
            error = wire.reply()
            has_timed_out = isinstance(error, ReplyError) and time.monotonic() - begun >= EXTENSION_S
            expect(was_stopped(error) or has_timed_out, "%s", error)
        stored = int(sender.call("GET", "n") or 0)
        expect(writes <= stored <= writes + has_failed, "%d writes were acknowledged, and %d applied", writes, stored)


def test_writes_outlast_long_reads_on_both_followers_slow():
    with Cluster(script_timeout_ms=1700, request_timeout_ms=1500) as c:
        wait_level(c)
        leader, (first, second) = c.wait_leader(), c.followers()
        with first.wire(60) as one, second.wire(60) as two, leader.wire(60) as writer:
            begun = time.monotonic()
            for wire in (one, two):
                wire.call("READONLY")
                wire.send("EVAL_RO", SLOW, 0)
            keep_requesting([one, two], begun, [(writer, ("INCR", "n"))])
            expect(all(was_stopped(wire.reply()) for wire in (one, two)), "the scripts")


def fail_a_leader(key, is_proven):
    with BuggyCluster(3, request_timeout_ms=20000) as c:
        wait_level(c)
        leader = c.wait_leader()
        first, second = c.followers()
        first.call("SCRIPT", "LOAD", WRITE_TO)
        if is_proven:
            first.call("EVALSHA", sha_of(WRITE_TO), 0, "harmless")
        for node in (first, second):
            error = error_of(node.call, "EVALSHA", sha_of(WRITE_TO), 0, key)
            expect(error.startswith("TRYAGAIN") and sha_of(WRITE_TO) in error, "%s", error)
        with first.wire() as wire:
            reply = wire.pipeline([("MULTI",), ("DECR", "debit"), ("EVAL", WRITE_TO, 0, "credit"), ("EXEC",)])[-1]
            expect("TRYAGAIN" in str(reply) and wire.call("EXISTS", "debit") == 0, "half a transaction: %s", reply)
            session = wire.call("SESSION", "OPEN")
            expect("TRYAGAIN" in error_of(wire.call, "ONCE", session, 1, "EVAL", WRITE_TO, 0, "n"), "ONCE")
            expect(wire.call("ONCE", session, 1, "INCR", "n") == 1, "ONCE has stored the error")
            expect("TRYAGAIN" in error_of(wire.call, "EVAL_RO", WRITE_TO, 0, "n"), "EVAL_RO")
        expect(first.call("EVAL", "return redis.call('INCR', 'other')", 0) == 1, "another script")
        expect(first.alive() and second.alive() and first.call("EXISTS", key) == 0, "the script was passed on")
        if key == "bug:fault":
            report = "crashed while running the script " + sha_of(WRITE_TO)
            wait_for(lambda: report in leader.log_text(), 10, "the report")
        c.end_processes()


def test_a_script_that_crashes_its_leader_is_not_passed_on():
    fail_a_leader("bug:fault", is_proven=True)


def test_a_new_script_that_gets_its_leader_killed_is_not_passed_on():
    fail_a_leader("bug:kill", is_proven=False)


def test_a_new_script_that_hangs_its_leader_is_not_passed_on():
    fail_a_leader("bug:hang", is_proven=False)


def test_a_script_within_its_time_limit_is_no_hang_slow():
    with Cluster(1, script_timeout_ms=4000, apply_timeout_ms=2000) as c:
        node = wait_level(c)
        with node.wire(60) as wire:
            expect(was_stopped(error_of(wire.call, "EVAL", SLOW, 0)), "the script was not stopped")
        expect("hung" not in node.log_text(), "the node has restarted")


def test_a_node_that_hangs_in_a_script_restarts_without_it():
    with BuggyCluster(1, apply_timeout_ms=1000) as c:
        node = wait_level(c)
        try:
            expect(False, "%s", node.call("EVAL", WRITE_TO, 0, "bug:hang"))
        except Lost:
            c.wait_ready()
        expect("hung while running the script" in node.log_text(), "the report")
        expect(node.call("INCR", "after") == 1, "the node works")
        c.end_processes()
