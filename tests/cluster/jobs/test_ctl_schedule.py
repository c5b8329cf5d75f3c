"""`holdfast schedule`."""
from cluster import expect
from job_shell import ESCAPED, HOSTILE, NO, REFUSED, UNAVAILABLE, USAGE, losing_reply, same

CENTURY = "36500d"  # No test crosses the end of such a period.


def test_set_stores_every_option(node, sh) -> None:
    words = ("schedule", "set", "s", "30 2 1 1 *", "q", "[1]", "--json", "--missed", "all", "--no-overlap", "--delay",
             "1m", "--priority", 3, "--group", "g", "--batch", "b", "--attempts", 4, "--job-timeout", "1h")
    same(sh.json(*words) + sh.json(*words), [{"changed": True}, {"changed": False}])
    wanted = {"cron": "30 2 1 1 *", "queue": "q", "payload": "[1]", "type": "json", "missed": "all", "overlap": "no",
              "delay": "1m", "priority": "3", "group": "g", "batch": "b", "attempts": "4", "timeout": "1h"}
    shown = sh.fields("schedule", "show", "s")
    same({name: shown[name] for name in wanted}, wanted)
    expect(shown["next-at"].endswith("-01-01 02:30:00.000 UTC") and shown["next-at"] in sh("schedule", "list"),
           "%s", shown)

    sh("schedule", "pause", "s")
    expect(" paused " in sh("schedule", "list"), "the pause is not listed")
    sh("schedule", "resume", "s")
    same([(s["name"], s["paused"]) for s in sh.json("schedule", "list")], [("s", False)])
    sh("schedule", "delete", "s")
    for verb in ("show", "pause", "resume", "delete", "run"):
        sh("schedule", verb, "s", status=NO, error="'s'")


def test_bad_input_changes_nothing(node, sh) -> None:
    sh("schedule", "set", "s", "30 24 * * *", "q", status=REFUSED, error="the hour must be from 0 to 23")
    sh("schedule", "set", "s", "@daily", "q", "--zone", "Mars/Olympus", status=REFUSED, error="Mars/Olympus")
    sh("schedule", "set", "s", "@daily", "q", "--missed", "some", status=REFUSED, error="'some'")
    sh("schedule", "set", "s", *"30 2 * * *".split(), "q", status=USAGE, error="put CRON in quotes")
    sh("schedule", "due", "s", "daily", status=USAGE, error="'daily'")
    sh("schedule", "due", "s", "1m", "--early", "2m", status=REFUSED, error="EARLY")
    same(sh("schedule", "list", error="no schedules"), "")


def test_a_schedule_puts_jobs(node, sh) -> None:
    sh("schedule", "set", HOSTILE, "* * * * * *", "q", "-", stdin=HOSTILE)
    node.advance(1)
    same(sh("queue", "jobs", "q").splitlines()[1].count(ESCAPED), 2)
    same(sh("schedule", "show", HOSTILE).count(ESCAPED), 3)
    same(sh.json("schedule", "now")[0]["now_ms"] // 1000, int(node.call("TIME")[0]))
    expect(sh("schedule", "now").endswith(" UTC\n"), "the time has no zone")


def test_run_puts_one_job_whose_success_is_shown(node, sh) -> None:
    sh("schedule", "set", "s", "0 0 29 2 ?", "q", "hello", "--no-overlap")
    with losing_reply(node, b"RUN") as lossy:
        job = lossy("schedule", "run", "s").strip()
    sh("schedule", "run", "s", status=REFUSED, error=f"its job '{job}' is waiting")
    sh("queue", "work", "q", "--until-empty", "--", "cat")
    same(sh("queue", "wait", "q", job).strip(), "hello")
    succeeded = sh.fields("schedule", "show", "s")["succeeded-at"]
    expect(succeeded in sh("schedule", "list"), "the success is not listed")
    expect(sh.json("schedule", "run", "s")[0]["id"].startswith("s@run2@"), "the second run")


def test_due_succeeds_for_one_caller(node, sh) -> None:
    callers = [sh.start("schedule", "due", "report", CENTURY) for _ in range(4)]
    same([caller.communicate() for caller in callers], [(b"", b"")] * 4)
    same(sorted(caller.returncode for caller in callers), [0, NO, NO, NO])
    with losing_reply(node, b"DUE") as lossy:
        same(lossy.json("schedule", "due", "backup", CENTURY), [{"due": True}])
    same(sh.json("schedule", "due", "backup", CENTURY, status=NO), [{"due": False}])
    node.kill()
    sh("schedule", "due", "report", CENTURY, "--timeout", "50ms", status=UNAVAILABLE, error="not executed")
