"""The setting manual_clock, CLOCK ADVANCE, and the reset of the node that tests share."""
import signal
import time
from pathlib import Path

import cli
from cluster import Cluster, expect, wait_for
from job_shell import same
from levels import wait_level
from replies import error_of, fields
from sessions import HOUR_MS, open_session, wait_blocked, waiter
from shared_node import NodeKeeper

DAY_S = 86400
DAY_MS = 1000 * DAY_S


def unix_ms(node):
    seconds, microseconds = map(int, node.call("TIME"))
    return seconds * 1000 + microseconds // 1000


def count_jobs(node, state):
    return fields(node.call("QUEUE", "INFO", "q"))[state]


def test_all_times_stand_still_and_move_together(node):
    start = unix_ms(node)
    node.call("SET", "relative", 1, "PX", 30000)
    node.call("SET", "absolute", 1, "PXAT", start + 40 * DAY_MS)
    node.advance(29.999)
    same((unix_ms(node), node.call("PTTL", "relative")), (start + 29999, 1))
    same(node.call("CLOCK", "ADVANCE", 1), start + 30000)
    same(node.call("XADD", "stream", "*", "a", 1), b"%d-0" % (start + 30000))
    same(node.call("EVAL", "return redis.call('TIME')", 0), node.call("TIME"))
    same((node.call("DBSIZE"), node.call("PTTL", "absolute")), (2, 40 * DAY_MS - 30000))
    node.advance(40 * DAY_S)
    same(node.call("DBSIZE"), 1)


def test_blocked_commands_time_out_on_the_manual_clock(node):
    node.call("LOCK", "ACQUIRE", "l", open_session(node))
    commands = ["BLPOP list 0.01", "LOCK ACQUIRE l %d WAIT 10" % open_session(node), "WAITFOR k EXISTS TIMEOUT 10",
                "XREAD BLOCK 10 STREAMS s $", "QUEUE TAKE q %d WAIT 10" % open_session(node),
                "HISTORY later FROM %d BLOCK 10" % (node.call("VSET", "later", 1, "PX", 11) + 1)]
    wires = [waiter(node, "waiter", *command.split()) for command in commands]
    wait_blocked(node, len(wires))
    node.advance(0.009)
    wait_blocked(node, len(wires))
    node.advance(DAY_S)
    same(node.info("clients")["blocked_clients"], "0")
    replies = [wire.reply() for wire in wires]
    same((replies[:-1], replies[-1][0]), ([None] * 5, []))


def test_timers_that_start_each_other_keep_their_times(node):
    """The job is due after an hour, and a blocked worker takes it. That renews the worker's session for two hours."""
    node.call("QUEUE", "PUT", "q", "payload", "DELAY", HOUR_MS)
    worker = waiter(node, "worker", "QUEUE", "TAKE", "q", node.call("SESSION", "OPEN", "TTL", 2 * HOUR_MS),
                    "WAIT", DAY_MS)
    wait_blocked(node, 1)
    node.advance(3 * 3600 - 0.001)
    expect(b"payload" in worker.reply() and count_jobs(node, "active") == 1, "the worker has no job")
    node.advance(0.001)
    same((node.call("SESSION", "LIST"), count_jobs(node, "active")), ([], 0))


def test_a_lease_a_rate_limit_and_a_workflow_timer_end_on_time(node):
    def have_ended():
        return [not node.call("LOCK", "INFO", "l"), node.call("LIMIT", "r", *rate)[0] == 1,
                node.call("WORKFLOW", "SLEEP", "w", token, 1, "nap", 60000) is not None]

    rate, session = "ALGO GCRA RATE 1 PER 60000".split(), open_session(node)
    token = fields(node.call("WORKFLOW", "START", "w", session))["token"]
    node.call("LOCK", "ACQUIRE", "l", session, "TTL", 60000)
    have_ended()
    node.advance(59.999)
    same(have_ended(), [False] * 3)
    node.advance(0.001)
    same(have_ended(), [True] * 3)


def test_a_schedule_misses_no_slot(node):
    node.call("SCHEDULE", "SET", "hourly", "0 * * * *", "q", "MISSED", "SKIP")
    node.advance(3 * DAY_S)
    same(count_jobs(node, "waiting"), 72)
    same(node.call("SCHEDULE", "NOW"), unix_ms(node))


def test_a_restart_keeps_the_time_and_the_real_clock_expires_nothing_early(node):
    node.call("SET", "k", 1, "EX", 11 * DAY_S)
    node.call("QUEUE", "PUT", "q", "payload", "DELAY", 11 * DAY_MS)
    for how in (signal.SIGKILL, signal.SIGTERM):
        now = node.call("CLOCK", "ADVANCE", 5 * DAY_MS)
        node.kill(how)
        same((unix_ms(node.start()), node.call("SCHEDULE", "NOW")), (now, now))
    same(node.call("PTTL", "k"), DAY_MS)
    node.kill()
    node.settings["manual-clock"], began = "no", time.time()
    node.start()
    left_ms, now = node.call("PTTL", "k"), node.call("SCHEDULE", "NOW")
    expect(DAY_MS - 1000 * (time.time() - began) - 1 <= left_ms <= DAY_MS, "%d ms are left", left_ms)
    expect(now < 1000 * time.time() + HOUR_MS and count_jobs(node, "delayed") == 1, "the Unix time is %d", now)
    expect("manual_clock" in error_of(node.call, "CLOCK", "ADVANCE", 1), "the real clock was advanced")


def test_the_node_reports_the_clock_and_rejects_misuse(node):
    cli.holdfast(node, "status", says="has a manual clock")
    expect(node.info()["manual_clock"] == "1" and "manual_clock is on" in node.log_text(), "the clock is not reported")
    for command, error in (("CLOCK ADVANCE -1", "from 0 to"), ("CLOCK ADVANCE 1.5", "from 0 to"),
                           ("CLOCK SKIP", "manual_clock_runs"), ("CLOCK ADVANCE 1 LIVE", "manual_clock_runs"),
                           ("CLOCK ADVANCE %d" % 2 ** 62, "from 0 to"), ("CONFIG SET manual_clock no", "manual_clock"),
                           ("MEMBER ADD " + node.peer_address(), "manual_clock"),
                           ("MEMBER JOIN %s %s" % (node.call("MEMBER", "TOKEN").decode(), node.peer_address()),
                            "manual_clock")):
        got = error_of(node.call, *command.split())
        expect(error in got, "%s: %s", command, got)
    node.call("ACL", "SETUSER", "default", "-@admin")
    expect("NOPERM" in error_of(node.call, "CLOCK", "ADVANCE", 1), "a user without @admin advanced the clock")


def test_a_member_of_a_larger_cluster_refuses_the_setting():
    with Cluster(2) as c:
        wait_level(c)
        first, second = c.nodes
        first.kill()
        for settings, error in (({}, "setting members"), (dict(members=None, join=second.address()), "setting join"),
                                (dict(members=None), "belongs to a larger cluster")):
            code = first.start(manual_clock="yes", **settings).wait_exit()
            expect(code == 1 and error in first.log_text(), "%s: status %d", settings, code)


def test_a_shared_node_is_kept_only_if_it_can_be_cleared():
    def use_keys_and_locks(node):
        node.call("LOCK", "ACQUIRE", "l", open_session(node))
        node.call("EVAL", "redis.call('SET', 'k', 1)", 0)
        Path(node.dir, "file").touch(exist_ok=False)

    def is_kept_after(test):
        keeper.run(test)
        return keeper.node is not None

    keeper = NodeKeeper({})
    try:
        wait_for(lambda: is_kept_after(use_keys_and_locks) and is_kept_after(use_keys_and_locks), 20, "a kept node")
        for command in ("QUEUE PUT q x", "ACL SETUSER bob", "CONFIG SET max_args 99"):
            expect(not is_kept_after(lambda node: node.call(*command.split())), "the node was kept after %s", command)
    finally:
        keeper.close()
