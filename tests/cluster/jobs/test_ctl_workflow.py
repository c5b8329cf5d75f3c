"""`holdfast workflow`. The tests play the worker with the server's commands."""
import os
import re
import subprocess

from cluster import HOLDFAST, expect
from job_shell import ESCAPED, HOSTILE, NO, REFUSED, TIMED_OUT, USAGE, losing_reply, pairs, same
from run_workers import Resumer, Worker


def start(node, sh, workflow, run_id=1):
    sh("workflow", "start", workflow, run_id)
    return Resumer(node, workflow)


def show(sh, name):
    return sh.json("workflow", "show", name)[0]


def waits_for(sh, name):
    titles, row = (re.split(r"  +", line) for line in sh("workflow", "list", name).splitlines())
    return row[titles.index("WAITS FOR")]


def follow_advice(sh, name, verb, command="workflow"):
    """Pastes the command that `workflow show` suggests into bash. Returns its output."""
    line, = [line for line in sh("workflow", "show", "--", name).splitlines()
             if line.startswith("    holdfast %s %s" % (command, verb))]
    env = dict(sh.env, PATH=os.path.dirname(os.path.abspath(HOLDFAST)))
    return subprocess.run(["/bin/bash", "-c", line.replace("holdfast", "holdfast -t 60", 1)], env=env, check=True,
                          capture_output=True, text=True).stdout


def test_a_stopped_run_says_what_it_needs(node, sh) -> None:
    w = Worker(node, "deploy")
    w("STEP", 1, "build")
    w("COMPLETE", 1, "RESULT", "image-7")
    w("STEP", 2, "migrate", "IFINTERRUPTED", "STOP")
    w("CHECKPOINT", 2, "row 500")
    sh("workflow", "skip", "deploy", status=NO, error="give its position with --step")
    sh("workflow", "skip", "deploy", "--step", 2, status=REFUSED)
    with node.ticking():
        sh("workflow", "wait", "deploy", "--timeout", "20ms", status=TIMED_OUT)
    w.die()
    sh("workflow", "wait", "deploy", status=NO, error="stopped")
    _, timeline, _, attempts, advice = sh("workflow", "show", "deploy").split("\n\n")
    expect("step 2 (migrate)" in attempts and "worker-7" in attempts, attempts)
    _, build, migrate = timeline.splitlines()
    expect(build.split()[:5] == ["1", "build", "step", "done", "1"] and build.endswith("result: image-7"), build)
    expect("interrupted" in migrate and migrate.endswith("checkpoint: row 500"), migrate)
    expect("'migrate' was interrupted" in advice and "workflow cancel deploy" in advice, advice)
    expect("migrate (interrupted)" in sh("workflow", "list", "--state", "stopped"), "the run is not listed")
    same(sh.json("workflow", "list", "--state", "done"), [])

    follow_advice(sh, "deploy", "retry")
    w = Worker(node, "deploy")
    same(pairs(w("STEP", 2, "migrate", "IFINTERRUPTED", "STOP"))[b"attempt"], 2)
    w.die()
    sh("workflow", "skip", "deploy", "-", "--type", "int", stdin=b"42", error="when a program starts it again")
    w = Worker(node, "deploy")
    step = pairs(w("STEP", 2, "migrate"))
    same((step[b"state"], step[b"result"], step[b"result-type"]), (b"skipped", b"42", b"int"))
    w("FINISH", 2, "RESULT", "deployed")
    same(sh("workflow", "wait", "deploy"), "deployed\n")
    for verb in ("retry", "skip", "cancel"):
        sh("workflow", verb, "deploy", status=NO, error="'deploy' has")


def test_signals(node, sh) -> None:
    with losing_reply(node, b"SIGNAL") as lossy:
        same(lossy("workflow", "signal", "w", "sized", '{"n": 3}', "--json", error="has not started"), "stored\n")
    same(sh.json("workflow", "show", "w")[0]["signals"], ["sized"])
    expect("consumed: sized" in sh("workflow", "show", "w"), "the stored signal is not shown")
    w = Worker(node, "w")
    step = pairs(w("AWAIT", 1, "sized"))
    same((step[b"result"], step[b"result-type"]), (b'{"n": 3}', b"json"))
    same(w("AWAIT", 2, "go ahead", "TIMEOUT", 7200000), None)
    expect("times out in " in sh("workflow", "show", "w"), "the deadline is not shown")
    same(follow_advice(sh, "w", "signal"), "delivered\n")
    for name in ("one", "two"):
        sh("workflow", "signal", "w", name)
    same(show(sh, "w")["signals"], ["one", "two"])
    sh("workflow", "signal", "w", "s", "--json", status=USAGE, error="need a PAYLOAD")
    sh("workflow", "signal", "w", "s", "-", stdin=b"x" * 262145, status=REFUSED, error="limit: 262144")

    sh("workflow", "delete", "w", status=REFUSED, error="--force")
    sh("workflow", "cancel", "w")
    sh("workflow", "signal", "w", "late", status=REFUSED)
    sh("workflow", "delete", "w")
    for verb in ("show", "wait", "retry", "skip", "cancel", "delete"):
        sh("workflow", verb, "w", status=NO, error="'w'")


def test_a_long_timeline_is_complete(node, sh) -> None:
    w = Worker(node, "long")
    for position in range(1, 21):  # More than one reply can hold.
        w("STEP", position, "s%d" % position)
        w("COMPLETE", position, "RESULT", "x" * 262144)
    same([step["position"] for step in sh.json("workflow", "show", "long")[0]["steps"]], list(range(1, 21)))
    same(sh("workflow", "show", "long").count("result: x"), 20)
    sh("workflow", "signal", "newer", "s")
    same([(run["name"], run["step_count"]) for run in sh.json("workflow", "list", "--recent")],
         [("newer", 0), ("long", 20)])
    same(len(sh.json("workflow", "list", "lo")), 1)


def test_users_text_is_escaped_and_quoted(node, sh) -> None:
    name = b"-it's \\ $(false) " + HOSTILE
    w = Worker(node, name)
    w("STEP", 1, HOSTILE)
    w("ABORT", HOSTILE)
    same(sh("workflow", "list").count(ESCAPED), 3)
    out = sh("workflow", "show", "--", name)
    same((out.count(ESCAPED), "\x1b" in out), (11, False))
    follow_advice(sh, name, "retry")
    same(sh.json("workflow", "list")[0]["state"], "idle")


def test_start_is_idempotent_and_can_wait(node, sh) -> None:
    with losing_reply(node, b"CREATE") as lossy:
        same(lossy.json("workflow", "start", "deploy", "v2", '{"n": 3}', "--json", "--priority", 5, "--group", "g",
                        "--keep", "1h"), [{"name": "deploy:v2", "id": "v2", "created": True}])
    same(sh("workflow", "start", "deploy", "v2", "other", error="already exists in state idle"), "deploy:v2\n")
    run, job = show(sh, "deploy:v2"), sh.json("queue", "show", "deploy", "v2")[0]
    same((run["input"], run["input_type"], run["keep"], run["defined"], job["priority"], job["group"]),
         ('{"n": 3}', "json", 3600000, True, 5, "g"))
    same(sh.fields("workflow", "show", "deploy:v2")["input"], '{"n": 3}')
    with node.ticking():
        sh("workflow", "start", "deploy", "v2", "--wait", "20ms", status=TIMED_OUT, error="is not canceled")
    waiter = sh.start("workflow", "start", "report", "r", "--wait", "10m")
    Resumer(node, "report")("FINISH", 0, "RESULT", "42")
    same(sh.finish(waiter), "42\n")
    Resumer(node, "deploy")("ABORT", "no disk")
    sh("workflow", "start", "deploy", "v2", "--wait", "10m", status=NO, error="no disk")

    name = sh("workflow", "start", "later", "", "-", "--delay", "1h", stdin=b"a\nb").strip()
    same((name[:10], show(sh, name)["input"], show(sh, name)["job_state"]), ("later:run-", "a\nb", "delayed"))
    sh("queue", "pause", "report")
    sh("workflow", "start", "report", "s", error="is paused")
    follow_advice(sh, "report:s", "resume", "queue")
    same(Resumer(node, "report").name, "report:s")
    sh("workflow", "start", "bad", "id", "--json", status=USAGE, error="need an INPUT")
    sh("workflow", "start", "bad", "id", "{", "--json", status=REFUSED)
    same(sh.json("workflow", "list", "bad"), [])


def test_a_signal_with_an_id_is_sent_once(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("AWAIT", "*", "approved", "SUSPEND")
    same(waits_for(sh, w.name), "signal approved")
    same(sh("workflow", "signal", w.name, "approved", "--id", "a"), "delivered\n")
    same(waits_for(sh, w.name), "a worker")
    same(sh("workflow", "signal", w.name, "approved", "--id", "a", error="nothing was sent"), "repeated\n")
    same(sh.json("workflow", "signal", w.name, "approved", "--id", "a"), [{"delivered": False, "repeated": True}])
    same(show(sh, w.name)["signals"], [])
    sh("workflow", "signal", w.name, "approved", "--id", "b")
    same(show(sh, w.name)["signals"], ["approved"])


def test_a_run_without_its_job(node, sh) -> None:
    sh("queue", "put", "q", "x", "--id", "j")
    w = Worker(node, "w", queue="q")
    w("AWAIT", 1, "go")
    w("RELEASE", "SUSPEND")
    sh("queue", "cancel", "q", "j")
    same(sh("workflow", "signal", "w", "go", error="nothing will resume workflow 'w'"), "delivered\n")
    follow_advice(sh, "w", "retry", "queue")
    w = Worker(node, "w", queue="q")
    w("ABORT", "broken")
    node.call("QUEUE", "FAIL", "q", "j", w.job_token, "broken", "DEAD")
    sh("workflow", "signal", "w", "go", error="it has stopped")
    sh("queue", "remove", "q", "j")
    same(sh("workflow", "retry", "--state", "stopped", error="is done or gone"), "1\n")
    expect("Put a job that starts the run" in sh("workflow", "show", "w"), "the missing job is not shown")
    sh("queue", "put", "q", "x")
    Worker(node, "w", queue="q")("FINISH", 1)


def test_a_defined_run_gets_a_new_job(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("AWAIT", "*", "go", "SUSPEND")
    sh("queue", "delete", "deploy", "--force")
    same(waits_for(sh, w.name), "a new job")
    sh("workflow", "signal", w.name, "go", error="its job is gone")
    follow_advice(sh, w.name, "retry")
    same(pairs(Resumer(node, "deploy")("AWAIT", "*", "go"))[b"state"], b"done")


def test_a_failing_map_names_the_child_that_holds_it_up(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("MAP", "regions", "region", 2, "CHILDREN", "SUSPEND", "ITEMS", "str", "", "eu", "str", "", "us")
    waiting, failed = Resumer(node, "region"), Resumer(node, "region")
    waiting("AWAIT", "*", "go", "SUSPEND")
    failed("ABORT", "no capacity", "UNDO")
    sh("workflow", "retry", failed.name, status=REFUSED, error="holdfast workflow show deploy:1")
    expect("Failed items: 1" in sh("workflow", "show", w.name), "the failure is not mentioned")
    expect("workflow signal %s go" % waiting.name in follow_advice(sh, w.name, "show"), "the child is not shown")


def test_a_mismatch_is_visible(node, sh) -> None:
    w = start(node, sh, "deploy")
    w.step("build")
    w("RELEASE", "REASON", "STEPMISMATCH the code has changed")
    node.call("QUEUE", "RELEASE", "deploy", "1", w.job_token, "DELAY", 3600000)
    same(waits_for(sh, w.name), "matching code")
    sh("workflow", "signal", w.name, "go", error="matching code")
    follow_advice(sh, w.name, "cancel")
    same(show(sh, w.name)["state"], "canceled")


def test_undo_steps_need_a_worker_or_a_decision(node, sh) -> None:
    w = start(node, sh, "deploy")
    for name in ("first", "second", "third"):
        w("ONUNDO", name)
    w("STEP", "*", "install", "KEY", "web1")
    sh("workflow", "cancel", w.name, error="still executing step 'install'")
    w("COMPLETE", 4)
    sh("workflow", "cancel", w.name, status=NO, error="a worker must run its undo steps (3 left)")
    sh("queue", "cancel", "deploy", "1", status=NO, error="already ending")
    expect("idle (ending)" in sh("workflow", "list") and "install[web1]" in sh("workflow", "list"), "the listing")
    for position, name, verb in [(3, "third", "retry"), (3, "third", "skip"), (2, "second", "cancel")]:
        w = Resumer(node, "deploy")
        same(pairs(w("STEP", position, name))[b"state"], b"running")
        w("FAIL", position, "no route", "TRACE", "main.lua:7\n\tin undo")
        same(waits_for(sh, w.name), "a decision")
        out = sh("workflow", "show", w.name)
        expect("undo step '%s' has failed" % name in out and "worker-7" in out and "\n    in undo\n" in out, out)
        follow_advice(sh, w.name, verb)
    run = show(sh, w.name)
    same((run["state"], [step["state"] for step in run["steps"]]),
         ("canceled", ["registered", "failed", "skipped", "done"]))
    same([(a["attempt"], a["worker"]) for a in run["steps"][2]["history"]], [(1, "worker-7"), (2, "worker-7")])


def test_a_dead_job_stops_its_defined_run(node, sh) -> None:
    w = start(node, sh, "deploy")
    node.call("QUEUE", "FAIL", "deploy", "1", w.job_token, "out of memory", "DEAD")
    same(sh("queue", "retry", "deploy", "--dead", status=NO, error="retry that workflow"), "0\n")
    follow_advice(sh, w.name, "retry")
    w = Resumer(node, "deploy")
    w("ABORT", "a bug", "TRACE", "main.lua:9")
    expect("main.lua:9" in sh("workflow", "show", w.name), "the traceback is not shown")
    same(sh("queue", "remove", "deploy", "--dead", status=NO, error="holdfast workflow delete"), "0\n")
    sh("workflow", "delete", w.name, "--force")
    same(sh.json("queue", "jobs", "deploy"), [])


def test_a_map_shows_its_failed_items(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("PATCH", "waves")
    items = [word for i in range(1, 1010) for word in ("str", "", "web%d" % i)]
    w("MAP", "install", "installs", 1009, "ITEMS", *items[:3000])
    w("MAP", "install", "installs", 1009, "MAXFAILURES", 6, "PARALLEL", 1, "SUSPEND", "INDEX", 1001, "ITEMS",
      *items[3000:])
    with node.wire() as wire:
        for i in range(1, 1009):
            job = pairs(wire.call("QUEUE", "TAKE", "installs", w.session, "WAIT", 60000))
            ending = ["FAIL", HOSTILE, "DEAD"] if i == 2 or i > 1003 else ["COMPLETE"]
            wire.call("QUEUE", ending[0], "installs", job[b"id"], job[b"token"], *ending[1:])
    job = pairs(node.call("QUEUE", "TAKE", "installs", w.session, "WAIT", 60000))
    same(waits_for(sh, w.name), "1 of 1009 items")
    failed = show(sh, w.name)["steps"][1]["map"]["failed_items"]
    same([item["index"] for item in failed], [2, 1004, 1005, 1006, 1007])
    out = sh("workflow", "show", w.name)
    expect("1002 of 1009 done, 1 open, 6 failed" in out and failed[4]["job"] in out and "not shown: 1" in out
           and "patch" in out and "\x1b" not in out, out)
    node.call("QUEUE", "FAIL", "installs", job[b"id"], job[b"token"], "refused", "DEAD")
    Resumer(node, "deploy")("ABORT", "the map has failed")
    same(sh("queue", "retry", "installs", "--dead", status=NO, error="a retry of its parent"), "0\n")
    follow_advice(sh, w.name, "retry")
    same(pairs(node.call("QUEUE", "TAKE", "installs", w.session, "WAIT", 60000))[b"payload"], b"web2")
    sh("queue", "delete", "installs", "--force")
    follow_advice(sh, w.name, "retry")
    same(show(sh, w.name)["steps"][1]["map"]["failed"], 1)


def test_child_runs(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("MAP", "regions", "deploy", 1, "CHILDREN", "SUSPEND", "ITEMS", "str", "", "eu")
    child = Resumer(node, "deploy")
    same(sh.fields("workflow", "show", child.name)["parent"], "deploy:1")
    child("ABORT", "no capacity", "UNDO")
    Resumer(node, "deploy")("ABORT", "the map has failed")
    out = follow_advice(sh, child.name, "show")
    expect("the map has failed" in out and "To repeat the failed items" in out, out)
    same(sh("workflow", "retry", "--state", "stopped"), "1\n")

    child = Resumer(node, "deploy")
    child("ONUNDO", "drain")
    child("STEP", "*", "migrate", "IFINTERRUPTED", "STOP")
    child.die()
    expect("execute its undo steps" in follow_advice(sh, w.name, "show"), "the stopped child is not shown")
    sh("workflow", "cancel", w.name, error="child runs in queue 'deploy' must end first (1 left)")
    sh("workflow", "cancel", w.name, "--force")
    sh("workflow", "wait", w.name, status=NO, error="canceled")
    same(show(sh, child.name)["state"], "canceled")


def test_retry_in_bulk(node, sh) -> None:
    for workflow, run_id in [("deploy", 1), ("deploy", 2), ("deploy", 3), ("other", 1)]:
        start(node, sh, workflow, run_id)("ABORT", "broken")
    same(sh("workflow", "retry", "--state", "stopped", "deploy:", "--limit", 1), "1\n")
    node.call("QUEUE", "CONFIG", "deploy", "MAXJOBS", 2)
    same(sh("workflow", "retry", "--state", "stopped", "deploy:", status=NO,
            error="'deploy:3' was not retried: QUEUEFULL"), "1\n")
    same([run["name"] for run in sh.json("workflow", "list", "--state", "stopped")], ["deploy:3", "other:1"])
    same(sh("workflow", "retry", "--state", "stopped", "none:", status=NO, error="starts with 'none:'"), "0\n")
    for words in ([], ["--state", "idle"], ["other:1", "--limit", 1]):
        sh("workflow", "retry", *words, status=USAGE)


def test_a_bug_needs_corrected_code(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("ONUNDO", "clean")
    for retry in (lambda: follow_advice(sh, w.name, "retry"),
                  lambda: same(sh("queue", "retry", "deploy", "--dead"), "1\n"),
                  lambda: same(sh("queue", "retry", "deploy", "1"), "1\n")):
        w("ABORT", "attempt to index a nil value", "TRACE", "main.lua:9", "BUG")
        same(waits_for(sh, w.name), "corrected code")
        expect(show(sh, w.name)["bug"] is True, "the JSON has no bug")
        out = sh("workflow", "show", w.name)
        expect("index a nil" in out and "main.lua:9" in out and "restart a worker" in out and "skip" not in out, out)
        sh("workflow", "wait", w.name, status=NO, error="continues with corrected code")
        retry()
        same(waits_for(sh, w.name), "a worker")
        w = Resumer(node, "deploy")
    w("STEP", "*", "build")
    w("ABORT", "the result is too large", "BUG")
    expect("'build' has no recorded result" in sh("workflow", "show", w.name), "the step is not mentioned")


def test_locks_and_their_holders(node, sh) -> None:
    def in_shop(*words):
        return ["workflow", *words, "--namespace", "shop"]

    first, second = start(node, sh, "shop:deploy", 1), start(node, sh, "shop:deploy", 2)
    for lock in ("shop:production", "shop:dns"):
        first("LOCK", lock)
    second("LOCK", "shop:production", "SUSPEND")
    same(waits_for(sh, second.name), "lock shop:production")
    held = sh.json(*in_shop("show", "deploy:1"))[0]
    same((held["locks"], held["steps"][0]["name"]), (["production", "dns"], "production"))
    same(sh.fields(*in_shop("show", "deploy:1"))["locks"], "production, dns")
    expect("production, dns" in sh(*in_shop("list")), "the locks are not listed")
    waiting = sh.json(*in_shop("show", "deploy:2"))[0]
    same((waiting["awaited_lock"], waiting["awaited_lock_holders"][0]["name"]), ("production", "deploy:1"))
    expect("token: " in follow_advice(sh, second.name, "show"), "the holder is not shown")
    expect("shop:deploy:1" in follow_advice(sh, second.name, "info", "lock"), "the lock has no owner")
    expect("shop:deploy:1" in sh("lock", "list"), "the owner is not listed")

    first("UNLOCK", "shop:dns")
    expect("has lost" not in sh("workflow", "show", first.name), "an unlock counts as a loss")
    same(sh("lock", "break", "shop:production"), "1\n")
    sh("workflow", "wait", first.name, status=NO, error="stopped")
    sh("workflow", "retry", first.name, status=REFUSED, error="has lost a lock, so it cannot continue")
    follow_advice(sh, first.name, "cancel")
    same(show(sh, first.name)["state"], "canceled")


def test_an_undo_step_that_is_a_map(node, sh) -> None:
    w = start(node, sh, "deploy")
    w("ONUNDO", "install")
    w("ABORT", "broken", "UNDO")
    words = "install", "installs", 1, "UNDO", "SUSPEND"
    Resumer(node, "deploy")("MAP", *words, "ITEMS", "str", "", "restore web1")
    same(waits_for(sh, w.name), "1 of 1 items")
    node.call("QUEUE", "FAIL", "installs", w.take("installs"), w.job_token, "no route", "DEAD")
    out = sh("workflow", "show", w.name)
    expect("restore web1" in out and "no route" in out and "To repeat the failed items" in out, out)
    same(show(sh, w.name)["steps"][0]["map"]["failed_items"][0]["error"], "no route")
    follow_advice(sh, w.name, "retry")
    node.call("QUEUE", "COMPLETE", "installs", w.take("installs"), w.job_token)
    sh("workflow", "wait", w.name, status=NO, error="failed; last error: broken")


def test_a_deadline(node, sh) -> None:
    sh("workflow", "start", "deploy", "slow", "--deadline", "2h")
    expect(sh.fields("workflow", "show", "deploy:slow")["deadline-in"][:2] in ("2h", "1h"), "no deadline is shown")
    with node.ticking():
        sh("workflow", "start", "deploy", "late", "--deadline", "10ms", "--wait", "1m", status=NO,
           error="exceeded its deadline")
    same(follow_advice(sh, "deploy:late", "start"), "deploy:again-late\n")
    sh("workflow", "start", "deploy", "--deadline", "0", status=USAGE)
