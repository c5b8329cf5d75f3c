"""Schedules in the time zones of this machine."""
import datetime
import os
import zoneinfo

from cluster import Unavailable, expect
from members import pairs
from replies import refusal


def test_time_zones_agree_with_the_zone_database(node):
    if not os.path.exists("/usr/share/zoneinfo/Europe/Berlin"):
        raise Unavailable("tzdata is not here")
    names = sorted(zoneinfo.available_timezones() - {"localtime"})
    month = (datetime.date.today().month + 2) % 12 + 1
    months = (month, (month + 5) % 12 + 1)
    cases = [(name, month) for name in names for month in months]
    with node.wire() as w:
        replies = w.pipeline([words for name, month in cases for words in (
            ("SCHEDULE", "SET", "s", "30 12 15 %d *" % month, "q", "ZONE", name), ("SCHEDULE", "GET", "s"))])
    for (name, month), result, reply in zip(cases, replies[::2], replies[1::2]):
        expect(result == 1, "%s: %s", name, result)
        local = datetime.datetime.fromtimestamp(pairs(reply)["next-at"] / 1000, zoneinfo.ZoneInfo(name))
        expect((local.month, local.day, local.hour, local.minute) == (month, 15, 12, 30), "%s: %s", name, local)

    for name in ("Mars/Olympus", "Europe", "Europe/../Europe/Berlin", "/usr/share/zoneinfo/UTC", "localtime", "Europe/Berlin\0"):
        expect("unknown time zone" in refusal(node, "SCHEDULE", "SET", "s", "@daily", "q", "ZONE", name), "%r was accepted", name)
    in_script = refusal(node, "EVAL", "return redis.call(unpack(ARGV))", 0, "SCHEDULE", "SET", "s", "@daily", "q", "ZONE", "Europe/Berlin")
    expect("scripts cannot use the time zone" in in_script, "%s", in_script)
