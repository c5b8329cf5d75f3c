"""Stored schedules follow the zone database. Most nodes here have a database of their own, which zic compiles."""
import calendar
import datetime
import json
import re
import shutil
import subprocess
import tempfile
import time
import zoneinfo
from pathlib import Path
from typing import Any

from cluster import IMPATIENT, Cluster, Unavailable, expect, wait_for
from job_shell import Shell, same
from levels import wait_level
from replies import fields, refusal, run_all

YEAR = time.gmtime().tm_year
MONTH = (time.gmtime().tm_mon + 5) % 12 + 1  # Half a year ahead, so the slot stays the next one during a test.
SLOT = (YEAR + (MONTH < 7), MONTH, 15, 12, 0, 0)
CRON = f"0 12 15 {MONTH} *"
MONTH_NAME = calendar.month_abbr[MONTH]

FIXED = "Zone Test/Land 1:00 - LAND\n"
# The change is announced for five days before the slot.
MOVES_EAST = f"Zone Test/Land 1:00 - LAND {SLOT[0]} {MONTH_NAME} 10\n 3:00 - EAST\n"
# Like Africa/Casablanca: the offset is 0 for some days of some months, and no yearly rule says when.
IRREGULAR = "".join(
    f"Rule R {year} only - {month} {3 + year % 5} 3:00 -1:00 -\nRule R {year} only - {month} 20 2:00 0 -\n"
    for year in (YEAR, YEAR + 1) for month in calendar.month_abbr[(MONTH - 1) % 4 + 1::4]
) + "Zone Test/Land 1:00 R +01/+00\n"


def install(directory: Path, release: str, source: str, form: str = "slim") -> None:
    zic = shutil.which("zic") or shutil.which("zic", path="/usr/sbin")
    if zic is None:
        raise Unavailable("there is no zic")
    subprocess.run([zic, "-b", form, "-d", directory, "-"], input=source, text=True, check=True)
    (directory / "tzdata.zi").write_text(f"# version {release}\n{source}")


def zones_of(node: Any) -> Path:
    return Path(node.environment["TZDIR"])


class ZonedCluster(Cluster):
    def start(self) -> Any:
        for node in self.nodes:
            node.environment = {"TZDIR": tempfile.mkdtemp(dir=self.dir)}
            install(zones_of(node), "2026a", FIXED)
        return super().start()


def define(node: Any, name: str = "s") -> Any:
    return node.wire().pipeline([("SCHEDULE", "SET", name, "CRON_TZ=Test/Land " + CRON, "q")])[0]


def offset_h(node: Any, name: str = "s") -> float:
    return (calendar.timegm(SLOT) - int(fields(node.call("SCHEDULE", "GET", name))["next-at"]) / 1000) / 3600


def wait_offset(node: Any, hours: int, name: str = "s") -> None:
    wait_for(lambda: offset_h(node, name) == hours, 30, f"the offset {hours} of '{name}'")


def test_a_stored_schedule_follows_each_release() -> None:
    with ZonedCluster(1) as c:
        node = wait_level(c)
        same([define(node, f"many-{i}") for i in range(450)] + [define(node), offset_h(node)], [1] * 452)
        releases = (("2026b", MOVES_EAST, "slim", 3), ("2026c", IRREGULAR, "fat", 0), ("2026d", FIXED, "fat", 1))
        for release, source, form, hours in releases:
            install(zones_of(node), release, source, form)
            wait_offset(node, hours)
            same([define(node), offset_h(node), offset_h(node, "many-449")], [0, hours, hours])
            same([define(node, release), offset_h(node, "many-0")], [1, hours])
            wait_offset(node, hours, release)


def test_an_unchanged_definition_survives_any_database() -> None:
    with ZonedCluster(1) as c:
        node = wait_level(c)
        define(node)
        install(zones_of(node), "2026b", MOVES_EAST)
        same([define(node), offset_h(node)], [0, 3])
        (zones_of(node) / "Test/Land").unlink()
        wait_for(lambda: "'Test/Land' is missing" in node.log_text(), 30, "the warning")
        same([define(node), offset_h(node)], [0, 3])
        expect("unknown time zone 'Test/Land'" in str(define(node, "new")), "a new schedule has a zone that is missing")
        both = node.wire().pipeline([("SCHEDULE", "SET", "s", "TZ=UTC @daily", "q", "ZONE", "Test/Land")])[0]
        expect("give only one" in str(both), "%s", both)


def test_a_link_needs_no_file() -> None:
    """As on Debian 13 without tzdata-legacy."""
    with ZonedCluster(1) as c:
        node = wait_level(c)
        for release, source, hours in (("2026a", FIXED, 1), ("2026b", MOVES_EAST, 3)):
            install(zones_of(node), release, source)
            with open(zones_of(node) / "tzdata.zi", "a", encoding="ascii") as text:
                text.write("# A comment\n" * 2000 + "L Test/Gone Old/Lost\nL Test/Land Old/Land\n")
            if release == "2026a":
                node.call("SCHEDULE", "SET", "s", CRON, "q", "ZONE", "Old/Land")
            wait_offset(node, hours)
        same(fields(node.call("SCHEDULE", "GET", "s"))["zone"], b"Old/Land")
        for name in ("Old/Lost", "Land", "Old/Lan"):
            expect("expected a name" in refusal(node, "SCHEDULE", "SET", "t", CRON, "q", "ZONE", name), "%s", name)


def test_a_host_without_zones_names_their_package() -> None:
    with ZonedCluster(1) as c:
        node = wait_level(c)
        node.call("SCHEDULE", "SET", "s", CRON, "q", "ZONE", "Test/Land")
        shutil.rmtree(zones_of(node))
        said = refusal(node, "SCHEDULE", "SET", "new", CRON, "q", "ZONE", "Test/Land")
        expect("unknown time zone 'Test/Land'" in said and "package tzdata" in said, "%s", said)
        same(node.call("SCHEDULE", "SET", "utc", CRON, "q"), 1)
        same(node.call("SCHEDULE", "SET", "s", CRON, "q", "ZONE", "Test/Land"), 0)


def test_the_cli_never_takes_an_unknown_zone_for_utc() -> None:
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as c:
        install(Path(directory), "2026a", FIXED + "L Test/Land Old/Land\n")
        Path(directory, "Old/Land").unlink()
        sh = Shell(c.addresses())
        for zone, error in (("Old/Land", "+0100"), (":Old/Land", "+0100"), ("Test/Land", "+0100"),
                            ("<+03>-3", "+0300"), ("UTC", " UTC"), ("", " UTC"), ("CET", "but TZ is 'CET'"),
                            ("Etc/GMT+5", "but TZ is"), ("/no/zone", "but TZ is")):
            sh.env.update(TZDIR=directory, TZ=zone)
            sh("get", "k", "--at", "2999-01-01 12:00", status=2, error=error)
        sh("get", "k", "--at", "2999-01-01 12:00Z", status=2, error="future")


def test_a_leader_with_an_older_database_undoes_nothing() -> None:
    with ZonedCluster(**IMPATIENT) as c:
        wait_level(c)
        first = c.wait_leader()
        define(first)
        install(zones_of(first), "2026b", MOVES_EAST)
        wait_offset(first, 3)
        first.kill()
        leader = c.wait_leader(not_node=first)
        same(define(leader), 0)
        # The leader corrects this schedule after it has passed "s".
        Shell(leader.address())("import", "-", stdin=json.dumps(
            dict(record="schedule", name="z", cron=CRON, queue="q", zone="Test/Land", zone_rule="STD-5")).encode())
        Shell(leader.address())("resume")
        wait_offset(leader, 1, "z")
        same(offset_h(leader), 3)
        first.start()
        c.wait_same_state()


def test_an_export_carries_the_zone_and_the_jobs_of_a_schedule() -> None:
    with ZonedCluster(1) as source, Cluster(1) as target:
        node, copy = wait_level(source), wait_level(target)
        sh, target_sh = Shell(source.addresses()), Shell(target.addresses())
        install(zones_of(node), "2026c", IRREGULAR)
        sh("schedule", "set", "s", f"TZ=Test/Land 0 12 15 {MONTH} ?", "old", "--no-overlap")
        wait_offset(node, 0)
        sh("schedule", "run", "s")
        sh("queue", "work", "old", "--until-empty", "--", "true")
        sh("schedule", "run", "s")
        sh("schedule", "set", "s", f"TZ=Test/Land 0 12 15 {MONTH} ?", "new", "--no-overlap")
        exported = sh("export")
        target_sh("import", "-", stdin=exported.encode())
        target_sh("resume")
        same(copy.call("SCHEDULE", "GET", "s"), node.call("SCHEDULE", "GET", "s"))
        expect(fields(copy.call("SCHEDULE", "GET", "s"))["succeeded-at"], "the success is lost: %s", exported)
        expect('"zone_release":202603' in target_sh("export"), "the release is lost: %s", exported)
        target_sh("schedule", "run", "s", status=5, error="its job 's@run2@")


def test_only_a_change_of_the_database_is_logged() -> None:
    if not Path("/usr/share/zoneinfo/Europe/Berlin").exists():
        raise Unavailable("tzdata is not here")
    with ZonedCluster(1) as c:
        node = wait_level(c)
        shutil.copytree("/usr/share/zoneinfo", zones_of(node), dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("right", "posix", "localtime"))
        install(zones_of(node), "2026a", FIXED + IRREGULAR.replace("Test/Land", "Test/Irregular"))
        names = [*sorted(zoneinfo.available_timezones() - {"localtime"}), "Test/Irregular"]
        run_all(node.wire(), [("SCHEDULE", "SET", name, CRON, "q", "ZONE", name) for name in names])
        define(node, "zzz")  # The leader visits this schedule last.
        install(zones_of(node), "2026b", MOVES_EAST)
        wait_offset(node, 3, "zzz")
        same(re.findall("time zone '(.*)' has other offsets", node.log_text()), ["Test/Land"])


def test_time_zones_agree_with_the_zone_database(node) -> None:
    if not Path("/usr/share/zoneinfo/Europe/Berlin").exists():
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
        local = datetime.datetime.fromtimestamp(fields(reply)["next-at"] / 1000, zoneinfo.ZoneInfo(name))
        expect((local.month, local.day, local.hour, local.minute) == (month, 15, 12, 30), "%s: %s", name, local)

    definition = ("SCHEDULE", "SET", "s", "@daily", "q", "ZONE")
    for name in ("Mars/Olympus", "Europe", "Europe/../Europe/Berlin", "/usr/share/zoneinfo/UTC", "localtime",
                 "Europe/Berlin\0"):
        expect("unknown time zone" in refusal(node, *definition, name), "%r was accepted", name)
    in_script = refusal(node, "EVAL", "return redis.call(unpack(ARGV))", 0, *definition, "Europe/Berlin")
    expect("scripts cannot use the time zone" in in_script, "%s", in_script)
