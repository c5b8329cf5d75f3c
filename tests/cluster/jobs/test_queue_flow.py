"""Flow control and the diagnosis of failures: `holdfast queue` and copies of the state."""
import json
import os
import subprocess

from cli import holdfast
from cluster import Cluster, expect
from job_shell import ESCAPED, HOSTILE, NO, REFUSED, USAGE, losing_reply, same
from job_states import end_job
from levels import wait_level
from lua_programs import run as lua
from recovery import kill_all, recovered
from replies import fields, run_all

HOUR = 3600000


def kill_jobs(node, reasons, *options):
    with node.wire(30) as w:
        session = w.call("SESSION", "OPEN", "TTL", HOUR)
        for at in range(0, len(reasons), 500):
            chunk = reasons[at:at + 500]
            w.call("QUEUE", "PUTMANY", "q", "PRIORITY", 1, *options, "JOBS", *["raw", "x"] * len(chunk))
            jobs = map(fields, w.pipeline([("QUEUE", "TAKE", "q", session)] * len(chunk)))
            run_all(w, [("QUEUE", "FAIL", "q", job["id"], job["token"], reason, "DEAD")
                        for job, reason in zip(jobs, chunk)])


def test_bad_options_are_named(node, sh) -> None:
    for words, error in [
            (("put", "q", "x", "--replace"), "--replace needs --unique"),
            (("put", "q", "x", "--unique", "k", "--max-delay", 1), "--max-delay needs"),
            (("put", "q", "x", "--unique", "k", "--id", "j"), "--unique cannot be used"),
            (("put", "q", "--lines", "--unique", "k"), "--unique cannot be used"),
            (("config", "q", "fair=maybe"), "expected yes or no"),
            (("config", "q", "jitter=0.5"), "from 0 to 100"),
            (("config", "q", "rate-period=1m"), "needs rate"),
            (("errors", "q", "--state", "lost"), "'lost'"),
            (("retry", "q", "j", "--limit", 1), "cannot be used with job IDs"),
            (("retry", "q", "--error", "*"), "either"),
            (("retry", "q", "--dead", "--limit", 0), "--limit")]:
        sh("queue", *words, status=USAGE, error=error)
    sh("queue", "errors", "q", status=NO, error="no such queue")
    sh("queue", "retry", "q", "--dead", status=NO, error="no such queue")


def test_put_debounces(node, sh) -> None:
    job = sh("queue", "put", "q", "v1", "--unique", "doc:7")
    same(sh("queue", "put", "q", "v2", "--unique", "doc:7", error="nothing was added"), job)
    same(sh.fields("queue", "show", "q", job.strip())["payload"], "v1")
    same(sh("queue", "put", "q", "v3", "--unique", "doc:7", "--replace", "--delay", "1h", error="replaced"), job)
    shown = sh.fields("queue", "show", "q", job.strip())
    same([shown[name] for name in ("payload", "state", "unique", "group")], ["v3", "delayed", "doc:7", "doc:7"])


def test_show_prints_the_history(node, sh) -> None:
    sh("queue", "put", "q", "x", "--id", "j")
    same(sh.json("queue", "show", "q", "j")[0]["history"], [])
    end_job(node, "q", "FAIL", "disk full", "DELAY", 0, "TRACE", b"stack:\n\tmain.lua:3\x1b[2J")
    end_job(node, "q", "FAIL", HOSTILE, "DEAD")
    _, table, trace = sh("queue", "show", "q", "j").split("\n\n")
    rows = [line.split() for line in table.splitlines()[1:]]
    same([row[:3] + row[-1:] for row in rows], [["1", "failed", "worker", "full"], ["2", "failed", "worker", ESCAPED]])
    same(trace, "Traceback of attempt 1:\n  stack:\n    main.lua:3\\x1b[2J\n")
    first, _ = sh.json("queue", "show", "q", "j")[0]["history"]
    expect(first["error"] == "disk full" and 0 < first["started_at"] <= first["ended_at"], "%s", first)


def test_every_printed_cause_selects_its_jobs(node, sh) -> None:
    odd = [b"", b"-x \\ it's [a] * ? $HOME ", b"nul \0 and\ttab\r\nmore", b"\nlate",
           HOSTILE.replace(b"\n", b""), b"long " * 2000]
    kill_jobs(node, ["HTTP 503 from web%d" % i for i in range(1500)])
    kill_jobs(node, ["no user 'ada'", "no user 'bob'"] + odd)
    causes = sh.json("queue", "errors", "q")
    same(causes[:2], [dict(cause="HTTP 503 from *", count=1500, id="auto-1500", error="HTTP 503 from web1499"),
                      dict(cause="no user '*'", count=2, id="auto-1502", error="no user 'bob'")])
    lines = sh("queue", "errors", "q").splitlines()[1:]
    expect(len(lines) == 2 + len(odd) and all(line.isprintable() for line in lines), "%s", lines)
    for count, _, word in (line.split(None, 2) for line in lines):
        pattern = subprocess.check_output(["bash", "-c", "printf %s " + word])
        same(len(sh.json("queue", "jobs", "q", "--dead", "--error", pattern)), int(count))
        same(sh("queue", "retry", "q", "--dead", "--error", pattern), count + "\n")
    same(sh("queue", "errors", "q", error="no errors"), "")
    same(sh.json("queue", "errors", "q", "--state", "waiting")[0]["count"], 1500)


def test_retry_filters_and_limits(node, sh) -> None:
    kill_jobs(node, ["HTTP 503", "HTTP 404"] * 1100)
    kill_jobs(node, ["HTTP 503", "HTTP 404"] * 2, "BATCH", "b")
    same(sh("queue", "retry", "q", "--dead", "--error", "*503*", "--limit", 1050), "1050\n")
    same(sh("queue", "retry", "q", "--batch", "b", "--error", "*404*", "--limit", 1), "1\n")
    same(sh.json("queue", "retry", "q", "--dead", "--error", "*503*"), [{"retried": 52}])
    same([job["error"] for job in sh.json("queue", "jobs", "q", "--dead")], ["HTTP 404"] * 1101)
    with losing_reply(node, b"RETRYMANY") as lossy:
        same(lossy("queue", "retry", "q", "--dead", "--limit", 7), "7\n")
    sh("queue", "config", "q", "max-jobs=1120")
    sh("queue", "retry", "q", "--dead", status=REFUSED, error="jobs retried before the error: 10")


def test_a_retry_accepts_a_longer_pattern_than_retrymany(node, sh) -> None:
    kill_jobs(node, ["x" * 1500, "y"])
    same(sh("queue", "retry", "q", "--dead", "--error", "x" * 1500), "1\n")


def test_a_retry_does_not_overlap_the_job_of_a_schedule(node, sh) -> None:
    sh("schedule", "set", "backup", "@yearly", "q", "--no-overlap")
    dead = []
    for _ in range(3):
        node.call("SCHEDULE", "RUN", "backup")
        dead.append(end_job(node, "q", "FAIL", "disk full", "DEAD"))
    same(sh("queue", "retry", "q", "--dead", status=NO,
            error="jobs skipped: 2; last reason: its schedule forbids"), "1\n")
    same(sh("queue", "retry", "q", dead[1], status=NO, error="its schedule forbids overlaps"), "0\n")
    same(lua(node, "local counts = state.queue('q').retry_many() print(counts.retried, counts.skipped)"), "0\t2\n")
    same(end_job(node, "q", "COMPLETE"), dead[0])
    same(sh("queue", "retry", "q", "--dead", status=NO, error="jobs skipped: 1"), "1\n")


def test_retention_spares_a_pending_batch(node, sh) -> None:
    """The removal of the job without a batch shows that retention has examined the others."""
    outcome = """local o = state.queue('q').batch('b').wait(0)
                 local _, result = pcall(function() return o.results['auto-1'] end)
                 print(o.done, o.missing, result.code or result)"""
    sh("queue", "config", "q", "keep-count=0")
    sh("queue", "put", "q", "--lines", "--batch", "b", stdin=b"1\n2\n3\n")
    sh("queue", "put", "q", "x", "--id", "alone")
    session = node.call("SESSION", "OPEN", "TTL", HOUR)
    jobs = [fields(node.call("QUEUE", "TAKE", "q", session)) for _ in range(4)]
    for job in jobs[:2] + jobs[3:]:
        node.call("QUEUE", "COMPLETE", "q", job["id"], job["token"], "RESULT", "fine")
    node.advance(10)
    same(node.call("QUEUE", "GET", "q", "alone"), None)
    node.call("QUEUE", "COMPLETE", "q", "auto-3", jobs[2]["token"], "RESULT", "fine")
    same([job["result"] for job in sh.json("queue", "wait", "q", "--batch", "b")], ["fine"] * 3)
    same(lua(node, outcome), "3\t0\tfine\n")
    sh("queue", "remove", "q", "auto-1")
    sh("queue", "wait", "q", "--batch", "b", error="lacks 1 of the 3 jobs")
    same(lua(node, outcome), "3\t1\tnot_found\n")


# ---- Copies ----

def stock(node):
    """The group g waits for a retry, and the key k has an active job and a waiting one."""
    node.call("QUEUE", "CONFIG", "q", "RATE", 50, "PER", HOUR, "FAIR", 1, "ORDERED", 1, "JITTER", 25)
    node.call("QUEUE", "PUT", "q", "x", "ID", "first", "GROUP", "g")
    end_job(node, "q", "FAIL", HOSTILE, "DEAD", "TRACE", b"\0" + HOSTILE)
    node.call("QUEUE", "RETRY", "q", "first")
    end_job(node, "q", "FAIL", "", "DELAY", HOUR)
    node.call("QUEUE", "PUT", "q", "x", "ID", "second", "GROUP", "g")
    node.call("QUEUE", "PUT", "q", "old", "UNIQUE", "k")
    node.call("QUEUE", "TAKE", "q", node.call("SESSION", "OPEN", "TTL", HOUR))
    node.call("QUEUE", "PUT", "q", "new", "UNIQUE", "k")
    return fields(node.call("QUEUE", "GET", "q", "first", "HISTORY"))["history"]


def check_copy(node, history):
    with node.wire(30) as w:
        info = fields(w.call("QUEUE", "INFO", "q"))
        same([info[name] for name in ("rate", "rate-period", "fair", "ordered", "jitter")], [50, HOUR, 1, 1, 25])
        same(fields(node.call("QUEUE", "GET", "q", "first", "HISTORY"))["history"], history)
        same(fields(w.call("QUEUE", "GET", "q", "auto-3"))["state"], b"canceled")
        same(w.call("QUEUE", "PUT", "q", "newer", "UNIQUE", "k"), [b"auto-4", 0])
        session = w.call("SESSION", "OPEN", "TTL", HOUR)
        same(fields(w.call("QUEUE", "TAKE", "q", session))["payload"], b"new")
        same(w.call("QUEUE", "TAKE", "q", session), None)
        w.call("QUEUE", "RETRY", "q", "first")
        same([end_job(node, "q", "COMPLETE") for _ in range(2)], ["first", "second"])


def test_export_restore_and_recover_keep_the_new_state(node) -> None:
    with Cluster(1) as source:
        export, backup = (os.path.join(source.dir, name) for name in ("export", "backup.db"))
        history = stock(wait_level(source))
        same(len(history), 2)
        holdfast(source, "export", export)
        holdfast(source, "backup", backup)
        with open(export) as lines:
            first = next(line for line in map(json.loads, lines) if line.get("id") == "first")
        expect(first["holds_group"] is True and first["retried_at"] > 0, "%s", first)
        for command in (("import", export), ("restore", backup, "--replace")):
            for queue in node.call("QUEUE", "LIST")[1]:
                node.call("QUEUE", "DELETE", fields(queue)["name"], "FORCE")
            holdfast(node, *command)
            holdfast(node, "resume")
            check_copy(node, history)
        holdfast(node, "check")
        kill_all(source)
        (new,), _ = recovered(source, backup, ends_waits=True)
        check_copy(new, history)


def test_deadlines_and_empty_batches(node, sh) -> None:
    job = sh("queue", "put", "q", "x", "--unique", "k", "--replace", "--delay", "1h", "--max-delay", "10ms",
             "--start-timeout", "10ms").strip()
    sh("queue", "put", "q", "--lines", "--batch", "lines", "--start-timeout", "10ms", stdin=b"x")
    node.advance(1)
    sh("queue", "wait", "q", job, status=NO, error="start timeout")
    sh("queue", "wait", "q", "--batch", "lines", status=NO, error="1 dead")
    sh("queue", "put", "q", "--lines", "--batch", "none", error="no job was put")
    sh("queue", "wait", "q", "--batch", "none")


def test_a_shell_worker_refuses_a_run(node, sh) -> None:
    node.call("WORKFLOW", "CREATE", "d", "ID", "r")
    for options in ((), ("--parallel", 3)):
        same(sh("queue", "work", "d", *options, "--", "echo", "ran", status=REFUSED, error="defined workflow"), "")
    job = fields(node.call("QUEUE", "GET", "d", "r", "HISTORY"))
    same((job["state"], job["attempt"], job["history"]), (b"waiting", 0, []))


def test_export_keeps_the_state_of_level_5(node) -> None:
    def records(cluster):
        path = os.path.join(cluster.dir, "level-5")
        holdfast(cluster, "export", path)
        with open(path) as lines:
            return [{name: value for name, value in line.items() if name not in ("age_ms", "keep_ms")}
                    for line in map(json.loads, lines) if line["record"] != "workflow"]

    session = node.call("SESSION", "OPEN", "TTL", HOUR)
    node.call("QUEUE", "CONFIG", "d", "STARTTIMEOUT", HOUR)
    node.call("QUEUE", "PUT", "d", "x", "UNIQUE", "k", "STARTTIMEOUT", 0)
    node.call("WORKFLOW", "RESUME", "d", "auto-1", fields(node.call("QUEUE", "TAKE", "d", session))["token"])
    node.call("QUEUE", "PUT", "d", "x", "UNIQUE", "k", "PRIORITY", 1, "STARTTIMEOUT", 2 * HOUR)
    node.call("QUEUE", "PUTMANY", "d", "BATCH", "none", "JOBS")
    before, export = records(node), os.path.join(node.dir, "level-5")
    with Cluster(1) as target:
        new = wait_level(target)
        holdfast(target, "import", export)
        holdfast(target, "resume")
        same(records(target), before)
        same(fields(new.call("QUEUE", "BATCH", "d", "none"))["total"], 0)
        expect(fields(new.call("QUEUE", "GET", "d", "auto-2"))["due-in"] > HOUR, "the start timeout was lost")
        job = fields(new.call("QUEUE", "TAKE", "d", new.call("SESSION", "OPEN")))
        same((job["id"], job["defined"]), (b"auto-1", 1))
        holdfast(target, "check")
