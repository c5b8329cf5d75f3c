"""Inspecting and managing jobs, runs, schedules and locks in a real browser."""
import json
import os
import re
import subprocess

import lua_programs
from browser import Browser
from cluster import HOLDFAST, expect, wait_for
from job_shell import Shell, same
from job_states import EXPOSED, create_one_of_each, end_job, kill_job, start_workflow
from replies import fields, run_all
from run_workers import DECISIONS, descendant_under_taken_lock, held_back
from sessions import HOUR_MS, contend, open_session, waiter
from web import MARKUP, PASSWORD, Protected
from web_pages import click, confirm, expect_no_harm, find, go, log_in, look_with_devices, shown_text

WORKER = """
local installs = state.queue("shop:install", { attempts = 1 })
local function install(job)
  if job.payload == "web2" and not state.get("shop:repaired") then error("no space left on web2") end
  return "installed"
end
local deploy = state.define_workflow("shop:deploy", function(w, input)
  local image = w.step("build", function() return "app:" .. input.version end)
  w.map("install", installs, { "web1", "web2", "web3" })
  return image .. " approved by " .. w.wait("approved", 3600)
end)
assert(deploy.start("v1", { version = "v1" }))
assert(state.work({ deploy, { installs, install } }))
"""


def open_as(b, node, user, password):
    b.open("http://127.0.0.1:%d/#queues" % node.http)
    log_in(b, user, password)


def add_team(w, name, keys="~"):
    w.call("ACL", "SETUSER", name, "on", ">pw", keys + "shop:*", "+@all", "-@dangerous", "+info", "+lock|list")


def state_of(w, *command):
    return fields(w.call(*command))["state"]


def buttons(b):
    return b.value("[...document.querySelectorAll('main .actions button')].map(e => e.textContent)")


def test_a_team_repairs_and_approves_its_deploy():
    with Protected(**EXPOSED) as c, Browser() as b:
        node = c.nodes[0]
        node.kill()
        node.start(audit_file=c.dir + "/audit")
        w = c.wait_ready().wire()
        add_team(w, "shop")
        create_one_of_each(w, "rival:secret", "the rival's error")
        worker = lua_programs.start(c, WORKER, HOLDFAST_USER="shop", HOLDFAST_PASSWORD="pw")
        open_as(b, node, "shop", "pw")
        b.wait_text("browse-page", "shop:deploy:v1", "needs a person")
        b.wait_text("attention", "2 dead")
        expect("rival" not in shown_text(b) and "2 stopped" not in shown_text(b), "the page shows another team's jobs")
        look_with_devices(b, "overview")
        click(b, "shop:deploy:v1")
        b.wait_text("browse-page", "has stopped at install", "no space left on web2", '"version": "v1"', "app:v1")
        look_with_devices(b, "stopped-run")
        click(b, "#2")
        b.wait_text("browse-page", "Attempt 1 failed", "stack traceback")
        look_with_devices(b, "dead-job")
        click(b, "shop:deploy:v1")
        w.call("SET", "shop:repaired", "yes")
        click(b, "Retry", "main button.primary")
        confirm(b, "get new jobs", "Retry")
        b.wait_text("browse-page", "Waiting for the signal approved", "3 of 3 done")
        click(b, "Send the signal")
        look_with_devices(b, "approval")
        confirm(b, "approved", "Send the signal", value=MARKUP + "é")
        b.wait_text("outcome", "delivered")
        b.wait_text("browse-page", "app:v1 approved by " + MARKUP + "é", "done by shop", "signaled approved", "web-ui")
        look_with_devices(b, "events")
        go(b, "queue", name="shop:deploy")
        b.wait_text("browse-workers", "idle")
        for tab, names in [("run", dict(name="rival:secret")), ("job", dict(queue="rival:secret", id="rival:secret"))]:
            go(b, tab, **names)
            b.wait_text("browse-page", "NOPERM")
        for tab, text in [("runs", "1 run shown"), ("schedules", "No schedules")]:
            go(b, tab)
            b.wait_text("browse-page", text)
        expect_no_harm(b)
        worker.kill()
        with open(c.dir + "/audit", encoding="utf-8") as f:
            requests = [(e["user"], e["name"], e["words"][:3]) for e in map(json.loads, f) if e["event"] == "request"]
        wanted = [("shop", "web-ui", ["WORKFLOW", verb, "shop:deploy:v1"]) for verb in ("RETRY", "SIGNAL")]
        expect(requests[1:] == wanted, "the audit log has %s", requests)


def manage_a_queue(b, w):
    for i, reason in enumerate(["HTTP 503 from 10.0.0.1", "HTTP 503 from 10.0.0.2", MARKUP, "disk full"]):
        kill_job(w, MARKUP, reason, "ID", "job%d" % i)
    go(b, "queue", name=MARKUP)
    click(b, "HTTP 503 from *")
    b.wait_text("browse-jobs", "2 jobs shown")
    click(b, "Retry all that match")
    confirm(b, "HTTP 503 from *", "Back")
    expect(state_of(w, "QUEUE", "GET", MARKUP, "job0") == b"dead", "a declined action was run")
    click(b, "Retry all that match")
    confirm(b, "HTTP 503 from *", "Retry all")
    b.wait_text("outcome", "Retried 2 jobs")
    click(b, "Show all")
    b.wait_text("browse-jobs", "job3", "job2")
    click(b, "", "tbody input")
    b.wait_text("browse-jobs", "1 selected")
    look_with_devices(b, "selection")
    click(b, "", "tbody input:not(:checked)")
    click(b, "Remove 2 jobs")
    w.call("QUEUE", "RETRY", MARKUP, "job2")
    w.call("QUEUE", "CANCEL", MARKUP, "job2")
    confirm(b, "cannot be undone", "Remove")
    b.wait_text("outcome", "Removed 1 job. Skipped 1", "it is canceled now")
    expect(w.call("QUEUE", "GET", MARKUP, "job3") is None, "the newest dead job was not the first row")
    click(b, "Pause")
    click(b, "Resume")
    b.wait_text("outcome", "hands out jobs again")
    click(b, "waiting", ".filters a")
    b.wait_text("browse-jobs", "job0", "job1")
    b.fill("search", "10.0.0.2")
    b.press("Enter")
    click(b, "Cancel all that match")
    confirm(b, "10.0.0.2", "Cancel all")
    b.wait_text("outcome", "Canceled 1 job")
    states = [state_of(w, "QUEUE", "GET", MARKUP, job) for job in ("job0", "job1")]
    expect(states == [b"waiting", b"canceled"], "the jobs are %s", states)


def manage_runs(b, w):
    for i in range(3):
        w.call("WORKFLOW", "ABORT", *start_workflow(w, "batch:%d" % i, open_session(w), ["a"]), "broken")
    go(b, "runs", state="stopped", search="batch:")
    click(b, "Retry all that match")
    confirm(b, "batch:", "Retry all")
    b.wait_text("outcome", "Retried 3 runs")
    go(b, "runs", state="idle")
    click(b, "Select all", "label")
    click(b, "Cancel 3 runs")
    confirm(b, "3 runs", "Cancel")
    b.wait_text("outcome", "Canceled 3 runs")
    go(b, "runs", state="canceled")
    b.wait_text("browse-page", "3 runs shown")
    expect(buttons(b) == [], "final runs have the buttons %s", buttons(b))
    w.call("WORKFLOW", "ABORT", *start_workflow(w, "raced", open_session(w), ["a"]), "broken")
    go(b, "run", name="raced")
    click(b, "Retry", "main button.primary")
    w.call("WORKFLOW", "RETRY", "raced")
    w.call("WORKFLOW", "SLEEP", *start_workflow(w, "raced", open_session(w), []), 2, "soak", HOUR_MS)
    confirm(b, "raced", "Retry")
    b.wait_text("outcome", "Nothing was done")
    expect(fields(fields(w.call("WORKFLOW", "GET", "raced"))["step"])["state"] == b"sleeping", "the sleep has ended")


def manage_a_schedule_and_a_lock(b, w, node):
    w.call("SCHEDULE", "SET", MARKUP, "@yearly", "reports", "PAYLOAD", "sales")
    go(b, "schedules")
    click(b, MARKUP)
    click(b, "Run now")
    confirm(b, "reports", "Run now")
    click(b, "@run1@", "#outcome a")
    b.wait_text("browse-page", "waiting", "sales")
    with contend(node, "report", "first", "second") as second:
        go(b, "cluster")
        click(b, "report", "#locks a")
        click(b, "Break the lock")
        w.call("LOCK", "BREAK", "report")
        second.reply()
        confirm(b, "from first", "Break the lock")
        b.wait_text("outcome", "Nothing was done")
        b.wait("(t => t.includes('second') && !t.includes('first'))"
               "(document.getElementById('browse-details').textContent)")
        click(b, "Break the lock")
        confirm(b, "from second", "Break the lock", reason="it hangs")
        b.wait_text("browse-details", "This lock is free")
        expect("it hangs" in node.log_text(), "the reason is not in the log")


def confirm_right_after_declining(b, w):
    kill_job(w, "mail", "disk full")
    go(b, "queue", name="mail")
    b.wait_text("browse-jobs", "1 job shown")
    click(b, "Retry all")
    # The browser reports the closing of the first question only after the second one has opened.
    b.value("%s.click(), %s.click(), new Promise(r => document.getElementById('question').addEventListener("
            "'close', () => r()))" % (find("#question button", "Back"), find("main button", "Retry all")))
    confirm(b, "1 dead job", "Retry all")
    b.wait_text("outcome", "Retried 1 job")


def test_every_action():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        open_as(b, c.nodes[0], "default", PASSWORD)
        b.wait_text("browse-page", "Nothing needs your attention")
        confirm_right_after_declining(b, w)
        manage_a_queue(b, w)
        manage_runs(b, w)
        manage_a_schedule_and_a_lock(b, w, c.nodes[0])
        add_team(w, "reader", keys="%R~")
        create_one_of_each(w, "shop:x", "broken")
        click(b, "Log out", "button")
        log_in(b, "reader", "pw")
        for tab, names in [("run", dict(name="shop:x")), ("queue", dict(name="shop:x")), ("runs", dict()),
                           ("job", dict(queue="shop:x", id="shop:x")), ("schedule", dict(name="shop:x"))]:
            b.wait("!!document.getElementById('logout')")
            go(b, tab, **names)
            b.wait("!!" + find("main section :is(h3, td)", "shop:x"))
            expect(buttons(b) == [], "a reader is offered %s", buttons(b))
        expect("web-ui) requested as reader" not in c.nodes[0].log_text(), "reads are audited")
        expect_no_harm(b)


def test_bugs_locks_and_undone_items():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        session = open_session(w)
        typo = start_workflow(w, "typo", session, [])
        w.call("WORKFLOW", "LOCK", *typo, MARKUP)
        w.call("WORKFLOW", "STEP", *typo, "*", "charge")
        w.call("WORKFLOW", "FAIL", *typo, 2, "handled")
        w.call("WORKFLOW", "ABORT", *typo, "a nil index", "TRACE", "main.lua:9", "BUG")
        token = fields(w.call("WORKFLOW", "START", "next", session, "DEADLINE", HOUR_MS))["token"]
        w.call("WORKFLOW", "LOCK", "next", token, MARKUP)
        run = start_workflow(w, "undoing", session, [])
        w.call("WORKFLOW", "ONUNDO", *run, "install")
        w.call("WORKFLOW", "ABORT", *run, "broken", "UNDO")
        w.call("WORKFLOW", "MAP", *start_workflow(w, "undoing", session, []), "install", "installs", 1, "UNDO",
               "ITEMS", "str", "", "restore web1")
        end_job(w, "installs", "FAIL", "no route", "DEAD")
        open_as(b, c.nodes[0], "default", PASSWORD)
        b.wait_text("browse-page", "typo stopped by a bug")
        go(b, "run", name="undoing")
        b.wait_text("browse-page", "has stopped at install", "restore web1", "no route")
        b.screenshot("undo-map")
        go(b, "run", name="next")
        b.wait_text("browse-page", "Waiting for the lock", "held by typo", "deadline in")
        b.screenshot("lock-wait")
        click(b, "typo")
        b.wait_text("browse-page", "stopped by a bug", "main.lua:9", "Correct the code")
        expect("Skip step 2" not in buttons(b), "a failure that the code has handled can be skipped")
        look_with_devices(b, "bug")
        click(b, MARKUP, "main a")
        b.wait_text("browse-details", "typo (run)", "no limit")
        b.screenshot("run-lock")
        click(b, "Break the lock")
        confirm(b, "The run stops", "Break the lock")
        b.wait_text("browse-details", "next (run)")
        expect_no_harm(b)


def test_a_bulk_action_reports_its_limit_and_an_unknown_outcome_slow():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        open_as(b, c.nodes[0], "default", PASSWORD)
        b.wait_text("browse-page", "Nothing needs")
        put_many(w, "mail", 1000)
        go(b, "queue", name="mail")
        click(b, "Cancel all")
        put_many(w, "mail", 1000)
        confirm(b, "1,000 waiting jobs", "Cancel all")
        b.wait_text("outcome", "Canceled 1,000 jobs.")
        click(b, "Cancel all")
        c.nodes[0].kill()
        confirm(b, "waiting jobs", "Cancel all")
        b.wait_text("outcome", "unknown")
        c.nodes[0].start()
        b.wait_text("login", "Your login has ended")
        b.wait_text("outcome", "unknown")


def test_a_new_tab_shares_the_login_slow():
    with Protected() as c, Browser() as b:
        open_as(b, c.nodes[0], "default", PASSWORD)
        b.wait_text("browse-page", "Nothing needs")
        tab = b.call("Target.createTarget", url="http://127.0.0.1:%d/#runs" % c.nodes[0].http)
        b.tab = {}
        b.tab = b.call("Target.attachToTarget", targetId=tab["targetId"], flatten=True)
        b.wait_text("browse-page", "No runs yet")


def put_many(w, queue, n):
    for first in range(0, n, 1000):
        payloads = [json.dumps(dict(order=i, to="customer-%d@example.org" % i)) for i in range(first, first + 1000)]
        w.call("QUEUE", "PUTMANY", queue, "ATTEMPTS", 1, "JOBS", *[x for p in payloads for x in ("json", p)])


def fail_many(w, queue, n):
    session = open_session(w, "mailer-1")
    reasons = ["HTTP 503 from 10.0.0.%d", "HTTP 503 from 10.0.1.%d", "mailbox %d is full"]
    for _ in range(0, n, 1000):
        jobs = [fields(job) for job in w.pipeline([("QUEUE", "TAKE", queue, session)] * 1000)]
        run_all(w, [("QUEUE", "FAIL", queue, job["id"], job["token"], reasons[i % 3] % (i % 200), "TRACE", "send.lua:7")
                    for i, job in enumerate(jobs)])


def fan_out(w, n):
    """A map in which only the last item has failed."""
    run = start_workflow(w, "fleet", open_session(w), ["plan"])
    for first in range(0, n, 1000):
        items = [x for i in range(first, first + 1000) for x in ("str", "", "host%d" % i)]
        w.call("WORKFLOW", "MAP", *run, "patch", "patches", n, "ATTEMPTS", 1, "INDEX", first + 1, "ITEMS", *items)
    session, left = open_session(w), n - 1
    while left > 0:
        jobs = [fields(job) for job in w.pipeline([("QUEUE", "TAKE", "patches", session)] * min(left, 500)) if job]
        run_all(w, [("QUEUE", "COMPLETE", "patches", job["id"], job["token"]) for job in jobs])
        left -= len(jobs)
    wait_for(lambda: fields(w.call("QUEUE", "INFO", "patches"))["waiting"], 30, "the last item")
    end_job(w, "patches", "FAIL", "the last host is down")


def test_a_hundred_thousand_jobs_slow():
    with Protected() as c, Browser() as b, c.nodes[0].wire(120) as w:
        put_many(w, "mail", 100000)
        fail_many(w, "mail", 60000)
        fan_out(w, 5000)
        run_all(w, [("WORKFLOW", "CREATE", "import", "ID", i) for i in range(20000)])
        with waiter(c.nodes[0], "idle", "QUEUE", "TAKE", "patches", open_session(w, "patcher-1"), "WAIT", HOUR_MS):
            open_as(b, c.nodes[0], "default", PASSWORD)
            b.wait_text("browse-page", "60,000 dead jobs", "no worker")
            look_with_devices(b, "large-overview")
            click(b, "mail")
            b.wait_text("browse-causes", "HTTP 503 from *40,020", "19,980")
            b.wait_text("browse-jobs", "auto-60000")
            look_with_devices(b, "large-queue")
            click(b, "Next")
            b.wait_text("browse-jobs", "auto-59950", "auto-59901")
            b.fill("search", "CUSTOMER-7@")
            b.press("Enter")
            b.wait_text("browse-jobs", "auto-8", "1 job shown")
            go(b, "runs", search="import:17")
            b.wait_text("browse-page", "import:17999", "50 runs shown")
            look_with_devices(b, "large-runs")
            go(b, "run", name="fleet")
            click(b, "Failed items")
            b.wait_text("browse-page", "4,999 of 5,000 done", "#5,000", "the last host is down")
            look_with_devices(b, "large-items")
        go(b, "queue", name="mail", state="dead")
        click(b, "Retry all")
        confirm(b, "60,000 dead jobs", "Retry all")
        b.wait_text("outcome", "Retried 60,000 jobs.")
        go(b, "queue", name="mail", state="waiting")
        b.wait_text("browse-workers", "No worker")
        click(b, "Cancel all")
        confirm(b, "100,000 waiting jobs", "Cancel all")
        b.wait_text("outcome", "Canceled 100,000 jobs.")
        expect_no_harm(b)


def test_a_deadlock_is_shown_and_a_final_run_has_no_retry():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        session = open_session(w)
        runs = [start_workflow(w, name, session, []) for name in ("first", "second")]
        for run, lock in zip(runs * 2, "abba"):
            w.call("WORKFLOW", "LOCK", *run, lock)
        w.call("WORKFLOW", "CREATE", "order", "ID", 1)
        w.call("WORKFLOW", "CANCEL", "order:1")
        open_as(b, c.nodes[0], "default", PASSWORD)
        go(b, "runs")
        b.wait_text("browse-page", "deadlock")
        go(b, "run", name="first")
        b.wait_text("browse-page", "held by second", "This is a deadlock")
        go(b, "run", name="order:1")
        b.wait_text("browse-page", "order:1 canceled")
        expect(buttons(b) == [], "a final run has the buttons %s", buttons(b))
        go(b, "job", queue="order", id=1)
        b.wait_text("browse-page", "1 canceled")
        expect(buttons(b) == [], "the job of a final run has the buttons %s", buttons(b))


def offered_commands(b):
    return b.value("[...document.querySelectorAll('main .option > code')].map(e => e.textContent)")


def test_each_decision_has_its_buttons_and_commands():
    with Protected() as c, Browser() as b, c.nodes[0].wire() as w:
        sh = Shell(c.addresses())
        sh.env.update(HOLDFAST_PASSWORD=PASSWORD, PATH=os.path.dirname(os.path.abspath(HOLDFAST)))
        names = {prepare: prepare(w, prepare.__name__) for prepare in DECISIONS}
        open_as(b, c.nodes[0], "default", PASSWORD)
        b.wait_text("browse-page", "child_without_code-c:", "does not fit the code")
        for prepare, name in names.items():
            wanted = re.findall(r"^    (holdfast workflow (?!show).*)", sh("workflow", "show", name), re.M)
            go(b, "run", name=name)
            b.wait_text("browse-page", name, *wanted)
            same(offered_commands(b), wanted)
            if prepare in (held_back, descendant_under_taken_lock):
                look_with_devices(b, prepare.__name__)
        for prepare, button, outcome in [(held_back, "Execute without the lock", "waits for a worker"),
                                         (descendant_under_taken_lock, "Skip step 3", "was skipped")]:
            go(b, "run", name=names[prepare])
            click(b, button)
            confirm(b, "undo step", button)
            b.wait_text("outcome", outcome)
        same(state_of(w, "WORKFLOW", "GET", names[held_back]), b"idle")
        grandchild = names[descendant_under_taken_lock]
        wait_for(lambda: state_of(w, "WORKFLOW", "GET", grandchild) == b"canceled", 30, "the grandchild to end")

        hostile = "-it's $(false)! é" + MARKUP
        w.call("WORKFLOW", "ABORT", *start_workflow(w, hostile, open_session(w), []), "broken")
        go(b, "run", name=hostile)
        b.wait_text("browse-page", "holdfast workflow retry -- ")
        subprocess.run(["/bin/bash", "-c", offered_commands(b)[0]], env=sh.env, check=True, capture_output=True)
        same(state_of(w, "WORKFLOW", "GET", hostile), b"idle")
        expect_no_harm(b)
