"""Queues, workflows and schedules in the metrics, INFO and the web UI."""
import json
import signal

from cluster import expect, wait_for
from job_shell import Shell
from job_states import EXPOSED, create_one_of_each, end_job, kill_job, stop_workflow
from levels import wait_level
from recovery import restart
from replies import fields, run_all
from sessions import HOUR_MS, open_session
from web import Scraped, get, samples


def panels(node):
    return json.loads(get(node.http, "/page/jobs.json")[1])


def wait_panels(node, condition, what):
    return wait_for(lambda: (seen := panels(node)) and condition(seen) and seen, 30, what)


def total(metrics, name, label=""):
    return sum(n for key, n in metrics.items() if key.split("{")[0] == name and label in key)


def wait_metrics(node, wanted):
    seen = {}

    def has_all():
        seen.update(samples(node.http))
        return wanted.items() <= seen.items()

    wait_for(has_all, 30, "the metrics %s" % wanted)
    return seen


def wait_counting(node):
    """The counters begin with the first walk after the node has caught up."""
    wait_for(lambda: node.info()["caught_up"] == "1", 30, "the node to catch up")
    samples(node.http)


def test_names_and_errors_are_private_and_payloads_never_appear():
    def everything():
        return " ".join([get(node.http, path)[1] for path in ("/page/jobs.json", "/page/now.json", "/metrics")] + [str(node.info("everything"))])

    with Scraped(1) as c, c.nodes[0].wire(90) as w:
        node = c.nodes[0]
        create_one_of_each(w, "private-name", "private-reason")
        wait_panels(node, lambda s: s["dead"] and s["schedules"]["top"] and len(s["workflows"]["top"]) == 2, "one of each")
        expect("private-" not in everything(), "the default settings expose names")
        for names, errors in [("yes", "yes"), ("no", "yes"), ("yes", "no"), ("no", "no")]:
            w.call("CONFIG", "SET", "expose_job_names", names, "expose_job_errors", errors)
            shown = (names == "yes", names == errors == "yes")
            wait_panels(node, lambda s: (s["exposes_names"], s["exposes_errors"]) == shown, "the settings")
            text = everything()
            expect(("private-name" in text, "private-reason" in text) == shown and "secret" not in text,
                   "with names %s and errors %s: %s", names, errors, text)
        expect(node.kill(signal.SIGTERM) == 0, "the node does not shut down cleanly")


def test_metrics_and_info_count_jobs_and_counters_never_fall():
    with Scraped(1, **EXPOSED) as c, c.nodes[0].wire(90) as w:
        node = c.nodes[0]
        wait_counting(node)
        run_all(w, [("QUEUE", "PUT", queue, "x") for queue in ["paused"] * 2 + ["mail"] * 5 + ["long" * 40]]
                + [("QUEUE", "PUT", "mail", "x", "DELAY", HOUR_MS), ("QUEUE", "PAUSE", "paused")])
        end_job(w, "mail", "COMPLETE")
        end_job(w, "mail", "FAIL", "again", "DELAY", HOUR_MS)
        create_one_of_each(w, "mail", "reason")
        m = wait_metrics(node, {
            'holdfast_jobs{queue="mail",state="waiting"}': 3, 'holdfast_jobs{queue="mail",state="delayed"}': 2,
            'holdfast_jobs{queue="mail",state="dead"}': 1, 'holdfast_jobs_put_total{queue="mail"}': 7,
            'holdfast_jobs_done_total{queue="mail"}': 1, 'holdfast_jobs_failed_total{queue="mail"}': 2,
            'holdfast_jobs_dead_total{queue="mail"}': 1, 'holdfast_job_backlog{queue="mail"}': 3,
            'holdfast_jobs{queue="paused",state="waiting"}': 2, 'holdfast_job_queues_paused{queue="paused"}': 1,
            'holdfast_job_backlog{queue="paused"}': 0, 'holdfast_job_backlog_age_seconds{queue="paused"}': 0,
            'holdfast_jobs_put_total{queue=""}': 1, 'holdfast_workflows{state="stopped"}': 1, "holdfast_schedules": 1})
        age_s, later_ms = m['holdfast_job_backlog_age_seconds{queue="mail"}'], fields(w.call("QUEUE", "INFO", "mail"))["oldest"]
        expect(0 < age_s <= later_ms / 1000 + 1, "the oldest job: %s s, and later %s ms", age_s, later_ms)
        info = node.info("jobs")
        expect(info["jobs"].startswith("queues=3,paused=1,waiting=6,delayed=2,active=0,done=1,dead=1,canceled=0,backlog=4,")
               and info["queue_0"].endswith("total_put=7,total_done=1,total_failed=2,total_dead=1,name=mail")
               and (info["workflows_stopped"], info["workflows_failed"], info["schedules"]) == ("1", "1", "1"), "INFO: %s", info)
        wait_panels(node, lambda s: any(q["name"] == "mail" and q["rates"]["put"] > q["rates"]["done"] > 0 for q in s["queues"]["top"]), "rates")

        run_all(w, [("QUEUE", "DELETE", "long" * 40, "FORCE"), ("QUEUE", "PUT", "long" * 40, "x")])
        wait_metrics(node, {'holdfast_jobs_put_total{queue=""}': 2})
        restart(node)
        wait_counting(node)
        node.call("QUEUE", "PUT", "mail", "x", timeout=90)
        wait_metrics(node, {'holdfast_jobs_put_total{queue="mail"}': 1, 'holdfast_jobs{queue="mail",state="waiting"}': 4})


def test_skipped_slots_and_blocked_schedules():
    with Scraped(1) as c, c.nodes[0].wire(90) as w:
        node = c.nodes[0]
        wait_counting(node)
        run_all(w, [("QUEUE", "CONFIG", "full", "MAXJOBS", 1), ("QUEUE", "PUT", "full", "x"), ("SCHEDULE", "SET", "a", "* * * * * *", "full"),
                    ("SCHEDULE", "SET", "b", "* * * * * *", "slow", "NOOVERLAP"), ("SCHEDULE", "SET", "c", "@yearly", "q"), ("SCHEDULE", "PAUSE", "c")])
        wait_for(lambda: samples(node.http)['holdfast_schedule_skipped_total{reason="overlap"}'] > 0, 30, "a skipped slot")
        wait_metrics(node, dict(holdfast_schedules=3, holdfast_schedules_paused=1, holdfast_schedules_blocked=1, holdfast_schedule_jobs_total=1))
        a, b, paused = panels(node)["schedules"]["top"]
        expect(a["obstacle"] and b["next_ms"] > b["last_ms"] > 0 and paused["next_ms"] is None, "schedules: %s", (a, b, paused))


def test_a_queue_without_a_worker_is_reported_unless_its_jobs_are_held_back():
    with Scraped(1, **EXPOSED) as c, c.nodes[0].wire(90) as w:
        node, session, sh = wait_level(c), open_session(w), Shell(c.addresses())
        wait_counting(node)
        held = {"paused": ("PAUSE", "paused"), "limited": ("CONFIG", "limited", "CONCURRENCY", 1), "grouped": ("INFO", "grouped"),
                "throttled": ("CONFIG", "throttled", "RATE", 1, "PER", HOUR_MS), "busy": ("INFO", "busy")}
        for queue, command in held.items():
            run_all(w, [("QUEUE", "PUT", queue, "x", *("GROUP", "g") * (queue == "grouped"))] * 2 + [("QUEUE", *command)])
            job = w.call("QUEUE", "TAKE", queue, session)
            if queue == "throttled":
                w.call("QUEUE", "RELEASE", queue, fields(job)["id"], fields(job)["token"])
        run_all(w, [("QUEUE", "PUT", "later", "x", "DELAY", HOUR_MS), ("QUEUE", "PUT", "lonely", "x"), ("QUEUE", "PUT", "stopped", "x")])
        key = 'holdfast_job_queues_without_worker{queue="%s"}'
        wait_metrics(node, {key % "lonely": 1, key % "stopped": 1, **{key % queue: 0 for queue in [*held, "later"]}})
        expect(node.info("jobs")["queues_without_worker"] == "2", "INFO")
        sh("queue", "work", "lonely", "--until-empty", "--", "true")  # The two remedies of the runbook.
        sh("queue", "pause", "stopped")
        wait_metrics(node, {key % "lonely": 0, key % "stopped": 0})


def test_an_overdue_schedule_is_reported_until_a_job_succeeds():
    with Scraped(1, **EXPOSED) as c:
        node, sh = wait_level(c), Shell(c.addresses())
        days_ago_ms = node.call("SCHEDULE", "NOW") - 3 * 24 * HOUR_MS
        periods = {"daily": "@daily", "retired": "@daily", "weekly": "@weekly", "x" * 129: "@daily"}
        for name, cron in periods.items():  # `holdfast import` would pause them, and a resume restarts the watch.
            node.call("IMPORTJOBS", "KEEP", "schedule", 0, 4, "name", name, "cron", cron, "queue", name, "watched_at", days_ago_ms)
        key = 'holdfast_schedules_overdue{schedule="%s"}'
        wait_metrics(node, {key % "daily": 1, key % "retired": 1, key % "weekly": 0, key % "": 1})
        expect(sh("schedule", "list").count("(overdue)") == 3 and node.info("jobs")["schedules_overdue"] == "3", "the list and INFO")
        sh("schedule", "run", "daily")  # The two remedies of the runbook.
        sh("queue", "work", "daily", "--until-empty", "--", "true")
        sh("schedule", "pause", "retired")
        succeeded_s = fields(node.call("SCHEDULE", "GET", "daily"))["succeeded-at"] // 1000
        wait_metrics(node, {key % "daily": 0, key % "retired": 0, 'holdfast_schedule_last_success_timestamp_seconds{schedule="daily"}': succeeded_s})


def test_only_some_of_many_are_shown_and_all_are_counted():
    with Scraped(1, **EXPOSED) as c, c.nodes[0].wire(90) as w:
        node, session = c.nodes[0], open_session(w)
        wait_counting(node)
        stop_workflow(w, "stopped-first", ["step-%d" % i for i in range(1, 31)])
        for i in range(24):
            kill_job(w, "z%d" % (i % 3), "reason %d" % i)
        run_all(w, [("QUEUE", "PUT", "q%03d" % i, "x") for i in range(450)] + [("WORKFLOW", "START", "w%d" % i, session) for i in range(50)]
                + [("SCHEDULE", "SET", "s%02d" % i, "@yearly", "q000") for i in range(40)] + [("SCHEDULE", "SET", "soon", "* * * * *", "q000", "DELAY", HOUR_MS)])
        seen = wait_panels(node, lambda s: s["schedules"]["n"] == 41 and s["queues"]["n"] == 453, "a walk of several steps")
        queues, runs, schedules = (seen[panel]["top"] for panel in ("queues", "workflows", "schedules"))
        expect([len(top) for top in (queues, runs, schedules, seen["dead"])] == [30, 20, 30, 20], "the lengths: %s", seen)
        expect({"z0", "z1", "z2"} < {q["name"] for q in queues} and "soon" in {s["name"] for s in schedules}, "the choice: %s", seen)
        ages = [job["age_ms"] for job in seen["dead"]]
        expect(ages == sorted(ages) and len({job["error"] for job in seen["dead"]}) == 20, "dead jobs: %s", seen["dead"])
        expect(runs[0]["name"] == "stopped-first" and [s["position"] for s in runs[0]["steps"]] == list(range(11, 31)), "the stopped run: %s", runs[0])
        m = samples(node.http)
        expect(sum(key.startswith("holdfast_job_backlog{") for key in m) == 101 and m['holdfast_job_queues{queue=""}'] == 353, "the series")
        expect((total(m, "holdfast_jobs", '"waiting"'), total(m, "holdfast_jobs", '"dead"')) == (450, 24) and total(m, "holdfast_jobs_put_total") >= 474, "the sums")
