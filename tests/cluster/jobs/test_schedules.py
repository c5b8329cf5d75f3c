"""Schedules and the cluster's Unix time on real nodes: failovers, restarts, wrong wall clocks and time zones."""
import datetime
import os
import time
import zoneinfo

from clocks import ClockCluster
from cluster import IMPATIENT, Cluster, Unavailable, expect, wait_for
from levels import wait_level
from members import pairs
from wire import ReplyError

EVERY_SECOND = "* * * * * *"
YEAR_S = 365 * 86400


def schedule(node, name):
    return pairs(node.call("SCHEDULE", "GET", name))


def slots(node, queue):
    jobs = node.call("QUEUE", "JOBS", queue, "STATE", "waiting", "COUNT", 1000)[1]
    return [int(pairs(job)["id"].split(b"@")[1]) for job in jobs]


def wait_for_a_job(node, queue):
    before = len(slots(node, queue))
    wait_for(lambda: len(slots(node, queue)) > before, 20, "another job")


def test_each_slot_gets_one_job_through_a_failover():
    with Cluster(**IMPATIENT) as c:
        leader = wait_level(c)
        expect([n.call("SCHEDULE", "SET", "tick", EVERY_SECOND, "q") for n in c.nodes] == [1, 0, 0], "SET is not idempotent")
        wait_for_a_job(leader, "q")
        old = c.wait_leader()
        old.kill()
        leader = c.wait_leader(not_node=old)
        wait_for_a_job(leader, "q")
        leader.call("SCHEDULE", "PAUSE", "tick")
        got = slots(leader, "q")
        expect(got == list(range(got[0], got[0] + schedule(leader, "tick")["total-put"])), "the slots are %s", got)


def test_one_wrong_clock_moves_nothing():
    """The leader has the wrong clock, and it also receives the first command."""
    with ClockCluster(**IMPATIENT) as c:
        wait_level(c)
        leader = c.wait_leader()
        c.jump(leader, YEAR_S)
        leader.call("SCHEDULE", "SET", "tick", EVERY_SECOND, "q", "MISSED", "all")
        wait_for_a_job(leader, "q")
        c.jump(leader, -YEAR_S)
        wait_for_a_job(leader, "q")
        wait_for_a_job(leader, "q")
        got = slots(leader, "q")
        expect(got == list(range(got[0], got[-1] + 1)) and abs(got[-1] - time.time()) < 30, "the slots are %s", got)
        expect(abs(leader.call("SCHEDULE", "NOW") / 1000 - time.time()) < 30, "the time has moved")


def test_the_first_request_after_an_outage_sees_the_right_time():
    """The wall clocks advance by a day while all nodes are down. The replicated clock does not."""
    with ClockCluster(**IMPATIENT) as c:
        node = wait_level(c)
        node.call("SCHEDULE", "SET", "daily", "@daily", "q")
        expect([n.call("SCHEDULE", "DUE", "report", 100 * YEAR_S * 1000) for n in c.nodes] == [1, 0, 0], "DUE")
        node.call("SCHEDULE", "DUE", "report-hourly", 3600000)
        for n in c.nodes:
            n.kill()
            c.clocks[n.id].set(86400)
        for n in c.nodes:
            n.start()

        def first_reply():
            try:
                return node.call("EVAL", "redis.call('INCR', 'calls'); return redis.call('SCHEDULE', 'NOW')", 0)
            except (OSError, ReplyError):
                return None

        now_ms = wait_for(first_reply, 30, "a reply")
        expect(abs(now_ms / 1000 - time.time() - 86400) < 60, "the time is %d", now_ms)
        expect(node.call("SCHEDULE", "DUE", "report-hourly", 3600000) == 1, "the new period is not due")
        wait_for(lambda: slots(node, "q"), 20, "the missed slot")


def test_a_single_node_recovers_from_a_clock_that_was_a_year_ahead():
    with ClockCluster(1) as c:
        node = wait_level(c)
        node.call("SCHEDULE", "SET", "minutely", "* * * * *", "q")
        node.call("SCHEDULE", "SET", "tick", EVERY_SECOND, "ticks")
        wait_for_a_job(node, "ticks")
        wait_for_a_job(node, "ticks")  # By now the first time is no longer provisional.
        c.jump(node, YEAR_S)
        wait_for(lambda: max(slots(node, "q"), default=0) > time.time() + YEAR_S / 2, 20, "a slot of next year")
        c.jump(node, 0)
        wait_for(lambda: abs(schedule(node, "minutely")["next-at"] / 1000 - time.time()) < 120, 20, "the schedule to return")
        expect(len(slots(node, "q")) < 6, "a flood: %s", slots(node, "q"))


def refusal(node, *words):
    return str(node.wire().pipeline([words])[0])


def test_time_zones_agree_with_the_zone_database():
    if not os.path.exists("/usr/share/zoneinfo/Europe/Berlin"):
        raise Unavailable("tzdata is not here")
    with Cluster(1) as c:
        node = wait_level(c)
        names = sorted(zoneinfo.available_timezones() - {"localtime"})
        month = (datetime.date.today().month + 2) % 12 + 1
        months = (month, (month + 5) % 12 + 1)
        cases = [(name, month) for name in names for month in months]
        replies = node.wire().pipeline([words for name, month in cases for words in (
            ("SCHEDULE", "SET", "s", "30 12 15 %d *" % month, "q", "ZONE", name), ("SCHEDULE", "GET", "s"))])
        for (name, month), result, reply in zip(cases, replies[::2], replies[1::2]):
            expect(result == 1, "%s: %s", name, result)
            local = datetime.datetime.fromtimestamp(pairs(reply)["next-at"] / 1000, zoneinfo.ZoneInfo(name))
            expect((local.month, local.day, local.hour, local.minute) == (month, 15, 12, 30), "%s: %s", name, local)

        for name in ("Mars/Olympus", "Europe", "Europe/../Europe/Berlin", "/usr/share/zoneinfo/UTC", "localtime", "Europe/Berlin\0"):
            expect("unknown time zone" in refusal(node, "SCHEDULE", "SET", "s", "@daily", "q", "ZONE", name), "%r was accepted", name)
        in_script = refusal(node, "EVAL", "return redis.call(unpack(ARGV))", 0, "SCHEDULE", "SET", "s", "@daily", "q", "ZONE", "Europe/Berlin")
        expect("scripts cannot use the time zone" in in_script, "%s", in_script)
