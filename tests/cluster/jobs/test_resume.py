"""`holdfast resume`, and what `import --replace` and `restore --replace` do to the work of a running cluster."""
import json
import os
import subprocess
from pathlib import Path

from cli import answer, holdfast
from cluster import BUILD, Cluster, expect
from levels import wait_level
from replies import fields


def paused(node):
    listed = [fields(entry) for kind in ("QUEUE", "SCHEDULE") for entry in node.call(kind, "LIST")[1]]
    return {entry["name"].decode() for entry in listed if entry["paused"]}


def import_lines(c, *lines, options=(), **how):
    Path(c.dir, "lines").write_text("\n".join(map(json.dumps, lines)), encoding="utf-8")
    return holdfast(c, "import", "lines", *options, **how)


def edit(c, old, new):
    path = Path(c.dir, "export")
    text = path.read_text(encoding="utf-8")
    expect(old in text, "%s", text)
    path.write_text(text.replace(old, new), encoding="utf-8")


def take(node, queue):
    return fields(node.call("QUEUE", "TAKE", queue, node.call("SESSION", "OPEN", "TTL", 600000)))


def finish_run(node, workflow):
    job = take(node, workflow)
    run = fields(node.call("WORKFLOW", "RESUME", workflow, job["id"], job["token"]))
    node.call("WORKFLOW", "STEP", run["name"], run["token"], 1, "charge")
    node.call("WORKFLOW", "COMPLETE", run["name"], run["token"], 1, "RESULT", "paid")
    node.call("WORKFLOW", "FINISH", run["name"], run["token"], 1)


def test_resume_ends_exactly_the_pauses_of_a_load(node):
    node.call("QUEUE", "PUT", "live", "x")
    import_lines(node, *(dict(record="queue", name=name) for name in ("a:q", "b:q", "c:q")),
                 dict(record="queue", name="held", paused=True),
                 dict(record="schedule", name="s", cron="@yearly", queue="live"), says="holdfast resume\n")
    holdfast(node, "status", status=None, says="'holdfast resume'")
    holdfast(node, "queue", "show", "a:q", says="recovery")
    expect(answer(node, "resume", "--dry-run") == dict(queues=3, schedules=1, dry_run=True), "the dry run")
    holdfast(node, "resume", env=dict(HOLDFAST_NAMESPACE="a"), status=1, says="outside HOLDFAST_NAMESPACE: 3")
    holdfast(node, "resume", "--prefix", "b")
    expect(paused(node) == {"c:q", "held", "s"}, "%s", paused(node))

    holdfast(node, "export", "export")
    node.call("QUEUE", "DELETE", "c:q")
    holdfast(node, "import", "export")
    holdfast(node, "resume", says="queues resumed: 1, schedules resumed: 1")
    expect(paused(node) == {"held"}, "%s", paused(node))
    expect("holdfast resume" not in holdfast(node, "status", status=None), "the note has stayed")


def test_a_restored_schedule_runs_only_as_its_user():
    def stopped():
        return {name for name in ("ann", "bob") if b"stopped" in node.call("SCHEDULE", "GET", name)}

    with Cluster(1) as source, Cluster(1) as c:
        for name in ("ann", "bob"):
            wait_level(source).call("ACL", "SETUSER", name, "on", ">pw", "~*", "+@all")
            with source.nodes[0].wire() as user:
                user.call("AUTH", name, "pw")
                user.call("SCHEDULE", "SET", name, "@yearly", "q")
        source.nodes[0].call("ACL", "DELUSER", "bob")
        holdfast(source, "backup", "b.db")
        node = wait_level(c)
        holdfast(c, "restore", os.path.join(source.dir, "b.db"))
        holdfast(c, "resume", status=1, says="puts no job while its user 'ann' lacks access")
        expect(stopped() == {"ann", "bob"} and not paused(node), "%s", stopped())
        for name in ("ann", "bob"):
            node.call("ACL", "SETUSER", name, "on", ">pw", "~*", "+@all")
        expect(stopped() == {"bob"} and fields(node.call("SCHEDULE", "GET", "ann"))["user"] == b"ann", "%s", stopped())


def test_an_edited_export_changes_keys_and_takes_no_work_back(node):
    node.call("SET", "limit", "five")
    node.call("WORKFLOW", "CREATE", "pay", "ID", 1)
    holdfast(node, "export", "export")
    finish_run(node, "pay")
    node.call("WORKFLOW", "CREATE", "pay", "ID", 2)
    edit(node, '"five"', '"six"')
    for options in (["--dry-run"], []):
        counts = answer(node, "import", "export", "--replace", *options)["jobs"]
        expect(counts == dict(read=2, written=0, kept=2), "%s: %s", options, counts)
    expect(node.call("GET", "limit") == b"six", "the edit was lost")
    expect(fields(node.call("WORKFLOW", "GET", "pay:1"))["state"] == b"done", "the run was reopened")
    expect(take(node, "pay")["id"] == b"2", "the job that the export lacks")


def test_replace_pauses_only_what_it_brings(node):
    node.call("QUEUE", "PUT", "live", "x", "ID", "a")
    node.call("QUEUE", "PAUSE", "live")
    node.call("SCHEDULE", "SET", "s", "@yearly", "live", "PAYLOAD", "old")
    holdfast(node, "export", "export")
    node.call("QUEUE", "RESUME", "live")
    node.call("SCHEDULE", "SET", "s", "@yearly", "live", "PAYLOAD", "new")
    holdfast(node, "import", "export", "--replace", says="holdfast resume\n")
    expect(paused(node) == {"s"}, "%s", paused(node))
    edit(node, '"waiting"', '"canceled"')
    holdfast(node, "import", "export", "--replace", status=5, says="differ from the cluster's")


def test_an_edit_that_would_be_ignored_is_refused(node):
    node.call("QUEUE", "PUT", "q", "first", "ID", "a")
    node.call("WORKFLOW", "CREATE", "pay", "ID", 1)
    finish_run(node, "pay")
    for old, new, example in (("first", "second", "the job 'a' of 'q'"),
                              ("paid", "free", "the step 'charge' of 'pay:1'")):
        node.call("SET", "k", "old")
        holdfast(node, "export", "export")
        node.call("SET", "k", "new")
        edit(node, old, new)
        for options in (["--dry-run"], []):
            holdfast(node, "import", "export", "--replace", *options, status=5, says=example)
        expect(node.call("GET", "k") == b"new", "a refused import has written")
        holdfast(node, "import", "export", "--replace", "--skip")
        expect(node.call("GET", "k") == b"old", "--skip")


def test_work_that_retention_has_deleted_does_not_come_back(node):
    node.call("QUEUE", "CONFIG", "q", "KEEP", 0)
    node.call("QUEUE", "PUT", "q", "x", "ID", "a")
    node.call("WORKFLOW", "CREATE", "pay", "ID", 1, "KEEP", 0)
    holdfast(node, "backup", "b.db")
    node.call("QUEUE", "COMPLETE", "q", "a", take(node, "q")["token"])
    finish_run(node, "pay")
    node.advance(10)
    holdfast(node, "restore", "b.db", "--replace", status=5, says="may have finished and deleted since: 2")
    for options in (["--replace", "--skip"], ["--prefix", ""]):
        holdfast(node, "restore", "b.db", *options)
        expect(node.call("QUEUE", "GET", "q", "a") is None, "the job is back after %s", options)
        expect(node.call("WORKFLOW", "GET", "pay:1") is None, "the run is back after %s", options)


def test_a_deleted_run_comes_back_with_its_job(node):
    node.call("WORKFLOW", "CREATE", "pay", "ID", 1)
    holdfast(node, "export", "export")
    finish_run(node, "pay")
    node.call("WORKFLOW", "DELETE", "pay:1")
    holdfast(node, "import", "export", says="queues paused: 1")
    holdfast(node, "resume")
    finish_run(node, "pay")


def test_level_6_gets_an_ordinary_pause_and_refuses_to_replace():
    lines = [dict(record="queue", name="-it's"), dict(record="queue", name="held", paused=True),
             dict(record="queue", name="own"),
             dict(record="schedule", name="s", cron="@yearly", queue="q", paused=True, paused_by_recovery=True),
             dict(record="schedule", name="gone", cron="@yearly", queue="q", user="bob", user_state="removed")]
    with Cluster(1, feature_level_max=6) as c:
        node = wait_level(c, 6)
        node.call("QUEUE", "PAUSE", "own")
        import_lines(c, dict(key="k", value="v"), *lines, options=["--replace"], status=5, says="needs feature level 7")
        expect(node.call("DBSIZE") == 0 and paused(node) == {"own"}, "a refused import has written")
        advice = import_lines(c, *lines).split("then run:")[1]
        expect(len(paused(node)) == len(lines), "%s", paused(node))
        holdfast(c, "resume", status=5, says="stays paused")
        subprocess.run(["bash", "-ec", advice], check=True, capture_output=True,
                       env=dict(os.environ, HOLDFAST_NODES=node.address(), PATH=BUILD + ":" + os.environ["PATH"]))
        expect(paused(node) == {"held", "own", "gone"}, "%s", paused(node))
