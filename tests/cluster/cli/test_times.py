"""A time that one command prints means the same moment to every other, in any zone."""
import itertools
import re
import time

from cluster import Cluster, expect, wait_for
from job_shell import USAGE, Shell, same
from levels import wait_level

BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
ZONES = ("UTC", BERLIN, "NST3:30NDT,M3.2.0,M11.1.0")
TIME = r"\d{4}-\d\d-\d\d[ T][\d:.]+(?:Z| UTC| [-+]\d{4})?"


def times(sh: Shell, zone: str, *words: str) -> list[str]:
    sh.env["TZ"] = zone
    return re.findall(TIME, sh(*words))


def test_the_time_of_a_version_selects_that_version() -> None:
    with Cluster(1) as c:
        node, sh = wait_level(c), Shell(c.addresses())
        sh("versions", "keep", "k")
        for value in ("old", "wanted", "new"):
            node.call("SET", "k", value)
            written = time.time()
            wait_for(lambda: time.time() > written + 0.005, 5, "another millisecond")
        printers = (("versions", "list", "k"), ("sql", "SELECT time FROM versions ORDER BY revision DESC"))
        printed = {times(sh, zone, *words)[1] for zone in ZONES for words in printers}
        for text, sh.env["TZ"] in itertools.product(printed, ZONES):
            same(sh("get", "k", "--at", text), "wanted\n")
            same(sh("sql", "SELECT value FROM versions WHERE time = '%s'" % text), "value\nwanted\n")
            sh("set", "k", "new")
            sh("revert", "k", "--to", text)
            same(node.call("GET", "k"), b"wanted")


def test_the_times_of_jobs_match_in_sql() -> None:
    """The slots are on both sides of the end of daylight saving time in Berlin."""
    with Cluster(1) as c:
        wait_level(c)
        sh = Shell(c.addresses())
        sh("queue", "put", "q", "x", "--id", "j")
        sh("workflow", "start", "w", "1")
        sh("schedule", "set", "summer", "30 0 25 10 *", "q")
        sh("schedule", "set", "winter", "30 1 31 10 *", "q")
        for zone, (words, selection) in itertools.product(ZONES, (
                ("queue jobs q", "jobs WHERE queue = 'q' AND created_at"),
                ("queue show q j", "jobs WHERE queue = 'q' AND created_at"),
                ("workflow show w:1", "runs WHERE created_at"),
                ("schedule show summer", "schedules WHERE next_at"),
                ("schedule list winter", "schedules WHERE next_at"))):
            text = times(sh, zone, *words.split())[0]
            sh.env["TZ"] = "EST5"
            same((text, sh.json("sql", "SELECT count(*) AS n FROM %s = '%s'" % (selection, text))), (text, [{"n": 1}]))


def test_a_date_without_a_zone_never_means_two_moments() -> None:
    with Cluster(1) as c:
        wait_level(c)
        sh = Shell(c.addresses())
        sh("versions", "keep", "k")
        sh("set", "k", "v")
        bare = sh.json("sql", "SELECT strftime('%Y-%m-%d %H:%M:%f', max(time)) AS time FROM versions")[0]["time"]
        sh.env["TZ"] = "UTC"
        same(sh("get", "k", "--at", bare), "v\n")
        sh.env["TZ"] = BERLIN
        sh("get", "k", "--at", bare, status=USAGE, error="or '%s UTC'" % bare)
        sh("revert", "k", "--to", "2020-07-01", status=USAGE, error="'2020-07-01 00:00:00.000 +0200' for local time")
        expect(re.fullmatch(TIME + "\n", sh("schedule", "now")), "the cluster's time has another form")
